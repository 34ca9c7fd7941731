//! Health, readiness, metrics, status, outages and genesis of the node.

use super::{
    Api,
    error::{ApiError, ApiResult},
    extract::{NoQuery, Query},
    types,
};
use axum::{Json, extract::State, http::header, response::IntoResponse};
use ledger::units::TimestampMs;
use std::{sync::Arc, time::SystemTime};

#[utoipa::path(get, path = "/health", tag = "node", summary = "Check that the process runs", responses(
    (status = 200, description = "The process is running", body = types::Health),
))]
pub(super) async fn health() -> Json<types::Health> {
    Json(types::Health {
        status: "ok".into(),
    })
}

#[utoipa::path(get, path = "/ready", tag = "node", summary = "Check that the node follows the chain", responses(
    (status = 200, description = "The node follows the chain", body = types::Ready),
    (status = 503, description = "The node does not follow the chain; the message says why", body = types::ErrorDocument),
))]
pub(super) async fn ready(State(api): State<Api>) -> ApiResult<types::Ready> {
    let status = api.read(|node| Ok(node.status())).await?;
    if status.ready {
        let height = status.height;
        return Ok(Json(types::Ready {
            ready: true,
            height,
        }));
    }
    Err(ApiError::not_ready(why_not_ready(&status)))
}

/// Explains why a node does not follow the chain.
pub(super) fn why_not_ready(status: &types::Status) -> String {
    let height = status.height;
    let is_snapshot = |sync: &types::SyncProgress| sync.mode == "snapshot";
    if let (None, Some(seconds)) = (&status.alarm, status.stands_still_seconds)
        && !status.sync.as_ref().is_some_and(is_snapshot)
    {
        return format!(
            "no block has become final for {seconds} s; the node is at height {height} and has {} peers. {}",
            status.peers,
            status.problems.join(". ")
        );
    }
    match (&status.alarm, &status.sync) {
        (Some(alarm), _) => format!("the node disagrees with the chain: {alarm}"),
        (None, sync) if !status.problems.is_empty() && !sync.as_ref().is_some_and(is_snapshot) => {
            status.problems.join(". ")
        }
        (None, Some(sync)) => {
            let (done, total) = (sync.chunks_done, sync.chunks_total);
            format!(
                "the node is syncing by {} to height {}: {done} of {total} chunks are done",
                sync.mode, sync.height
            )
        }
        (None, None) => format!(
            "the node does not follow the chain yet: it is at height {height} and has {} peers",
            status.peers
        ),
    }
}

#[utoipa::path(get, path = "/metrics", tag = "node", summary = "Show metrics for Prometheus", responses(
    (status = 200, description = "All metrics in the Prometheus text format", body = String, content_type = "text/plain"),
))]
pub(super) async fn metrics(State(api): State<Api>) -> Result<impl IntoResponse, ApiError> {
    let text = api.read(|node| Ok(node.metrics())).await?;
    let kind = "text/plain; version=0.0.4; charset=utf-8";
    Ok(([(header::CONTENT_TYPE, kind)], text))
}

#[utoipa::path(get, path = types::paths::STATUS, tag = "node", summary = "Show the state of the node", responses(
    (status = 200, description = "The state of the node", body = types::StatusDocument),
))]
pub(super) async fn status(
    State(api): State<Api>,
    Query(NoQuery {}): Query<NoQuery>,
) -> ApiResult<types::StatusDocument> {
    let read = api.read(|node| Ok((node.status(), node.absence())));
    let (status, absence) = read.await?;
    let since = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
    let clock = TimestampMs(u64::try_from(since.as_millis()).unwrap_or(u64::MAX));
    Ok(Json(types::StatusDocument::new(status, absence, clock)))
}

#[utoipa::path(get, path = types::paths::OUTAGES, tag = "node", summary = "List the times in which validators were absent", responses(
    (status = 200, description = "The outages that this node has observed, newest first", body = types::Outages),
))]
pub(super) async fn outages(
    State(api): State<Api>,
    Query(NoQuery {}): Query<NoQuery>,
) -> ApiResult<types::Outages> {
    api.read(|node| Ok(Json(node.outages()))).await
}

#[utoipa::path(get, path = types::paths::NETWORK, tag = "node", summary = "List the other nodes", responses(
    (status = 200, description = "The nodes of a testnet, and the node's remotes. Their pages can use this API", body = types::Network),
))]
pub(super) async fn network(
    State(api): State<Api>,
    Query(NoQuery {}): Query<NoQuery>,
) -> ApiResult<types::Network> {
    let testnet = Arc::clone(&api.config.testnet);
    let nodes = api.read(move |node| {
        let mut nodes = testnet.nodes().to_vec();
        for other in &mut nodes {
            other.address = other.public_key.map(|key| key.address());
            other.connected = other.public_key.and_then(|key| node.is_connected(&key));
        }
        Ok(nodes)
    });
    Ok(Json(types::Network {
        nodes: nodes.await?,
    }))
}

#[utoipa::path(get, path = types::paths::CHARTS, tag = "node", summary = "Show figures of the last hour", responses(
    (status = 200, description = "Figures of the last hour", body = types::Charts),
))]
pub(super) async fn charts(
    State(api): State<Api>,
    Query(NoQuery {}): Query<NoQuery>,
) -> ApiResult<types::Charts> {
    let interval = crate::handle::CHART_INTERVAL.as_millis();
    Ok(Json(types::Charts {
        interval_ms: u64::try_from(interval).unwrap_or(u64::MAX),
        samples: api.node.charts(),
    }))
}

#[utoipa::path(get, path = types::paths::GENESIS, tag = "node", summary = "Download the genesis", responses(
    (status = 200, description = "The genesis, as in the file genesis.json", body = Object),
))]
pub(super) async fn genesis(State(api): State<Api>) -> impl IntoResponse {
    let text = api.node.genesis().to_json();
    ([(header::CONTENT_TYPE, "application/json")], text)
}
