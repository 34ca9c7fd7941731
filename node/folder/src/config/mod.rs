//! The folder of a node: its configuration, its key, and information about the running process.
//!
//! Operators write these files, so an error names the file, the line, and what to do. The key file is the node's whole identity. It is
//! created so that only its owner can read it, and the node refuses it if all users can.

mod dir;
mod error;
mod files;
mod hsm;
mod key_formats;
mod keys;
mod load_mark;
mod origin;
mod process_lock;
mod protected_keys;
mod remotes;
mod retention;
mod run;
mod signer;
mod size;
mod state;
mod testnet_faults;
mod testnet_nodes;
mod tokens;
mod volumes;

pub use dir::{COPIED_KEY, NodeDir, parse_genesis, read_genesis, read_genesis_as_client};
pub use error::{ConfigError, KeyFormatError};
pub use files::{TEXT_BYTES_MAX, decode_text, is_stdin, open_input, read_bytes, read_text};
pub use key_formats::{keys_in, parse_key};
pub use keys::{KEY_BYTES_MAX, import_key, random_key, read_key, write_key};
use ledger::{
    light::Checkpoint, picture::PICTURES_MAX, text::secrets::without_passwords,
    transaction::SPACE_NAME_BYTES_MAX,
};
pub use load_mark::LoadMark;
pub use node_sync::SyncMode;
use origin::is_host;
pub use origin::{is_origin, origin_of};
pub use process_lock::{ProcessLock, is_same_file, wait_for_ending_processes};
pub use protected_keys::{
    AskPassphrase, KeyFile, account_link, encrypt_key, link_account, with_public_key,
    write_key_text,
};
pub use remotes::{
    REMOTES_MAX, Remote, check_remotes, is_plain_url, read_remotes, remotes_file, write_remotes,
};
pub use retention::Retention;
pub use run::RunInfo;
use serde::{Deserialize, Serialize};
pub use signer::SignerSettings;
pub use size::{format_bytes, parse_bytes};
pub use state::StateSettings;
use std::{
    net::{Ipv4Addr, SocketAddr},
    path::{Path, PathBuf},
};
pub use testnet_faults::{FAULTS_FILE, read_faults, write_faults};
pub use testnet_nodes::{ACCOUNTS_FILE, TestnetNodes, read_testnet_nodes, write_testnet_nodes};
pub use tokens::{StoredToken, TOKEN_PREFIX, TOKENS_MAX, TokenScope, hash_token, read_tokens};

pub const SPACES_MAX: usize = 1_000;
/// Longest entry of `sync.spaces`, in bytes. No space has so long a name, but releases accept it.
const FOLLOWED_NAME_BYTES_MAX: usize = 256;
/// A smaller limit for the size of snapshots was probably meant in another unit.
const PLAUSIBLE_BYTES_MIN: u64 = 1_000;
pub const NODE_NAME_BYTES_MAX: usize = 64;

/// The settings in `tintype.toml`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// The node's name, for people. It does not identify the node.
    pub name: String,
    /// Log filter: `off`, `error`, `warn`, `info`, `debug`, `trace`, or a filter like `info,p2p=debug`.
    #[serde(default = "default_log_level")]
    pub log_level: String,
    #[serde(default, skip_serializing_if = "LogFormat::is_text")]
    pub log_format: LogFormat,
    /// Whether to index the transactions of each account, space and record, for `tintype query history`.
    #[serde(default = "default_history")]
    pub history: bool,
    #[serde(default)]
    pub p2p: P2p,
    #[serde(default)]
    pub http: Http,
    #[serde(default)]
    pub timing: Timing,
    #[serde(default, skip_serializing_if = "Retention::keeps_all")]
    pub ledger: Retention,
    #[serde(default, skip_serializing_if = "StateSettings::is_default")]
    pub state: StateSettings,
    #[serde(default)]
    pub snapshots: Snapshots,
    #[serde(default)]
    pub sync: Sync,
    /// If this is set, the file `key` is only the node's identity among its peers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub signer: Option<SignerSettings>,
    /// The program that runs the node. It is no part of the file.
    #[serde(skip)]
    pub software: p2p::Software,
}

fn default_log_level() -> String {
    "info".into()
}

