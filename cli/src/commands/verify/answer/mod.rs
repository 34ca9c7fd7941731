//! `tintype verify answer`: verifies a saved answer offline, with the genesis or a trusted block.
//!
//! The check for each kind of answer returns the fields that it has verified. An entry's fields are
//! decoded from its proof, and never copied from the file. Whatever else the file contains is
//! reported as not proven. A field that no release writes fails the command, because it may mislead
//! a person who reads the file.

mod advice;
mod block;
mod document;
mod node_words;
mod state;
mod transaction;

use crate::{
    failure::{Failure, Result},
    names::Names,
    nodes::{
        agreement::text,
        context::Context,
        saved_proof::SAVED_PROOF_BYTES_MAX,
        strictness::{StrictArgs, unchecked},
    },
    output::table::{fields, grouped},
    testnet::Testnet,
    text::operation::describe,
};
use advice::{ROUNDED_HELP, incomplete, with_advice};
use clap::Args;
use client::{ProofChecker, TrustPath};
use document::{Mismatch, mismatches, read, unreadable};
use ledger::{
    block::Header,
    genesis::Genesis,
    hash::{Address, BlockHash, StateRoot},
    light::Checkpoint,
    transaction::Operation,
    units::{Height, TimestampMs},
};
use node::config::read_genesis_as_client;
use recovery::files::input;
use serde::Serialize;
use serde_json::{Value, json};
use std::{cmp::Reverse, path::PathBuf};

const OLD_KEYS_ASSUMPTION: &str = "no keys with a third of the voting power, at any height since the \
    genesis, have signed a false chain, even after they were retired. To do without this assumption, \
    pass --trust with the hash of this block from a source that you trust";

/// The chain's unit is in its state, and so not in the file.
const AMOUNTS_NOTE: &str =
    "integers as the ledger stores them: if the chain's unit has two decimals, 1,250 is 12.50";
/// The unproven fields of the HTTP API and of releases up to 0.1.7, besides those that each kind of
/// answer names, and the evidence that a trusted block makes unnecessary.
const EXPECTED_UNPROVEN: [&str; 11] = [
    "applied_in",
    "certificate",
    "failed_operation",
    "fee",
    "help",
    "message",
    "movements",
    "node_says",
    "pictures",
    "trust_path",
    "verified",
];
const AMOUNT_FIELDS: [&str; 3] = ["balance", "deposit", "paid"];
const ADDRESS_FIELDS: [&str; 5] = ["account", "address", "owner", "sender", "writer"];

#[derive(Debug, Args)]
pub struct AnswerArgs {
    /// File with an answer for a transaction, reference, account, record, space, block, the validators or the parameters, or a proof from `picture prove`
    pub file: PathBuf,
    /// The chain's genesis [default: the one in the folder set with --dir]
    #[arg(long, value_name = "FILE")]
    pub genesis: Option<PathBuf>,
    /// Trust this block instead of the genesis. It must be the block of the answer's `header`
    #[arg(long, value_name = "HEIGHT:HASH", conflicts_with = "genesis")]
    pub trust: Option<Checkpoint>,
    #[command(flatten)]
    pub strict: StrictArgs,
}

/// A file's content, and what it is verified with.
#[derive(Clone, Copy)]
struct SavedAnswer<'a> {
    document: &'a Value,
    /// The field of the file that contains `document`, unless that is the whole file.
    field: Option<&'static str>,
    checker: &'a ProofChecker<'a>,
    /// `None` with a trusted block, which needs no certificate.
    genesis: Option<&'a Genesis>,
    names: &'a Names,
}

struct CheckedAnswer {
    about: String,
    height: Height,
    state_root: StateRoot,
    /// `None` for the genesis state.
    header: Option<Header>,
    /// The verified fields that the answer is about.
    proven: Value,
    /// The other verified fields, such as the proof itself, and those that the file has in another form.
    evidence: Value,
    /// The unproven fields that the report names without their path, if the file has them.
    not_proven: &'static [&'static str],
    /// The operations of a transaction.
    operations: Vec<Operation>,
}

#[derive(Debug, Serialize)]
struct AnswerCheckReport {
    about: String,
    height: Height,
    state_root: StateRoot,
    block_hash: Option<BlockHash>,
    time: Option<TimestampMs>,
    /// Whether all fields that a proof can cover are proven.
    verified: bool,
    /// What the proof covers, such as the balance of an account.
    proven: Value,
    /// The fields that no proof covers. The node may have sent anything there.
    not_proven: Vec<String>,
    /// What must be true of old keys. `None` if the result rests on no signature.
    assumption: Option<&'static str>,
}

