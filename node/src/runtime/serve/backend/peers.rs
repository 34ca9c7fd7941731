//! Describes a node's peers and its signer.

use crate::{handle::StateReader, runtime::services::Services, signer::SignerState};
use api_types::{ConnectedPeer, Peers, SignerStatus};
use ledger::state::entries::ValidatorSets;
use p2p::PeerInfo;

impl Services {
    pub(super) fn connected_peers(&self) -> Peers {
        let view = self.state(None).ok();
        let members = view.as_ref().and_then(|view| view.members().ok());
        let sets = view.and_then(|view| view.entry::<ValidatorSets>(&()).ok()?);
        let validators = sets.map_or_else(|| self.chain.next_validators(), |sets| sets.after_next);
        let describe = |info: PeerInfo| {
            let (own, key) = (info.peer.public_key(), self.network.key_of(info.peer));
            let mut peer = ConnectedPeer::new(own, info.address.to_string());
            peer.outbound = info.outbound;
            peer.validator = validators.get(&key.address()).map(|_| key);
            peer.supports = info.software.as_ref().map(|theirs| theirs.chain_protocol);
            peer.version = info.software.map(|theirs| theirs.version);
            let is_listed = self.membership.lists(&own);
            if self.membership.is_private() && !is_listed {
                peer.role = "source".into();
            } else if peer.validator.is_some() {
                peer.role = "validator".into();
            } else if is_listed || members.iter().any(|all| all.keys.contains(&own)) {
                peer.role = "member".into();
            }
            peer
        };
        let mut document = Peers::default();
        document
            .peers
            .extend(self.network.peers().into_iter().map(describe));
        document
    }

    /// A spare is no validator until it takes over, so no alert expects its votes.
    pub(super) fn is_spare(&self) -> bool {
        let state = self.signer.as_ref().map(|signer| signer.state());
        matches!(state, Some(SignerState::Spare { .. }))
    }

    pub(super) fn signer_status(&self) -> Option<SignerStatus> {
        let state = match self.signer.as_ref()?.state() {
            SignerState::Active { .. } => "active",
            SignerState::Spare { .. } => "spare",
            SignerState::Refused(_) => "refused",
            SignerState::Unreachable(_) => "unreachable",
        };
        Some(SignerStatus::new(self.id.node_key, state))
    }
}
