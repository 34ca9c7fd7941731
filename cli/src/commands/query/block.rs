//! `tintype query block` and `tintype query tx`: committed blocks and transactions, verified with the certified block header.

use super::Query;
use crate::{
    failure::{Exit, Failure, Result},
    nodes::{context::Context, proofs::verification_text},
    output::table::{fields, grouped, table},
    text::{
        history::summary,
        operation::describe,
        transaction::{movement_pairs, pairs, receipt_pairs, with_facts},
    },
};
use client::{
    Client, Explained, PROGRAM_FAILED_CODE, ProofChecker,
    api::{self, ExtendedDetail, TransactionAnswer, TransactionFacts, TransactionStatusKind},
    get_receipt, is_in_block, message_for, outcome_of, paths, pictures_with,
};
use ledger::{meaning::Role, transaction::SignedTransaction};
use serde_json::{Value, json};

const LACKS_CONTENT: &str = "no: the node has not sent the operations";

pub(super) fn show_block(query: &Query<'_>, name: &str) -> Result {
    let (context, checker, client) = (query.context, query.checker, query.client);
    let (block, movements) = get_detailed_block(context, client, name)?;
    let verified = checker.verify_block(&block, name)?;
    // An older node sends none.
    let details = block.transactions_detail.as_deref().unwrap_or_default();
    let signed: Vec<_> = details
        .iter()
        .filter_map(|one| one.content.signed())
        .collect();
    let receipts = api::Receipt::all_in(&signed, &Vec::from_iter((0..).take(signed.len())));
    let mut details = ExtendedDetail::all(details.to_vec(), receipts);
    movements.add_to(&mut details);
    let of_nodes = signed
        .iter()
        .filter(|one| one.transaction.is_made_by_node());
    let sent = (block.transactions.len() - of_nodes.count()) as u64;
    let mut document = document(&block, verified);
    if block.transactions_detail.is_some() {
        document["transactions_detail"] = json!(details);
        document["sent_transactions"] = sent.into();
    }
    let names = query.names();
    let proposer = names.show(&block.proposer);
    context.out.result(&query.with_trust_path(document)?, || {
        let mut pairs = vec![
            ("height", grouped(block.height.0)),
            ("hash", block.hash.to_string()),
            ("parent", block.parent.to_string()),
            ("time", block.time.to_string()),
            ("proposer", proposer),
            ("state root", block.state_root.to_string()),
            ("verified", verification_text(checker, verified)),
            ("transactions", grouped(sent)),
        ];
        let lacks_details = block.transactions_detail.is_none();
        pairs.extend(lacks_details.then(|| ("complete", LACKS_CONTENT.into())));
        let mut text = fields(&pairs);
        let row = |detail: &ExtendedDetail| {
            vec![
                detail.base.id.to_string(),
                names.name_or_prefix(&detail.base.content.sender),
                summary(detail, &names),
            ]
        };
        // `query tx` shows a receipt with its own transaction.
        let shown = details
            .iter()
            .filter(|one| one.facts.role != Some(Role::Receipts));
        let rows: Vec<Vec<String>> = shown.map(row).collect();
        if !rows.is_empty() {
            text.push('\n');
            text.push_str(&table(&["ID", "SENDER", "WHAT"], &rows));
        }
        text
    });
    Ok(())
}

/// The first block of a restored chain can have more details than one answer holds.
fn get_detailed_block(
    context: &Context,
    client: &Client,
    name: &str,
) -> Result<(api::Block, api::MovementsById)> {
    client
        .get_with_movements(&(paths::block(&name) + "?details=true"))
        .or_else(|error| {
            if error.code == "behind" {
                return Err(error.into());
            }
            let block = client.get(&paths::block(&name))?;
            context.out.note(&format!(
                "warning: only the ids of the transactions are available (--json): {error}"
            ));
            Ok((block, api::MovementsById::default()))
        })
}

/// Requests a block. Returns it and whether it was verified.
fn get_block(
    checker: &ProofChecker<'_>,
    client: &Client,
    name: &str,
) -> Result<(api::Block, bool)> {
    let block: api::Block = client.get(&paths::block(&name))?;
    let verified = checker.verify_block(&block, name)?;
    Ok((block, verified))
}

