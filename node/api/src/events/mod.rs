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

mod filter;
mod recent;
mod text;

pub(crate) use recent::SharedByStreams;

use super::{
    Api,
    error::ApiError,
    extract::{EventsQuery, Query, parameter_bytes},
    past,
    slots::{Client, Slot},
    types::{self, EventPosition},
};
use crate::{
    handle::{BlockName, NodeView, ReadError},
    tasks,
};
use axum::{
    body::{Body, Bytes},
    extract::State,
    http::{HeaderMap, StatusCode, Uri},
    response::IntoResponse,
};
use filter::{Filter, IndexedBlock};
use futures_util::{StreamExt, stream};
use ledger::units::Height;
use recent::RecentBlocks;
use std::{convert::Infallible, sync::Arc, time::Duration};
use tokio::{
    sync::{broadcast, oneshot},
    time::{Instant, Interval, MissedTickBehavior, interval_at, timeout},
};

/// A comment line is sent after this long without an event, so that a dead connection is noticed.
/// Proxies close a silent one, nginx after 60 s.
const KEEP_ALIVE: Duration = Duration::from_secs(15);
/// While its filter selects nothing, a client gets a block without transactions this often. So it
/// can continue from there, even if the node then removes old blocks.
const POSITION_INTERVAL: Duration = Duration::from_secs(5);
/// The same in blocks, for a fast chain and for a stream that catches up. A node that keeps fewer
/// than four times as many sends them more often.
const POSITION_INTERVAL_BLOCKS: u64 = 100;
/// The header with the id of the last event that the client has seen. Browsers send it by themselves.
const LAST_EVENT_ID: &str = "last-event-id";

/// An event above this size counts against the memory of all streams until it is sent.
const SMALL_EVENT_BYTES_MAX: usize = 16 << 10;

const HEADERS: [(&str, &str); 4] = [
    ("content-type", "text/event-stream"),
    ("cache-control", "no-cache"),
    // The connection no longer counts among those for requests.
    ("connection", "close"),
    // Tells nginx to pass each event on at once, not when its buffer is full.
    ("x-accel-buffering", "no"),
];

struct Listener {
    api: Api,
    client: Client,
    filter: Filter,
    recent: Arc<RecentBlocks>,
    /// The next block to send.
    next: Height,
    /// The newest block that the client can get.
    newest: Height,
    events: broadcast::Receiver<crate::handle::Event>,
    branch_poll: Interval,
    /// Whether an event has come since the last tick of `branch_poll`.
    has_news: bool,
    /// The first of the blocks that the filter has left out since its last event.
    quiet_from: Height,
    /// From then on, the newest block is sent even if the filter selects nothing of it.
    position_due: Instant,
    /// Keeps the stream's slot.
    _lease: Lease,
}

/// Dropping it frees a slot.
type Lease = oneshot::Sender<Infallible>;

/// Closes the client's connection if the slot is evicted. A stream could not notice that itself:
/// it does not run while its client does not read.
fn lease(mut slot: Slot, client: &Client) -> Lease {
    let (lease, dropped) = oneshot::channel();
    let connection = client.connection.clone();
    tasks::spawn(async move {
        tokio::select! {
            biased;
            _ = dropped => {}
            () = slot.evicted() => connection.close(),
        }
    });
    lease
}

/// A large event, until the kernel has taken all of it.
struct UnsentEvent {
    bytes: Bytes,
    _lease: Lease,
}

impl AsRef<[u8]> for UnsentEvent {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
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
    let events = api.node.subscribe();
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
    let mut branch_poll = interval_at(Instant::now() + BRANCH_POLL, BRANCH_POLL);
    branch_poll.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let listener = Listener {
        _lease: lease(api.limits.streams.acquire(client.address), &client),
        recent: api.streams.recent_blocks(),
        api,
        client,
        filter: Filter {
            query,
            key_prefix: uri.query().and_then(|query| parameter_bytes(query, "key")),
        },
        next,
        newest,
        events,
        branch_poll,
        has_news: false,
        quiet_from: next,
        position_due: Instant::now(),
    };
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
/// How often a waiting stream checks whether the chain has left this node's branch.
const BRANCH_POLL: Duration = Duration::from_secs(1);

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

impl Listener {
    /// Waits for the next event. Returns `None` when a block cannot be read, or when the chain has
    /// left this node's branch. The client then asks another node.
    async fn next(&mut self) -> Option<Bytes> {
        loop {
            let event = if self.next <= self.newest {
                let height = self.next;
                let event = self.read_event(height).await.ok()?;
                self.next = height.next();
                if event.is_some() {
                    self.quiet_from = self.next;
                    self.position_due = Instant::now() + POSITION_INTERVAL;
                }
                event
            } else {
                let event = self.receive().await?;
                self.select(&event)
            };
            if event.is_some() {
                return event;
            }
        }
    }

