//! `tintype tx pay` and `tintype tx import`: send the rows of a file, each exactly once.

use super::args::{ImportArgs, PayArgs, TxArgs};
use crate::{
    failure::{Exit, Failure, Result},
    names::{Names, Signer},
    nodes::{context::Context, proofs::proof_checker, sender::sender},
    output::{
        Output,
        interrupt::{self, UnfinishedWork},
        table::{counted, fields, grouped, short, visible},
    },
    sending::submit::refuse_secrets,
};
use books::{
    bulk::{
        AmountScale, Bulk, Label, ListConsent, Payer, PaymentRules, RowCounts, RowList, RowResult,
        RowStatus, SAME_ROWS_CODE, Summary,
    },
    rows::RowFile,
};
use client::{Client, ProofChecker, Sender, get_prices, get_unit, paths};
use indicatif::{ProgressBar, ProgressStyle};
use ledger::{genesis::Genesis, protocol::NEEDS_PROTOCOL_11, transaction::Operation};
use serde::Serialize;
use std::{
    io::{self, Write},
    time::Duration,
};

/// The name of this work for [`interrupt::set_unfinished`].
const WORK: &str = "list";
const RUN_AGAIN: &str = "run the same command again: it sends only the rows that are left";
const USED_REFERENCE: &str = "`tintype query reference ACCOUNT TEXT` shows what was paid under a used reference; \
    only if its row is a further payment, send that row alone with another reference";
const MISSING_TRANSACTION: &str = "do not send a failed row alone yet, because another run of this list may pay it too. \
    Run the command again with a --node that has the transaction which the row names. If no node has it, finish the \
    other rows first, check your own records, and never run this list again after you have paid the row alone";

#[derive(Serialize)]
struct Document<'a> {
    label: &'a Label,
    #[serde(flatten)]
    counts: RowCounts,
    summary: &'a Summary,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<serde_json::Value>,
}

pub(super) fn pay(
    context: &Context,
    args: &TxArgs,
    (names, signer): (&Names, &Signer),
    pay: &PayArgs,
) -> Result {
    check_options(args)?;
    let (label, memo_column) = (&pay.list.label, pay.memo_column.as_deref());
    let reference_column = pay.reference_column.as_deref();
    let columns = Vec::from_iter(
        ["to", "amount"]
            .into_iter()
            .chain(memo_column)
            .chain(reference_column),
    );
    let file = RowFile::open(&pay.list.file, &columns)?;
    let scale = match (&pay.unit, args.raw) {
        (Some(_), true) => {
            return Err(
                Failure::usage("--raw and --unit contradict each other").help("remove one of them")
            );
        }
        (Some(_), false) => Some(AmountScale::Unit),
        (None, raw) => raw.then_some(AmountScale::Raw),
    };
    let named = pay
        .unit
        .as_ref()
        .map(|symbol| names.unit_named(symbol))
        .transpose()?;
    send(context, args, (names, signer), label, |payer| {
        let (prices, unit) = payer.ask(&|node| {
            let checker = payer.checker.asking(node);
            Ok((get_prices(&checker, node)?, get_unit(&checker, None)?))
        })?;
        let sends_memos = prices.rules.has_references;
        if memo_column.or(reference_column).is_some() && !sends_memos {
            return Err(
                Failure::new(Exit::Refused, "unsupported_protocol", NEEDS_PROTOCOL_11)
                    .help("approve it with `tintype tx upgrade` first"),
            );
        }
        let rules = PaymentRules {
            known: &names.known_accounts(Some(&signer.key))?,
            find_program: &|name| names.deployed_program(name).ok()?,
            suggests_program: &|name| matches!(names.program(name), Ok(Some(_))),
            payer: payer.account(),
            unit: named.as_ref().or(unit.as_ref()),
            scale,
            trusts_columns: pay.trust_columns,
            memo_column,
            reference_column,
            sends_memos,
            check: &|memo| {
                Ok(refuse_secrets(
                    std::slice::from_ref(memo),
                    &signer.key,
                    names,
                )?)
            },
        };
        Ok(payer.read_payments(&file, label, &rules)?)
    })
}

pub(super) fn import(
    context: &Context,
    args: &TxArgs,
    (names, signer): (&Names, &Signer),
    import: &ImportArgs,
) -> Result {
    check_options(args)?;
    let columns = (import.key_column.as_str(), import.value_column.as_deref());
    let check = |row: &Operation| {
        Ok(refuse_secrets(
            std::slice::from_ref(row),
            &signer.key,
            names,
        )?)
    };
    let rows = RowList::records(
        &import.list.file,
        &import.space,
        columns,
        import.keep_totals,
        &check,
    )?;
    send(context, args, (names, signer), &import.list.label, |_| {
        Ok(rows)
    })
}

fn check_options(args: &TxArgs) -> Result {
    match args.no_wait || args.sign_only || args.nonce.is_some() || args.valid_for.is_some() {
        true => Err(
            Failure::usage("a list takes many transactions, and waits for each")
                .help("remove --no-wait, --sign-only, --nonce and --valid-for"),
        ),
        false => Ok(()),
    }
}

