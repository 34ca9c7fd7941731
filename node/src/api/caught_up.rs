//! `/caught-up`: the probe for restarting the nodes of a chain one by one.
//!
//! `/ready` fails on all nodes while the chain lacks a quorum. A rolling update that waits for it
//! would stop at the first node, even if the update is what gives the chain its quorum back.

use super::{
    Api,
    error::{ApiError, ApiResult},
    types,
};
use axum::{Json, extract::State};

#[utoipa::path(get, path = "/caught-up", tag = "node", summary = "Check that the node is as far as its peers", responses(
    (status = 200, description = "The node follows the chain, or waits with its peers for a quorum", body = types::Health),
    (status = 503, description = "The node is behind, has no peer, or disagrees with the chain", body = types::ErrorDocument),
))]
pub(super) async fn caught_up(State(api): State<Api>) -> ApiResult<types::Health> {
    let status = api.read(|node| Ok(node.status())).await?;
    let waits_for_quorum = status.stands_still_seconds.is_some()
        && status.peers > 0
        && status.sync.is_none()
        && status.alarm.is_none();
    if !status.ready && !waits_for_quorum {
        return Err(ApiError::not_ready(super::node::why_not_ready(&status)));
    }
    Ok(Json(types::Health {
        status: "ok".into(),
    }))
}