const fn default_history() -> bool {
    true
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LogFormat {
    #[default]
    Text,
    /// One JSON document in each line.
    Json,
}

impl LogFormat {
    fn is_text(&self) -> bool {
        *self == Self::Text
    }
}

/// The section `[p2p]`: connections to peers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct P2p {
    pub listen: Vec<String>,
    /// Multiaddresses of peers. The node connects to them, and reconnects when a connection is lost.
    pub peers: Vec<String>,
    /// Multiaddresses at which others reach this node, if these are not the ones it listens on.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub advertise: Vec<String>,
    /// Whether the node exchanges addresses with its peers, and dials those that it learns.
    #[serde(skip_serializing_if = "Clone::clone")]
    pub discovery: bool,
}

impl Default for P2p {
    fn default() -> Self {
        Self {
            listen: vec!["/ip4/127.0.0.1/tcp/0".into()],
            peers: Vec::new(),
            advertise: Vec::new(),
            discovery: true,
        }
    }
}

impl P2p {
    /// The first setting that is invalid, its value, and what would be valid.
    fn wrong_value(&self) -> Option<(&'static str, String, &'static str)> {
        for (field, list) in [("p2p.listen", &self.listen), ("p2p.peers", &self.peers)] {
            if let Some(bad) = list.iter().find(|address| !address.starts_with('/')) {
                let wanted = "multiaddresses such as /ip4/127.0.0.1/tcp/26000";
                return Some((field, format!("{bad:?}"), wanted));
            }
        }
        if self.advertise.len() > p2p::ADDRESSES_MAX {
            let value = format!("a list of {}", self.advertise.len());
            return Some(("p2p.advertise", value, "at most 4 addresses"));
        }
        let is_valid = |text: &&String| text.parse().is_ok_and(|a| p2p::can_advertise(&a));
        let bad = self.advertise.iter().find(|text| !is_valid(text))?;
        let wanted = "multiaddresses that others can dial, such as /ip4/203.0.113.7/tcp/26000 or \
                      /dns4/node.example/tcp/26000";
        Some(("p2p.advertise", format!("{bad:?}"), wanted))
    }
}

/// The section `[http]`: the HTTP API.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Http {
    /// Address on which the API listens. Port 0 chooses a free port.
    pub address: SocketAddr,
    /// Host names that the API answers to, besides `localhost` and IP addresses.
    pub allowed_hosts: Vec<String>,
    /// Origins whose web pages can use the API, such as `http://localhost:3000`. `*` allows all.
    pub allow_origins: Vec<String>,
    /// Whether reading and submitting need a token even on an open chain.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub require_token: bool,
    /// Whether the keys of validators and members count as tokens in spite of `require_token`.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub admit_members: bool,
    /// The URL at which other nodes reach the API, if that is not `address`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub advertise: Option<String>,
    /// A PEM file with the certificate for TLS, followed by those of its issuers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tls_certificate: Option<PathBuf>,
    /// A PEM file with the certificate's private key.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tls_key: Option<PathBuf>,
}

/// The two PEM files with which a node serves TLS.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TlsFiles {
    pub certificate: PathBuf,
    pub key: PathBuf,
}

impl Http {
    /// `None` if the node serves no TLS. A relative path begins in the node's `folder`.
    pub fn tls_files(&self, folder: &Path) -> Option<TlsFiles> {
        Some(TlsFiles {
            certificate: folder.join(self.tls_certificate.as_ref()?),
            key: folder.join(self.tls_key.as_ref()?),
        })
    }

