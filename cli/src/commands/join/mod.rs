//! `tintype join`: makes a node's folder from an invitation, and syncs it.
//!
//! Each step leaves out what the folder has already, so the command can be killed and run again.

mod recall;
mod syncing;

use crate::{
    failure::{Exit, Failure, Result},
    files::{make_public, write_public},
    log,
    nodes::context::Context,
    output::{
        Output,
        interrupt::{self, UnfinishedWork},
        sync_bar::progress_bar,
        table::fields,
    },
    setup::{
        claim::claim_folder,
        invitation_line,
        new_node::{self, InitArgs},
        saved_key,
        settings::host_config,
    },
    testnet::seeded,
};
use clap::Args;
use ledger::{
    keys::PublicKey,
    store::disk::{remove_file, write_atomic},
};
use node::{
    config::{Config, NodeDir, read_genesis},
    past::Past,
    runtime::bootstrap::{self, BootstrapError, BootstrapEvent, Bootstrapped, Invitation},
};
use serde_json::json;

const NEW_LINE: &str =
    "get a new line from `tintype invite`, and run this again with the same --dir";
const AGAIN: &str = "run the same command again to resume";

#[derive(Debug, Args)]
pub struct JoinArgs {
    /// Invitation printed by `tintype invite`. Get it from somebody you trust
    pub line: String,
    #[command(flatten)]
    pub init: InitArgs,
}

pub fn run(context: &Context, args: &JoinArgs) -> Result {
    let invitation = invitation_line::decode(&args.line)?;
    if invitation.has_expired() {
        return Err(outdated(
            "its block is over 14 days old, or this machine's clock is wrong",
        ));
    }
    let dir = new_node::folder(context)?;
    let mut config = prepare_folder(context, args, &dir, &invitation)?;
    let work = UnfinishedWork {
        message: format!("{} has not joined yet", config.name),
        help: AGAIN.into(),
        ..UnfinishedWork::default()
    };
    interrupt::set_unfinished("join", work);
    let listen =
        |config: &Config| node::runtime::listen(config).map_err(|error| syncing::failed(&error));
    let recalls = recall::is_pending(&dir);
    // Before the wait for approvals, which should not end with a port that is taken.
    let http = (!recalls).then(|| listen(&config)).transpose()?;
    let key = dir.key()?.public_key();
    let fetches_genesis = !dir.genesis_file().exists();
    let learnt = visit_peers(context.out, &dir, (&config, key), &invitation)?;
    if fetches_genesis {
        make_public(&dir.genesis_file());
    }
    if args.init.key.is_some() {
        // Without this key, which is no secret, the folder can take the right one.
        saved_key::refuse_public(&dir.key()?, &dir.genesis()?)
            .inspect_err(|_| drop(remove_file(&dir.key_file())))?;
    }
    if recalls {
        config = recall::settings(
            context,
            &args.init,
            &dir,
            &config,
            learnt.own_record.as_ref(),
        )?;
        dir.write_config(&config)?;
        write_atomic(&dir.joining_file(), b"")?;
    }
    seeded::check_listening(&dir, &config)?;
    let http = http.map_or_else(|| listen(&config), Ok)?;
    let status = syncing::run(context.out, &dir, &http, learnt.trusted)?;
    if dir.joining_file().exists() {
        remove_file(&dir.joining_file())?;
    }
    interrupt::clear_unfinished("join");
    let past = Past::open(&dir.past()).map_err(|e| Failure::io("cannot read", &dir.past(), &e))?;
    let lacks_past = past.is_none() && dir.genesis()?.continues.is_some();
    if lacks_past {
        context.out.note("warning: no node of the invitation has the blocks from before this chain began. To get them, run this again with the line of a node that has the folder `past`");
    }
    let document = json!({
        "name": config.name, "public_key": key, "public_key_text": key.to_bech32(),
        "chain_id": invitation.chain_id, "height": status.height,
        "root": status.state_root, "origin": status.origin, "lacks_past": lacks_past,
    });
    context.out.result(&document, || {
        fields(&[
            ("name", config.name.clone()),
            ("public key", key.to_bech32()),
            ("chain", invitation.chain_id.to_string()),
            ("height", status.height.to_string()),
            (
                "state root",
                status.state_root.unwrap_or_default().to_string(),
            ),
            ("next", new_node::next_step(&dir)),
        ])
    });
    Ok(())
}

