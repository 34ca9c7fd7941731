//! Tests that a valid ledger passes, and that each kind of fault is found at its height. An audit must not change the folder.

mod pruned;

use super::{AuditReport, Fault, MissingEvidence, verify_ledger};
use crate::config::{Config, NodeDir};
use crate::test_chain::Chain;
use ledger::{
    block::{transaction_ids_hash, transactions_root},
    hash::StateRoot,
    state::Outcome,
    store::Log,
    test_chain::{certify, keys},
    transaction::SignedTransaction,
    units::{Height, Round},
};
use std::{cell::RefCell, fs, path::Path};
use tempfile::TempDir;

const BLOCKS: u64 = 40;

fn folder() -> (TempDir, NodeDir) {
    let dir = tempfile::tempdir().unwrap();
    let node = NodeDir::new(dir.path());
    (dir, node)
}

fn audit(dir: &NodeDir) -> AuditReport {
    verify_ledger(dir, &|_, _| ()).unwrap()
}

fn fault_after(damage: impl FnOnce(&mut Chain)) -> Fault {
    let (_keep, dir) = folder();
    let mut chain = Chain::new(BLOCKS);
    damage(&mut chain);
    chain.write(&dir, 1);
    let report = audit(&dir);
    let fault = report.fault.expect("a fault is found");
    let height = fault.height.expect("it has a height");
    assert_eq!(report.blocks, height.0 - 1, "{fault}");
    let (path, offset) = fault.location.as_ref().expect("it has a location");
    let bytes = fs::metadata(path).unwrap().len();
    assert!(*offset < bytes, "{fault}: the file has {bytes} bytes");
    fault
}

/// Asserts the height of a fault, that it has a location, and that its reason contains `about`.
fn assert_fault(fault: &Fault, height: u64, about: &str) {
    assert_eq!(fault.height, Some(Height(height)), "{fault}");
    assert!(fault.location.is_some(), "{fault}");
    assert!(
        fault.reason.contains(about),
        "{about:?} is not in {:?}",
        fault.reason
    );
}

/// All files under a folder with their content.
fn contents(dir: &Path) -> Vec<(String, Vec<u8>)> {
    let mut found = vec![];
    for entry in fs::read_dir(dir).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            found.extend(contents(&path));
        } else {
            found.push((path.display().to_string(), fs::read(&path).unwrap()));
        }
    }
    found.sort();
    found
}

#[test]
fn a_valid_ledger_passes_and_is_not_changed() {
    let (keep, dir) = folder();
    let chain = Chain::new(BLOCKS);
    chain.write(&dir, 1);
    chain.snapshot(&dir, 10);
    let before = contents(keep.path());
    let progress = RefCell::new(vec![]);
    let report = verify_ledger(&dir, &|done, total| {
        progress.borrow_mut().push((done, total))
    })
    .unwrap();
    let expected = AuditReport {
        blocks: BLOCKS,
        from: Height(1),
        to: Height(BLOCKS),
        executed_from: Some(Height(1)),
        ..AuditReport::default()
    };
    assert_eq!(report, expected);
    assert_eq!(progress.into_inner().last(), Some(&(BLOCKS, BLOCKS)));
    assert!(contents(keep.path()) == before, "the folder was changed");
}

#[test]
fn an_empty_ledger_has_no_fault() {
    let (_keep, dir) = folder();
    Chain::new(0).write(&dir, 1);
    let report = audit(&dir);
    assert_eq!((report.fault, report.blocks), (None, 0));
    assert!(report.unchecked.join("; ").contains("has none yet"));
    assert_eq!(report.missing_evidence, Some(MissingEvidence::NoBlocksYet));
}

#[test]
fn an_incomplete_last_record_is_reported_but_not_a_fault() {
    let (_keep, dir) = folder();
    Chain::new(2).write(&dir, 1);
    let path = dir.ledger().join("00000000000000000001.log");
    let bytes = fs::read(&path).unwrap();
    fs::write(&path, &bytes[..bytes.len() - 10]).unwrap();
    let report = audit(&dir);
    assert_eq!((report.fault, report.to), (None, Height(1)));
    let unchecked = report.unchecked.join("; ");
    assert!(unchecked.contains("incomplete record"), "{unchecked}");
}

#[test]
fn missing_blocks_at_the_end_are_found_if_a_snapshot_shows_them() {
    let (_keep, dir) = folder();
    let mut chain = Chain::new(BLOCKS);
    chain.snapshot(&dir, 30);
    chain.blocks.truncate(25);
    chain.write(&dir, 1);
    let report = audit(&dir);
    let fault = report.fault.expect("a fault is found");
    assert_eq!((report.blocks, fault.height), (25, Some(Height(26))));
    assert!(fault.reason.contains("height 30"), "{fault}");
}

