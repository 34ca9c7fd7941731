//! `tintype restore`: starts a new network from an archive, with what was under way.

use super::snapshot::{
    CompletenessArgs, LoadedArchive, StoredSnapshot, Trust, TrustArgs, WaitingOutcome,
    after_empty_block, apply_waiting, failures_text, outcomes_text,
};
use crate::{
    context::Context,
    failure::{Failure, Result},
    names::Names,
    table::{counted, fields, grouped},
    testnet::{
        Testnet,
        create::{Plan, SuccessorPlan, VALIDATORS_MAX, create_successor, make_dir},
    },
};
use clap::{Args, ValueEnum};
use ledger::{
    hash::{Address, ChainId},
    keys::{PublicKey, SecretKey},
    state::State,
    transaction::VerifiedTransaction,
    units::Height,
};
use node::config::read_key;
use serde::Serialize;
use snapshot::store::Store;
use std::path::PathBuf;

/// `tintype restore`
#[derive(Debug, Args)]
#[command(mut_arg("genesis", |arg| arg.help("Verify the snapshot with this genesis of the old network [default: only check that the archive is consistent]")))]
pub struct RestoreArgs {
    /// File written by `tintype snapshot export`, or s3://BUCKET/PREFIX[@HEIGHT]
    #[arg(value_name = "FILE|URL")]
    pub from: String,
    /// Number of validators of the new network
    #[arg(long, value_name = "N", default_value_t = 4, value_parser = clap::value_parser!(u16).range(1..=VALIDATORS_MAX as i64))]
    pub validators: u16,
    /// Key file of a validator of the new network (repeatable). The other validators get new keys
    #[arg(long, value_name = "FILE")]
    pub validator_key: Vec<PathBuf>,
    /// What to do with the pending transactions
    #[arg(long, value_enum, default_value = "keep")]
    pub in_flight: KeepOrDrop,
    /// Verify everything and show what would happen, without creating anything
    #[arg(long)]
    pub dry_run: bool,
    #[command(flatten)]
    pub trust: TrustArgs,
    #[command(flatten)]
    pub completeness: CompletenessArgs,
}

/// The outcome of a transaction that was left out with `--in-flight drop`.
const DROPPED: &str = "dropped";

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum KeepOrDrop {
    /// Apply them before the first block
    Keep,
    /// Leave them out. Works even if that part of the archive is damaged
    Drop,
}

#[derive(Debug, Serialize)]
struct Report {
    /// The id of the new chain. `None` with `--dry-run`.
    chain_id: Option<ChainId>,
    continues: PredecessorReport,
    /// The public keys of the new validators. With `--dry-run`, only those of the given keys.
    public_keys: Vec<PublicKey>,
    /// Whether the archive has every report, and every transaction that they list.
    complete: bool,
    /// The number of waiting transactions that were executed, including those that failed.
    #[serde(rename = "carried")]
    executed: u64,
    /// The number of executed ones that failed. They have changed nothing but the sender's nonce.
    failed: u64,
    /// The number of waiting transactions that were not executed.
    dropped: u64,
    /// Whether the list of waiting transactions is damaged. Then nobody knows how many were dropped.
    picture_damaged: bool,
    transactions: Vec<WaitingOutcome>,
    /// The ids, or their first bytes, of waiting transactions that the archive lists and does not contain.
    unknown: Vec<String>,
    /// The nodes that had not reported. Transactions that waited only there are unknown.
    missing: Vec<Address>,
    /// Whether the snapshot was verified with a genesis or a trusted block, and not only checked for consistency.
    trusted: bool,
    /// Nothing is known of what happened after this height.
    known_until: Height,
    /// How many of the new validators have a key that was given with `--validator-key`.
    #[serde(skip)]
    given_keys: usize,
    #[serde(skip)]
    validators: usize,
}

#[derive(Debug, Serialize)]
struct PredecessorReport {
    chain_id: ChainId,
    height: Height,
    root: ledger::hash::StateRoot,
}

pub fn run(context: &Context, args: &RestoreArgs) -> Result {
    let report = match args.dry_run {
        true => read_archive(context, args, None)?.1,
        false => restore(context, args)?,
    };
    context.out.result(&report, || report.text(context));
    Ok(())
}

/// Creates the new network and starts it.
fn restore(context: &Context, args: &RestoreArgs) -> Result<Report> {
    let testnet = Testnet::at(&context.dir);
    let plan = Plan {
        validators: Some(usize::from(args.validators)),
        ..Plan::default()
    };
    let mut report = create_successor(&testnet, &plan, |store| {
        read_archive(context, args, Some(store))
    })?;
    let genesis = testnet.genesis()?;
    report.chain_id = Some(genesis.chain_id());
    report.public_keys = genesis.validators.iter().map(|v| v.public_key).collect();
    // The user copies the keys of the old accounts there.
    make_dir(&testnet.keys_dir())?;
    super::testnet::start_in_background(context, &testnet)?;
    Ok(report)
}

