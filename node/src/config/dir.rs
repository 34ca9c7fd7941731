//! The layout of a node's folder.

use super::{
    Config, ConfigError, RunInfo,
    files::read_text,
    keys::{ensure_token, random_key, read_key, read_token, write_key},
};
use ledger::{
    genesis::Genesis,
    keys::SecretKey,
    light::{HeaderPath, LightBlock},
    store::disk::write_atomic,
};
use std::{
    fs,
    path::{Path, PathBuf},
};

const ACCEPTED_IN_ORDER: &str = "accepted_in_order";

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeDir(PathBuf);

impl NodeDir {
    /// Does not create the folder.
    pub fn new(path: impl Into<PathBuf>) -> Self {
        Self(path.into())
    }

    pub fn path(&self) -> &Path {
        &self.0
    }

    pub fn config_file(&self) -> PathBuf {
        self.0.join("tintype.toml")
    }

    /// The node's secret key.
    pub fn key_file(&self) -> PathBuf {
        self.0.join("key")
    }

    pub fn genesis_file(&self) -> PathBuf {
        self.0.join("genesis.json")
    }

    /// The folder of the block log.
    pub fn ledger(&self) -> PathBuf {
        self.0.join("ledger")
    }

    /// The write-ahead log: what this node has signed.
    pub fn wal(&self) -> PathBuf {
        self.0.join("wal")
    }

    /// Accepted transactions that are in no block yet.
    pub fn accepted(&self) -> PathBuf {
        self.0.join("accepted")
    }

    /// Validators' approvals of an upgrade that are in no block yet.
    pub fn approvals(&self) -> PathBuf {
        self.0.join("approvals.json")
    }

    /// Transactions that pictures list, and that are in no block.
    pub fn pictured(&self) -> PathBuf {
        self.0.join("pictured")
    }

    /// The first block of a restored chain, and the blocks of its predecessors.
    pub fn past(&self) -> PathBuf {
        self.0.join("past")
    }

    /// The first state of a restored chain, until a quorum has signed its block.
    pub fn first_state(&self) -> PathBuf {
        self.0.join("first-state")
    }

    /// The index of the block log. It can be rebuilt.
    pub fn index(&self) -> PathBuf {
        self.0.join("index")
    }

    /// The index of the transactions of each account, space and record. It can be rebuilt.
    pub fn history(&self) -> PathBuf {
        self.0.join("history")
    }

    /// Figures of the last hour.
    pub fn charts(&self) -> PathBuf {
        self.0.join("charts.json")
    }

    /// The times in which validators were absent.
    pub fn outages(&self) -> PathBuf {
        self.0.join("outages.json")
    }

    /// The folder of the snapshots.
    pub fn snapshots(&self) -> PathBuf {
        self.0.join("snapshots")
    }

    /// Proofs against validators that signed two conflicting messages.
    pub fn evidence(&self) -> PathBuf {
        self.0.join("evidence")
    }

    /// The last height of the evidence against each validator. It outlasts [`Self::evidence`].
    pub fn evidence_heights(&self) -> PathBuf {
        self.evidence().with_extension("json")
    }

    /// Exists while this node knows that the chain has left its branch.
    pub fn went_back(&self) -> PathBuf {
        self.0.join("went-back.json")
    }

    /// All validator sets of the chain so far.
    pub fn validators(&self) -> PathBuf {
        self.0.join("validators")
    }

    /// The readable headers that the node has kept of pruned blocks. They are not verified, and
    /// whoever needs one that is missing says so.
    pub fn kept_headers(&self) -> HeaderPath {
        let files = fs::read_dir(self.validators().join("headers"));
        let read = |file: fs::DirEntry| LightBlock::decode(&fs::read(file.path()).ok()?).ok();
        let blocks = files.into_iter().flatten().flatten().filter_map(read);
        blocks.map(|block| (block.header.height, block)).collect()
    }

    /// Exists if a restore has given this node's key to another chain. It says to which.
    pub fn replaced(&self) -> PathBuf {
        self.0.join("replaced")
    }

    /// Locked by the process that runs the node.
    pub fn lock_file(&self) -> PathBuf {
        self.0.join("lock")
    }

    /// The API token: a client needs it to change the running node.
    pub fn token_file(&self) -> PathBuf {
        self.0.join("api-token")
    }