    /// The first setting that is invalid, its value, and what would be valid.
    fn wrong_value(&self) -> Option<(&'static str, String, &'static str)> {
        // Hosts are compared with the host in a request, which has no scheme or port here. An entry with them would never match.
        if let Some(bad) = self.allowed_hosts.iter().find(|host| !is_host(host)) {
            let wanted = "names or addresses without scheme and port, such as node.example";
            return Some(("http.allowed_hosts", format!("{bad:?}"), wanted));
        }
        if let Some(bad) = self.allow_origins.iter().find(|origin| !is_origin(origin)) {
            let wanted = "origins with scheme, host and port, such as http://localhost:3000, or *";
            return Some(("http.allow_origins", format!("{bad:?}"), wanted));
        }
        if self.tls_certificate.is_some() != self.tls_key.is_some() {
            let missing = match self.tls_key {
                Some(_) => "http.tls_certificate",
                None => "http.tls_key",
            };
            let wanted = "a PEM file, because TLS needs both a certificate and its key";
            return Some((missing, "missing".into(), wanted));
        }
        let url = self.advertise.as_ref()?;
        let authority = url
            .strip_prefix("http://")
            .and_then(|rest| rest.split('/').next());
        let has_ip = authority.is_some_and(|text| text.parse::<SocketAddr>().is_ok());
        let wanted =
            "https://HOST or http://IP:PORT, with or without a path, and without a password";
        let is_valid = is_plain_url(url) && (has_ip || url.starts_with("https://"));
        (!is_valid).then(|| {
            (
                "http.advertise",
                format!("{:?}", without_passwords(url)),
                wanted,
            )
        })
    }
}

impl Default for Http {
    fn default() -> Self {
        Self {
            address: SocketAddr::from((Ipv4Addr::LOCALHOST, 0)),
            allowed_hosts: Vec::new(),
            allow_origins: Vec::new(),
            require_token: false,
            admit_members: false,
            advertise: None,
            tls_certificate: None,
            tls_key: None,
        }
    }
}

/// The section `[timing]`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Timing {
    /// How long to wait for a proposal.
    pub propose_timeout_ms: u64,
    /// How long to wait for the votes of a round.
    pub vote_timeout_ms: u64,
    /// How long to wait for a transaction before an empty block is made.
    pub idle_block_interval_ms: u64,
}

impl Default for Timing {
    fn default() -> Self {
        Self {
            propose_timeout_ms: 500,
            vote_timeout_ms: 300,
            idle_block_interval_ms: 1000,
        }
    }
}

/// The section `[snapshots]`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Snapshots {
    /// How many of the latest snapshots to keep. Only the newest [`PICTURES_MAX`] have a picture.
    pub keep: u32,
    /// The most bytes that they may have together. Fewer are kept if they are larger, but always the latest one.
    #[serde(
        skip_serializing_if = "Option::is_none",
        deserialize_with = "size::deserialize"
    )]
    pub bytes_max: Option<u64>,
}

impl Default for Snapshots {
    fn default() -> Self {
        Self {
            keep: 3,
            bytes_max: None,
        }
    }
}

/// The section `[sync]`: how a node catches up with the chain.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Sync {
    pub mode: SyncMode,
    /// Whether to fetch the blocks before the node's first one in the background. A follower of
    /// spaces keeps no blocks, and ignores this.
    #[serde(skip_serializing_if = "Clone::clone")]
    pub backfill: bool,
    /// A trusted block as `HEIGHT:HASH`. A snapshot is then verified with the validators of this block instead of those of the genesis.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub trust: Option<Checkpoint>,
    /// Sync only these spaces, updated at each snapshot. Empty to follow the whole chain.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub spaces: Vec<String>,
}

impl Default for Sync {
    fn default() -> Self {
        Self {
            mode: SyncMode::default(),
            backfill: true,
            trust: None,
            spaces: Vec::new(),
        }
    }
}

impl Config {
    /// The default configuration of a node called `name`.
    pub fn named(name: impl Into<String>) -> Self {
        Self {
            name: name.into(),
            log_level: default_log_level(),
            log_format: LogFormat::default(),
            history: default_history(),
            p2p: P2p::default(),
            http: Http::default(),
            timing: Timing::default(),
            ledger: Retention::default(),
            state: StateSettings::default(),
            snapshots: Snapshots::default(),
            sync: Sync::default(),
            signer: None,
            software: p2p::Software::default(),
        }
    }

    /// Parses and checks a configuration. `path` is only used in errors.
    pub fn parse(text: &str, path: &Path) -> Result<Self, ConfigError> {
        let config: Self = toml::from_str(text).map_err(|e| ConfigError::Malformed {
            path: path.to_owned(),
            line: line_of(text, e.span().map_or(0, |span| span.start)),
            message: e.message().to_owned(),
        })?;
        config.check(path)?;
        Ok(config)
    }

    pub fn to_toml(&self, path: &Path) -> Result<String, ConfigError> {
        toml::to_string(self).map_err(|e| ConfigError::Value {
            path: path.to_owned(),
            field: "the configuration",
            value: e.to_string(),
            wanted: "expressible in TOML",
        })
    }

