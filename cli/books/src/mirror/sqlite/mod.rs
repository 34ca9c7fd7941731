//! A mirror in a file of SQLite.
//!
//! SQLite's integers end at 2^63 - 1, and it would round a larger one to a float. So the columns of
//! amounts have no type, and such an amount is text of 20 digits. That sorts above all integers.

mod math;

use super::{
    database::{Database, failure},
    tables::{ColumnType, Field, RECORDS, Table, TableRow},
};
use client::{Error, Result};
use recovery::error::probe_disk_full;
use rusqlite::{
    Connection, ErrorCode, OpenFlags, ToSql, params_from_iter,
    types::{Assign, ValueRef},
};
use std::{path::Path, time::Duration};

/// How long to wait for another program that writes.
const BUSY_TIMEOUT: Duration = Duration::from_secs(30);
/// A new file changes to the write-ahead log with one write. A kill during that write would leave a
/// rollback journal, and a program that only reads cannot open a file with one.
const CREATING: &str = "PRAGMA journal_mode = OFF;";
/// With the write-ahead log, readers do not hold the mirror up. After a power failure the last
/// transactions may be gone, and are made again.
const WRITING: &str = "PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL; PRAGMA cache_size = -131072; \
    PRAGMA wal_autocheckpoint = 16384; PRAGMA journal_size_limit = 134217728;";
/// A user's foreign key cannot keep the chain from deleting a row. Only the bundled SQLite enforces
/// them by default.
const NO_FOREIGN_KEYS: &str = "PRAGMA foreign_keys = OFF;";

pub(super) struct Sqlite {
    connection: Connection,
    name: String,
}

fn sqlite_failure(file: &str, why: &rusqlite::Error) -> Error {
    let is_full = match why.sqlite_error_code() {
        Some(ErrorCode::CannotOpen | ErrorCode::SystemIoFailure) => {
            Path::new(file).parent().is_some_and(probe_disk_full)
        }
        code => code == Some(ErrorCode::DiskFull),
    };
    match is_full {
        true => Error::failed("disk_full", format!("{file}: {why}")).help("free some disk space"),
        false => failure(file, why),
    }
}

impl Sqlite {
    pub fn open(path: &Path, writes: bool) -> Result<Self> {
        let name = path.display().to_string();
        let flags = match writes {
            true => OpenFlags::SQLITE_OPEN_READ_WRITE | OpenFlags::SQLITE_OPEN_CREATE,
            false => OpenFlags::SQLITE_OPEN_READ_ONLY,
        };
        let open = || {
            // Without a folder, an empty name and `:memory:` would be no files.
            let connection = Connection::open_with_flags(Path::new(".").join(path), flags)?;
            connection.busy_timeout(BUSY_TIMEOUT)?;
            connection.set_prepared_statement_cache_capacity(64);
            math::register(&connection)?;
            if writes {
                let pages: i64 =
                    connection.pragma_query_value(None, "page_count", |row| row.get(0))?;
                connection.execute_batch(if pages == 0 { CREATING } else { "" })?;
                connection.execute_batch(WRITING)?;
                connection.execute_batch(NO_FOREIGN_KEYS)?;
            }
            Ok(connection)
        };
        let connection = open().map_err(|why| sqlite_failure(&name, &why))?;
        Ok(Self { connection, name })
    }

    fn run<T>(&self, action: impl FnOnce(&Connection) -> rusqlite::Result<T>) -> Result<T> {
        action(&self.connection).map_err(|why| sqlite_failure(&self.name, &why))
    }

    fn for_each(&self, sql: &str, rows: &[TableRow], columns: usize) -> Result {
        self.run(|connection| {
            let mut statement = connection.prepare_cached(sql)?;
            rows.iter().try_for_each(|row| {
                statement
                    .execute(params_from_iter(&row[..columns]))
                    .map(drop)
            })
        })
    }
}

impl Database for Sqlite {
    fn schema(&self) -> &str {
        "main"
    }

    fn batch(&mut self, sql: &str) -> Result {
        self.run(|connection| connection.execute_batch(sql))
    }

    fn prepare_sorting(&mut self) -> Result {
        // The disk of the usual folder for temporary files may be much smaller than the mirror.
        self.run(|connection| {
            let folder = connection.path().and_then(|file| Path::new(file).parent());
            let folder = folder.and_then(Path::to_str).unwrap_or_default();
            connection.pragma_update(None, "temp_store_directory", folder)
        })
    }

