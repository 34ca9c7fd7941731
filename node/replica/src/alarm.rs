//! Problems that need an operator's attention. The replica raises some of these alarms, the runtime around it the others.

use super::voting::NotVoting;
use ledger::{
    hash::{Address, BlockHash, StateRoot},
    keys::PublicKey,
    units::Height,
};
use std::fmt;

/// A problem that needs an operator's attention.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Alarm {
    /// This node's execution of a certified block gives another result. Its state or its program is wrong.
    Diverged {
        height: Height,
        block: BlockHash,
        /// The state root in the certified block.
        certified: StateRoot,
        /// The state root that this node computed. `None` if it could not execute the block.
        own_root: Option<StateRoot>,
        /// Why the block is invalid according to this node.
        reason: String,
    },
    /// A peer reports another state root at a snapshot height.
    PeerDiffers {
        /// The peer's node key.
        peer: PublicKey,
        height: Height,
        own_root: StateRoot,
        other_root: StateRoot,
    },
    /// A validator has signed two conflicting messages.
    Equivocation { validator: Address, height: Height },
    /// This node is a validator and votes, but certificates made by other validators do not contain its votes.
    VotesMissing {
        /// This node's address as a validator.
        validator: Address,
        /// The last committed height.
        height: Height,
        /// The number of consecutive certificates without its vote.
        certificates: usize,
    },
    /// This node is a validator, and has not voted for a long time.
    NotVoting {
        /// This node's address as a validator.
        validator: Address,
        /// The last committed height.
        height: Height,
        why: NotVoting,
    },
    /// No vote of another validator arrives, not even late.
    ValidatorAbsent {
        validator: Address,
        /// Its name, or else its address.
        name: String,
        /// The first height at which its vote was missed.
        height: Height,
        /// What this means for the chain, as text for the operator.
        outlook: String,
    },
    /// No block has become final for a long time.
    Stalled {
        /// The height that is being decided.
        height: Height,
        /// What consensus waits for, as text for the operator.
        waiting_for: String,
    },
    /// This node gets no blocks. Other nodes may get them.
    CannotFollow {
        /// The height of the next block that this node needs.
        height: Height,
        /// The reason, as text for the operator.
        why: String,
    },
    /// A clock differs from the others by more than consensus allows.
    ClockWrong {
        /// The node whose clock it is.
        node: Address,
        /// The last committed height.
        height: Height,
        /// How it differs, as text for the operator.
        problem: String,
    },
    /// The chain has switched to a protocol whose rules this program lacks.
    NeedsUpgrade {
        /// The height of a final block of that protocol.
        height: Height,
        needed: u32,
        /// The highest version of this program.
        supported: u32,
    },
}

impl Alarm {
    pub const NAMES: [&str; 10] = [
        "diverged",
        "peer_differs",
        "equivocation",
        "votes_missing",
        "not_voting",
        "validator_absent",
        "stands_still",
        "cannot_follow",
        "needs_upgrade",
        "clock_wrong",
    ];

    /// The alarm's name in the API.
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Diverged { .. } => "diverged",
            Self::PeerDiffers { .. } => "peer_differs",
            Self::Equivocation { .. } => "equivocation",
            Self::VotesMissing { .. } => "votes_missing",
            Self::NotVoting { .. } => "not_voting",
            Self::ValidatorAbsent { .. } => "validator_absent",
            Self::Stalled { .. } => "stands_still",
            Self::CannotFollow { .. } => "cannot_follow",
            Self::NeedsUpgrade { .. } => "needs_upgrade",
            Self::ClockWrong { .. } => "clock_wrong",
        }
    }

    /// The address of the node that the alarm names, if it names one.
    pub fn subject(&self) -> Option<Address> {
        match self {
            Self::PeerDiffers { peer, .. } => Some(peer.address()),
            Self::ClockWrong { node, .. } => Some(*node),
            Self::Equivocation { validator, .. }
            | Self::VotesMissing { validator, .. }
            | Self::ValidatorAbsent { validator, .. }
            | Self::NotVoting { validator, .. } => Some(*validator),
            Self::Diverged { .. }
            | Self::Stalled { .. }
            | Self::CannotFollow { .. }
            | Self::NeedsUpgrade { .. } => None,
        }
    }
}

impl fmt::Display for Alarm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Diverged {
                height,
                block,
                certified,
                reason,
                ..
            } => write!(
                f,
                "block {block:.8} at height {height} is final with state root {certified:.8}, but this node's execution finds it invalid: {reason}. \
                 The node has stopped voting. `tintype diff` shows how its state differs from another node's. Restart the node: it then \
                 rebuilds its state from its snapshot and blocks. If it diverges again, check its tintype version and its hardware"
            ),
            Self::PeerDiffers {
                peer,
                height,
                own_root,
                other_root,
            } => write!(
                f,
                "node {} reports state root {other_root:.8} at height {height}, but this node has {own_root:.8}",
                peer.to_bech32()
            ),
            Self::Equivocation { validator, height } => write!(
                f,
                "validator {} signed two conflicting messages at height {height}. Either its key is used on two machines, or it \
                 attacks the chain. The evidence is in the folder `evidence`. If the key is used on two machines, its operator must stop one of them",
                validator.to_bech32()
            ),
            Self::VotesMissing { certificates, .. } => write!(
                f,
                "this validator's votes do not count: the last {certificates} certificates of other validators contain none of them. The votes \
                 do not arrive, or always arrive too late. Check the connection to the other validators and the load of this machine, then \
                 restart the node"
            ),
            Self::NotVoting { why, .. } => write!(f, "this validator does not vote yet: {why}"),
            Self::ValidatorAbsent {
                name,
                height,
                outlook,
                ..
            } => write!(
                f,
                "validator {name} is absent since height {height}. {outlook}"
            ),
            Self::Stalled {
                height,
                waiting_for,
            } => write!(
                f,
                "the chain is stalled: height {height} waits for {waiting_for}"
            ),
            Self::NeedsUpgrade {
                height,
                needed,
                supported,
            } => write!(
                f,
                "the chain was upgraded: block {height} needs protocol version {needed}, and this binary supports versions up to \
                 {supported}. Install a newer tintype and restart the node; it keeps its data"
            ),
            Self::ClockWrong { problem, .. } => f.write_str(problem),
            Self::CannotFollow { why, .. } => {
                write!(f, "this node cannot follow the chain: {why}")
            }
        }
    }
}

impl From<Alarm> for api_types::Alarm {
    fn from(alarm: Alarm) -> Self {
        let message = alarm.to_string();
        let name = alarm.name();
        let (height, subject, own_root, other_root) = match alarm {
            Alarm::Diverged {
                height,
                block,
                certified,
                own_root,
                ..
            } => (height, block.to_string(), own_root, Some(certified)),
            Alarm::PeerDiffers {
                peer,
                height,
                own_root,
                other_root,
            } => (height, peer.to_string(), Some(own_root), Some(other_root)),
            Alarm::Equivocation { validator, height }
            | Alarm::VotesMissing {
                validator, height, ..
            }
            | Alarm::ValidatorAbsent {
                validator, height, ..
            }
            | Alarm::NotVoting {
                validator, height, ..
            } => (height, validator.to_string(), None, None),
            Alarm::ClockWrong { node, height, .. } => (height, node.to_string(), None, None),
            Alarm::Stalled { height, .. }
            | Alarm::CannotFollow { height, .. }
            | Alarm::NeedsUpgrade { height, .. } => (height, height.to_string(), None, None),
        };
        Self {
            alarm: name.into(),
            height,
            message,
            own_root,
            other_root,
            subject,
        }
    }
}
