//! Drops old states on a background thread. Freeing a large tree takes milliseconds, and the replica must not wait for it.
//!
//! A state of which a page is just being answered outlives this, and is freed in rayon's pool.

use super::recent_states::OldStates;
use crate::runtime::{monitoring::jobs::Jobs, threads::background};
use std::sync::mpsc::{SyncSender, sync_channel};

/// Old states that may wait to be dropped. If there are more, the caller drops them itself.
const WAITING_MAX: usize = 16;

/// A handle to the thread that drops states. The thread ends when the handle is dropped.
pub struct StateDropper(SyncSender<OldStates>);

impl StateDropper {
    pub fn start(jobs: &Jobs) -> std::io::Result<Self> {
        let (sender, old) = sync_channel::<OldStates>(WAITING_MAX);
        jobs.spawn("state-dropper", move || {
            background::leave_thread_pool();
            old.into_iter().for_each(drop);
        })?;
        Ok(Self(sender))
    }

    pub fn drop_in_background(&self, old: OldStates) {
        // If the queue is full, the error returns the states, and they are dropped here.
        let _ = self.0.try_send(old);
    }
}
