//! `tintype restore`: starts a new network from archives, backups or node folders.

mod belongings;
mod host;
mod old_nodes;

use crate::{
    archives::{
        completeness::CompletenessArgs,
        download::NamedArchive,
        restored::{print, warn},
        trust::TrustArgs,
    },
    failure::{Failure, Result},
    home::inherited,
    nodes::context::Context,
    setup::first_block::start_in_background,
    testnet::{
        DEFAULT_DIR, Testnet,
        create::{
            Plan, SuccessorPlan, VALIDATORS_MAX, create_successor, lock_for_creation, make_dir,
        },
        seeded,
    },
};
use clap::{Args, ValueEnum};
use ledger::{
    hash::Address,
    keys::{PublicKey, SecretKey},
    state::State,
    units::Height,
};
use node::config::{NodeDir, read_key};
use recovery::{
    RecoveryOptions,
    files::workspace::Workspace,
    restore::{
        replaced,
        replay::{Recovery, recover},
        report::RestoreReport,
    },
    sources::nodes_in,
};
use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
};

#[derive(Debug, Args)]
#[command(mut_arg("genesis", |arg| arg.help("Verify the sources with this genesis of the old network [default: only check that they are consistent]")))]
pub struct RestoreArgs {
    /// Archive, backup, s3://BUCKET/PREFIX[@HEIGHT], or folder of a node or a testnet. Their data is not changed. With --dry-run, a height or `latest` is a snapshot of ./testnet
    #[arg(value_name = "SOURCE", required = true)]
    pub from: Vec<String>,
    /// Restore the state after this block [default: the last one]
    #[arg(long, value_name = "H")]
    pub to_height: Option<u64>,
    /// Source of the chain that the restored one continued, to keep its blocks readable (repeatable, newest first)
    #[arg(long, value_name = "SOURCE")]
    pub past: Vec<String>,
    /// Number of validators of the new network
    #[arg(long, value_name = "N", default_value_t = 4, value_parser = clap::value_parser!(u16).range(1..=VALIDATORS_MAX as i64))]
    pub validators: u16,
    /// Give each validator of the new testnet a sentry as its only peer
    #[arg(long, conflicts_with = "label")]
    pub sentries: bool,
    /// Key file of a validator of the new network (repeatable). Its old folder is marked as replaced. The other validators get new keys
    #[arg(long, value_name = "FILE")]
    pub validator_key: Vec<PathBuf>,
    /// First port to use, with two ports per node [default: free ports from 26000]
    #[arg(long, value_name = "PORT", value_parser = clap::value_parser!(u16).range(1024..))]
    pub base_port: Option<u16>,
    /// What to do with the pending transactions. With --to-height they are dropped by default
    #[arg(
        long,
        value_enum,
        default_value = "keep",
        default_value_if("to_height", clap::builder::ArgPredicate::IsPresent, "drop")
    )]
    pub in_flight: KeepOrDrop,
    /// Verify everything and show what would happen, without creating anything. The old nodes may run
    #[arg(long)]
    pub dry_run: bool,
    /// Restore although a running node cannot be asked over TLS whether it follows the old chain
    #[arg(long)]
    pub force: bool,
    #[command(flatten)]
    pub trust: TrustArgs,
    #[command(flatten)]
    pub completeness: CompletenessArgs,
    #[command(flatten)]
    pub host: host::HostArgs,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum KeepOrDrop {
    /// Apply them in the first block
    Keep,
    /// Leave them out. An archive then gives the state of its snapshot, even if its picture is damaged
    Drop,
}

pub fn run(context: &Context, mut args: RestoreArgs) -> Result {
    let named = args
        .from
        .iter()
        .map(|text| NamedArchive::for_new_network(context, text));
    let archives: Vec<NamedArchive> = named.collect::<Result<_>>()?;
    args.from = archives.iter().map(|one| one.location.clone()).collect();
    if archives.iter().any(|one| one.origin().is_some()) && args.trust.trust.is_empty() {
        let genesis = Testnet::at(Path::new(DEFAULT_DIR)).genesis_file();
        args.trust.genesis.get_or_insert(genesis);
    }
    restore(context, &args)
}

