//! Describes what happens on a chain in words, with the names that the user has for accounts.

pub mod differences;
pub(crate) mod history;
pub mod operation;
pub mod transaction;
