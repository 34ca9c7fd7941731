//! Health, readiness, metrics, status, outages and genesis of the node.

use super::{
    Api,
    error::{ApiError, ApiResult, Json},
    extract::{Call, NoQuery},
    types,
};
use crate::handle::NodeView;
use axum::{
    extract::State,
    http::header,
    response::{IntoResponse, Response},
};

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
pub(super) fn ready(node: &dyn NodeView, _: &Call) -> ApiResult<types::Ready> {
    let status = node.status();
    if status.ready {
        let height = status.height;
        return Ok(Json(types::Ready {
            ready: true,
            height,
        }));
    }
    Err(ApiError::not_ready(why_not_ready(&status)))
}

#[utoipa::path(get, path = "/caught-up", tag = "node", summary = "Check that the node has caught up with its peers", responses(
    (status = 200, description = "The node follows the chain, or waits with its peers for a quorum", body = types::Health),
    (status = 503, description = "The node is behind, has no peer, or disagrees with the chain", body = types::ErrorDocument),
))]
pub(super) fn caught_up(node: &dyn NodeView, _: &Call) -> ApiResult<types::Health> {
    // The probe for restarting nodes one by one. `/ready` fails on all nodes while the chain lacks
    // a quorum. A rolling update that waits for it would stop at the first node, even if the
    // update is what gives the chain its quorum back.
    let status = node.status();
    let waits_for_quorum = status.stands_still_seconds.is_some()
        && status.peers > 0
        && status.sync.is_none()
        && status.alarm.is_none();
    if !status.ready && !waits_for_quorum {
        return Err(ApiError::not_ready(why_not_ready(&status)));
    }
    Ok(Json(types::Health {
        status: "ok".into(),
    }))
}

fn why_not_ready(status: &types::Status) -> String {
    let height = status.height;
    let is_snapshot = |sync: &types::SyncProgress| sync.mode == "snapshot";
    if let (None, Some(seconds)) = (&status.alarm, status.stands_still_seconds)
        && !status.sync.as_ref().is_some_and(is_snapshot)
    {
        return format!(
            "the chain has been stalled for {seconds} s; the node is at height {height} and has {} peers. {}",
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
            let done = sync.chunks_done;
            let total = sync.chunks_total;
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
pub(super) fn metrics(node: &dyn NodeView, _: &Call) -> Result<Response, ApiError> {
    let kind = "text/plain; version=0.0.4; charset=utf-8";
    Ok(([(header::CONTENT_TYPE, kind)], node.metrics()).into_response())
}

#[utoipa::path(get, path = types::paths::STATUS, tag = "node", summary = "Show the state of the node", responses(
    (status = 200, description = "The state of the node", body = types::Status),
))]
pub(super) fn status(node: &dyn NodeView, call: &Call) -> ApiResult<types::Status> {
    let NoQuery {} = call.query()?;
    let mut status = node.status();
    status.clock = Some(super::access::now());
    Ok(Json(status))
}

#[utoipa::path(get, path = types::paths::OUTAGES, tag = "node", summary = "List the times in which validators were absent", responses(
    (status = 200, description = "The outages that this node has observed, newest first", body = types::Outages),
))]
pub(super) fn outages(node: &dyn NodeView, call: &Call) -> ApiResult<types::Outages> {
    let NoQuery {} = call.query()?;
    Ok(Json(node.backend().outages()))
}

#[utoipa::path(get, path = types::paths::NETWORK, tag = "node", summary = "List the other nodes", responses(
    (status = 200, description = "The nodes of a testnet, and the node's remotes. Their pages can use this API", body = types::Network),
))]
pub(super) fn network(node: &dyn NodeView, call: &Call) -> ApiResult<types::Network> {
    let NoQuery {} = call.query()?;
    let mut nodes = call.api.config.testnet.nodes().to_vec();
    nodes.retain(|other| !call.api.config.hides_remotes || may_see(call, &other.http));
    for other in &mut nodes {
        other.address = other.public_key.map(|key| key.address());
        other.connected = other
            .public_key
            .and_then(|key| node.backend().is_connected(&key));
    }
    let accounts = (*call.api.config.testnet.accounts()).clone();
    Ok(Json(types::Network { nodes, accounts }))
}