fn restore(context: &Context, args: &RestoreArgs) -> Result {
    if let Some(label) = &args.host.label {
        return host::run(context, args, label);
    }
    if args.host.settings.are_for_one_node() {
        return Err(Failure::usage(
            "options such as --listen and --peer set up one node, and need --label",
        )
        .help("add --label, --validator and --key, or remove them to restore a testnet"));
    }
    let validator_keys = read_validator_keys(args)?;
    let load = |workspace: Option<&mut Workspace>| -> Result<_> {
        let recovery = args.recover(context, workspace)?;
        refuse_public_keys(args, &validator_keys, &recovery.state)?;
        Ok(recovery)
    };
    if args.dry_run {
        let given = validator_keys.iter().map(SecretKey::public_key).collect();
        print(
            context,
            &RestoreReport::without_genesis(&load(None)?, given)?,
            None,
        );
        return Ok(());
    }
    let testnet = Testnet::at(&context.dir);
    let plan = Plan {
        validators: Some(usize::from(args.validators)),
        sentries: args.sentries,
        base_port: args.base_port,
        ..Plan::default()
    };
    let _lock = lock_for_creation(&testnet, &plan, &|| false)?;
    let successor = create_successor(&testnet, &plan, |workspace| {
        Ok(SuccessorPlan {
            recovery: load(Some(workspace))?,
            validator_keys: validator_keys.clone(),
            funds_accounts: false,
            allows_impersonation: false,
        })
    })?;
    let mut report = RestoreReport::new(&successor.recovery, &testnet.genesis()?)?;
    // The nodes need the memory.
    drop(successor);
    // An incomplete testnet would only keep the command from being repeated.
    args.complete(context, &testnet, &mut report, &validator_keys)
        .inspect_err(|_| drop(testnet.wipe()))?;
    context.dir.reload();
    start_in_background(context, &testnet).map_err(|failure| {
        let (failure, dir) = (failure.or_disk_full(), context.dir.display());
        let first = match &*failure.code {
            "disk_full" => "free some space",
            _ => "remove the cause",
        };
        failure.help(format!(
            "the chain is restored: {first}, and run `tintype testnet --detach --dir {dir}`"
        ))
    })?;
    let next = format!(
        "To use the old accounts, copy their keys to {}.\nThe network is running. See it with `tintype testnet status --dir {}`.",
        testnet.keys_dir().display(),
        context.dir.display()
    );
    print(context, &report, Some(&next));
    Ok(())
}

impl RestoreArgs {
    /// Writes what a restored testnet needs besides its nodes.
    fn complete(
        &self,
        context: &Context,
        testnet: &Testnet,
        report: &mut RestoreReport,
        keys: &[SecretKey],
    ) -> Result {
        make_dir(&testnet.keys_dir())?;
        let names = belongings::names(self, None, &testnet.genesis()?)?;
        inherited::write(testnet.dir(), &names)?;
        self.host.settings.memory.apply(&testnet.nodes()?)?;
        let files = self.validator_key.iter().map(PathBuf::as_path);
        self.mark_replaced(context, report, &Vec::from_iter(files.zip(keys)))
    }

    fn recover(&self, context: &Context, workspace: Option<&mut Workspace>) -> Result<Recovery> {
        let drops_waiting = self.in_flight == KeepOrDrop::Drop;
        let options = RecoveryOptions {
            to_height: self.to_height.map(Height),
            past: self.past.clone(),
            drops_waiting,
            allows_incomplete: self.completeness.allow_incomplete,
            other_folders: old_nodes::folders_to_compare(context, self),
            needs_picture: !drops_waiting && self.from.len() == 1,
            ..self.trust.for_recovery(context)?
        };
        if !self.dry_run {
            old_nodes::refuse_running_sources(self)?;
        }
        let mut recovery = recover(&self.from, &options, workspace)?;
        if !self.dry_run {
            old_nodes::refuse_running_chain(context, self, &recovery)?;
        }
        warn(context, &mut recovery, self.completeness).map(|()| recovery)
    }

    /// The folders of the keys that the new chain takes over. A key file may be a link.
    fn key_folders(&self) -> Vec<PathBuf> {
        let files = self.validator_key.iter().chain(&self.host.key);
        let files = files.flat_map(|file| [std::path::absolute(file), file.canonicalize()]);
        let folders = files.filter_map(|file| file.ok()?.parent()?.canonicalize().ok());
        BTreeSet::from_iter(folders).into_iter().collect()
    }

    /// The folders of nodes among the sources.
    fn source_nodes(&self) -> Vec<NodeDir> {
        let folders = self.from.iter().map(Path::new);
        folders.flat_map(nodes_in).flatten().collect()
    }

    /// Keeps the nodes stopped whose keys the new chain has, and adds them to the saved report.
    fn mark_replaced(
        &self,
        context: &Context,
        report: &mut RestoreReport,
        keys: &[(&Path, &SecretKey)],
    ) -> Result {
        for why in replaced::mark(report, &context.dir, keys, &self.from) {
            context.out.note(&format!("warning: {why}"));
            report.warnings.push(why);
        }
        Ok(report.save(&context.dir)?)
    }
}

fn read_validator_keys(args: &RestoreArgs) -> Result<Vec<SecretKey>> {
    if args.validator_key.len() > usize::from(args.validators) {
        let message = format!(
            "{} validator keys for {} validators",
            args.validator_key.len(),
            args.validators
        );
        return Err(Failure::usage(message).help("set the number of validators with --validators"));
    }
    let mut keys: Vec<SecretKey> = Vec::new();
    for file in &args.validator_key {
        let key = read_key(file)?;
        seeded::check_node_key(&key)?;
        if keys.iter().any(|other| other.address() == key.address()) {
            let message = format!("two validators cannot have the key in {}", file.display());
            return Err(Failure::usage(message).help("give each validator a key of its own"));
        }
        keys.push(key);
    }
    Ok(keys)
}

/// A public key or an address looks like a secret key, and anybody could sign with it.
fn refuse_public_keys(args: &RestoreArgs, keys: &[SecretKey], state: &State) -> Result {
    for (file, key) in args.validator_key.iter().zip(keys) {
        let readings = [PublicKey(key.seed()).address(), Address(key.seed())];
        if readings.iter().any(|address| state.has_account(address)) {
            let message = format!(
                "{} has a public key or an address of the old network, not a secret key",
                file.display()
            );
            return Err(
                Failure::usage(message).help("use the file `key` in the validator's folder")
            );
        }
    }
    Ok(())
}
