//! `tintype mirror`: follows a chain into SQL tables, and verifies them.

use crate::{
    archives::trust::TrustArgs,
    failure::{Exit, Failure, Result},
    nodes::{
        KnownNode, REMOTE_TIMEOUT,
        context::Context,
        pinning::pinned_genesis,
        strictness::{StrictArgs, unchecked},
    },
    output::table::{fields, grouped, table},
    testnet::create::now,
};
use books::mirror::{HistoryGap, Mirror, MirrorProgress, UnlinkedRows, Verdict, verify};
use clap::{Args, Subcommand};
use client::{Client, paths, probe_all};
use ledger::{
    block::Header,
    genesis::{Genesis, Predecessor},
    hash::Address,
};
use recovery::{
    trust::{Trust, read_genesis},
    walk::ChainSource,
};
use serde_json::{Value, json};
use std::{
    cell::Cell,
    collections::BTreeMap,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

/// People get at most one line of progress in this time.
const LINE_INTERVAL: Duration = Duration::from_secs(5);
/// How long a mirror waits for a node that is down, before it skips blocks that the others lack.
const GAP_DELAY: Duration = Duration::from_secs(60);
const ONCE_GAP_DELAY: Duration = Duration::from_secs(5);

#[derive(Debug, Args)]
#[command(subcommand_negates_reqs = true)]
pub struct MirrorArgs {
    /// File for SQLite, or postgres://USER@HOST/DATABASE. The tables are created if there are none
    #[arg(required = true, value_name = "FILE|URL")]
    pub database: Option<String>,
    /// Copy the existing blocks, then exit. With --from, no node is asked
    #[arg(long)]
    pub once: bool,
    /// With --once: succeed although no source has some of the blocks
    #[arg(long, requires = "once")]
    pub allow_incomplete: bool,
    #[command(flatten)]
    pub source: SourceArgs,
    #[command(subcommand)]
    pub command: Option<MirrorCommand>,
}

#[derive(Debug, Args)]
pub struct SourceArgs {
    /// Archive, backup or node folder to read before the nodes (repeatable)
    #[arg(long, value_name = "SOURCE")]
    pub from: Vec<String>,
    #[command(flatten)]
    pub trust: TrustArgs,
    /// Without a genesis or a trusted block, accept the chain that the source has
    #[arg(long)]
    pub unverified: bool,
}

#[derive(Debug, Subcommand)]
pub enum MirrorCommand {
    /// Compare the tables with the certified state root and blocks, and list the rows that differ
    Verify {
        /// File for SQLite, or postgres://USER@HOST/DATABASE
        #[arg(value_name = "FILE|URL")]
        database: String,
        #[command(flatten)]
        source: SourceArgs,
        /// After a restore: the old chain's genesis, to check that chain's fees, deposits, refunds and payouts
        #[arg(long, value_name = "FILE")]
        past_genesis: Option<PathBuf>,
        #[command(flatten)]
        strict: StrictArgs,
    },
}

pub fn run(context: &Context, args: &MirrorArgs) -> Result {
    let has_options = args.once
        || args.source.unverified
        || !args.source.from.is_empty()
        || args.source.trust.given()?.is_some();
    match (&args.command, &args.database) {
        (
            Some(MirrorCommand::Verify {
                database,
                source,
                past_genesis,
                strict,
            }),
            None,
        ) if !has_options => check(context, database, source, past_genesis.as_deref(), *strict),
        (None, Some(database)) if !database.is_empty() => follow(context, database, args),
        _ => Err(Failure::usage(
            "expected `mirror DATABASE [OPTIONS]` or `mirror verify DATABASE [OPTIONS]`",
        )),
    }
}

impl SourceArgs {
    /// Also returns whether the user or the folder has named it.
    fn trust(&self, context: &Context) -> Result<(Trust, bool)> {
        if self.trust.given()?.is_some() || context.dir.has_genesis() {
            return Ok((self.trust.resolve(context)?, true));
        }
        if self.from.is_empty()
            && let Some(genesis) = pinned_genesis(context, &context.client()?)?
        {
            return Ok((Trust::Genesis(Box::new(genesis.into())), true));
        }
        if !self.unverified {
            let message = format!(
                "cannot verify the chain: {} has no genesis.json",
                context.dir.display()
            );
            return Err(Failure::new(Exit::Disagreement, "unverified", message)
                .help("set --dir, --genesis or --trust; --unverified accepts the chain that the source has"));
        }
        if !self.from.is_empty() {
            return Ok((Trust::SelfSigned, false));
        }
        let genesis: Genesis = context.client()?.get(paths::GENESIS)?;
        genesis
            .rules()
            .map_err(|why| Failure::new(Exit::Refused, "unsupported_protocol", why.to_string()))?;
        Ok((Trust::Genesis(Box::new(genesis.into())), false))
    }

    fn files(&self) -> Result<Option<ChainSource<'static>>> {
        let files = (!self.from.is_empty()).then(|| ChainSource::files(&self.from));
        Ok(files.transpose()?)
    }
}

