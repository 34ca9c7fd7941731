//! A mirror in PostgreSQL 12 or later, in the first schema of the search path.
//!
//! Rows travel as one array of text for each column, so that a statement takes thousands of them.

use super::{
    database::{Database, failure},
    tables::{CURSOR, ColumnType, Field, Table, TableRow},
};
use client::{CaFile, Error, Result};
use ledger::text::secrets::without_passwords;
use postgres::{Config, config::SslMode, types::ToSql};
use std::{error::Error as _, sync::Arc, time::Duration};
use tokio_postgres_rustls::MakeRustlsConnect;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
const FETCHED_ROWS_MAX: usize = 2_000;
/// A cast fails for text that is no JSON, and for some that is.
const JSON_FUNCTION: &str = "CREATE OR REPLACE FUNCTION tintype_json(value text) RETURNS jsonb IMMUTABLE STRICT \
    LANGUAGE plpgsql AS $$ BEGIN RETURN value::jsonb; \
    EXCEPTION WHEN data_exception OR program_limit_exceeded THEN RETURN NULL; END $$";

pub(super) struct Postgres {
    client: postgres::Client,
    name: String,
}

impl Postgres {
    /// The password may also be in `PGPASSWORD`. TLS is used if the URL has `sslmode=require`, and the
    /// server's certificate is then always verified.
    pub fn connect(url: &str) -> Result<Self> {
        let name = without_passwords(url.split('?').next().unwrap_or_default());
        let url = url.replace("sslmode=verify-full", "sslmode=require");
        let mut config: Config = url.parse().map_err(|why| failed(&name, &why))?;
        if let (None, Ok(password)) = (config.get_password(), std::env::var("PGPASSWORD")) {
            config.password(password);
        }
        if config.get_connect_timeout().is_none() {
            config.connect_timeout(CONNECT_TIMEOUT);
        }
        if config.get_ssl_mode() == SslMode::Prefer {
            config.ssl_mode(SslMode::Disable);
        }
        let mut roots = rustls::RootCertStore::empty();
        roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
        let own = CaFile::of_process()?;
        roots.add_parsable_certificates(own.iter().flat_map(CaFile::certificates).map(Into::into));
        let tls = rustls::ClientConfig::builder_with_provider(Arc::new(
            rustls::crypto::ring::default_provider(),
        ))
        .with_safe_default_protocol_versions()
        .map_err(|why| failure(&name, &why))?;
        let tls = MakeRustlsConnect::new(tls.with_root_certificates(roots).with_no_client_auth());
        let client = config.connect(tls).map_err(|why| failed(&name, &why))?;
        Ok(Self { client, name })
    }

    fn batch(&mut self, sql: &str) -> Result {
        self.client
            .batch_execute(sql)
            .map_err(|why| failed(&self.name, &why))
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
    fn has_table(&mut self, table: &Table) -> Result<bool> {
        let found = self
            .client
            .query_one("SELECT to_regclass($1::text) IS NOT NULL", &[&table.name]);
        found
            .and_then(|row| row.try_get(0))
            .map_err(|why| failed(&self.name, &why))
    }

    fn json_expression(&self, of: &str) -> String {
        format!("(tintype_json({of}))")
    }

    fn create(&mut self, table: &Table) -> Result {
        if *table == CURSOR {
            self.batch(JSON_FUNCTION)?;
        }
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
        self.with_rows(table.columns, rows, |given| table.upsert(given))
    }

    fn delete(&mut self, table: &Table, rows: &[TableRow]) -> Result {
        let sql = |given: &str| {
            format!(
                "DELETE FROM {} WHERE ({}) IN ({given})",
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
            table.name,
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

fn failed(name: &str, why: &postgres::Error) -> Error {
    match why.source() {
        Some(cause) => failure(name, &format_args!("{why}: {cause}")),
        None => failure(name, why),
    }
}
