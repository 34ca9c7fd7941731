//! Follows a chain into SQL tables. It is a client, so a slow database delays no node.
//!
//! The mirror [walks](recovery::walk) through the chain, and writes the rows of the blocks, the
//! changes of the state and its cursor in one transaction of the database. So the tables are always
//! those of one certified height. It keeps the state in memory, and rebuilds it from the tables at
//! each start.

mod cursor;
mod database;
mod history_rows;
mod place;
#[cfg(feature = "postgres")]
mod postgres;
mod sqlite;
mod state_rows;
mod tables;
mod verify;

pub use cursor::{HistoryGap, Lacking};
pub use verify::{RowDifference, Verdict, verify};

use client::{Error, ErrorKind, Result};
use database::Database;
use history_rows::HistoryRows;
use ledger::{
    block::Header,
    state::{State, tree::Tree},
};
use recovery::{
    trust::Trust,
    walk::{ChainSource, Tip, Walk},
};
use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};
use tables::{CURSOR, GAPS, HISTORY, Table, TableRow};

/// While the mirror is behind, it commits this often. Each commit writes the changed accounts and
/// pages of the indexes once.
const COMMIT_INTERVAL: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(100);
const RETRY_INTERVAL: Duration = Duration::from_millis(500);
/// How long a mirror that is to end waits for a node.
const ONCE_PATIENCE: Duration = Duration::from_secs(10);
/// So many rows of the state are written at once. A value has up to 64 KiB.
const STATE_ROWS_MAX: usize = 2_000;

