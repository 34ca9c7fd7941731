//! The tables that say what a mirror has: its last block, and the gaps in its history.

use super::{
    database::{ALL, Database},
    tables::{CURSOR, FORMAT, Field, GAPS, TableRow, UNDONE},
};
use crate::spreadsheet::iso_time;
use client::{Error, ErrorKind, Result};
use ledger::{block::Header, codec, heights::Heights, light::LightBlock, units::Height};
use recovery::walk::Skipped;
use serde::Serialize;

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
        let message = format!("the mirror has format {format}, and this program knows {FORMAT}");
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

/// Remembers that the chain lacks this block. Once its nodes have pruned, nothing else shows that.
pub(super) fn mark_undone(database: &mut dyn Database, last: &Header) -> Result {
    database.begin(true)?;
    if !database.has_table(&UNDONE)? {
        database.create(&UNDONE)?;
    }
    database.put(
        &UNDONE,
        &[vec![Field::hex(last.hash()), Field::Number(last.height.0)]],
    )?;
    database.end(true)
}

/// Fails if the chain was found to lack this block.
pub(super) fn check_not_undone(database: &mut dyn Database, last: &Header) -> Result {
    if !database.has_table(&UNDONE)? {
        return Ok(());
    }
    database.scan(
        &UNDONE,
        ALL,
        &mut |row| match row[0] == Field::hex(last.hash()) {
            true => {
                let message = format!(
                    "the chain was found to lack the mirror's block {}",
                    last.height
                );
                Err(Error::new(
                    ErrorKind::NotVerified,
                    client::WENT_BACK_CODE,
                    message,
                ))
            }
            false => Ok(()),
        },
    )
}

pub(super) fn edited(why: &str) -> Error {
    Error::new(
        ErrorKind::NotVerified,
        "verification_failed",
        format!("the mirror was edited or damaged: {why}"),
    )
    .help("`tintype mirror verify` names the rows; put them right, or mirror into a new database")
}
