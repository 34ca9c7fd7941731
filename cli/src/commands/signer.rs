//! `tintype signer`: holds a validator's key, and signs for its nodes.

use crate::{
    failure::{Exit, Failure, Result},
    log,
    names::passphrase,
    nodes::context::Context,
    testnet::seeded,
};
use clap::Args;
use ledger::{
    keys::{PublicKey, SecretKey},
    units::Height,
};
use node::{
    config::{ConfigError, KeyFile, NodeDir},
    signer::{Signer, SignerOptions},
};
use std::{
    net::{SocketAddr, TcpListener},
    time::Duration,
};

const DEVICE_POLL_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Debug, Args)]
pub struct SignerArgs {
    /// Address on which the nodes reach the signer
    #[arg(long, value_name = "IP:PORT", env = "TINTYPE_SIGNER_LISTEN")]
    pub listen: SocketAddr,
    /// Public key of a node that may request signatures, as `tintype init` prints it (repeatable)
    #[arg(
        long,
        value_name = "KEY",
        required = true,
        value_delimiter = ',',
        env = "TINTYPE_SIGNER_ALLOW"
    )]
    pub allow: Vec<PublicKey>,
    /// Sign from this height on. Give it only if the key has signed nothing there elsewhere
    #[arg(long, value_name = "HEIGHT")]
    pub vote_from: Option<u64>,
    /// Let a spare node take over in the middle of a height, if the active node is lost
    #[arg(long)]
    pub hand_over: bool,
}

pub fn run(context: &Context, args: &SignerArgs) -> Result {
    let dir = NodeDir::new(&context.dir);
    if !dir.key_file().exists() || !dir.genesis_file().exists() {
        let message = format!("{} lacks `key` or genesis.json", dir.path().display());
        return Err(Failure::usage(message)
            .help("set --dir to a folder with the validator's key and the chain's genesis"));
    }
    log::start_at("info")?;
    // A service is not restarted after this exit code. An HSM locks after a few wrong PINs.
    let for_good = |failure| Failure {
        exit: Exit::Usage,
        ..failure
    };
    let genesis = dir.genesis().map_err(|error| for_good(error.into()))?;
    let key = wait_for_key(&dir).map_err(for_good)?;
    seeded::check_node_key(&key).map_err(for_good)?;
    let public_key = key.public_key();
    if args.allow.contains(&public_key) {
        return Err(Failure::usage("--allow has the validator's key")
            .help("give the node a key of its own with `tintype init`, and allow that one"));
    }
    let mut options = SignerOptions::default();
    options.nodes.clone_from(&args.allow);
    (options.vote_from, options.hand_over) = (args.vote_from.map(Height), args.hand_over);
    let signer = Signer::open(dir.path(), key, &genesis, options)
        .map_err(|error| Failure::io("cannot open the guard in", dir.path(), &error))?;
    let bound =
        TcpListener::bind(args.listen).and_then(|socket| Ok((socket.local_addr()?, socket)));
    let (address, listener) = bound.map_err(|error| {
        Failure::failed(
            "signer_failed",
            format!("cannot listen on {}: {error}", args.listen),
        )
    })?;
    let (chain, validator) = (genesis.chain_id(), public_key.to_bech32());
    tracing::info!(%address, %chain, validator, "signing");
    let message = format!("the signer has stopped: {}", signer.serve(listener));
    Err(Failure::failed("signer_failed", message).help("repair the disk, and start it again"))
}

/// Opens the key, and waits for as long as its device is away.
fn wait_for_key(dir: &NodeDir) -> Result<SecretKey> {
    let (file, mut logged) = (KeyFile::read(&dir.key_file())?, String::new());
    loop {
        match file.open(&passphrase::of_key) {
            Err(away @ ConfigError::DeviceAway { .. }) => {
                if std::mem::replace(&mut logged, away.to_string()) != logged {
                    tracing::warn!("{away}; waiting for the device");
                }
                std::thread::sleep(DEVICE_POLL_INTERVAL);
            }
            opened => return Ok(opened?),
        }
    }
}
