//! Wakes a filtered stream only for the blocks that its client gets.
//!
//! Waking a connection costs far more than applying its filter, and a fast chain has hundreds of
//! blocks a second. So one task reads each new block, and applies the filters of all waiting streams.
//! Each stream still makes its own events, so a client that does not read delays no other.

use super::{
    feed::Feed,
    filter::{Filter, QuietBlocks},
    indexed_block::IndexedBlock,
    recent::RecentBlocks,
};
use crate::{Api, tasks, types::Event};
use ledger::units::Height;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use tokio::sync::{
    mpsc::{self, UnboundedReceiver, UnboundedSender, WeakUnboundedSender},
    oneshot,
};

pub(super) enum Wakeup {
    /// The first block that the client may get, from the stream's next height on.
    Wanted(Arc<IndexedBlock>),
    /// The stream must read the blocks up to this height itself.
    Behind(Height),
}

struct Waiter {
    filter: Arc<Filter>,
    next: Height,
    quiet: QuietBlocks,
    wake: oneshot::Sender<Wakeup>,
}

impl Waiter {
    fn wants(&self, block: &IndexedBlock) -> bool {
        let height = block.height();
        self.next <= height
            && (self.filter.may_select(block) || self.quiet.needs_position(block, height))
    }
}

/// A handle to the task, which ends with its last handle. A stream has at most one request queued.
pub(super) struct Dispatcher(UnboundedSender<Waiter>);

impl Dispatcher {
    /// Returns `None` when the [feed](Feed::receive) has ended.
    pub(super) async fn wait(
        &self,
        filter: &Arc<Filter>,
        next: Height,
        quiet: QuietBlocks,
    ) -> Option<Wakeup> {
        let (wake, woken) = oneshot::channel();
        let waiter = Waiter {
            filter: Arc::clone(filter),
            next,
            quiet,
            wake,
        };
        self.0.send(waiter).ok()?;
        woken.await.ok()
    }
}

#[derive(Default)]
pub(super) struct SharedDispatcher(Mutex<Option<WeakUnboundedSender<Waiter>>>);

impl SharedDispatcher {
    /// Starts the task unless it runs. `feed` must have all blocks after `newest`.
    pub(super) fn get(
        &self,
        api: &Api,
        recent: &Arc<RecentBlocks>,
        feed: Feed,
        newest: Height,
    ) -> Dispatcher {
        let mut shared = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(sender) = shared.as_ref().and_then(WeakUnboundedSender::upgrade)
            && !sender.is_closed()
        {
            return Dispatcher(sender);
        }
        let (sender, requests) = mpsc::unbounded_channel();
        *shared = Some(sender.downgrade());
        let task = DispatchTask {
            api: api.clone(),
            recent: Arc::downgrade(recent),
            dispatched: newest,
            waiters: Vec::new(),
        };
        tasks::spawn(task.run(feed, requests));
        Dispatcher(sender)
    }
}

struct DispatchTask {
    api: Api,
    /// Weak, because the blocks are kept only while several streams hold them.
    recent: Weak<RecentBlocks>,
    /// No waiter wants a block up to this height.
    dispatched: Height,
    waiters: Vec<Waiter>,
}

impl DispatchTask {
    async fn run(mut self, mut feed: Feed, mut requests: UnboundedReceiver<Waiter>) {
        loop {
            tokio::select! {
                biased;
                waiter = requests.recv() => match waiter {
                    Some(waiter) => self.add(waiter),
                    None => return,
                },
                event = feed.receive() => match event.as_deref() {
                    Some(Event::Block(block)) => self.dispatch_up_to(block.height).await,
                    Some(_) => {}
                    None => return,
                },
            }
        }
    }

    fn add(&mut self, waiter: Waiter) {
        if waiter.next <= self.dispatched {
            let _ = waiter.wake.send(Wakeup::Behind(self.dispatched));
            return;
        }
        // Streams also close while the chain is stalled, and the list must not grow with them.
        if self.waiters.len() == self.waiters.capacity() {
            self.waiters.retain(|waiter| !waiter.wake.is_closed());
        }
        self.waiters.push(waiter);
    }

    /// A feed that has lagged skips heights.
    async fn dispatch_up_to(&mut self, newest: Height) {
        while self.dispatched < newest {
            let Some(block) = self.read_next().await else {
                // Each stream finds out for itself whether it needs the unreadable block.
                for waiter in self.waiters.drain(..) {
                    let _ = waiter.wake.send(Wakeup::Behind(newest));
                }
                self.dispatched = newest;
                return;
            };
            for waiter in self.waiters.extract_if(.., |waiter| waiter.wants(&block)) {
                let _ = waiter.wake.send(Wakeup::Wanted(Arc::clone(&block)));
            }
            self.dispatched = block.height();
        }
    }

    /// `None` if no stream waits, or the block cannot be read.
    async fn read_next(&self) -> Option<Arc<IndexedBlock>> {
        if self.waiters.is_empty() {
            return None;
        }
        let (streams, height) = (self.recent.strong_count(), self.dispatched.next());
        let recent = self.recent.upgrade()?;
        let shared = recent.get_among(streams, height);
        recent.index(&self.api, height, &shared).await.ok()
    }
}
