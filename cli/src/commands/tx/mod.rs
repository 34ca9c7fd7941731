//! `tintype tx`: signs transactions locally and sends them through a node.

mod signed;
mod upgrade;

use super::{
    parameter,
    validator::{self, ValidatorCommand},
};
use crate::{
    api::{DryRun, EntryChange},
    context::Context,
    differences::summary,
    failure::{Exit, Failure, Result},
    names::{DEFAULT_SENDER, Names, Signer},
    sender::{Options, sender},
    table::{fields, table},
    transaction_text::text,
};
use clap::{Args, Subcommand};
use ledger::{
    keys::SecretKey,
    transaction::Operation,
    units::{Amount, Nonce, Version},
};
use node::config::read_key;
use serde_json::Value;
use std::{path::PathBuf, time::Duration};

/// `tintype tx ...`
#[derive(Debug, Args)]
pub struct TxArgs {
    /// Name of the key to sign with [default: alice; for `transfer`, FROM; for approvals, the local validators]
    #[arg(long, global = true, value_name = "NAME")]
    pub from: Option<String>,
    /// Sign with the key in this file
    #[arg(
        long = "key",
        id = "key_file",
        global = true,
        value_name = "FILE",
        conflicts_with = "from"
    )]
    pub key: Option<PathBuf>,
    /// Don't wait for a block. If another machine sends from this account at the same time, only one of the two transactions may be committed
    #[arg(long, global = true)]
    pub no_wait: bool,
    /// Seconds to wait until the transaction is committed
    #[arg(long, global = true, value_name = "S", default_value_t = 30, value_parser = clap::value_parser!(u64).range(1..=86400))]
    pub timeout: u64,
    /// Use this nonce instead of the account's next one, and don't retry with another
    #[arg(long, global = true, value_name = "N")]
    pub nonce: Option<u64>,
    /// Number of blocks for which the transaction stays valid [default: at least 100, randomised so that identical transactions get
    /// different ids; for `upgrade`, 1,000,000]
    #[arg(long, global = true, value_name = "BLOCKS")]
    pub valid_for: Option<u64>,
    /// Send nothing, and show what the transaction would do
    #[arg(long, global = true, conflicts_with_all = ["no_wait", "sign_only"])]
    pub dry_run: bool,
    /// Send nothing, and print the signed transaction for `tx send`
    #[arg(long, global = true, conflicts_with = "no_wait")]
    pub sign_only: bool,
    #[command(subcommand)]
    pub command: TxCommand,
}

#[derive(Debug, Subcommand)]
pub enum TxCommand {
    /// Transfer an amount to another account
    Transfer {
        /// Sender: the name of a key
        #[arg(id = "payer", value_name = "FROM")]
        from: String,
        /// Recipient: a name or an address
        to: String,
        /// Amount to transfer
        amount: u64,
    },
    /// Write a record in an existing space
    Put {
        /// Name of the space
        space: String,
        /// Key of the record
        #[arg(id = "record_key", value_name = "KEY")]
        key: String,
        /// Value to write
        #[arg(required_unless_present = "value_file")]
        value: Option<String>,
        /// Write the content of this file, or of standard input if it is `-`
        #[arg(long, value_name = "FILE", conflicts_with = "value")]
        value_file: Option<PathBuf>,
        /// Fail unless the record has this version; 0 means that it must not exist
        #[arg(long, value_name = "N")]
        if_version: Option<u64>,
    },
    /// Delete a record
    Delete {
        /// Name of the space
        space: String,
        /// Key of the record
        #[arg(id = "record_key", value_name = "KEY")]
        key: String,
        /// Fail unless the record has this version
        #[arg(long, value_name = "N")]
        if_version: Option<u64>,
    },
    /// Send several operations in one transaction: either all of them apply or none
    Batch {
        /// A JSON list of operations as in `tintype query tx --json`, or `-` for standard input
        file: PathBuf,
    },
    /// Send a transaction that was signed with --sign-only. Sending it again has no further effect
    Send {
        /// File with the signed transaction, or `-` for standard input
        file: PathBuf,
    },
    /// Create a space, or change who can write in it
    #[command(subcommand)]
    Space(SpaceCommand),
    /// Add or remove a validator
    ///
    /// The change takes effect when validators with more than 2/3 of the voting power have approved it. This command approves it with all
    /// validator keys in the testnet's folder, or only with the key given by --from or --key.
    #[command(subcommand)]
    Validator(ValidatorCommand),
    /// Change a parameter of the chain
    ///
    /// The change takes effect when validators with more than 2/3 of the voting power have approved it. This command approves it with all
    /// validator keys in the testnet's folder, or only with the key given by --from or --key.
    Parameter {
        /// Name of the parameter as in genesis.json, such as snapshot_interval
        name: String,
        /// New value
        value: u64,
    },
    /// Approve a newer version of the chain's protocol
    ///
    /// First update the client libraries of all apps and the program of every node: older ones cannot verify the new blocks. The new rules
    /// apply as soon as validators with more than 2/3 of the voting power have approved them, and there is no way back.
    ///
    /// This command approves with all validator keys in the folder of the testnet or node, or only with the key given by --from or --key. An
    /// approval counts for 1,000,000 blocks, or for those of --valid-for.
    Upgrade {
        /// Version to approve
        #[arg(id = "protocol", value_name = "VERSION", default_value_t = ledger::protocol::NEWEST)]
        version: u32,
        /// Approve although a validator lacks the version or is not connected; such a node stops at the switch
        #[arg(long)]
        force: bool,
    },
}

