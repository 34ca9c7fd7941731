//! `tintype events`: follows what happens on the chain. Continues with another node if its node dies or
//! falls behind.

use crate::{
    failure::Result,
    names::Names,
    nodes::context::Context,
    output::table::{counted, grouped, short, visible},
    text::{history::summary, transaction::event_pairs},
};
use clap::Args;
use client::{
    Follower, WENT_BACK_CODE,
    api::{Alarm, BlockEvent, Event, EventPosition},
};
use ledger::{meaning::Role, text::parse_number, units::Height};
use serde_json::{Value, json};
use std::ops::ControlFlow;

/// The most transactions of a block that are shown as text.
const SHOWN_MAX: usize = 10;

#[derive(Clone, Debug, Args)]
pub struct EventsArgs {
    /// Begin with the block of this height [default: the next one]
    #[arg(long, value_name = "HEIGHT", value_parser = parse_number)]
    pub from: Option<u64>,
    /// Continue after the block with this `position` in --json, and fail if the chain went back since
    #[arg(long, value_name = "HEIGHT:HASH:TIME", conflicts_with = "from")]
    pub after: Option<EventPosition>,
    /// Show only transactions that this account sent or received
    #[arg(long, value_name = "NAME")]
    pub account: Option<String>,
    /// Show only transactions that changed something in this space, and all calls of its program,
    /// including failed ones
    #[arg(long, value_name = "NAME")]
    pub space: Option<String>,
    /// With --space: show only changes of records whose keys begin with this text
    #[arg(long, value_name = "PREFIX", requires = "space")]
    pub key: Option<String>,
}

/// # Errors
/// `pruned` if no node has the first block any more, `chain_went_back` if the chain lacks a block
/// that was seen, exit code 5 if no node is running.
pub fn run(context: &Context, args: &EventsArgs) -> Result {
    let (names, out) = (Names::of_chain(context), context.out);
    let account = args.account.as_deref().map(|name| names.address(name));
    let account = account.transpose()?;
    let mut nodes = context.clients()?;
    let mut follower = match (args.from, args.after) {
        (Some(height), _) => Follower::from_height(Height(height)),
        (None, Some(position)) => Follower::after(position),
        (None, None) => Follower::after_head(&context.current_client()?)?,
    };
    follower = follower
        .details(!out.is_json())
        .refreshing_nodes(context.nodes.len() != 1);
    if let Some(account) = account {
        follower = follower.account(account);
    }
    if let Some(space) = &args.space {
        follower = follower
            .space(space, args.key.as_deref())
            .failed_calls(args.key.is_none());
    }
    let running = || {
        // Nodes may have been restarted with other ports.
        match context.clients() {
            _ if out.is_stdout_closed() => nodes.clear(),
            Ok(found) => nodes = found,
            Err(_) => {}
        }
        nodes.clone()
    };
    let show = |event: Event| {
        if let Event::Alarm(alarm) = &event
            && alarm.alarm == Alarm::BLOCKS_UNDONE
            && out.is_json()
        {
            // Scripts pass over the lines that are no blocks.
            out.note(&format!("warning: {}", visible(&alarm.message)));
        }
        out.result(&document(&event), || text(&event, &names));
        match out.is_stdout_closed() {
            true => ControlFlow::Break(()),
            false => ControlFlow::Continue(()),
        }
    };
    let followed = follower.run(running, show);
    Ok(followed.map_err(|error| match &*error.code {
        WENT_BACK_CODE => error.help(
            "discard the events of the lost blocks, and run `tintype events` again; --from 1 shows the whole chain",
        ),
        _ => error,
    })?)
}

/// The event with the fields `id` and `kind`. Its `transactions` are ids.
fn document(event: &Event) -> Value {
    let mut document = json!(event);
    if let Some(fields) = document.as_object_mut() {
        fields.remove("event");
        fields.insert("kind".into(), event.name().into());
        if let Event::Block(block) = event {
            fields.insert("id".into(), block.height.to_string().into());
            let position = EventPosition::from(block).to_string();
            fields.insert("position".into(), position.into());
            fields.remove("transaction_ids");
            fields.insert("transactions".into(), json!(block.transaction_ids));
            fields.insert("transactions_total".into(), block.transactions.into());
        }
    }
    document
}

fn text(event: &Event, names: &Names) -> String {
    match event {
        Event::Block(block) => block_text(block, names),
        Event::Snapshot(snapshot) => {
            let (height, root) = (grouped(snapshot.height.0), short(&snapshot.root));
            format!("snapshot {height}: state {root}")
        }
        Event::Sync(sync) => format!("sync to height {}", grouped(sync.height.0)),
        Event::Alarm(alarm) => format!("alarm: {}", visible(&alarm.message)),
        Event::Lagged(lagged) => format!(
            "{} events were skipped because the client was too slow",
            lagged.missed
        ),
    }
}

fn block_text(block: &BlockEvent, names: &Names) -> String {
    let mut text = format!(
        "block {} by {}: {}",
        grouped(block.height.0),
        names.name_or_prefix(&block.proposer),
        counted(block.sent_transactions, "transaction"),
    );
    // A receipt is shown with its own transaction.
    let details = block.details.iter().flatten();
    let details: Vec<_> = details
        .filter(|one| one.facts.role != Some(Role::Receipts))
        .collect();
    for detail in details.iter().take(SHOWN_MAX) {
        let sender = names.name_or_prefix(&detail.content.sender);
        let line = format!(
            "\n  {}: {}",
            visible(&sender),
            visible(&summary(detail, names))
        );
        text.push_str(&line);
        let its = detail.facts.receipt.iter();
        for (label, event) in its.flat_map(|r| event_pairs(&r.events, move |at| r.event_json(at))) {
            text.push_str(&format!("\n    {label} {}", visible(&event)));
        }
    }
    if details.len() > SHOWN_MAX {
        text.push_str(&format!("\n  and {} more", details.len() - SHOWN_MAX));
    }
    text
}
