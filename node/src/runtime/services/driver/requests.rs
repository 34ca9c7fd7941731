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
    hash::{BlockHash, ChainId, Domain, TxId, hash},
    transaction::{SignedTransaction, VerifiedTransaction, verify_batch},
};
use node_network::{Fetched, NetworkInput, RequestId, Wanted};
use p2p::{Fault, Payload, Peer, Request, Response};
use rayon::iter::{IntoParallelRefIterator, ParallelIterator};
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
                let blocks = self.verify_blocks(peer, &blocks);
                self.prefetch(blocks.iter().flat_map(|(block, _)| &block.transactions));
                Fetched::Blocks(blocks)
            }
            _ => Fetched::Nothing,
        }
    }

    /// Verifies blocks on all cores, and returns those before the first invalid one.
    fn verify_blocks(&self, peer: Peer, payloads: &[Payload]) -> Vec<(Arc<Block>, Certificate)> {
        let verify = |payload| verify_block(payload, &self.chain_id);
        let verdicts: Vec<_> = payloads.par_iter().map(verify).collect();
        if let Some(Err(InvalidBlock::WrongBody)) = verdicts.iter().find(|one| one.is_err()) {
            self.network.penalize(peer, Fault::WrongContent);
        }
        verdicts.into_iter().map_while(Result::ok).collect()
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

enum InvalidBlock {
    /// The certificate covers only the header, so the body must match the header.
    WrongBody,
    Other,
}

/// The outcomes are dropped: this node computes them when it executes the block.
fn verify_block(
    payload: &Payload,
    chain: &ChainId,
) -> Result<(Arc<Block>, Certificate), InvalidBlock> {
    let claim = CommittedBlock::decode(&payload.0).map_err(|_| InvalidBlock::Other)?;
    let committed = claim.verify_body().map_err(|_| InvalidBlock::WrongBody)?;
    let block = committed.block.verify_transactions(chain);
    let block = block.map_err(|_| InvalidBlock::Other)?;
    Ok((Arc::new(block), committed.certificate))
}
