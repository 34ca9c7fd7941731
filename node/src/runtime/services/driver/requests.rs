//! Sends the core's requests, and decodes and verifies their answers.

use super::NetworkDriver;
use crate::{
    replica::message::Message,
    runtime::{lock, services::replica_handle::ReplicaRequest},
    tasks,
};
use ledger::{
    block::{Block, CommittedBlock},
    certificate::Certificate,
    hash::{BlockHash, Domain, TxId, hash},
    transaction::{SignedTransaction, VerifiedTransaction, verify_batch},
};
use node_network::{Fetched, NetworkInput, RequestId, Wanted};
use p2p::{Fault, Payload, Peer, Request, Response};
use std::{sync::Arc, time::Duration};
use tokio::time::{sleep, timeout};

/// How much later than a proposal an envelope arrives that was sent before it.
const ENVELOPE_LAG: Duration = Duration::from_millis(2);
/// The core has stopped waiting for envelopes long before this.
const ENVELOPE_WAIT_MAX: Duration = Duration::from_secs(1);

impl NetworkDriver {
    pub(super) async fn request(
        self: Arc<Self>,
        id: RequestId,
        peer: Option<Peer>,
        wanted: Wanted,
        ticket: Option<u64>,
    ) {
        let answer = self.download(id, peer, wanted, ticket).await;
        let answer = NetworkInput::Answer(id, answer.unwrap_or(Fetched::Failed));
        if ticket.is_some() {
            self.step(answer);
        } else if !self.replica.send(ReplicaRequest::Fetched(answer)) {
            self.step(NetworkInput::Answer(id, Fetched::Nothing));
        }
    }

    async fn download(
        self: &Arc<Self>,
        id: RequestId,
        peer: Option<Peer>,
        wanted: Wanted,
        ticket: Option<u64>,
    ) -> Option<Fetched> {
        let peer = peer?;
        let request = match wanted.clone() {
            Wanted::Proposal(height, round, block) => Request::Proposal {
                height,
                round,
                block,
            },
            Wanted::Bodies(ids) => Request::Bodies { ids },
            Wanted::Blocks { from, max } => Request::Blocks { from, max },
            Wanted::Header(height) => Request::Light { height },
        };
        let progress = |bytes| self.step(NetworkInput::Progress(id, bytes as u64));
        let response = self.network.download(peer, request, progress).await.ok()?;
        if let Some(ticket) = ticket {
            let caller = lock(&self.state).callers.remove(&ticket)?;
            // The caller may have stopped waiting.
            let _ = caller.send((peer, response));
            return Some(Fetched::ForCaller);
        }
        self.step(NetworkInput::Arrived(id));
        let driver = Arc::clone(self);
        tasks::spawn_blocking(move || driver.verify(peer, &wanted, response))
            .await
            .ok()
    }

    fn verify(&self, peer: Peer, wanted: &Wanted, response: Response) -> Fetched {
        match (wanted, response) {
            (_, Response::Proposal(Some(payload))) => {
                Message::decode(&payload.0).map_or(Fetched::Failed, Fetched::Proposal)
            }
            (Wanted::Bodies(ids), Response::Bodies(bodies)) => {
                let is_requested = |body: &&Payload| {
                    ids.binary_search(&TxId::from(hash(Domain::TransactionId, &body.0)))
                        .is_ok()
                };
                let requested = bodies.iter().filter(is_requested);
                let claims = requested.filter_map(|body| SignedTransaction::decode(&body.0).ok());
                let verified = Vec::from_iter(
                    verify_batch(claims.collect(), &self.chain_id)
                        .into_iter()
                        .flatten(),
                );
                self.prefetch(verified.iter());
                Fetched::Bodies(verified)
            }
            (_, Response::Blocks(blocks)) => {
                // Only the blocks before the first invalid one can be used.
                let blocks =
                    Vec::from_iter(blocks.iter().map_while(|one| self.verify_block(peer, one)));
                self.prefetch(blocks.iter().flat_map(|(block, _)| &block.transactions));
                Fetched::Blocks(blocks)
            }
            _ => Fetched::Nothing,
        }
    }

    /// The outcomes are dropped: this node computes them when it executes the block.
    fn verify_block(&self, peer: Peer, payload: &Payload) -> Option<(Arc<Block>, Certificate)> {
        // The certificate covers only the header, so the body must match the header.
        let Ok(committed) = CommittedBlock::decode(&payload.0).ok()?.verify_body() else {
            self.network.penalize(peer, Fault::WrongContent);
            return None;
        };
        let block = committed.block.verify_transactions(&self.chain_id).ok()?;
        Some((Arc::new(block), committed.certificate))
    }

    /// Reads what the first transactions name from disk, so that the replica need not wait for it.
    fn prefetch<'t>(&self, transactions: impl Iterator<Item = &'t VerifiedTransaction>) {
        if let Some(state) = self.chain.upgrade().and_then(|chain| chain.newest_state()) {
            state.prefetch_first(transactions.map(|one| &**one));
        }
    }

    /// Under load, most missing transactions are here, and wait for their signatures to be verified.
    pub(super) async fn await_envelopes(self: Arc<Self>, block: BlockHash) {
        sleep(ENVELOPE_LAG).await;
        let envelopes = self.replica.envelopes();
        let queued = envelopes.queued();
        let handled = async {
            while envelopes.checked() < queued {
                sleep(ENVELOPE_LAG).await;
            }
            // This request waits behind the envelopes in the replica's queue.
            self.replica.transactions(Vec::new(), false).await
        };
        if timeout(ENVELOPE_WAIT_MAX, handled).await.is_ok() {
            self.step(NetworkInput::EnvelopesHandled(block));
        }
    }
}
