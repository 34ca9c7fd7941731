//! `tintype backup`: follows a chain into a folder or a bucket, and verifies such a backup.

use crate::{
    archives::{S3_HELP, completeness::CompletenessArgs, trust::TrustArgs},
    failure::{Exit, Failure, Result},
    nodes::{KnownNode, context::Context, strictness::StrictArgs},
    output::table::{fields, grouped},
    testnet::create::now,
};
use clap::{Args, Subcommand};
use client::{PLAIN_HTTP_CODE, allow_http_in_process};
use ledger::units::Height;
use recovery::{
    archive::export::{Destination, Exporter},
    backup::{Backup, BackupProgress, monitor::BackupMonitor, plain_http},
    layout::gaps::BlockGap,
    place::BackupPlace,
    restore::rehearsal::rehearse,
    trust::Trust,
};
use serde_json::json;
use std::net::SocketAddr;

#[derive(Debug, Args)]
#[command(subcommand_negates_reqs = true)]
pub struct BackupArgs {
    /// Folder, or s3://BUCKET/PREFIX. Use a separate location for each chain, and run only one
    /// backup per location
    #[arg(required = true)]
    pub place: Option<String>,
    /// Leave at least this many blocks between two stored snapshots
    #[arg(long, value_name = "BLOCKS", default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..))]
    pub every: u64,
    /// Keep only the newest COUNT snapshots. Deleting one also deletes all blocks before the
    /// remaining snapshots [default: all]
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u64).range(1..))]
    pub keep: Option<u64>,
    /// Serve /health, /ready and /metrics at this address, such as 127.0.0.1:26901
    #[arg(long, value_name = "ADDRESS")]
    pub http: Option<SocketAddr>,
    #[command(flatten)]
    pub trust: TrustArgs,
    #[command(subcommand)]
    pub command: Option<BackupCommand>,
}

#[derive(Debug, Subcommand)]
pub enum BackupCommand {
    /// Read a whole backup and rehearse a restore, without a node
    #[command(after_help = S3_HELP)]
    Verify {
        /// Folder, or s3://BUCKET/PREFIX
        place: String,
        #[command(flatten)]
        trust: TrustArgs,
        #[command(flatten)]
        completeness: CompletenessArgs,
        #[command(flatten)]
        strict: StrictArgs,
    },
}

pub fn run(context: &Context, args: &BackupArgs) -> Result {
    let place = match (&args.command, &args.place) {
        (
            Some(BackupCommand::Verify {
                place,
                trust,
                completeness,
                strict,
            }),
            None,
        ) if args.trust.given()?.is_none() => {
            return verify(context, place, trust, *completeness, *strict).map_err(|mut failure| {
                let failed = ["ok", "complete"].map(|field| (field.to_owned(), false.into()));
                failure.details.extend(failed);
                failure
            });
        }
        (None, Some(place)) if !place.is_empty() => BackupPlace::open(place)?,
        _ => {
            return Err(Failure::usage(
                "expected `backup PLACE [OPTIONS]` or `backup verify PLACE [OPTIONS]`",
            ));
        }
    };
    follow(context, args, &place).map_err(|failure| {
        // The service is not restarted after these exit codes.
        let exit = match &failure.code {
            code if code == "other_chain" => Exit::Disagreement,
            code if code == "genesis_malformed" => Exit::Usage,
            _ => failure.exit,
        };
        Failure { exit, ..failure }
    })
}

/// Runs `apply`, which gives the clients their secrets. Its refusal of plain HTTP does not hold for
/// a backup that depends on that, see [`plain_http`].
pub fn apply_secrets(context: &Context, args: &BackupArgs, apply: impl Fn() -> Result) -> Result {
    let (refusal, place) = match (apply(), &args.place) {
        (Err(refusal), Some(place)) if refusal.code == PLAIN_HTTP_CODE => (refusal, place),
        (applied, _) => return applied,
    };
    // No node is asked before the decision.
    allow_http_in_process();
    apply()?;
    let urls = plain_urls(context)?;
    if !plain_http::allows(&BackupPlace::open(place)?, &urls)? {
        return Err(refusal);
    }
    context.out.note(&format!(
        "warning: this backup began with an earlier release, and still sends its secret unencrypted to {}; use https://, or confirm with --allow-http",
        urls.join(", ")
    ));
    Ok(())
}