#[derive(Debug, Subcommand)]
pub enum SpaceCommand {
    /// Create a space, owned by the sender
    Create {
        /// Name of the space
        space: String,
        /// Account that can write besides the owner: a name or an address (repeatable)
        #[arg(long = "writer", value_name = "NAME")]
        writers: Vec<String>,
    },
    /// Replace the writers of a space that you own; without --writer, only you can write
    Writers {
        /// Name of the space
        space: String,
        /// Account that can write besides the owner (repeatable)
        #[arg(long = "writer", value_name = "NAME")]
        writers: Vec<String>,
    },
}

impl TxArgs {
    fn options(&self) -> Options {
        Options {
            nonce: self.nonce.map(Nonce),
            valid_for: self.valid_for,
            wait: (!self.no_wait).then(|| Duration::from_secs(self.timeout)),
        }
    }
}

pub fn run(context: &Context, args: &TxArgs) -> Result {
    let names = Names::of(&context.dir);
    if let TxCommand::Send { file } = &args.command {
        if args.dry_run || args.sign_only {
            let message = "`tx send` always sends: the transaction is signed already";
            return Err(Failure::usage(message).help("remove --dry-run and --sign-only"));
        }
        let signed = signed::parse_signed(&signed::read_file(file)?)?;
        if let Some(version) = signed.transaction.approved_protocol() {
            return upgrade::send_signed(context, args, version, signed);
        }
        let client = context.client()?;
        let sender = sender(&client, context)?;
        let answer = sender.send_signed(&signed, args.options().wait)?;
        context.out.result(&answer, || text(&answer));
        return Ok(());
    }
    if let TxCommand::Upgrade { version, force } = args.command {
        return upgrade::run(context, args, version, force, approver(args, &names)?);
    }
    match operations(&names, &args.command) {
        Ok(None) if args.dry_run || args.sign_only => {
            let message = "this command sends a transaction for each validator";
            Err(Failure::usage(message).help("remove --dry-run and --sign-only"))
        }
        Ok(None) => approve(context, args, &names),
        operations => {
            // Loads the key before reporting an unknown name, so that an invalid key file is the first error.
            let Signer { key, acts_as } = signer(args, &names)?;
            let acts_as = acts_as.map(|account| Operation::ActAs { account });
            let operations = operations?.into_iter().flatten();
            let operations: Vec<Operation> = acts_as.into_iter().chain(operations).collect();
            send(context, args, &key, &operations)
        }
    }
}

/// Sends the transaction, or only shows it or what it would do.
fn send(context: &Context, args: &TxArgs, key: &SecretKey, operations: &[Operation]) -> Result {
    let client = context.client()?;
    let sender = sender(&client, context)?;
    let options = args.options();
    if args.dry_run {
        let answer = sender.dry_run(key, operations, options)?;
        context
            .out
            .result(&answer, || dry_run_text(&answer, &Names::of(&context.dir)));
        return match answer.code {
            None => Ok(()),
            Some(_) => Err(Failure::silent(Exit::Refused)),
        };
    }
    if args.sign_only {
        signed::print(context, &sender.sign(key, operations, options)?);
        return Ok(());
    }
    let answer = sender.send(key, operations, options)?;
    context.out.result(&answer, || text(&answer));
    Ok(())
}