/// The JSON document of a block. It has the header and the certificate even without `--proof`.
fn document(block: &api::Block, verified: bool) -> Value {
    json!({
        "height": block.height,
        "hash": block.hash,
        "parent": block.parent,
        "time": block.time,
        "round": block.round,
        "proposer": block.proposer,
        "state_root": block.state_root,
        "transactions": block.transactions,
        "outcomes": block.outcomes,
        "transactions_detail": null,
        "header": block.header,
        "certificate": block.certificate,
        "verified": verified,
        "complete": block.transactions_detail.is_some(),
    })
}

pub(super) fn show_transaction(query: &Query<'_>, id: &str) -> Result {
    let (context, checker, client) = (query.context, query.checker, query.client);
    let mut found = get_transaction(checker, client, id)?;
    found.add_receipt(checker, client)?;
    found.name_used_reference();
    for message in found
        .node_message
        .iter_mut()
        .chain([&mut found.answer.message])
    {
        *message = query
            .names
            .show_failure(found.answer.code.as_deref(), message);
    }
    let answer = &found.answer;
    let pictures = match &answer.id {
        Some(id) => pictures_with(checker, client, id, answer.height)?,
        None => Vec::new(),
    };
    let mut document = found.document();
    document["pictures"] = json!(pictures);
    if query.args.proof {
        found.add_proof(query, &mut document)?;
    }
    context.out.result(&query.with_trust_path(document)?, || {
        let mut pairs = pairs(answer);
        if let Some(content) = &answer.content {
            let names = query.names();
            pairs.push(("sender", names.show(&content.sender)));
            pairs.push(("nonce", content.nonce.to_string()));
            let operations = found
                .signed()
                .into_iter()
                .flat_map(|one| one.transaction.operations);
            pairs.extend(operations.map(|o| ("operation", describe(&o, &names))));
        }
        pairs.extend(
            found
                .receipt
                .iter()
                .flat_map(|one| receipt_pairs(one, &query.names)),
        );
        pairs.extend(movement_pairs(found.movements.as_deref(), &query.names()));
        if !pictures.is_empty() {
            let heights: Vec<String> = pictures.iter().map(ToString::to_string).collect();
            pairs.push(("waited at", heights.join(", ")));
        }
        pairs.push(("verified", found.verdict(checker)));
        pairs.extend((!found.is_complete()).then(|| ("complete", LACKS_CONTENT.into())));
        fields(&pairs)
    });
    Ok(())
}

struct CheckedTransaction {
    answer: TransactionAnswer,
    verified: bool,
    /// The node's own message, with figures that no proof covers.
    node_message: Option<String>,
    /// No proof covers this either.
    failed_operation: Option<u64>,
    movements: Option<Vec<api::Movement>>,
    last_valid: Option<ledger::units::Height>,
    receipt: Option<api::Receipt>,
    block: Option<api::Block>,
}

/// Requests a transaction and verifies its outcome with its block, whose header covers ids and outcomes. If the transaction is in no block,
/// nothing can be proven.
fn get_transaction(
    checker: &ProofChecker<'_>,
    client: &Client,
    id: &str,
) -> Result<CheckedTransaction> {
    let invalid = |why: &str| Err(checker.invalid_answer(why).into());
    let answer: Explained<TransactionAnswer> = client.get(&paths::transaction(&id))?;
    let has_failed = answer.status == TransactionStatusKind::Failed;
    let failed_operation = answer.failed_operation.filter(|_| has_failed);
    let last_valid = answer.last_valid.filter(|_| answer.height.is_none());
    let movements = answer.movements.clone().filter(|_| answer.height.is_some());
    let answer = TransactionAnswer {
        elapsed_ms: None,
        replaced_by: answer.replaced_by.filter(|_| answer.height.is_none()),
        ..answer.without_help()
    };
    if !answer
        .id
        .is_some_and(|found| found.to_string().starts_with(id))
    {
        return invalid("it is for another transaction than requested");
    }
    let content = answer.content.as_ref().zip(answer.id.as_ref());
    if content.is_some_and(|(content, id)| !content.belongs_to(id)) {
        return invalid("its content belongs to another transaction");
    }
    let mut found = CheckedTransaction {
        answer,
        verified: false,
        node_message: None,
        failed_operation,
        movements,
        last_valid,
        receipt: None,
        block: None,
    };
    let answer = &mut found.answer;
    let Some(height) = answer.height else {
        if answer.status == TransactionStatusKind::Committed {
            return invalid("the status is \"committed\", but there is no block");
        }
        return Ok(found);
    };
    let name = height.to_string();
    let (block, verified) = match get_block(checker, client, &name) {
        Ok(block) => block,
        Err(failure) if failure.exit == Exit::Disagreement => return Err(failure),
        Err(failure) => {
            checker.report_unproven(&format!("its block is not available: {}", failure.message))?;
            return Ok(found);
        }
    };
    if !is_in_block(answer, &block) {
        return invalid("it does not match its block");
    }
    match outcome_of(&block, answer.id.as_ref()) {
        Some(code) if verified => {
            let node_message = std::mem::replace(&mut answer.message, message_for(code));
            found.node_message = (node_message != answer.message).then_some(node_message);
            found.verified = true;
        }
        Some(_) => {}
        None => checker.report_unproven("its block does not list the outcomes of transactions")?,
    }
    found.block = Some(block);
    Ok(found)
}

