//! Everything that some archives, backups and node folders have of one chain. None is changed.

mod end;
mod folder;
mod left_out;
mod open_votes;
pub mod signs;
mod stores;
pub mod undone;
mod unreadable;

pub use folder::nodes_in;
pub use left_out::LeftOut;
pub use open_votes::OpenVotes;
pub use stores::BlockStores;

use crate::{
    RecoveryOptions,
    archive::{
        completeness::Completeness,
        export::list_exports,
        loaded::{LoadedArchive, no_picture},
        stored::StoredSnapshot,
    },
    error::not_found,
    fetch::blocks::is_first_restored,
    files::workspace::Workspace,
    layout::{
        objects::{BucketSnapshot, manifests, no_snapshot_at},
        segments,
    },
    place::BackupPlace,
    trust::{Trust, forked, read_genesis},
    waiting_outcome::KnownOrders,
};
use client::{Client, Error, ErrorKind, Result, is_node_address};
use ledger::{
    hash::{BlockHash, ChainId, TxId},
    heights::{within, without},
    light::HeaderPath,
    protocol::LEGACY,
    state::{legacy::StoredGenesis, tree::Tree},
    transaction::VerifiedTransaction,
    units::Height,
    upgrade::ApprovalPool,
};
use node_folder::config::NodeDir;
use snapshot::{manifest::Manifest, store::Inspector};
use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

/// A snapshot that a recovery can begin with. It is consistent, but not yet trusted.
pub struct BaseCandidate {
    pub source: String,
    pub manifest: Manifest,
    pub state: CandidateState,
}

impl BaseCandidate {
    pub fn tree(&self) -> std::result::Result<Tree, snapshot::store::LoadError> {
        match &self.state {
            CandidateState::Loaded(tree) => Ok(tree.clone()),
            CandidateState::InFolder(inspector) => inspector.load(&self.manifest),
        }
    }
}

pub enum CandidateState {
    Loaded(Tree),
    InFolder(Inspector),
}

#[derive(Default)]
pub struct Sources {
    /// The chain, and the first source that is of it.
    pub chain: Option<(ChainId, String)>,
    pub genesis: Option<StoredGenesis>,
    pub snapshots: Vec<BaseCandidate>,
    /// The blocks of all snapshots, and a source of each.
    pub certified: BTreeMap<Height, (BlockHash, String)>,
    pub headers: HeaderPath,
    pub blocks: BlockStores,
    pub votes: OpenVotes,
    /// The chain is known to have had this block, whether or not it can be read.
    pub reached: Height,
    /// The highest block that a folder shows outside its logs and snapshots.
    pub sign: Option<signs::BlockSign>,
    /// Whether a folder or a backup is among the sources. An archive is of one moment by design.
    follows_chain: bool,
    /// The last block that certifies the picture of a backup, and the name of that backup.
    pictured_at: Option<(Height, String)>,
    /// Transactions that waited. A block may have decided them since.
    pub waiting: BTreeMap<TxId, VerifiedTransaction>,
    /// Those that an archive's picture lists. They are reported even if a block has them.
    pub pictured: BTreeSet<TxId>,
    pub orders: KnownOrders,
    pub left_out: LeftOut,
    pub upgrade_approvals: ApprovalPool,
    pub completeness: Completeness,
    pub picture_damaged: bool,
    /// Faults that cost nothing, because something else stands in.
    pub warnings: Vec<String>,
    /// A backup whose first snapshot is above the wanted height, and that snapshot's height.
    pub late_backup: Option<(String, Height)>,
    /// If set, a backup gives its oldest snapshot from this height on, and not its newest.
    oldest_from: Option<Height>,
    unreadable: unreadable::UnreadableParts,
}

impl Sources {
    /// If there is a workspace, the chunks of archives go there.
    pub fn open(
        names: &[String],
        options: &RecoveryOptions,
        workspace: Option<&Workspace>,
    ) -> Result<Self> {
        Self::default().with(names, options, workspace)
    }

