//! Turns a testnet or a node's folder of protocol 2 into one of a successor chain, in place.
//!
//! The new data is built in a staging folder, whose name says how far the migration is:
//!
//! | name | what happens | after an interruption |
//! |---|---|---|
//! | [`BUILDING`] | the new data is written | it is written again |
//! | [`BUILT`] | the old data moves to [`ORIGINALS`] | the rest moves |
//! | [`INSTALLING`] | the new data moves into place, the genesis last | the rest moves |

use super::{
    now,
    staging::make_dir,
    successor::{WORKSPACE, install},
};
use crate::{
    failure::{Failure, Result},
    files::write_public,
    output::observer::NOTES,
    testnet::{
        ORIGINALS, Testnet,
        copy::{copy, sync_tree},
        lock::{TestnetLock, lock_testnet},
    },
};
use ledger::{
    genesis::{Genesis, GenesisAccount, GenesisValidator},
    keys::SecretKey,
    store::{DirLock, StoreError, Wal, disk, volume},
    units::Amount,
};
use node::config::NodeDir;
use recovery::{
    files::workspace::Workspace,
    restore::{
        replaced,
        replay::Recovery,
        report::{REPORT_FILE, RestoreReport},
    },
    trust::read_genesis,
};
use std::path::{Path, PathBuf};

const BUILDING: &str = ".migration-building";
const BUILT: &str = ".migration-built";
const INSTALLING: &str = ".migration-installing";
const GENESIS: &str = "genesis.json";
/// What a node of the old chain has stored. Everything else in its folder stays where it is.
const OLD_DATA: [&str; 6] = [
    "ledger",
    "wal",
    "index",
    "snapshots",
    "validators",
    "evidence",
];

pub struct Migration {
    dir: PathBuf,
    /// The names of the nodes' folders. The name is empty if `dir` itself is one.
    nodes: Vec<String>,
}

impl Migration {
    pub fn of(dir: &Path) -> Result<Self> {
        let nodes = match NodeDir::new(dir).config_file().is_file() {
            true => vec![String::new()],
            false => Testnet::open(dir)?
                .nodes()?
                .into_iter()
                .map(|node| node.name)
                .collect(),
        };
        Ok(Self {
            dir: dir.to_owned(),
            nodes,
        })
    }

    fn node(&self, name: &str) -> NodeDir {
        NodeDir::new(self.dir.join(name))
    }

    /// Keeps nodes and other commands out while the locks live.
    pub fn lock(&self) -> Result<(TestnetLock, Vec<DirLock>)> {
        let folder = lock_testnet(&Testnet::at(&self.dir))?;
        let locks = self
            .nodes
            .iter()
            .map(|name| DirLock::acquire(self.node(name).path()));
        locks
            .collect::<std::result::Result<_, _>>()
            .map(|nodes| (folder, nodes))
            .map_err(|error| match error {
                StoreError::Locked { path } => Failure::failed(
                    "node_running",
                    format!("the node in {} is running", path.display()),
                )
                .help("stop all nodes of the old chain first"),
                error => error.into(),
            })
    }

    /// The report of an earlier run, if that has built the new data.
    ///
    /// # Errors
    /// `not_needed` if the folder never was of protocol 2.
    pub fn earlier_report(&self) -> Result<Option<PathBuf>> {
        let is_legacy = read_genesis(&self.dir.join(GENESIS))?.is_legacy;
        let has_originals = self.dir.join(ORIGINALS).exists();
        let mut reports = [BUILT, INSTALLING, ""]
            .into_iter()
            .map(|stage| self.dir.join(stage).join(REPORT_FILE));
        let is_under_way = [BUILT, INSTALLING]
            .iter()
            .any(|stage| self.dir.join(stage).exists());
        let shown = self.dir.display();
        match reports.find(|report| report.exists()) {
            Some(report) if is_under_way || (has_originals && !is_legacy) => Ok(Some(report)),
            _ if !is_legacy => Err(Failure::failed(
                "not_needed",
                format!("{shown} needs no migration"),
            )
            .help("start it as it is")),
            _ if has_originals => Err(Failure::failed(
                "exists",
                format!("{shown} has a folder {ORIGINALS} already"),
            )
            .help("move it away")),
            _ => Ok(None),
        }
    }

    fn keys(&self) -> Result<Vec<SecretKey>> {
        self.nodes
            .iter()
            .map(|name| Ok(self.node(name).key()?))
            .collect()
    }

