//! How urgent each kind of fetch is.

use std::time::Duration;

/// The longest that a request may be silent.
pub(super) const SILENCE_MAX: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, Debug)]
pub struct FetchPolicy {
    /// How long a request has before another peer is asked. It doubles with each peer.
    pub(super) patience: Duration,
    pub(super) patience_max: Duration,
    /// After this time another peer is asked, however fast the answer arrives.
    pub(super) turn_max: Duration,
    /// A silent request ends after this time. It doubles each time that the peer is asked again.
    pub(super) silence: Duration,
    pub(super) requests_max: usize,
    /// Whether all peers are asked, again and again. Otherwise each holder is asked once.
    pub(super) persists: bool,
    /// Whether peers take turns, and those that rest or have lied are not asked at all.
    pub(super) spreads_load: bool,
}

impl FetchPolicy {
    /// A vote waits for the data. A full answer takes a turn at 2 Mbit/s.
    pub const PROPOSED: Self = Self {
        patience: Duration::from_millis(50),
        patience_max: Duration::from_millis(400),
        turn_max: Duration::from_secs(5),
        silence: Duration::from_secs(2),
        requests_max: 8,
        persists: true,
        spreads_load: false,
    };
    /// The same while links have a queue, so that an answer begins late.
    pub const PROPOSED_ON_BUSY_LINK: Self = Self {
        patience: Duration::from_millis(500),
        patience_max: Duration::from_millis(500),
        ..Self::PROPOSED
    };
    /// The node is behind. A full block takes half a turn at 2 Mbit/s.
    pub const BLOCKS: Self = Self {
        patience: Duration::from_millis(700),
        patience_max: Duration::from_millis(700),
        turn_max: Duration::from_secs(17),
        silence: SILENCE_MAX,
        requests_max: 64,
        persists: false,
        spreads_load: false,
    };
    /// An answer of 4 MiB takes less than a turn at the minimum rate.
    pub const BACKGROUND: Self = Self {
        patience: SILENCE_MAX,
        patience_max: SILENCE_MAX,
        turn_max: Duration::from_secs(200),
        requests_max: 1,
        ..Self::BLOCKS
    };
    pub const BACKFILL: Self = Self {
        spreads_load: true,
        ..Self::BACKGROUND
    };
}
