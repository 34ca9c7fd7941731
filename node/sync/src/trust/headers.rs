//! Follows the headers of all peers at once, to the newest snapshot that each of them offers.

use super::{
    TrustInput, TrustOutput,
    follower::{FollowStep, HeaderFollower, ProvenHeader},
};
use crate::SyncFacts;
use ledger::{
    light::{LightBlock, TrustRoot, TrustedHeader},
    units::Height,
    validators::ValidatorSet,
};
use std::{collections::BTreeMap, time::Duration};

/// How long peers may take to prove the validators of their snapshots.
const TIMEOUT: Duration = Duration::from_secs(10);

pub struct HeaderSearch<P> {
    root: TrustRoot,
    /// An earlier header can be proven, too, but its validators may have left.
    above: Height,
    followers: BTreeMap<P, HeaderFollower>,
    /// The peers that withhold blocks. They are awaited only until another peer has a proof.
    withholding: Vec<P>,
    newest: Option<Box<ProvenHeader>>,
    deadline: Duration,
}

impl<P: Copy + Ord> HeaderSearch<P> {
    pub fn start(
        trusted: TrustedHeader,
        now: Duration,
        facts: &SyncFacts<'_, P>,
        outputs: &mut Vec<TrustOutput<P>>,
    ) -> Self {
        let above = facts.height().max(trusted.height());
        let mut followers = BTreeMap::new();
        for (&peer, status) in &facts.peers {
            if let Some(height) = status.newest_snapshot().filter(|offered| *offered > above) {
                followers.insert(peer, HeaderFollower::towards(height));
                outputs.push(TrustOutput::Ask { peer, height });
            }
        }
        Self {
            above,
            root: TrustRoot::Header(trusted),
            withholding: followers
                .keys()
                .copied()
                .filter(|peer| facts.withholds_blocks(peer))
                .collect(),
            followers,
            newest: None,
            deadline: now + TIMEOUT,
        }
    }

    pub fn handle(&mut self, input: TrustInput<P>, outputs: &mut Vec<TrustOutput<P>>) {
        let TrustInput::Header {
            peer,
            height,
            answer,
        } = input
        else {
            return;
        };
        let follower = self.followers.get_mut(&peer);
        let Some(follower) = follower.filter(|follower| follower.wanted() == height) else {
            return;
        };
        match answer
            .decode()
            .map(|block| follower.receive(&self.root, block))
        {
            Some(FollowStep::Ask) => {
                let height = follower.wanted();
                return outputs.push(TrustOutput::Ask { peer, height });
            }
            Some(FollowStep::Proven(proven)) if proven.block.header.height > self.above => {
                // Only a newer header can change the result. Other peers may never answer.
                let reached = proven.block.header.height;
                self.followers.retain(|peer, other| {
                    other.goal() > reached && !self.withholding.contains(peer)
                });
                let both = self.newest.take().into_iter().chain([proven]);
                self.newest = both.max_by_key(|proven| proven.block.header.height);
            }
            Some(FollowStep::Proven(_) | FollowStep::Failed) | None => {}
        }
        self.followers.remove(&peer);
    }

    pub fn is_finished(&self, now: Duration) -> bool {
        self.followers.is_empty() || now >= self.deadline
    }

    /// Returns the validators of the newest proven header, and asks to keep the proof.
    pub fn finish(
        self,
        facts: &SyncFacts<'_, P>,
        outputs: &mut Vec<TrustOutput<P>>,
    ) -> Option<ValidatorSet> {
        let ProvenHeader { block, path } = *self.newest?;
        let mut kept: Vec<LightBlock> = path.into_values().collect();
        if block.validators != *facts.validators() || block.validators != *facts.next_validators() {
            kept.push(block.clone());
        }
        outputs.push(TrustOutput::KeepHeaders(kept));
        Some(block.validators)
    }
}