    /// The nodes of a testnet, written by its launcher.
    pub fn testnet_file(&self) -> PathBuf {
        self.0.join("testnet.json")
    }

    /// Process id and addresses of the running node.
    pub fn run_file(&self) -> PathBuf {
        self.0.join("run.json")
    }

    /// The node's log, if a launcher started it.
    pub fn log_file(&self) -> PathBuf {
        self.0.join("node.log")
    }

    /// Reads and checks the configuration.
    ///
    /// # Errors
    /// [`ConfigError`] names the file, and the line or value.
    pub fn config(&self) -> Result<Config, ConfigError> {
        let path = self.config_file();
        Config::parse(&read_text(&path)?, &path)
    }

    /// Checks the configuration and replaces the file.
    ///
    /// # Errors
    /// If a value is invalid, or the file cannot be written.
    pub fn write_config(&self, config: &Config) -> Result<(), ConfigError> {
        let path = self.config_file();
        config.check(&path)?;
        Ok(write_atomic(&path, config.to_toml(&path)?.as_bytes())?)
    }

    /// Reads and checks the genesis.
    ///
    /// # Errors
    /// [`ConfigError`] names the file and what is wrong.
    pub fn genesis(&self) -> Result<Genesis, ConfigError> {
        read_genesis(&self.genesis_file())
    }

    /// Reads the node's key.
    ///
    /// # Errors
    /// See [`read_key`].
    pub fn key(&self) -> Result<SecretKey, ConfigError> {
        read_key(&self.key_file())
    }

    /// Creates the identity of a new node: its key, and a write-ahead log that says that it has never signed anything. A node with a key
    /// but without this log has lost its data. It must not vote until it knows what it may have signed before.
    ///
    /// # Errors
    /// If there already is a key, or a file cannot be written.
    pub fn create_identity(&self) -> Result<SecretKey, ConfigError> {
        let key = random_key();
        self.create_identity_with(&key)?;
        Ok(key)
    }

    /// Like [`NodeDir::create_identity`], but with an existing key, which must never have signed anything for this chain.
    ///
    /// # Errors
    /// If the folder cannot be written.
    pub fn create_identity_with(&self, key: &SecretKey) -> Result<(), ConfigError> {
        self.claim_volumes()?;
        write_key(&self.key_file(), key)?;
        self.write_signer(key)?;
        Ok(ledger::store::Wal::create_never_signed(&self.wal())?)
    }

    /// Reads the API token, or creates a random one.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn ensure_token(&self) -> Result<String, ConfigError> {
        ensure_token(&self.token_file())
    }

    /// The API token, if the file exists and this user can read it.
    pub fn token(&self) -> Option<String> {
        read_token(&self.token_file())
    }

    /// What `run.json` says. It may be stale, or a copy: see [`NodeDir::running`].
    pub fn run_info(&self) -> Option<RunInfo> {
        serde_json::from_str(&read_text(&self.run_file()).ok()?).ok()
    }

    /// Writes `run.json`, so that other programs find this process. Call this once its ports are bound.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn write_run_info(&self, info: &RunInfo) -> Result<(), ConfigError> {
        let path = self.run_file();
        let mut fields = serde_json::json!(info);
        fields[ACCEPTED_IN_ORDER] = true.into();
        Ok(write_atomic(&path, fields.to_string().as_bytes())?)
    }

    /// Whether [`NodeDir::accepted`] has the order of arrival. Releases up to `d95cb58` shuffle
    /// that file when they stop, so the program that ran last says this in `run.json`.
    pub fn has_accepted_in_order(&self) -> bool {
        let text = read_text(&self.run_file()).unwrap_or_default();
        serde_json::from_str::<serde_json::Value>(&text)
            .is_ok_and(|run| run[ACCEPTED_IN_ORDER] == true)
    }
}

/// Reads and checks a genesis file.
///
/// # Errors
/// [`ConfigError`] names the file and what is wrong.
pub fn read_genesis(path: &Path) -> Result<Genesis, ConfigError> {
    let text = read_text(path)?;
    Genesis::from_json(text.as_bytes()).map_err(|source| ConfigError::Genesis {
        path: path.to_owned(),
        source,
    })
}
