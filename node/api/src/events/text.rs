//! Server-sent events as bytes, which streams can share.

use crate::types;
use axum::body::Bytes;

/// Some proxies and browsers hold the head of an answer back until its body begins.
pub(super) const OPENING: Bytes = Bytes::from_static(b": open\n\n");
pub(super) const EMPTY_COMMENT: Bytes = Bytes::from_static(b":\n\n");
const LINE_BREAKS: [(char, &str); 5] = [
    // JSON has these two only between its tokens, and only where it was passed on as it came.
    ('\n', " "),
    ('\r', " "),
    // JSON allows these in a string, such as a memo, but many readers of lines split at them.
    ('\u{85}', "\\u0085"),
    ('\u{2028}', "\\u2028"),
    ('\u{2029}', "\\u2029"),
];

pub(super) fn encode(event: &types::Event) -> Option<Bytes> {
    let id = match event {
        types::Event::Block(block) => Some(block.height),
        _ => None,
    };
    let name = event.name();
    let data = serde_json::to_string(event);
    let data = data.inspect_err(|error| tracing::warn!(target: "node::api::events", %error, name, "failed to encode an event"));
    let id = id.map_or_else(String::new, |height| format!("id: {height}\n"));
    let mut data = data.ok()?;
    for (line_break, escaped) in LINE_BREAKS {
        if data.contains(line_break) {
            data = data.replace(line_break, escaped);
        }
    }
    Some(format!("event: {name}\n{id}data: {data}\n\n").into())
}
