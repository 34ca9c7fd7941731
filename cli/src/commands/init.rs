//! `tintype init`: creates a node's folder with a key and a configuration, for a node outside a testnet.

use crate::{
    context::Context,
    failure::{Failure, Result},
    table::fields,
    testnet::{create::KeepArgs, network_config::peer_id},
};
use clap::Args;
use ledger::{hash::Address, keys::PublicKey};
use node::config::{Config, ConfigError, NodeDir};
use serde::{Deserialize, Serialize};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

pub const DEFAULT_LISTEN: &str = "/ip4/0.0.0.0/tcp/26000";
pub const DEFAULT_HTTP: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 26001);

/// `tintype init`.
#[derive(Debug, Args)]
pub struct InitArgs {
    /// Name of the node [default: name of the folder]
    #[arg(long)]
    pub name: Option<String>,
    /// Multiaddress to listen on for peers (repeatable)
    #[arg(
        long,
        value_name = "MULTIADDR",
        default_value = DEFAULT_LISTEN
    )]
    pub listen: Vec<String>,
    /// Address of the HTTP API
    #[arg(long, value_name = "ADDRESS", default_value_t = DEFAULT_HTTP)]
    pub http: SocketAddr,
    /// Multiaddress of a peer to connect to, such as /ip4/192.0.2.7/tcp/26000 (repeatable)
    #[arg(long = "peer", value_name = "MULTIADDR")]
    pub peers: Vec<String>,
    #[command(flatten)]
    pub keep: KeepArgs,
}

/// The public identity of a node, as printed by `init --json` and read by `genesis`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct NodeIdentity {
    pub name: String,
    pub address: Address,
    pub public_key: PublicKey,
    #[serde(default)]
    pub peer_id: String,
    #[serde(default)]
    pub dir: String,
}

pub fn run(context: &Context, args: &InitArgs) -> Result {
    if !context.dir_given {
        return Err(Failure::usage(
            "--dir is required: the folder for the new node",
        ));
    }
    let dir = NodeDir::new(&context.dir);
    let shown = context.dir.display();
    dir.check_volumes()?;
    let has_wal = !ledger::store::volume::content(&dir.wal())?.is_empty();
    if dir.config_file().exists() || dir.key_file().exists() || has_wal {
        let message = format!("{shown} already contains a node");
        return Err(Failure::failed("exists", message).help("choose another --dir"));
    }
    let folder = context
        .dir
        .file_name()
        .map(|n| n.to_string_lossy().into_owned());
    let name = args
        .name
        .clone()
        .or(folder)
        .unwrap_or_else(|| "node".into());
    let mut config = Config::named(&name);
    config.p2p.listen.clone_from(&args.listen);
    config.p2p.peers.clone_from(&args.peers);
    config.http.address = args.http;
    config.ledger = args.keep.retention(context.out);
    config.check(&dir.config_file()).map_err(option_failure)?;
    std::fs::create_dir_all(dir.path())
        .map_err(|e| Failure::io("cannot create the folder", dir.path(), &e))?;
    dir.write_config(&config)?;
    let key = dir.create_identity()?;
    let public_key = key.public_key();
    let identity = NodeIdentity {
        name,
        address: key.address(),
        public_key,
        peer_id: peer_id(&public_key),
        dir: shown.to_string(),
    };
    context.out.result(&identity, || {
        let next = format!(
            "create {} with `tintype genesis`",
            dir.genesis_file().display()
        );
        fields(&[
            ("name", identity.name.clone()),
            ("address", identity.address.to_bech32()),
            ("public key", identity.public_key.to_bech32()),
            ("peer id", identity.peer_id.clone()),
            ("next", next),
        ])
    });
    Ok(())
}

/// Names the option instead of the field in tintype.toml, since the file does not exist yet.
pub(super) fn option_failure(error: ConfigError) -> Failure {
    let ConfigError::Value {
        field,
        value,
        wanted,
        ..
    } = error
    else {
        return error.into();
    };
    let option = match field {
        "name" => "--name (or the folder's name)",
        "p2p.listen" => "--listen",
        "p2p.peers" => "--peer",
        other => other,
    };
    Failure::usage(format!("invalid {option} {value}: it must be {wanted}"))
        .help("see the example in `tintype init --help`")
}
