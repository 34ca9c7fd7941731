//! Checks the tables of a mirror against the chain.
//!
//! The state's tables must give the state root of the mirror's last block, whose certificate is
//! verified. That needs no node. For the history, and to name a wrong row of the state, this walks
//! through the chain as a new mirror would, and compares the rows in place of writing them.

use super::{
    cursor::{self, HistoryGap, Lacking, UnlinkedRows},
    database::{Database, at_heights},
    history_rows::HistoryRows,
    place, schema,
    state_rows::{load_tree, row_of},
    tables::{self, CURSOR, Field, HISTORY, MOVEMENTS, Table, TableRow},
};
use client::{Error, ErrorKind, Result};
use ledger::{
    block::CommittedBlock,
    genesis::Genesis,
    hash::StateRoot,
    heights::{Heights, merged, within, without},
    light::{HeaderPath, LightBlock},
    movement::{BlockMovements, MovementKind},
    state::tree::{EntryRef, Tree},
    units::Height,
};
use recovery::{
    trust::Trust,
    walk::{ChainSource, Walk, check_protocol},
};
use serde::Serialize;
use std::{collections::BTreeMap, ops::RangeInclusive};

/// Further differences are only counted.
const NAMED_MAX: usize = 100;

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Verdict {
    /// Whether nothing differs.
    pub ok: bool,
    pub height: Height,
    /// The certified state root of that height, and the one that the tables give.
    pub root: StateRoot,
    pub computed_root: StateRoot,
    pub differences: Vec<RowDifference>,
    pub differences_total: u64,
    /// Whether the tables have the whole history, and all of it was checked.
    pub complete: bool,
    /// What the mirror says that it lacks.
    pub gaps: Vec<HistoryGap>,
    /// What the mirror has, and no source could confirm.
    pub unchecked: Vec<HistoryGap>,
    /// The gaps whose blocks a source has. They may hide deleted rows.
    pub fillable: Vec<HistoryGap>,
    pub warnings: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct RowDifference {
    pub table: &'static str,
    /// The primary key, as a condition in SQL.
    pub row: String,
    /// `edited`, `missing` or `added`.
    pub difference: &'static str,
    /// For an edited row: each wrong cell, and what it should be.
    pub columns: Vec<String>,
}

/// `past_genesis` must be that of the chain which the trusted genesis continues.
///
/// # Errors
/// `NotVerified` if the mirror's last block is not of the trusted chain. Wrong rows are no error.
pub fn verify(
    place: &str,
    trust: &Trust,
    past_genesis: Option<Genesis>,
    sources: &mut [ChainSource<'_>],
) -> Result<Verdict> {
    let mut database = place::open(place, false)?;
    database.begin(false)?;
    let block = last_block(&mut *database)?;
    check_protocol(&block.header)?;
    let (height, mut strays) = (block.header.height, Vec::new());
    let tree = load_tree(&mut *database, &mut |table, row| {
        strays.extend((strays.len() < NAMED_MAX).then_some((table, row)))
    })?;
    let mut walk = Walk::new(trust.clone(), None)?;
    (walk.until, walk.past_genesis) = (height, past_genesis);
    let mut warnings = Vec::new();
    let mut usable = Vec::new();
    for source in sources {
        match source.reached(&walk) {
            Err(error) if error.kind == ErrorKind::Unreachable => warnings.push(error.message),
            reached => usable.push(reached.map(|_| source)?),
        }
    }
    let offline = trust.prove("of the mirror", &block, &HeaderPath::new(), &mut |_| {
        Err(Error::failed("offline", "no source has it"))
    });
    usable
        .iter_mut()
        .fold(offline.map(drop), |proven, source| {
            proven.or_else(|_| walk.prove(source, &block))
        })?;
    let gaps = HistoryGap::read_all(&mut *database)?;
    let mut comparison = Comparison::new(&mut *database, &gaps)?;
    comparison.history(&mut walk, &mut usable, &block)?;
    let (root, computed_root) = (block.header.state_root, tree.root());
    match walk.tip.filter(|tip| tip.block.header.height == height) {
        Some(tip) if tip.block.header != block.header => {
            return Err(recovery::trust::forked(height, "the mirror", "the source")
                .help("mirror into a new database"));
        }
        Some(tip) => comparison.state(tip.state.tree(), &tree, strays),
        None => {
            warnings.extend((root != computed_root).then(|| {
                format!(
                    "no source has the state of height {height}, so its wrong rows cannot be named"
                )
            }));
            comparison.state(&tree, &tree, strays);
        }
    }
    comparison.generated_columns()?;
    // Named rows say more than this error does.
    if comparison.total == 0 {
        cursor::check_one_branch(comparison.database, &gaps)?;
    }
    let fillable = Vec::from_iter(HistoryGap::of(&comparison.available, Lacking::Blocks));
    warnings.extend(UnlinkedRows::below(&gaps).map(|rows| rows.to_string()));
    let unchecked = comparison.unchecked(height);
    Ok(Verdict {
        ok: root == computed_root && comparison.total == 0,
        height,
        root,
        computed_root,
        differences: comparison.named,
        differences_total: comparison.total,
        complete: gaps.is_empty() && unchecked.is_empty(),
        gaps,
        unchecked,
        fillable,
        warnings,
    })
}

fn last_block(database: &mut dyn Database) -> Result<LightBlock> {
    let block = match database.has_table(&CURSOR)? {
        true => cursor::read(database)?,
        false => None,
    };
    let empty = "the database has no mirror with a block";
    block.ok_or_else(|| Error::new(ErrorKind::Refused, "not_found", empty))
}

struct Comparison<'a> {
    database: &'a mut dyn Database,
    /// Verifying only reads, so the tables may still be those of an earlier release.
    is_extended: bool,
    /// What the mirror says that it lacks.
    lacks_blocks: Heights,
    lacks_movements: Heights,
    /// The rows of neighbouring blocks that wait for their comparison, and whether they have all movements.
    expected: HistoryRows,
    pending: Option<(RangeInclusive<Height>, bool)>,
    /// The heights that were compared, and those that were with all movements.
    compared: Heights,
    compared_whole: Heights,
    /// The heights that the mirror lacks, and a source has.
    available: Heights,
    named: Vec<RowDifference>,
    total: u64,
}

impl<'a> Comparison<'a> {
    fn new(database: &'a mut dyn Database, gaps: &[HistoryGap]) -> Result<Self> {
        Ok(Self {
            is_extended: schema::is_extended(database)?,
            database,
            lacks_blocks: Lacking::Blocks.heights_in(gaps),
            lacks_movements: Lacking::Movements.heights_in(gaps),
            expected: HistoryRows::default(),
            pending: None,
            compared: Heights::new(),
            compared_whole: Heights::new(),
            available: Heights::new(),
            named: Vec::new(),
            total: 0,
        })
    }

    fn history(
        &mut self,
        walk: &mut Walk,
        sources: &mut [&mut ChainSource<'_>],
        last: &LightBlock,
    ) -> Result {
        for source in sources.iter_mut() {
            while walk
                .step(source, &mut |block, movements| self.add(block, movements))?
                .is_some()
            {}
        }
        for source in sources
            .iter_mut()
            .rev()
            .filter(|_| walk.height() < walk.until)
        {
            let skipped =
                walk.list_up_to(source, &last.header, &mut |block, _| self.add(block, None))?;
            if !skipped.listed.is_empty() {
                break;
            }
        }
        self.flush()?;
        let outside = [Height(0)..=Height(0), walk.until.next()..=Height(u64::MAX)];
        for heights in within(&self.lacks_blocks, &[Height(1)..=walk.until])
            .into_iter()
            .chain(outside)
        {
            self.compare(&heights, HistoryRows::default(), false)?;
        }
        Ok(())
    }

    fn add(&mut self, block: &CommittedBlock, movements: Option<&BlockMovements>) -> Result {
        let height = block.block.header.height;
        let is_in = |heights: &Heights| heights.iter().any(|range| range.contains(&height));
        if is_in(&self.lacks_blocks) {
            self.available = merged(self.available.drain(..).chain([height..=height]));
            return Ok(());
        }
        let is_listed = is_in(&self.lacks_movements);
        // The mirror may have more than this walk can confirm.
        let is_whole = is_listed || movements.is_some();
        let goes_on = |(heights, was_whole): &(RangeInclusive<Height>, bool)| {
            heights.end().next() == height && *was_whole == is_whole
        };
        if self.expected.is_full() || !self.pending.as_ref().is_none_or(goes_on) {
            self.flush()?;
        }
        let first = self
            .pending
            .as_ref()
            .map_or(height, |(heights, _)| *heights.start());
        self.pending = Some((first..=height, is_whole));
        self.expected.add(block, movements.filter(|_| !is_listed));
        Ok(())
    }

    fn flush(&mut self) -> Result {
        let Some((heights, is_whole)) = self.pending.take() else {
            return Ok(());
        };
        let expected = std::mem::take(&mut self.expected);
        self.compare(&heights, expected, !is_whole)?;
        self.compared_whole
            .extend(is_whole.then(|| heights.clone()));
        self.compared.push(heights);
        Ok(())
    }

    /// With `only_transfers`, the other movements and the fees are left out.
    fn compare(
        &mut self,
        heights: &RangeInclusive<Height>,
        expected: HistoryRows,
        only_transfers: bool,
    ) -> Result {
        for (table, rows) in HISTORY.into_iter().zip(expected.tables) {
            let by_key = rows
                .into_iter()
                .map(|row| (row[..table.key_columns].to_vec(), row));
            let mut expected: BTreeMap<TableRow, TableRow> = by_key.collect();
            let mut condition = at_heights(heights);
            let is_renumbered = only_transfers && *table == MOVEMENTS;
            if is_renumbered {
                condition += &format!(
                    " AND kind = '{}' ORDER BY {}",
                    MovementKind::Transfer.name(),
                    table.key_list()
                );
            }
            let (mut last, mut number) = (Vec::new(), 0);
            let (named, total) = (&mut self.named, &mut self.total);
            let stored = if self.is_extended {
                table
            } else {
                &table.original()
            };
            let fee = table.names().position(|name| name == "fee");
            self.database.scan(stored, &condition, &mut |mut row| {
                row.resize(table.columns.len(), Field::Null);
                let mut key = row[..table.key_columns].to_vec();
                if is_renumbered {
                    number = if last == key[..2] { number + 1 } else { 0 };
                    (last, key[2]) = (key[..2].to_vec(), Field::Number(number));
                }
                let mut wanted = expected.remove(&key);
                if let Some(wanted) = &mut wanted {
                    wanted[..key.len()].clone_from_slice(&row[..key.len()]);
                }
                if let Some(fee) = fee.filter(|_| only_transfers) {
                    row[fee] = Field::Null;
                }
                note((named, total), table, wanted.as_ref(), Some(&row));
                Ok(())
            })?;
            for row in expected.values() {
                note((named, total), table, Some(row), None);
            }
        }
        Ok(())
    }

    /// `strays` are the rows that are no entry. One with the key of a missing entry was edited.
    fn state(
        &mut self,
        expected: &Tree,
        found: &Tree,
        mut strays: Vec<(&'static Table, TableRow)>,
    ) {
        let row = |entry: EntryRef<'_>| row_of(entry.key, entry.value);
        let rows_of = |(expected, found): (Tree, Tree)| {
            let changes = expected.changes(&found);
            Vec::from_iter(changes.map(|change| (change.old.map(row), change.new.map(row))))
        };
        for (wanted, found) in expected.differing_parts(found).flat_map(rows_of) {
            let Some((table, either)) = wanted.as_ref().or(found.as_ref()).cloned() else {
                continue;
            };
            let is_its = |(its, row): &(&Table, TableRow)| {
                *its == table && row[..table.key_columns] == either[..table.key_columns]
            };
            let found = found.or_else(|| Some(strays.swap_remove(strays.iter().position(is_its)?)));
            let [wanted, found] = [wanted, found].map(|side| side.map(|(_, row)| row));
            note(
                (&mut self.named, &mut self.total),
                table,
                wanted.as_ref(),
                found.as_ref(),
            );
        }
        for (table, row) in strays {
            note((&mut self.named, &mut self.total), table, None, Some(&row));
        }
    }

    /// Somebody may have replaced the column `json` with a plain one.
    fn generated_columns(&mut self) -> Result {
        for (table, of) in tables::all().filter_map(|table| Some((table, table.json_of?))) {
            let condition = format!(
                "json IS DISTINCT FROM {}",
                self.database.json_expression(of)
            );
            self.database.scan(table, &condition, &mut |row| {
                let count = self.named.len();
                note((&mut self.named, &mut self.total), table, None, Some(&row));
                if let Some(last) = self.named.get_mut(count) {
                    (last.difference, last.columns) =
                        ("edited", vec![format!("json does not match {of}")]);
                }
                Ok(())
            })?;
        }
        Ok(())
    }

    fn unchecked(&self, last: Height) -> Vec<HistoryGap> {
        let blocks = without(
            &without(&[Height(1)..=last], &self.lacks_blocks),
            &self.compared,
        );
        let movements = merged(without(&self.compared, &self.compared_whole));
        HistoryGap::of(&blocks, Lacking::Blocks)
            .chain(HistoryGap::of(&movements, Lacking::Movements))
            .collect()
    }
}

/// Notes a difference, unless the rows are equal.
fn note(
    (named, total): (&mut Vec<RowDifference>, &mut u64),
    table: &'static Table,
    wanted: Option<&TableRow>,
    found: Option<&TableRow>,
) {
    let (row, difference) = match (wanted, found) {
        (Some(wanted), Some(found)) if wanted != found => (found, "edited"),
        (Some(wanted), None) => (wanted, "missing"),
        (None, Some(found)) => (found, "added"),
        _ => return,
    };
    *total += 1;
    if named.len() == NAMED_MAX {
        return;
    }
    let key = table
        .names()
        .zip(row)
        .take(table.key_columns)
        .filter(|(_, cell)| **cell != Field::Bytes(Vec::new()));
    let pairs = wanted
        .zip(found)
        .into_iter()
        .flat_map(|(wanted, found)| table.names().zip(wanted.iter().zip(found)));
    let wrong = pairs.filter(|(_, (wanted, found))| wanted != found);
    named.push(RowDifference {
        table: table.name,
        row: Vec::from_iter(key.map(|(name, cell)| format!("{name} = {cell}"))).join(" AND "),
        difference,
        columns: wrong
            .map(|(name, (wanted, found))| format!("{name} is {found}, not {wanted}"))
            .collect(),
    });
}
