//! Writes the rows of blocks, the changes of the state and the cursor in one transaction.

use super::{
    cursor::{self, HistoryGap, Lacking},
    database::{DATABASE_CODE, Database},
    history_rows::HistoryRows,
    state_rows,
    tables::{CURSOR, Field, GAPS, HISTORY, Table, TableRow},
};
use client::{Error, Result};
use ledger::{block::CommittedBlock, movement::BlockMovements, state::tree::Tree};
use recovery::walk::{ChainSource, Tip, Walk};
use std::{
    collections::BTreeMap,
    mem, panic,
    sync::mpsc::{SyncSender, sync_channel},
    thread,
    time::{Duration, Instant},
};

/// While the mirror is behind, it commits this often. Each commit writes the changed accounts and
/// pages of the indexes once.
const COMMIT_INTERVAL: Duration = Duration::from_secs(2);
/// So many rows of the state are written at once. A value has up to 64 KiB.
const STATE_ROWS_MAX: usize = 2_000;

/// One transaction of the database. It begins with its first row.
pub(super) struct Writer<'a> {
    pub database: &'a mut dyn Database,
    before: Option<Tip>,
    has_begun: bool,
    rows: HistoryRows,
}

impl Writer<'_> {
    /// Commits what `write` has written, unless it fails. The tables must be at the tip of `walk`.
    pub fn transaction<T>(
        database: &mut dyn Database,
        walk: &Walk,
        write: impl FnOnce(&mut Writer<'_>) -> Result<T>,
    ) -> Result<T> {
        let mut writer = Writer {
            database,
            before: walk.tip.clone(),
            has_begun: false,
            rows: HistoryRows::default(),
        };
        let result = write(&mut writer).and_then(|value| writer.end(true).map(|()| value));
        // If this fails, too, the database has ended the transaction by itself.
        result.inspect_err(|_| drop(writer.end(false)))
    }

    pub fn end(&mut self, commits: bool) -> Result {
        if self.has_begun {
            if commits {
                self.flush()?;
            }
            self.database.end(commits)?;
            self.has_begun = false;
        }
        Ok(())
    }

    pub fn add(&mut self, block: &CommittedBlock, movements: Option<&BlockMovements>) -> Result {
        self.rows.add(block, movements);
        if self.rows.is_full() {
            self.flush()?;
        }
        Ok(())
    }

    pub fn write(
        &mut self,
        walk: &mut Walk,
        source: &mut ChainSource<'_>,
    ) -> Result<Vec<HistoryGap>> {
        let first = walk.height();
        let gaps = self.write_history(walk, source)?;
        let Some(tip) = walk.tip.as_ref().filter(|_| walk.height() > first) else {
            return Ok(gaps);
        };
        self.flush()?;
        let is_next = |gap: &HistoryGap| gap.from == first.next() && gap.lacks == Lacking::Blocks;
        if let Some(before) = self.before.as_ref().filter(|_| gaps.iter().any(is_next)) {
            let last = &before.block.header;
            cursor::check_not_undone(self.database, &Field::hex(last.hash()), last.height)?;
        }
        self.write_state(tip.state.tree())?;
        self.database
            .put(&GAPS, &Vec::from_iter(gaps.iter().map(HistoryGap::row)))?;
        self.database.put(&CURSOR, &[cursor::row_of(&tip.block)])?;
        Ok(gaps)
    }

    /// This thread fetches and executes blocks, while another one writes their rows.
    fn write_history(
        &mut self,
        walk: &mut Walk,
        source: &mut ChainSource<'_>,
    ) -> Result<Vec<HistoryGap>> {
        thread::scope(|scope| {
            let (sender, batches) = sync_channel(1);
            let write_all = || {
                batches.into_iter().try_for_each(|rows| {
                    self.rows = rows;
                    self.flush()
                })
            };
            let writing = thread::Builder::new()
                .name("mirror-rows".into())
                .spawn_scoped(scope, write_all)
                .map_err(|why| Error::failed("io", format!("cannot start a thread: {why}")))?;
            let walked = walk_until_commit(walk, source, &sender);
            drop(sender);
            let written = writing
                .join()
                .unwrap_or_else(|why| panic::resume_unwind(why));
            written.and(walked)
        })
    }

    pub fn flush(&mut self) -> Result {
        if !self.has_begun {
            self.database.begin(true)?;
            self.has_begun = true;
            let found = cursor::read(self.database)?;
            if found.map(|block| block.header)
                != self.before.as_ref().map(|tip| tip.block.header.clone())
            {
                return Err(Error::failed(
                    "already_running",
                    "another mirror writes to this database",
                )
                .help("run only one for each database"));
            }
        }
        let rows = mem::take(&mut self.rows).tables;
        let mut filled = HISTORY
            .into_iter()
            .zip(rows)
            .filter(|(_, rows)| !rows.is_empty());
        filled.try_for_each(|(table, rows)| self.database.put(table, &rows))
    }

    fn write_state(&mut self, tree: &Tree) -> Result {
        let before = self
            .before
            .as_ref()
            .map(|tip| tip.state.tree().clone())
            .unwrap_or_default();
        let rows_of = |(old, new): (Tree, Tree)| {
            let rows = old.changes(&new).filter_map(|change| {
                let entry = change.new.or(change.old)?;
                Some((
                    state_rows::row_of(entry.key, entry.value),
                    change.new.is_some(),
                ))
            });
            rows.collect::<Vec<_>>()
        };
        let mut changes = before.differing_parts(tree).flat_map(rows_of).peekable();
        while changes.peek().is_some() {
            let mut batches: BTreeMap<(&str, bool), (&Table, Vec<TableRow>)> = BTreeMap::new();
            for ((table, row), exists) in changes.by_ref().take(STATE_ROWS_MAX) {
                let batch = batches.entry((table.name, exists));
                batch.or_insert((table, Vec::new())).1.push(row);
            }
            for ((_, exists), (table, rows)) in batches {
                match exists {
                    true => self.database.put(table, &rows)?,
                    false => self.database.delete(table, &rows)?,
                }
            }
        }
        Ok(())
    }
}

/// Sends the rows of the next blocks, and returns the gaps that the walk has left.
fn walk_until_commit(
    walk: &mut Walk,
    source: &mut ChainSource<'_>,
    batches: &SyncSender<HistoryRows>,
) -> Result<Vec<HistoryGap>> {
    // The receiver stops only at a failure, which the caller reports instead of this one.
    let stopped = |_| Error::failed(DATABASE_CODE, "the rows were not written");
    let (started, first) = (Instant::now(), walk.height());
    let (mut rows, mut gaps) = (HistoryRows::default(), Vec::new());
    let mut add = |block: &CommittedBlock, movements: Option<&BlockMovements>| {
        rows.add(block, movements);
        if rows.is_full() {
            batches.send(mem::take(&mut rows)).map_err(stopped)?;
        }
        Ok(())
    };
    while let Some(skipped) = walk.step(source, &mut add)? {
        gaps.extend(HistoryGap::left_by(&skipped));
        if started.elapsed() > COMMIT_INTERVAL || source.reached(walk)? <= walk.height() {
            break;
        }
    }
    if walk.height() > first {
        batches.send(rows).map_err(stopped)?;
    }
    Ok(gaps)
}