    /// Describes the settings that are valid, but may not do what the operator expects.
    pub fn warnings(&self) -> Vec<String> {
        let mut warnings = self.ledger.warnings();
        warnings.extend(self.state.warning());
        let keep = self.snapshots.keep;
        if keep as usize > PICTURES_MAX {
            warnings.push(format!(
                "snapshots.keep is {keep}, but the chain keeps only {PICTURES_MAX} pictures: older \
                 snapshots are kept without their waiting transactions"
            ));
        }
        if let Some(bytes) = self
            .snapshots
            .bytes_max
            .filter(|max| *max < PLAUSIBLE_BYTES_MIN)
        {
            warnings.push(format!(
                "snapshots.bytes_max is {bytes}, and its unit is bytes: only the newest snapshot is kept"
            ));
        }
        if self.p2p.listen.is_empty() {
            warnings.push("p2p.listen is empty: no other node can connect to this one".into());
        }
        for name in &self.sync.spaces {
            if name.len() > SPACE_NAME_BYTES_MAX {
                warnings.push(format!(
                    "sync.spaces has {name:?}, which cannot exist: the name of a space has at most \
                     {SPACE_NAME_BYTES_MAX} bytes"
                ));
            }
        }
        warnings
    }

    /// Checks that all values are in range. `path` is only used in errors.
    pub fn check(&self, path: &Path) -> Result<(), ConfigError> {
        let wrong = |field, value: String, wanted| {
            let path = path.to_owned();
            Err(ConfigError::Value {
                path,
                field,
                value,
                wanted,
            })
        };
        if !is_name(&self.name) {
            let wanted =
                "1 to 64 letters, digits, '-', '_' or '.', beginning with a letter or digit";
            return wrong("name", format!("{:?}", self.name), wanted);
        }
        let timing = &self.timing;
        for (field, ms) in [
            ("timing.propose_timeout_ms", timing.propose_timeout_ms),
            ("timing.vote_timeout_ms", timing.vote_timeout_ms),
            (
                "timing.idle_block_interval_ms",
                timing.idle_block_interval_ms,
            ),
        ] {
            if !(1..=3_600_000).contains(&ms) {
                return wrong(field, ms.to_string(), "1 to 3600000");
            }
        }
        if let Some((field, value, wanted)) = self.ledger.fault() {
            return wrong(field, value, wanted);
        }
        if self.state.memory == Some(0) {
            let wanted = "at least 1; leave it out for half of the machine's memory";
            return wrong("state.memory", "0".into(), wanted);
        }
        if self.snapshots.keep == 0 {
            return wrong("snapshots.keep", "0".into(), "at least 1");
        }
        let spaces = &self.sync.spaces;
        if spaces.len() > SPACES_MAX {
            let count = spaces.len().to_string();
            return wrong("sync.spaces", count, "at most 1000 spaces");
        }
        let fits = |name: &&String| (1..=FOLLOWED_NAME_BYTES_MAX).contains(&name.len());
        if let Some(bad) = spaces.iter().find(|name| !fits(name)) {
            let value = format!("a name of {} bytes", bad.len());
            return wrong("sync.spaces", value, "names of 1 to 64 bytes");
        }
        let of_signer = || self.signer.as_ref()?.wrong_value();
        let of_network = self.p2p.wrong_value().or_else(of_signer);
        if let Some((field, value, wanted)) = of_network.or_else(|| self.http.wrong_value()) {
            return wrong(field, value, wanted);
        }
        Ok(())
    }
}

/// Whether a text can be the name of a node or a key. It is used as a file name.
pub fn is_name(text: &str) -> bool {
    let fits = (1..=NODE_NAME_BYTES_MAX).contains(&text.len());
    fits && text.starts_with(|c: char| c.is_ascii_alphanumeric())
        && text
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c))
}

/// The number of the line that contains byte `offset`, counted from 1.
fn line_of(text: &str, offset: usize) -> usize {
    let before = text.as_bytes().get(..offset).unwrap_or_default();
    before.iter().filter(|&&byte| byte == b'\n').count() + 1
}

#[cfg(test)]
mod tests;
