//! What a saved copy contains and needs, and the checks before it replaces anything.
//!
//! `contents.json` has the checksum of each file. Copies of releases up to 0.1.7 are missing that
//! file, so their blocks and snapshots are read instead.

use super::{SavedTestnet, data};
use crate::{
    failure::{Exit, Failure, Result},
    testnet::{
        LocalNode, Testnet,
        blocks::{HeldBlocks, header_at, last_block},
        layout::Layout,
    },
};
use ledger::{
    codec,
    genesis::Genesis,
    keys::PublicKey,
    store::{disk::write_atomic, volume},
    units::{Height, Power},
    validators::{Validator, ValidatorSet},
};
use node::config::NodeDir;
use rayon::iter::{IntoParallelRefIterator, ParallelIterator};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use snapshot::store::Inspector;
use std::{
    collections::BTreeMap,
    fs::{self, File},
    io::{self, BufRead, BufReader, ErrorKind},
    path::{Path, PathBuf},
};

const FILE: &str = "contents.json";
const READ_BUFFER_BYTES: usize = 64 << 10;

/// What only a running node knows of the state that is saved.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Participants {
    /// The validators after all approved changes.
    pub validators: ValidatorSet,
    /// `None` if the chain is open.
    pub members: Option<Vec<PublicKey>>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Contents {
    participants: Participants,
    /// The SHA-256 of each file, by its path in the copy. Indexes can be rebuilt, and have none.
    files: BTreeMap<PathBuf, String>,
}

impl Contents {
    /// Lists the files of the copy in `folder`.
    pub(super) fn write(folder: &Path, participants: Participants) -> Result {
        let mut paths = Vec::new();
        for node in nodes_in(folder)? {
            let logs = volume::aside_paths(&node.ledger(), "set-aside");
            for path in data(&node).into_iter().chain(logs) {
                if path != node.index() && path != node.history() {
                    add_files(path, &mut paths)?;
                }
            }
        }
        let entry = |path: &PathBuf| -> Result<_> {
            let sum = checksum(path).map_err(|e| Failure::io("cannot read", path, &e))?;
            Ok((path.strip_prefix(folder).unwrap_or(path).to_owned(), sum))
        };
        let contents = Self {
            participants,
            files: paths.par_iter().map(entry).collect::<Result<_>>()?,
        };
        let text = serde_json::to_vec_pretty(&contents).unwrap_or_default();
        Ok(write_atomic(&folder.join(FILE), &text)?)
    }

    fn read(folder: &Path) -> Result<Option<Self>> {
        let file = folder.join(FILE);
        match fs::read(&file) {
            Err(e) if e.kind() == ErrorKind::NotFound => Ok(None),
            Err(e) => Err(Failure::io("cannot read", &file, &e)),
            Ok(bytes) => serde_json::from_slice(&bytes).map_err(|_| changed(folder, &file)),
        }
    }
}

fn add_files(path: PathBuf, files: &mut Vec<PathBuf>) -> Result {
    if path.is_dir() {
        for name in volume::content(&path)? {
            add_files(path.join(name), files)?;
        }
    } else if path.exists() {
        files.push(path);
    }
    Ok(())
}

fn checksum(path: &Path) -> io::Result<String> {
    let mut file = BufReader::with_capacity(READ_BUFFER_BYTES, File::open(path)?);
    let mut hasher = Sha256::new();
    loop {
        let bytes = file.fill_buf()?;
        if bytes.is_empty() {
            return Ok(hex::encode(hasher.finalize()));
        }
        hasher.update(bytes);
        let length = bytes.len();
        file.consume(length);
    }
}

fn nodes_in(folder: &Path) -> Result<Vec<NodeDir>> {
    let paths = (volume::content(folder)?.into_iter()).map(|name| folder.join(name));
    Ok(paths
        .filter(|path| path.is_dir())
        .map(NodeDir::new)
        .collect())
}

fn changed(original: &Path, file: &Path) -> Failure {
    let message = format!("{} is missing or damaged", file.display());
    Failure::failed("copy_damaged", message).help(format!(
        "load another copy; to load what is left of this one, delete {}",
        original.join(FILE).display()
    ))
}

/// Checks `copy`, which was made of `original` and is about to replace the data of the nodes.
///
/// # Errors
/// `copy_damaged` if a file differs from what was saved, or the saved state cannot be rebuilt.
pub(super) fn check_whole(
    genesis: &Genesis,
    saved: &SavedTestnet,
    (original, copy): (&Path, &Path),
) -> Result {
    if let Some(contents) = Contents::read(original)? {
        let differs = |(path, sum): &(&PathBuf, &String)| {
            !checksum(&copy.join(path)).is_ok_and(|found| found == **sum)
        };
        return match contents.files.par_iter().find_first(differs) {
            Some((path, _)) => Err(changed(original, &original.join(path))),
            None => Ok(()),
        };
    }
    let mut running = saved.running.iter();
    let why = if let Some(name) = running.find(|name| !copy.join(name).is_dir()) {
        format!("the folder of {name} is missing")
    } else if (nodes_in(copy)?.iter()).any(|node| reaches(genesis, node, saved)) {
        return Ok(());
    } else {
        let height = saved.height;
        format!("no node has the snapshot and the blocks that lead to height {height}")
    };
    let message = format!("{} is incomplete: {why}", original.display());
    Err(Failure::failed("copy_damaged", message).help("load another copy"))
}

