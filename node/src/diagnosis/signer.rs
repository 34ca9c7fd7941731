//! Says what an operator must do about a node's signer.

use crate::signer::SignerState;
use api_types::{Remedy, RemedyKind};
use ledger::units::Height;

/// `stalled_at` is the height that does not end, if there is one.
pub fn problem(
    address: &str,
    state: SignerState,
    stalled_at: Option<Height>,
) -> Option<(String, Remedy)> {
    let remedy = match state {
        SignerState::Unreachable(_) => RemedyKind::StartSigner.into(),
        SignerState::Refused(_) => RemedyKind::FixSigner.into(),
        SignerState::Spare { holder, .. } => Remedy::with_key(RemedyKind::HandOver, holder),
        SignerState::Active { .. } => RemedyKind::SignerVoteFrom.into(),
    };
    let text = match state {
        SignerState::Unreachable(why) => {
            format!(
                "this node does not vote, because its signer at {address} does not answer: {why}"
            )
        }
        SignerState::Refused(why) => {
            format!("this node does not vote, because its signer at {address} refuses it: {why}")
        }
        SignerState::Spare { holder, height } if stalled_at.is_some_and(|at| at <= height) => {
            format!(
                "the signer has given height {height} to the node {}. If that node is down or cut off, \
             bring it back. If it is lost, restart the signer once with `--hand-over`",
                holder.to_bech32()
            )
        }
        SignerState::Active { floor } => {
            let height = stalled_at.filter(|height| *height < floor)?;
            format!(
                "the signer does not know what its key has signed below height {floor}. If the \
                 key has signed nothing from height {height} on, restart the signer once with `--vote-from {height}`"
            )
        }
        SignerState::Spare { .. } => return None,
    };
    Some((text, remedy))
}
