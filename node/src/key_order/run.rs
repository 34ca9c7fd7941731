//! A run: a sorted file of keys that never changes. `docs/internals/formats-snapshot.md` has its bytes.

use ledger::store::frames::{checksum, damaged};
use std::{
    fs::{self, File},
    io::{self, BufWriter, Write},
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
    sync::atomic::{AtomicBool, Ordering::Relaxed},
};

/// A block ends with the key that reaches this size.
const BLOCK_BYTES: usize = if cfg!(test) { 16 } else { 32 << 10 };
const REMOVED: u16 = 1 << 15;

/// A key, and whether it exists. If not, it hides the same key in older runs.
pub type KeyChange = (Box<[u8]>, bool);

#[derive(Debug)]
pub struct Run {
    pub id: u64,
    pub bytes: u64,
    /// Otherwise the file is removed when the run is dropped.
    pub is_saved: AtomicBool,
    path: PathBuf,
    file: File,
    /// The first key of each block, and where the block begins and ends.
    blocks: Vec<(Box<[u8]>, u64, u64)>,
}

impl Run {
    pub fn path(dir: &Path, id: u64) -> PathBuf {
        dir.join(format!("{id:016x}.run"))
    }

    /// Writes sorted changes into a new file, which is not durable before [`Self::sync`].
    pub fn write(
        dir: &Path,
        changes: &mut dyn Iterator<Item = io::Result<KeyChange>>,
    ) -> io::Result<Self> {
        fs::create_dir_all(dir)?;
        let id = ledger::random::number();
        let mut run = Self::new(id, Self::path(dir, id), true)?;
        let (mut file, mut block) = (BufWriter::new(&run.file), Vec::new());
        let mut table = Vec::new();
        while let Some((first, exists)) = changes.next().transpose()? {
            append(&mut block, &first, exists);
            while block.len() < BLOCK_BYTES
                && let Some((key, exists)) = changes.next().transpose()?
            {
                append(&mut block, &key, exists);
            }
            let start = run.bytes;
            run.bytes = write_block(&mut file, &mut block, start)?;
            let end = run.bytes.to_be_bytes();
            append(&mut table, &[&first[..], &end].concat(), true);
            run.blocks.push((first, start, run.bytes));
        }
        let start = run.bytes;
        run.bytes = write_block(&mut file, &mut table, start)? + 8;
        file.write_all(&start.to_be_bytes())?;
        file.flush()?;
        drop(file);
        Ok(run)
    }

    pub fn open(dir: &Path, id: u64) -> io::Result<Self> {
        let mut run = Self::new(id, Self::path(dir, id), false)?;
        run.bytes = run.file.metadata()?.len();
        let (end, mut last) = (run.bytes.saturating_sub(8), [0; 8]);
        run.file.read_exact_at(&mut last, end)?;
        let mut start = 0;
        for (entry, _) in run.read_block(u64::from_be_bytes(last), end)? {
            let (first, end) = entry.split_last_chunk().ok_or_else(|| run.damage())?;
            let end = u64::from_be_bytes(*end);
            run.blocks.push((first.into(), start, end));
            start = end;
        }
        Ok(run)
    }

    fn new(id: u64, path: PathBuf, create: bool) -> io::Result<Self> {
        let mut options = File::options();
        let options = options.read(true).write(create).create_new(create);
        Ok(Self {
            id,
            bytes: 0,
            is_saved: AtomicBool::new(!create),
            file: options.open(&path)?,
            path,
            blocks: Vec::new(),
        })
    }

    pub fn sync(&self) -> io::Result<()> {
        self.file.sync_all()
    }

    /// The changes from the block of `start` on, upwards or downwards. `None` is the very end.
    pub fn changes(
        &self,
        start: Option<&[u8]>,
        reverse: bool,
    ) -> impl Iterator<Item = io::Result<KeyChange>> + use<'_> {
        let count = |start: &[u8]| self.blocks.partition_point(|(first, ..)| **first <= *start);
        let mut blocks = match reverse {
            true => self.blocks[..start.map_or(self.blocks.len(), count)].iter(),
            false => self.blocks[start.map_or(0, count).saturating_sub(1)..].iter(),
        };
        let mut block = Vec::new().into_iter();
        std::iter::from_fn(move || {
            if block.len() == 0 {
                let (_, start, end) = step(&mut blocks, reverse)?;
                match self.read_block(*start, *end) {
                    Ok(changes) => block = changes.into_iter(),
                    Err(error) => return Some(Err(error)),
                }
            }
            step(&mut block, reverse).map(Ok)
        })
    }

    fn read_block(&self, start: u64, end: u64) -> io::Result<Vec<KeyChange>> {
        let len = end.checked_sub(start).and_then(|len| len.try_into().ok());
        let mut bytes = vec![0; len.ok_or_else(|| self.damage())?];
        self.file.read_exact_at(&mut bytes, start)?;
        decode(&bytes, start).ok_or_else(|| self.damage())
    }

    fn damage(&self) -> io::Error {
        damaged(&format!("{} is damaged", self.path.display()))
    }
}

impl Drop for Run {
    fn drop(&mut self) {
        if !self.is_saved.load(Relaxed) {
            // The next start removes what is left.
            let _ = fs::remove_file(&self.path);
        }
    }
}

pub fn step<T>(items: &mut impl DoubleEndedIterator<Item = T>, reverse: bool) -> Option<T> {
    match reverse {
        true => items.next_back(),
        false => items.next(),
    }
}

fn append(block: &mut Vec<u8>, key: &[u8], exists: bool) {
    let len = u16::try_from(key.len()).ok().filter(|len| *len < REMOVED);
    let len = len.unwrap_or_else(|| unreachable!("the protocol allows no such key"));
    block.extend(if exists { len } else { len | REMOVED }.to_be_bytes());
    block.extend_from_slice(key);
}

/// Empties `block` into the file, and returns where it ends.
fn write_block(file: &mut impl Write, block: &mut Vec<u8>, start: u64) -> io::Result<u64> {
    block.extend(start.to_be_bytes());
    block.extend(checksum(block).to_be_bytes());
    file.write_all(block)?;
    let end = start + block.len() as u64;
    block.clear();
    Ok(end)
}

fn decode(bytes: &[u8], start: u64) -> Option<Vec<KeyChange>> {
    let (checked, sum) = bytes.split_last_chunk()?;
    let (mut rest, offset) = checked.split_last_chunk()?;
    if checksum(checked).to_be_bytes() != *sum || start.to_be_bytes() != *offset {
        return None;
    }
    let mut changes = Vec::new();
    while let Some((head, tail)) = rest.split_first_chunk() {
        let head = u16::from_be_bytes(*head);
        let (key, tail) = tail.split_at_checked((head & !REMOVED).into())?;
        changes.push((key.into(), head & REMOVED == 0));
        rest = tail;
    }
    Some(changes)
}