fn send(
    context: &Context,
    args: &TxArgs,
    (names, signer): (&Names, &Signer),
    label: &Label,
    read: impl FnOnce(&Payer<'_>) -> Result<RowList>,
) -> Result {
    let (client, out) = (context.current_client()?, context.out);
    let sender = sender(&client, context)?;
    let checker = trusted_checker(context, &client, &sender)?;
    let payer = Payer {
        key: &signer.key,
        acts_as: signer.acts_as,
        chain: sender.chain(),
        nodes: sender.pool().clone(),
        checker: &checker,
        patience: Duration::from_secs(args.timeout),
    };
    let account = names.show(&payer.account());
    let rows = read(&payer)?;
    let consent = ListConsent {
        again: args.again,
        new_address: args.new_address,
    };
    let mut bulk = Bulk::new(payer, rows, label.clone(), consent);
    let mut summary = bulk.check().map_err(|error| {
        let mut failure = Failure::from(error);
        if failure.code == client::NEW_ADDRESS_CODE {
            failure.exit = Exit::Usage;
        }
        failure
    })?;
    if summary.already_done == summary.rows {
        let when = find_earlier(out, &mut bulk)
            .map(|time| format!(" on {time}"))
            .unwrap_or_default();
        summary.warnings.push(match summary.begun_at {
            Some(begun) => format!(
                "nothing is sent: the list {label} was begun at height {}, and finished{when}",
                grouped(begun.0)
            ),
            None => "nothing is sent: each row was paid under its reference before".into(),
        });
    }
    for warning in &summary.warnings {
        out.note(&format!("warning: {}", visible(warning)));
    }
    let text = summary_text(&summary, &account, label, names);
    send_checked((out, args, names), bulk, label, &summary, text)
}

/// A list believes only proofs. In a folder without a root of trust, they start from the genesis of
/// the chain that the rows are signed for.
fn trusted_checker<'a>(
    context: &Context,
    client: &'a Client,
    sender: &Sender,
) -> Result<ProofChecker<'a>> {
    let mut checker = proof_checker(&context.dir, client)?;
    if !checker.has_trust() {
        let genesis: Genesis = sender.node().get(paths::GENESIS)?;
        if genesis.chain_id() != sender.chain() {
            return Err(checker
                .invalid_answer("its genesis is of another chain")
                .into());
        }
        checker = ProofChecker::new(Some(genesis), client).any_age();
    }
    Ok(checker.allow_unverified(false))
}

/// The rows are done whatever this finds, so it does not fail the command.
fn find_earlier(out: Output, bulk: &mut Bulk<'_>) -> Option<ledger::units::TimestampMs> {
    let warn = |why: &client::Error| {
        out.note(&format!(
            "warning: the ids of earlier runs are not known: {}",
            visible(&why.message)
        ))
    };
    bulk.find_earlier().inspect_err(warn).ok()?
}

fn send_checked(
    (out, args, names): (Output, &TxArgs, &Names),
    mut bulk: Bulk<'_>,
    label: &Label,
    summary: &Summary,
    text: String,
) -> Result {
    let is_open = summary.transactions > 0;
    let document = |counts, error| Document {
        label,
        counts,
        summary,
        error,
    };
    if let (Err(error), false) = (summary.check_balance(), args.force) {
        out.tell(&text);
        return Err(Failure::from(error)
            .help("nothing was sent; add to the balance, or send the rows that it covers with --force")
            .with_details(&document(bulk.counts(), None)));
    }
    if args.dry_run {
        if let Some(failure) = failed_rows(&bulk, bulk.counts(), "would fail") {
            out.tell(&text);
            return Err(failure.with_details(&document(bulk.counts(), None)));
        }
        out.result(&document(bulk.counts(), None), || text);
        return Ok(());
    }
    out.tell(&text);
    if is_open && !args.yes && !out.confirm("Send these rows?") {
        return Err(Failure::failed("cancelled", "nothing was sent"));
    }
    let sent = if is_open {
        send_with_progress(out, &mut bulk, summary).inspect(|()| {
            find_earlier(out, &mut bulk);
        })
    } else {
        if summary.already_done < summary.rows {
            find_earlier(out, &mut bulk);
        }
        Ok(())
    };
    let counts = bulk.counts();
    if let Err(failure) = &sent
        && failure.code == SAME_ROWS_CODE
    {
        return sent;
    }
    let failure = sent.err().map(|failure| failure.help(RUN_AGAIN));
    let failure = failure.or_else(|| failed_rows(&bulk, counts, "failed"));
    let document = document(
        counts,
        failure
            .as_ref()
            .map(|failure| failure.document()["error"].take()),
    );
    out.stream(&mut |to| write_results(out, to, &bulk, &document, names));
    out.tell(&counts_text(counts));
    match failure {
        Some(failure) if out.is_json() => Err(Failure::silent(failure.exit)),
        failure => failure.map_or_else(|| out.check_written_after_work(), Err),
    }
}

