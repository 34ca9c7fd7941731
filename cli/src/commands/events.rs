//! `tintype events`: follows what happens on the chain. Continues with another node if its node dies or
//! falls behind.

use crate::{
    failure::{Failure, Result},
    names::Names,
    nodes::{
        context::Context,
        reading::{ReadArgs, Reading},
    },
    output::table::{counted, grouped, short, visible},
    text::{history::summary, transaction::event_pairs},
};
use clap::Args;
use client::{
    Client, ErrorKind, Follower, IncomingPayment, PaymentEvent, ProofChecker, WENT_BACK_CODE,
    api::{BlockEvent, Event, EventPosition},
};
use ledger::{hash::Address, meaning::Role, text::parse_number, units::Height};
use serde_json::{Value, json};
use std::ops::ControlFlow;

/// The most transactions of a block that are shown as text.
const SHOWN_MAX: usize = 10;

#[derive(Clone, Debug, Args)]
pub struct EventsArgs {
    /// Begin with the block of this height [default: the next one]
    #[arg(long, value_name = "HEIGHT", value_parser = parse_number)]
    pub from: Option<u64>,
    /// Continue after the block or payment with this `position` in --json, and fail if the chain went back since
    #[arg(long, value_name = "POSITION", conflicts_with = "from")]
    pub after: Option<EventPosition>,
    /// Show only transactions that this account sent or received
    #[arg(long, value_name = "NAME")]
    pub account: Option<String>,
    /// With --account: show each payment that it receives. With --json, lines of the kind `position` tell where to continue while there is none
    #[arg(long, requires = "account", conflicts_with = "space")]
    pub payments: bool,
    /// Show only transactions that changed something in this space, and all calls of its program,
    /// including failed ones
    #[arg(long, value_name = "NAME")]
    pub space: Option<String>,
    /// With --space: show only changes of records whose keys begin with this text
    #[arg(long, value_name = "PREFIX", requires = "space")]
    pub key: Option<String>,
    #[command(flatten)]
    pub read: ReadArgs,
}

impl EventsArgs {
    const fn has_filter(&self) -> bool {
        self.account.is_some() || self.space.is_some()
    }
}

/// # Errors
/// `pruned` if no node has the first block any more, `chain_went_back` if the chain lacks a block
/// that was seen, exit code 5 if no node is running.
pub fn run(context: &Context, args: &EventsArgs) -> Result {
    let names = Names::of_chain(context);
    let account = args.account.as_deref().map(|name| names.address(name));
    let account = account.transpose()?;
    let reading = Reading::new(context, args.read, None)?;
    let node = reading.client(context.current_client()?);
    let checker = stream_checker(&reading, &node, args)?;
    let mut follower = match args.from {
        Some(height) => Follower::from_height(Height(height)).verifying(&checker),
        None => Follower::new(&checker, args.after).map_err(|e| reading.with_help(e.into()))?,
    };
    follower = follower
        .details(!context.out.is_json())
        .refreshing_nodes(context.nodes.len() != 1);
    if let Some(account) = account {
        follower = follower.account(account);
    }
    if let Some(space) = &args.space {
        follower = follower
            .space(space, args.key.as_deref())
            .failed_calls(args.key.is_none());
    }
    let payee = account.filter(|_| args.payments);
    let mut nodes = context.clients()?;
    loop {
        let chain = context.dir.chain_id()?;
        let Err(error) = show(context, args, &names, &mut follower, (payee, &mut nodes)) else {
            return Ok(());
        };
        // A restore in this folder has replaced its genesis, and only the new one verifies new blocks.
        let is_unverified = error.kind == ErrorKind::NotVerified && error.code != WENT_BACK_CODE;
        if !is_unverified || context.dir.chain_id()? == chain {
            return Err(with_help(error));
        }
        follower = follower.verifying(&stream_checker(&reading, &node, args)?);
    }
}

/// Only payments need a root of trust. Without one, other events are shown as not verified.
fn stream_checker<'a>(
    reading: &Reading<'_>,
    node: &'a Client,
    args: &EventsArgs,
) -> Result<ProofChecker<'a>> {
    match reading.checker(node) {
        Err(failure) if failure.code == "unverified" && !args.payments => {
            Ok(ProofChecker::for_hints(node))
        }
        // An operator also watches the alarms of a stalled chain.
        Ok(checker) if !args.has_filter() => Ok(checker.any_age()),
        checker => checker,
    }
}

/// Prints the events, or the payments to `payee`, until the output is closed.
fn show(
    context: &Context,
    args: &EventsArgs,
    names: &Names,
    follower: &mut Follower,
    (payee, nodes): (Option<Address>, &mut Vec<Client>),
) -> client::Result {
    let out = context.out;
    let running = || {
        // Nodes may have been restarted with other ports.
        match context.clients() {
            _ if out.is_stdout_closed() => nodes.clear(),
            Ok(found) => *nodes = found,
            Err(_) => {}
        }
        nodes.clone()
    };
    let flow = || {
        if out.is_stdout_closed() {
            return ControlFlow::Break(());
        }
        ControlFlow::Continue(())
    };
    let Some(payee) = payee else {
        return follower.run(running, |event| {
            let is_empty =
                matches!(&event, Event::Block(block) if block.transaction_ids.is_empty());
            // Only a script needs the blocks that merely carry a position.
            if out.is_json() || !is_empty || !args.has_filter() {
                out.result(&document(&event), || text(&event, names));
            }
            flow()
        });
    };
    follower.payments(payee, running, |event| {
        match event {
            PaymentEvent::Payment(payment) => {
                out.result(&payment, || payment_text(&payment, names))
            }
            PaymentEvent::Position(position) if out.is_json() => {
                out.document(&json!({"kind": "position", "position": position}));
            }
            PaymentEvent::Position(_) => {}
        }
        flow()
    })
}

fn with_help(error: client::Error) -> Failure {
    let detail = |name: &str| error.details.get(name);
    let help = match (&*error.code, detail("first_undone").and_then(Value::as_u64)) {
        (WENT_BACK_CODE, Some(first)) => {
            let position = detail("position").and_then(Value::as_str);
            let other = position.map(|position| format!("; if you saw nothing of the old chain, use --after {position}"));
            format!("discard the events of the undone blocks, and use --from {first}{}", other.unwrap_or_default())
        }
        (WENT_BACK_CODE, None) => "discard the events of the lost blocks, and run `tintype events` again; --from 1 shows the whole chain".to_owned(),
        ("unverified", _) => "ask another node, or show the node's word with --unverified".to_owned(),
        _ => return error.into(),
    };
    error.help(help).into()
}

fn payment_text(payment: &IncomingPayment, names: &Names) -> String {
    let mut text = format!(
        "block {}: {} from {}",
        grouped(payment.height.0),
        names.show_amount(payment.amount),
        visible(&names.name_or_prefix(&payment.from)),
    );
    if !payment.verified {
        text.push_str(" (not verified)");
    }
    for (label, value) in [("reference", &payment.reference), ("memo", &payment.memo)] {
        text.extend(
            value
                .iter()
                .map(|it| format!("\n  {label} {}", visible(it))),
        );
    }
    text
}

/// The event with the fields `id` and `kind`. Its `transactions` are ids.
fn document(event: &Event) -> Value {
    let mut document = json!(event);
    if let Some(fields) = document.as_object_mut() {
        fields.remove("event");
        fields.insert("kind".into(), event.name().into());
        if let Event::Block(block) = event {
            fields.insert("id".into(), block.height.to_string().into());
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
    if block.verified != Some(true) {
        text.push_str(" (not verified)");
    }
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
