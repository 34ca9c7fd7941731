//! A bounded queue, and threads that take its items in batches.
//!
//! A thread takes what waits, and never waits for more. So batches grow with the load, which makes
//! signatures cheaper when that matters, and a quiet node adds no delay.
//!
//! Threads finish their batches in any order. Where order matters, each waits for its [`Turn`].

use crate::{runtime::lock, tasks};
use std::{
    convert::Infallible,
    io,
    panic::{AssertUnwindSafe, catch_unwind},
    sync::{
        Arc, Mutex,
        mpsc::{Receiver, SyncSender, TrySendError, sync_channel},
    },
};

pub struct QueueLimits<T> {
    pub waiting_max: usize,
    /// A batch is complete when the weights of its items add up to this.
    pub batch_max: usize,
    pub weight: fn(&T) -> usize,
}

/// A batch's position in the order of its queue. The turn ends when this value is dropped.
pub struct Turn {
    /// Disconnects when the previous batch's turn has ended.
    previous: Receiver<Infallible>,
    _next: SyncSender<Infallible>,
}

impl Turn {
    /// Blocks until the previous batch's turn has ended.
    pub fn wait(&self) {
        let _ = self.previous.recv();
    }
}

/// A batch's turns for the work before and after its parallel part.
pub struct Turns {
    pub begin: Turn,
    pub finish: Turn,
}

/// Hands out turns, each of which follows the one before.
struct TurnOrder(Receiver<Infallible>);

impl TurnOrder {
    fn new() -> Self {
        let (_, ended) = sync_channel(0);
        Self(ended)
    }

    fn take_turn(&mut self) -> Turn {
        let (next, ended) = sync_channel(0);
        Turn {
            previous: std::mem::replace(&mut self.0, ended),
            _next: next,
        }
    }
}

/// The end of a queue that its threads share.
struct Outlet<T> {
    items: Receiver<T>,
    beginnings: TurnOrder,
    finishes: TurnOrder,
}

/// The threads end when it is dropped.
pub struct WorkQueue<T>(SyncSender<T>);

impl<T: Send + 'static> WorkQueue<T> {
    #[expect(clippy::needless_pass_by_value, reason = "all its fields are copied")]
    pub fn start<W>(name: &str, limits: QueueLimits<T>, workers: Vec<W>) -> io::Result<Self>
    where
        W: FnMut(Vec<T>, Turns) + Send + 'static,
    {
        let (sender, items) = sync_channel(limits.waiting_max);
        let outlet = Arc::new(Mutex::new(Outlet {
            items,
            beginnings: TurnOrder::new(),
            finishes: TurnOrder::new(),
        }));
        let (batch_max, weight) = (limits.batch_max, limits.weight);
        for mut work in workers {
            let outlet = Arc::clone(&outlet);
            let run = move || {
                while let Some((batch, turns)) = next_batch(&outlet, batch_max, weight) {
                    // A panic must cost only its batch, and not the whole queue.
                    let _ = catch_unwind(AssertUnwindSafe(|| work(batch, turns)));
                }
            };
            tasks::spawn_thread(name, run)?;
        }
        Ok(Self(sender))
    }

    /// Queues an item, or returns it if there is no room.
    pub fn enqueue(&self, item: T) -> Result<(), T> {
        self.0.try_send(item).map_err(|error| match error {
            TrySendError::Full(item) | TrySendError::Disconnected(item) => item,
        })
    }
}

fn next_batch<T>(
    outlet: &Mutex<Outlet<T>>,
    batch_max: usize,
    weight: fn(&T) -> usize,
) -> Option<(Vec<T>, Turns)> {
    let mut outlet = lock(outlet);
    let first = outlet.items.recv().ok()?;
    let mut total = weight(&first);
    let mut batch = vec![first];
    while total < batch_max
        && let Ok(next) = outlet.items.try_recv()
    {
        total += weight(&next).max(1);
        batch.push(next);
    }
    let turns = Turns {
        begin: outlet.beginnings.take_turn(),
        finish: outlet.finishes.take_turn(),
    };
    Some((batch, turns))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::mpsc::channel;

    #[test]
    fn batches_that_wait_for_their_turn_leave_in_order() {
        let (output, results) = channel();
        // Four batches are always in progress together, and the last to begin continues first.
        let barrier = Arc::new(std::sync::Barrier::new(4));
        let work = move |batch: Vec<usize>, turns: Turns| {
            barrier.wait();
            turns.finish.wait();
            output.send(batch[0]).unwrap();
        };
        let limits = QueueLimits {
            waiting_max: 100,
            batch_max: 1,
            weight: |_| 1,
        };
        let queue = WorkQueue::start("test", limits, vec![work; 4]).unwrap();
        (0..100).for_each(|item| queue.enqueue(item).unwrap());
        drop(queue);
        assert_eq!(Vec::from_iter(results), Vec::from_iter(0..100));
    }

    #[test]
    fn a_busy_thread_takes_what_has_waited_at_once_and_a_full_queue_refuses() {
        let ((begun, batches), (resume, resumed)) = (channel(), channel::<()>());
        let work = move |batch: Vec<usize>, _| {
            begun.send(batch).unwrap();
            let _ = resumed.recv();
            panic!("the next batch is still taken");
        };
        let limits = QueueLimits {
            waiting_max: 3,
            batch_max: 5,
            weight: |item| *item,
        };
        let queue = WorkQueue::start("test", limits, vec![work]).unwrap();
        queue.enqueue(1).unwrap();
        assert_eq!(batches.recv().unwrap(), [1]);
        let queued = [2, 3, 4, 5].map(|item| queue.enqueue(item));
        assert_eq!(queued, [Ok(()), Ok(()), Ok(()), Err(5)]);
        drop((resume, queue));
        assert_eq!(Vec::from_iter(batches), [vec![2, 3], vec![4]]);
    }
}