impl CheckedTransaction {
    fn signed(&self) -> Option<SignedTransaction> {
        self.answer.content.as_ref()?.signed()
    }

    fn add_receipt(&mut self, checker: &ProofChecker<'_>, client: &Client) -> Result {
        let Some(signed) = self
            .signed()
            .filter(|signed| signed.transaction.uses_programs())
        else {
            return Ok(());
        };
        self.receipt = get_receipt(checker, client, &signed.id())?.map(|(receipt, _)| receipt);
        if let Some(error) = self.receipt.as_ref().and_then(|r| r.error.as_ref()) {
            self.answer.code = Some(PROGRAM_FAILED_CODE.into());
            (self.answer.message, self.node_message) = (error.message.clone(), None);
        }
        Ok(())
    }

    /// Adds the block, and the page that contains the receipt.
    fn add_proof(&self, query: &Query<'_>, document: &mut Value) -> Result {
        let no_proof = |why: &str, help: &'static str| {
            let message = format!("cannot prove the transaction: {why}");
            Err(Failure::new(Exit::Disagreement, "unverified", message).help(help))
        };
        if self.answer.height.is_none() {
            return no_proof("it is in no block", "remove --proof to see its status");
        }
        let block = self.block.as_ref().filter(|block| block.outcomes.is_some());
        if block.is_none() || !self.is_complete() {
            return no_proof(
                "the node has not sent its content or its block",
                "try another --node",
            );
        }
        document["block"] = json!(block);
        if let Some(id) = self.receipt.as_ref().and_then(|receipt| receipt.page) {
            let page: TransactionAnswer = query.client.get(&paths::transaction(&id))?;
            let Some(page) = page.content.filter(|page| page.belongs_to(&id)) else {
                return no_proof("the node has not sent its receipt", "try another --node");
            };
            document["receipt_page"] = page.transaction.into();
        }
        Ok(())
    }

    fn name_used_reference(&mut self) {
        let (used, Some(signed)) = (ledger::meaning::Reason::ReferenceUsed, self.signed()) else {
            return;
        };
        let (code, operations) = (used.code(), &signed.transaction.operations);
        if self.answer.code == Some(client::code_text(code))
            && ledger::meaning::Reason::of(code, operations, None) == Some(used)
        {
            (self.answer.code, self.node_message) = (Some(used.name()), None);
            self.answer.message = ledger::transaction::outcome_message(&code.into(), operations);
        }
    }

    /// Whether it has what its block says of it.
    fn is_complete(&self) -> bool {
        self.answer.height.is_none() || self.answer.content.is_some()
    }

    fn document(&self) -> Value {
        let of = |one: SignedTransaction| {
            TransactionFacts::of(&one.transaction, None, self.receipt.clone())
        };
        let mut facts = self.signed().map(of).unwrap_or_default();
        let has_failed = self.answer.status == TransactionStatusKind::Failed;
        facts.failure = self.answer.code.clone().filter(|_| has_failed);
        facts.last_valid = self.last_valid;
        facts.set_movements(self.movements.clone());
        let mut document = with_facts(json!(self.answer), &facts);
        document["verified"] = self.verified.into();
        document["complete"] = self.is_complete().into();
        if let Some(position) = self.failed_operation {
            document["failed_operation"] = position.into();
        }
        if let Some(node_message) = &self.node_message {
            document["node_says"] = json!({"message": node_message});
        }
        document
    }

    fn verdict(&self, checker: &ProofChecker<'_>) -> String {
        match (self.answer.height, &self.node_message) {
            (None, _) => "no: the transaction is in no block, so there is nothing to prove".into(),
            (Some(height), Some(node_message)) => {
                format!(
                    "{}; the node's message at height {height} was: {node_message}",
                    verification_text(checker, self.verified)
                )
            }
            _ => verification_text(checker, self.verified),
        }
    }
}
