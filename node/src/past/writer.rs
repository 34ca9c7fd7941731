//! Writes the past of a restored chain, block by block.

use super::{
    BLOCKS, FORMAT, KnownValidators, PastSummary, SUMMARY, UNDONE,
    index::{IndexEntry, IndexKey, IndexRun},
    write_first_block,
};
use ledger::{
    block::{CommittedBlock, UnverifiedBlock},
    light::LightBlock,
    state::{block_subjects, legacy},
    store::frames,
    transaction::SignedTransaction,
    units::Height,
};
use std::{
    fs::{self, File},
    io::{self, BufWriter},
    ops::RangeInclusive,
    path::{Path, PathBuf},
};

/// How many entries are sorted in memory, in 56 MiB.
const RUN_ENTRIES: usize = 1 << 21;

#[derive(Debug)]
pub struct PastWriter {
    dir: PathBuf,
    blocks: BufWriter<File>,
    offset: u64,
    entries: Vec<IndexEntry>,
    summary: PastSummary,
}

impl PastWriter {
    pub fn create(dir: &Path) -> io::Result<Self> {
        fs::create_dir_all(dir)?;
        Ok(Self {
            dir: dir.to_owned(),
            blocks: BufWriter::new(File::create(dir.join(BLOCKS))?),
            offset: 0,
            entries: vec![IndexKey::has_failed_calls().entry((0, 0))],
            summary: PastSummary::default(),
        })
    }

    /// Adds a block that is higher than all before it.
    pub fn append(&mut self, committed: &CommittedBlock) -> io::Result<()> {
        let UnverifiedBlock {
            header,
            transactions,
            parent_certificate,
        } = &committed.block;
        let height = header.height;
        match self.summary.ranges.last_mut() {
            Some(last) if last.end().next() == height => *last = *last.start()..=height,
            last => {
                assert!(last.is_none_or(|last| *last.end() < height));
                self.summary.ranges.push(height..=height);
            }
        }
        self.entries
            .push(IndexKey::offset(height).entry((self.offset, 0)));
        self.entries
            .push(IndexKey::block(&header.hash().0).entry((height.0, 0)));
        let none: &[SignedTransaction] = &[];
        let rest = (
            header,
            none,
            parent_certificate,
            &committed.certificate,
            &committed.outcomes,
        );
        self.offset += frames::write(&mut self.blocks, &rest)?;
        for (index, (signed, subjects)) in
            (0..).zip(transactions.iter().zip(block_subjects(committed)))
        {
            self.offset += frames::write(&mut self.blocks, signed)?;
            let id = legacy::transaction_id(header.protocol_version, signed);
            let keys = subjects
                .iter()
                .map(IndexKey::subject)
                .chain([IndexKey::transaction(&id.0)]);
            self.entries
                .extend(keys.map(|key| key.entry((height.0, index))));
        }
        match self.entries.len() >= RUN_ENTRIES {
            true => self.write_run(),
            false => Ok(()),
        }
    }

    /// Records the heights of [`Past::undone`](super::Past::undone).
    pub fn set_undone(&self, heights: &[RangeInclusive<Height>]) -> io::Result<()> {
        frames::replace_file(&self.dir.join(UNDONE), |file| {
            frames::write(file, heights).map(drop)
        })
    }

    fn write_run(&mut self) -> io::Result<()> {
        IndexRun::write(
            &self.dir,
            self.summary.runs,
            std::mem::take(&mut self.entries),
        )?;
        self.summary.runs += 1;
        Ok(())
    }

    /// Makes everything durable. `first` is the block that was appended last.
    pub fn finish(mut self, first: &LightBlock, validators: KnownValidators) -> io::Result<()> {
        self.write_run()?;
        self.blocks.into_inner()?.sync_all()?;
        write_first_block(&self.dir, first)?;
        self.summary.validators = validators;
        self.summary
            .validators
            .insert(first.header.validators, first.validators.clone());
        frames::replace_file(&self.dir.join(SUMMARY), |file| {
            frames::write(file, &FORMAT)?;
            frames::write(file, &self.summary).map(drop)
        })
    }
}
