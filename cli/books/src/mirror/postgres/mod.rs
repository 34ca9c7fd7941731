//! A mirror in PostgreSQL 12 or later, in the first schema of the search path.
//!
//! Rows travel as one array of text for each column, so that a statement takes thousands of them.

mod settings;

use super::{
    database::{Database, failure},
    tables::{ColumnType, Field, Table, TableRow},
};
use client::{Error, Result};
use ledger::text::secrets::without_passwords;
use postgres::{config::SslMode, error::SqlState, types::ToSql};
use std::{error::Error as _, io};

const FETCHED_ROWS_MAX: usize = 2_000;
/// A cast fails for text that is no JSON, and for some that is.
const JSON_FUNCTION: &str = "CREATE OR REPLACE FUNCTION tintype_json(value text) RETURNS jsonb IMMUTABLE STRICT \
    LANGUAGE plpgsql AS $$ BEGIN RETURN value::jsonb; \
    EXCEPTION WHEN data_exception OR program_limit_exceeded OR feature_not_supported THEN RETURN NULL; END $$";
/// The current schema, unless PostgreSQL has skipped one that the search path names before it. That
/// could lead into another mirror. `$user` is in the default path, and seldom exists.
const SCHEMA_QUERY: &str = r#"SELECT quote_ident(current_schema()) FROM
    substring(current_setting('search_path') FROM '^(?:\s*"?\$user"?\s*,)?\s*("(?:[^"]|"")*"|[^,\s]*)') AS named
    WHERE current_schema() IN (current_user, lower(named), replace(btrim(named, '"'), '""', '"'))"#;
const ENCODING_HELP: &str = "create a database with `createdb --encoding UTF8 --template template0`; `pg_dump` can move a mirror there";
const TLS_HELP: &str = "turn on `ssl` in the server, and pass the certificate that signs its own with --ca-file; \
    sslmode=disable in the URL, or PGSSLMODE=disable, sends the chain's data unencrypted";

pub(super) struct Postgres {
    client: postgres::Client,
    name: String,
    schema: String,
}

impl Postgres {
    pub fn connect(url: &str) -> Result<Self> {
        let name = without_passwords(url.split('?').next().unwrap_or_default());
        let (config, tls) = settings::read(url, &name)?;
        let mut client = config.connect(tls).map_err(|why| {
            let error = failed(&name, &why);
            if config.get_ssl_mode() != SslMode::Disable && may_be_tls(&why) {
                return error.help(TLS_HELP);
            }
            error
        })?;
        let found = client
            .query_opt(SCHEMA_QUERY, &[])
            .and_then(|row| row.map(|row| row.try_get(0)).transpose());
        let schema = found.map_err(|why| failed(&name, &why))?.ok_or_else(|| {
            let why =
                "the first schema of the search path does not exist, or this user may not use it";
            failure(&name, &why).help("create the schema, or correct search_path")
        })?;
        Ok(Self {
            client,
            name,
            schema,
        })
    }

    /// Runs the statement that `sql` makes from a query for the first columns of the rows.
    fn with_rows(
        &mut self,
        columns: &[(&str, ColumnType)],
        rows: &[TableRow],
        sql: impl FnOnce(&str) -> String,
    ) -> Result {
        let (mut casts, mut arrays, mut names) = (Vec::new(), Vec::new(), Vec::new());
        for (at, (name, kind)) in (1..).zip(columns) {
            casts.push(match kind {
                ColumnType::Bytes => format!("decode({name}, 'hex')"),
                _ => format!("{name}::{}", type_name(*kind)),
            });
            arrays.push(format!("${at}::text[]"));
            names.push(*name);
        }
        let [casts, arrays, names] = [casts.join(", "), arrays.join(", "), names.join(", ")];
        let sql = sql(&format!(
            "SELECT {casts} FROM unnest({arrays}) AS given ({names})"
        ));
        let column = |at: usize| Vec::from_iter(rows.iter().map(|row| text(&row[at])));
        let values = Vec::from_iter((0..columns.len()).map(column));
        let values = Vec::from_iter(values.iter().map(|one| -> &(dyn ToSql + Sync) { one }));
        self.client
            .execute(&sql, &values)
            .map(drop)
            .map_err(|why| failed(&self.name, &why))
    }
}

impl Database for Postgres {
    fn schema(&self) -> &str {
        &self.schema
    }

    fn batch(&mut self, sql: &str) -> Result {
        self.client
            .batch_execute(sql)
            .map_err(|why| failed(&self.name, &why))
    }

    fn prepare(&mut self, is_new: bool) -> Result {
        let found = self.client.query_one("SHOW server_encoding", &[]);
        let encoding: String = found
            .and_then(|row| row.try_get(0))
            .map_err(|why| failed(&self.name, &why))?;
        // SQL_ASCII stores the bytes as they come.
        if is_new && !["UTF8", "SQL_ASCII"].contains(&&*encoding) {
            let why = format!("the encoding {encoding} cannot hold all text of a chain");
            return Err(failure(&self.name, &why).help(ENCODING_HELP));
        }
        self.batch(JSON_FUNCTION)
    }

