//! Follows one peer's headers from a trusted block to a later one, across changes of the validators.

use ledger::{
    light::{Clock, FollowError, HeaderPath, LightBlock, TrustRoot},
    units::Height,
};
use std::{cell::Cell, collections::BTreeMap};

/// How many headers a peer may take for its proof.
const HEADERS_MAX: usize = 256;

pub struct HeaderFollower {
    goal: Height,
    wanted: Height,
    target: Option<LightBlock>,
    /// By the height that was asked for. A peer that has pruned it sends the next header that it has.
    answers: BTreeMap<Height, LightBlock>,
}

/// A verified header, and the headers that lead to it.
pub struct ProvenHeader {
    pub block: LightBlock,
    pub path: HeaderPath,
}

pub enum FollowStep {
    /// Ask the peer for [`HeaderFollower::wanted`].
    Ask,
    Proven(Box<ProvenHeader>),
    Failed,
}

impl HeaderFollower {
    pub const fn towards(height: Height) -> Self {
        Self {
            goal: height,
            wanted: height,
            target: None,
            answers: BTreeMap::new(),
        }
    }

    /// The height that the peer was asked to prove.
    pub(super) const fn goal(&self) -> Height {
        self.goal
    }

    /// The height of the header that is needed next.
    pub const fn wanted(&self) -> Height {
        self.wanted
    }

    /// Takes the peer's unverified answer. Verifying cannot wait for one, so it starts over with each.
    pub fn receive(&mut self, root: &TrustRoot, answer: LightBlock) -> FollowStep {
        let target = match &self.target {
            Some(target) => {
                self.answers.insert(self.wanted, answer);
                target
            }
            None => self.target.insert(answer),
        };
        let unasked = Cell::new(None);
        let or_later = |height| {
            let answer = self.answers.get(&height).cloned();
            if answer.is_none() && unasked.get().is_none() {
                unasked.set(Some(height));
            }
            answer
        };
        let exact = |height| {
            or_later(height)
                .filter(|block| block.header.height == height)
                .ok_or(())
        };
        let verified = root.verify_across_gaps(
            target,
            &Clock::TIMELESS,
            &HeaderPath::new(),
            exact,
            or_later,
        );
        match (verified, unasked.get()) {
            (Ok(path), _) => {
                let block = target.clone();
                FollowStep::Proven(Box::new(ProvenHeader { block, path }))
            }
            (Err(FollowError::Fetch { .. }), Some(height)) if self.answers.len() < HEADERS_MAX => {
                self.wanted = height;
                FollowStep::Ask
            }
            (Err(_), _) => FollowStep::Failed,
        }
    }
}
