//! The log gives back what it has stored, and knows which heights it lacks.

use super::*;
use ledger::{
    state::{Execution, State},
    test_chain,
};

struct Folder {
    dir: tempfile::TempDir,
    blocks: Log,
}

impl Folder {
    fn with_blocks(heights: RangeInclusive<u64>) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let (mut blocks, _) = Log::open(&dir.path().join("ledger")).unwrap();
        for height in heights {
            blocks
                .append(Height(height), &Hash::default(), b"block")
                .unwrap();
        }
        Self { dir, blocks }
    }

    fn open(&self) -> MovementLog {
        let dir = self.dir.path().join("movements");
        MovementLog::open(&dir, self.blocks.reader(), &Jobs::default()).unwrap()
    }

    /// Runs a node that executes these heights. Returns the heights that it knows then.
    fn run(&self, heights: RangeInclusive<u64>, branch: u64) -> Vec<(u64, u64)> {
        let log = self.open();
        for height in heights {
            log.record(&header(height, branch), &BlockMovements::default());
        }
        let known = log.known().into_iter();
        known
            .map(|range| (range.start().0, range.end().0))
            .collect()
    }
}

fn header(height: u64, branch: u64) -> Header {
    let keys = [test_chain::key(1)];
    let genesis = test_chain::genesis("movements", &keys, Vec::new());
    let executed = Execution::new(&State::genesis(&genesis).unwrap()).finish();
    let block = test_chain::committed_block(genesis.chain_id(), None, &executed, Vec::new(), &keys);
    Header {
        height: Height(height),
        time: ledger::units::TimestampMs(branch),
        ..block.block.header
    }
}

#[test]
fn heights_that_an_older_program_executed_are_a_gap_and_cost_no_earlier_ones() {
    let folder = Folder::with_blocks(1..=20);
    assert_eq!(folder.run(3..=5, 0), [(3, 5)]);
    assert_eq!(folder.run(4..=7, 0), [(3, 7)]);
    assert_eq!(folder.run(12..=13, 0), [(12, 13), (3, 7)]);
    assert_eq!(folder.run(10..=14, 0), [(12, 14), (3, 7)]);
    let known = [7, 8, 12].map(|height| folder.open().get(&header(height, 0)).is_some());
    assert_eq!(known, [true, false, true]);
}

#[test]
fn the_records_of_other_blocks_are_not_used() {
    let folder = Folder::with_blocks(1..=20);
    folder.run(1..=9, 0);
    assert_eq!(folder.open().get(&header(5, 1)), None);
    assert_eq!(folder.run(5..=6, 1), [(5, 6)]);
}

#[test]
fn the_log_begins_anew_with_the_block_log() {
    let folder = Folder::with_blocks(100..=101);
    folder.run(1..=3, 0);
    assert_eq!(folder.run(100..=101, 0), [(100, 101)]);
}

#[test]
fn the_records_of_the_blocks_before_a_jump_stay() {
    let mut folder = Folder::with_blocks(1..=3);
    folder.run(1..=3, 0);
    earlier_logs::mark(folder.blocks.reader().dir()).unwrap();
    folder.blocks.reset_to(Height(100)).unwrap();
    assert_eq!(folder.run(100..=101, 0), [(100, 101), (1, 3)]);
}

#[test]
fn a_damaged_record_ends_what_is_known_until_its_block_is_executed_again() {
    let folder = Folder::with_blocks(1..=9);
    folder.run(1..=9, 0);
    let (file, offset) = folder.open().reader.place(Height(6)).unwrap();
    let mut bytes = std::fs::read(&file).unwrap();
    bytes[usize::try_from(offset).unwrap() + 40] ^= 1;
    std::fs::write(&file, bytes).unwrap();
    assert_eq!(folder.run(1..=1, 0), [(1, 5)]);
    assert_eq!(folder.run(4..=9, 0), [(1, 9)]);
}