/// # Errors
/// Exit code 4 if the answer is invalid, or if the proof in the file is not sufficient.
pub fn run(context: &Context, args: &AnswerArgs) -> Result {
    let (mut checker, genesis) = if let Some(trusted) = args.trust {
        (ProofChecker::offline_with_block(trusted), None)
    } else {
        let genesis = read_genesis(context, args)?;
        (ProofChecker::offline(genesis.clone()), Some(genesis))
    };
    let document = document::parse(&input::text(&args.file, SAVED_PROOF_BYTES_MAX)?)?;
    let path: Option<TrustPath> = read(&document["trust_path"])
        .map_err(|failure| with_advice(failure, &document, None, None))?;
    let path_chain = path.as_ref().map(|path| path.chain_id);
    let path = path.filter(|_| path_chain == genesis.as_ref().map(Genesis::chain_id));
    if let Some(path) = &path {
        checker = checker.with_trust_path(path.clone());
    }
    let names = Names::of(&context.dir);
    let saved = SavedAnswer {
        document: &document,
        field: None,
        checker: &checker,
        genesis: genesis.as_ref(),
        names: &names,
    };
    let advise = |failure| with_advice(failure, &document, genesis.as_ref(), path_chain);
    let mut checked = saved.check().map_err(advise)?;
    let rests_on_keys = genesis.is_some() && checked.header.is_some();
    checked.evidence["trust_path"] = json!(path.filter(|_| rests_on_keys));
    let report = AnswerCheckReport {
        not_proven: checked.unproven_fields(&document)?,
        about: checked.about,
        height: checked.height,
        state_root: checked.state_root,
        block_hash: checked.header.as_ref().map(Header::hash),
        time: checked.header.map(|header| header.time),
        verified: true,
        proven: checked.proven,
        assumption: rests_on_keys.then_some(OLD_KEYS_ASSUMPTION),
    };
    args.strict
        .check(report.unknown_fields(checked.not_proven))?;
    context
        .out
        .result(&report, || report.text(&checked.operations, &names));
    Ok(())
}

fn read_genesis(context: &Context, args: &AnswerArgs) -> Result<Genesis> {
    match &args.genesis {
        Some(file) => Ok(read_genesis_as_client(file)?),
        None => Testnet::at(&context.dir).genesis().map_err(|failure| {
            failure.help("set --genesis to the chain's genesis.json, --dir to the folder that contains it, or --trust to the answer's block")
        }),
    }
}

impl SavedAnswer<'_> {
    fn check(&self) -> Result<CheckedAnswer> {
        let has = |field: &str| self.document.get(field).is_some();
        // A forged payment must not pass because the file also contains a true block.
        let kinds = [
            "operations",
            "transactions",
            "balance",
            "key_hex",
            "owner",
            "operations_hash",
            "absent",
            "validators",
            "parameters",
            "waited_with",
        ];
        if kinds.into_iter().filter(|field| has(field)).count() > 1 {
            return Err(unreadable("it mixes several types of answer"));
        }
        if has("waited_with") {
            self.waiting()
        } else if has("transactions") {
            self.block()
        } else if has("balance") {
            self.account()
        } else if has("key_hex") {
            self.record()
        } else if has("owner") {
            self.space()
        } else if has("validators") {
            self.validators()
        } else if has("parameters") {
            self.parameters()
        } else if has("operations_hash") {
            self.reference()
        } else if has("absent") {
            self.absence()
        } else if has("error") {
            Err(unreadable(
                "it is an error that does not name an absent entry",
            ))
        } else if has("status") && has("id") {
            self.transaction()
        } else {
            Err(unreadable("unknown type of answer"))
        }
    }

    /// A field without which the answer cannot be verified.
    fn evidence(&self, name: &str) -> Result<&Value> {
        let value = self.document.get(name).filter(|value| !value.is_null());
        value.ok_or_else(|| incomplete(name))
    }

    /// An answer within this one, on which it rests.
    fn part(&self, name: &'static str) -> Result<SavedAnswer<'_>> {
        Ok(SavedAnswer {
            document: self.evidence(name)?,
            field: Some(name),
            ..*self
        })
    }

    fn invalid(&self, why: &str) -> Failure {
        self.checker.invalid_answer(why).into()
    }

    /// Fails if the file contradicts one of the fields in `proven`, and names that field.
    fn require(&self, proven: &Value) -> Result {
        let all = mismatches(self.document, proven)?;
        let worst = all.into_iter().min_by_key(|(_, one)| Reverse(*one));
        let Some((path, mismatch)) = worst.filter(|(_, one)| *one != Mismatch::Unknown) else {
            return Ok(());
        };
        let mut failure = self.differs(&path);
        if mismatch == Mismatch::Rounded {
            failure.message += ": the number was rounded or rewritten";
            failure = failure.help(ROUNDED_HELP);
        }
        Err(failure)
    }

    fn differs(&self, path: &str) -> Failure {
        let part = self.field.map(|field| format!("{field}."));
        let part = part.unwrap_or_default();
        self.invalid(&format!(
            "its field `{part}{path}` does not match its proof"
        ))
    }
}

