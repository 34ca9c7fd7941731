//! The tables that say what a mirror has: its last block, and the gaps in its history.

use super::{
    database::{ALL, Database, at_heights},
    tables::{BLOCKS, CURSOR, FORMAT, Field, GAPS, TableRow, UNDONE},
};
use crate::spreadsheet::iso_time;
use client::{Error, ErrorKind, Result};
use ledger::{
    codec,
    heights::{Heights, merged, without},
    light::LightBlock,
    units::Height,
};
use recovery::walk::Skipped;
use serde::Serialize;
use std::ops::RangeInclusive;

/// Heights of which a mirror lacks something.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct HistoryGap {
    pub from: Height,
    pub to: Height,
    pub lacks: Lacking,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Lacking {
    Blocks,
    /// All but the transfers, because the blocks could not be executed.
    Movements,
}

impl Lacking {
    pub(super) fn heights_in(self, gaps: &[HistoryGap]) -> Heights {
        let its = gaps.iter().filter(|gap| gap.lacks == self);
        merged(its.map(|gap| gap.from..=gap.to))
    }

    const fn name(self) -> &'static str {
        match self {
            Self::Blocks => "blocks",
            Self::Movements => "movements",
        }
    }
}

impl std::fmt::Display for HistoryGap {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let what = match self.lacks {
            Lacking::Blocks => "",
            Lacking::Movements => "the fees, deposits, refunds and payouts of ",
        };
        write!(f, "{what}blocks {} to {}", self.from, self.to)
    }
}

/// Rows below a gap of blocks. They were certified, but no hashes tie them to the later rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct UnlinkedRows {
    pub up_to: Height,
}

impl UnlinkedRows {
    pub fn below(gaps: &[HistoryGap]) -> Option<Self> {
        let highest = Lacking::Blocks.heights_in(gaps).pop()?;
        let up_to = highest.start().previous()?;
        (up_to > Height::GENESIS).then_some(Self { up_to })
    }
}

impl std::fmt::Display for UnlinkedRows {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            f,
            "a gap follows block {}, so the history up to there may contain payments that a \
             `testnet load` has undone. To find out, add a source of the missing blocks with \
             `tintype mirror --from`. If you have loaded a testnet, mirror into a new database",
            self.up_to
        )
    }
}

impl HistoryGap {
    pub(super) fn of(heights: &Heights, lacks: Lacking) -> impl Iterator<Item = Self> {
        heights.iter().map(move |range| Self {
            from: *range.start(),
            to: *range.end(),
            lacks,
        })
    }

    pub(super) fn left_by(skipped: &Skipped) -> impl Iterator<Item = Self> {
        Self::of(&skipped.lacking, Lacking::Blocks)
            .chain(Self::of(&skipped.listed, Lacking::Movements))
    }

    pub(super) fn row(&self) -> TableRow {
        vec![
            Field::Number(self.from.0),
            Field::Number(self.to.0),
            Field::word(self.lacks.name()),
        ]
    }

    /// Records what the mirror now lacks of these heights.
    pub(super) fn replace(
        database: &mut dyn Database,
        heights: &[RangeInclusive<Height>],
        lacks: Option<Lacking>,
    ) -> Result {
        if heights.is_empty() {
            return Ok(());
        }
        let (old, mut new) = (Self::read_all(database)?, Vec::new());
        for kind in [Lacking::Blocks, Lacking::Movements] {
            let mut its = without(&kind.heights_in(&old), heights);
            if lacks == Some(kind) {
                its.extend_from_slice(heights);
            }
            new.extend(Self::of(&merged(its), kind).map(|gap| gap.row()));
        }
        database.delete(&GAPS, &Vec::from_iter(old.iter().map(Self::row)))?;
        database.put(&GAPS, &new)
    }