/// A node can keep running during an audit. A manifest that cannot be read until block 40 and its snapshot exist stops the audit while it
/// reads the snapshots.
#[test]
fn a_snapshot_taken_during_the_audit_causes_no_fault() {
    let (_keep, dir) = folder();
    let chain = Chain::new(BLOCKS);
    let mut before = Chain::new(BLOCKS);
    before.blocks.truncate(39);
    before.write(&dir, 1);
    chain.snapshot(&dir, BLOCKS);
    let slow = dir.snapshots().join("manifests").join("0".repeat(64));
    let made = std::process::Command::new("mkfifo").arg(&slow).status();
    assert!(made.unwrap().success());
    let audit = std::thread::spawn({
        let dir = dir.clone();
        move || audit(&dir)
    });
    // Opening the pipe waits for its reader.
    let pipe = fs::OpenOptions::new().write(true).open(&slow).unwrap();
    chain.write(&dir, BLOCKS);
    drop(pipe);
    let report = audit.join().unwrap();
    assert_eq!((report.fault, report.to), (None, Height(BLOCKS)));
}

#[test]
fn a_missing_log_is_found_if_a_snapshot_shows_it() {
    let (_keep, dir) = folder();
    let mut chain = Chain::new(BLOCKS);
    chain.write(&dir, 1);
    chain.snapshot(&dir, 30);
    fs::create_dir(dir.index()).unwrap();
    fs::remove_dir_all(dir.ledger()).unwrap();
    let fault = audit(&dir).fault.expect("a fault is found");
    assert!(fault.reason.contains("height 30"), "{fault}");
    // An emptied log still says which block comes first.
    chain.blocks.clear();
    Log::open(&dir.ledger())
        .unwrap()
        .0
        .reset_to(Height(1))
        .unwrap();
    let fault = audit(&dir).fault.expect("a fault is found");
    assert_eq!(fault.height, Some(Height(1)));
    assert!(fault.reason.contains("height 30"), "{fault}");
}

/// Even if there is no snapshot: a node that has run has an index.
#[test]
fn a_missing_log_is_found_if_the_node_has_run() {
    let (_keep, dir) = folder();
    Chain::new(BLOCKS).write(&dir, 1);
    fs::remove_dir_all(dir.ledger()).unwrap();
    let report = audit(&dir);
    assert_eq!(report.fault, None);
    let unchecked = report.unchecked.join("; ");
    assert!(unchecked.contains("has none yet"), "{unchecked}");
    fs::create_dir(dir.index()).unwrap();
    let fault = audit(&dir).fault.expect("a fault is found");
    assert!(fault.reason.contains("has run"), "{fault}");
}

/// After an import, after the first start from it, and while the node fetches its first snapshot.
#[test]
fn a_node_that_starts_from_a_snapshot_has_no_fault_and_no_checked_blocks() {
    let begins = |dir: &NodeDir| {
        let report = audit(dir);
        assert_eq!((report.fault, report.blocks), (None, 0));
        let unchecked = report.unchecked.join("; ");
        assert!(
            unchecked.contains("starts at the snapshot of height 30"),
            "{unchecked}"
        );
    };
    let (_keep, dir) = folder();
    let chain = Chain::new(BLOCKS);
    fs::write(dir.genesis_file(), chain.genesis.to_json()).unwrap();
    chain.snapshot(&dir, 30);
    begins(&dir);
    fs::create_dir(dir.index()).unwrap();
    let target = dir.snapshots().join("sync/target");
    fs::write(&target, "").unwrap();
    begins(&dir);
    fs::remove_file(&target).unwrap();
    Log::open(&dir.ledger())
        .unwrap()
        .0
        .reset_to(Height(31))
        .unwrap();
    begins(&dir);
}

#[test]
fn a_node_that_follows_spaces_is_reported_to_keep_no_blocks() {
    let (_keep, dir) = folder();
    fs::write(dir.genesis_file(), Chain::new(0).genesis.to_json()).unwrap();
    let mut config = Config::named("follower");
    config.sync.spaces = vec!["notes".into()];
    dir.write_config(&config).unwrap();
    let report = audit(&dir);
    assert_eq!(report.fault, None);
    let unchecked = report.unchecked.join("; ");
    assert!(unchecked.contains("keeps no blocks"), "{unchecked}");
}

