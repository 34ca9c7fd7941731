//! Holds the one snapshot that waits while another is written.

use crate::{handle::Snapshot, runtime::lock};
use ledger::{block::CertifiedHeader, state::State};
use std::sync::{
    Mutex,
    mpsc::{Receiver, SyncSender, TrySendError, sync_channel},
};
use tokio::sync::oneshot;

/// A state to be written, and where to send the result.
pub(super) struct Order {
    pub state: State,
    pub certified: CertifiedHeader,
    pub answer: Option<oneshot::Sender<Result<Snapshot, String>>>,
}

pub(super) struct OrderQueue {
    waiting: Mutex<Option<Order>>,
    wake: SyncSender<()>,
}

impl OrderQueue {
    /// The receiver gets a message after each new order, unless one is there already.
    pub fn new() -> (Self, Receiver<()>) {
        let (waiting, (wake, woken)) = (Mutex::default(), sync_channel(1));
        (Self { waiting, wake }, woken)
    }

    /// Returns the order that is skipped, if two meet. That is the older one, because a request
    /// to the chain waits for any snapshot from its height on. An order with an answer neither
    /// replaces another nor is replaced. Once the writer has ended, all are skipped.
    pub fn push(&self, order: Order) -> Option<Order> {
        let mut waiting = lock(&self.waiting);
        let is_refused = |older: &Order| older.answer.is_some() || order.answer.is_some();
        if waiting.as_ref().is_some_and(is_refused)
            || self.wake.try_send(()) == Err(TrySendError::Disconnected(()))
        {
            return Some(order);
        }
        waiting.replace(order)
    }

    /// Wakes the writer without an order.
    pub fn wake(&self) {
        let _ = self.wake.try_send(());
    }

    pub fn take(&self) -> Option<Order> {
        lock(&self.waiting).take()
    }
}