/// The nodes to ask. If no remote runs the folder's chain, as after a restore, these are all that
/// answer. The walk compares them with the trusted genesis, which may be the new one.
fn clients(context: &Context, trust: &Trust) -> Result<Vec<Client>> {
    let selection = context.selection()?;
    selection.usable().or_else(|failure| {
        if !matches!(trust, Trust::Genesis(_)) {
            return Err(failure);
        }
        let named = selection.without_found().nodes;
        let named = Vec::from_iter(named.iter().flat_map(KnownNode::client));
        let answers = probe_all(&named, REMOTE_TIMEOUT).into_iter().flatten();
        let answering = Vec::from_iter(answers.map(|one| one.client));
        (!answering.is_empty()).then_some(answering).ok_or(failure)
    })
}

/// The names in the trusted genesis, and those of the folder's keys that can be read.
fn account_names(context: &Context, trust: &Trust) -> BTreeMap<String, Address> {
    let genesis = match trust {
        Trust::Genesis(genesis) => Some(genesis.content.clone()),
        Trust::Blocks(..) | Trust::SelfSigned => context.dir.genesis().ok(),
    };
    let (files, mut all) = (context.dir.files(), BTreeMap::new());
    if let Some(genesis) = genesis {
        let accounts = genesis.accounts.into_iter().map(|a| (a.name, a.address));
        all.extend(accounts.filter(|(name, address)| *name != address.to_bech32()));
        let validators = genesis.validators.into_iter();
        all.extend(validators.map(|v| (v.name, v.public_key.address())));
    }
    let keys = files.client_keys().unwrap_or_default().into_iter();
    all.extend(keys.filter_map(|name| {
        let (_, account) = files.client_identity(&name)?;
        Some((name, account))
    }));
    all
}

fn follow(context: &Context, database: &str, args: &MirrorArgs) -> Result {
    let ((trust, _), files) = (args.source.trust(context)?, args.source.files()?);
    if files.is_none() {
        // A wrong folder or address is reported at once, and leaves no database behind.
        match args.source.trust.given()? {
            Some(_) => drop(clients(context, &trust)?),
            None => drop(context.client()?),
        }
    }
    let (mut mirror, out) = (Mirror::open(database, trust.clone())?, context.out);
    mirror.name_accounts(&account_names(context, &trust))?;
    let shown_at = Cell::new(None::<Instant>);
    let report = |progress: MirrorProgress<'_>| match progress {
        // A command that ends by itself prints one document.
        MirrorProgress::Committed(_) | MirrorProgress::Gap(_) | MirrorProgress::Filled(_)
            if args.once && out.is_json() => {}
        MirrorProgress::Committed(last)
            if out.is_json() || shown_at.get().is_none_or(|at| at.elapsed() > LINE_INTERVAL) =>
        {
            shown_at.set(Some(Instant::now()));
            let document = block_document("blocks", last);
            out.result(&document, || {
                format!(
                    "mirrored up to height {}, {} ms behind",
                    grouped(last.height.0),
                    document["behind_ms"]
                )
            });
        }
        MirrorProgress::Gap(gap) => {
            let document =
                json!({"kind": "gap", "from": gap.from, "to": gap.to, "lacks": gap.lacks});
            out.result(&document, || format!("no source has {gap}"));
        }
        MirrorProgress::Filled(gaps) => {
            out.result(&json!({"kind": "filled", "gaps": gaps}), || {
                list_or(
                    "added older rows; the mirror still lacks",
                    gaps,
                    "filled all gaps",
                )
            })
        }
        MirrorProgress::Indexing => out.tell("building the indexes"),
        MirrorProgress::NotFilled(why) => out.note(&format!("warning: cannot fill a gap: {why}")),
        MirrorProgress::Waiting(why) => out.note(&format!("warning: {why}; trying again")),
        // With --once the summary warns, if the gap is still there.
        MirrorProgress::Unlinked(rows) if !args.once => out.note(&format!("warning: {rows}")),
        _ => {}
    };
    if let Some(rows) = UnlinkedRows::below(&mirror.gaps()?) {
        report(MirrorProgress::Unlinked(rows));
    }
    if let Some(mut files) = files {
        mirror.follow(&mut files, true, &report)?;
    }
    if !args.once || args.source.from.is_empty() {
        let running = || Ok(clients(context, &trust)?);
        let limit = if args.once { ONCE_GAP_DELAY } else { GAP_DELAY };
        let mut nodes = ChainSource::nodes(&running)
            .waiting_for(context.selection()?.without_found().nodes.len(), limit);
        mirror.follow(&mut nodes, args.once, &report)?;
    }
    print_summary(context, &mut mirror, args.allow_incomplete)
}

