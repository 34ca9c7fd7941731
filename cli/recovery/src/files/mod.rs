//! Local files: those that a user names, and those that a recovery writes.

pub mod atomic_file;
pub mod input;
pub mod workspace;
