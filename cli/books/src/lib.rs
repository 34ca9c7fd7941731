//! Files into a chain, and a chain into SQL. `docs/guide/books.md` is the manual.
//!
//! **Internal.** This API can change in any release. Apps use `tintype-client`.
//!
//! - [`rows`] reads CSV, TSV, JSON and JSON Lines as people save them.
//! - [`bulk`] pays or writes each row of such a file exactly once.
//! - [`mirror`] follows a chain into SQLite or PostgreSQL, and verifies the tables.
//! - [`sorter`] sorts a list that need not fit into memory.
//! - [`spreadsheet`] writes lists as CSV.
//!
//! It parses no arguments and prints nothing. Its errors are those of the client library.

pub mod bulk;
pub mod mirror;
pub mod rows;
pub mod sorter;
pub mod spreadsheet;