    fn has_table(&mut self, table: &Table) -> Result<bool> {
        self.run(|connection| connection.table_exists(None, table.name))
    }

    fn json_expression(&self, of: &str) -> String {
        format!("(CASE WHEN json_valid({of}) THEN {of} END)")
    }

    fn json_member(&self, name: &str) -> String {
        // With `->>` in a view, SQLite before 3.38 could not open the file.
        format!("json_extract(json, '$.{name}')")
    }

    fn create(&mut self, table: &Table) -> Result {
        let type_name = |kind| match kind {
            ColumnType::Count => "INTEGER",
            ColumnType::Amount => "",
            ColumnType::Text | ColumnType::Time => "TEXT",
            ColumnType::Bytes => "BLOB",
        };
        let json = |of: &str| format!("json TEXT GENERATED ALWAYS AS {}", self.json_expression(of));
        // Large rows would make the search for a key slow.
        let options = if *table == RECORDS {
            ""
        } else {
            " WITHOUT ROWID"
        };
        self.batch(&table.definition(type_name, json, options))
    }

    fn begin(&mut self, writes: bool) -> Result {
        self.batch(if writes { "BEGIN IMMEDIATE" } else { "BEGIN" })
    }

    fn end(&mut self, commits: bool) -> Result {
        self.batch(if commits { "COMMIT" } else { "ROLLBACK" })
    }

    fn put(&mut self, table: &Table, rows: &[TableRow]) -> Result {
        let values = format!("VALUES ({})", vec!["?"; table.columns.len()].join(", "));
        self.for_each(
            &table.upsert(self.schema(), &values),
            rows,
            table.columns.len(),
        )
    }

    fn delete(&mut self, table: &Table, rows: &[TableRow]) -> Result {
        let values = vec!["?"; table.key_columns].join(", ");
        let sql = format!(
            "DELETE FROM {} WHERE ({}) = ({values})",
            table.name,
            table.key_list()
        );
        self.for_each(&sql, rows, table.key_columns)
    }

    fn scan(
        &mut self,
        table: &Table,
        condition: &str,
        on_row: &mut dyn FnMut(TableRow) -> Result,
    ) -> Result {
        let failed = |why: rusqlite::Error| -> Error { sqlite_failure(&self.name, &why) };
        let columns = Vec::from_iter(table.names()).join(", ");
        let sql = format!("SELECT {columns} FROM {} WHERE {condition}", table.name);
        let mut statement = self.connection.prepare(&sql).map_err(failed)?;
        let mut rows = statement.query([]).map_err(failed)?;
        while let Some(row) = rows.next().map_err(failed)? {
            let cells = table
                .columns
                .iter()
                .enumerate()
                .map(|(at, (_, kind))| Ok(field(row.get_ref(at)?, *kind)));
            on_row(cells.collect::<rusqlite::Result<_>>().map_err(failed)?)?;
        }
        Ok(())
    }
}

fn field(value: ValueRef<'_>, kind: ColumnType) -> Field {
    match value {
        ValueRef::Null => Field::Null,
        ValueRef::Integer(number) => {
            u64::try_from(number).map_or_else(|_| Field::Text(number.to_string()), Field::Number)
        }
        ValueRef::Real(number) => Field::Text(format!("{number:?}")),
        ValueRef::Blob(bytes) => Field::Bytes(bytes.to_vec()),
        ValueRef::Text(bytes) => {
            let Ok(text) = std::str::from_utf8(bytes) else {
                return Field::Bytes(bytes.to_vec());
            };
            let is_large =
                |number: &u64| i64::try_from(*number).is_err() && format!("{number:020}") == text;
            let large = (kind == ColumnType::Amount).then(|| text.parse().ok().filter(is_large));
            large
                .flatten()
                .map_or_else(|| Field::word(text), Field::Number)
        }
    }
}

impl ToSql for Field {
    fn to_sql(&self, to: Assign<'_>) -> rusqlite::Result<()> {
        match self {
            Self::Null => to.assign_null(),
            Self::Number(number) => match i64::try_from(*number) {
                Ok(number) => to.assign_int(number),
                Err(_) => to.assign_transient_text(format!("{number:020}")),
            },
            Self::Text(text) => to.assign_transient_text(text),
            Self::Bytes(bytes) => to.assign_transient_blob(bytes),
        }
    }
}
