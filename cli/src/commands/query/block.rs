//! `tintype query block`: a committed block, verified with its certified header.

use super::Query;
use crate::{
    failure::Result,
    nodes::{context::Context, proofs::verification_text},
    output::table::{fields, grouped, table},
    text::{history::summary, proven::BlockContent},
};
use client::{
    Client,
    api::{self, ExtendedDetail},
    paths,
};
use ledger::meaning::Role;
use serde_json::{Value, json};

pub(super) const LACKS_CONTENT: &str = "no: the node has not sent the operations";

pub(super) fn show_block(query: &Query<'_>, name: &str) -> Result {
    let (context, checker, client) = (query.context, query.checker, query.client);
    let (block, movements) = get_detailed_block(context, client, name)?;
    let verified = checker.verify_block(&block, name)?;
    let content = BlockContent::of(&block);
    // An older node sends none.
    let details = block.transactions_detail.clone().unwrap_or_default();
    let mut details = ExtendedDetail::all(details, content.receipts());
    movements.add_to(&mut details);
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
