//! Creates the tables of a mirror, and extends those of an earlier release.
//!
//! A new mirror begins with the original tables, too, so all mirrors have one layout. The extension
//! keeps the format: the added columns are null before protocol 11, where the earlier release stops.

use super::{
    database::Database,
    tables::{self, ADDED_COLUMNS, CURSOR, NAMES, RECORDS},
};
use client::Result;
use ledger::reference::{SPACE, UNIT_KEY};

/// The original indexes of these columns leave out nulls, so `ORDER BY` cannot use them.
const SORTED_COLUMNS: [(&str, &str); 3] = [
    ("accounts", "balance"),
    ("blocks", "time"),
    ("movements", "time"),
];

/// Needs a transaction that writes.
pub(super) fn prepare(database: &mut dyn Database) -> Result {
    if is_extended(database)? {
        return Ok(());
    }
    let is_new = !database.has_table(&CURSOR)?;
    database.prepare(is_new)?;
    for table in tables::all().filter(|_| is_new) {
        let help = "use a database or a schema that has no table of this name";
        database
            .create(&table.original())
            .map_err(|error| error.help(help))?;
    }
    let help = "this release adds to the tables: run it once as their owner, and rename anything of yours that is in the way";
    extend(database).map_err(|error| error.help(help))
}

pub(super) fn is_extended(database: &mut dyn Database) -> Result<bool> {
    database.has_table(&NAMES)
}

fn extend(database: &mut dyn Database) -> Result {
    let schema = database.schema().to_owned();
    for (table, column) in ADDED_COLUMNS {
        database.batch(&format!(
            "ALTER TABLE {schema}.{table} ADD {column} TEXT; \
             CREATE INDEX {table}_by_{column} ON {table} ({column}) WHERE {column} IS NOT NULL"
        ))?;
    }
    for (table, column) in SORTED_COLUMNS {
        database.batch(&format!(
            "DROP INDEX IF EXISTS {schema}.{table}_by_{column}; \
             CREATE INDEX {table}_by_{column} ON {table} ({column})"
        ))?;
    }
    let [symbol, decimals] = ["symbol", "decimals"].map(|name| database.json_member(name));
    database.batch(&format!(
        "CREATE VIEW tintype_unit AS SELECT {symbol} AS symbol, CAST({decimals} AS integer) AS decimals \
         FROM {} WHERE space = '{SPACE}' AND key = '{UNIT_KEY}'",
        RECORDS.name
    ))?;
    database.create(&NAMES)
}
