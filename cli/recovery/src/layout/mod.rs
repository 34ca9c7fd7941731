//! The objects in which a backup stores snapshots, blocks and gaps.
//! `docs/internals/formats-recovery.md` specifies them.

pub mod gaps;
pub mod objects;
pub(crate) mod segments;
pub mod supplement;
