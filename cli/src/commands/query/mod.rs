//! `tintype query`: shows what is in the ledger. Answers are verified before they are shown.

mod block;
mod changes;
mod fees;
mod history;
mod lists;
mod members;
mod pending;
mod reference;
mod space;
mod statement;
mod transaction;
mod typed;
mod upgrade;

use crate::{
    failure::{Exit, Failure, Result},
    governance::changes::validator_names,
    names::Names,
    nodes::{
        context::Context,
        proofs::verification_text,
        reading::{ReadArgs, Reading},
        saved_proof::add_trust_path,
    },
    output::table::{fields, grouped, or_dash, table},
};
use clap::{Args, Subcommand};
use client::{
    Answer, Client, ProofChecker, api, paths,
    saved_proof::{AbsentEntry, absence_error, remove_unproven},
};
use ledger::{
    hash::Address, light::Checkpoint, state::entries::Entry, text::shown::key_text, units::Height,
};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

/// A query, the node that it asks, and the checker for that node's answers.
struct Query<'a> {
    context: &'a Context,
    args: &'a QueryArgs,
    client: &'a Client,
    checker: &'a ProofChecker<'a>,
    reading: &'a Reading<'a>,
    names: Names,
}

#[derive(Debug, Args)]
pub struct QueryArgs {
    /// Query the state at this block height [default: latest]
    #[arg(long, global = true, value_name = "H")]
    pub height: Option<u64>,
    /// Answer only from this height or a later one, such as that of your last transaction
    #[arg(long, global = true, value_name = "H")]
    pub min_height: Option<u64>,
    #[command(flatten)]
    pub reading: ReadArgs,
    /// Include the proof in the JSON output, to check it later with `tintype verify answer`
    #[arg(long, global = true)]
    pub proof: bool,
    /// Accept a statement, or a list in CSV, of which the nodes have only a part
    #[arg(long, global = true)]
    pub allow_incomplete: bool,
    /// Verify answers from this block, not from the genesis
    #[arg(long, global = true, value_name = "HEIGHT:HASH")]
    pub trust: Option<Checkpoint>,
    #[command(subcommand)]
    pub command: QueryCommand,
}

impl QueryArgs {
    /// Whether a list must fail if it lacks anything. Text and JSON say what they lack, but CSV cannot.
    const fn needs_whole_list(&self, context: &Context) -> bool {
        context.out.csv().is_some() && !self.allow_incomplete
    }

    /// Runs `show` with the first node that has the data, and with the checker for its answers.
    fn read(&self, context: &Context, show: &dyn Fn(&Query<'_>) -> Result) -> Result {
        let reading = Reading::new(context, self.reading, self.trust)?;
        reading.run(self.min_height.map(Height), &|client, checker| {
            let mut checker = checker.clone().keep_absence_proofs(self.proof);
            if let Some(height) = self.height {
                checker = checker.at_height(Height(height));
            }
            show(&Query {
                context,
                args: self,
                client,
                checker: &checker,
                reading: &reading,
                names: Names::of_chain(context).asking(client),
            })
        })
    }
}

impl Query<'_> {
    fn names(&self) -> Names {
        self.names.clone()
    }

    /// The nodes that may have what this one lacks.
    fn others(&self) -> impl Iterator<Item = Client> {
        let others = self.context.others(self.client);
        others.map(|other| self.reading.client(other))
    }

    fn verdict(&self, verified: bool) -> String {
        verification_text(self.checker, verified)
    }

    /// Requests an entry of the state at `--height`. Returns it and whether it was verified.
    fn get<A: Answer + DeserializeOwned>(
        &self,
        path: &str,
        name: &<A::Entry as Entry>::Name,
    ) -> Result<(A, bool)> {
        let path = path.to_owned() + &paths::query(self.args.height, &["proof=true"]);
        Ok(self.checker.get_verified(&path, name)?)
    }

    /// Prints an answer about a state.
    fn print(&self, proven: Proven<'_>, document: Value, text: &dyn Fn() -> String) -> Result {
        let document = self.with_trust_path(self.with_state(proven, document))?;
        self.context.out.result(&document, text);
        Ok(())
    }

    /// Adds the fields that name the state, and the proof if `--proof` is given.
    fn with_state(&self, (state, verified): Proven<'_>, mut document: Value) -> Value {
        document["height"] = json!(state.height);
        document["state_root"] = json!(state.state_root);
        document["verified"] = verified.into();
        if self.args.proof {
            document["proof"] = json!(state.proof);
            document["header"] = json!(state.header);
            document["certificate"] = json!(state.certificate);
        } else if let Some(age) = self.checker.excess_age() {
            document["age_seconds"] = age.as_secs().into();
        }
        document
    }

