//! Reads what is left in a node's folder. It needs no key, takes no lock, and repairs nothing.

use super::{
    CandidateState, Sources,
    open_votes::WalFindings,
    signs::BlockSign,
    unreadable::{IntactWal, LostEnd, LostPart},
};
use crate::{RecoveryOptions, error::store_error, trust::read_genesis};
use client::Result;
use ledger::{
    codec,
    hash::{ChainId, Hash},
    state::legacy::decode_block,
    store::{LogRemains, disk::names, volume},
    transaction::verify_batch,
    units::Height,
    validators::ValidatorSet,
};
use node_folder::{
    accepted_file::{salvage_accepted, still_waiting},
    approvals_file,
    config::NodeDir,
    earlier_logs,
    past::Past,
    pictured_file::read_pictured,
    versions,
};
use snapshot::store::{Inspector, StoreError};
use std::{
    fs, io,
    path::{Path, PathBuf},
};

/// A node votes on the next block, and on one more while it still writes that.
const VOTES_AHEAD_MAX: u64 = 2;

/// The folder itself if it is a node's, or else the nodes in it.
pub fn nodes_in(path: &Path) -> Result<Vec<NodeDir>> {
    let is_node = |dir: &NodeDir| {
        let has_data = [dir.ledger(), dir.snapshots(), dir.wal()]
            .iter()
            .any(|data| data.is_dir());
        dir.config_file().is_file()
            || (has_data && !NodeDir::new(dir.ledger()).config_file().exists())
    };
    if is_node(&NodeDir::new(path)) {
        return Ok(vec![NodeDir::new(path)]);
    }
    let mut names = names(path).map_err(store_error)?;
    names.retain(|name| !volume::is_foreign(name));
    let nodes = names.iter().map(|name| NodeDir::new(path.join(name)));
    Ok(nodes.filter(is_node).collect())
}

/// Why `folder` is empty, if the reason may be a volume that is not mounted.
fn missing_volume(dir: &NodeDir, folder: &Path) -> Option<String> {
    let is_prepared = folder.is_symlink() || folder.exists();
    let is_empty = volume::content(folder).is_ok_and(|names| names.is_empty());
    let error = dir.check_volumes().err()?;
    (is_prepared && is_empty).then(|| error.to_string())
}

/// A node that follows only some spaces never has a block log.
fn keeps_blocks(dir: &NodeDir) -> bool {
    !dir.config()
        .is_ok_and(|config| !config.sync.spaces.is_empty())
}

/// The logs beside a node's own, which ends at `last`, that may have the only copy of a block.
///
/// A damaged log has intact blocks around the damage, and an earlier log those from before a jump.
/// A log that a resync has replaced counts only until the node has caught up with it. None counts
/// that `testnet load` may have abandoned.
fn logs_set_aside(
    dir: &NodeDir,
    last: Height,
    chain: ChainId,
    unreadable: &mut Vec<String>,
) -> Vec<(PathBuf, LogRemains)> {
    let loaded_at = dir.load_mark(chain).ok().flatten().map(|mark| mark.time);
    let is_of_other_branch = |log: &LogRemains| {
        (log.first().unwrap_or_default().0..=log.last().unwrap_or_default().0)
            .rev()
            .find_map(|height| decode_block(&log.read(Height(height)).ok()??).ok())
            .map(|newest| newest.block.header)
            .is_some_and(|newest| newest.chain != chain || Some(newest.time) < loaded_at)
    };
    let mut open = |word| {
        let mut logs = Vec::new();
        for path in volume::aside_paths(&dir.ledger(), word) {
            match LogRemains::open(&path) {
                Ok(log) => logs.push((path, log)),
                Err(error) => unreadable.push(error.to_string()),
            }
        }
        logs.into_iter()
    };
    let has_later_block = |log: &LogRemains| log.last() >= log.first().max(Some(last.next()));
    let replaced = open("set-aside")
        .filter(|(path, log)| earlier_logs::is_marked(path) || has_later_block(log));
    let all = open("damaged").chain(replaced);
    all.filter(|(_, log)| !is_of_other_branch(log)).collect()
}

impl Sources {
    /// [`nodes_in`] cannot recognise a testnet's node whose folder this user may not enter.
    pub(super) fn note_unreadable_nodes(&mut self, path: &Path, found: &[NodeDir]) {
        let testnet = NodeDir::new(path);
        if found.contains(&testnet) || !testnet.genesis_file().exists() {
            return;
        }
        for name in volume::content(path).unwrap_or_default() {
            let dir = NodeDir::new(path.join(&name));
            if name != "keys"
                && dir.path().is_dir()
                && let Err(error) = dir.config_file().try_exists()
            {
                self.add_damage(dir.path(), &error);
            }
        }
    }