    /// Like [`Self::open`], but each backup gives its oldest snapshot from a height on.
    pub fn open_for_walk(names: &[String], oldest_from: Height) -> Result<Self> {
        let sources = Self {
            oldest_from: Some(oldest_from),
            ..Self::default()
        };
        sources.with(names, &RecoveryOptions::default(), None)
    }

    fn with(
        self,
        names: &[String],
        options: &RecoveryOptions,
        workspace: Option<&Workspace>,
    ) -> Result<Self> {
        let mut sources = self;
        for name in names {
            let is_url = is_node_address(name) && !Path::new(name).exists();
            if let Some(workspace) = workspace.filter(|_| is_url) {
                let node = Client::new(name, name);
                let archive = LoadedArchive::fetch(&node, workspace)?;
                sources
                    .left_out
                    .add_node(&node, archive.manifest.header())?;
                sources.add_archive(archive, options)?;
                continue;
            }
            match BackupPlace::open(name)? {
                BackupPlace::Folder(path) if path.is_dir() => {
                    sources.add_folder(&path, options, workspace)?
                }
                place @ BackupPlace::Bucket(..)
                    if place.height().is_none()
                        && (options.to_height.is_some()
                            || segments::start(&place)?.is_some()
                            || !segments::list(&place)?.is_empty()) =>
                {
                    sources.add_backup(&place, options, workspace)?;
                }
                place => {
                    sources.add_archive(read_archive(name, workspace)?, options)?;
                    sources.left_out.add_place(&place)?;
                }
            }
        }
        options
            .past
            .iter()
            .try_for_each(|name| sources.add_past(name))?;
        Ok(sources)
    }

    /// Adds the blocks before the known ones, and those in their holes. Only a parent's hash ties
    /// them to this chain, so the source must have the last block of what it fills.
    fn add_past(&mut self, name: &str) -> Result {
        let opened = Self::open(&[name.to_owned()], &RecoveryOptions::default(), None)?;
        self.unreadable
            .histories
            .extend(opened.unreadable.histories);
        let mut earlier = opened.blocks;
        let (known, snapshot) = (self.blocks.heights(), self.certified.keys().next_back());
        let top = self
            .blocks
            .last()
            .max(snapshot.copied())
            .unwrap_or_default();
        let (lacking, mut filled) = (without(&[Height(1)..=top], &known), Vec::new());
        for hole in &lacking {
            let last = *hole.end();
            let hash = match self.blocks.get(last.next())? {
                Some((child, _)) => Some(child.block.header.parent),
                None => self.certified.get(&last).map(|(hash, _)| *hash),
            };
            if hash.is_some() && hash == earlier.hash_of(last)? {
                filled.push(hole.clone());
            }
        }
        let shared = within(&known, &earlier.heights());
        let is_related = match shared.first().map(|range| *range.start()) {
            Some(height) => self.blocks.hash_of(height)? == earlier.hash_of(height)?,
            None => top == Height::GENESIS,
        };
        if is_related || !filled.is_empty() {
            self.blocks.add_within(earlier, &filled);
            return Ok(());
        }
        let message = match lacking.last().map(|hole| hole.end()) {
            Some(last) => format!("{name} lacks block {last}, after which the other sources begin"),
            None => format!("{name} contains no block of this chain's earlier history"),
        };
        Err(not_found(message).help("first name a source that has this block, or leave out --past"))
    }

    fn add_folder(
        &mut self,
        path: &Path,
        options: &RecoveryOptions,
        workspace: Option<&Workspace>,
    ) -> Result {
        let (nodes, folder) = (nodes_in(path)?, NodeDir::new(path));
        // The commands in a testnet note their newest block beside its nodes.
        if !nodes.is_empty()
            && let Ok(genesis) = read_genesis(&folder.genesis_file())
        {
            self.add_sign(signs::BlockSign::of_verified(&folder, genesis.chain));
        }
        nodes
            .iter()
            .try_for_each(|node| self.add_node(node, options))?;
        self.note_unreadable_nodes(path, &nodes);
        let is_backup = path.join("manifests").is_dir();
        if is_backup {
            self.add_backup(&BackupPlace::Folder(path.to_owned()), options, workspace)?;
        }
        if self.add_exports(path, options, workspace)? || is_backup || !nodes.is_empty() {
            return Ok(());
        }
        Err(
            not_found(format!("{} has nothing to restore from", path.display()))
                .help("name an archive, a backup, or the folder of a node or a testnet"),
        )
    }

