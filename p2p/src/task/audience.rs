//! Chooses the peers to which this node forwards gossip.
//!
//! Attestations go to the peers that the node names, and to gossipsub's mesh, on which earlier
//! releases depend. For the other channels this node builds no mesh, since direct streams carry
//! their messages. It forwards them only to peers that cannot get them that way.

use super::Task;
use crate::{behaviour::Gossipsub, gossip::Channel, peer::Peer, versions::RELAYING_VERSION};
use libp2p::PeerId;

/// The most unnamed peers, neither preferred nor configured, that get a message outside the mesh.
const STRANGERS_FORWARDED_TO_MAX: usize = 2;

impl Task {
    /// The peers that get a forwarded message besides the mesh.
    pub(super) fn audience_of_forwarded(
        &self,
        channel: Channel,
        from: &PeerId,
        named: &[Peer],
    ) -> Vec<PeerId> {
        let streams = self.swarm.behaviour().direct.inner.as_ref();
        let has_stream = |peer: &PeerId| streams.is_some_and(|all| all.has_stream(peer));
        let needs_gossip = |peer: &&PeerId| match channel {
            Channel::Attestations => false,
            Channel::Consensus => !has_stream(peer),
            Channel::Transactions => {
                !has_stream(peer) || self.connections.protocol(peer) < Some(RELAYING_VERSION)
            }
        };
        let peers = self.swarm.connected_peers().filter(|peer| *peer != from);
        let (mut audience, mut strangers): (Vec<PeerId>, Vec<PeerId>) = peers
            .filter(needs_gossip)
            .partition(|peer| self.dialing.is_preferred(peer));
        strangers.truncate(STRANGERS_FORWARDED_TO_MAX);
        audience.extend(strangers);
        audience.extend(named.iter().map(Peer::id));
        audience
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
}