    pub(super) fn add_node(&mut self, dir: &NodeDir, options: &RecoveryOptions) -> Result {
        let name = dir.path().display().to_string();
        versions::check_files(dir).map_err(store_error)?;
        self.follows_chain = true;
        self.add_snapshots(dir, &name, options)?;
        let chain = match (read_genesis(&dir.genesis_file()), &self.chain) {
            (Ok(genesis), _) => {
                self.check_chain(&name, genesis.chain)?;
                self.blocks
                    .validators
                    .extend(genesis.content.validator_set().map(|set| (set.hash(), set)));
                self.genesis.insert(genesis).chain
            }
            (Err(failure), Some((chain, _))) => {
                self.warnings.push(failure.message);
                *chain
            }
            (Err(failure), None) => {
                return Err(
                    failure.help("copy genesis.json from another node, or name that node first")
                );
            }
        };
        // Before the blocks, because a running node moves transactions from here to there.
        self.add_accepted(dir, &chain, options.to_height.unwrap_or(Height(u64::MAX)));
        self.add_validator_sets(&dir.validators());
        for (height, block) in dir.kept_headers() {
            self.headers.entry(height).or_insert(block);
        }
        self.add_blocks(dir, &name, &chain, options);
        Ok(())
    }

    pub(super) fn add_sign(&mut self, sign: Option<BlockSign>) {
        // A walk reads the blocks that there are, and starts no chain from the last one.
        if let Some(sign) = sign.filter(|_| self.oldest_from.is_none()) {
            self.reached = self.reached.max(sign.height);
            self.sign = self.sign.take().max(Some(sign));
        }
    }

    /// Snapshots and executed blocks stand in for a set that cannot be read.
    fn add_validator_sets(&mut self, folder: &Path) {
        let files = volume::content(folder).unwrap_or_else(|error| {
            self.warnings.push(error.to_string());
            Vec::new()
        });
        let decode = |bytes: Vec<u8>| {
            codec::decode::<ValidatorSet>(&bytes, usize::MAX).map_err(io::Error::other)
        };
        for file in files.iter().filter(|name| name.parse::<Hash>().is_ok()) {
            let path = folder.join(file);
            match fs::read(&path).and_then(decode) {
                Ok(set) => drop(self.blocks.validators.insert(set.hash(), set)),
                Err(error) => self.warnings.push(format!("{}: {error}", path.display())),
            }
        }
    }

    fn add_snapshots(&mut self, dir: &NodeDir, name: &str, options: &RecoveryOptions) -> Result {
        let inspector = Inspector::new(&dir.snapshots());
        let mut skip = |error: StoreError| {
            self.warnings.push(error.to_string());
            Default::default()
        };
        let stored = inspector.manifests().unwrap_or_else(&mut skip);
        let partial = inspector.partial_manifests().unwrap_or_else(skip);
        self.warnings.extend(stored.unreadable);
        // A node that follows only some spaces has no whole state, but knows how far the chain was.
        self.reached = partial
            .manifests
            .iter()
            .map(|m| m.height_claimed())
            .fold(self.reached, Height::max);
        for claimed in stored.manifests {
            let block = claimed.block_claimed();
            match claimed.verify_block(block) {
                Ok(manifest) => {
                    let state = CandidateState::InFolder(inspector.clone());
                    self.add_snapshot(name.to_owned(), manifest, state, options)?;
                }
                Err(error) => self.warnings.push(format!(
                    "the snapshot of height {} in {name}: {error}",
                    block.height
                )),
            }
        }
        Ok(())
    }

    /// Adds the transactions that the node had before the block after `last`.
    fn add_accepted(&mut self, dir: &NodeDir, chain: &ChainId, last: Height) {
        let (records, is_damaged) =
            salvage_accepted(&self.read_if_there(&dir.accepted()).unwrap_or_default());
        let claims = still_waiting(records, last)
            .into_iter()
            .map(|(_, claim)| claim);
        let verified = verify_batch(claims.collect(), chain);
        if is_damaged || verified.iter().any(|transaction| transaction.is_err()) {
            self.completeness.damage.push(format!(
                "some transactions in {} are damaged",
                dir.accepted().display()
            ));
        }
        match dir.has_accepted_in_order() {
            true => self.add_in_order(verified.into_iter().flatten().collect()),
            false => self.add_waiting(verified.into_iter().flatten()),
        }
        let (pictured, read) = read_pictured(&dir.pictured(), chain);
        if let Err(error) = read {
            self.add_damage(&dir.pictured(), &error);
        }
        let early = pictured.into_iter().filter(|(at, _)| *at.start() <= last);
        self.add_waiting(early.map(|(_, transaction)| transaction));
        match self
            .read_if_there(&dir.approvals())
            .map(|bytes| approvals_file::decode(&bytes, chain))
        {
            Some(Ok(pool)) => {
                for approval in pool.iter() {
                    self.upgrade_approvals.insert(approval.clone());
                }
            }
            Some(Err(error)) => self
                .warnings
                .push(format!("{}: {error}", dir.approvals().display())),
            None => {}
        }
    }

    /// Reads a file of which no other node has a copy.
    fn read_if_there(&mut self, path: &Path) -> Option<Vec<u8>> {
        let read = fs::read(path);
        if let Err(error) = &read
            && error.kind() != io::ErrorKind::NotFound
        {
            self.add_damage(path, error);
        }
        read.ok()
    }

