//! Snapshots on the node's disk.

use super::{
    Api,
    error::{ApiError, ApiResult, Json},
    extract::{self, Call, NoQuery},
    guard, types,
};
use crate::{
    handle::{NodeView, ReadError},
    tasks,
};
use axum::extract::State;
use ledger::hash::Hash;

#[utoipa::path(get, path = types::paths::SNAPSHOTS, tag = "snapshots", summary = "List the snapshots on the node's disk", responses(
    (status = 200, description = "All snapshots on this node, newest first", body = types::SnapshotList),
))]
pub(super) fn list(node: &dyn NodeView, call: &Call) -> ApiResult<types::SnapshotList> {
    let NoQuery {} = call.query()?;
    Ok(Json(node.snapshots()))
}

#[utoipa::path(get, path = types::paths::SNAPSHOT, tag = "snapshots", summary = "Show a snapshot with its manifest",
    params(("height" = u64, Path, description = "Height of the snapshot")),
    responses(
        (status = 200, description = "The snapshot with its manifest", body = types::SnapshotDetail),
        (status = "4XX", description = "The request is invalid, or the snapshot was not found", body = types::ErrorDocument),
    ))]
pub(super) fn show(node: &dyn NodeView, call: &Call) -> ApiResult<types::SnapshotDetail> {
    let (height, NoQuery {}) = call.at_height()?;
    let all = node.snapshots().snapshots;
    let Some(snapshot) = all.iter().find(|s| s.height == height) else {
        let help = "`tintype snapshot list` and /v1/snapshots show the available heights";
        let message = format!("this node has no snapshot of height {height}");
        return Err(ApiError::not_found(message, help));
    };
    Ok(Json(types::SnapshotDetail {
        snapshot: snapshot.clone(),
        manifest_hex: const_hex::encode(node.manifest(height)?),
    }))
}

#[utoipa::path(get, path = types::paths::CHUNK, tag = "snapshots", summary = "Download a chunk of a snapshot",
    params(
        ("height" = u64, Path, description = "Height of the snapshot"),
        ("id" = String, Path, description = "Hash of the chunk, from the manifest", pattern = "^(0[xX])?[0-9a-fA-F]{64}$"),
    ),
    responses(
        (status = 200, description = "The encoded chunk: see docs/internals/formats-snapshot.md", body = types::Bytes,
            content_type = "application/octet-stream"),
        (status = "4XX", description = "The request is invalid, or the snapshot was not found", body = types::ErrorDocument),
    ))]
pub(super) fn chunk(node: &dyn NodeView, call: &Call) -> Result<Vec<u8>, ApiError> {
    let (height, NoQuery {}) = call.at_height()?;
    let id = extract::segment(&call.uri, 4);
    let id = String::from_utf8_lossy(&id);
    let id: Hash = id.parse().map_err(|_| {
        let message = format!("{:?} is not a hash", extract::shortened(&id));
        ApiError::bad_request(message, "give all 64 hex digits")
    })?;
    Ok(node.chunk(height, id)?)
}

#[utoipa::path(post, path = types::paths::SNAPSHOTS, tag = "snapshots", summary = "Take a snapshot of this node's newest state",
    security(("api_token" = [])), responses(
    (status = 200, description = "A snapshot of the latest state was taken", body = types::Snapshot),
    (status = 401, description = "The token is missing or wrong", body = types::ErrorDocument),
    (status = 403, description = "This node has no token", body = types::ErrorDocument),
    (status = 500, description = "The snapshot cannot be written", body = types::ErrorDocument),
    (status = 503, description = "Another snapshot is being taken", body = types::ErrorDocument),
))]
pub(super) async fn take(State(api): State<Api>) -> ApiResult<types::Snapshot> {
    let permit = guard::try_acquire(&api.limits.snapshots, "snapshots")?;
    let node = api.node.clone();
    // Continues if the client disconnects. An async task, not a thread, so that a stopping node need not wait for it.
    let taken = tasks::spawn(async move {
        let taken = node.take_snapshot().await;
        drop(permit);
        taken
    });
    let mut closing = api.closing.clone();
    let stopping = || ApiError::not_ready("this node is stopping");
    let taken = tokio::select! {
        taken = taken => taken.map_err(|_| stopping())?,
        _ = closing.wait_for(|closing| *closing) => return Err(stopping()),
    };
    match taken {
        Ok(info) => Ok(Json(info)),
        Err(ReadError::Failed(why)) => Err(ApiError::internal(format!(
            "failed to take the snapshot: {why}"
        ))),
        Err(other) => Err(other.into()),
    }
}
