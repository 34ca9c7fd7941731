//! The layout of a node's folder.

use super::{
    Config, ConfigError, RunInfo,
    files::read_text,
    keys::{ensure_token, random_key, read_key, read_token, write_key},
};
use api_types::json_input::{QUOTE_BYTES_MAX, check_strings, shortened};
use ledger::{
    genesis::{Genesis, GenesisError},
    keys::SecretKey,
    light::{HeaderPath, LightBlock},
    store::disk::write_atomic,
};
use std::{
    fs,
    path::{Path, PathBuf},
};

/// Stands in `wal/` in place of the log of a copied key, whose chain may not have begun.
pub const COPIED_KEY: &str = "copied-key";
const ACCEPTED_IN_ORDER: &str = "accepted_in_order";

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeDir(PathBuf);

/// Gives [`NodeDir`] a method for the path of each file and folder.
macro_rules! layout {
    ($($(#[$doc:meta])* $method:ident: $name:literal,)*) => {
        impl NodeDir {
            $($(#[$doc])* pub fn $method(&self) -> PathBuf {
                self.0.join($name)
            })*
        }
    };
}

layout! {
    config_file: "tintype.toml",
    key_file: "key",
    genesis_file: "genesis.json",
    /// The folder of the block log.
    ledger: "ledger",
    /// The write-ahead log: what this node has signed.
    wal: "wal",
    /// Exists while blocks are missing because of damage, until the operator deletes it.
    hole: "hole.json",
    /// Accepted transactions that are in no block yet.
    accepted: "accepted",
    /// Validators' approvals of an upgrade that are in no block yet.
    approvals: "approvals.json",
    /// Transactions that pictures list, and that are in no block.
    pictured: "pictured",
    /// The first block of a restored chain, and the blocks of its predecessors.
    past: "past",
    /// The first state of a restored chain, until a quorum has signed its block.
    first_state: "first-state",
    /// The index of the block log. It can be rebuilt.
    index: "index",
    /// The index of the transactions of each account, space and record. It can be rebuilt.
    history: "history",
    /// The movements of the blocks that this node has executed.
    movements: "movements",
    /// Figures of the last hour.
    charts: "charts.json",
    /// The times in which validators were absent.
    outages: "outages.json",
    snapshots: "snapshots",
    /// The part of the state that is not in memory. It can be rebuilt.
    scratch: "scratch",
    /// Proofs against validators that signed two conflicting messages.
    evidence: "evidence",
    /// Exists while this node knows that the chain has left its branch.
    went_back: "went-back.json",
    /// All validator sets of the chain so far.
    validators: "validators",
    /// Exists if a restore has given this node's key to another chain. It says to which.
    replaced: "replaced",
    /// The API token: a client needs it to change the running node.
    token_file: "api-token",
    /// The nodes of a testnet, written by its launcher.
    testnet_file: "testnet.json",
    /// The account whose balance `testnet diverge` wants changed. The node removes the file.
    diverge_file: "diverge",
    /// The validators and members that the node knows.
    nodes_file: "nodes.json",
    /// Exists until `tintype join` has checked the folder's first state against the invitation.
    joining_file: "joining",
    /// Process id and addresses of the running node.
    run_file: "run.json",
    /// The node's log, if a launcher started it.
    log_file: "node.log",
}

impl NodeDir {
    /// Does not create the folder.
    pub fn new(path: impl Into<PathBuf>) -> Self {
        Self(path.into())
    }

    pub fn path(&self) -> &Path {
        &self.0
    }

    /// The last height of the evidence against each validator. It outlasts [`Self::evidence`].
    pub fn evidence_heights(&self) -> PathBuf {
        self.evidence().with_extension("json")
    }

    /// The readable headers that the node has kept of pruned blocks. They are not verified, and
    /// whoever needs one that is missing says so.
    pub fn kept_headers(&self) -> HeaderPath {
        let files = fs::read_dir(self.validators().join("headers"));
        let read = |file: fs::DirEntry| LightBlock::decode(&fs::read(file.path()).ok()?).ok();
        let blocks = files.into_iter().flatten().flatten().filter_map(read);
        blocks.map(|block| (block.header.height, block)).collect()
    }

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

    pub fn genesis(&self) -> Result<Genesis, ConfigError> {
        read_genesis(&self.genesis_file())
    }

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
    pub fn create_identity_with(&self, key: &SecretKey) -> Result<(), ConfigError> {
        self.claim_volumes()?;
        write_key(&self.key_file(), key)?;
        self.write_signer(key)?;
        Ok(ledger::store::Wal::create_never_signed(&self.wal())?)
    }

    /// Reads the API token, or creates a random one.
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

/// Reads the genesis of a chain that this binary can execute.
pub fn read_genesis(path: &Path) -> Result<Genesis, ConfigError> {
    let genesis = read_genesis_as_client(path)?;
    genesis.rules().map_err(|source| ConfigError::Genesis {
        path: path.to_owned(),
        source,
    })?;
    Ok(genesis)
}

/// Also accepts a newer, compatible protocol, which is enough to verify answers.
pub fn read_genesis_as_client(path: &Path) -> Result<Genesis, ConfigError> {
    let text = read_text(path)?;
    parse_genesis(&text, Genesis::from_json).map_err(|source| ConfigError::Genesis {
        path: path.to_owned(),
        source,
    })
}

/// Runs a parser for genesis files, and keeps its error short.
pub fn parse_genesis<T>(
    text: &str,
    parse: fn(&[u8]) -> Result<T, GenesisError>,
) -> Result<T, GenesisError> {
    check_strings(text).map_err(|why| GenesisError::Malformed(why.to_string()))?;
    parse(text.as_bytes()).map_err(|error| match error {
        GenesisError::Malformed(why) => {
            GenesisError::Malformed(shortened(&why, QUOTE_BYTES_MAX).into())
        }
        other => other,
    })
}
