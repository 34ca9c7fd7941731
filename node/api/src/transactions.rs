//! Looks a transaction up, or waits for it.

use super::{
    Api, blocks,
    error::{ApiError, ApiResult, Json},
    extract::{self, HASH_DIGITS, Path, Query, WaitQuery},
    outcomes::{self, in_block, pending, refused},
    past, proxied,
    slots::Client,
    types::{self, TransactionAnswer, TransactionStatusKind},
};
use crate::handle::{BlockName, Inclusion, NodeView, ReadError, Refusal, TransactionStatus};
use axum::extract::State;
use ledger::{block::CommittedBlock, hash::TxId, state::FailedOperation};
use std::time::Duration;
use tokio::time::Instant;

/// Longest time that a client can wait for a transaction.
const WAIT_SECONDS_MAX: u64 = 60;

#[utoipa::path(get, path = types::paths::TRANSACTION, tag = "transactions", summary = "Look up a transaction, or wait until it is in a block",
    params(("id" = String, Path, description = "The id of the transaction, or its first 8 or more digits", pattern = "^(0[xX])?[0-9a-fA-F]{8,64}$"), WaitQuery),
    responses(
        (status = 200, description = "The status of the transaction", body = TransactionAnswer),
        (status = "4XX", description = "The request is invalid, or the transaction is unknown", body = types::ErrorDocument),
    ))]
pub(super) async fn lookup(
    State(api): State<Api>,
    client: Client,
    Path(name): Path,
    Query(WaitQuery { wait, proof }): Query<WaitQuery>,
) -> ApiResult<TransactionAnswer> {
    let found = find(&api, &client, &name, wait).await?;
    if !proof {
        return Ok(Json(found));
    }
    with_proof(&api, &client, found).await.map(Json)
}

/// Adds the proof to an answer about a transaction in a block. Other answers stay as they are.
pub(super) async fn with_proof(
    api: &Api,
    client: &Client,
    mut found: TransactionAnswer,
) -> Result<TransactionAnswer, ApiError> {
    if found.height.is_none() || api.trees.try_prove(&mut found) {
        return Ok(found);
    }
    let _permits = api.limits.begin_request(client.address).await;
    let trees = api.trees.clone();
    let proven = api.read(move |node| {
        let mut found = found.clone();
        trees.prove(node, &mut found);
        Ok(found)
    });
    proven.await
}

/// How long to hold a request with this value of `?wait=`.
pub(super) fn wait_time(seconds: u64) -> Result<Duration, ApiError> {
    if seconds > WAIT_SECONDS_MAX {
        return Err(ApiError::bad_request(
            format!("cannot wait longer than {WAIT_SECONDS_MAX} seconds"),
            "wait for a shorter time, and ask again",
        ));
    }
    Ok(proxied::wait_time(seconds))
}

/// Runs `wait` as so many of the clients that may wait at once. Returns `None` if too many wait:
/// this one is then answered early, and can ask again. Fails if the node stops.
pub(super) async fn in_wait_slots<T>(
    api: &Api,
    client: &Client,
    slots: u64,
    wait: impl Future<Output = T>,
) -> Result<Option<T>, ApiError> {
    let mut slot = api.limits.waits.acquire_weight(client.address, slots);
    let mut closing = api.closing.clone();
    tokio::select! {
        result = wait => Ok(Some(result)),
        () = slot.evicted() => Ok(None),
        _ = closing.wait_for(|closing| *closing) => Err(ApiError::not_ready("this node is stopping")),
    }
}

pub(super) fn elapsed_ms(since: Instant) -> u64 {
    since.elapsed().as_millis().try_into().unwrap_or(u64::MAX)
}

async fn find(
    api: &Api,
    client: &Client,
    name: &str,
    wait: Option<u64>,
) -> Result<TransactionAnswer, ApiError> {
    let started = Instant::now();
    let wait = wait.map(wait_time).transpose()?;
    let digits = extract::hex_prefix(name)?;
    let Some(time) = wait else {
        let permits = api.limits.begin_request(client.address).await;
        let found = api.read(move |node| match in_past(node, &digits)? {
            Some(found) => Ok(found),
            None => describe(node, whole_id(node, &digits)?),
        });
        let found = found.await?;
        drop(permits);
        return with_pending_content(api, client, found).await;
    };
    if api.node.past().is_some() {
        let digits = digits.clone();
        if let Some(found) = api.read(move |node| in_past(node, &digits)).await? {
            return Ok(found);
        }
    }
    let id = match digits.parse() {
        Ok(id) => id,
        Err(_) => api.read(move |node| whole_id(node, &digits)).await?,
    };
    let mut found = wait_for(api, client, id, time).await?;
    found.elapsed_ms = Some(elapsed_ms(started));
    found.content = None;
    found.facts.role = None;
    found.facts.actions = None;
    Ok(found)
}

/// Holds no view while it waits.
async fn wait_for(
    api: &Api,
    client: &Client,
    id: TxId,
    time: Duration,
) -> Result<TransactionAnswer, ApiError> {
    let status = in_wait_slots(api, client, 1, api.node.wait_for(id, time)).await?;
    // An inclusion is final, so it needs no second search.
    if let Some(TransactionStatus::Committed(committed)) = status {
        return Ok(outcomes::look_up(api, client, id, &committed).await);
    }
    let found = api.read(move |node| describe(node, id)).await?;
    with_pending_content(api, client, found).await
}

