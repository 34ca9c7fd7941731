//! `tintype query`: shows what is in the ledger. Answers are verified before they are shown.

mod block;
mod changes;
mod fees;
mod history;
mod lists;
mod space;
mod typed;
mod upgrade;

pub use history::summary;

use crate::{
    api,
    commands::changes::validator_names,
    context::Context,
    failure::{Failure, Result},
    names::{Names, short_address},
    proofs::{trusting_checker, verification_text},
    table::{fields, grouped, or_dash, table},
};
use clap::{Args, Subcommand};
use client::{Client, ProofChecker, paths, query};
use ledger::{hash::Address, light::Checkpoint, units::Height};
use serde_json::{Value, json};

/// The node that a query asks, and the checker for its answers.
type Node<'a> = (&'a ProofChecker<'a>, &'a Client);

/// `tintype query ...`
#[derive(Debug, Args)]
pub struct QueryArgs {
    /// Query the state at this block height [default: latest]
    #[arg(long, global = true, value_name = "H")]
    pub height: Option<u64>,
    /// Answer only from this height or a later one, such as that of your last transaction
    #[arg(long, global = true, value_name = "H")]
    pub min_height: Option<u64>,
    /// Also show answers that cannot be verified; their field `verified` is false
    #[arg(long, global = true)]
    pub unverified: bool,
    /// Include the proof in the JSON output, to check it later with `tintype verify answer`
    #[arg(long, global = true)]
    pub proof: bool,
    /// Verify answers from this block, not from the genesis
    #[arg(long, global = true, value_name = "HEIGHT:HASH")]
    pub trust: Option<Checkpoint>,
    #[command(subcommand)]
    pub command: QueryCommand,
}

impl QueryArgs {
    /// Runs `show` with the first node that has the data, and with the checker for its answers.
    fn read(
        &self,
        context: &Context,
        mut show: impl FnMut(&Client, &ProofChecker<'_>) -> Result,
    ) -> Result {
        context.read_from(self.min_height.map(Height), |client| {
            show(client, &self.checker(context, client)?)
        })
    }

    /// The checker for answers to this query.
    fn checker<'a>(&self, context: &Context, client: &'a Client) -> Result<ProofChecker<'a>> {
        let checker = trusting_checker(&context.dir, client, self.trust)?;
        let checker = checker.allow_unverified(self.unverified);
        let height = self.height.map(Height).into_iter();
        Ok(height.fold(checker, ProofChecker::at_height))
    }

    /// Adds the proof to the document if `--proof` is given.
    fn keep_proof(&self, document: &mut Value, state_proof: &api::StateProof) {
        let Some(fields) = document.as_object_mut().filter(|_| self.proof) else {
            return;
        };
        fields.insert("proof".into(), json!(state_proof.proof));
        fields.insert("header".into(), json!(state_proof.header));
        fields.insert("certificate".into(), json!(state_proof.certificate));
    }
}

#[derive(Debug, Subcommand)]
pub enum QueryCommand {
    /// Show an account's balance and nonce
    Account {
        /// Name or address
        account: String,
    },
    /// List all accounts
    Accounts,
    /// Show the transactions of an account, a space or a record, newest first
    History(history::HistoryArgs),
    /// Show a record's value and version
    Record {
        /// Name of the space
        space: String,
        /// Key of the record
        key: String,
    },
    /// Show a space's owner and writers, or with any of its options list records in the order of their keys
    Space(space::SpaceArgs),
    /// List all spaces
    Spaces,
    /// Show what a transaction does, its status and its block
    Tx {
        /// Transaction id, or its first 8 or more digits
        id: String,
    },
    /// Show a block and its transactions
    Block {
        /// Height, hash (or its first 8 or more digits), or `latest`
        block: String,
    },
    /// List the validators and their voting power
    Validators,
    /// Show the fees for bytes and fuel
    Fees,
    /// List changes of validators, parameters and fees that need more approvals
    Changes,
    /// Show the protocol version, what each validator runs, and who has approved an upgrade
    Upgrade,
}