fn failed_rows(bulk: &Bulk<'_>, counts: RowCounts, verb: &str) -> Option<Failure> {
    let (failed, rows) = (grouped(counts.failed), counted(counts.rows, "row"));
    let failure = Failure::new(
        Exit::Refused,
        "rows_failed",
        format!("{failed} of {rows} {verb}"),
    );
    let help = if bulk.has_missing_transactions() {
        MISSING_TRANSACTION.to_owned()
    } else if bulk.has_used_references() {
        format!("{USED_REFERENCE}. For any other row, {RUN_AGAIN}")
    } else {
        format!("remove the cause, and {RUN_AGAIN}")
    };
    (counts.failed > 0).then(|| failure.help(help))
}

fn send_with_progress(out: Output, bulk: &mut Bulk<'_>, summary: &Summary) -> Result {
    let work = UnfinishedWork {
        message: "a part of the list may be done".into(),
        help: RUN_AGAIN.into(),
        ..UnfinishedWork::default()
    };
    interrupt::set_unfinished(WORK, work);
    let bar = match out.has_progress() {
        true => ProgressBar::new(summary.rows),
        false => ProgressBar::hidden(),
    };
    if let Ok(style) =
        ProgressStyle::with_template("{wide_bar} {human_pos} of {human_len} rows, {eta} left")
    {
        bar.set_style(style);
    }
    let sent = bulk.send(summary, &|settled| bar.set_position(settled));
    bar.finish_and_clear();
    Ok(sent?)
}

fn summary_text(summary: &Summary, account: &str, label: &Label, names: &Names) -> String {
    let amount = |sum| names.show_sum(sum);
    let rows = format!(
        "{}, of which {} are done",
        grouped(summary.rows),
        grouped(summary.already_done)
    );
    let mut pairs = vec![
        ("from", account.to_owned()),
        ("label", label.to_string()),
        ("rows", rows),
    ];
    pairs.push(match summary.is_import {
        true => ("new records", grouped(summary.new_records)),
        false => ("new accounts", grouped(summary.new_accounts)),
    });
    pairs.extend((!summary.is_import).then(|| ("total", amount(summary.total))));
    pairs.extend([
        ("fees", amount(summary.fees)),
        ("deposits", amount(summary.deposits)),
        (
            "balance",
            format!(
                "{}, of which this takes {}",
                names.show_amount(summary.balance),
                amount(summary.needed())
            ),
        ),
    ]);
    for (title, columns) in [
        ("memos from", &summary.memo_columns),
        ("ignored columns", &summary.ignored_columns),
    ] {
        let shown = columns
            .iter()
            .map(|name| if name.is_empty() { "(no name)" } else { name });
        pairs.extend((!columns.is_empty()).then(|| (title, Vec::from_iter(shown).join(", "))));
    }
    fields(&pairs)
}

fn counts_text(counts: RowCounts) -> String {
    let parts = [
        (counts.done, "done"),
        (counts.already_done, "already done"),
        (counts.failed, "failed"),
        (counts.unknown, "unknown"),
        (counts.not_sent, "not sent"),
    ];
    let parts = parts.iter().filter(|(count, _)| *count > 0);
    let parts = parts.map(|(count, status)| format!("{} {status}", grouped(*count)));
    format!(
        "{}: {}",
        counted(counts.rows, "row"),
        Vec::from_iter(parts).join(", ")
    )
}

/// Writes row by row, since a list can be larger than memory.
fn write_results(
    out: Output,
    to: &mut dyn Write,
    bulk: &Bulk<'_>,
    document: &Document<'_>,
    names: &Names,
) -> io::Result<()> {
    if let Some(list) = out.csv() {
        let mut writer = list.writer(to)?;
        bulk.results(&mut |result| writer.row(result))?;
        return writer.finish();
    }
    if !out.is_json() {
        return bulk.results(&mut |result| writeln!(to, "{}", result_text(result, names)));
    }
    bulk.write_json(to, &serde_json::to_string(document)?)
}

fn result_text(result: &RowResult<'_>, names: &Names) -> String {
    let what = match (result.to.zip(result.amount), &result.key) {
        (Some((to, amount)), _) => format!("{} to {}", names.show_amount(amount), names.show(&to)),
        (None, key) => key.clone().unwrap_or_default(),
    };
    let id = result.id.as_ref().map(short).unwrap_or_default();
    let status = match result.status {
        RowStatus::Done => format!("done in {id}"),
        RowStatus::AlreadyDone if !id.is_empty() => format!("already done in {id}"),
        RowStatus::AlreadyDone => "already done".to_owned(),
        RowStatus::Failed => format!(
            "failed: {}",
            names.show_failure(
                result.code,
                result.message.or(result.code).unwrap_or_default()
            )
        ),
        RowStatus::Unknown => format!("unknown: {id} may still be committed"),
        _ => "not sent".to_owned(),
    };
    visible(&format!("row {}: {what}: {status}", result.row)).into_owned()
}
