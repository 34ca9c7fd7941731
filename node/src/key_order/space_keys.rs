//! The sorted keys of one version of a space: runs on disk, and the latest changes in memory.

use super::run::{KeyChange, Run, step};
use ledger::state::{
    key_order::{KeyRange, changed_keys},
    tree::Tree,
};
use std::{
    collections::BTreeMap,
    io,
    ops::Bound::{Included, Unbounded},
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
};

/// What a key takes in memory besides its bytes.
const KEY_OVERHEAD_BYTES: u64 = 80;
/// This many runs of one size are merged. So their number grows with the logarithm of the keys.
const MERGED_RUNS: u64 = 4;
/// All smaller runs count as one size.
const SMALL_RUN_BYTES: u64 = if cfg!(test) { 64 } else { 256 << 10 };

type Changes<'a> = Box<dyn Iterator<Item = io::Result<KeyChange>> + 'a>;

/// Where keys go that do not fit into memory.
#[derive(Clone, Copy)]
pub struct Spill<'a> {
    pub dir: &'a Path,
    pub bytes_max: u64,
    /// Ends long work with an error.
    pub is_stopped: &'a AtomicBool,
}

impl Spill<'_> {
    fn check(&self) -> io::Result<()> {
        match self.is_stopped.load(Relaxed) {
            true => Err(io::Error::other("the node is stopping")),
            false => Ok(()),
        }
    }
}

#[derive(Clone, Debug, Default)]
pub struct SpaceKeys {
    pub records: Tree,
    /// Oldest first.
    pub runs: Vec<Arc<Run>>,
    /// The keys in which `records` and `runs` differ.
    recent: BTreeMap<Box<[u8]>, bool>,
    /// An estimate of the memory that `recent` takes.
    pub bytes: u64,
}

impl SpaceKeys {
    pub fn of_runs(records: Tree, runs: Vec<Arc<Run>>) -> Self {
        Self {
            records,
            runs,
            ..Self::default()
        }
    }

    /// The keys of another version, older or newer. It takes time in proportion to the differences.
    pub fn at(mut self, records: Tree, spill: Spill<'_>) -> io::Result<Self> {
        let mut batch = Vec::new();
        for changes in changed_keys(&self.records, &records) {
            spill.check()?;
            self.bytes += changes.iter().map(|(key, _)| bytes_of(key)).sum::<u64>();
            batch.extend(changes);
            if self.bytes > spill.bytes_max {
                self.add(std::mem::take(&mut batch));
                self = self.flushed(spill)?;
            }
        }
        self.add(batch);
        self.records = records;
        Ok(self)
    }

    fn add(&mut self, batch: Vec<KeyChange>) {
        if self.recent.is_empty() {
            // Sorting all keys at once is much faster than inserting each.
            self.recent = batch.into_iter().collect();
            return;
        }
        for (key, exists) in batch {
            // The second change of a key takes the first one back.
            match self.recent.remove(&key) {
                Some(_) => self.bytes -= 2 * bytes_of(&key),
                None => drop(self.recent.insert(key, exists)),
            }
        }
    }

    /// The same keys, all in runs.
    pub fn flushed(mut self, spill: Spill<'_>) -> io::Result<Self> {
        if !self.recent.is_empty() {
            let mut recent = std::mem::take(&mut self.recent).into_iter().map(Ok);
            let run = Run::write(spill.dir, &mut recent)?;
            self.runs.push(Arc::new(run));
        }
        self.bytes = 0;
        let size = |run: &Arc<Run>| run.bytes.max(SMALL_RUN_BYTES);
        let is_outgrown = |at: &usize| {
            let newer: u64 = self.runs[at + 1..].iter().map(size).sum();
            size(&self.runs[*at]) * (MERGED_RUNS - 1) <= newer
        };
        if let Some(at) = (0..self.runs.len()).find(is_outgrown) {
            let runs = self.runs.split_off(at);
            let sources = runs.iter().map(|run| changes_of(run, None, false));
            // A removed key has nothing to hide below the oldest run.
            let mut changes = merged(sources.collect(), false)
                .filter(|change| at > 0 || !matches!(change, Ok((_, false))))
                .map(|change| spill.check().and(change));
            let run = Run::write(spill.dir, &mut changes)?;
            self.runs.push(Arc::new(run));
        }
        Ok(self)
    }

    /// The first `limit` keys of a range.
    pub fn first(&self, range: &KeyRange, limit: usize) -> io::Result<Vec<Vec<u8>>> {
        let (start, reverse) = (range.start(), range.reverse);
        let start = start.as_deref();
        let bound = start.map_or(Unbounded, Included);
        let mut recent = self.recent.range::<[u8], _>(match reverse {
            true => (Unbounded, bound),
            false => (bound, Unbounded),
        });
        let recent = std::iter::from_fn(move || step(&mut recent, reverse));
        let recent: Changes<'_> = Box::new(recent.map(|(key, exists)| Ok((key.clone(), *exists))));
        let runs = self.runs.iter().map(|run| changes_of(run, start, reverse));
        let (mut changes, mut keys) = (merged(runs.chain([recent]).collect(), reverse), vec![]);
        while keys.len() < limit
            && let Some((key, exists)) = changes.next().transpose()?
        {
            if range.contains(&key) {
                keys.extend(exists.then(|| key.into_vec()));
            } else if start.is_none_or(|start| range.is_before(start, &key)) {
                break;
            }
        }
        Ok(keys)
    }
}

fn bytes_of(key: &[u8]) -> u64 {
    key.len() as u64 + KEY_OVERHEAD_BYTES
}

fn changes_of<'a>(run: &'a Run, start: Option<&[u8]>, reverse: bool) -> Changes<'a> {
    Box::new(run.changes(start, reverse))
}

/// Merges sorted sources. For each key, the last source that has it counts.
fn merged(sources: Vec<Changes<'_>>, reverse: bool) -> impl Iterator<Item = io::Result<KeyChange>> {
    let mut sources: Vec<_> = sources.into_iter().map(Iterator::peekable).collect();
    std::iter::from_fn(move || {
        let mut first: Option<(usize, &[u8])> = None;
        for (at, source) in sources.iter_mut().enumerate() {
            if let Some(error) = source.next_if(Result::is_err) {
                return Some(error);
            }
            if let Some(Ok((key, _))) = source.peek()
                && first.is_none_or(|(_, first)| **key == *first || (**key < *first) != reverse)
            {
                first = Some((at, key));
            }
        }
        let at = first?.0;
        let change = sources[at].next()?.ok()?;
        for older in &mut sources[..at] {
            older.next_if(|other| matches!(other, Ok((key, _)) if *key == change.0));
        }
        Some(Ok(change))
    })
}
