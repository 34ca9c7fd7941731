//! `tintype verify answer`: verifies a saved answer offline, with the genesis or a trusted block.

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
    text::operation::describe,
};
use clap::Args;
use client::{AnswerTrust, VerifiedAnswer, verify_answer};
use ledger::{genesis::Genesis, hash::Address, light::Checkpoint, units::TimestampMs};
use node::config::read_genesis_as_client;
use recovery::files::input;
use serde::Deserialize;
use serde_json::{Value, json};
use std::path::PathBuf;

/// The chain's unit is in its state, and so not in the file.
const AMOUNTS_NOTE: &str =
    "integers as the ledger stores them: if the chain's unit has two decimals, 1,250 is 12.50";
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

/// # Errors
/// Exit code 4 if the answer is invalid, or if the proof in the file is not sufficient.
pub fn run(context: &Context, args: &AnswerArgs) -> Result {
    let trust = match args.trust {
        Some(block) => AnswerTrust::Block(block),
        None => AnswerTrust::Genesis(Box::new(read_genesis(context, args)?)),
    };
    let text = input::text(&args.file, SAVED_PROOF_BYTES_MAX)?;
    // The conversion alone would advise asking another node.
    let mut answer = verify_answer(&text, &trust)
        .map_err(|error| Failure::from(error.clone()).help(error.help))?;
    args.strict.check(unknown_fields(&answer))?;
    let names = Names::of(&context.dir);
    for node in Vec::<Address>::deserialize(&answer.proven["waited_with"]).unwrap_or_default() {
        answer.about = answer.about.replace(&node.to_bech32(), &names.show(&node));
    }
    context.out.result(&answer, || answer_text(&answer, &names));
    Ok(())
}

fn read_genesis(context: &Context, args: &AnswerArgs) -> Result<Genesis> {
    match &args.genesis {
        Some(file) => Ok(read_genesis_as_client(file)?),
        None => context.dir.genesis().map_err(|failure| {
            failure.help("set --genesis to the chain's genesis.json, --dir to the folder that contains it, or --trust to the answer's block")
        }),
    }
}

fn unknown_fields(answer: &VerifiedAnswer) -> Option<Failure> {
    let unknown = Vec::from_iter(answer.unknown_fields.iter().map(String::as_str));
    if unknown.is_empty() {
        return None;
    }
    let message = format!(
        "the proof is valid, but does not cover {}",
        text::names(&unknown)
    );
    let remedy = "ask for the file as `tintype query ... --json --proof` wrote it; if a newer release wrote it, update tintype";
    Some(unchecked(message, remedy).with_details(&json!({"not_proven": answer.not_proven})))
}

fn answer_text(answer: &VerifiedAnswer, names: &Names) -> String {
    let verdict = match (answer.assumption, answer.block_hash) {
        (Some(_), _) => "yes: proof and certificate are valid",
        (None, Some(_)) => "yes: the proof matches the trusted block",
        (None, None) => "yes: the proof matches the genesis",
    };
    let mut rows = vec![("about", answer.about.clone())];
    // A reference is proven in a later state, whose time is not that of the payment.
    if answer.proven.get("operations_hash").is_some() {
        let own = answer.proven["time"].as_u64().map(TimestampMs);
        let unknown = || "not proven: that needs its block's header and the genesis".into();
        rows.push(("time", own.map_or_else(unknown, |time| time.to_string())));
        rows.push(("proven at height", answer.height.to_string()));
    } else {
        rows.push(("height", answer.height.to_string()));
        rows.extend(answer.time.map(|time| ("time", time.to_string())));
    }
    rows.extend(answer.block_hash.map(|hash| ("block", hash.to_string())));
    rows.push(("state root", answer.state_root.to_string()));
    rows.push(("verified", verdict.into()));
    // Other lists than a block's transactions are only in the JSON document.
    for (name, value) in answer.proven.as_object().into_iter().flatten() {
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
    let ids = answer.proven["transactions"]
        .as_array()
        .into_iter()
        .flatten();
    for (index, id) in ids.filter_map(Value::as_str).enumerate() {
        let outcome = answer.proven["outcomes"][index]
            .as_str()
            .unwrap_or_default();
        rows.push(("transaction", format!("{id} {outcome}")));
    }
    rows.extend(
        answer
            .operations
            .iter()
            .map(|one| ("operation", describe(one, names))),
    );
    if !answer.operations.is_empty() || rows.iter().any(|(name, _)| AMOUNT_FIELDS.contains(name)) {
        rows.push(("amounts", AMOUNTS_NOTE.into()));
    }
    if !answer.not_proven.is_empty() {
        rows.push(("not proven", answer.not_proven.join(", ")));
    }
    rows.extend(answer.assumption.map(|text| ("assumption", text.into())));
    fields(&rows)
}
