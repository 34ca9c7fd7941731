//! Threads that attack until they are stopped.

use crate::{
    pause::pause,
    validator::{Head, Validator},
};
use ledger::units::Height;
use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread::JoinHandle,
    time::{Duration, Instant},
};

/// How often a repeated attack acts.
const BEAT: Duration = Duration::from_millis(2);
/// How much of a delay is made up for after this machine was busy.
const BEHIND_MAX: Duration = Duration::from_millis(100);

/// A running attack. Dropping it stops the attack.
pub struct Attack {
    stop: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

impl Attack {
    /// Runs `body` in a thread, with a flag that tells it to stop.
    pub fn start(body: impl FnOnce(&AtomicBool) + Send + 'static) -> Self {
        let stop = Arc::new(AtomicBool::new(false));
        let stopped = Arc::clone(&stop);
        let thread = std::thread::spawn(move || body(&stopped));
        Self {
            stop,
            thread: Some(thread),
        }
    }

    pub fn repeat(per_second: u32, mut act: impl FnMut() + Send + 'static) -> Self {
        Self::start(move |stop| {
            let (mut last, mut due) = (Instant::now(), 0.0);
            while !stop.load(Ordering::Relaxed) {
                pause(BEAT);
                due += f64::from(per_second) * last.elapsed().min(BEHIND_MAX).as_secs_f64();
                last = Instant::now();
                while due >= 1.0 {
                    due -= 1.0;
                    act();
                }
            }
        })
    }

    pub fn on_each_block(
        validator: &Arc<Validator>,
        mut act: impl FnMut(&Validator, &Head) + Send + 'static,
    ) -> Self {
        let validator = Arc::clone(validator);
        Self::start(move |stop| {
            let mut seen = Height(0);
            while !stop.load(Ordering::Relaxed) {
                if let Some(head) = validator.head_after(seen) {
                    seen = head.state.height();
                    act(&validator, &head);
                }
            }
        })
    }
}

impl Drop for Attack {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
        let _ = self.thread.take().map(JoinHandle::join);
    }
}
