//! Exports one snapshot with its supplement, reads it back, and describes it.

pub(crate) mod collect;
pub mod completeness;
pub mod export;
pub mod loaded;
pub mod report;
pub mod stored;