impl CheckedAnswer {
    fn verified_fields(&self) -> Value {
        let of_any_answer = json!({"verified": true, "node_says": {}});
        let parts = [&of_any_answer, &self.proven, &self.evidence];
        parts
            .into_iter()
            .filter_map(Value::as_object)
            .flat_map(Clone::clone)
            .collect()
    }

    fn unproven_fields(&self, document: &Value) -> Result<Vec<String>> {
        let mut paths = mismatches(document, &self.verified_fields())?;
        let mut names = Vec::new();
        for &name in self.not_proven {
            let before = paths.len();
            paths.retain(|path, _| path.rsplit('.').next() != Some(name));
            if paths.len() < before {
                names.push(name.to_owned());
            }
        }
        names.extend(paths.into_keys());
        Ok(names)
    }
}

impl AnswerCheckReport {
    /// `usual` are the unproven fields of this kind of answer.
    fn unknown_fields(&self, usual: &[&str]) -> Option<Failure> {
        let is_expected = |name: &str| usual.contains(&name) || EXPECTED_UNPROVEN.contains(&name);
        let paths = self.not_proven.iter().map(String::as_str);
        let unknown = Vec::from_iter(paths.filter(|path| !path.split('.').any(is_expected)));
        (!unknown.is_empty()).then(|| {
            let message = format!("the proof is valid, but does not cover {}", text::names(&unknown));
            let remedy = "ask for the file as `tintype query ... --json --proof` wrote it; if a newer release wrote it, update tintype";
            unchecked(message, remedy).with_details(&json!({"not_proven": self.not_proven}))
        })
    }

    fn text(&self, operations: &[Operation], names: &Names) -> String {
        let verdict = match (self.assumption, self.block_hash) {
            (Some(_), _) => "yes: proof and certificate are valid",
            (None, Some(_)) => "yes: the proof matches the trusted block",
            (None, None) => "yes: the proof matches the genesis",
        };
        let mut rows = vec![("about", self.about.clone())];
        // A reference is proven in a later state, whose time is not that of the payment.
        if self.proven.get("operations_hash").is_some() {
            let own = self.proven["time"].as_u64().map(TimestampMs);
            let unknown = || "not proven: that needs its block's header and the genesis".into();
            rows.push(("time", own.map_or_else(unknown, |time| time.to_string())));
            rows.push(("proven at height", self.height.to_string()));
        } else {
            rows.push(("height", self.height.to_string()));
            rows.extend(self.time.map(|time| ("time", time.to_string())));
        }
        rows.extend(self.block_hash.map(|hash| ("block", hash.to_string())));
        rows.push(("state root", self.state_root.to_string()));
        rows.push(("verified", verdict.into()));
        // Other lists than a block's transactions are only in the JSON document.
        for (name, value) in self.proven.as_object().into_iter().flatten() {
            let text = match value {
                _ if ["height", "time", "block_hash", "state_root"].contains(&&**name) => continue,
                Value::String(text) if ADDRESS_FIELDS.contains(&&**name) => text
                    .parse()
                    .map_or(text.clone(), |address: Address| address.to_bech32()),
                Value::String(text) => text.clone(),
                Value::Number(number) => number.as_u64().map_or(number.to_string(), grouped),
                _ => continue,
            };
            rows.push((name, text));
        }
        let ids = self.proven["transactions"].as_array().into_iter().flatten();
        for (index, id) in ids.filter_map(Value::as_str).enumerate() {
            let outcome = self.proven["outcomes"][index].as_str().unwrap_or_default();
            rows.push(("transaction", format!("{id} {outcome}")));
        }
        rows.extend(
            operations
                .iter()
                .map(|one| ("operation", describe(one, names))),
        );
        if !operations.is_empty() || rows.iter().any(|(name, _)| AMOUNT_FIELDS.contains(name)) {
            rows.push(("amounts", AMOUNTS_NOTE.into()));
        }
        if !self.not_proven.is_empty() {
            rows.push(("not proven", self.not_proven.join(", ")));
        }
        rows.extend(self.assumption.map(|text| ("assumption", text.into())));
        fields(&rows)
    }
}
