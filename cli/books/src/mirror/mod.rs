//! Follows a chain into SQL tables. It is a client, so a slow database delays no node.
//!
//! The mirror [walks](recovery::walk) through the chain, and writes the rows of the blocks, the
//! changes of the state and its cursor in one transaction of the database. So the tables are always
//! those of one certified height. It keeps the state in memory, and rebuilds it from the tables at
//! each start. In between, it fills the gaps of its history from the same sources.

mod cursor;
mod database;
mod filling;
mod history_rows;
mod place;
#[cfg(feature = "postgres")]
mod postgres;
mod schema;
mod sqlite;
mod state_rows;
mod tables;
mod verify;
mod writer;

pub use cursor::{HistoryGap, Lacking, UnlinkedRows};
pub use verify::{RowDifference, Verdict, verify};

use client::{Error, ErrorKind, Result, Retry};
use database::{ALL, Database};
use filling::GapFiller;
use ledger::{
    block::Header,
    hash::Address,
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
use tables::{CURSOR, Field, NAMES};
use writer::Writer;

const POLL_INTERVAL: Duration = Duration::from_millis(100);
const RETRY_INTERVAL: Duration = Duration::from_millis(500);
/// How long a mirror that is to end waits for a node.
const ONCE_PATIENCE: Duration = Duration::from_secs(10);

/// What a mirror reports while it runs.
#[derive(Debug)]
#[non_exhaustive]
pub enum MirrorProgress<'a> {
    /// The tables are now those after this block.
    Committed(&'a Header),
    Gap(HistoryGap),
    /// A new gap has rows below it.
    Unlinked(UnlinkedRows),
    /// A gap has shrunk, and these are left.
    Filled(&'a [HistoryGap]),
    /// The source has blocks of a gap, but they could not be used.
    NotFilled(&'a Error),
    /// The first copy is complete, and the indexes of its history are being built.
    Indexing,
    /// The nodes have begun to fail, or fail for a new reason. The mirror tries again.
    Waiting(&'a Error),
}

pub struct Mirror {
    database: Box<dyn Database>,
    walk: Walk,
    lacks_indexes: bool,
}

impl Mirror {
    /// Opens a file of SQLite or a URL of PostgreSQL, and creates or extends the tables.
    ///
    /// # Errors
    /// `NotVerified` if the state's tables do not give the root of the mirror's last block.
    pub fn open(place: &str, trust: Trust) -> Result<Self> {
        let mut database = place::open(place, true)?;
        database.begin(true)?;
        // A newer format is refused before anything is changed.
        let block = match database.has_table(&CURSOR)? {
            true => cursor::read(&mut *database)?,
            false => None,
        };
        schema::prepare(&mut *database)?;
        let lacks_indexes = schema::lacks_indexes(&mut *database)?;
        let mut has_strays = false;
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
        let mut mirror = Self {
            database,
            walk,
            lacks_indexes,
        };
        mirror.gaps().map(|_| mirror)
    }

    /// Stores the names of accounts. Earlier names stay, unless they now mean another account.
    pub fn name_accounts(&mut self, names: &BTreeMap<String, Address>) -> Result {
        // If an address has several names, the first one counts.
        let by_address = BTreeMap::from_iter(names.iter().rev().map(|(name, at)| (*at, name)));
        let rows = by_address
            .into_iter()
            .map(|(address, name)| vec![Field::hex(address), Field::lossy(name.as_bytes())]);
        let mut stale = Vec::new();
        self.database.begin(true)?;
        self.database.scan(&NAMES, ALL, &mut |row| {
            if let Field::Text(name) = &row[1]
                && names
                    .get(name)
                    .is_some_and(|now| Field::hex(*now) != row[0])
            {
                stale.push(row);
            }
            Ok(())
        })?;
        self.database.delete(&NAMES, &stale)?;
        self.database.put(&NAMES, &Vec::from_iter(rows))?;
        self.database.end(true)
    }

    pub fn last_block(&self) -> Option<&Header> {
        self.walk.tip.as_ref().map(|tip| &tip.block.header)
    }

    /// # Errors
    /// `chain_went_back` if the rows below a gap were found to be of an abandoned branch.
    pub fn gaps(&mut self) -> Result<Vec<HistoryGap>> {
        self.database.begin(false)?;
        let gaps = HistoryGap::read_all(&mut *self.database)?;
        let checked = cursor::check_one_branch(&mut *self.database, &gaps);
        self.database.end(true)?;
        checked.map(|()| gaps).map_err(with_advice)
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
        let (mut filler, mut reported) = (GapFiller::default(), String::new());
        loop {
            let mut attempt = || {
                let reached = source.reached(&self.walk)?;
                if *end.get_or_insert(reached) <= self.walk.height() {
                    if once {
                        return Ok(None);
                    }
                    self.build_indexes(report)?;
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
                Ok(None) => {
                    while filler.step(self, source, report)? {}
                    return self.build_indexes(report);
                }
                Ok(Some(_)) => {
                    failing_since = None;
                    if !once
                        && !filler.step(self, source, report)?
                        && source
                            .reached(&self.walk)
                            .is_ok_and(|at| at <= self.walk.height())
                    {
                        std::thread::sleep(POLL_INTERVAL);
                    }
                    continue;
                }
                Err(error) => source.explain(&self.walk, error),
            };
            if let Some(last) = self.last_block()
                && error.code == client::WENT_BACK_CODE
            {
                let (hash, height) = (Field::hex(last.hash()), last.height);
                cursor::mark_undone(&mut *self.database, hash, height)?;
            }
            if error.retry() == Retry::Never
                || !source.is_of_nodes()
                || once
                    && failing_since.is_some_and(|since: Instant| since.elapsed() > ONCE_PATIENCE)
            {
                return Err(with_advice(error));
            }
            if failing_since.is_none() || reported != error.message {
                failing_since.get_or_insert_with(Instant::now);
                report(MirrorProgress::Waiting(&error));
                reported = error.message;
            }
            std::thread::sleep(RETRY_INTERVAL);
        }
    }

    fn build_indexes(&mut self, report: &dyn Fn(MirrorProgress<'_>)) -> Result {
        if self.lacks_indexes {
            report(MirrorProgress::Indexing);
            schema::build_indexes(&mut *self.database)?;
            self.lacks_indexes = false;
        }
        Ok(())
    }

    /// Makes one transaction of the database. Returns false if the source has nothing new.
    fn advance(
        &mut self,
        source: &mut ChainSource<'_>,
        report: &dyn Fn(MirrorProgress<'_>),
    ) -> Result<bool> {
        let mut walk = self.walk.clone();
        let gaps = Writer::transaction(&mut *self.database, &self.walk, |writer| {
            writer.write(&mut walk, source)
        })?;
        let has_advanced = walk.height() > self.walk.height();
        self.walk = walk;
        if UnlinkedRows::below(&gaps).is_some()
            && let Some(rows) = UnlinkedRows::below(&self.gaps()?)
        {
            report(MirrorProgress::Unlinked(rows));
        }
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
