//! Asks all peers for the block that the operator has named by height and hash.
//!
//! The header must have this hash, and it contains the hash of the validator set. No peer is
//! penalized for sending another block, since the operator may have made a mistake.

use super::{HeaderAnswer, TrustFailure, TrustInput, TrustOutput};
use crate::SyncFacts;
use ledger::{
    hash::ChainId,
    light::{Checkpoint, LightBlock, TrustedHeader},
};
use std::{collections::BTreeMap, time::Duration};

const GIVE_UP_AFTER: Duration = Duration::from_secs(60);
/// When a peer is asked again: after an answer without the block, and if no answer comes.
const RETRY_AFTER: Duration = Duration::from_millis(500);
const ANSWER_TIMEOUT: Duration = Duration::from_secs(15);
const NO_ANSWER: &str = "no peer answered";

pub struct CheckpointSearch<P> {
    checkpoint: Checkpoint,
    began: Duration,
    /// The peers that are not asked again before this time.
    paused: BTreeMap<P, Duration>,
    last_error: String,
    /// Whether a request has ended, also by a failure.
    has_answer: bool,
}

impl<P: Copy + Ord> CheckpointSearch<P> {
    pub fn new(checkpoint: Checkpoint, now: Duration) -> Self {
        Self {
            checkpoint,
            began: now,
            paused: BTreeMap::new(),
            last_error: NO_ANSWER.into(),
            has_answer: false,
        }
    }

    /// Returns the result once there is one.
    pub fn handle(
        &mut self,
        now: Duration,
        facts: &SyncFacts<'_, P>,
        input: TrustInput<P>,
        outputs: &mut Vec<TrustOutput<P>>,
    ) -> Option<Result<LightBlock, TrustFailure>> {
        let checkpoint = self.checkpoint;
        if let TrustInput::Header { peer, answer, .. } = input {
            self.has_answer = true;
            self.paused.insert(peer, now + RETRY_AFTER);
            return self.receive(peer, answer, &facts.chain, outputs).map(Ok);
        }
        let why = self.last_error.clone();
        if now >= self.began + GIVE_UP_AFTER {
            return Some(Err(TrustFailure::NoCheckpoint { checkpoint, why }));
        }
        if self.has_answer || facts.connected.is_empty() {
            outputs.push(TrustOutput::CheckpointMissing { checkpoint, why });
        }
        self.paused.retain(|_, until| *until > now);
        for &peer in facts.connected.keys() {
            self.paused.entry(peer).or_insert_with(|| {
                let height = checkpoint.height;
                outputs.push(TrustOutput::Ask { peer, height });
                now + ANSWER_TIMEOUT
            });
        }
        None
    }

    fn receive(
        &mut self,
        peer: P,
        answer: HeaderAnswer,
        chain: &ChainId,
        outputs: &mut Vec<TrustOutput<P>>,
    ) -> Option<LightBlock> {
        let checkpoint = self.checkpoint;
        match answer {
            HeaderAnswer::Bytes(bytes) => match verify(checkpoint, chain, &bytes) {
                Ok(block) => {
                    outputs.push(TrustOutput::CheckpointReceived { checkpoint, peer });
                    return Some(block);
                }
                // Each reason is reported once, however many peers cause it.
                Err(why) if why == self.last_error => {}
                Err(why) => {
                    self.last_error.clone_from(&why);
                    outputs.push(TrustOutput::OtherBlock {
                        checkpoint,
                        peer,
                        why,
                    });
                }
            },
            HeaderAnswer::NotFound if self.last_error == NO_ANSWER => {
                self.last_error = "no peer that answered has this block".into();
            }
            HeaderAnswer::NotFound | HeaderAnswer::Failed => {}
        }
        None
    }
}

fn verify(checkpoint: Checkpoint, chain: &ChainId, bytes: &[u8]) -> Result<LightBlock, String> {
    let block = LightBlock::decode(bytes).map_err(|e| e.to_string())?;
    if block.header.height > checkpoint.height {
        return Err("peers have pruned it: trust a newer block".into());
    }
    let trusted = TrustedHeader::block(checkpoint, block.clone()).map_err(|e| e.to_string())?;
    if trusted.chain() != *chain {
        return Err("it belongs to another chain than genesis.json".into());
    }
    Ok(block)
}
