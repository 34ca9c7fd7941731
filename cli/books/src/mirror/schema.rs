//! Creates the tables of a mirror, and extends those of an earlier release.
//!
//! A new mirror begins with the original tables, too, so all mirrors have one layout. The extension
//! keeps the format: the added columns are null before protocol 11, where the earlier release stops.
//!
//! The history of a new mirror gets its secondary indexes after the first copy. Sorting all rows once
//! is several times as fast as inserting each at a random position.

use super::{
    database::{DATABASE_CODE, Database},
    tables::{
        self, ADDED_COLUMNS, CURSOR, HISTORY, Index, NAMES, RECORDS, SORTED_COLUMNS, UNINDEXED,
    },
};
use client::Result;
use ledger::reference::{SPACE, UNIT_KEY};

const INDEXING_HELP: &str = "the tables lack some indexes: run it again as their owner, and without a limit on the time of a statement";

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
    extend(database).map_err(|error| error.help(help))?;
    if is_new {
        for index in history_indexes() {
            drop_index(database, &index)?;
        }
        database.create(&UNINDEXED)?;
    }
    Ok(())
}

pub(super) fn lacks_indexes(database: &mut dyn Database) -> Result<bool> {
    database.has_table(&UNINDEXED)
}

/// Builds the indexes that a new mirror has left out. Each has its own transaction, so that an
/// interruption loses only one, and SQLite's log never holds them all.
pub(super) fn build_indexes(database: &mut dyn Database) -> Result {
    database.prepare_sorting()?;
    let finish = format!(
        "DROP TABLE IF EXISTS {}.{}",
        database.schema(),
        UNINDEXED.name
    );
    let creates = history_indexes().map(|index| index.definition_unless_built());
    for statement in creates.chain([finish]) {
        database.begin(true)?;
        let built = database.batch(&statement);
        let ended = database.end(built.is_ok());
        built.and(ended).map_err(|error| {
            if error.code == DATABASE_CODE {
                error.help(INDEXING_HELP)
            } else {
                error
            }
        })?;
    }
    Ok(())
}

fn history_indexes() -> impl Iterator<Item = Index> {
    let original = HISTORY
        .into_iter()
        .flat_map(|table| table.indexes.iter().map(|columns| (table.name, *columns)));
    let all = original.chain(ADDED_COLUMNS);
    all.map(|(table, columns)| Index { table, columns })
}

fn drop_index(database: &mut dyn Database, index: &Index) -> Result {
    let sql = format!(
        "DROP INDEX IF EXISTS {}.{}",
        database.schema(),
        index.name()
    );
    database.batch(&sql)
}

pub(super) fn is_extended(database: &mut dyn Database) -> Result<bool> {
    database.has_table(&NAMES)
}

fn extend(database: &mut dyn Database) -> Result {
    let schema = database.schema().to_owned();
    for (table, columns) in ADDED_COLUMNS {
        database.batch(&format!("ALTER TABLE {schema}.{table} ADD {columns} TEXT"))?;
        database.batch(&Index { table, columns }.definition())?;
    }
    // The earlier release left nulls out of these indexes, too.
    for (table, columns) in SORTED_COLUMNS {
        let index = Index { table, columns };
        drop_index(database, &index)?;
        database.batch(&index.definition())?;
    }
    let [symbol, decimals] = ["symbol", "decimals"].map(|name| database.json_member(name));
    database.batch(&format!(
        "CREATE VIEW tintype_unit AS SELECT {symbol} AS symbol, CAST({decimals} AS integer) AS decimals \
         FROM {} WHERE space = '{SPACE}' AND key = '{UNIT_KEY}'",
        RECORDS.name
    ))?;
    database.create(&NAMES)
}
