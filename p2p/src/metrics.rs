//! Metrics of the network. They can be read at any time without involving the network task.

use std::sync::atomic::{AtomicU64, Ordering};

/// Declares the atomic counters and the struct with their values.
macro_rules! metrics {
    ($($(#[$doc:meta])* $name:ident,)*) => {
        /// The metrics of the network: totals since the start, and the current number of peers and connections.
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
        pub struct Metrics {
            $($(#[$doc])* pub $name: u64,)*
        }

        #[derive(Debug, Default)]
        pub(crate) struct Counters {
            $(pub(crate) $name: AtomicU64,)*
        }

        impl Counters {
            pub(crate) fn read(&self) -> Metrics {
                Metrics {
                    $($name: self.$name.load(Ordering::Relaxed),)*
                }
            }
        }
    };
}

metrics! {
    /// Messages received, without duplicates of gossip.
    messages_in,
    /// Received messages that were dropped, because the node was too slow or the sender too fast.
    messages_dropped,
    /// Received messages that the node has rejected.
    messages_rejected,
    /// Messages that were not sent because the peer was too slow.
    messages_missed,
    /// Requests sent to peers.
    requests_out,
    /// Sent requests that failed.
    requests_out_failed,
    /// Received requests that were refused.
    requests_in_refused,
    /// Currently connected peers.
    peers_connected,
    /// Currently open connections.
    connections_open,
    /// Connections opened since the start.
    connections_opened,
    /// Incoming connections that were refused or failed.
    connections_in_failed,
    dials_failed,
    /// Peers blocked since the start.
    peers_blocked,
}

pub(crate) fn add(counter: &AtomicU64, count: u64) {
    counter.fetch_add(count, Ordering::Relaxed);
}

pub(crate) fn add_bytes(counter: &AtomicU64, bytes: usize) {
    add(counter, bytes as u64);
}

pub(crate) fn set(counter: &AtomicU64, count: usize) {
    counter.store(count as u64, Ordering::Relaxed);
}