#[utoipa::path(get, path = types::paths::PEERS, tag = "node", summary = "List the connected peers", responses(
    (status = 200, description = "Who is connected, from where, and as what", body = types::Peers),
))]
pub(super) fn peers(node: &dyn NodeView, call: &Call) -> ApiResult<types::Peers> {
    let NoQuery {} = call.query()?;
    let mut document = node.peers();
    for peer in &mut document.peers {
        if !may_see(call, &peer.address) {
            peer.address.clear();
        }
    }
    Ok(Json(document))
}

/// Whether the caller may see another node's multiaddress or URL. It needs a token unless both
/// that address and the API are on loopback, as in a testnet. An API on loopback may have a proxy.
fn may_see(call: &Call, address: &str) -> bool {
    const LOOPBACK: [&str; 4] = ["/ip4/127.", "/ip6/::1/", "http://127.", "http://[::1]"];
    call.is_authenticated
        || call.api.loopback && LOOPBACK.iter().any(|start| address.starts_with(start))
}

#[utoipa::path(get, path = types::paths::NODES, tag = "node", summary = "List the validators and members with their addresses", responses(
    (status = 200, description = "The signed node records that this node has received", body = types::Nodes),
))]
pub(super) fn nodes(node: &dyn NodeView, call: &Call) -> ApiResult<types::Nodes> {
    let NoQuery {} = call.query()?;
    let mut document = node.nodes();
    for other in &mut document.nodes {
        other.p2p.retain(|address| may_see(call, address));
        other.http.take_if(|url| !may_see(call, url));
        let age = other
            .validator
            .and_then(|key| node.backend().last_vote_age(&key));
        other.last_vote_age_ms = age.and_then(|age| age.as_millis().try_into().ok());
    }
    Ok(Json(document))
}

#[utoipa::path(get, path = types::paths::MEMBERS, tag = "state", summary = "List the members of the network", responses(
    (status = 200, description = "Whether the chain is private, and who may connect besides validators", body = types::Members),
    (status = 503, description = "The node has no state yet", body = types::ErrorDocument),
))]
pub(super) fn members(node: &dyn NodeView, call: &Call) -> ApiResult<types::Members> {
    let NoQuery {} = call.query()?;
    let state = node.state(None)?;
    let members = state.members()?;
    let nodes = node.nodes().nodes.into_iter();
    let names = nodes
        .filter(|one| members.keys.contains(&one.node_key))
        .filter_map(|one| Some((one.node_key, one.name?)));
    Ok(Json(types::Members {
        names: names.collect(),
        height: state.height(),
        private: members.private,
        members: members.keys,
    }))
}

#[utoipa::path(get, path = types::paths::CHARTS, tag = "node", summary = "Show metrics of the last hour", responses(
    (status = 200, description = "Metrics of the last hour", body = types::Charts),
))]
pub(super) fn charts(node: &dyn NodeView, call: &Call) -> ApiResult<types::Charts> {
    let NoQuery {} = call.query()?;
    let interval = crate::handle::CHART_INTERVAL.as_millis();
    Ok(Json(types::Charts {
        interval_ms: u64::try_from(interval).unwrap_or(u64::MAX),
        samples: node.backend().charts(),
    }))
}

#[utoipa::path(get, path = types::paths::GENESIS, tag = "node", summary = "Download the genesis", responses(
    (status = 200, description = "The genesis, as in the file genesis.json", body = Object),
))]
pub(super) async fn genesis(State(api): State<Api>) -> impl IntoResponse {
    let text = api.node.genesis().to_json();
    ([(header::CONTENT_TYPE, "application/json")], text)
}
