//! Opens the database that a file's name or a URL stands for.

use super::{database::Database, sqlite::Sqlite};
use client::{Error, Result};
use std::path::Path;

pub(super) fn open(place: &str, writes: bool) -> Result<Box<dyn Database>> {
    match place.split_once("://") {
        None => Ok(Box::new(Sqlite::open(Path::new(place), writes)?)),
        #[cfg(feature = "postgres")]
        Some(("postgres" | "postgresql", _)) => {
            Ok(Box::new(super::postgres::Postgres::connect(place)?))
        }
        #[cfg(not(feature = "postgres"))]
        Some(("postgres" | "postgresql", _)) => Err(Error::failed(
            "no_postgres",
            "this binary was built without PostgreSQL",
        )
        .help("install it with `cargo install --locked --path cli --features postgres`")),
        Some((scheme, _)) => Err(Error::failed(
            recovery::error::USAGE_CODE,
            format!("a mirror cannot be in {scheme}://"),
        )
        .help("name a file for SQLite, or postgres://USER@HOST/DATABASE")),
    }
}
