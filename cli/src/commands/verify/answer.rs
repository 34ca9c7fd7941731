//! `tintype verify answer`: verifies a saved answer offline, field by field, with the chain's genesis or a trusted block.

use crate::{
    failure::{Failure, Result},
    names::Names,
    nodes::context::Context,
    output::table::{fields, grouped},
    testnet::Testnet,
};
use clap::Args;
use client::{
    Answer, ProofChecker, WaitingProof,
    api::{Account, Block, ChainParameters, Record, Space, Validators},
    is_detail_of,
};
use ledger::{hash::StateRoot, light::Checkpoint, state::entries::Entry, units::Height};
use node::config::read_genesis_as_client;
use recovery::input;
use serde::{Serialize, de::DeserializeOwned};
use serde_json::{Map, Value, json};
use std::path::PathBuf;

/// What a block with details contains besides the signed transactions and their outcomes.
const DETAILS_NOT_PROVEN: &[&str] = &[
    "sent_transactions",
    "role",
    "actions",
    "reference",
    "memo",
    "failure",
    "failed_operation",
    "receipt",
    "receipts",
    "movements",
    "fee",
];

#[derive(Debug, Args)]
pub struct AnswerArgs {
    /// File with an answer for an account, record, space, block, the validators or the parameters, or a proof from `picture prove`
    pub file: PathBuf,
    /// The chain's genesis [default: the one in the folder set with --dir]
    #[arg(long, value_name = "FILE")]
    pub genesis: Option<PathBuf>,
    /// Trust this block instead of the genesis. It must be the block of the answer's `height`
    #[arg(long, value_name = "HEIGHT:HASH", conflicts_with = "genesis")]
    pub trust: Option<Checkpoint>,
}

#[derive(Debug, Serialize)]
struct AnswerCheckReport {
    about: String,
    height: Height,
    state_root: StateRoot,
    /// Whether all fields that a proof can cover are proven.
    verified: bool,
    /// What the proof covers, such as the balance of an account.
    proven: Map<String, Value>,
    /// The fields that no proof covers. The node may have sent anything there.
    not_proven: &'static [&'static str],
}

/// # Errors
/// Exit code 4 if the answer is invalid, or if the proof in the file is not sufficient.
pub fn run(context: &Context, args: &AnswerArgs) -> Result {
    let checker = match (&args.genesis, args.trust) {
        (_, Some(trusted)) => ProofChecker::offline_with_block(trusted),
        (Some(file), None) => ProofChecker::offline(read_genesis_as_client(file)?),
        (None, None) => ProofChecker::offline(Testnet::at(&context.dir).genesis().map_err(|failure| {
            failure.help("set --genesis to the chain's genesis.json, --dir to the folder that contains it, or --trust to the answer's block")
        })?),
    };
    let text = input::text(&args.file, input::TEXT_BYTES_MAX)?;
    let names = Names::of(&context.dir);
    let report = check(&checker, &names, text.as_bytes()).map_err(|failure| match &*failure.code {
        "unverified" => failure.help(
            "save the answer with its proof: `tintype query ... --json --proof`, or `?proof=true` in the HTTP API; --trust needs the block of the answer's height",
        ),
        _ => failure,
    })?;
    context.out.result(&report, || {
        let mut rows = vec![
            ("about", report.about.clone()),
            ("height", report.height.to_string()),
            ("state root", report.state_root.to_string()),
            ("verified", "yes: proof and certificate are valid".into()),
        ];
        // Lists are only in the JSON document.
        rows.extend(report.proven.iter().filter_map(|(name, value)| {
            let text = match value {
                Value::String(text) => text.clone(),
                Value::Number(number) => number.as_u64().map_or(number.to_string(), grouped),
                _ => return None,
            };
            Some((name.as_str(), text))
        }));
        if !report.not_proven.is_empty() {
            rows.push(("not proven", report.not_proven.join(", ")));
        }
        fields(&rows)
    });
    Ok(())
}