/// # Errors
/// Exit code 3 with `not_found`, 4 if an answer cannot be verified, 5 if no node is reachable.
pub fn run(context: &Context, args: &QueryArgs) -> Result {
    if args.proof && !context.out.is_json() {
        return Err(Failure::usage("--proof requires --json").help("add --json"));
    }
    let has_no_proof = matches!(
        args.command,
        QueryCommand::Tx { .. }
            | QueryCommand::Block { .. }
            | QueryCommand::Fees
            | QueryCommand::Changes
            | QueryCommand::Upgrade
            | QueryCommand::Accounts
            | QueryCommand::Spaces
            | QueryCommand::History(_)
    ) || matches!(&args.command, QueryCommand::Space(space) if space.lists_records());
    if args.proof && has_no_proof {
        let message = "--proof works only for one account, record or space, without a list of its records, or for the validators";
        return Err(Failure::usage(message).help("remove --proof"));
    }
    let has_no_state = matches!(
        args.command,
        QueryCommand::Tx { .. } | QueryCommand::Block { .. } | QueryCommand::History(_)
    );
    if args.height.is_some() && has_no_state {
        let message = "--height has no effect on a transaction, a block or a history";
        return Err(Failure::usage(message).help("remove --height"));
    }
    if args.height.is_some() && args.min_height.is_some() {
        let message = "--min-height has no effect with --height";
        return Err(Failure::usage(message).help("remove one of them"));
    }
    if let QueryCommand::Tx { id: text } | QueryCommand::Block { block: text } = &args.command
        && let Ok(key) = node::config::parse_key(text.as_bytes())
    {
        Names::of(&context.dir).refuse_secret(&key)?;
    }
    show(context, args)
}

fn show(context: &Context, args: &QueryArgs) -> Result {
    match &args.command {
        QueryCommand::Account { account } => {
            let address = Names::of(&context.dir).address(account)?;
            args.read(context, |_, checker| {
                show_account(context, checker, address, args)
            })
        }
        QueryCommand::Accounts => args.read(context, |client, checker| {
            lists::list_accounts(context, (checker, client), args)
        }),
        QueryCommand::History(history) => history::run(context, args, history),
        QueryCommand::Spaces => args.read(context, |client, checker| {
            lists::list_spaces(context, (checker, client), args)
        }),
        QueryCommand::Record { space, key } => args.read(context, |_, checker| {
            show_record(context, checker, space, key, args)
        }),
        QueryCommand::Space(space) => space::run(context, space, args),
        QueryCommand::Fees => args.read(context, |client, checker| {
            fees::show_fees(context, (checker, client), args)
        }),
        QueryCommand::Tx { id } => args.read(context, |client, checker| {
            block::show_transaction(context, (checker, client), &typed::hash_digits(id))
        }),
        QueryCommand::Block { block } => {
            let name = typed::block_name(block)?;
            args.read(context, |client, checker| {
                block::show_block(context, (checker, client), &name)
            })
        }
        QueryCommand::Validators => args.read(context, |client, checker| {
            show_validators(context, (checker, client), args)
        }),
        QueryCommand::Upgrade => upgrade::show_upgrade(context, args),
        QueryCommand::Changes => args.read(context, |client, checker| {
            changes::list_changes(context, (checker, client), args)
        }),
    }
}

fn show_account(
    context: &Context,
    checker: &ProofChecker<'_>,
    address: Address,
    args: &QueryArgs,
) -> Result {
    let names = Names::of(&context.dir);
    let path = query(args.height, &["proof=true"]);
    let path = paths::account(&address) + &path;
    let (answer, verified) = checker.get_verified::<api::Account>(&path, &address)?;
    let name = names.name_of(&address);
    let mut document = account_document(&answer, name.as_deref(), &address, verified);
    let api::Account {
        account,
        state_proof,
        ..
    } = &answer;
    args.keep_proof(&mut document, state_proof);
    context.out.result(&document, || {
        fields(&[
            ("name", or_dash(name.clone())),
            ("address", address.to_bech32()),
            ("balance", grouped(account.balance.0)),
            ("nonce", account.nonce.to_string()),
            ("deposit", grouped(account.deposit.0)),
            ("height", grouped(state_proof.height.0)),
            ("state root", state_proof.state_root.to_string()),
            ("verified", verification_text(checker, verified)),
        ])
    });
    Ok(())
}

