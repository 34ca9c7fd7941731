//! Snapshots for tests, created without a node.

use ledger::{
    block::Header,
    genesis::{Generated, Genesis},
    state::{State, tree::Subtree},
    test_chain::{self, alice, certified, genesis, keys},
};
use snapshot::{archive::ArchiveWriter, chunk, manifest::Manifest};
use std::{fs::File, path::Path};

/// A snapshot of a chain with one validator.
pub struct Snapshot {
    pub genesis: Genesis,
    pub manifest: Manifest,
    pub chunks: Vec<Subtree>,
}

impl Snapshot {
    pub fn export(&self, folder: &Path) -> String {
        let path = folder.join("state.tintype");
        let file = File::create(&path).unwrap();
        let mut archive = ArchiveWriter::begin(file, &self.manifest, None).unwrap();
        for (listed, subtree) in self.manifest.chunks().iter().zip(&self.chunks) {
            let bytes = chunk::encode(subtree).unwrap();
            let verified = self.manifest.verify_chunk(listed, &bytes).unwrap();
            archive.put(&verified, &bytes).unwrap();
        }
        archive.finish().unwrap();
        path.into_os_string().into_string().unwrap()
    }
}

/// A snapshot at `height`, split into chunks of at most `cut` bytes, or of the chain's chunk size.
pub fn snapshot(height: u64, cut: Option<u64>) -> Snapshot {
    snapshot_with(None, height, cut)
}

pub fn snapshot_with(generated: Option<Generated>, height: u64, cut: Option<u64>) -> Snapshot {
    let keys = keys(1, 1);
    let accounts = vec![alice(&keys[0], 1_000)];
    let genesis = Genesis {
        generated,
        ..genesis("made-up", &keys, accounts)
    };
    let (state, set) = (
        State::genesis(&genesis).unwrap(),
        genesis.validator_set().unwrap(),
    );
    let header = Header {
        state_root: state.root(),
        ..test_chain::header(genesis.chain_id(), height, &keys)
    };
    let certified = certified(header, &keys);
    let cut = cut.unwrap_or(state.parameters().chunk_bytes_max);
    let (manifest, chunks) = Manifest::of_tree(state.tree(), certified, set, cut).unwrap();
    Snapshot {
        genesis,
        manifest,
        chunks,
    }
}
