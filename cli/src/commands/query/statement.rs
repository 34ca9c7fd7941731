//! `tintype query statement`: the balance of an account before and after a period, and each change.

use super::{Query, QueryArgs, incomplete};
use crate::{
    failure::{Failure, Result},
    names::Names,
    nodes::context::Context,
    output::table::{fields, grouped, or_dash, short, table},
};
use clap::Args;
use client::{Statement, StatementLine, get_statement};
use ledger::{currency::Unit, hash::Address, units::Amount};
use serde::Serialize;
use serde_json::json;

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

#[derive(Serialize)]
struct StatementWithUnit<'a> {
    #[serde(flatten)]
    statement: &'a Statement,
    #[serde(skip_serializing_if = "Option::is_none")]
    unit: Option<&'a Unit>,
}

pub(super) fn run(context: &Context, args: &QueryArgs, what: &StatementArgs) -> Result {
    let names = Names::of_chain(context);
    let address = names.address(&what.account)?;
    let shown = args.read(context, &|query: &Query<'_>| {
        let checker = query.checker.clone().allow_incomplete(true);
        let statement = get_statement(
            (&checker, query.client),
            query.others(),
            &address,
            what.since.as_deref(),
            what.until.as_deref(),
        )?;
        if let Err(error) = statement.check_complete() {
            if !args.allow_incomplete {
                return Err(refusal(context, error.message, &statement));
            }
            if context.out.csv().is_some() {
                context.out.note(&format!("warning: {}", error.message));
            }
        } else if !statement.complete && context.out.csv().is_some() {
            context
                .out
                .note("The period is not closed, so later blocks can add to it");
        }
        // Only CSV has a use for the unit.
        let unit = context.out.csv().and_then(|_| query.names.shown_unit());
        let document = StatementWithUnit {
            statement: &statement,
            unit,
        };
        context
            .out
            .result(&document, || text(&statement, &query.names));
        Ok(())
    });
    shown.map_err(|failure| match &*failure.code {
        "pruned" => failure.help("no node has the blocks of that time: give a height or a later time, or use `tintype mirror` with a backup"),
        "bad_request" => Failure::usage(failure.message).help(failure.help),
        _ => failure,
    })
}

fn refusal(context: &Context, message: String, statement: &Statement) -> Failure {
    let Some(last) = statement.missing.last() else {
        return incomplete(message, "leave out --until, or ask again later");
    };
    let mut remedy = format!(
        "ask a --node that has executed these blocks, or compute the movements with `tintype mirror ledger.sqlite --once{}`, from a node or a backup (--from) that has the blocks",
        context.dir_option()
    );
    let first = statement.missing.first().unwrap_or(last);
    if let Some(of_restore) = context.remedy_before_restore(first.from) {
        remedy = of_restore;
    }
    if last.to < statement.until {
        remedy += &format!("; --since {} begins after them", last.to.next());
    }
    incomplete(message, &remedy)
        .with_details(&json!({"complete": false, "missing": statement.missing}))
}

fn text(statement: &Statement, names: &Names) -> String {
    let balance = |amount: Option<Amount>, is_proven: bool| match (amount, is_proven) {
        (None, _) => "unknown".to_owned(),
        (Some(amount), true) => format!("{} (proven)", names.show_amount(amount)),
        (Some(amount), false) => format!("{} (not proven)", names.show_amount(amount)),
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
    let mut columns = vec!["TIME", "HEIGHT", "ID", "KIND", "WITH", "CHANGE", "BALANCE"];
    let mut placed = statement.lines.iter().map(|line| &line.movement);
    if placed.any(|one| one.reference.is_some() || one.memo.is_some()) {
        columns.extend(["REFERENCE", "MEMO"]);
    }
    let rows: Vec<_> = statement
        .lines
        .iter()
        .map(|line| row(line, &statement.address, names)[..columns.len()].to_vec())
        .collect();
    let list = match (rows.is_empty(), statement.complete) {
        (true, true) => "no movements\n".to_owned(),
        (true, false) => "no known movements\n".to_owned(),
        (false, _) => table(&columns, &rows),
    };
    let mut foot = vec![
        ("closing", balance(statement.closing, proven.closing)),
        ("complete", completeness(statement)),
        (
            "closed",
            if statement.closed {
                "yes"
            } else {
                "no: later blocks can add to it"
            }
            .into(),
        ),
    ];
    foot.extend(
        statement
            .unexplained
            .filter(|_| !statement.missing.is_empty())
            .map(|rest| ("unexplained", names.show_change(rest))),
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
        (false, _) if statement.missing.is_empty() => "no: no node that was asked has a block after --until; that time has not come, or they are behind".into(),
        (false, _) => format!(
            "no: no node that was asked has all movements of the blocks {}",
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
        names.show_change(line.change),
        or_dash(line.balance.map(|balance| names.show_amount(balance))),
        or_dash(placed.reference.clone()),
        or_dash(placed.memo.clone()),
    ]
}
