//! Verifies the transactions of clients on all cores. Requests that wait share one batch, in which a
//! signature costs a quarter of what it costs alone.

use crate::{
    runtime::{
        NodeError,
        threads::{
            verifying_threads,
            work_queue::{QueueLimits, WorkQueue},
        },
    },
    tasks,
};
use ledger::{
    hash::ChainId,
    transaction::{IdentifiedTransaction, Verdicts, verify_identified},
};
use tokio::sync::oneshot;

/// A larger request gains little from a shared batch, and others should not wait behind it.
const SHARING_MAX: usize = 256;
const BATCH_TRANSACTIONS_MAX: usize = 1024;
/// As many as the API serves at a time.
const REQUESTS_WAITING_MAX: usize = 256;

type Unverified = Vec<IdentifiedTransaction>;
type VerifyRequest = (Unverified, oneshot::Sender<Verdicts>);

pub struct Verifier {
    chain: ChainId,
    queue: WorkQueue<VerifyRequest>,
}

impl Verifier {
    pub fn start(chain: ChainId) -> Result<Self, NodeError> {
        let verify = move |requests: Vec<VerifyRequest>, _| {
            let (sources, clients): (_, Vec<_>) = requests.into_iter().unzip();
            for (client, verdicts) in clients.into_iter().zip(verify_identified(sources, &chain)) {
                // The client may have gone.
                let _ = client.send(verdicts);
            }
        };
        let limits = QueueLimits {
            waiting_max: REQUESTS_WAITING_MAX,
            batch_max: BATCH_TRANSACTIONS_MAX,
            weight: |(transactions, _): &VerifyRequest| transactions.len(),
        };
        let queue = WorkQueue::start("signatures", limits, vec![verify; verifying_threads()])
            .map_err(NodeError::os(
                "cannot start the threads that verify signatures",
            ))?;
        Ok(Self { chain, queue })
    }

    /// `None` if the node is stopping.
    pub async fn verify(&self, mut transactions: Unverified) -> Option<Verdicts> {
        if transactions.len() <= SHARING_MAX {
            let (client, verdicts) = oneshot::channel();
            match self.queue.enqueue((transactions, client)) {
                Ok(()) => return verdicts.await.ok(),
                Err((refused, _)) => transactions = refused,
            }
        }
        let chain = self.chain;
        let alone = tasks::spawn_blocking(move || verify_identified(vec![transactions], &chain));
        alone.await.ok()?.pop()
    }
}