#[test]
fn an_invalid_signature_is_found() {
    let fault = fault_after(|chain| chain.block(7).block.transactions[2].signature.0[5] ^= 1);
    assert_fault(&fault, 7, "transaction 2 of the block: the signature");
    // Even if all validators signed it.
    let fault = fault_after(|chain| {
        chain.resign(7, |block| {
            block.block.transactions[2].signature.0[5] ^= 1;
            let ids = block.block.transactions.iter().map(SignedTransaction::id);
            let header = &mut block.block.header;
            header.transaction_ids = transaction_ids_hash(ids.clone());
            header.transactions_root = transactions_root(ids.zip(&block.outcomes));
        });
    });
    assert_fault(&fault, 7, "transaction 2 of the block: the signature");
}

#[test]
fn a_wrong_state_root_is_found_although_all_validators_signed_it() {
    let fault = fault_after(|chain| {
        chain.resign(9, |block| {
            block.block.header.state_root = StateRoot([3; 32])
        });
    });
    assert_fault(&fault, 9, "state root");
}

#[test]
fn outcomes_that_do_not_match_the_header_are_found() {
    let fault = fault_after(|chain| {
        let outcomes = &mut chain.block(4).outcomes;
        let failed = outcomes.iter_mut().find(|o| **o != Outcome::APPLIED);
        *failed.unwrap() = Outcome::APPLIED;
    });
    assert_fault(&fault, 4, "transactions root");
}

#[test]
fn a_missing_block_is_found() {
    // The blocks after it are recorded one height too low.
    let fault = fault_after(|chain| drop(chain.blocks.remove(10)));
    assert_fault(&fault, 11, "its header says height 12");
    // A whole file is missing.
    let (_keep, dir) = folder();
    Chain::new(BLOCKS).write(&dir, 1);
    let mut files: Vec<_> = fs::read_dir(dir.ledger())
        .unwrap()
        .map(|e| e.unwrap().path())
        .collect();
    files.sort();
    assert!(files.len() > 3, "too few segments: {files:?}");
    fs::remove_file(&files[1]).unwrap();
    let fault = audit(&dir).fault.unwrap();
    assert!(fault.reason.contains("segment is missing"), "{fault}");
    assert!(
        fault.reason.contains(&files[1].display().to_string()),
        "{fault}"
    );
}

#[test]
fn invalid_certificates_are_found() {
    let fault = fault_after(|chain| {
        let other = chain.block(5).certificate.clone();
        chain.block(6).certificate = other;
    });
    assert_fault(&fault, 6, "its certificate: the certificate is for block");
    let fault = fault_after(|chain| {
        let header = chain.block(6).block.header.clone();
        chain.block(6).certificate = certify(&header, &keys(1, 4)[..2]);
    });
    assert_fault(&fault, 6, "its certificate: the signers hold 2 of 4");
    let fault = fault_after(|chain| {
        let signatures = &mut chain.block(6).certificate.signatures;
        signatures[0].signature = signatures[1].signature;
    });
    assert_fault(&fault, 6, "does not verify");
    let fault = fault_after(|chain| {
        let other = chain.block(4).certificate.clone();
        chain.block(6).block.parent_certificate = Some(other);
    });
    assert_fault(&fault, 6, "parent's certificate is not the one");
}

#[test]
fn a_block_that_does_not_follow_its_parent_is_found() {
    let fault = fault_after(|chain| {
        chain.resign(8, |block| block.block.header.time.0 += 1_000);
    });
    // The header of block 8 has a new hash, so block 9 is not its child any more.
    assert_fault(&fault, 9, "its parent is");
    let fault = fault_after(|chain| chain.resign(8, |b| b.block.header.round = Round(1)));
    assert_fault(&fault, 8, "proposer");
    let fault = fault_after(|chain| chain.resign(8, |b| b.block.header.time.0 = 1));
    assert_fault(&fault, 8, "not later than its parent's");
}

#[test]
fn a_flipped_byte_is_found_with_its_file_and_offset() {
    let (_keep, dir) = folder();
    Chain::new(BLOCKS).write(&dir, 1);
    let mut files: Vec<_> = fs::read_dir(dir.ledger())
        .unwrap()
        .map(|e| e.unwrap().path())
        .collect();
    files.sort();
    for path in &files {
        let original = fs::read(path).unwrap();
        let mut bytes = original.clone();
        // Flip a bit in the first record. In the last segment other records follow it.
        bytes[300] ^= 0x10;
        fs::write(path, bytes).unwrap();
        let first: u64 = path.file_stem().unwrap().to_str().unwrap().parse().unwrap();
        let report = audit(&dir);
        let fault = report
            .fault
            .unwrap_or_else(|| panic!("{}: no fault", path.display()));
        assert_eq!(fault.height, Some(Height(first)), "{fault}");
        assert_eq!(report.blocks, first - 1, "{fault}");
        assert!(
            fault.reason.contains(&path.display().to_string()),
            "{fault}"
        );
        assert!(fault.reason.contains("at byte 56 (record 0)"), "{fault}");
        fs::write(path, original).unwrap();
    }
    assert_eq!(audit(&dir).fault, None);
}

