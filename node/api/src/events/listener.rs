//! One client's stream: which block is next, and the event that the client gets for it.

use super::{
    dispatcher::{Dispatcher, Wakeup},
    feed::Feed,
    filter::{Filter, QuietBlocks},
    indexed_block::IndexedBlock,
    recent::{RecentBlocks, SharedBlock},
    text,
};
use crate::{
    Api,
    error::ApiError,
    slots::{Client, Slot},
    tasks, types,
};
use axum::body::Bytes;
use ledger::units::Height;
use std::{convert::Infallible, sync::Arc};
use tokio::sync::oneshot;

/// An event above this size counts against the memory of all streams until it is sent.
const SMALL_EVENT_BYTES_MAX: usize = 16 << 10;

pub(super) struct Listener {
    api: Api,
    client: Client,
    filter: Arc<Filter>,
    recent: Arc<RecentBlocks>,
    /// The next block to send.
    next: Height,
    /// The newest block that the client can get.
    newest: Height,
    source: NewsSource,
    quiet: QuietBlocks,
    /// Keeps the stream's slot.
    _lease: Lease,
}

/// Where a stream that has caught up waits.
enum NewsSource {
    Unfiltered(Feed),
    Filtered(Dispatcher),
}

struct StreamEnded;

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

impl Listener {
    /// `feed` must have been subscribed before `newest` was read.
    pub(super) fn new(
        api: Api,
        client: Client,
        filter: Filter,
        feed: Feed,
        (next, newest): (Height, Height),
    ) -> Self {
        let recent = api.streams.blocks.get();
        let source = if filter.has_filter() {
            NewsSource::Filtered(api.streams.dispatcher.get(&api, &recent, feed, newest))
        } else {
            NewsSource::Unfiltered(feed)
        };
        Self {
            _lease: lease(api.limits.streams.acquire(client.address), &client),
            api,
            client,
            filter: Arc::new(filter),
            recent,
            next,
            newest,
            source,
            quiet: QuietBlocks::at_opening(next),
        }
    }

    /// Waits for the next event. Returns `None` when a block cannot be read, or when the chain has
    /// left this node's branch. The client then asks another node.
    pub(super) async fn next(&mut self) -> Option<Bytes> {
        loop {
            let event = if self.next <= self.newest {
                let shared = self.recent.get(self.next);
                let block = self.recent.index(&self.api, self.next, &shared).await;
                self.advance(block.ok()?, shared).await.ok()?
            } else {
                self.await_news().await.ok()?
            };
            if event.is_some() {
                return event;
            }
        }
    }

    /// Returns the event that the client gets now, if any.
    async fn await_news(&mut self) -> Result<Option<Bytes>, StreamEnded> {
        match &mut self.source {
            NewsSource::Unfiltered(feed) => {
                let event = feed.receive().await.ok_or(StreamEnded)?;
                Ok(self.pass_on(&event))
            }
            NewsSource::Filtered(dispatcher) => {
                let wakeup = dispatcher.wait(&self.filter, self.next, self.quiet).await;
                match wakeup.ok_or(StreamEnded)? {
                    Wakeup::Wanted(block) => {
                        self.newest = block.height();
                        let event = self.advance(block, Arc::default()).await;
                        event.map_err(|_| StreamEnded)
                    }
                    Wakeup::Behind(newest) => {
                        self.newest = newest;
                        Ok(None)
                    }
                }
            }
        }
    }

    /// Returns the event if the client gets it now. A block that must be read from the log first
    /// comes in the next turn of [`next`](Self::next).
    fn pass_on(&mut self, event: &types::Event) -> Option<Bytes> {
        let types::Event::Block(block) = event else {
            return text::encode(event);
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

    /// Moves the stream past a block. Returns its event, or `None` if the client gets none for it.
    async fn advance(
        &mut self,
        block: Arc<IndexedBlock>,
        shared: Arc<SharedBlock>,
    ) -> Result<Option<Bytes>, ApiError> {
        self.next = block.height().next();
        let event = match self.filter.select(&block) {
            Some(selected) => self.encode(block, selected, shared).await?,
            None if self.quiet.needs_position(&block, self.newest) => {
                let mut event = block.summary(&[], self.filter.query.proof);
                event.details = Some(Vec::new());
                text::encode(&types::Event::Block(event))
            }
            None => return Ok(None),
        };
        self.quiet = QuietBlocks::after_event(self.next);
        Ok(event)
    }

    async fn encode(
        &self,
        block: Arc<IndexedBlock>,
        selected: Vec<u32>,
        shared: Arc<SharedBlock>,
    ) -> Result<Option<Bytes>, ApiError> {
        let (has_details, has_proof) = (self.filter.has_details(), self.filter.query.proof);
        let is_quick = block.is_quick(&selected);
        if has_details && has_proof {
            block.prepare_proofs(&self.api).await?;
        }
        let recent = Arc::clone(&self.recent);
        let make = move || {
            if has_details {
                return text::encode(&types::Event::Block(block.event(&selected, has_proof)));
            }
            let encode = || {
                let event = types::Event::Block(block.summary(&selected, has_proof));
                text::encode(&event).inspect(|text| recent.add_bytes(block.height(), text.len()))
            };
            let text = if has_proof {
                &shared.certified
            } else {
                &shared.plain
            };
            text.get_or_init(encode).clone()
        };
        // On a busy host, each handover to a thread waits for the scheduler twice.
        if is_quick {
            return Ok(make());
        }
        let _permit = self.api.limits.replays.acquire().await;
        self.api.blocking(move |_| Ok(make())).await
    }

    /// Makes a large event count against the memory of all streams.
    pub(super) fn counted(&self, bytes: Bytes) -> Bytes {
        if bytes.len() <= SMALL_EVENT_BYTES_MAX {
            return bytes;
        }
        let pool = &self.api.limits.unsent_events;
        let slot = pool.acquire_weight(self.client.address, bytes.len() as u64);
        let _lease = lease(slot, &self.client);
        Bytes::from_owner(UnsentEvent { bytes, _lease })
    }
}