    /// The new genesis has the old chain's last validators, and the names of its accounts.
    pub fn genesis(&self, recovery: &mut Recovery) -> Result<Genesis> {
        let (old, keys) = (read_genesis(&self.dir.join(GENESIS))?.content, self.keys()?);
        let (last, invalid): (Vec<_>, Vec<_>) = recovery
            .state
            .validators()
            .after_next
            .iter()
            .copied()
            .partition(|v| v.public_key.can_be_owned());
        recovery.warnings.extend(invalid.iter().map(|v| {
            format!(
                "the validator {} is left out: nobody can have its key",
                v.public_key.to_bech32()
            )
        }));
        let local = |address| keys.iter().position(|key| key.address() == address);
        // Otherwise other hosts must compute the same genesis, without this one's clock and names.
        let is_whole_testnet =
            self.nodes != [""] && last.iter().all(|v| local(v.address).is_some());
        let validators = last.iter().map(|v| {
            let first = old
                .validators
                .iter()
                .find(|first| first.public_key == v.public_key)
                .map(|first| &first.name);
            let folder = local(v.address).map(|index| &self.nodes[index]);
            let folder = folder.filter(|name| {
                is_whole_testnet && old.validators.iter().all(|first| first.name != **name)
            });
            let name = first
                .or(folder)
                .cloned()
                .unwrap_or_else(|| format!("validator-{:.12}", v.address));
            GenesisValidator {
                name,
                public_key: v.public_key,
                power: v.power,
            }
        });
        let accounts = old.accounts.iter().map(|account| GenesisAccount {
            balance: Amount(0),
            ..account.clone()
        });
        let mut genesis =
            recovery.shared_genesis(&old.chain_name, validators.collect(), accounts.collect())?;
        if is_whole_testnet {
            genesis.time = now();
        }
        Ok(genesis)
    }

    /// Writes the new data beside the old. [`Self::finish`] must follow.
    pub fn build(
        &self,
        load: impl FnOnce(&mut Workspace) -> Result<(Recovery, Genesis)>,
    ) -> Result<RestoreReport> {
        // A second successor would have the same keys.
        for name in &self.nodes {
            replaced::refuse(&self.node(name)).map_err(|failure| {
                failure.help("use the new chain; if it was given up, delete the file `replaced`")
            })?;
        }
        let staging = self.dir.join(BUILDING);
        disk::remove_dir(&staging)?;
        let build = || {
            let mut workspace = Workspace::create(&staging.join(WORKSPACE), NOTES)?;
            let (recovery, genesis) = load(&mut workspace)?;
            let report = RestoreReport::new(&recovery, &genesis)?;
            let first = recovery.write_first_block(&genesis, &self.keys()?, workspace)?;
            for name in &self.nodes {
                build_node(&self.node(name), &NodeDir::new(staging.join(name)), &first)?;
                disk::write_atomic(
                    &staging.join(name).join(GENESIS),
                    genesis.to_json().as_bytes(),
                )?;
            }
            disk::remove_dir(first.path())?;
            write_public(&staging.join(GENESIS), genesis.to_json().as_bytes())?;
            report.save(&staging)?;
            sync_tree(&staging).map_err(|e| Failure::io("cannot sync", &staging, &e))?;
            durable_move(&staging, &self.dir.join(BUILT)).map(|()| report)
        };
        build().inspect_err(|_| drop(disk::remove_dir(&staging)))
    }

    /// Exchanges the old data for the new, as far as that is still to do.
    pub fn finish(&self) -> Result {
        self.nodes
            .iter()
            .try_for_each(|name| self.node(name).claim_volumes())?;
        let (built, installing) = (self.dir.join(BUILT), self.dir.join(INSTALLING));
        if built.exists() {
            self.keep_originals("", &[GENESIS, "keys"], &[])?;
            for name in &self.nodes {
                self.keep_originals(
                    name,
                    &[GENESIS, "key", "tintype.toml", "incarnation"],
                    &OLD_DATA,
                )?;
            }
            durable_move(&built, &installing)?;
        }
        for name in self.nodes.iter().map(String::as_str).chain([""]) {
            let staged = installing.join(name);
            let mut files = if staged.exists() {
                disk::names(&staged)?
            } else {
                continue;
            };
            files.sort_by_key(|file| file == GENESIS);
            files.iter().try_for_each(|file| {
                durable_move(&staged.join(file), &self.dir.join(name).join(file))
            })?;
            disk::remove_dir(&staged)?;
        }
        Ok(())
    }

    fn keep_originals(&self, folder: &str, copied: &[&str], moved: &[&str]) -> Result {
        let (from, to) = (self.dir.join(folder), self.dir.join(ORIGINALS).join(folder));
        disk::create_dir(&to)?;
        let partial = to.join(".copying");
        for name in copied
            .iter()
            .filter(|name| from.join(name).exists() && !to.join(name).exists())
        {
            disk::remove_dir(&partial)?;
            let (original, copy_of) = (from.join(name), partial.join(name));
            copy(&original, &copy_of)
                .and_then(|()| sync_tree(&copy_of))
                .map_err(|e| Failure::io("cannot copy", &original, &e))?;
            durable_move(&copy_of, &to.join(name))?;
        }
        disk::remove_dir(&partial)?;
        let mut left = moved.iter().filter(|name| from.join(name).exists());
        left.try_for_each(|name| durable_move(&from.join(name), &to.join(name)))
    }
}

fn build_node(old: &NodeDir, new: &NodeDir, first: &NodeDir) -> Result {
    make_dir(new.path())?;
    Wal::create_never_signed(&new.wal())?;
    let Some(mut config) = old
        .config_file()
        .exists()
        .then(|| old.config())
        .transpose()?
    else {
        return install(first, new);
    };
    // That block is of the old chain.
    if config.sync.trust.take().is_some() {
        new.write_config(&config)?;
    }
    // A node that follows only some spaces fetches them again.
    match config.sync.spaces.is_empty() {
        true => install(first, new),
        false => Ok(()),
    }
}

fn durable_move(from: &Path, to: &Path) -> Result {
    Ok(volume::move_to(from, to)?)
}