    /// Adds the newest archive in a folder that can be read. Returns whether it has archives.
    fn add_exports(
        &mut self,
        folder: &Path,
        options: &RecoveryOptions,
        workspace: Option<&Workspace>,
    ) -> Result<bool> {
        let exports = list_exports(folder)?;
        for (height, file) in exports.iter().rev() {
            self.reached = self.reached.max(Height(*height));
            if options.to_height.is_some_and(|last| *height > last.0) {
                continue;
            }
            match read_archive(&file.to_string_lossy(), workspace) {
                Ok(archive) if archive.supplement.is_ok() => {
                    return self.add_archive(archive, options).map(|()| true);
                }
                Ok(archive) => return self.add_loaded(archive, options).map(|()| true),
                Err(failure) if failure.kind == ErrorKind::NotVerified => {
                    self.skip_snapshot(Height(*height), &failure, options)
                }
                Err(failure) => return Err(failure),
            }
        }
        Ok(!exports.is_empty())
    }

    fn skip_snapshot(&mut self, height: Height, why: &Error, options: &RecoveryOptions) {
        self.warnings.push(why.message.clone());
        if !options.drops_waiting {
            let lost = format!("the picture of height {height} is lost with its snapshot");
            self.completeness.damage.push(lost);
        }
    }

    fn add_archive(&mut self, mut archive: LoadedArchive, options: &RecoveryOptions) -> Result {
        let header = archive.manifest.header();
        let has_pictures = header.protocol_version != LEGACY && !is_first_restored(header);
        let without_picture = |failure: Error| {
            let can_drop = options.is_for_restore && options.to_height <= Some(header.height);
            if !can_drop || failure.kind == ErrorKind::Failed {
                return failure;
            }
            let help = format!(
                "{}. Otherwise, `tintype restore --in-flight drop` starts a new chain from the \
                 snapshot's state, without the waiting transactions and any later blocks",
                failure.help
            );
            failure.help(help)
        };
        match &archive.supplement {
            Err(failure)
                if !options.drops_waiting
                    || options.to_height > Some(archive.manifest.height()) =>
            {
                return Err(without_picture(failure.clone()));
            }
            Ok(None) if options.needs_picture && has_pictures => {
                return Err(without_picture(no_picture(&archive.name)));
            }
            Ok(Some(supplement)) if options.to_height.is_none() => {
                self.pictured
                    .extend(supplement.picture.transactions.iter().map(|t| t.id()));
            }
            _ => {}
        }
        let drops_blocks = options.drops_waiting && options.to_height.is_none();
        self.left_out.add_archive(&mut archive, drops_blocks);
        self.add_loaded(archive, options)
    }

    /// Adds the newest snapshot that can be read, and all blocks.
    fn add_backup(
        &mut self,
        place: &BackupPlace,
        options: &RecoveryOptions,
        workspace: Option<&Workspace>,
    ) -> Result {
        let listed = manifests(place)?;
        let (Some((oldest, _)), Some((newest, _))) = (listed.first(), listed.last()) else {
            return Err(no_snapshot_at(&place.name()));
        };
        self.reached = self.reached.max(*newest);
        self.follows_chain = true;
        self.blocks.add_segments(place, *oldest, *newest)?;
        let mut first_failure = None;
        let mut usable = listed.clone();
        usable.retain(|(at, _)| options.to_height.is_none_or(|last| *at <= last));
        match self.oldest_from {
            Some(lowest) => usable.retain(|(at, _)| *at >= lowest),
            None => usable.reverse(),
        }
        for entry in usable {
            let opened = BucketSnapshot::open_listed(place, entry, &Trust::SelfSigned);
            match opened.and_then(|snapshot| {
                LoadedArchive::read(&mut StoredSnapshot::Bucket(snapshot), workspace)
            }) {
                Ok(archive) => {
                    if let Ok(Some(supplement)) = &archive.supplement {
                        let pictured_at = Some((supplement.certified_at(), place.name()));
                        self.pictured_at = self.pictured_at.take().max(pictured_at);
                    }
                    return self.add_loaded(archive, options);
                }
                Err(failure) if failure.kind == ErrorKind::NotVerified => {
                    self.skip_snapshot(entry.0, &failure, options);
                    first_failure.get_or_insert(failure);
                }
                Err(failure) => return Err(failure),
            }
        }
        if let Some(failure) = first_failure {
            return Err(failure);
        }
        // Its blocks still count, and show what the restore undoes.
        let first = BucketSnapshot::open_listed(place, listed[0], &Trust::SelfSigned)?;
        self.check_chain(&first.name, first.manifest.header().chain)?;
        self.late_backup = Some((place.name(), *oldest));
        Ok(())
    }