/// Whether a node with this data can rebuild the saved state without a peer.
fn reaches(genesis: &Genesis, node: &NodeDir, saved: &SavedTestnet) -> bool {
    if saved.height == Height::GENESIS {
        return true;
    }
    let logged = HeldBlocks::of(node).logged;
    let Some(blocks) = logged.iter().find(|range| range.contains(&saved.height)) else {
        return false;
    };
    if header_at(node, saved.height).is_none_or(|last| last.state_root != saved.root) {
        return false;
    }
    if *blocks.start() == Height(1) && genesis.continues.is_none() {
        return true;
    }
    let store = Inspector::new(&node.snapshots());
    let manifests = store.manifests().unwrap_or_default().manifests;
    manifests.into_iter().rev().any(|manifest| {
        let block = manifest.block_claimed();
        block.height.next() >= *blocks.start()
            && (manifest.verify_block(block)).is_ok_and(|manifest| store.load(&manifest).is_ok())
    })
}

/// The validators of the block after the newest one in these folders. `None` if that is unknown.
pub fn next_validators(genesis: &Genesis, nodes: &[NodeDir]) -> Option<ValidatorSet> {
    let first = genesis.validator_set().ok();
    let newest = nodes.iter().filter_map(last_block);
    let Some(last) = newest.max_by_key(|header| header.height) else {
        return first;
    };
    let stored = nodes.iter().filter_map(|node| {
        let bytes = fs::read(node.validators().join(last.next_validators.to_string())).ok()?;
        codec::decode::<ValidatorSet>(&bytes, bytes.len()).ok()
    });
    (first.into_iter().chain(stored)).find(|set| set.hash() == last.next_validators)
}

/// The sets that vote after the copy in `folder` is loaded. `None` if its files do not say.
pub(super) fn voting_sets(genesis: &Genesis, folder: &Path) -> Result<Option<Vec<ValidatorSet>>> {
    let Some(next) = next_validators(genesis, &nodes_in(folder)?) else {
        return Ok(None);
    };
    let later = Contents::read(folder).ok().flatten();
    let later = later.map(|contents| contents.participants.validators);
    Ok(Some([next].into_iter().chain(later).collect()))
}

/// # Errors
/// `no_quorum` if the nodes of the testnet could make no block with the copy in `folder`.
pub(super) fn check_quorum(testnet: &Testnet, folder: &Path) -> Result {
    let shown = folder.display();
    let sets = voting_sets(&testnet.genesis()?, folder)?.ok_or_else(|| {
        let message = format!("{shown} is incomplete: its validator set is missing");
        Failure::failed("copy_damaged", message).help("load another copy")
    })?;
    let admitted = Contents::read(folder)?.and_then(|contents| contents.participants.members);
    let layout = Layout::of(testnet)?;
    // The approval that admits a new sentry would need the vote of the validator behind it.
    let is_linked = |member: &LocalNode| match (layout.sentry_of(&member.name), &admitted) {
        (Some(sentry), Some(admitted)) => {
            (testnet.node_dir(sentry).key()).is_ok_and(|key| admitted.contains(&key.public_key()))
        }
        _ => true,
    };
    // A validator that has lost its write-ahead log waits for blocks of the others.
    let may_vote = |member: &LocalNode| {
        let copy = NodeDir::new(folder.join(&member.name));
        !copy.path().exists() || volume::content(&copy.wal()).is_ok_and(|files| !files.is_empty())
    };
    let mut voters = testnet.nodes()?;
    voters.retain(may_vote);
    let all_keys = own_keys(&voters);
    voters.retain(is_linked);
    let keys = own_keys(&voters);
    for set in sets {
        let needs_no_peer =
            |one: &Validator| all_keys.contains(&one.public_key) && set.is_quorum(one.power);
        let (present, absent): (Vec<&Validator>, Vec<&Validator>) =
            set.iter().partition(|one| keys.contains(&one.public_key));
        if set.iter().any(needs_no_peer)
            || set.is_quorum(Power(present.iter().map(|one| one.power.0).sum()))
        {
            continue;
        }
        let absent = Vec::from_iter(absent.iter().map(|one| one.address.to_bech32()));
        let message = format!(
            "the chain in {shown} would stall, because the key, the sentry or the write-ahead log \
             of these validators is missing: {}",
            absent.join(", ")
        );
        return Err(Failure::new(Exit::Refused, "no_quorum", message)
            .help("put the folders of these nodes back, or load another copy"));
    }
    Ok(())
}

/// The keys with which these nodes vote. A signer's key is left out: its guard does not go back.
pub fn own_keys(nodes: &[LocalNode]) -> Vec<PublicKey> {
    let own = |node: &LocalNode| {
        let key = node.dir.key().ok()?.public_key();
        (node.dir.validator_key().ok()? == key).then_some(key)
    };
    nodes.iter().filter_map(own).collect()
}