/// Reads and verifies the archive, and applies the waiting transactions. If there is a store, puts the snapshot's chunks into it.
fn read_archive(
    context: &Context,
    args: &RestoreArgs,
    store: Option<&Store>,
) -> Result<(SuccessorPlan, Report)> {
    let validator_keys = read_validator_keys(args)?;
    let (mut stored, trust) =
        StoredSnapshot::open_or_self_signed(context, &args.from, &args.trust)?;
    let mut archive = LoadedArchive::read(&mut stored, store)?;
    refuse_public_keys(args, &validator_keys, &archive.state)?;
    let (picture, picture_damaged) = match archive.take_picture(&args.from) {
        Ok(picture) => (Some(picture), false),
        Err(failure) if args.in_flight == KeepOrDrop::Keep => return Err(failure),
        Err(failure) => (None, failure.code != "not_found"),
    };
    let complete = args.completeness.check(context, picture.as_ref())?;
    let (mut waiting, mut unknown, mut missing) = (Vec::new(), Vec::new(), Vec::new());
    if let Some(picture) = picture {
        missing = picture.missing();
        unknown.extend(picture.unknown.iter().map(ToString::to_string));
        unknown.extend(picture.unknown_prefixes.iter().map(ToString::to_string));
        waiting = picture.transactions;
    }
    let (state, outcomes) = match args.in_flight {
        KeepOrDrop::Keep => apply_waiting(&archive.state, &waiting),
        KeepOrDrop::Drop => (
            after_empty_block(&archive.state),
            waiting.iter().map(dropped).collect(),
        ),
    };
    let count = |outcome: &str| outcomes.iter().filter(|w| w.outcome == outcome).count() as u64;
    let failed = count("failed");
    let executed = count("applied") + failed;
    let report = Report {
        chain_id: None,
        public_keys: validator_keys.iter().map(SecretKey::public_key).collect(),
        complete,
        continues: PredecessorReport {
            chain_id: archive.manifest.header().chain,
            height: archive.manifest.height(),
            root: archive.manifest.root(),
        },
        executed,
        failed,
        dropped: (outcomes.len() + unknown.len()) as u64 - executed,
        picture_damaged,
        transactions: outcomes,
        unknown,
        missing,
        trusted: !matches!(trust, Trust::SelfSigned),
        known_until: archive.manifest.height(),
        given_keys: validator_keys.len(),
        validators: usize::from(args.validators),
    };
    let successor = SuccessorPlan {
        manifest: archive.manifest,
        state,
        validator_keys,
        funds_accounts: false,
        allows_impersonation: false,
    };
    Ok((successor, report))
}

fn dropped(transaction: &VerifiedTransaction) -> WaitingOutcome {
    WaitingOutcome {
        id: transaction.id(),
        outcome: DROPPED,
        message: DROPPED.into(),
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

impl Report {
    fn text(&self, context: &Context) -> String {
        let new = match self.chain_id {
            Some(id) => format!("{id} in {}", context.dir.display()),
            None => "none: this was a dry run".to_owned(),
        };
        let mut text = fields(&[
            ("new chain", new),
            ("continues", self.continues.chain_id.to_string()),
            ("height", grouped(self.continues.height.0)),
            ("state root", self.continues.root.to_string()),
            (
                "applied",
                counted(self.executed - self.failed, "waiting transaction"),
            ),
            ("failed", grouped(self.failed)),
            (
                "dropped",
                match self.picture_damaged {
                    true => "all: nobody knows how many, because their list is damaged".into(),
                    false => grouped(self.dropped),
                },
            ),
("complete", if self.complete { "yes" } else { "no" }.into()),
            ("not in the archive", grouped(self.unknown.len() as u64)),
            (
                "missing nodes",
                match self.picture_damaged {
                    true => "unknown".into(),
                    false => Names::of(&context.dir).list(&self.missing),
                },
            ),
            (
                "trusted",
                match self.trusted {
                    true => "yes",
                    false => "no: the archive is consistent; set --genesis or --trust to check which chain it is from",
                }
                .into(),
            ),
        ]);
        text += &match self.chain_id {
            Some(_) => failures_text(&self.transactions),
            None => outcomes_text(&self.transactions),
        };
        text + &self.next_steps(context)
    }

    fn next_steps(&self, context: &Context) -> String {
        let line = |(index, key)| format!("public key of node{index}: {key}\n");
        let mut text: String = self.public_keys.iter().enumerate().map(line).collect();
        let keys = match self.given_keys {
            0 => "The new validators have new keys.".to_owned(),
            given if given == self.validators => "The validators have the given keys.".to_owned(),
            1 => "The first validator has the given key, the others new ones.".to_owned(),
            given => {
                format!("The first {given} validators have the given keys, the others new ones.")
            }
        };
        let dir = context.dir.display();
        text.push_str(&format!(
            "\nNothing is known of what happened after height {}. {keys}\n\
             To use the old accounts, copy their keys to {}.\n",
            self.known_until,
            Testnet::at(&context.dir).keys_dir().display()
        ));
        if self.chain_id.is_some() {
            text.push_str(&format!(
                "The network is running. See it with `tintype testnet status --dir {dir}`.\n"
            ));
        }
        text
    }
}