#[test]
fn execution_starts_from_the_snapshot_before_the_first_block() {
    let (_keep, dir) = folder();
    let chain = Chain::new(BLOCKS);
    chain.write(&dir, 21);
    chain.snapshot(&dir, 10);
    chain.snapshot(&dir, 20);
    let expected = AuditReport {
        blocks: BLOCKS - 20,
        from: Height(21),
        to: Height(BLOCKS),
        executed_from: Some(Height(21)),
        ..AuditReport::default()
    };
    assert_eq!(audit(&dir), expected);
}

#[test]
fn without_that_snapshot_execution_starts_from_the_next_one() {
    let (_keep, dir) = folder();
    let mut chain = Chain::new(BLOCKS);
    chain.snapshot(&dir, 30);
    chain.write(&dir, 21);
    let report = audit(&dir);
    assert_eq!(report.fault, None);
    assert_eq!(
        (report.blocks, report.executed_from),
        (20, Some(Height(31)))
    );
    let unchecked = report.unchecked.join("; ");
    assert!(
        unchecked.contains("10 blocks were not executed"),
        "{unchecked}"
    );
    assert_eq!(report.missing_evidence, None);
    // State roots are checked from there on.
    chain.resign(35, |b| b.block.header.state_root = StateRoot([3; 32]));
    let (_keep, dir) = folder();
    chain.snapshot(&dir, 30);
    chain.write(&dir, 21);
    let fault = audit(&dir).fault.unwrap();
    assert_fault(&fault, 35, "state root");
}

#[test]
fn without_any_snapshot_everything_but_execution_is_checked() {
    let (_keep, dir) = folder();
    let chain = Chain::new(BLOCKS);
    chain.write(&dir, 21);
    let report = audit(&dir);
    assert_eq!((report.fault, report.executed_from), (None, None));
    assert_eq!(report.unchecked.len(), 2, "{:?}", report.unchecked);
    assert_eq!(
        report.missing_evidence,
        Some(MissingEvidence::UnusableSnapshot)
    );
    type Damage = fn(&mut Chain);
    let cases: [(&str, Damage); 4] = [
        ("signature", |c| {
            c.block(25).block.transactions[0].signature.0[0] ^= 1
        }),
        ("2 of 4", |c| c.block(25).certificate.signatures.truncate(2)),
        ("outcomes for", |c| c.block(25).outcomes.truncate(1)),
        ("proposer", |c| {
            c.resign(25, |b| b.block.header.round = Round(1))
        }),
    ];
    for (about, damage) in cases {
        let (_keep, dir) = folder();
        let mut chain = Chain::new(BLOCKS);
        damage(&mut chain);
        chain.write(&dir, 21);
        assert_fault(&audit(&dir).fault.unwrap(), 25, about);
    }
}

#[test]
fn a_damaged_or_foreign_snapshot_is_not_used() {
    let (_keep, dir) = folder();
    let chain = Chain::new(BLOCKS);
    chain.write(&dir, 21);
    chain.snapshot(&dir, 20);
    for entry in fs::read_dir(dir.snapshots().join("chunks")).unwrap() {
        let path = entry.unwrap().path();
        let mut bytes = fs::read(&path).unwrap();
        let middle = bytes.len() / 2;
        bytes[middle] ^= 1;
        fs::write(&path, bytes).unwrap();
    }
    let report = audit(&dir);
    assert_eq!((report.fault, report.executed_from), (None, None));
    let unchecked = report.unchecked.join("; ");
    assert!(
        unchecked.contains("the snapshot at height 20 was not used"),
        "{unchecked}"
    );
    assert!(unchecked.contains("checksum"), "{unchecked}");
    assert_eq!(
        report.missing_evidence,
        Some(MissingEvidence::UnusableSnapshot)
    );

    let (_keep, other_dir) = folder();
    let mut other = Chain::new(BLOCKS);
    other.genesis.chain_name = "another".into();
    other.write(&other_dir, 21);
    other.snapshot(&other_dir, 20);
    let report = audit(&other_dir);
    let fault = report.fault.unwrap();
    assert_fault(&fault, 21, "it belongs to chain");
}