/// What a transaction would do, as text.
fn dry_run_text(answer: &DryRun, names: &Names) -> String {
    let status = match &answer.code {
        None => "would be committed".to_owned(),
        Some(code) => format!("would fail ({code}): {}", answer.message),
    };
    let value = |value: &Value| match value {
        Value::Object(fields) => summary(fields),
        _ => "-".to_owned(),
    };
    let name = |key: &String| names.name_of(&key.parse().ok()?);
    let row = |change: &EntryChange| {
        vec![
            change.kind.clone(),
            name(&change.key).unwrap_or_else(|| change.key.clone()),
            value(&change.before),
            value(&change.after),
        ]
    };
    let rows: Vec<Vec<String>> = answer.changes.iter().map(row).collect();
    let status = fields(&[("status", status)]);
    match rows.as_slice() {
        [] => status,
        rows => status + "\n" + &table(&["KIND", "KEY", "NOW", "THEN"], rows),
    }
}

/// Runs the commands that approve a change, see [`super::approvals`].
fn approve(context: &Context, args: &TxArgs, names: &Names) -> Result {
    let approver = approver(args, names)?;
    let (approver, options) = (approver.as_ref(), args.options());
    match &args.command {
        TxCommand::Validator(command) => validator::run(context, command, approver, options),
        TxCommand::Parameter { name, value } => {
            parameter::run(context, name, *value, approver, options)
        }
        _ => Ok(()),
    }
}

/// The one key to approve with, if the user has named one.
fn approver(args: &TxArgs, names: &Names) -> Result<Option<SecretKey>> {
    match (&args.from, &args.key) {
        (None, None) => Ok(None),
        _ => Ok(Some(signer(args, names)?.key)),
    }
}

fn signer(args: &TxArgs, names: &Names) -> Result<Signer> {
    if let Some(file) = &args.key {
        return Ok(Signer::own(read_key(file)?));
    }
    match (&args.command, &args.from) {
        (TxCommand::Transfer { from, .. }, Some(other)) if from != other => Err(Failure::usage(
            format!("--from {other:?} contradicts the sender {from:?}"),
        )),
        (TxCommand::Transfer { from, .. }, _) => names.signer(from),
        (_, from) => names.signer(from.as_deref().unwrap_or(DEFAULT_SENDER)),
    }
}

/// The operations to send. `None` for changes that several validators must approve.
fn operations(names: &Names, command: &TxCommand) -> Result<Option<Vec<Operation>>> {
    if let TxCommand::Batch { file } = command {
        return signed::parse_operations(&signed::read_file(file)?, names).map(Some);
    }
    Ok(operation(names, command)?.map(|operation| vec![operation]))
}

fn operation(names: &Names, command: &TxCommand) -> Result<Option<Operation>> {
    let addresses = |list: &[String]| {
        list.iter()
            .map(|name| names.address(name))
            .collect::<Result<Vec<_>>>()
    };
    Ok(Some(match command {
        TxCommand::Transfer { to, amount, .. } => Operation::Transfer {
            to: names.address(to)?,
            amount: Amount(*amount),
        },
        TxCommand::Put {
            space,
            key,
            value,
            value_file,
            if_version,
        } => Operation::Put {
            space: space.clone(),
            key: key.clone().into_bytes(),
            value: match value_file {
                Some(file) => signed::read_file(file)?,
                None => value.clone().unwrap_or_default().into_bytes(),
            },
            expected: if_version.map(Version),
        },
        TxCommand::Delete {
            space,
            key,
            if_version,
        } => Operation::Delete {
            space: space.clone(),
            key: key.clone().into_bytes(),
            expected: if_version.map(Version),
        },
        TxCommand::Space(SpaceCommand::Create { space, writers }) => Operation::CreateSpace {
            space: space.clone(),
            writers: addresses(writers)?,
        },
        TxCommand::Space(SpaceCommand::Writers { space, writers }) => Operation::SetWriters {
            space: space.clone(),
            writers: addresses(writers)?,
        },
        TxCommand::Validator(_)
        | TxCommand::Parameter { .. }
        | TxCommand::Upgrade { .. }
        | TxCommand::Batch { .. }
        | TxCommand::Send { .. } => {
            return Ok(None);
        }
    }))
}
