//! Chooses the peers to which this node sends its own gossip, besides those of the mesh.
//!
//! Validators and configured peers get every message. Strangers get all too, unless they are many and
//! the messages come fast. Then the rest reaches them through the mesh. A chain that stalls for lack
//! of a message sends few, so all strangers get these again.

use crate::{batching::FEW_STRANGERS_MAX, gossip::Channel};
use std::{
    collections::HashMap,
    time::{Duration, Instant},
};

/// A crowd gets 500 copies a second on each channel, which take about 1 % of a core.
const TIME_PER_COPY: Duration = Duration::from_millis(2);
/// It can save up the copies of this time.
const BURST: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(super) struct Audience {
    /// When the copies that were sent so far are paid for. Transactions cannot use up those of votes.
    paid_at: HashMap<Channel, Instant>,
}

impl Audience {
    /// Whether the next message of this channel goes to all strangers.
    pub(super) fn includes(&mut self, strangers: usize, channel: Channel, now: Instant) -> bool {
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

#[cfg(test)]
mod tests {
    use super::*;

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