    /// Lowest first. A row that is no gap excuses nothing, and is left out.
    pub(super) fn read_all(database: &mut dyn Database) -> Result<Vec<Self>> {
        let mut all = Vec::new();
        database.scan(&GAPS, ALL, &mut |row| {
            let lacks = [Lacking::Blocks, Lacking::Movements]
                .into_iter()
                .find(|one| row[2] == Field::word(one.name()));
            if let (Some(from), Some(to), Some(lacks)) = (
                row[0].number().map(Height),
                row[1].number().map(Height),
                lacks,
            ) {
                all.push(Self { from, to, lacks });
            }
            Ok(())
        })?;
        all.sort_by_key(|gap| gap.from);
        Ok(all)
    }
}

pub(super) fn row_of(block: &LightBlock) -> TableRow {
    let header = &block.header;
    vec![
        Field::Number(FORMAT),
        Field::hex(header.chain),
        Field::Number(header.height.0),
        Field::Text(iso_time(header.time.0)),
        Field::hex(header.hash()),
        Field::hex(header.state_root),
        Field::Bytes(codec::encode(block)),
    ]
}

/// The mirror's last block, which is not verified. `None` if it has none yet.
pub(super) fn read(database: &mut dyn Database) -> Result<Option<LightBlock>> {
    let mut rows = Vec::new();
    database.scan(&CURSOR, ALL, &mut |row| {
        rows.extend((rows.len() < 2).then_some(row));
        Ok(())
    })?;
    let Some(row) = rows.first() else {
        return Ok(None);
    };
    if let Some(format) = row[0].number().filter(|format| *format > FORMAT) {
        let message = format!("the mirror has format {format}, but this binary supports {FORMAT}");
        return Err(Error::failed("newer_format", message).help("use a newer version of tintype"));
    }
    let block = row
        .last()
        .and_then(Field::bytes)
        .and_then(|bytes| codec::decode(bytes, bytes.len()).ok());
    match block.filter(|block| rows == [row_of(block)]) {
        None => Err(edited("the table `mirror` does not describe one block")),
        found => Ok(found),
    }
}

/// The hash in the table `blocks`.
pub(super) fn hash_at(database: &mut dyn Database, height: Height) -> Result<Option<Field>> {
    let mut hash = None;
    database.scan(&BLOCKS, &at_heights(&(height..=height)), &mut |row| {
        hash = row.into_iter().nth(2);
        Ok(())
    })?;
    Ok(hash)
}

/// Remembers that the chain lacks this block. Once its nodes have pruned, nothing else shows that.
pub(super) fn mark_undone(database: &mut dyn Database, hash: Field, height: Height) -> Result {
    database.begin(true)?;
    if !database.has_table(&UNDONE)? {
        database.create(&UNDONE)?;
    }
    database.put(&UNDONE, &[vec![hash, Field::Number(height.0)]])?;
    database.end(true)
}

/// Fails if the chain was found to lack the block below one of these gaps.
pub(super) fn check_one_branch(database: &mut dyn Database, gaps: &[HistoryGap]) -> Result {
    let lacking = Lacking::Blocks.heights_in(gaps);
    for below in lacking.iter().filter_map(|gap| gap.start().previous()) {
        if let Some(hash) = hash_at(database, below)? {
            check_not_undone(database, &hash, below)?;
        }
    }
    Ok(())
}

/// Fails if the chain was found to lack this block.
pub(super) fn check_not_undone(
    database: &mut dyn Database,
    hash: &Field,
    height: Height,
) -> Result {
    if !database.has_table(&UNDONE)? {
        return Ok(());
    }
    database.scan(&UNDONE, ALL, &mut |row| match row[0] == *hash {
        true => {
            let message = format!("the chain was found to lack the mirror's block {height}");
            Err(Error::new(
                ErrorKind::NotVerified,
                client::WENT_BACK_CODE,
                message,
            ))
        }
        false => Ok(()),
    })
}

pub(super) fn edited(why: &str) -> Error {
    Error::new(
        ErrorKind::NotVerified,
        "verification_failed",
        format!("the mirror was edited or damaged: {why}"),
    )
    .help("`tintype mirror verify` names the rows; put them right, or mirror into a new database")
}
