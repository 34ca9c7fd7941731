//! An archive restores the state that was written to it, or reports what is wrong and where.

use super::*;
use crate::{
    chunk::{self, ChunkError, ChunkId},
    fixtures::{CHAIN, certified_by, set, tree},
    manifest::{Manifest, ManifestError, UntrustedManifest},
};
use ledger::{
    hash::BlockHash,
    light::{Checkpoint, LightError},
    state::tree::{Subtree, Tree},
    test_chain::{keys, validator_set},
    units::Height,
};
use std::fs::File;

const CUT: u64 = crate::fixtures::CUT;

fn by_genesis(claimed: UntrustedManifest) -> Result<Manifest, ManifestError> {
    claimed.verify(&CHAIN, &set())
}

fn archive(tree: &Tree) -> (Manifest, Vec<u8>) {
    let certified = certified_by(tree, 7, &keys(1, 4));
    let (manifest, subtrees) = Manifest::of_tree(tree, certified, set(), CUT).unwrap();
    let mut writer = ArchiveWriter::begin(Vec::new(), &manifest, None).unwrap();
    for (chunk, subtree) in manifest.chunks().iter().zip(subtrees) {
        let bytes = chunk::encode(&subtree).unwrap();
        let verified = manifest.verify_chunk(chunk, &bytes).unwrap();
        writer.put(&verified, &bytes).unwrap();
    }
    let (file, bytes) = writer.finish().unwrap();
    assert_eq!(file.len() as u64, bytes);
    (manifest, file)
}

fn read(file: &[u8]) -> Result<Tree, ArchiveError> {
    let archive = UnverifiedArchive::open(file)?.verify_by(by_genesis)?;
    let chunks: Result<Vec<Subtree>, _> = archive
        .map(|chunk| chunk.map(|c| c.chunk.into_subtree()))
        .collect();
    Ok(Tree::join(&chunks?).unwrap())
}

#[test]
fn a_state_of_any_size_is_read_as_it_was_written() {
    for count in [0, 1, 10, 2_000] {
        let tree = tree(count, 1);
        let (_, file) = archive(&tree);
        assert!(
            read(&file).unwrap().iter().eq(tree.iter()),
            "{count} entries"
        );
    }
}

#[test]
fn a_changed_byte_is_reported_with_its_position() {
    let tree = tree(60, 1);
    let (manifest, good) = archive(&tree);
    let chunks_begin = HEAD_BYTES + manifest.encode().len();
    for at in 0..good.len() {
        let mut bad = good.clone();
        bad[at] ^= 0x20;
        match read(&bad) {
            // Some bits mean nothing to zstd, and two chunk sizes may cut a small state into the same chunks.
            Ok(read) => assert_eq!(read.root(), tree.root(), "byte {at}"),
            Err(ArchiveError::NotAnArchive) => assert!(at < 16, "byte {at}"),
            Err(ArchiveError::Format(_)) => assert_eq!(at, 16),
            Err(ArchiveError::TruncatedManifest { .. } | ArchiveError::ManifestLength(_)) => {
                assert!((17..21).contains(&at), "byte {at}");
            }
            Err(ArchiveError::Manifest(_)) => assert!(at < chunks_begin, "byte {at}"),
            Err(ArchiveError::Chunk { offset, error, .. }) => match *error {
                ChunkError::NotAsListed { .. } => assert!(at < chunks_begin, "byte {at}"),
                _ => assert!(offset <= at as u64 + 4, "byte {at}: chunk at {offset}"),
            },
            Err(ArchiveError::Truncated { .. } | ArchiveError::Trailing(_)) => {
                assert!(at >= chunks_begin, "byte {at}");
            }
            Err(error) => panic!("byte {at}: {error}"),
        }
    }
}

#[test]
fn truncated_archives_and_trailing_bytes_are_rejected() {
    let (manifest, good) = archive(&tree(60, 1));
    let chunks_begin = HEAD_BYTES + manifest.encode().len();
    for len in 0..good.len() {
        let error = read(&good[..len]).unwrap_err();
        match &error {
            ArchiveError::NotAnArchive => assert!(len < 16),
            ArchiveError::TruncatedManifest { offset } => assert_eq!(*offset, len as u64),
            ArchiveError::Truncated { offset, .. } => assert_eq!(*offset, len as u64),
            other => panic!("{len} bytes: {other}"),
        }
        assert_eq!(
            len >= chunks_begin,
            matches!(error, ArchiveError::Truncated { .. }),
            "{len}"
        );
    }
    // The message counts chunks from 1, so the last chunk is "N of N".
    let count = manifest.chunks().len();
    let last = read(&good[..good.len() - 1]).unwrap_err().to_string();
    assert!(
        last.contains(&format!("chunk {count} of {count}")),
        "{last}"
    );
    let longer = [&good[..], &[0]].concat();
    let error = read(&longer).unwrap_err();
    assert!(
        matches!(error, ArchiveError::Trailing(at) if at == good.len() as u64),
        "{error}"
    );
}

#[test]
fn it_is_verified_from_validators_or_from_the_hash_of_its_block() {
    let tree = tree(60, 1);
    let untrusted = keys(100, 4);
    let certified = certified_by(&tree, 7, &untrusted);
    let (manifest, _) =
        Manifest::of_tree(&tree, certified, validator_set(&untrusted), CUT).unwrap();
    let writer = ArchiveWriter::begin(Vec::new(), &manifest, None).unwrap();
    let (file, _) = writer.finish().unwrap();
    let open = || UnverifiedArchive::open(&file[..]).unwrap();
    let error = open().verify_by(by_genesis).unwrap_err();
    assert!(matches!(error, ArchiveError::Manifest(_)), "{error}");
    let by_block = |hash| {
        let height = Height(7);
        move |m: UntrustedManifest| m.verify_block(Checkpoint { height, hash })
    };
    assert!(open().verify_by(by_block(manifest.block())).is_ok());
    let error = open().verify_by(by_block(BlockHash([9; 32]))).unwrap_err();
    let other = matches!(
        error,
        ArchiveError::Manifest(ManifestError::Light(LightError::OtherBlock { .. }))
    );
    assert!(other, "{error}");
}

#[test]
fn single_chunks_of_a_file_can_be_read() {
    let tree = tree(600, 1);
    let (manifest, bytes) = archive(&tree);
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("a.tintype");
    let open = |bytes: &[u8]| {
        std::fs::write(&path, bytes).unwrap();
        let archive = UnverifiedArchive::open(File::open(&path).unwrap()).unwrap();
        ArchiveFile::index(archive.verify_by(by_genesis).unwrap())
    };
    let file = open(&bytes).unwrap();
    for chunk in manifest.chunks().iter().rev() {
        assert_eq!(file.load_chunk(chunk).unwrap().id(), ChunkId(chunk.hash));
    }
    let cut = open(&bytes[..bytes.len() - 1]).unwrap_err();
    assert!(matches!(cut, ArchiveError::Truncated { .. }), "{cut}");
    let longer = open(&[&bytes[..], &[0]].concat()).unwrap_err();
    assert!(matches!(longer, ArchiveError::Trailing(_)), "{longer}");
}
