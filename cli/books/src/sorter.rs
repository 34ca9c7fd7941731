//! Sorts any number of texts by their keys, in a few megabytes of memory.
//!
//! They go into a temporary SQLite database. What exceeds its cache is written to a file without a
//! name, in `TMPDIR` or `/var/tmp`, so nothing stays behind even if the process is killed.

use rusqlite::{Connection, ErrorCode, OptionalExtension};
use std::io;

pub struct Sorter(Connection);

/// The texts of a [`Sorter`], in the order of their keys' bytes.
pub struct SortedTexts {
    database: Connection,
    direction: &'static str,
}

impl Sorter {
    pub fn new() -> io::Result<Self> {
        let database = Connection::open("").map_err(io_error)?;
        let setup = "PRAGMA journal_mode = OFF; BEGIN; CREATE TABLE texts (key BLOB, text TEXT)";
        database.execute_batch(setup).map_err(io_error)?;
        Ok(Self(database))
    }

    pub fn push(&mut self, key: &[u8], text: &str) -> io::Result<()> {
        let insert = self.0.prepare_cached("INSERT INTO texts VALUES (?, ?)");
        let inserted = insert.and_then(|mut insert| insert.execute((key, text)));
        inserted.map(drop).map_err(io_error)
    }

    /// Makes all writes, so a full disk shows before the first text is read.
    pub fn sort(self, is_descending: bool) -> io::Result<SortedTexts> {
        // An index sorts only the keys. `ORDER BY` alone would hold a text for each sorted run.
        let index = "CREATE INDEX by_key ON texts (key); COMMIT";
        self.0.execute_batch(index).map_err(io_error)?;
        Ok(SortedTexts {
            database: self.0,
            direction: if is_descending { "DESC" } else { "ASC" },
        })
    }
}

impl SortedTexts {
    /// The key after the first `count`, if there is one.
    pub fn key_after(&self, count: usize) -> io::Result<Option<Vec<u8>>> {
        let direction = self.direction;
        let query =
            format!("SELECT key FROM texts ORDER BY key {direction} LIMIT 1 OFFSET {count}");
        let key = self.database.query_row(&query, [], |row| row.get(0));
        key.optional().map_err(io_error)
    }

    /// Passes the first `count` texts to `on_text`, until that fails.
    pub fn read(
        &self,
        count: usize,
        mut on_text: impl FnMut(&str) -> io::Result<()>,
    ) -> io::Result<()> {
        let direction = self.direction;
        let query = format!("SELECT text FROM texts ORDER BY key {direction} LIMIT {count}");
        let mut statement = self.database.prepare(&query).map_err(io_error)?;
        let mut rows = statement.query([]).map_err(io_error)?;
        while let Some(row) = rows.next().map_err(io_error)? {
            let text = row.get_ref(0).map_err(io_error)?;
            on_text(text.as_str().map_err(io::Error::other)?)?;
        }
        Ok(())
    }
}

fn io_error(error: rusqlite::Error) -> io::Error {
    match error.sqlite_error_code() {
        Some(ErrorCode::DiskFull) => io::Error::new(io::ErrorKind::StorageFull, error),
        _ => io::Error::other(error),
    }
}
