//! Chooses the peers to which this node sends gossip, besides those of the mesh.
//!
//! Validators, configured peers and the first observers get all its own messages. So do other strangers,
//! unless they are a crowd and the messages come fast. Then the rest reaches them through the mesh. A
//! chain that stalls for lack of a message sends few, so all strangers get these again. A stranger that
//! floods the node gets its transactions only through the mesh.

use super::Task;
use crate::{batching::FEW_STRANGERS_MAX, behaviour::Gossipsub, gossip::Channel};
use libp2p::PeerId;
use std::{
    collections::{HashMap, HashSet},
    time::{Duration, Instant},
};

/// The oldest strangers with a direct stream that are never part of a crowd. An observer keeps up with
/// a fast chain only if it gets each transaction and each block at once.
const OBSERVERS_MAX: usize = 32;
/// A crowd gets 500 copies a second on each channel, which take about 1 % of a core.
const TIME_PER_COPY: Duration = Duration::from_millis(2);
/// It can save up the copies of this time.
const BURST: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(super) struct Audience {
    /// When the copies that were sent so far are paid for. Transactions cannot use up those of votes.
    paid_at: HashMap<Channel, Instant>,
    flooding: HashSet<PeerId>,
}

impl Audience {
    pub(super) fn is_flooding(&self, peer: &PeerId) -> bool {
        self.flooding.contains(peer)
    }

    /// Whether the next message of this channel goes to all strangers.
    fn includes(&mut self, strangers: usize, channel: Channel, now: Instant) -> bool {
        if strangers <= FEW_STRANGERS_MAX {
            return true;
        }
        let paid_at = self.paid_at.entry(channel).or_insert(now);
        if *paid_at >= now + BURST {
            return false;
        }
        *paid_at = now.max(*paid_at) + TIME_PER_COPY * u32::try_from(strangers).unwrap_or(u32::MAX);
        true
    }
}

/// The strangers that are not favoured, of those with the serial numbers of their direct streams.
fn crowd_of(mut strangers: Vec<(Option<u64>, PeerId)>) -> HashSet<PeerId> {
    strangers.sort();
    let first_observer = strangers.partition_point(|(serial, _)| serial.is_none());
    strangers.drain(first_observer..strangers.len().min(first_observer + OBSERVERS_MAX));
    strangers.into_iter().map(|(_, peer)| peer).collect()
}

impl Task {
    pub(super) fn update_crowd(&self) {
        let streams = self.swarm.behaviour().direct.inner.as_ref();
        let serial = |peer| Some(streams?.link(peer)?.serial);
        let peers = self.swarm.connected_peers();
        let strangers = peers.filter(|peer| !self.dialing.is_preferred(peer));
        let strangers = strangers.map(|peer| (serial(peer), *peer)).collect();
        self.flow.crowd.replace(crowd_of(strangers));
    }

    pub(super) fn update_flooding(&mut self) {
        let flooding = self.flow.throttle.flooding();
        if flooding != self.audience.flooding {
            self.audience.flooding = flooding;
            self.update_links();
        }
    }

    /// The peers that get a forwarded message besides the mesh, which many strangers may have filled.
    pub(super) fn audience_of_forwarded(&self) -> Vec<PeerId> {
        let peers = self.swarm.connected_peers().copied();
        let (preferred, strangers): (Vec<_>, Vec<_>) =
            peers.partition(|peer| self.dialing.is_preferred(peer));
        match strangers.len() > FEW_STRANGERS_MAX {
            true => preferred,
            false => Vec::new(),
        }
    }

    /// Makes these peers explicit ones while `send` runs, and no longer: gossipsub keeps explicit
    /// peers out of its mesh, and they would then forward nothing to this node.
    pub(super) fn with_audience<T>(
        &mut self,
        channel: Channel,
        audience: &[PeerId],
        send: impl FnOnce(&mut Gossipsub) -> T,
    ) -> T {
        let gossipsub = self.gossipsub(channel);
        for peer in audience {
            gossipsub.add_explicit_peer(peer);
        }
        let result = send(gossipsub);
        for peer in audience {
            gossipsub.remove_explicit_peer(peer);
        }
        result
    }

    /// The peers that get the next message of this channel.
    pub(super) fn audience(&mut self, channel: Channel) -> Vec<PeerId> {
        let peers = self.swarm.connected_peers().copied();
        let peers =
            peers.filter(|p| channel != Channel::Transactions || !self.audience.is_flooding(p));
        let (crowd, mut audience): (Vec<_>, Vec<_>) =
            peers.partition(|peer| self.flow.crowd.contains(peer));
        if self.audience.includes(crowd.len(), channel, Instant::now()) {
            audience.extend(crowd);
        }
        audience
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_oldest_observers_are_not_in_the_crowd() {
        let (older_program, newest) = (PeerId::random(), PeerId::random());
        let mut strangers = vec![(Some(99), newest), (None, older_program)];
        assert_eq!(crowd_of(strangers.clone()), [older_program].into());
        strangers.extend(
            (0..)
                .take(OBSERVERS_MAX)
                .map(|n| (Some(n), PeerId::random())),
        );
        assert_eq!(crowd_of(strangers), [older_program, newest].into());
    }

    #[test]
    fn a_crowd_gets_a_bounded_number_of_copies_and_every_message_of_a_slow_channel() {
        let (mut audience, now) = (Audience::default(), Instant::now());
        let mut sent = |strangers, channel, now| {
            let includes = |_: &u32| audience.includes(strangers, channel, now);
            (0..5000).filter(includes).count()
        };
        assert_eq!(sent(FEW_STRANGERS_MAX, Channel::Transactions, now), 5000);
        assert_eq!(sent(50, Channel::Transactions, now), 10);
        assert_eq!(sent(50, Channel::Transactions, now), 0);
        assert_eq!(sent(10, Channel::Consensus, now), 50);
        assert_eq!(sent(50, Channel::Transactions, now + BURST / 2), 5);
        assert_eq!(sent(50, Channel::Transactions, now + BURST * 60), 10);
    }
}
