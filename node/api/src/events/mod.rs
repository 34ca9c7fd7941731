//! The event stream: server-sent events.
//!
//! Each block has its height as its id. A client that comes back with the last id that it has seen gets all blocks after it, also from
//! another node, because blocks that are not new any more are read from the log. So a client misses no block and gets none twice. Other
//! events have no id, and are sent only as they happen. A filter leaves out most of the blocks in
//! which it selects nothing.
//!
//! A restored chain's stream reaches back into its [past](node_folder::past). If the restore undid blocks,
//! their heights are used again. A client with a position then gets an error, and one that has only
//! such a height gets an alarm.

mod dispatcher;
mod feed;
mod filter;
mod indexed_block;
mod listener;
mod recent;
mod text;

use super::{
    Api,
    error::ApiError,
    extract::{EventsQuery, Query, parameter_bytes},
    past,
    slots::Client,
    types::{self, EventPosition},
};
use crate::handle::{BlockName, NodeView, ReadError};
use axum::{
    body::{Body, Bytes},
    extract::State,
    http::{HeaderMap, StatusCode, Uri},
    response::IntoResponse,
};
use dispatcher::SharedDispatcher;
use feed::Feed;
use filter::Filter;
use futures_util::{StreamExt, stream};
use ledger::units::Height;
use listener::Listener;
use recent::SharedBlocks;
use std::{convert::Infallible, time::Duration};
use tokio::time::timeout;

/// A comment line is sent after this long without an event, so that a dead connection is noticed.
/// Proxies close a silent one, nginx after 60 s.
const KEEP_ALIVE: Duration = Duration::from_secs(15);
/// The header with the id of the last event that the client has seen. Browsers send it by themselves.
const LAST_EVENT_ID: &str = "last-event-id";

const HEADERS: [(&str, &str); 4] = [
    ("content-type", "text/event-stream"),
    ("cache-control", "no-cache"),
    // The connection no longer counts among those for requests.
    ("connection", "close"),
    // Tells nginx to pass each event on at once, not when its buffer is full.
    ("x-accel-buffering", "no"),
];

/// What the open streams share. A node without streams keeps nothing here.
#[derive(Default)]
pub(crate) struct SharedByStreams {
    blocks: SharedBlocks,
    dispatcher: SharedDispatcher,
}

#[utoipa::path(get, path = types::paths::EVENTS, tag = "node", summary = "Follow blocks and other events", params(EventsQuery), responses(
    (status = 200, description = "Server-sent events: `block`, `snapshot`, `sync`, `alarm`, and `lagged` if the client reads too slowly. With a filter, only `block` and the alarm `blocks_undone`",
        body = types::Event, content_type = "text/event-stream"),
    (status = "4XX", description = "The request is invalid, the node does not keep the first block (`pruned`), or the chain lacks the block of `after` (`chain_went_back`)", body = types::ErrorDocument),
))]
pub(super) async fn events(
    State(api): State<Api>,
    client: Client,
    headers: HeaderMap,
    uri: Uri,
    Query(query): Query<EventsQuery>,
) -> Result<impl IntoResponse, ApiError> {
    if query.key.is_some() && query.space.is_none() {
        let message = "`key` needs a space";
        return Err(ApiError::bad_request(message, "add `space=NAME`"));
    }
    // Subscribe before reading the height, so that no block between the two is missed.
    let feed = Feed::subscribe(&api.node);
    let last_seen = headers.get(LAST_EVENT_ID).map(|id| {
        let height = id.to_str().ok().and_then(|id| id.parse::<Height>().ok());
        let message = "the header Last-Event-ID is not the id of a block event";
        height.ok_or_else(|| ApiError::bad_request(message, "leave it out, or use a height"))
    });
    let start = match (last_seen.transpose()?, &query.after, query.from) {
        (_, Some(_), Some(_)) => {
            let message = "`from` and `after` both say where to begin";
            return Err(ApiError::bad_request(message, "leave out one of them"));
        }
        (Some(height), ..) => StreamStart::At(height.next()),
        (None, Some(text), None) => StreamStart::After(text.parse().map_err(|why: &str| {
            ApiError::bad_request(why, "use the last block event that you have handled")
        })?),
        (None, None, from) => from.map_or(StreamStart::Next, StreamStart::At),
    };
    let (next, newest) = {
        let _permits = match start {
            StreamStart::Next => api.limits.begin_opening(client.address).await,
            _ => api.limits.begin_request(client.address).await,
        };
        api.read(move |node| start.resolve(node)).await?
    };
    let warning = match start {
        StreamStart::At(first) => undone_alarm(&api, first),
        _ => None,
    };
    client.connection.begin_stream();
    let (mut closing, connection) = (api.closing.clone(), client.connection.clone());
    let ended = async move {
        tokio::select! {
            _ = closing.wait_for(|closing| *closing) => {}
            () = connection.closed() => {}
        }
    };
    let filter = Filter {
        query,
        key_prefix: uri.query().and_then(|query| parameter_bytes(query, "key")),
    };
    let listener = Listener::new(api, client, filter, feed, (next, newest));
    let events = stream::unfold(listener, async |mut listener| {
        let event = listener.next().await?;
        Some((listener.counted(event), listener))
    });
    let kept_alive = stream::unfold(events.boxed(), async |mut events| {
        let event = timeout(KEEP_ALIVE, events.next()).await;
        Some((event.unwrap_or(Some(text::EMPTY_COMMENT))?, events))
    });
    let opening = stream::iter([text::OPENING].into_iter().chain(warning));
    let all = opening.chain(kept_alive.take_until(ended));
    Ok((HEADERS, Body::from_stream(all.map(Ok::<_, Infallible>))))
}