/// The JSON document of an account. The next nonce depends on the node's mempool, which no proof covers, so it is under `node_says`.
fn account_document(
    answer: &api::Account,
    name: Option<&str>,
    address: &Address,
    verified: bool,
) -> Value {
    let api::Account {
        account,
        next_nonce,
        state_proof,
    } = answer;
    json!({
        "name": name,
        "address": address,
        "balance": account.balance,
        "nonce": account.nonce,
        "entries": account.entries,
        "deposit": account.deposit,
        "height": state_proof.height,
        "state_root": state_proof.state_root,
        "verified": verified,
        "node_says": {"next_nonce": next_nonce},
    })
}

fn show_record(
    context: &Context,
    checker: &ProofChecker<'_>,
    space: &str,
    key: &str,
    args: &QueryArgs,
) -> Result {
    let query = query(args.height, &["proof=true"]);
    let path = paths::record(space, key) + &query;
    let name = (space.to_owned(), key.as_bytes().to_vec());
    let (answer, verified) = checker.get_verified::<api::Record>(&path, &name)?;
    let api::Record {
        record,
        state_proof,
        ..
    } = &answer;
    let mut document = json!({
        "space": space,
        "key": key,
        "key_hex": record.key_hex,
        "value": record.value,
        "value_hex": record.value_hex,
        "version": record.version,
        "writer": record.writer,
        "written_at": record.written_at,
        "deposit": record.deposit,
        "height": state_proof.height,
        "state_root": state_proof.state_root,
        "verified": verified,
    });
    args.keep_proof(&mut document, state_proof);
    let writer = Names::of(&context.dir).show(&record.writer);
    context.out.result(&document, || {
        let hex = || format!("0x{}", record.value_hex);
        fields(&[
            ("space", space.to_owned()),
            ("key", key.to_owned()),
            ("value", record.value.clone().unwrap_or_else(hex)),
            ("version", record.version.to_string()),
            ("writer", writer),
            ("written at", grouped(record.written_at.0)),
            ("deposit", grouped(record.deposit.0)),
            ("height", grouped(state_proof.height.0)),
            ("state root", state_proof.state_root.to_string()),
            ("verified", verification_text(checker, verified)),
        ])
    });
    Ok(())
}

fn show_validators(context: &Context, (checker, client): Node<'_>, args: &QueryArgs) -> Result {
    let path = paths::VALIDATORS.to_owned() + &query(args.height, &["proof=true"]);
    let (answer, verified) = checker.get_verified::<api::Validators>(&path, &())?;
    let height = answer.state_proof.height;
    let names = Names::of(&context.dir)
        .with_validators(validator_names(context, client, checker, &answer)?);
    let list = with_names(answer.validators, &names);
    let mut document = json!({
        "height": height,
        "validators": list,
        "total_power": answer.total_power,
        "state_root": answer.state_proof.state_root,
        "verified": verified,
    });
    args.keep_proof(&mut document, &answer.state_proof);
    context.out.result(&document, || {
        let row = |v: &api::Validator| {
            vec![
                or_dash(v.name.clone()),
                v.address.to_bech32(),
                v.power.to_string(),
                v.public_key.to_bech32(),
            ]
        };
        let rows: Vec<Vec<String>> = list.iter().map(row).collect();
        format!(
            "height {height}, verified: {}\n{}",
            verification_text(checker, verified),
            table(&["NAME", "ADDRESS", "POWER", "PUBLIC-KEY"], &rows)
        )
    });
    Ok(())
}

/// Replaces the validators' names with proven or local ones. Those in the answer are not proven.
fn with_names(validators: Vec<api::Validator>, names: &Names) -> Vec<api::Validator> {
    let rename = |v: api::Validator| api::Validator {
        name: names.name_of(&v.address),
        ..v
    };
    validators.into_iter().map(rename).collect()
}

/// An account in a table: its name, or else the first characters of its address.
pub fn name_or_prefix(names: &Names, address: &Address) -> String {
    let name = names.name_of(address);
    name.unwrap_or_else(|| short_address(address))
}
