//! `tintype init`: creates a node's folder with a key and a configuration, for a node outside a testnet.

use crate::{
    failure::{Failure, Result},
    files::write_public,
    nodes::context::Context,
    output::table::fields,
    setup::{
        new_node::{InitArgs, NodeIdentity, all_or_nothing, folder, next_step},
        saved_key::{self, has_wal},
        settings::host_config,
    },
    testnet::{network_config::peer_id, seeded},
};
use ledger::{
    genesis::Genesis,
    keys::{PublicKey, SecretKey},
};
use node::config::{NodeDir, read_genesis};

pub fn run(context: &Context, args: &InitArgs) -> Result {
    let (dir, shown) = (folder(context)?, context.dir.display());
    let saved = args.key.as_deref().map(|file| saved_key::read(file, &dir));
    let saved = saved.transpose()?;
    let is_taken = match saved {
        Some(_) => dir.config_file().exists() && dir.key_file().exists(),
        None => dir.config_file().exists() || dir.key_file().exists() || has_wal(&dir)?,
    };
    if is_taken {
        let message = format!("{shown} already contains a node");
        return Err(Failure::failed("exists", message).help(
            "choose another --dir; to complete a node that has lost files, add `--key FILE`",
        ));
    }
    let name = args.name.clone().unwrap_or_else(|| context.folder_name());
    let config = match dir.config_file().exists() {
        true => dir.config()?,
        false => host_config(&name),
    };
    let config = match saved {
        Some(_) => args.settings.over_returning(config, context.out)?,
        None => args.settings.over(config, context.out)?,
    };
    let genesis = args.genesis.as_deref().map(read_genesis).transpose()?;
    let has_genesis = dir.genesis_file().exists();
    if let Some(given) = genesis.as_ref().filter(|_| has_genesis)
        && given.chain_id() != dir.genesis()?.chain_id()
    {
        let message = format!("{shown} already contains the genesis of another chain");
        return Err(Failure::failed("exists", message).help("choose another --dir"));
    }
    let key = all_or_nothing(&dir, || {
        if let Some(genesis) = genesis.filter(|_| !has_genesis) {
            write_public(&dir.genesis_file(), genesis.to_json().as_bytes())?;
        }
        seeded::check_listening(&dir, &config)?;
        let key = match saved {
            Some(key) => adopt(context, &dir, &key).map(|()| key)?,
            None => dir.create_identity()?,
        };
        Ok(dir.write_config(&config).map(|()| key)?)
    })?;
    let public_key = key.public_key();
    let identity = NodeIdentity {
        name: config.name,
        address: key.address(),
        public_key,
        address_text: key.address().to_bech32(),
        public_key_text: public_key.to_bech32(),
        peer_id: peer_id(&public_key),
        dir: shown.to_string(),
    };
    context.out.result(&identity, || {
        fields(&[
            ("name", identity.name.clone()),
            ("address", identity.address.to_bech32()),
            ("public key", identity.public_key.to_bech32()),
            ("peer id", identity.peer_id.clone()),
            ("next", next_step(&dir)),
        ])
    });
    if let Some(advice) = dir
        .genesis()
        .ok()
        .and_then(|genesis| admission(&genesis, public_key))
    {
        context.out.note(&advice);
    }
    Ok(())
}

/// How a node gets into a private chain whose genesis does not list it. Validators that reach each
/// other only through sentries cannot approve those, so the genesis must list sentries.
fn admission(genesis: &Genesis, key: PublicKey) -> Option<String> {
    let is_validator = genesis.validators.iter().any(|one| one.public_key == key);
    if is_validator || genesis.members.as_ref()?.contains(&key) {
        return None;
    }
    let key = key.to_bech32();
    Some(format!(
        "The chain is private, and its genesis does not list this node. To admit it, more than two thirds of the validators run:\n\n  \
         tintype tx member add {key}\n\n\
         If the chain cannot begin without this node, as with a sentry, make the genesis again with `--member {key}`."
    ))
}

/// A validator that needs no other one has nobody to ask whether its chain has begun.
fn adopt(context: &Context, dir: &NodeDir, key: &SecretKey) -> Result {
    if dir.genesis_file().exists() {
        let genesis = dir.genesis()?;
        saved_key::refuse_public(key, &genesis)?;
        if node::runtime::decides_alone(&genesis, key.public_key()) && !has_wal(dir)? {
            context.out.note(
                "warning: this validator has a quorum by itself. If its chain has run before, do not start this \
                 node: use `tintype restore` with a backup, or with the folder of another node",
            );
        }
    }
    saved_key::install(dir, key, true)
}