/// What a view says about a transaction.
fn describe(node: &dyn NodeView, id: TxId) -> Result<TransactionAnswer, ApiError> {
    match node.transaction(&id) {
        TransactionStatus::Committed(committed) => {
            let failed = outcomes::remembered(node.backend(), &committed);
            match node.chain()?.block(&BlockName::Height(committed.height)) {
                Ok(block) => Ok(with_content(node, id, &committed, failed, &block)),
                Err(_) => Ok(in_block(id, &committed, failed, &[])),
            }
        }
        TransactionStatus::Unknown => {
            Err(unknown(node, &format!("no transaction {id} is known here")))
        }
        TransactionStatus::Pending => Ok(pending(id)),
        // The transaction may be committed. An answer that it failed would invite a second one.
        TransactionStatus::Dropped(uncertain @ Refusal::NonceUsedElsewhere { .. }) => {
            Err(unknown(node, &uncertain.to_string()))
        }
        TransactionStatus::Dropped(why) => Ok(refused(node.backend(), Some(id), &why, None)),
        TransactionStatus::Undecided { why, last_valid } => {
            Ok(refused(node.backend(), Some(id), &why, Some(last_valid)))
        }
    }
}

/// Adds what the mempool has of a pending transaction. Other answers stay as they are.
async fn with_pending_content(
    api: &Api,
    client: &Client,
    found: TransactionAnswer,
) -> Result<TransactionAnswer, ApiError> {
    let (TransactionStatusKind::Pending, Some(id)) = (found.status, found.id) else {
        return Ok(found);
    };
    let _permits = api.limits.begin_request(client.address).await;
    match api.node.pending_transactions(vec![id]).await.pop() {
        Some(signed) => Ok(outcomes::pending_with_content(id, &signed)),
        // The transaction has left the mempool since its status was read, usually for a block.
        None => api.read(move |node| describe(node, id)).await,
    }
}

/// The id that begins with these digits.
fn whole_id(node: &dyn NodeView, digits: &str) -> Result<TxId, ApiError> {
    if digits.len() == HASH_DIGITS {
        let wrong = |_| ApiError::bad_request("invalid transaction id", "give 64 hex digits");
        return digits.parse().map_err(wrong);
    }
    match node.chain()?.transaction_id(digits) {
        Err(why @ ReadError::Unknown(_)) => Err(unknown(node, &why.to_string())),
        found => Ok(found?),
    }
}

/// The answer for a transaction from before a restore.
fn in_past(node: &dyn NodeView, digits: &str) -> Result<Option<TransactionAnswer>, ApiError> {
    if node.past().is_none() {
        return Ok(None);
    }
    let status = digits.parse().map(|id| node.transaction(&id));
    if let Ok(TransactionStatus::Pending | TransactionStatus::Committed(_)) = status {
        return Ok(None);
    }
    let found = past::transaction(node, digits)?;
    Ok(found.and_then(|(block, index)| at_position(node, &block, index)))
}

/// The answer about the transaction at a position of a block.
pub(super) fn at_position(
    node: &dyn NodeView,
    block: &CommittedBlock,
    index: u32,
) -> Option<TransactionAnswer> {
    let header = &block.block.header;
    let id = blocks::detail(block, index)?.id;
    let inclusion = Inclusion {
        height: header.height,
        block: header.hash(),
        state_root: header.state_root,
        index,
        outcome: *block.outcomes.get(index as usize)?,
    };
    let failed = outcomes::remembered(node.backend(), &inclusion);
    Some(with_content(node, id, &inclusion, failed, block))
}

/// The answer about a transaction in a block, with what it does.
fn with_content(
    node: &dyn NodeView,
    id: TxId,
    at: &Inclusion,
    failed: Option<FailedOperation>,
    block: &CommittedBlock,
) -> TransactionAnswer {
    let mut found = outcomes::with_block(node, id, at, failed, block);
    found.content = blocks::detail(block, at.index).map(|detail| detail.content);
    found
}

/// The error for an unknown transaction, which names the first height searched.
fn unknown(node: &dyn NodeView, message: &str) -> ApiError {
    let first = match node.searched_from() {
        Ok(first) => first,
        Err(pruned) => return pruned.into(),
    };
    let before = node.genesis().continues.as_ref();
    // Such a chain begins with a snapshot of the next height. The nodes have the blocks after it.
    let (first, why, help) = match before.filter(|before| first <= before.height.after(2)) {
        Some(before) => {
            let past = node.past().and_then(|past| past.ranges().last());
            let first = past.map_or(first, |heights| first.min(*heights.start()));
            let why = format!(
                "this chain continues another one after height {}, and the blocks from height {first} on were searched",
                before.height
            );
            let help = "check the id; if the transaction is older, ask a node of the other chain, or see restore.json, the report of `tintype restore`";
            (first, why, help)
        }
        None if first.0 <= 1 => (
            first,
            "all blocks from height 1 on were searched".into(),
            "check the id, or ask the node that it was sent to",
        ),
        None => (
            first,
            format!("this node's blocks begin at height {first}"),
            "an earlier block may have it, so do not sign it again; check the id, or ask another node whose `earliest_block` in /v1/status is lower",
        ),
    };
    ApiError::not_found(format!("{message}: {why}"), help).with_first_height_searched(first)
}