    /// Reads the node's write-ahead log. Its block log ends at `last`, and
    /// `is_certain` says that no later block of that log can be lost.
    fn add_votes(
        &mut self,
        dir: &NodeDir,
        chain: &ChainId,
        last: Height,
        is_certain: bool,
    ) -> WalFindings {
        let found = self.votes.read(&dir.wal(), last, chain);
        let owner = dir.recorded_signer().map(|key| key.address());
        let reached = last.max(found.voted.unwrap_or_default());
        if let Some(fault) = found
            .fault
            .clone()
            .or_else(|| missing_volume(dir, &dir.wal()))
        {
            let by_log = is_certain.then(|| reached.after(VOTES_AHEAD_MAX));
            self.unreadable.ends.push(LostEnd {
                part: LostPart::Votes,
                why: format!("cannot read all of {}: {fault}", dir.wal().display()),
                owner,
                lost_up_to: found.lost_up_to.or(by_log),
            });
        } else if let Some(owner) = owner.filter(|_| found.exists) {
            self.unreadable
                .intact_wals
                .push(IntactWal { owner, reached });
        } else if is_certain && owner.is_some() {
            self.unreadable.ends.push(LostEnd {
                part: LostPart::RemovedVotes,
                why: format!("{} contains no votes", dir.wal().display()),
                owner,
                lost_up_to: Some(reached.after(VOTES_AHEAD_MAX)),
            });
        }
        found
    }

    fn add_damage(&mut self, path: &Path, error: &dyn std::fmt::Display) {
        let damage = format!("{}: {error}", path.display());
        self.completeness.damage.push(damage);
    }

    fn add_blocks(
        &mut self,
        dir: &NodeDir,
        name: &str,
        chain: &ChainId,
        options: &RecoveryOptions,
    ) {
        match Past::open(&dir.past()) {
            Ok(Some(past)) => self.blocks.add_past(name, past),
            Ok(None) => {}
            Err(error) => {
                let why = format!("{}: {error}", dir.past().display());
                self.unreadable.histories.push(why);
            }
        }
        // Before the blocks, because a running node adds to both.
        let stored = self
            .oldest_from
            .is_none()
            .then(|| BlockSign::of_stored(dir));
        let stored = stored.flatten();
        let had = stored.as_ref().map(|sign| sign.height);
        self.add_sign(stored.max(BlockSign::of_verified(dir, *chain)));
        let ledger = dir.ledger();
        let mut last = Height::GENESIS;
        let mut damage = missing_volume(dir, &ledger);
        self.unreadable.histories.extend(damage.clone());
        match (ledger.is_dir() && damage.is_none()).then(|| LogRemains::open(&ledger)) {
            Some(Ok(mut log)) => {
                last = log.last().unwrap_or_default();
                damage = log.damaged_end.take().map(|error| error.to_string());
                self.blocks.add_log(name, *chain, log);
            }
            Some(Err(error)) => {
                damage = Some(error.to_string());
                self.unreadable.histories.extend(damage.clone());
            }
            None => {}
        }
        let aside = logs_set_aside(dir, last, *chain, &mut self.unreadable.histories);
        let is_empty = last == Height::GENESIS && aside.is_empty() && keeps_blocks(dir);
        for (path, log) in aside {
            self.reached = self.reached.max(log.last().unwrap_or_default());
            self.blocks.add_log(&path.to_string_lossy(), *chain, log);
        }
        // The write-ahead log shows how far the node was, also if its block log no longer does.
        let is_certain = last > Height::GENESIS && damage.is_none();
        let intact_wals = self.unreadable.intact_wals.len();
        let votes = self.add_votes(dir, chain, last, is_certain);
        self.reached = self
            .reached
            .max(last)
            .max(votes.voted.and_then(Height::previous).unwrap_or_default());
        if options.to_height.is_none() {
            for proposed in self.votes.proposed_transactions() {
                self.add_in_order(proposed);
            }
        }
        // Only a node that has never started has a write-ahead log, and neither blocks nor an index.
        if is_empty && (!votes.exists || had.is_some() || volume::is_used(&dir.index())) {
            let why =
                damage.get_or_insert_with(|| format!("{} contains no blocks", ledger.display()));
            if had.is_some() && !self.unreadable.histories.contains(why) {
                self.unreadable.histories.push(why.clone());
            }
        }
        let Some(why) = damage else {
            return;
        };
        if votes.voted <= Some(last) || votes.voted < had {
            // Only another copy of the node can stand in: these votes end too early.
            self.unreadable.intact_wals.truncate(intact_wals);
            self.unreadable.ends.push(LostEnd {
                part: LostPart::Blocks,
                why,
                owner: dir.recorded_signer().map(|key| key.address()),
                lost_up_to: None,
            });
        } else if !self.unreadable.histories.contains(&why) {
            self.warnings.push(why);
        }
    }
}
