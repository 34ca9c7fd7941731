//! The verified messages of one height that a router keeps, to send them again.

use crate::packet::{BITMAPS_MAX, HeldSummary, PROPOSALS_MAX, Packet, SETS_MAX, SetSubject};
use ledger::{
    certificate::{Certificate, Vote},
    hash::{Address, BlockHash},
    units::{Height, Round},
    validators::VALIDATORS_MAX,
};
use replica::message::{Message, SignedVote};
use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
    time::Duration,
};

/// Two rounds of the largest set. Older rounds live on in sets.
const VOTES_MAX: usize = 4 * VALIDATORS_MAX;

#[derive(Clone, Debug)]
pub(super) struct HeldMessage {
    pub packet: Arc<Packet>,
    /// `None` for a set of votes.
    pub signer: Option<Address>,
    /// Whether it came from its signer. Then other nodes may have got something else.
    pub is_first_hand: bool,
    pub held_at: Duration,
}

impl HeldMessage {
    pub fn new(message: Message, from: Option<Address>, now: Duration) -> Self {
        let signer = match &message {
            Message::Vote(signed) => Some(signed.vote.validator),
            Message::Proposal(signed, _) => Some(signed.proposal.proposer),
            Message::Polka(_) | Message::RoundEnded(_) | Message::RoundSkipped(_) => None,
        };
        Self {
            packet: Arc::new(Packet::Message(message)),
            signer,
            is_first_hand: signer.is_some() && signer == from,
            held_at: now,
        }
    }

    pub fn message(&self) -> Option<&Message> {
        match &*self.packet {
            Packet::Message(message) => Some(message),
            _ => None,
        }
    }

    pub fn vote(&self) -> Option<&Vote> {
        match &*self.packet {
            Packet::Message(Message::Vote(SignedVote { vote, .. })) => Some(vote),
            _ => None,
        }
    }

    pub fn proposed(&self) -> Option<(Round, BlockHash)> {
        match &*self.packet {
            Packet::Message(Message::Proposal(signed, _)) => {
                Some((signed.proposal.round, signed.proposal.block))
            }
            _ => None,
        }
    }

    fn set_subject(&self) -> Option<SetSubject> {
        let message = self.message()?;
        let round = message.votes().first()?.vote.round;
        match message {
            Message::Polka(_) => Some(SetSubject::Polka(round)),
            Message::RoundEnded(votes) => Some(SetSubject::RoundEnded(round, votes.common_block())),
            Message::RoundSkipped(_) => Some(SetSubject::RoundSkipped(round)),
            Message::Vote(_) | Message::Proposal(..) => None,
        }
    }

    /// `voters` are the sorted validators of the summary's height.
    pub fn is_in(&self, summary: &HeldSummary, voters: &[Address]) -> bool {
        let has_vote = |vote: &Vote| {
            let index = voters.binary_search(&vote.validator).ok()?;
            let bits = summary.votes.get(&(vote.round, vote.kind, vote.block))?;
            Some(bits.get(index / 8)? & (1 << (index % 8)) != 0)
        };
        self.vote().and_then(has_vote) == Some(true)
            || self
                .proposed()
                .is_some_and(|one| summary.proposals.contains(&one))
            || self
                .set_subject()
                .is_some_and(|one| summary.sets.contains(&one))
    }
}

/// The newest messages of each kind.
#[derive(Debug, Default)]
pub(super) struct HeldHeight {
    sets: VecDeque<HeldMessage>,
    proposals: VecDeque<HeldMessage>,
    votes: VecDeque<HeldMessage>,
}

impl HeldHeight {
    /// Returns whether the message is new. Two sets that prove the same count as one.
    pub fn add(&mut self, new: &HeldMessage) -> bool {
        let (kept, max) = match (new.signer, new.vote()) {
            (None, _) => (&mut self.sets, SETS_MAX),
            (Some(_), None) => (&mut self.proposals, PROPOSALS_MAX),
            (Some(_), Some(_)) => (&mut self.votes, VOTES_MAX),
        };
        let is_same = |held: &HeldMessage| match new.signer {
            Some(_) => held.signer == new.signer && held.packet == new.packet,
            None => held.set_subject() == new.set_subject(),
        };
        if kept.iter().any(is_same) {
            return false;
        }
        kept.push_back(new.clone());
        if kept.len() > max {
            kept.pop_front();
        }
        true
    }

    /// Sets come first: they bring a node to the round in which the rest counts.
    pub fn all(&self) -> impl Iterator<Item = &HeldMessage> {
        self.sets.iter().chain(&self.proposals).chain(&self.votes)
    }

    /// `voters` are the sorted validators of the height.
    pub fn summary(&self, height: Height, voters: &[Address]) -> HeldSummary {
        let mut votes = BTreeMap::new();
        for vote in self.votes.iter().filter_map(HeldMessage::vote) {
            if let Ok(index) = voters.binary_search(&vote.validator) {
                let bits = votes.entry((vote.round, vote.kind, vote.block));
                bits.or_insert_with(|| vec![0; voters.len().div_ceil(8)])[index / 8] |=
                    1 << (index % 8);
            }
        }
        HeldSummary {
            height,
            proposals: self
                .proposals
                .iter()
                .filter_map(HeldMessage::proposed)
                .collect(),
            votes: votes.into_iter().rev().take(BITMAPS_MAX).collect(),
            sets: self
                .sets
                .iter()
                .filter_map(HeldMessage::set_subject)
                .collect(),
        }
    }

    /// The proposal that a certificate has decided.
    pub fn decided_proposal(&self, certificate: &Certificate) -> Option<HeldMessage> {
        let is_decided =
            |held: &&HeldMessage| held.proposed() == Some((certificate.round, certificate.block));
        self.proposals.iter().find(is_decided).cloned()
    }

    /// The first-hand votes that differ from most others of their round and step. Of two votes
    /// that a validator has sent to different nodes, at least one is such a vote.
    pub fn dissent(&self) -> Vec<HeldMessage> {
        let mut counts = BTreeMap::<_, BTreeMap<_, usize>>::new();
        for vote in self.votes.iter().filter_map(HeldMessage::vote) {
            let of_step = counts.entry((vote.round, vote.kind)).or_default();
            *of_step.entry(vote.block).or_default() += 1;
        }
        let dissents = |vote: &Vote| {
            let of_step = &counts[&(vote.round, vote.kind)];
            2 * of_step[&vote.block] <= of_step.values().sum()
        };
        let first_hand = self.votes.iter().filter(|held| held.is_first_hand);
        let dissent = first_hand.filter(|held| held.vote().is_some_and(dissents));
        dissent.cloned().collect()
    }
}