fn print_summary(context: &Context, mirror: &mut Mirror, allows_incomplete: bool) -> Result {
    let gaps = mirror.gaps()?;
    let last = mirror
        .last_block()
        .ok_or_else(|| Failure::not_found("the source has no block and no snapshot"))?;
    let mut document = block_document("done", last);
    (document["complete"], document["gaps"]) = (gaps.is_empty().into(), json!(gaps));
    let unlinked = UnlinkedRows::below(&gaps);
    document["unlinked_up_to"] = json!(unlinked.map(|rows| rows.up_to));
    if let Some(rows) = unlinked {
        context.out.note(&format!("warning: {rows}"));
    }
    let text = fields(&[
        ("height", grouped(last.height.0)),
        ("state root", last.state_root.to_string()),
        ("complete", list_or("no: it lacks", &gaps, "yes")),
    ]);
    if gaps.is_empty() || allows_incomplete {
        context.out.result(&document, || text);
        return Ok(());
    }
    context.out.text(&text);
    let message = list_or("the mirror lacks", &gaps, "");
    let oldest = gaps.iter().map(|gap| gap.from).min().unwrap_or_default();
    let remedy = context.remedy_before_restore(oldest).unwrap_or_else(|| {
        "run it again with a --node that has these blocks, after the node's backfill, or with a backup as --from".into()
    });
    Err(Failure::new(Exit::Disagreement, "incomplete", message)
        .help(format!("{remedy}; --allow-incomplete accepts the gaps"))
        .with_details(&document))
}

fn block_document(kind: &str, last: &Header) -> Value {
    let behind_ms = now().0.saturating_sub(last.time.0);
    json!({"kind": kind, "height": last.height, "root": last.state_root, "time": last.time, "behind_ms": behind_ms})
}

fn list_or(before: &str, gaps: &[HistoryGap], none: &str) -> String {
    match gaps {
        [] => none.to_owned(),
        gaps => format!(
            "{before} {}",
            Vec::from_iter(gaps.iter().map(ToString::to_string)).join("; ")
        ),
    }
}

