//! Finds out what is wrong with a node's folder, for [`node::diagnosis`]. It changes no file there.
//!
//! `tintype node`, `status` and `doctor` all use these checks.

mod data;
mod host;
pub mod start_once;

pub use host::check_disk;

use crate::failure::Failure;
use ledger::{genesis::Genesis, hash::ChainId};
use node::{
    Multiaddr,
    config::{Config, NodeDir},
    diagnosis::{FolderFault, FolderFaultKind as Kind},
    runtime::NodeError,
};
use recovery::restore::replaced;
use start_once::OnceArgs;

/// What a check has found, in a few words, or the fault.
pub type Checked<T = String> = Result<T, FolderFault>;

/// Each check by its name, in the order in which a starting node would fail.
#[derive(Debug, Default)]
pub struct FolderChecks(pub Vec<(String, Checked)>);

/// What the later checks need of the start files.
struct ValidFiles {
    config: Option<Config>,
    genesis: Option<Genesis>,
    once: OnceArgs,
}

impl FolderChecks {
    /// The checks before a node opens its data, and so finds the other faults itself.
    pub fn of_start_files(dir: &NodeDir) -> Self {
        let mut checks = Self::default();
        checks.add_start_files(dir);
        checks
    }

    /// What a running node needs for its next start, and does not watch itself.
    pub fn of_running(dir: &NodeDir) -> Self {
        let mut checks = Self::default();
        checks.add_start_once(dir);
        if let Ok(config) = dir.config() {
            checks.add("configuration", check_config(dir, &config));
            checks.add_addresses(dir, &config);
        }
        checks
    }

    pub fn all(dir: &NodeDir) -> Self {
        let mut checks = Self::default();
        let files = checks.add_start_files(dir);
        checks.add_data(dir, &files);
        checks.add_volumes(dir);
        if let Some(config) = &files.config {
            checks.add_addresses(dir, config);
        }
        checks
    }

    /// Checks that the node has the genesis of its testnet's `chain`.
    pub fn expect_chain(&mut self, dir: &NodeDir, chain: ChainId) {
        let own = dir.genesis().ok().map(|genesis| genesis.chain_id());
        if let Some(own) = own.filter(|own| *own != chain) {
            let message = format!(
                "its genesis.json defines chain {own:.12}, but the testnet's genesis.json defines \
                 chain {chain:.12}"
            );
            let fault = FolderFault::new(Kind::BadFile, message);
            self.add(
                "genesis",
                Err(fault.help("put the right genesis.json back")),
            );
        }
    }

    pub fn faults(&self) -> Vec<FolderFault> {
        self.0
            .iter()
            .filter_map(|(_, checked)| checked.clone().err())
            .collect()
    }

    /// Replaces a check of the same name that has passed.
    fn add(&mut self, name: &str, checked: Checked) {
        self.0
            .retain(|(other, earlier)| other != name || earlier.is_err());
        self.0.push((name.into(), checked));
    }

    fn add_start_files(&mut self, dir: &NodeDir) -> ValidFiles {
        let config = read_config(dir);
        self.add(
            "configuration",
            config.clone().and_then(|config| check_config(dir, &config)),
        );
        self.add("key", check_key(dir));
        let genesis = read_genesis(dir);
        let chain = genesis
            .as_ref()
            .map(|genesis| format!("chain {:.12}", genesis.chain_id()));
        self.add("genesis", chain.map_err(Clone::clone));
        let once = self.add_start_once(dir);
        if !once.resume_replaced
            && let Err(error) = replaced::refuse(dir)
        {
            self.add("chain", Err(fault(Kind::Replaced, error)));
        }
        ValidFiles {
            config: config.ok(),
            genesis: genesis.ok(),
            once,
        }
    }

    fn add_start_once(&mut self, dir: &NodeDir) -> OnceArgs {
        let options = start_once::read_file(dir).unwrap_or_else(|failure| {
            self.add(start_once::FILE, Err(fault(Kind::BadFile, failure)));
            None
        });
        options.unwrap_or_default()
    }
}

/// Keeps the code and the texts of an error.
pub fn fault(kind: Kind, error: impl Into<Failure>) -> FolderFault {
    let failure: Failure = error.into();
    FolderFault {
        kind,
        code: failure.code.into(),
        message: failure.message,
        help: failure.help.into(),
    }
}

fn read_config(dir: &NodeDir) -> Checked<Config> {
    if dir.config_file().is_file() {
        return dir.config().map_err(|error| fault(Kind::BadFile, error));
    }
    let path = dir.path().display();
    let message = format!("{path} is not the folder of a node: it has no tintype.toml");
    Err(
        fault(Kind::NoConfig, Failure::failed("not_a_node", message)).help(
            "choose another --dir, or create a node with `tintype join LINE` or `tintype init`; \
         for a node that has lost its disk, add `--key FILE` with its saved key, or use \
         `tintype restore` if it was the only validator",
        ),
    )
}

fn check_config(dir: &NodeDir, config: &Config) -> Checked {
    let (_, level_warning) =
        crate::log::level::of_node(dir).map_err(|error| fault(Kind::BadFile, error))?;
    let p2p = &config.p2p;
    for text in p2p.listen.iter().chain(&p2p.peers).chain(&p2p.advertise) {
        if let Err(error) = text.parse::<Multiaddr>() {
            let error = NodeError::Address {
                text: text.clone(),
                why: error.to_string(),
            };
            return Err(FolderFault::new(Kind::BadFile, error.to_string()));
        }
    }
    if let Some(files) = config.http.tls_files(dir.path()) {
        node::api::ServerCertificate::open(files).map_err(|error| fault(Kind::BadFile, error))?;
    }
    let mut found = vec!["valid".to_owned()];
    found.extend(level_warning);
    found.extend(config.warnings());
    Ok(found.join("; "))
}

fn check_key(dir: &NodeDir) -> Checked {
    match dir.key() {
        Ok(key) => Ok(key.public_key().to_bech32()),
        Err(error) if dir.key_file().symlink_metadata().is_ok() => Err(fault(Kind::BadFile, error)),
        // `join` writes the key after its mark.
        Err(_) if dir.joining_file().exists() => Ok("none yet".into()),
        Err(error) => Err(fault(Kind::BadFile, error).help(format!(
            "put the saved key back with `tintype init --key FILE --dir {}`",
            dir.path().display()
        ))),
    }
}

fn read_genesis(dir: &NodeDir) -> Checked<Genesis> {
    let path = dir.path().display();
    if dir.joining_file().exists() {
        let message = format!("`tintype join` has not finished in {path}");
        return Err(
            fault(Kind::JoinUnfinished, Failure::failed("not_joined", message)).help(
                "run it again; to trust a genesis.json instead of the invitation, delete the file \
             `joining`",
            ),
        );
    }
    if !dir.genesis_file().exists() {
        let message = format!("{path} has no genesis.json");
        return Err(fault(Kind::NoGenesis, Failure::failed("genesis_missing", message)).help(
            "get it with `tintype join LINE`, copy it from another node of the chain, or create a \
             new chain with `tintype genesis`",
        ));
    }
    dir.genesis().map_err(|error| fault(Kind::BadFile, error))
}