    async fn receive(&mut self) -> Option<types::Event> {
        loop {
            tokio::select! {
                received = self.events.recv() => {
                    self.has_news = true;
                    return match received {
                        Ok(event) => Some(event),
                        Err(broadcast::error::RecvError::Lagged(missed)) => {
                            Some(types::Event::Lagged(types::Lagged { missed }))
                        }
                        Err(broadcast::error::RecvError::Closed) => None,
                    };
                }
                _ = self.branch_poll.tick() => {
                    let is_quiet = !std::mem::take(&mut self.has_news);
                    if is_quiet && self.api.node.why_abandoned().is_some() {
                        return None;
                    }
                }
            }
        }
    }

    /// Returns the event if the client gets it now. A block that must be read from the log first comes in the next turn of [`next`](Self::next).
    fn select(&mut self, event: &types::Event) -> Option<Bytes> {
        let types::Event::Block(block) = event else {
            return (!self.filter.has_filter()).then(|| text::encode(event))?;
        };
        let height = block.height;
        if height < self.next {
            return None;
        }
        self.newest = height;
        if self.filter.has_details() || self.filter.query.proof || height > self.next {
            return None;
        }
        self.next = height.next();
        let encode =
            || text::encode(event).inspect(|text| self.recent.add_bytes(height, text.len()));
        self.recent.get(height).plain.get_or_init(encode).clone()
    }

    /// The event of a block in the log. `None` if the client gets none for this block.
    async fn read_event(&self, height: Height) -> Result<Option<Bytes>, ApiError> {
        let (api, shared) = (&self.api, self.recent.get(height));
        let read = async || {
            // A stream without matching blocks would otherwise read as fast as it can.
            let _permit = api.limits.replays.acquire().await;
            let indexed = api.read(move |node| {
                let block = past::block(node, &BlockName::Height(height))?;
                let earliest = node.chain()?.searched_from().unwrap_or(height);
                let block = IndexedBlock::new(block, earliest);
                Ok((block.bytes(), block))
            });
            let (bytes, block) = indexed.await?;
            self.recent.add_bytes(height, bytes);
            Ok::<_, ApiError>(Arc::new(block))
        };
        let block = Arc::clone(shared.indexed.get_or_try_init(read).await?);
        let has_proof = self.filter.query.proof;
        let Some(selected) = self.filter.select(&block) else {
            if !self.needs_position(height, block.kept_blocks) {
                return Ok(None);
            }
            let mut event = block.summary(&[], has_proof);
            event.details = Some(Vec::new());
            return Ok(text::encode(&types::Event::Block(event)));
        };
        let (has_details, recent) = (self.filter.has_details(), Arc::clone(&self.recent));
        let _permit = api.limits.replays.acquire().await;
        api.read(move |node| {
            if has_details {
                let event = block.event(node, &selected, has_proof);
                return Ok(text::encode(&types::Event::Block(event)));
            }
            let encode = || {
                let event = types::Event::Block(block.summary(&selected, has_proof));
                text::encode(&event).inspect(|text| recent.add_bytes(height, text.len()))
            };
            let text = if has_proof {
                &shared.certified
            } else {
                &shared.plain
            };
            Ok(text.get_or_init(encode).clone())
        })
        .await
    }

    /// Whether to send a block of which the filter selects nothing.
    fn needs_position(&self, height: Height, kept_blocks: u64) -> bool {
        let quiet_blocks = height.next().0.saturating_sub(self.quiet_from.0);
        let is_due = quiet_blocks >= kept_blocks / 4 || self.position_due <= Instant::now();
        quiet_blocks >= POSITION_INTERVAL_BLOCKS || height == self.newest && is_due
    }

    /// Makes a large event count against the memory of all streams.
    fn counted(&self, bytes: Bytes) -> Bytes {
        if bytes.len() <= SMALL_EVENT_BYTES_MAX {
            return bytes;
        }
        let pool = &self.api.limits.unsent_events;
        let slot = pool.acquire_weight(self.client.address, bytes.len() as u64);
        let _lease = lease(slot, &self.client);
        Bytes::from_owner(UnsentEvent { bytes, _lease })
    }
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