    /// With `--proof`, keeps only what is proven, and adds the headers that lead from the genesis to
    /// the document's header.
    fn with_trust_path(&self, mut document: Value) -> Result<Value> {
        if self.args.proof {
            remove_unproven(&mut document);
            let is_from_genesis = document["verified"] == true && self.args.trust.is_none();
            add_trust_path(
                self.context.out,
                self.checker,
                &mut document,
                is_from_genesis,
            )?;
        }
        Ok(document)
    }

    /// With `--proof`, makes the error for an absent entry a document that `verify answer` accepts.
    fn or_absent<T>(&self, found: Result<T>, entry: &AbsentEntry) -> Result<T> {
        match found {
            Err(failure) if self.args.proof && failure.details.contains_key("proof") => {
                let mut document = self.with_trust_path(json!(failure.details))?;
                document["absent"] = json!(entry);
                if document["verified"] == true {
                    return Err(absence_error().with_details(&document).into());
                }
                Err(failure.with_details(&document))
            }
            found => found,
        }
    }

    /// Prints one entry, with the lines about its state at the end.
    fn print_entry(&self, proven: Proven<'_>, document: Value, pairs: &[(&str, String)]) -> Result {
        let text = || fields(&[pairs, &self.state_pairs(proven)].concat());
        self.print(proven, document, &text)
    }

    /// Prints a list below a line about its state.
    fn print_list(&self, (state, verified): Proven<'_>, document: Value, list: &str) -> Result {
        let (height, verdict) = (state.height, self.verdict(verified));
        let text = || format!("height {height}, verified: {verdict}\n{list}");
        self.print((state, verified), document, &text)
    }

    fn state_pairs(&self, (state, verified): Proven<'_>) -> [(&'static str, String); 3] {
        [
            ("height", grouped(state.height.0)),
            ("state root", state.state_root.to_string()),
            ("verified", self.verdict(verified)),
        ]
    }
}

/// The failure of an export that lacks a part. `remedy` says how to get the rest.
fn incomplete(message: String, remedy: &str) -> Failure {
    Failure::new(Exit::Disagreement, "incomplete", message)
        .help(format!("{remedy}; --allow-incomplete accepts a part"))
}

