//! Finds out who signed a consensus message. The replica uses it for the messages that it processes, and the runtime's threads for those
//! that they forward. They share a [cache of signatures](super::signature_cache).

use super::{
    malachite_context::Content,
    message::{CompactBlock, Message, SignedProposal, SignedVote, VoteSet},
};
use ledger::{
    certificate::{BlockProposal, VoteKind},
    hash::Address,
    keys::{PublicKey, Signature},
    units::Power,
    validators::ValidatorSet,
};
use std::collections::BTreeSet;

/// Why a message is not accepted from its signer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SignerError {
    /// The signer may not sign this message, according to the given validator set.
    NotAllowed,
    /// The votes do not prove the message's claim: there are too few, one signer appears twice, or they belong to different rounds.
    Unproven,
    /// A signature is invalid. This does not depend on the validator set.
    Forged,
}

/// Returns the signer of a message, if its signatures are valid and its signers were allowed to sign it. For a set of votes, returns the
/// first signer, after checking that the votes prove the message's claim.
pub fn signer(
    message: &Message,
    set: &ValidatorSet,
    mut is_valid: impl FnMut(Content, &PublicKey, &Signature) -> bool,
) -> Result<Address, SignerError> {
    match message {
        Message::Vote(vote) => voter(vote, set, &mut is_valid),
        Message::Proposal(
            SignedProposal {
                proposal,
                signature,
            },
            compact,
        ) => {
            let proposer = set.proposer(proposal.height, proposal.round);
            if proposer.address != proposal.proposer {
                return Err(SignerError::NotAllowed);
            }
            let content = Content::Proposal((*proposal).into());
            if is_valid(content, &proposer.public_key, signature)
                && is_signed_for(proposal, compact)
            {
                Ok(proposal.proposer)
            } else {
                Err(SignerError::Forged)
            }
        }
        Message::Polka(VoteSet(votes))
        | Message::RoundEnded(VoteSet(votes))
        | Message::RoundSkipped(VoteSet(votes)) => {
            // Check this before the signatures, so that worthless votes cost this node little time.
            if !proves(message, votes, set) {
                return Err(SignerError::Unproven);
            }
            let mut first = Err(SignerError::Unproven);
            for vote in votes {
                let address = voter(vote, set, &mut is_valid)?;
                first = first.or(Ok(address));
            }
            first
        }
    }
}

/// Whether votes prove the message's claim, if their signatures are valid: the signers are known, each appears once, the votes belong to
/// one round, and their power is sufficient.
fn proves(message: &Message, votes: &[SignedVote], set: &ValidatorSet) -> bool {
    let Some(first) = votes.first().map(|v| v.vote) else {
        return false;
    };
    let mut signers = BTreeSet::new();
    let mut power = Power(0);
    for SignedVote { vote, .. } in votes {
        let fits = match message {
            Message::Polka(_) => {
                vote.kind == VoteKind::Prevote && vote.block.is_some() && vote.block == first.block
            }
            Message::RoundEnded(_) => vote.kind == VoteKind::Precommit,
            _ => true,
        };
        let position = (vote.height, vote.round) == (first.height, first.round);
        let Some(validator) = set.get(&vote.validator) else {
            return false;
        };
        if !fits || !position || !signers.insert(vote.validator) {
            return false;
        }
        power.0 += validator.power.0;
    }
    match message {
        Message::RoundSkipped(_) => set.has_correct_validator(power),
        _ => set.is_quorum(power),
    }
}

fn voter(
    vote: &SignedVote,
    set: &ValidatorSet,
    is_valid: &mut impl FnMut(Content, &PublicKey, &Signature) -> bool,
) -> Result<Address, SignerError> {
    let validator = set
        .get(&vote.vote.validator)
        .ok_or(SignerError::NotAllowed)?;
    let content = Content::Vote(vote.vote.into());
    if is_valid(content, &validator.public_key, &vote.signature) {
        Ok(validator.address)
    } else {
        Err(SignerError::Forged)
    }
}

/// Whether a block's content matches what the proposal's signature covers.
pub fn is_signed_for(proposal: &BlockProposal, compact: &CompactBlock) -> bool {
    let CompactBlock {
        header,
        transactions,
        parent_certificate,
    } = compact;
    let ids = transactions.iter().copied();
    header.check_body(ids, parent_certificate.as_ref()).is_ok() && header.hash() == proposal.block
}
