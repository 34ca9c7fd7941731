//! `tintype query statement`: the balance of an account before and after a period, and each change.

use super::{Query, QueryArgs};
use crate::{
    failure::Result,
    names::Names,
    nodes::context::Context,
    output::table::{fields, grouped, or_dash, short, table},
    text::transaction::signed_text,
};
use clap::Args;
use client::{Statement, StatementLine, get_statement};
use ledger::{hash::Address, units::Amount};

#[derive(Clone, Debug, Args)]
pub struct StatementArgs {
    /// Name or address
    pub account: String,
    /// First height, or a time such as 2026-03, 2026-03-01 or 2026-03-01T08:00+02:00. Times are in
    /// UTC unless they have an offset [default: the genesis]
    #[arg(long, value_name = "HEIGHT|TIME")]
    pub since: Option<String>,
    /// Last height or time. All of its month, day or minute is included [default: the latest block]
    #[arg(long, value_name = "HEIGHT|TIME")]
    pub until: Option<String>,
}

pub(super) fn run(context: &Context, args: &QueryArgs, what: &StatementArgs) -> Result {
    let names = Names::of(&context.dir);
    let address = names.address(&what.account)?;
    let shown = args.read(context, &|query: &Query<'_>| {
        let (node, others) = ((query.checker, query.client), context.others(query.client));
        let statement = get_statement(
            node,
            others,
            &address,
            what.since.as_deref(),
            what.until.as_deref(),
        )?;
        context.out.result(&statement, || text(&statement, &names));
        Ok(())
    });
    shown.map_err(|failure| match &*failure.code {
        "not_found" if failure.message.starts_with("there is no path") => failure
            .help("the nodes run an older release: replace their program, or use `tintype mirror`"),
        "pruned" => failure.help("no node has the blocks of that time: give a height or a later time, or use `tintype mirror` with a backup"),
        "bad_request" => crate::failure::Failure::usage(failure.message).help(failure.help),
        _ => failure,
    })
}

fn text(statement: &Statement, names: &Names) -> String {
    let balance = |amount: Option<Amount>, is_proven: bool| match (amount, is_proven) {
        (None, _) => "unknown".to_owned(),
        (Some(amount), true) => format!("{} (proven)", grouped(amount.0)),
        (Some(amount), false) => format!("{} (not proven)", grouped(amount.0)),
    };
    let proven = statement.proven;
    let head = fields(&[
        ("account", names.show(&statement.address)),
        (
            "heights",
            format!(
                "{} to {}",
                grouped(statement.since.0),
                grouped(statement.until.0)
            ),
        ),
        ("opening", balance(statement.opening, proven.opening)),
    ]);
    let rows: Vec<_> = statement
        .lines
        .iter()
        .map(|line| row(line, &statement.address, names))
        .collect();
    let list = match (rows.is_empty(), statement.complete) {
        (true, true) => "no movements\n".to_owned(),
        (true, false) => "no known movements\n".to_owned(),
        (false, _) => table(
            &["TIME", "HEIGHT", "ID", "KIND", "WITH", "CHANGE", "BALANCE"],
            &rows,
        ),
    };
    let mut foot = vec![
        ("closing", balance(statement.closing, proven.closing)),
        ("complete", completeness(statement)),
    ];
    foot.extend(
        statement
            .unexplained
            .filter(|_| !statement.complete)
            .map(|rest| ("unexplained", signed_text(rest))),
    );
    format!("{head}\n{list}\n{}", fields(&foot))
}

fn completeness(statement: &Statement) -> String {
    let gaps = statement
        .missing
        .iter()
        .map(|gap| format!("{} to {}", gap.from, gap.to));
    match (statement.complete, statement.proven.sum) {
        (true, true) => "yes: the lines add up to the difference of two proven balances".into(),
        (true, false) => {
            "yes, as the node says: there are no two proven balances to check the lines with".into()
        }
        (false, _) => format!(
            "no: no node that was asked has all movements of the blocks {}; `tintype mirror` finds them by executing these blocks, also from a backup",
            Vec::from_iter(gaps).join(", ")
        ),
    }
}

fn row(line: &StatementLine, own: &Address, names: &Names) -> Vec<String> {
    let (placed, movement) = (&line.movement, &line.movement.movement);
    let other = if movement.from == Some(*own) {
        movement.to
    } else {
        movement.from
    };
    vec![
        placed.time.to_string(),
        grouped(placed.height.0),
        short(&placed.id),
        movement.kind.clone(),
        or_dash(other.map(|other| names.name_or_prefix(&other))),
        signed_text(line.change),
        or_dash(line.balance.map(|balance| grouped(balance.0))),
    ]
}