/// The state that an answer comes from, and whether the answer was verified.
type Proven<'a> = (&'a api::StateProof, bool);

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
    /// Show an account's balance before and after a period, and each change of it
    Statement(statement::StatementArgs),
    /// Show the transaction that an account has applied under a reference, or prove that there is none
    Reference {
        /// Name or address of the sender
        account: String,
        /// The reference
        text: String,
    },
    /// Show a record's value and version
    Record {
        /// Name of the space
        space: String,
        /// Key of the record
        key: String,
        /// Read the key as hex
        #[arg(long)]
        hex: bool,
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
    /// List the pending transactions, oldest first, and the nodes that hold them
    Pending(pending::PendingArgs),
    /// Show a block and its transactions
    Block {
        /// Height, hash (or its first 8 or more digits), or `latest`
        block: String,
    },
    /// List the validators and their voting power
    Validators,
    /// Show the fees for bytes and fuel, and the unit of amounts
    Fees,
    /// Show whether the network is private, and list its members
    Members,
    /// List changes of validators, members, parameters and fees that need more approvals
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
        QueryCommand::Fees
            | QueryCommand::Pending(_)
            | QueryCommand::Members
            | QueryCommand::Changes
            | QueryCommand::Upgrade
            | QueryCommand::Accounts
            | QueryCommand::Spaces
            | QueryCommand::History(_)
            | QueryCommand::Statement(_)
    ) || matches!(&args.command, QueryCommand::Space(space) if space.lists_records());
    if args.proof && has_no_proof {
        let message = "--proof works only for one transaction, reference, block, account, record or space, without a list of its records, or for the validators";
        return Err(Failure::usage(message).help("remove --proof"));
    }
    let has_no_state = matches!(
        args.command,
        QueryCommand::Tx { .. }
            | QueryCommand::Block { .. }
            | QueryCommand::History(_)
            | QueryCommand::Statement(_)
    );
    if args.height.is_some() && has_no_state {
        let message = "--height has no effect on a transaction, a block, a history or a statement";
        return Err(Failure::usage(message).help("remove --height"));
    }
    let names_a_block = args.height.or(args.min_height).is_some() || args.trust.is_some();
    if names_a_block && matches!(args.command, QueryCommand::Pending(_)) {
        let message = "pending transactions are in no block";
        return Err(Failure::usage(message).help("remove --height, --min-height and --trust"));
    }
    if args.height.is_some() && (args.min_height.is_some() || args.reading.max_age.is_some()) {
        let message = "--min-height and --max-age have no effect with --height";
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
    let read = |show: &dyn Fn(&Query<'_>) -> Result| args.read(context, show);
    match &args.command {
        QueryCommand::Account { account } => {
            let address = Names::of_chain(context).address(account)?;
            read(&|query| show_account(query, address))
        }
        QueryCommand::Accounts => read(&lists::list_accounts),
        QueryCommand::History(history) => history::run(context, args, history),
        QueryCommand::Statement(what) => statement::run(context, args, what),
        QueryCommand::Reference { account, text } => reference::run(context, args, account, text),
        QueryCommand::Spaces => read(&lists::list_spaces),
        QueryCommand::Record { space, key, hex } => {
            let key = typed::key_bytes(key, *hex)?;
            read(&|query| show_record(query, space, &key))
        }
        QueryCommand::Space(space) => space::run(context, space, args),
        QueryCommand::Members => read(&members::list_members),
        QueryCommand::Fees => read(&fees::show_fees),
        QueryCommand::Tx { id } => {
            let id = typed::hash_digits(id);
            read(&|query| transaction::show_transaction(query, &id))
        }
        QueryCommand::Block { block } => {
            let name = typed::block_name(block)?;
            read(&|query| query.checker.find(|| block::show_block(query, &name)))
        }
        QueryCommand::Pending(what) => pending::run(context, args, what),
        QueryCommand::Validators => read(&show_validators),
        QueryCommand::Upgrade => upgrade::show_upgrade(context, args),
        QueryCommand::Changes => read(&changes::list_changes),
    }
}

fn show_account(query: &Query<'_>, address: Address) -> Result {
    let found = query.get::<api::Account>(&paths::account(&address), &address);
    let (answer, verified) = query.or_absent(found, &AbsentEntry::Account { address })?;
    let (name, account) = (query.names().name_of(&address), &answer.account);
    // The next nonce depends on the node's mempool, which no proof covers.
    let document = json!({
        "name": name, "address": address, "balance": account.balance, "nonce": account.nonce,
        "entries": account.entries, "deposit": account.deposit,
        "node_says": {"next_nonce": answer.next_nonce},
    });
    let pairs = [
        ("name", or_dash(name)),
        ("address", address.to_bech32()),
        ("balance", query.names.show_amount(account.balance)),
        ("nonce", account.nonce.to_string()),
        ("deposit", query.names.show_amount(account.deposit)),
    ];
    query.print_entry((&answer.state_proof, verified), document, &pairs)
}

fn record_path(space: &str, key: &[u8]) -> String {
    if let Ok(text) = str::from_utf8(key) {
        return paths::record(space, text);
    }
    let escapes: Vec<String> = key.iter().map(|byte| format!("%{byte:02X}")).collect();
    format!("{}/{}", paths::records(space), escapes.concat())
}

fn show_record(query: &Query<'_>, space: &str, key: &[u8]) -> Result {
    let name = (space.to_owned(), key.to_vec());
    let path = record_path(space, key);
    let entry = AbsentEntry::Record {
        space: space.into(),
        key_hex: hex::encode(key),
    };
    let (answer, verified) = query.or_absent(query.get::<api::Record>(&path, &name), &entry)?;
    let record = &answer.record;
    let key = String::from_utf8_lossy(key);
    let document = json!({
        "space": space, "key": key, "key_hex": record.key_hex, "value": record.value,
        "value_hex": record.value_hex, "version": record.version, "writer": record.writer,
        "written_at": record.written_at, "deposit": record.deposit,
    });
    let hex = || format!("0x{}", record.value_hex);
    let pairs = [
        ("space", space.to_owned()),
        ("key", key_text(&key, &record.key_hex)),
        ("value", record.value.clone().unwrap_or_else(hex)),
        ("version", record.version.to_string()),
        ("writer", query.names().show(&record.writer)),
        ("written at", grouped(record.written_at.0)),
        ("deposit", query.names.show_amount(record.deposit)),
    ];
    query.print_entry((&answer.state_proof, verified), document, &pairs)
}

fn show_validators(query: &Query<'_>) -> Result {
    let (mut answer, verified) = query.get::<api::Validators>(paths::VALIDATORS, &())?;
    let proven = validator_names(query.context, query.client, query.checker, &answer)?;
    let names = query.names().with_validators(proven);
    // The names in the answer are not proven.
    for validator in &mut answer.validators {
        validator.name = names.name_of(&validator.address);
    }
    let document = json!({"validators": answer.validators, "total_power": answer.total_power});
    let row = |v: &api::Validator| {
        vec![
            or_dash(v.name.clone()),
            v.address.to_bech32(),
            v.power.to_string(),
            v.public_key.to_bech32(),
        ]
    };
    let rows: Vec<Vec<String>> = answer.validators.iter().map(row).collect();
    let list = table(&["NAME", "ADDRESS", "POWER", "PUBLIC-KEY"], &rows);
    query.print_list((&answer.state_proof, verified), document, &list)
}
