//! Checks conventions of this repository that reviews easily miss: imports, comments and links.
//! Each test lists all violations with file and line.

#![allow(clippy::unwrap_used, clippy::panic, reason = "helpers of tests")]

mod crates;
mod documents;
mod error_codes;
mod files;
mod imports;
mod modules;
mod packages;
mod references;
mod style;
mod text;
