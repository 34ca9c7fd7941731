//! Measures updates of a tree that has 64 MiB of cache, and the rest in the scratch file. Linux only.

use crate::measure::{changes, filled};
use crate::report::{Rounds, number, read_bytes, size};
use crate::workload::{COLD_CACHE_MIB, Random};
use ledger::state::tree::{Prefix, StateMemory, Tree};
use ledger::store::scratch::ScratchFile;
use std::{fs, io, process::Command};

/// Writes the scratch file to the disk, and drops it from the system's cache.
fn empty_page_cache() -> io::Result<()> {
    for file in fs::read_dir(format!("/proc/{}/fd", std::process::id()))? {
        let path = file?.path();
        if fs::read_link(&path).is_ok_and(|name| name.to_string_lossy().contains("/scratch-")) {
            fs::File::open(&path)?.sync_data()?;
            let mut drop = Command::new("dd");
            drop.args(["iflag=nocache", "count=0", "status=none"]);
            assert!(drop.stdin(fs::File::open(path)?).status()?.success());
            return Ok(());
        }
    }
    Err(io::Error::other("there is no scratch file"))
}

pub fn apply(entries: u64) -> io::Result<()> {
    let (batch, batches) = (size("BATCH", 10_000), size("PEER_BATCHES", 12));
    let dir = env!("CARGO_TARGET_TMPDIR").as_ref();
    let scratch = ScratchFile::new(dir, |error| panic!("{error}"));
    // The cache and the index of the pieces get five eighths of a budget.
    let memory = StateMemory::new(((COLD_CACHE_MIB as u64) << 20) / 5 * 8, Box::new(scratch));
    let whole = filled(entries).0.subtree(&Prefix::ROOT);
    let mut tree: Tree = whole
        .map(|top| memory.within(&top).into())
        .unwrap_or_default();
    empty_page_cache()?;
    let (mut random, mut rounds, before) = (Random(12345), Rounds::default(), read_bytes());
    for _ in 0..batches {
        let updates = random.updates(batch as usize, entries);
        let changes = changes(&updates);
        rounds.measure(|| {
            tree.apply(&changes).map_err(io::Error::other)?;
            empty_page_cache()
        })?;
    }
    rounds.report("tree", entries, "cold", ("updates", batch));
    let each = (read_bytes() - before) as f64 / (batch * batches) as f64;
    number("tree", entries, "read", "bytes_per_update", each);
    Ok(())
}