    fn add_loaded(&mut self, archive: LoadedArchive, options: &RecoveryOptions) -> Result {
        let LoadedArchive {
            name,
            manifest,
            tree,
            headers,
            supplement,
        } = archive;
        let supplement = match supplement {
            Err(failure) if failure.kind == ErrorKind::NotVerified => {
                self.picture_damaged = true;
                self.warnings.push(failure.message);
                None
            }
            read => read?,
        };
        // A restore to a height is whole without what waited then.
        if options.to_height.is_none() || !options.drops_waiting {
            self.completeness
                .add_snapshot(manifest.header(), supplement.as_ref());
        }
        if let Some(supplement) = supplement {
            self.add_waiting(supplement.picture.transactions);
            self.blocks.validators.extend(supplement.validators);
            self.blocks.add_spool(&name, supplement.blocks);
        }
        self.headers.extend(headers);
        self.add_snapshot(name, manifest, CandidateState::Loaded(tree), options)
    }

    fn add_snapshot(
        &mut self,
        source: String,
        manifest: Manifest,
        state: CandidateState,
        options: &RecoveryOptions,
    ) -> Result {
        let height = manifest.height();
        self.check_chain(&source, manifest.header().chain)?;
        self.blocks
            .validators
            .insert(manifest.header().validators, manifest.validators().clone());
        self.headers.insert(height, manifest.light_block());
        self.reached = self.reached.max(height);
        if options.to_height.is_some_and(|last| height > last) {
            return Ok(());
        }
        let (block, other) = self
            .certified
            .entry(height)
            .or_insert_with(|| (manifest.block(), source.clone()));
        if *block != manifest.block() {
            return Err(forked(height, other, &source));
        }
        self.snapshots.push(BaseCandidate {
            source,
            manifest,
            state,
        });
        Ok(())
    }

    fn add_waiting(&mut self, transactions: impl IntoIterator<Item = VerifiedTransaction>) {
        let sent = transactions
            .into_iter()
            .filter(|transaction| transaction.uses_nonce());
        self.waiting
            .extend(sent.map(|transaction| (transaction.id(), transaction)));
    }

    /// Adds transactions in the order in which a node accepted or proposed them.
    fn add_in_order(&mut self, transactions: Vec<VerifiedTransaction>) {
        self.orders
            .insert(transactions.iter().map(|t| t.id()).collect());
        self.add_waiting(transactions);
    }

    fn check_chain(&mut self, source: &str, found: ChainId) -> Result {
        let (chain, first) = self.chain.get_or_insert_with(|| (found, source.to_owned()));
        if *chain == found {
            return Ok(());
        }
        let message =
            format!("{source} has data of chain {found:.12}, and {first} of chain {chain:.12}");
        Err(Error::new(ErrorKind::NotVerified, "other_chain", message)
            .help("name only sources of one chain, and those of the chain that it continues with --past"))
    }
}

fn read_archive(name: &str, workspace: Option<&Workspace>) -> Result<LoadedArchive> {
    LoadedArchive::read(
        &mut StoredSnapshot::open(name, &Trust::SelfSigned)?,
        workspace,
    )
}