/// What a mirror reports while it runs.
#[derive(Debug)]
#[non_exhaustive]
pub enum MirrorProgress<'a> {
    /// The tables are now those after this block.
    Committed(&'a Header),
    Gap(HistoryGap),
    /// The nodes have begun to fail. The mirror tries again.
    Waiting(&'a Error),
}

pub struct Mirror {
    database: Box<dyn Database>,
    walk: Walk,
}

impl Mirror {
    /// Opens a file of SQLite or a URL of PostgreSQL, and creates the tables if there are none.
    ///
    /// # Errors
    /// `NotVerified` if the state's tables do not give the root of the mirror's last block.
    pub fn open(place: &str, trust: Trust) -> Result<Self> {
        let mut database = place::open(place, true)?;
        database.begin(true)?;
        if !database.has_table(&CURSOR)? {
            let other = "use a database or a schema that has no table of this name";
            tables::all()
                .try_for_each(|table| database.create(table).map_err(|error| error.help(other)))?;
        }
        let (block, mut has_strays) = (cursor::read(&mut *database)?, false);
        let tree = state_rows::load_tree(&mut *database, &mut |_, _| has_strays = true)?;
        database.end(true)?;
        let expected = block
            .as_ref()
            .map_or(Tree::default().root(), |block| block.header.state_root);
        if has_strays || tree.root() != expected {
            return Err(cursor::edited(
                "its tables do not give the state root of its last block",
            ));
        }
        let tip =
            block.map(|block| State::after(&block.header, tree).map(|state| Tip { block, state }));
        let tip = tip
            .transpose()
            .map_err(|why| Error::failed("newer_format", why.to_string()))?;
        let walk = Walk::new(trust, tip).map_err(with_advice)?;
        Ok(Self { database, walk })
    }

    pub fn last_block(&self) -> Option<&Header> {
        self.walk.tip.as_ref().map(|tip| &tip.block.header)
    }

    pub fn gaps(&mut self) -> Result<Vec<HistoryGap>> {
        self.database.begin(false)?;
        let gaps = HistoryGap::read_all(&mut *self.database)?;
        self.database.end(true).map(|()| gaps)
    }

    /// Copies what a source has. With `once` it ends at the height that the source had at first.
    /// Otherwise it goes on for ever, through any failure of the nodes.
    ///
    /// # Errors
    /// If the database fails, the chain has gone back, or no source has a valid next block.
    pub fn follow(
        &mut self,
        source: &mut ChainSource<'_>,
        once: bool,
        report: &dyn Fn(MirrorProgress<'_>),
    ) -> Result {
        let (mut end, mut failing_since) = (None, None);
        loop {
            let mut attempt = || {
                let reached = source.reached(&self.walk)?;
                if once && *end.get_or_insert(reached) <= self.walk.height() {
                    return Ok(None);
                }
                match self.advance(source, report)? {
                    false if reached > self.walk.height() => {
                        let next = self.walk.height().next();
                        let message = format!(
                            "the chain has reached height {reached}, but the source has neither an intact block {next} nor a later snapshot"
                        );
                        Err(Error::new(ErrorKind::Unreachable, "incomplete", message))
                    }
                    has_advanced => Ok(Some(has_advanced)),
                }
            };
            let error = match attempt() {
                Ok(None) => return Ok(()),
                Ok(Some(_)) => {
                    failing_since = None;
                    if source
                        .reached(&self.walk)
                        .is_ok_and(|reached| reached <= self.walk.height())
                        && !once
                    {
                        std::thread::sleep(POLL_INTERVAL);
                    }
                    continue;
                }
                Err(error) => error,
            };
            if let Some(tip) = self.walk.tip.as_ref()
                && error.code == client::WENT_BACK_CODE
            {
                cursor::mark_undone(&mut *self.database, &tip.block.header)?;
            }
            let passes = error.kind == ErrorKind::Unreachable
                || matches!(
                    &*error.code,
                    "pruned" | "busy" | "bad_answer" | "internal" | "not_found"
                );
            if !passes
                || !source.is_of_nodes()
                || once
                    && failing_since.is_some_and(|since: Instant| since.elapsed() > ONCE_PATIENCE)
            {
                return Err(with_advice(error));
            }
            if failing_since.is_none() {
                failing_since = Some(Instant::now());
                report(MirrorProgress::Waiting(&error));
            }
            std::thread::sleep(RETRY_INTERVAL);
        }
    }

    /// Makes one transaction of the database. Returns false if the source has nothing new.
    fn advance(
        &mut self,
        source: &mut ChainSource<'_>,
        report: &dyn Fn(MirrorProgress<'_>),
    ) -> Result<bool> {
        let mut writer = Writer {
            database: &mut *self.database,
            before: self.walk.tip.clone(),
            has_begun: false,
            rows: HistoryRows::default(),
        };
        let mut walk = self.walk.clone();
        let gaps = writer.write(&mut walk, source).inspect_err(|_| {
            // If this fails, too, the database has ended the transaction by itself.
            let _ = writer.has_begun.then(|| writer.database.end(false));
        })?;
        let has_advanced = walk.height() > self.walk.height();
        self.walk = walk;
        gaps.into_iter()
            .for_each(|gap| report(MirrorProgress::Gap(gap)));
        if let Some(last) = self.last_block().filter(|_| has_advanced) {
            report(MirrorProgress::Committed(last));
        }
        Ok(has_advanced)
    }
}

fn with_advice(error: Error) -> Error {
    match &*error.code {
        client::WENT_BACK_CODE => error.help(
            "the tables have blocks that this chain lacks: keep them as the record of these, and mirror into a new database",
        ),
        _ => error,
    }
}

/// One transaction of the database. It begins with its first row.
struct Writer<'a> {
    database: &'a mut dyn Database,
    before: Option<Tip>,
    has_begun: bool,
    rows: HistoryRows,
}

impl Writer<'_> {
    fn write(&mut self, walk: &mut Walk, source: &mut ChainSource<'_>) -> Result<Vec<HistoryGap>> {
        let (started, mut gaps, first) = (Instant::now(), Vec::new(), walk.height());
        while let Some(skipped) = walk.step(source, &mut |block, movements| {
            self.rows.add(block, movements);
            if self.rows.is_full() {
                self.flush()
            } else {
                Ok(())
            }
        })? {
            gaps.extend(HistoryGap::left_by(&skipped));
            if started.elapsed() > COMMIT_INTERVAL || source.reached(walk)? <= walk.height() {
                break;
            }
        }
        let Some(tip) = walk.tip.as_ref().filter(|_| walk.height() > first) else {
            return Ok(gaps);
        };
        self.flush()?;
        let is_next = |gap: &HistoryGap| gap.from == first.next() && gap.lacks == Lacking::Blocks;
        if let Some(before) = self.before.as_ref().filter(|_| gaps.iter().any(is_next)) {
            cursor::check_not_undone(self.database, &before.block.header)?;
        }
        self.write_state(tip.state.tree())?;
        self.database
            .put(&GAPS, &Vec::from_iter(gaps.iter().map(HistoryGap::row)))?;
        self.database.put(&CURSOR, &[cursor::row_of(&tip.block)])?;
        self.database.end(true).map(|()| gaps)
    }

    fn flush(&mut self) -> Result {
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
        let rows = std::mem::take(&mut self.rows).tables;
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