    fn has_table(&mut self, table: &Table) -> Result<bool> {
        let name = format!("{}.{}", self.schema, table.name);
        let found = self
            .client
            .query_one("SELECT to_regclass($1::text) IS NOT NULL", &[&name]);
        found
            .and_then(|row| row.try_get(0))
            .map_err(|why| failed(&self.name, &why))
    }

    fn json_expression(&self, of: &str) -> String {
        format!("(tintype_json({of}))")
    }

    fn json_member(&self, name: &str) -> String {
        format!("json ->> '{name}'")
    }

    fn create(&mut self, table: &Table) -> Result {
        let json = |of: &str| {
            format!(
                "json jsonb GENERATED ALWAYS AS {} STORED",
                self.json_expression(of)
            )
        };
        self.batch(&table.definition(type_name, json, ""))
    }

    fn begin(&mut self, writes: bool) -> Result {
        self.batch(match writes {
            true => "BEGIN; SELECT pg_advisory_xact_lock(hashtext('tintype mirror ' || current_schema()))",
            false => "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY",
        })
    }

    fn end(&mut self, commits: bool) -> Result {
        self.batch(if commits { "COMMIT" } else { "ROLLBACK" })
    }

    fn put(&mut self, table: &Table, rows: &[TableRow]) -> Result {
        let schema = self.schema.clone();
        self.with_rows(table.columns, rows, |given| table.upsert(&schema, given))
    }

    fn delete(&mut self, table: &Table, rows: &[TableRow]) -> Result {
        let schema = self.schema.clone();
        let sql = |given: &str| {
            format!(
                "DELETE FROM {schema}.{} WHERE ({}) IN ({given})",
                table.name,
                table.key_list()
            )
        };
        self.with_rows(&table.columns[..table.key_columns], rows, sql)
    }

    fn scan(
        &mut self,
        table: &Table,
        condition: &str,
        on_row: &mut dyn FnMut(TableRow) -> Result,
    ) -> Result {
        let as_text = |(name, kind): &(&str, ColumnType)| match kind {
            ColumnType::Bytes => format!("encode({name}, 'hex')"),
            ColumnType::Time => {
                format!(r#"to_char({name} AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.MS"Z"')"#)
            }
            _ => format!("{name}::text"),
        };
        let (columns, name) = (
            Vec::from_iter(table.columns.iter().map(as_text)).join(", "),
            format!("{}.{}", self.schema, table.name),
        );
        self.batch(&format!(
            "DECLARE scan NO SCROLL CURSOR FOR SELECT {columns} FROM {name} WHERE {condition}"
        ))?;
        loop {
            let rows = self
                .client
                .query(&format!("FETCH {FETCHED_ROWS_MAX} FROM scan"), &[]);
            let rows = rows.map_err(|why| failed(&self.name, &why))?;
            for row in &rows {
                let cells = table
                    .columns
                    .iter()
                    .enumerate()
                    .map(|(at, (_, kind))| Ok(field(row.try_get(at)?, *kind)));
                let cells: std::result::Result<_, _> = cells.collect();
                on_row(cells.map_err(|why| failed(&self.name, &why))?)?;
            }
            if rows.len() < FETCHED_ROWS_MAX {
                return self.batch("CLOSE scan");
            }
        }
    }
}

const fn type_name(kind: ColumnType) -> &'static str {
    match kind {
        ColumnType::Count => "bigint",
        ColumnType::Amount => "numeric(20)",
        ColumnType::Text => "text",
        ColumnType::Time => "timestamptz(3)",
        ColumnType::Bytes => "bytea",
    }
}

fn text(field: &Field) -> Option<String> {
    match field {
        Field::Null => None,
        Field::Number(number) => Some(number.to_string()),
        Field::Text(text) => Some(text.clone()),
        Field::Bytes(bytes) => Some(const_hex::encode(bytes)),
    }
}

fn field(text: Option<&str>, kind: ColumnType) -> Field {
    let Some(text) = text else {
        return Field::Null;
    };
    let typed = match kind {
        ColumnType::Count | ColumnType::Amount => text.parse().ok().map(Field::Number),
        ColumnType::Bytes => const_hex::decode(text).ok().map(Field::Bytes),
        ColumnType::Text | ColumnType::Time => None,
    };
    typed.unwrap_or_else(|| Field::word(text))
}

/// The client does not tell its kinds of errors, so this excludes those of the server and of the
/// network. rustls reports a bad certificate as invalid data.
fn may_be_tls(why: &postgres::Error) -> bool {
    let cause = why
        .source()
        .and_then(|cause| cause.downcast_ref::<io::Error>());
    why.code().is_none() && cause.is_none_or(|cause| cause.kind() == io::ErrorKind::InvalidData)
}

fn failed(name: &str, why: &postgres::Error) -> Error {
    let error = match why.source() {
        Some(cause) => failure(name, &format_args!("{why}: {cause}")),
        None => failure(name, why),
    };
    match why.code() {
        Some(&SqlState::UNTRANSLATABLE_CHARACTER) => error.help(ENCODING_HELP),
        Some(&SqlState::FOREIGN_KEY_VIOLATION) => {
            error.help("drop your foreign key, or give it ON DELETE SET NULL or CASCADE")
        }
        _ => error,
    }
}
