//! Fetches the transactions that other nodes have reported for a picture and that this one lacks,
//! so that any single node can export the whole picture. Also saves them.
//!
//! A report lists its node's whole backlog. While envelopes are bringing that, nothing is fetched.

use crate::{
    handle::TransactionStatus,
    runtime::{services::Services, transactions::pictured::CommittedReport},
    tasks::spawn_blocking,
};
use futures_util::{StreamExt, stream};
use ledger::{
    hash::TxId,
    picture::TxIdPrefix,
    transaction::{SignedTransaction, VerifiedTransaction, verify_batch},
    units::Height,
};
use node_network::Wanted;
use p2p::{BODIES_ASKED_MAX, Peer, Response};
use std::{collections::BTreeSet, convert::Infallible, sync::Arc, time::Duration};
use tokio::time::sleep;

/// By then most transactions are in a block, and are neither fetched nor written.
const CHECK_EVERY: Duration = Duration::from_millis(200);
/// How often a page's transactions are looked for while a link has a backlog, and how often in a
/// row none of them may have come.
const AWAIT_ENVELOPES_EVERY: Duration = Duration::from_secs(1);
const IDLE_CHECKS_MAX: u32 = 4;
/// A peer that trickles its backlog delays the next reports for no more checks than these.
const CHECKS_MAX: u32 = 300;
/// A peer whose answer brings less is not asked for more, so that it cannot trickle a page.
const ANSWER_BYTES_MIN: u64 = 128 << 10;
const PAGES_AT_ONCE: usize = 4;
/// The most peers that are asked besides the node that has reported.
const OTHER_PEERS_MAX: usize = 3;
/// A node that is further behind than this finds most transactions in the next blocks.
const BLOCKS_BEHIND_MAX: u64 = 100;

/// Runs until the future is dropped.
pub async fn keep(services: &Arc<Services>) -> Infallible {
    tokio::select! {
        never = fetch_all(services) => never,
        never = save(services) => never,
    }
}

async fn save(services: &Arc<Services>) -> Infallible {
    loop {
        services.intake.pictured.is_unsaved().await;
        sleep(CHECK_EVERY).await;
        let shared = Arc::clone(services);
        let save = move || {
            let oldest = shared.snapshots.oldest_height();
            shared.intake.pictured.save(oldest)
        };
        let _ = spawn_blocking(save).await;
    }
}

async fn fetch_all(services: &Arc<Services>) -> Infallible {
    loop {
        services.intake.pictured.has_reports().await;
        sleep(CHECK_EVERY).await;
        let reports = services.intake.pictured.take_reports();
        if services.chain.highest_certified() <= services.chain.latest().after(BLOCKS_BEHIND_MAX) {
            let fetch = |report| async {
                fetch_page(services, Arc::new(report)).await;
            };
            stream::iter(reports)
                .for_each_concurrent(PAGES_AT_ONCE, fetch)
                .await;
        }
    }
}

/// The ids on a page that neither waited here nor are in a block.
fn lacking(services: &Services, (page, own): &CommittedReport) -> Option<BTreeSet<TxId>> {
    let report = page.report()?;
    let is_committed = |id: &TxId| {
        matches!(
            services.intake.transactions.status(id),
            TransactionStatus::Committed(_)
        )
    };
    let ids = report.from_clients.iter().chain(&report.from_other_nodes);
    let ids = ids.filter(|id| !own.contains(&TxIdPrefix::from(*id)) && !is_committed(id));
    let prefixes = report.from_validators.iter().filter(|prefix| {
        !own.contains(prefix) && services.chain.transaction_id(&prefix.to_string()).is_err()
    });
    let padded = prefixes.map(TxIdPrefix::padded);
    Some(ids.copied().chain(padded).collect())
}

/// The ids on a page whose transactions this node has nowhere. Keeps the other ones.
async fn wanted(services: &Arc<Services>, report: &Arc<CommittedReport>) -> Option<BTreeSet<TxId>> {
    let height = report.0.report()?.height;
    let shared = Arc::clone(services);
    let report = Arc::clone(report);
    let mut wanted = spawn_blocking(move || lacking(&shared, &report))
        .await
        .ok()??;
    let ids = Vec::from_iter(wanted.iter().copied());
    keep_wanted(
        services,
        height,
        &mut wanted,
        services.intake.pictured.get(&ids),
    );
    if !wanted.is_empty() {
        let pending = services.replica.transactions(ids, false).await;
        keep_wanted(services, height, &mut wanted, pending);
    }
    Some(wanted)
}

/// Like [`wanted`], once envelopes bring no more of them.
async fn wanted_after_envelopes(
    services: &Arc<Services>,
    report: &Arc<CommittedReport>,
) -> Option<BTreeSet<TxId>> {
    let mut missing = wanted(services, report).await?;
    let mut idle_checks = 0;
    for _ in 0..CHECKS_MAX {
        let has_backlog = services.peers.driver.read(|core, _| core.expects_backlog());
        if missing.is_empty() || !has_backlog || idle_checks == IDLE_CHECKS_MAX {
            break;
        }
        sleep(AWAIT_ENVELOPES_EVERY).await;
        let before = std::mem::replace(&mut missing, wanted(services, report).await?);
        idle_checks = if missing.len() < before.len() {
            0
        } else {
            idle_checks + 1
        };
    }
    Some(missing)
}

async fn fetch_page(services: &Arc<Services>, report: Arc<CommittedReport>) -> Option<()> {
    let height = report.0.report()?.height;
    let network = &services.peers.network;
    let reporter = network.peer_of(&report.0.signed().transaction.sender)?;
    let mut wanted = wanted_after_envelopes(services, &report).await?;
    let others = network.peers().into_iter().map(|info| info.peer);
    let others = others
        .filter(|peer| *peer != reporter)
        .take(OTHER_PEERS_MAX);
    for peer in Vec::from_iter([reporter].into_iter().chain(others)) {
        while !wanted.is_empty()
            && let Some(found) = request(services, peer, &wanted).await
        {
            if keep_wanted(services, height, &mut wanted, found) < ANSWER_BYTES_MIN {
                break;
            }
        }
    }
    if !wanted.is_empty() {
        tracing::debug!(%height, %reporter, count = wanted.len(), "no peer has sent the transactions of a report");
    }
    Some(())
}

async fn request(
    services: &Services,
    peer: Peer,
    wanted: &BTreeSet<TxId>,
) -> Option<Vec<VerifiedTransaction>> {
    let driver = &services.peers.driver;
    let ids = wanted.iter().copied().take(BODIES_ASKED_MAX).collect();
    let answer = driver.fetch(Wanted::Bodies(ids), &[peer]).await;
    let (_, Response::Bodies(bodies)) = answer? else {
        return None;
    };
    let chain = services.id.chain_id;
    let verify = move || {
        let claims = bodies
            .iter()
            .map(|body| SignedTransaction::decode(&body.0).ok());
        verify_batch(claims.collect::<Option<_>>()?, &chain)
            .into_iter()
            .map(Result::ok)
            .collect()
    };
    spawn_blocking(verify).await.ok()?
}

/// Returns the bytes that were kept.
fn keep_wanted(
    services: &Services,
    height: Height,
    wanted: &mut BTreeSet<TxId>,
    found: Vec<VerifiedTransaction>,
) -> u64 {
    let mut kept = 0;
    for transaction in found {
        let id = transaction.id();
        if wanted.remove(&id) || wanted.remove(&TxIdPrefix::from(&id).padded()) {
            let bytes = transaction.encoded_bytes();
            if services.intake.pictured.add_fetched(height, transaction) {
                kept += bytes;
            }
        }
    }
    kept
}
