//! Server-sent events as bytes, which streams can share.

use crate::types;
use axum::body::Bytes;
use ledger::units::Height;

/// Some proxies and browsers hold the head of an answer back until its body begins.
pub(super) const OPENING: Bytes = Bytes::from_static(b": open\n\n");
pub(super) const EMPTY_COMMENT: Bytes = Bytes::from_static(b":\n\n");

pub(super) fn only_id(height: Height) -> Bytes {
    format!("id: {height}\n\n").into()
}

pub(super) fn encode(event: &types::Event) -> Option<Bytes> {
    let id = match event {
        types::Event::Block(block) => Some(block.height),
        _ => None,
    };
    let name = event.name();
    let data = serde_json::to_string(event);
    let data = data.inspect_err(|error| tracing::warn!(target: "node::api::events", %error, name, "failed to encode an event"));
    let id = id.map_or_else(String::new, |height| format!("id: {height}\n"));
    // JSON has line breaks only between its tokens, and only where it was passed on as it came.
    let data = data.ok()?.replace(['\n', '\r'], " ");
    Some(format!("event: {name}\n{id}data: {data}\n\n").into())
}
