//! The replica's inputs of block sync: peers' heads, their blocks, and the timer.

use super::{CHECK_PEERS_AFTER, QueuedBlock};
use crate::{
    ConsensusError, Effect, Replica, Timer,
    io::{MissingBlocks, NetworkCommand, PeerHead, StepContext},
    malachite_context::{self, Chain},
    waiting::HeightPhase,
};
use arc_malachitebft_core_consensus as library;
use arc_malachitebft_core_types as core;
use ledger::{block::Block, certificate::Certificate, keys::PublicKey};
use std::sync::Arc;

impl Replica {
    pub(crate) fn receive_peer_head(&mut self, head: PeerHead) {
        let PeerHead {
            peer,
            height,
            block,
            proven,
        } = head;
        self.block_sync.record_height(peer, height.next());
        self.block_sync.set_proven(&peer, proven);
        self.voting.record_claim(height);
        if proven {
            self.decided = self.decided.max(height);
            if let Some(startup) = &mut self.startup {
                startup.record_answer(peer.address(), self.state.next_validators());
            }
        }
        if proven && self.state.next_validators().get(&peer.address()).is_some() {
            self.voting.record_proven_height(peer, height, block);
        }
        // Being one block behind is normal, since votes are on their way. Being two behind is not.
        if height > self.next_height() {
            self.request_blocks(false);
        }
    }

    /// Whether the next height is decided, and its block is certain to be had without this node's
    /// votes: it is here, or correct validators have built on it.
    pub(crate) fn is_decided_elsewhere(&self) -> bool {
        let height = self.next_height();
        let voters = self.state.next_validators();
        self.decided > height
            || self.block_sync.queue.get(&height).is_some_and(|queued| {
                queued
                    .certificate
                    .verify_for(height, queued.block.hash(), &self.config.chain, voters)
                    .is_ok()
            })
    }

    /// Reacts to a validator that has signed something for the next height.
    ///
    /// Usually the missing votes are on their way. But a node that depends on block sync has missed the proposal, and so has one that
    /// knows a decision without having the block. Such a node must ask for the block at once, or it is too late for the next height as
    /// well.
    pub(crate) fn record_next_height(&mut self, signer: PublicKey) {
        let height = self.next_height();
        let lacks_block = self.block_sync.is_late || self.consensus.is_decided();
        if let (true, Some(peer)) = (lacks_block, self.block_sync.peers.get_mut(&signer)) {
            peer.height = peer.height.max(height);
            self.request_blocks(false);
        }
    }

    /// Requests blocks if a peer is ahead. `timed_out` says that the current height has taken too long.
    pub(crate) fn request_blocks(&mut self, timed_out: bool) {
        let height = self.next_height();
        if timed_out {
            self.emit(Effect::SetTimer(
                Timer::BlockSync(height),
                CHECK_PEERS_AFTER,
            ));
        }
        let from = self.block_sync.first_missing(height);
        let holders = self.block_sync.holders(from, &self.config.key.public_key());
        if !holders.is_empty() && !self.block_sync.is_filled(1) {
            self.send(NetworkCommand::FetchBlocks(MissingBlocks {
                from,
                holders,
                is_far_behind: self.decided > height.next(),
            }));
        }
    }

    pub(crate) fn receive_blocks(
        &mut self,
        peer: PublicKey,
        blocks: &[(Arc<Block>, Certificate)],
        step: &mut StepContext<'_>,
    ) -> Result<(), ConsensusError> {
        self.block_sync.record_answer(&peer, blocks.len());
        for (block, certificate) in blocks {
            let fits =
                certificate.height == block.header.height && certificate.block == block.hash();
            if !fits {
                let what = "it sent a block with another block's certificate".into();
                self.emit(Effect::Fault { peer, what });
                break;
            }
            let queued = QueuedBlock::new(peer, Arc::clone(block), certificate.clone());
            self.block_sync.enqueue(self.next_height(), queued);
        }
        self.feed_synced(step)?;
        Ok(())
    }

    /// Passes the certificate of the current height to the library, if it was fetched. Returns whether it did.
    pub(crate) fn feed_synced(
        &mut self,
        step: &mut StepContext<'_>,
    ) -> Result<bool, ConsensusError> {
        let height = self.next_height();
        if self.phase != HeightPhase::UnderWay || self.block_sync.fed_height == Some(height) {
            return Ok(false);
        }
        let Some(QueuedBlock { certificate, .. }) = self.block_sync.queue.get(&height) else {
            return Ok(false);
        };
        let signatures = certificate.signatures.iter().map(|s| {
            core::ExtendedCommitSignature::new(
                malachite_context::Address(s.validator),
                s.signature,
                None,
            )
        });
        let certificate: core::ExtendedCommitCertificate<Chain> = core::ExtendedCommitCertificate {
            height: malachite_context::Height(height),
            round: core::Round::new(certificate.round.0),
            value_id: malachite_context::Value(certificate.block),
            commit_signatures: signatures.collect(),
        };
        self.block_sync.fed_height = Some(height);
        self.block_sync.guess_after(height);
        // The library needs a peer's name only for its log. The real sender is stored with the block.
        let Ok(nobody) = library::PeerId::from_bytes(&[0, 1, 7]) else {
            return Ok(false);
        };
        let response = core::ValueResponse::new(nobody, Vec::new().into(), certificate);
        self.consensus
            .feed(library::Input::SyncValueResponse(response), step.journal)?;
        if !self.block_sync.is_filled(2) {
            self.request_blocks(false);
        }
        Ok(true)
    }

    /// Reports the peer that sent a block with an invalid certificate.
    pub(crate) fn reject_synced(&mut self, why: &str) {
        if let Some(peer) = self.block_sync.reject(self.next_height()) {
            let what = format!("it sent an invalid certificate: {why}");
            self.emit(Effect::Fault { peer, what });
        }
    }
}
