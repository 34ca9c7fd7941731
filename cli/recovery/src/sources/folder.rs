//! Reads what is left in a node's folder. It needs no key, takes no lock, and repairs nothing.

use super::{CandidateState, Sources};
use crate::{
    RecoveryOptions,
    error::{io_error, store_error},
    trust::read_genesis,
};
use client::{Error, Result};
use ledger::{
    codec,
    hash::ChainId,
    state::legacy::decode_block,
    store::{LogRemains, disk::names, volume},
    transaction::verify_batch,
    units::Height,
    validators::ValidatorSet,
};
use node::{
    config::NodeDir,
    past::Past,
    runtime::{decode_approvals, read_pictured, salvage_accepted, still_waiting},
    versions,
};
use snapshot::store::Inspector;
use std::{
    fs, io,
    path::{Path, PathBuf},
};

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
    names.retain(|name| !name.starts_with('.'));
    let nodes = names.iter().map(|name| NodeDir::new(path.join(name)));
    Ok(nodes.filter(is_node).collect())
}

fn read_if_there(path: &Path) -> Result<Option<Vec<u8>>> {
    match fs::read(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        read => read
            .map(Some)
            .map_err(|error| io_error("cannot read", path, &error)),
    }
}

/// The logs beside a node's own, which ends at `last`, that may have the only copy of a block.
///
/// A damaged log has intact blocks around the damage. A log that a resync has replaced counts only
/// until the node has caught up with it. None counts that `testnet load` may have abandoned.
fn logs_set_aside(dir: &NodeDir, last: Height, chain: ChainId) -> Vec<(PathBuf, LogRemains)> {
    let loaded_at = dir.load_mark(chain).ok().flatten().map(|mark| mark.time);
    let is_of_other_branch = |log: &LogRemains| {
        (log.first().unwrap_or_default().0..=log.last().unwrap_or_default().0)
            .rev()
            .find_map(|height| decode_block(&log.read(Height(height)).ok()??).ok())
            .map(|newest| newest.block.header)
            .is_some_and(|newest| newest.chain != chain || Some(newest.time) < loaded_at)
    };
    let open = |word| {
        let paths = volume::aside_paths(&dir.ledger(), word).into_iter();
        paths.filter_map(|path| LogRemains::open(&path).ok().map(|log| (path, log)))
    };
    let has_later_block = |log: &LogRemains| log.last() >= log.first().max(Some(last.next()));
    let replaced = open("set-aside").filter(|(_, log)| has_later_block(log));
    let all = open("damaged").chain(replaced);
    all.filter(|(_, log)| !is_of_other_branch(log)).collect()
}

impl Sources {
    pub(super) fn add_node(&mut self, dir: &NodeDir, options: &RecoveryOptions) -> Result {
        let name = dir.path().display().to_string();
        versions::check_files(dir).map_err(store_error)?;
        if dir.process().is_some() {
            self.warnings.push(format!(
                "the node of {name} is still running, so the old chain may go on"
            ));
        }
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
        self.add_accepted(dir, &chain, options.to_height.unwrap_or(Height(u64::MAX)))?;
        if dir.validators().is_dir() {
            for file in names(&dir.validators()).map_err(store_error)? {
                let path = dir.validators().join(file);
                if path.is_dir() {
                    continue;
                }
                match codec::decode::<ValidatorSet>(
                    &read_if_there(&path)?.unwrap_or_default(),
                    usize::MAX,
                ) {
                    Ok(set) => drop(self.blocks.validators.insert(set.hash(), set)),
                    Err(error) => self.warnings.push(format!("{}: {error}", path.display())),
                }
            }
        }
        for (height, block) in dir.kept_headers() {
            self.headers.entry(height).or_insert(block);
        }
        self.add_blocks(dir, &name, &chain, options);
        Ok(())
    }

    fn add_snapshots(&mut self, dir: &NodeDir, name: &str, options: &RecoveryOptions) -> Result {
        let inspector = Inspector::new(&dir.snapshots());
        let failed = |error: snapshot::store::StoreError| Error::failed("io", error.to_string());
        let stored = inspector.manifests().map_err(failed)?;
        self.warnings.extend(stored.unreadable);
        let partial = inspector.partial_manifests().map_err(failed)?;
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
    fn add_accepted(&mut self, dir: &NodeDir, chain: &ChainId, last: Height) -> Result {
        let (records, is_damaged) =
            salvage_accepted(&read_if_there(&dir.accepted())?.unwrap_or_default());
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
        match read_if_there(&dir.approvals())?.map(|bytes| decode_approvals(&bytes, chain)) {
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
        Ok(())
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
            Err(error) => self.add_damage(&dir.past(), &error),
        }
        let ledger = dir.ledger();
        let (last, damage) = match ledger.is_dir().then(|| LogRemains::open(&ledger)) {
            Some(Ok(mut log)) => {
                let found = (log.last().unwrap_or_default(), log.damaged_end.take());
                self.blocks.add_log(name, *chain, log);
                found
            }
            opened => (Height::GENESIS, opened.and_then(|opened| opened.err())),
        };
        for (path, log) in logs_set_aside(dir, last, *chain) {
            self.reached = self.reached.max(log.last().unwrap_or_default());
            self.blocks.add_log(&path.to_string_lossy(), *chain, log);
        }
        // The write-ahead log shows how far the node was, also if its block log no longer does.
        let voted = self
            .votes
            .read(&dir.wal(), last, chain)
            .unwrap_or_else(|error| {
                self.warnings.push(format!(
                    "cannot read the write-ahead log of {name}: {error}"
                ));
                None
            });
        self.reached = self
            .reached
            .max(last)
            .max(voted.and_then(Height::previous).unwrap_or_default());
        if options.to_height.is_none() {
            for proposed in self.votes.proposed_transactions() {
                self.add_in_order(proposed);
            }
        }
        self.left_out.has_unknown_end |= damage.is_some() && voted <= Some(last);
        match (
            damage,
            voted.filter(|height| *height > last).or(options.to_height),
        ) {
            (Some(error), None) => self
                .completeness
                .damage
                .push(format!("{name} may have had more blocks: {error}")),
            (damage, _) => self.warnings.extend(damage.map(|error| error.to_string())),
        }
    }
}