fn plain_urls(context: &Context) -> Result<Vec<String>> {
    let urls = context.selection()?.nodes.into_iter().filter_map(|node| {
        let KnownNode::Remote(client) = node else {
            return None;
        };
        let secrets = client.credentials();
        let has_secret = secrets.token.is_some() || secrets.login.is_some();
        (has_secret && client.is_plain_http()).then(|| client.url().to_owned())
    });
    Ok(urls.collect())
}

fn follow(context: &Context, args: &BackupArgs, place: &BackupPlace) -> Result {
    let monitor = BackupMonitor::default();
    args.http.map_or(Ok(()), |address| monitor.serve(address))?;
    let backup = Backup {
        exporter: Exporter {
            to: Destination::Objects(place.clone()),
            force: false,
            observer: &context.out,
            judge: &|found| Ok(CompletenessArgs::default().check(context, found)?),
        },
        trust: args.trust.resolve(context)?,
        every: args.every,
        keep: args.keep,
        nodes: &|| Ok(context.clients_best_first()?),
        known_nodes: context.selection()?.without_found().nodes.len(),
        progress: &|progress| {
            monitor.observe(&progress);
            print(context, &progress);
        },
    };
    Ok(backup.follow_chain(place, &plain_urls(context)?)?)
}

fn print(context: &Context, progress: &BackupProgress<'_>) {
    let (document, text) = match progress {
        BackupProgress::Snapshot(report) => {
            let mut document = json!(report);
            document["kind"] = "snapshot".into();
            let text = format!("stored the snapshot of height {}", report.height);
            (document, text)
        }
        BackupProgress::Blocks { from, last } => {
            let (to, behind_ms) = (last.height, now().0.saturating_sub(last.time.0));
            (
                json!({"kind": "blocks", "from": from, "to": to, "behind_ms": behind_ms}),
                format!("stored the blocks up to height {to}, {behind_ms} ms behind"),
            )
        }
        BackupProgress::Gap(gap) => (
            json!({"kind": "gap", "from": gap.from, "to": gap.to}),
            gap.to_string(),
        ),
        BackupProgress::OlderBlocks(heights) => {
            let (from, to) = (heights.start(), heights.end());
            let document = json!({"kind": "older_blocks", "from": from, "to": to});
            (document, format!("stored the older blocks {from} to {to}"))
        }
        BackupProgress::CaughtUp(_) | BackupProgress::Missing(_) | BackupProgress::Failing(..) => {
            return;
        }
    };
    context.out.result(&document, || text);
}

/// Fails for a backup that is intact, but can restore only the heights `from` to `to` without a gap.
fn check_no_gap(gaps: &[BlockGap], from: Height, to: Height) -> Result {
    if gaps.is_empty() {
        return Ok(());
    }
    let all: Vec<String> = gaps.iter().map(ToString::to_string).collect();
    Err(Failure::new(Exit::Disagreement, "incomplete", all.join("; "))
        .help(format!(
            "heights {from} to {to} can be restored; let one node keep more blocks, and start a \
             new backup in another place, or let --keep delete what is older"
        ))
        .with_details(&json!({"from": from, "to": to, "gaps": gaps})))
}

fn verify(
    context: &Context,
    place: &str,
    trust: &TrustArgs,
    completeness: CompletenessArgs,
    strict: StrictArgs,
) -> Result {
    let (from, recovery) = rehearse(place, &trust.for_recovery(context)?)?;
    strict.check_trusted(context, &recovery)?;
    check_no_gap(&recovery.completeness.missed, from, recovery.last.height)?;
    let complete = completeness.check(context, &recovery.completeness)?;
    let (last, trusted) = (recovery.last, !matches!(recovery.trust, Trust::SelfSigned));
    let document = json!({
        "ok": true, "from": from, "to": last.height, "complete": complete, "trusted": trusted,
        "chain_id": last.chain_id, "root": last.state_root, "time": recovery.time,
        "blocks_from": recovery.past_from,
    });
    let age = now().0.saturating_sub(recovery.time.0) / 1000;
    let oldest = recovery.past_from.map(|at| grouped(at.0));
    let trusted = match trusted {
        true => "yes",
        false => "no: set --genesis or --trust",
    };
    context.out.result(&document, || {
        fields(&[
            ("chain", last.chain_id.to_string()),
            ("from", grouped(from.0)),
            ("to", grouped(last.height.0)),
            ("oldest block", oldest.unwrap_or_else(|| "none".into())),
            ("state root", last.state_root.to_string()),
            ("age", format!("{} s", grouped(age))),
            ("trusted", trusted.into()),
            ("complete", if complete { "yes" } else { "no" }.into()),
            ("ok", "yes".into()),
        ])
    });
    Ok(())
}
