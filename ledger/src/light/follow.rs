//! Verifies a header far ahead of a trusted one, with as few headers in between as possible.
//!
//! # The protocol
//! [`TrustedHeader::verify`] first checks the target directly. If too few of the trusted validators signed it
//! ([`LightError::TooFar`]), the header half-way is fetched and verified first, and so on. The validator sets changed in between,
//! and enough validators of both sets signed a header in the middle. Two neighbouring headers need no validators in common,
//! because the first one names the validators of the second. So every honest chain can be followed, with at most `log2(distance)`
//! headers for each time that more than two thirds of the validators change.
//!
//! A pruned node lacks the header half-way, but keeps the two around each change of the validators.
//! [`follow_across_gaps`] steps through those.
//!
//! # Assumptions
//! - **The trusting period.** Of the validators of a trusted header, those with less than a third of the power are faulty *until
//!   the trusting period after the header's time is over*. Later they have nothing to lose, and may sell or leak their keys. So
//!   an older header is not trusted any more, and the user must name a newer one from a trusted source. The period must be
//!   shorter than the time for which validators must answer for what they signed.
//! - **The clock.** The given time is correct to [`CLOCK_DRIFT_MS_MAX`]. A header from the future is refused.
//! - The node need not be trusted to return the true chain. It could return an old height, though: ask several nodes for the
//!   newest.
//!
//! # Misbehaviour
//! A header that contradicts a trusted one proves that the node misbehaves, and the error says so. Two *certified* headers at one
//! height prove more: validators with a third of the power signed both. To find this, ask two nodes and compare.

use super::{LightBlock, LightError, TrustedHeader};
use crate::units::{Height, TimestampMs};

/// The default trusting period: two weeks.
pub const TRUSTING_PERIOD_MS: u64 = 14 * 24 * 3600 * 1000;
/// How far a header may be ahead of the local clock, in milliseconds.
pub const CLOCK_DRIFT_MS_MAX: u64 = 60_000;

/// The most headers that are taken in the place of missing ones: two for each change of validators.
const GAPS_MAX: usize = 4096;

/// The local time and the trusting period.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Clock {
    pub now: TimestampMs,
    pub trusting_period_ms: u64,
}

impl Clock {
    /// Accepts headers of any time.
    pub const TIMELESS: Self = Self {
        now: TimestampMs(u64::MAX),
        trusting_period_ms: u64::MAX,
    };
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FollowReport {
    /// The target, verified.
    pub trusted: TrustedHeader,
    /// The number of headers that were verified, the target included.
    pub headers_checked: u64,
    /// How often a header had other validators than the header that was verified before it.
    pub validator_set_changes: u64,
}

const MS_PER_HOUR: u64 = 60 * 60 * 1000;

/// Why the target could not be verified.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FollowError<E> {
    #[error("the header of height {height} could not be fetched")]
    Fetch { height: Height, source: E },
    #[error(
        "the trusted header of height {height} is {} hours old, and older than the trusting period of {} hours; \
         name a newer block to trust, from a source that you trust",
        age_ms / MS_PER_HOUR, trusting_period_ms / MS_PER_HOUR
    )]
    Expired {
        height: Height,
        age_ms: u64,
        trusting_period_ms: u64,
    },
    #[error("the header of height {height} is {} s ahead of the local clock", ahead_ms / 1000)]
    FromFuture { height: Height, ahead_ms: u64 },
    #[error("asked for height {asked}, received a header of height {found}")]
    OtherHeight { asked: Height, found: Height },
    #[error("height {height}: {source}")]
    Light { height: Height, source: LightError },
}

impl<E> FollowError<E> {
    /// Whether only a faulty or malicious node can have sent this.
    pub const fn is_misbehaviour(&self) -> bool {
        match self {
            Self::Fetch { .. } | Self::Expired { .. } | Self::FromFuture { .. } => false,
            Self::OtherHeight { .. } => true,
            Self::Light { source, .. } => source.is_misbehaviour(),
        }
    }
}

/// Verifies `target`, which must be ahead of `trusted`. `fetch` returns the headers that are needed in between.
///
/// The error names the height at which it failed.
pub fn follow<E>(
    trusted: TrustedHeader,
    target: LightBlock,
    clock: &Clock,
    fetch: impl FnMut(Height) -> Result<LightBlock, E>,
) -> Result<FollowReport, FollowError<E>> {
    follow_across_gaps(trusted, target, clock, fetch, |_| None)
}

/// Like [`follow`], with a node that may have pruned its blocks. If a header is missing,
/// `fetch_or_later` is asked for the first one that the node has from a height on.
pub fn follow_across_gaps<E>(
    mut trusted: TrustedHeader,
    target: LightBlock,
    clock: &Clock,
    mut fetch: impl FnMut(Height) -> Result<LightBlock, E>,
    mut fetch_or_later: impl FnMut(Height) -> Option<LightBlock>,
) -> Result<FollowReport, FollowError<E>> {
    let mut gaps = 0;
    let mut between = |low: Height, high| match fetch_half_way(low, high, &mut fetch) {
        Err(gone @ FollowError::Fetch { .. }) if gaps < GAPS_MAX => {
            gaps += 1;
            let is_between = |block: &LightBlock| (low.next()..high).contains(&block.header.height);
            fetch_or_later(low.next()).filter(is_between).ok_or(gone)
        }
        half_way => half_way,
    };
    let age_ms = clock.now.0.saturating_sub(trusted.time().0);
    if age_ms > clock.trusting_period_ms {
        return Err(FollowError::Expired {
            height: trusted.height(),
            age_ms,
            trusting_period_ms: clock.trusting_period_ms,
        });
    }
    let (mut headers_checked, mut validator_set_changes) = (0, 0);
    // The headers still to verify, the next one last. Each is half-way to the one below it, so there are never more than a height
    // has bits.
    let mut pending = vec![target];
    while let Some(block) = pending.pop() {
        let height = block.header.height;
        let ahead_ms = block.header.time.0.saturating_sub(clock.now.0);
        if ahead_ms > CLOCK_DRIFT_MS_MAX {
            return Err(FollowError::FromFuture { height, ahead_ms });
        }
        match trusted.verify(block.clone()) {
            Ok(next) => {
                headers_checked += 1;
                validator_set_changes += u64::from(next.validators() != trusted.validators());
                trusted = next;
            }
            Err(LightError::TooFar { .. }) if height > trusted.base.next() => {
                pending.extend([block, between(trusted.base, height)?]);
            }
            Err(source) => return Err(FollowError::Light { height, source }),
        }
    }
    Ok(FollowReport {
        trusted,
        headers_checked,
        validator_set_changes,
    })
}

/// Fetches the header between two heights that are not neighbours. (Verifying a neighbour never fails with `TooFar`.)
pub(super) fn fetch_half_way<E>(
    low: Height,
    high: Height,
    fetch: impl FnOnce(Height) -> Result<LightBlock, E>,
) -> Result<LightBlock, FollowError<E>> {
    let asked = Height(low.0 + (high.0 - low.0) / 2);
    let between = fetch(asked).map_err(|source| FollowError::Fetch {
        height: asked,
        source,
    })?;
    match between.header.height {
        found if found == asked => Ok(between),
        found => Err(FollowError::OtherHeight { asked, found }),
    }
}