fn check(
    context: &Context,
    database: &str,
    args: &SourceArgs,
    past_genesis: Option<&Path>,
    strict: StrictArgs,
) -> Result {
    let (trust, trusted) = args.trust(context)?;
    let continues = match &trust {
        Trust::Genesis(genesis) => genesis.content.continues,
        Trust::Blocks(..) | Trust::SelfSigned => None,
    };
    let past_genesis = match past_genesis {
        Some(file) => read_past_genesis(file, continues)?,
        None => None,
    };
    let is_given = args.trust.given()?.is_some();
    let nodes = || match is_given {
        true => clients(context, &trust),
        false => context.clients(),
    };
    // Where there are files, there may be no folder with nodes.
    let running = || Ok(nodes().map_err(|failure| Failure::unreachable(failure.message))?);
    let mut sources = Vec::from_iter(args.files()?);
    sources.push(ChainSource::nodes(&running));
    let mut verdict = verify(database, &trust, past_genesis, &mut sources).map_err(|error| {
        let mut failure = Failure::from(error);
        failure.details.insert("ok".into(), false.into());
        failure
    })?;
    let checked = if verdict.ok {
        strict.check(unchecked_rows(&verdict, continues).or_else(|| missing_rows(&verdict)))
    } else {
        let message = "the mirror differs from the chain";
        Err(
            Failure::new(Exit::Disagreement, "verification_failed", message)
                .help("put the rows right, or mirror into a new database"),
        )
    };
    verdict.ok = checked.is_ok();
    let mut document = json!(verdict);
    document["trusted"] = trusted.into();
    if let Err(failure) = checked {
        context.out.text(&verdict_text(&verdict));
        return Err(failure.with_details(&document));
    }
    context.out.result(&document, || verdict_text(&verdict));
    Ok(())
}

/// The trusted genesis names the old chain's id, which is the hash of that chain's genesis.
fn read_past_genesis(file: &Path, continues: Option<Predecessor>) -> Result<Option<Genesis>> {
    let genesis = read_genesis(file)?;
    if continues.is_none_or(|before| before.chain_id != genesis.chain) {
        let message = format!(
            "the trusted genesis does not continue the chain of {}",
            file.display()
        );
        return Err(Failure::new(Exit::Disagreement, "other_chain", message)
            .help("pass the genesis.json from before the last restore"));
    }
    // The blocks of protocol 2 cannot be executed.
    Ok((!genesis.is_legacy).then_some(genesis.content))
}

fn unchecked_rows(verdict: &Verdict, continues: Option<Predecessor>) -> Option<Failure> {
    let first = verdict.unchecked.iter().map(|gap| gap.from).min()?;
    let mut remedy = "start the nodes that are down, name one that has all blocks with --node, or add a backup or a node's folder with --from".to_owned();
    if continues.is_some_and(|before| first <= before.height) {
        remedy +=
            "; the blocks before the restore also need the old chain's genesis in --past-genesis";
    }
    let message = list_or("no source could confirm", &verdict.unchecked, "");
    Some(unchecked(message, remedy))
}

fn missing_rows(verdict: &Verdict) -> Option<Failure> {
    let message = list_or(
        "a source has what the mirror is missing:",
        &verdict.fillable,
        "",
    );
    let remedy = "fill the gaps with `tintype mirror DATABASE --once` and the same sources";
    (!verdict.fillable.is_empty()).then(|| unchecked(message, remedy))
}

fn verdict_text(verdict: &Verdict) -> String {
    let state = match verdict.root == verdict.computed_root {
        true => "the tables give this certified root".to_owned(),
        false => format!("the tables give another root, {}", verdict.computed_root),
    };
    let mut pairs = vec![
        ("height", grouped(verdict.height.0)),
        ("state root", verdict.root.to_string()),
        ("state", state),
        ("wrong rows", grouped(verdict.differences_total)),
        ("gaps", list_or("the mirror lacks", &verdict.gaps, "none")),
        (
            "checked",
            list_or("all but", &verdict.unchecked, "all rows"),
        ),
    ];
    pairs.extend(verdict.warnings.iter().map(|why| ("warning", why.clone())));
    pairs.push((
        "complete",
        if verdict.complete { "yes" } else { "no" }.into(),
    ));
    pairs.push(("ok", if verdict.ok { "yes" } else { "no" }.into()));
    let rows = verdict.differences.iter().map(|one| {
        vec![
            one.table.into(),
            one.difference.into(),
            one.row.clone(),
            one.columns.join("; "),
        ]
    });
    match Vec::from_iter(rows).as_slice() {
        [] => fields(&pairs),
        rows => fields(&pairs) + "\n" + &table(&["TABLE", "WHAT", "ROW", "COLUMNS"], rows),
    }
}