/// Where a client wants its stream to begin.
#[derive(Clone, Copy)]
enum StreamStart {
    Next,
    At(Height),
    After(EventPosition),
}

impl StreamStart {
    /// Returns the first height to send, and the node's newest one.
    fn resolve(self, node: &dyn NodeView) -> Result<(Height, Height), ApiError> {
        past::check_begun(node)?;
        let head = node.head().map(|head| head.header);
        let latest = head.as_ref().map_or(Height::GENESIS, |head| head.height);
        let next = match self {
            Self::Next => latest.next(),
            Self::At(height) => height.max(Height(1)),
            Self::After(seen) => seen.next_height(),
        };
        // Says so at once if the node does not have this block any more.
        let first = (next <= latest).then(|| past::block(node, &BlockName::Height(next)));
        let future = |asked| Err(ReadError::Future { asked, latest }.into());
        let is_on_chain = match (self, first.transpose()?, head) {
            (Self::After(seen), Some(first), _) if next == seen.height => {
                first.block.header.hash() == seen.hash
            }
            (Self::After(seen), Some(first), _) => first.block.header.parent == seen.hash,
            (Self::After(seen), _, Some(head)) if latest == seen.height => head.hash() == seen.hash,
            // A node that is only behind has an earlier block.
            (Self::After(seen), _, Some(head)) if head.time > seen.time => false,
            (Self::After(seen), ..) => return future(seen.height),
            // The client has followed another chain, or a later moment of this one.
            _ if next.0 > latest.0.saturating_add(FUTURE_BLOCKS_MAX) => return future(next),
            _ => true,
        };
        let (false, Self::After(seen)) = (is_on_chain, self) else {
            return Ok((next, latest));
        };
        let message = format!(
            "the chain went back: block {} was seen, but this node does not have that block and is at height {latest}",
            seen.height
        );
        let help = "discard what came from the lost blocks, and start again";
        Err(ApiError::new(
            StatusCode::CONFLICT,
            "chain_went_back",
            message,
            help,
        ))
    }
}

/// How far a replaced chain is assumed to have got beyond the sources of its restore, such as a
/// backup that was behind. An idle chain makes so many blocks in almost three hours.
const UNKNOWN_BLOCKS_MAX: u64 = 10_000;
/// A stream can begin this many blocks ahead of the node, which may only be behind.
const FUTURE_BLOCKS_MAX: u64 = 100;

/// The alarm for a client that may have seen an undone block before `first`.
fn undone_alarm(api: &Api, first: Height) -> Option<Bytes> {
    let height = first.previous()?;
    let all = api.node.past()?.undone();
    let undone = all
        .iter()
        .find(|range| (*range.start()..=range.end().after(UNKNOWN_BLOCKS_MAX)).contains(&height))?;
    let from = undone.start();
    let to = undone.end();
    text::encode(&types::Event::Alarm(types::Alarm {
        alarm: types::Alarm::BLOCKS_UNDONE.into(),
        height,
        message: format!(
            "a restore undid blocks {from} to {to} and any later ones that its sources lacked, and this chain has others in their place; if you saw block {height} before that restore, discard what came from them and start again at height {from}"
        ),
        own_root: None,
        other_root: None,
        subject: from.to_string(),
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_prefix_can_have_any_bytes() {
        let prefix = |query| parameter_bytes(query, "key");
        assert_eq!(prefix("space=a&key=%00%fe&from=1"), Some(vec![0, 0xfe]));
        assert_eq!(prefix("k%65y=a+b"), Some(b"a b".to_vec()));
        assert_eq!(prefix("space=key"), None);
    }
}
