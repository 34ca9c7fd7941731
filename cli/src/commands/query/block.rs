//! `tintype query block`: a committed block, verified with its certified header.

use super::Query;
use crate::{
    failure::{Failure, Result},
    nodes::proofs::verification_text,
    output::table::{fields, grouped, table},
    text::history::summary,
};
use client::{
    api::{self, TransactionDetail},
    paths,
    saved_proof::BlockContent,
};
use ledger::meaning::Role;
use serde_json::{Value, json};

pub(super) const LACKS_CONTENT: &str = "no: the node has not sent the operations";

pub(super) fn show_block(query: &Query<'_>, name: &str) -> Result {
    let (context, checker) = (query.context, query.checker);
    let block = get_detailed_block(query, name)?;
    let verified = checker.verify_block(&block, name)?;
    let content = BlockContent::of(&block);
    let mut details = block.transactions_detail.clone().unwrap_or_default();
    TransactionDetail::derive_all(&mut details, content.receipts());
    let sent = content.sent();
    let mut document = document(&block, verified);
    if block.transactions_detail.is_some() {
        document["transactions_detail"] = if query.args.proof {
            content.details(|one| one.knows_all_operations())
        } else {
            json!(details)
        };
        document["sent_transactions"] = sent.into();
    }
    if block.transactions_detail.is_none() && context.out.csv().is_some() {
        document["transactions_detail"] = json!([]);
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
        let row = |detail: &TransactionDetail| {
            vec![
                detail.id.to_string(),
                names.name_or_prefix(&detail.content.sender),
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

/// Requests the details in pages if they are too large for one answer.
fn get_detailed_block(query: &Query<'_>, name: &str) -> Result<api::Block> {
    let path = paths::block(&name);
    match query.client.get(&format!("{path}?details=true")) {
        Err(error) if error.code == "too_large" => {
            add_details_in_pages(query, query.client.get(&path)?)
        }
        whole => Ok(whole?),
    }
}

fn add_details_in_pages(query: &Query<'_>, mut block: api::Block) -> Result<api::Block> {
    let mut details = Vec::new();
    let path = paths::block(&block.height);
    while details.len() < block.transactions.len() {
        let path = format!("{path}?details=true&from={}", details.len());
        let page: api::Block = query.client.get(&path)?;
        let page = page.transactions_detail.unwrap_or_default();
        let mut pairs = page.iter().zip(&block.transactions[details.len()..]);
        if page.is_empty() || !pairs.all(|(detail, id)| detail.content.belongs_to(id)) {
            let message = "a page of the block's transactions does not match the block";
            return Err(Failure::failed("bad_answer", message).help("ask another --node"));
        }
        details.extend(page);
    }
    block.transactions_detail = Some(details);
    Ok(block)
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
