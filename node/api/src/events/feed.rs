//! The node's events, for as long as the node is on the chain's branch.

use crate::{
    handle::Handle,
    types::{Event, Lagged},
};
use std::{sync::Arc, time::Duration};
use tokio::{
    sync::broadcast::{Receiver, error::RecvError},
    time::{Instant, Interval, MissedTickBehavior, interval_at},
};

/// How often a quiet feed checks whether the chain has left this node's branch.
const BRANCH_POLL: Duration = Duration::from_secs(1);

pub(super) struct Feed {
    node: Handle,
    events: Receiver<Arc<Event>>,
    branch_poll: Interval,
    /// Whether an event has come since the last tick of `branch_poll`.
    has_news: bool,
}

impl Feed {
    pub(super) fn subscribe(node: &Handle) -> Self {
        let mut branch_poll = interval_at(Instant::now() + BRANCH_POLL, BRANCH_POLL);
        branch_poll.set_missed_tick_behavior(MissedTickBehavior::Delay);
        Self {
            node: Arc::clone(node),
            events: node.subscribe(),
            branch_poll,
            has_news: false,
        }
    }

    /// Returns `None` when the node stops, or the chain has left its branch. Cancelling the call
    /// loses no event.
    pub(super) async fn receive(&mut self) -> Option<Arc<Event>> {
        loop {
            tokio::select! {
                received = self.events.recv() => {
                    self.has_news = true;
                    return match received {
                        Ok(event) => Some(event),
                        Err(RecvError::Lagged(missed)) => {
                            Some(Arc::new(Event::Lagged(Lagged { missed })))
                        }
                        Err(RecvError::Closed) => None,
                    };
                }
                _ = self.branch_poll.tick() => {
                    let is_quiet = !std::mem::take(&mut self.has_news);
                    if is_quiet && self.node.why_abandoned().is_some() {
                        return None;
                    }
                }
            }
        }
    }
}
