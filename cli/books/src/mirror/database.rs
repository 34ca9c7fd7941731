//! What a mirror needs of a database.

use super::tables::{Table, TableRow};
use client::{Error, Result};
use ledger::units::Height;
use std::{fmt::Display, ops::RangeInclusive};

/// The code of an error that a database has reported.
pub const DATABASE_CODE: &str = "database";

pub(super) trait Database: Send {
    /// The schema of the tables, as a name in SQL.
    fn schema(&self) -> &str;
    fn batch(&mut self, sql: &str) -> Result;
    /// Runs before the tables are created or extended.
    fn prepare(&mut self, _is_new: bool) -> Result {
        Ok(())
    }
    /// Runs before indexes are built from many rows, outside a transaction.
    fn prepare_sorting(&mut self) -> Result {
        Ok(())
    }
    fn has_table(&mut self, table: &Table) -> Result<bool>;
    /// The SQL that makes the column `json` from another one.
    fn json_expression(&self, of: &str) -> String;
    /// The SQL for a member of the object in the column `json`.
    fn json_member(&self, name: &str) -> String;
    fn create(&mut self, table: &Table) -> Result;
    /// A transaction that reads sees one moment. One that writes excludes other mirrors.
    fn begin(&mut self, writes: bool) -> Result;
    fn end(&mut self, commits: bool) -> Result;
    /// Inserts rows, or replaces those with their keys. No two have the same key.
    fn put(&mut self, table: &Table, rows: &[TableRow]) -> Result;
    /// Deletes the rows that have the keys of these.
    fn delete(&mut self, table: &Table, rows: &[TableRow]) -> Result;
    /// `condition` is SQL. A cell of the wrong type becomes text.
    fn scan(
        &mut self,
        table: &Table,
        condition: &str,
        on_row: &mut dyn FnMut(TableRow) -> Result,
    ) -> Result;
}

/// The condition for all rows.
pub(super) const ALL: &str = "true";

/// The condition for some heights. Ranges that touch leave no value between them.
pub(super) fn at_heights(heights: &RangeInclusive<Height>) -> String {
    match (heights.start().0, heights.end().0) {
        (0, last) => format!("height < {}", last + 1),
        (first, u64::MAX) => format!("height >= {first}"),
        (first, last) => format!("height >= {first} AND height < {}", last + 1),
    }
}

pub(super) fn failure(name: &str, why: &dyn Display) -> Error {
    Error::failed(DATABASE_CODE, format!("{name}: {why}"))
}