fn check(checker: &ProofChecker<'_>, names: &Names, text: &[u8]) -> Result<AnswerCheckReport> {
    let mut document: Value =
        serde_json::from_slice(text).map_err(|e| unreadable_answer(&e.to_string()))?;
    // `tintype query` puts unproven fields under `node_says`. In the API's own answers they are at the top level.
    let unproven = document
        .get("node_says")
        .and_then(Value::as_object)
        .cloned();
    if let (Some(unproven), Some(all)) = (unproven, document.as_object_mut()) {
        for (name, value) in unproven {
            all.entry(name).or_insert(value);
        }
    }
    let has = |field: &str| document.get(field).is_some();
    if has("waited_with") {
        let proof: WaitingProof = read(document)?;
        let (transaction, height) = (proof.transaction, proof.picture.height);
        let name = |node| names.show(node);
        let nodes = proof.waited_with.iter().map(name);
        let nodes: Vec<String> = nodes.collect();
        return Ok(AnswerCheckReport {
            verified: proof.verify(checker)?,
            about: format!(
                "transaction {transaction}, which waited at {} at height {height}",
                nodes.join(", ")
            ),
            height: proof.list.state_proof.height,
            state_root: proof.list.state_proof.state_root,
            proven: Map::from_iter([("waited_with".to_owned(), json!(proof.waited_with))]),
            not_proven: &[],
        });
    }
    if has("transactions") {
        let block: Block = read(document)?;
        return check_block(checker, &block);
    }
    if has("balance") {
        let answer: Account = read(document)?;
        let address = answer.account.address;
        report(checker, &answer, &address, format!("account {address}"))
    } else if has("key_hex") {
        let answer: Record = read(document)?;
        let key =
            hex::decode(&answer.record.key_hex).map_err(|e| unreadable_answer(&e.to_string()))?;
        let about = format!("record {:?} in space {:?}", answer.record.key, answer.space);
        report(checker, &answer, &(answer.space.clone(), key), about)
    } else if has("owner") {
        let space: Space = read(document)?;
        let about = format!("space {:?}", space.space);
        report(checker, &space, &space.space, about)
    } else if has("validators") {
        let validators: Validators = read(document)?;
        report(checker, &validators, &(), "the validators".into())
    } else if has("parameters") {
        let parameters: ChainParameters = read(document)?;
        report(checker, &parameters, &(), "the parameters".into())
    } else {
        Err(unreadable_answer("unknown type of answer"))
    }
}

fn check_block(checker: &ProofChecker<'_>, block: &Block) -> Result<AnswerCheckReport> {
    let name = block.height.to_string();
    let verified = checker.verify_block(block, &name)?;
    let mut not_proven: &[&str] = &[];
    if let Some(details) = &block.transactions_detail {
        if !details.iter().all(|detail| is_detail_of(detail, block)) {
            let why = "the details of its transactions do not match the block";
            return Err(checker.invalid_answer(why).into());
        }
        not_proven = DETAILS_NOT_PROVEN;
    }
    Ok(AnswerCheckReport {
        verified,
        about: format!("block {name}"),
        height: block.height,
        state_root: block.state_root,
        proven: Map::new(),
        not_proven,
    })
}

fn report<A: Answer + Serialize>(
    checker: &ProofChecker<'_>,
    answer: &A,
    name: &<A::Entry as Entry>::Name,
    about: String,
) -> Result<AnswerCheckReport> {
    let verified = checker.verify_answer(answer, name)?;
    let state_proof = answer.state_proof();
    Ok(AnswerCheckReport {
        about,
        height: state_proof.height,
        state_root: state_proof.state_root,
        verified,
        proven: proven_fields(answer),
        not_proven: A::NOT_PROVEN,
    })
}

/// All fields but the proof, and those that it does not cover.
fn proven_fields<A: Answer + Serialize>(answer: &A) -> Map<String, Value> {
    let all = |value: serde_json::Result<Value>| match value {
        Ok(Value::Object(fields)) => fields,
        _ => Map::new(),
    };
    let proof = all(serde_json::to_value(answer.state_proof()));
    let mut fields = all(serde_json::to_value(answer));
    fields.retain(|name, _| !proof.contains_key(name) && !A::NOT_PROVEN.contains(&name.as_str()));
    fields
}

fn read<T: DeserializeOwned>(document: Value) -> Result<T> {
    serde_json::from_value(document).map_err(|e| unreadable_answer(&e.to_string()))
}

fn unreadable_answer(why: &str) -> Failure {
    Failure::failed("bad_answer", format!("cannot read the answer: {why}"))
        .help("save the output of `tintype query ... --json --proof`, or of the HTTP API with `?proof=true`, for an account, record, space, block, the validators or the parameters, or the output of `tintype picture prove ... --json`")
}
