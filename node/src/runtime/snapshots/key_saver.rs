//! The thread that saves the key order of each snapshot. Its first run on a large state takes long,
//! so snapshots do not wait for it.

use super::NICENESS;
use crate::{
    key_order::KeyOrders,
    runtime::{
        lock,
        monitoring::jobs::{Job, Jobs},
        threads::background,
    },
};
use ledger::state::tree::Tree;
use std::{
    io,
    sync::{
        Arc, Mutex,
        mpsc::{SyncSender, sync_channel},
    },
    thread::JoinHandle,
};

pub struct KeySaver {
    pub orders: Arc<KeyOrders>,
    /// The state of the newest snapshot, until the thread takes it.
    next: Arc<Mutex<Option<Tree>>>,
    wake: SyncSender<()>,
}

impl KeySaver {
    /// The thread ends soon after this is dropped.
    pub fn start(orders: KeyOrders, jobs: &Jobs) -> io::Result<(Self, JoinHandle<()>)> {
        let (wake, woken) = sync_channel(1);
        let saver = Self {
            orders: Arc::new(orders),
            next: Arc::default(),
            wake,
        };
        let (orders, next, own) = (saver.orders.clone(), saver.next.clone(), jobs.clone());
        let thread = jobs.spawn("key-order", move || {
            background::leave_thread_pool();
            background::lower_priority(NICENESS);
            for state in woken.iter().filter_map(|()| lock(&next).take()) {
                own.report(Job::SaveKeyOrder, orders.save(&state));
            }
        })?;
        Ok((saver, thread))
    }

    pub fn save(&self, state: &Tree) {
        let _skipped = lock(&self.next).replace(state.clone());
        // If the channel is full, the thread wakes anyway.
        let _ = self.wake.try_send(());
    }
}

impl Drop for KeySaver {
    fn drop(&mut self) {
        self.orders.stop();
    }
}
