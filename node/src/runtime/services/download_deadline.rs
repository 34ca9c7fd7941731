//! Gives up a download in the background if it is slow, so that another peer can be asked.

use crate::runtime::lock;
use p2p::{Network, Peer, Request, Response};
use std::{sync::Mutex, time::Duration};
use tokio::time::{Instant, timeout_at};

/// The time at the start, and what each kilobyte adds to it: 25 kB/s.
const TIME_AT_FIRST: Duration = Duration::from_secs(10);
const TIME_PER_KIB: Duration = Duration::from_millis(40);
/// A peer that keeps to that rate cannot take longer than this. An answer of 4 MiB needs less.
const TIME_MAX: Duration = Duration::from_secs(200);

/// The time that one or several requests may take together.
pub struct DownloadDeadline {
    at: Mutex<Instant>,
    latest: Instant,
}

impl DownloadDeadline {
    pub fn from_now() -> Self {
        let now = Instant::now();
        Self {
            at: Mutex::new(now + TIME_AT_FIRST),
            latest: now + TIME_MAX,
        }
    }

    /// `None` if the request has failed or the time is over.
    pub async fn request(
        &self,
        network: &Network,
        peer: Peer,
        request: Request,
    ) -> Option<Response> {
        let download = network.download(peer, request, |bytes| {
            let earned = TIME_PER_KIB * u32::try_from(bytes).unwrap_or(0) / 1024;
            *lock(&self.at) += earned;
        });
        let mut download = std::pin::pin!(download);
        loop {
            let until = self.latest.min(*lock(&self.at));
            if until <= Instant::now() {
                return None;
            }
            if let Ok(answer) = timeout_at(until, &mut download).await {
                return answer.ok();
            }
        }
    }
}