/// Makes what the folder lacks, and claims it. The options and the peers are added to its settings.
fn prepare_folder(
    context: &Context,
    args: &JoinArgs,
    dir: &NodeDir,
    invitation: &Invitation,
) -> Result<Config> {
    let init = &args.init;
    let before = dir
        .config_file()
        .exists()
        .then(|| dir.config())
        .transpose()?;
    let mut config = before
        .clone()
        .unwrap_or_else(|| host_config(&context.folder_name()));
    config.name = init.name.clone().unwrap_or(config.name);
    let mut config = match init.key {
        Some(_) => init.settings.over_returning(config, context.out)?,
        None => init.settings.over(config, context.out)?,
    };
    // Without their keys, which may be replaced.
    for address in invitation.peers.iter().flat_map(|(_, addresses)| addresses) {
        if !config.p2p.peers.contains(address) {
            config.p2p.peers.push(address.clone());
        }
    }
    let given = init.genesis.as_deref().map(read_genesis).transpose()?;
    if given
        .as_ref()
        .is_some_and(|given| given.chain_id() != invitation.chain_id)
    {
        return Err(
            Failure::usage("--genesis is of another chain than the invitation")
                .help("leave --genesis out"),
        );
    }
    let saved = init.key.as_deref().map(|file| saved_key::read(file, dir));
    let saved = saved.transpose()?;
    refuse_taken(
        context,
        dir,
        (before.as_ref(), saved.is_some()),
        (&config, invitation),
    )?;
    let whole = interrupt::postpone();
    new_node::all_or_nothing(dir, || {
        if before.is_none() && saved.is_some() {
            write_atomic(&dir.joining_file(), recall::PENDING)?;
        }
        if before.as_ref() != Some(&config) {
            dir.write_config(&config)?;
        }
        if !dir.genesis_file().exists() && !recall::is_pending(dir) {
            write_atomic(&dir.joining_file(), b"")?;
        }
        match &saved {
            Some(key) => saved_key::install(dir, key, false),
            None if dir.key_file().exists() => Ok(()),
            None => Ok(dir.create_identity().map(drop)?),
        }
    })?;
    drop(whole);
    if let Some(genesis) = given.filter(|_| !dir.genesis_file().exists()) {
        write_public(&dir.genesis_file(), genesis.to_json().as_bytes())?;
    }
    log::start_at("error")?;
    claim_folder(dir, &Default::default())?;
    Ok(config)
}

/// `before` are the settings that the folder has.
fn refuse_taken(
    context: &Context,
    dir: &NodeDir,
    (before, has_saved_key): (Option<&Config>, bool),
    (config, invitation): (&Config, &Invitation),
) -> Result {
    let taken = |what: &str| {
        Failure::failed("exists", format!("{} {what}", dir.path().display()))
            .help("choose another --dir")
    };
    let has_genesis = dir.genesis_file().exists();
    if has_genesis && dir.genesis()?.chain_id() != invitation.chain_id {
        return Err(taken("already contains the genesis of another chain"));
    }
    if dir.is_running() {
        return Err(taken("has a node that is running, or joining"));
    }
    let has_joined = has_genesis && !dir.joining_file().exists();
    if let Some(other) = before.filter(|before| has_joined && before.name != config.name) {
        return Err(taken(&format!("already contains the node {}", other.name)));
    }
    // A key or a log from elsewhere must not become that of a node that has never signed.
    let is_foreign = match dir.key_file().exists() {
        true => before.is_none(),
        false => saved_key::has_wal(dir)?,
    };
    if is_foreign && !has_saved_key {
        return Err(taken("already contains a node").help(
            "choose another --dir; to complete a node that has lost files, add `--key FILE`",
        ));
    }
    if before.is_none() && context.local_nodes().is_ok_and(|all| !all.is_empty()) {
        return Err(taken("already contains a node"));
    }
    Ok(())
}

fn visit_peers(
    out: Output,
    dir: &NodeDir,
    (config, key): (&Config, PublicKey),
    invitation: &Invitation,
) -> Result<Bootstrapped> {
    let (bar, name) = (progress_bar(out), &config.name);
    bar.set_message(format!("{name}: asking the peers"));
    let on_event = |event| match event {
        BootstrapEvent::Refused => {
            let note = format!(
                "The chain is private. To admit {name}, more than two thirds of its validators run:\n\n  tintype tx member add {}\n\nThey should not admit a key that they removed or replaced on purpose. Waiting for their approval.",
                key.to_bech32()
            );
            bar.suspend(|| out.note(&note));
        }
        BootstrapEvent::Past { done, total } => {
            if done == 1 {
                bar.set_message(format!("{name}: {total} blocks from before the restore"));
                bar.set_length(total);
            }
            bar.set_position(done);
        }
    };
    let recalled = recall::is_pending(dir).then_some(key);
    let learnt = bootstrap::run(dir, config, invitation, recalled, &on_event);
    bar.finish_and_clear();
    learnt.map_err(|error| match &error {
        BootstrapError::OtherChain if dir.genesis_file().exists() => outdated(&error.to_string())
            .help("this folder is of the old chain: get a new line from `tintype invite`, and join with another --dir"),
        BootstrapError::OtherChain | BootstrapError::NoTrustedBlock(_) => {
            outdated(&error.to_string())
        }
        BootstrapError::Unreachable => Failure::unreachable(format!(
            "{error}, at {}",
            config.p2p.peers.join(", ")
        ))
        .help(node::directory::ip_version_mismatch(config).unwrap_or_else(|| {
            format!("check the firewall, or add --peer HOST:PORT; if the nodes have moved, {NEW_LINE}")
        })),
        BootstrapError::NoGenesis => Failure::unreachable(error.to_string()).help(
            "copy genesis.json from a node, and add --genesis FILE",
        ),
        BootstrapError::Past(cause) => match cause.kind() {
            std::io::ErrorKind::InvalidData => {
                Failure::new(Exit::Disagreement, "verification_failed", error.to_string())
                    .help("run this again with the line of a node whose folder `past` is intact")
            }
            std::io::ErrorKind::TimedOut => Failure::unreachable(error.to_string()).help("run this again with the line of a node that this host reaches"),
            _ => Failure::failed("io", error.to_string())
                .help(format!("check the disk, and {AGAIN}")),
        },
        BootstrapError::Node(error) => syncing::failed(error),
    })
}

fn outdated(why: &str) -> Failure {
    Failure::new(
        Exit::Refused,
        "outdated_invitation",
        format!("the invitation is outdated: {why}"),
    )
    .help(NEW_LINE)
}
