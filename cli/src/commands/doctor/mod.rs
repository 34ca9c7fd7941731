//! `tintype doctor`: checks a testnet or a node for common problems. It changes no file of theirs.
//!
//! It lists the facts behind the diagnosis that `tintype status` shows, and also dials each peer.

mod causes;
mod peers;

use crate::{
    failure::{Failure, Result},
    home::Home,
    nodes::{
        KnownNode, Selection,
        agreement::{Certifier, ComparisonOptions, NodeVerdict, RootVerdict, UnknownReason, text},
        context::Context,
        folder::{Checked, FolderChecks, check_disk},
        remedies,
        status::{NetworkStatus, NodeStatus, State, Survey},
        strictness::{StrictArgs, unchecked},
        view::{fault_text, tolerance_verdict},
    },
    output::table::{table, visible},
    testnet::{LocalNode, Testnet, blocks::last_block, create::now},
};
use causes::Causes;
use ledger::{hash::ChainId, protocol::Rules, state::long::is_large};
use node::config::NodeDir;
use serde::Serialize;
use serde_json::json;
use snapshot::store::Inspector;

/// Earliest plausible time in Unix seconds: the start of 2025.
const CLOCK_MIN_S: u64 = 1_735_689_600;
/// With more nodes, the table only counts the checks that pass.
const DETAILED_NODES_MAX: usize = 12;

#[derive(Clone, Debug, Serialize)]
struct Check {
    what: String,
    ok: bool,
    found: String,
    help: String,
    /// Set for the check of a state root. A node that is stopped or has no state yet has none to check.
    #[serde(skip_serializing_if = "Option::is_none")]
    verdict: Option<NodeVerdict>,
    /// Whether it only repeats a node's notice, which is no failure.
    #[serde(skip)]
    is_notice: bool,
}

/// What a check has found. If it failed, also what to do.
type Finding = std::result::Result<String, (String, String)>;

impl Check {
    fn new(what: impl Into<String>, outcome: Finding) -> Self {
        let ok = outcome.is_ok();
        let (found, help) = outcome.map_or_else(|failed| failed, |found| (found, String::new()));
        Self {
            what: what.into(),
            ok,
            found,
            help,
            verdict: None,
            is_notice: false,
        }
    }

    fn of(node: &LocalNode, what: &str, outcome: Finding) -> Self {
        Self::new(format!("{}: {what}", node.name), outcome)
    }
}

/// # Errors
/// `unhealthy`, with the results of all checks, if one of them fails. `unchecked` if no certificate
/// confirms the root of a node that has caught up.
pub fn run(context: &Context, strict: StrictArgs) -> Result {
    let nodes = nodes_to_check(context)?;
    let mut checks = vec![
        Check::new("disk", finding(check_disk(&context.dir))),
        clock(),
    ];
    let chain = context.dir.chain_id();
    checks.push(Check::new("chain", check_chain(&context.dir, &chain)));
    let chain = chain.ok().flatten();
    checks.extend(upgrade_advice(&nodes));
    let folders = Vec::from_iter(nodes.iter().map(|member| check_folder(member, chain)));
    let status = survey(&context.dir, chain, &nodes, &folders);
    checks.extend(status.comparison.certificate_fault.clone().map(|fault| {
        let help = "run `tintype verify chain`".into();
        Check::new("certificates", Err((fault, help)))
    }));
    let uncertified = strict.check(uncertified_roots(context, &status.nodes));
    let causes = Causes::find(context.dir.files(), &nodes, &status)?;
    for ((member, folder), node) in nodes.iter().zip(folders).zip(&status.nodes) {
        checks.extend(check_node(member, folder, node, &causes));
    }
    checks.extend(causes.checks);
    let differing = status.others.iter().filter(|other| other.verdict.differs());
    checks.extend(differing.map(|other| check_root(&other.name, &other.verdict)));
    if checks.iter().all(|check| check.ok) {
        checks.extend(unexplained_echoes(&status.nodes));
    }
    let failed = checks.iter().filter(|check| !check.ok).count();
    // A node that is merely stopped fails only beside others that are not.
    let is_at_rest = |node: &NodeStatus| {
        let all_stopped = status.nodes.iter().all(|node| node.state == State::Stopped);
        all_stopped && node.problems.is_empty() && !node.verdict.differs()
    };
    let mut remedies = status.remedies.clone();
    remedies.retain(|advice| !status.node(&advice.node).is_some_and(is_at_rest));
    let document =
        json!({"ok": failed == 0 && uncertified.is_ok(), "checks": checks, "remedies": remedies});
    let text = || {
        let row = |c: &Check| {
            let mark = match (c.ok, &c.verdict) {
                (false, _) => "FAILED",
                (true, Some(verdict)) if !verdict.agrees() => "unknown",
                (true, _) if c.is_notice => "notice",
                (true, _) => "ok",
            };
            let colon = if c.help.is_empty() { "" } else { ": " };
            vec![
                mark.to_owned(),
                c.what.clone(),
                format!("{}{colon}{}", c.found, c.help),
            ]
        };
        let mut shown = Vec::from_iter(&checks);
        shown.sort_by_key(|check| (check.ok, check.ok || check.verdict.is_none()));
        let mut rows: Vec<_> = shown.into_iter().map(row).collect();
        if nodes.len() > DETAILED_NODES_MAX {
            rows.retain(|row| row[0] != "ok");
            let passed = format!("{} checks", checks.len() - rows.len());
            rows.push(vec!["ok".into(), passed, "--json lists them".into()]);
        }
        let lines =
            (status.faults.iter()).map(|fault| format!("FAULT  {}", fault_text(fault, &status)));
        let lines = lines.chain(remedies::lines(&remedies));
        let lines: String = lines.map(|line| format!("\n{}", visible(&line))).collect();
        table(&["STATUS", "CHECK", "RESULT"], &rows) + &lines
    };
    // A divergence comes first, because it may be the cause of other failures.
    let failed_checks = checks.iter().filter(|check| !check.ok);
    let Some(first) = failed_checks.min_by_key(|check| check.verdict.is_none()) else {
        if let Err(failure) = uncertified {
            context.out.text(&text());
            return Err(failure.with_details(&document));
        }
        context.out.result(&document, text);
        return Ok(());
    };
    context.out.text(&text());
    let mut message = format!("{failed} of {} checks failed", checks.len());
    if let Some(difference) = text::difference(&status.verdicts()) {
        message = format!("{difference}; {message}");
    }
    Err(Failure::failed("unhealthy", message)
        .help(match remedies.first() {
            Some(advice) if first.help.is_empty() => advice.lines().join("; "),
            _ => first.help.clone(),
        })
        .with_details(&document))
}

/// An echo is left to the row of the validator that it is about. That row has no fault while the
/// validator catches up, but the chain still misses its votes.
fn unexplained_echoes(nodes: &[NodeStatus]) -> Option<Check> {
    let echo = nodes.iter().flat_map(|node| &node.echoes).next()?;
    Some(Check::new("votes", Err((echo.to_string(), String::new()))))
}

/// The rows are those of the `nodes`, whatever the state of `dir` around them.
fn survey(
    dir: &Home,
    chain: Option<ChainId>,
    nodes: &[LocalNode],
    folders: &[FolderChecks],
) -> NetworkStatus {
    let is_own = |node: &LocalNode| *node.dir.path() == **dir;
    let known = nodes.iter().map(|node| match is_own(node) {
        true => KnownNode::Own(node.clone()),
        false => KnownNode::OfTestnet(node.clone()),
    });
    // Other checks report a genesis that cannot be read.
    let certifier = Certifier::of_folder(dir, None).ok().flatten();
    let survey = Survey {
        selection: &Selection::only(dir, known.collect()),
        chain,
        injected: &dir.files().faults().unwrap_or_default(),
        roots: ComparisonOptions {
            certifier: certifier.as_ref(),
            adds_validators: true,
            ..ComparisonOptions::default()
        },
        is_patient: true,
    };
    let mut faults = folders.iter().map(FolderChecks::faults);
    survey.run(|_, _| faults.next().unwrap_or_default())
}

fn uncertified_roots(context: &Context, nodes: &[NodeStatus]) -> Option<Failure> {
    let uncertified = RootVerdict::Unknown {
        reason: UnknownReason::NoCertificate,
    };
    let nodes = (nodes.iter()).filter(|node| node.ready && node.verdict.result == uncertified);
    let reasons = text::reasons(nodes.map(|node| (&*node.name, node.verdict.evidence())));
    (!reasons.is_empty()).then(|| {
        unchecked(
            format!("not checked: {reasons}"),
            context.advice("check the state root with `tintype verify roots --trust HEIGHT:HASH` and a recent block from a source that you trust"),
        )
    })
}

fn nodes_to_check(context: &Context) -> Result<Vec<LocalNode>> {
    let dir = NodeDir::new(&context.dir);
    if dir.config_file().is_file() {
        let name = context.folder_name();
        return Ok(vec![LocalNode { name, dir }]);
    }
    if node::config::remotes_file(&context.dir).exists() && context.local_nodes()?.is_empty() {
        let message = format!("{} has only remotes", context.dir.display());
        return Err(Failure::failed("not_a_node", message)
            .help("check them with `tintype status`, or run `tintype doctor` on their hosts"));
    }
    Testnet::open(&context.dir)?.nodes()
}

fn finding(checked: Checked) -> Finding {
    checked.map_err(|fault| (fault.message, fault.help))
}

fn clock() -> Check {
    let time = now();
    let found = time.to_string();
    let help = "set the clock; validators reject blocks with a wrong time";
    let outcome = match time.0 / 1000 >= CLOCK_MIN_S {
        true => Ok(found),
        false => Err((found, help.into())),
    };
    Check::new("clock", outcome)
}

fn described(failure: Failure) -> (String, String) {
    (failure.message, failure.help.into_owned())
}

/// Checks that the folder names one chain, in its genesis and in its remotes.
fn check_chain(dir: &Home, chain: &Result<Option<ChainId>>) -> Finding {
    let Some(chain) = chain.clone().map_err(described)? else {
        return Ok("none yet".into());
    };
    for remote in dir.remotes().map_err(described)? {
        if let Some(other) = remote.chain_id.filter(|other| *other != chain) {
            let found = format!("{} runs chain {other:.12}, not {chain:.12}", remote.name);
            let help = "check genesis.json, or run `tintype remote remove`";
            return Err((found, help.into()));
        }
    }
    Ok(format!("{chain:.12}"))
}

/// Tells a chain whose blocks protocol 10 limits what an upgrade gains. That is no failure.
fn upgrade_advice(nodes: &[LocalNode]) -> Option<Check> {
    let stored = |node: &LocalNode| {
        let snapshots = Inspector::new(&node.dir.snapshots()).manifests().ok()?;
        let newest = snapshots.manifests.last()?;
        let header = last_block(&node.dir).unwrap_or_else(|| newest.light_block().header);
        Some((header, newest.totals_claimed()))
    };
    let (header, state) = nodes
        .iter()
        .filter_map(stored)
        .max_by_key(|(header, _)| header.height)?;
    let is_limited = Rules::of(header.protocol_version).ok()?.limits_pieces && is_large(state);
    let found = "on a state of this size, protocol 10 ends a block after some hundred scattered \
                 writes or transfers, and later protocols take thousands";
    is_limited.then(|| Check {
        help: "update all nodes and clients, then run `tintype tx upgrade`".into(),
        ..Check::new("protocol", Ok(found.into()))
    })
}

/// `chain` is that of the folder in `--dir`.
fn check_folder(node: &LocalNode, chain: Option<ChainId>) -> FolderChecks {
    let mut folder = FolderChecks::all(&node.dir);
    if let Some(chain) = chain {
        folder.expect_chain(&node.dir, chain);
    }
    folder
}

fn check_node(
    member: &LocalNode,
    folder: FolderChecks,
    node: &NodeStatus,
    causes: &Causes,
) -> Vec<Check> {
    let faults = folder.faults();
    let check = |(name, checked): (String, _)| Check::of(member, &name, finding(checked));
    let mut checks = Vec::from_iter(folder.0.into_iter().map(check));
    checks.push(check_root(&member.name, &node.verdict));
    // `Causes` has the check of a stopped node's process.
    if node.state == State::Stopped {
        return checks;
    }
    let mut node = node.clone();
    node.problems
        .retain(|problem| faults.iter().all(|fault| fault.message != problem.message));
    checks.extend(answer_checks(member, &node, causes));
    for (address, found) in peers::check_all(member, &causes.missing_peers) {
        checks.push(Check::of(member, &format!("peer {address}"), found));
    }
    checks
}

fn check_root(name: &str, verdict: &NodeVerdict) -> Check {
    let found = match verdict.cause() {
        Some(cause) => Err((format!("{cause} ({})", verdict.evidence()), String::new())),
        None => Ok(format!("{} ({})", verdict.summary(), verdict.evidence())),
    };
    Check {
        verdict: Some(verdict.clone()),
        ..Check::new(format!("{name}: state root"), found)
    }
}

/// Each problem of a running node is a failed check.
fn answer_checks(member: &LocalNode, node: &NodeStatus, causes: &Causes) -> Vec<Check> {
    let api = match (&node.failure, node.height) {
        (Some(failure), _) => Err(described(failure.clone())),
        (None, Some(height)) => Ok(format!("height {height}, {} peers", node.peers)),
        (None, None) => Err((format!("it is {}", node.state.name()), String::new())),
    };
    let mut checks = vec![Check::of(member, "API", api)];
    let problems = node.own_problems().filter(|one| !causes.explains(one));
    let mut problems = Vec::from_iter(problems.map(ToString::to_string));
    // A diverged node has halted, so all else that it reports is outdated.
    if problems.is_empty() && node.verdict.differs() {
        return checks;
    }
    if problems.is_empty() && node.sync.is_none() && !causes.explains_stall {
        let text = |seconds| format!("it has had no block for {seconds} s");
        problems.extend(node.stands_still_seconds.map(text));
    }
    if problems.is_empty() && node.state == State::Running {
        let none = if node.problems.is_empty() {
            "none"
        } else {
            "none of its own"
        };
        checks.push(Check::of(member, "problems", Ok(none.into())));
    }
    for problem in problems {
        checks.push(Check::of(member, "problems", Err((problem, String::new()))));
    }
    if node.state == State::Running {
        let verdict = tolerance_verdict(&node.absence, !node.validator);
        checks.push(Check::of(member, "fault tolerance", Ok(verdict)));
    }
    let notices = node.notices.iter().cloned();
    checks.extend(notices.map(|notice| Check {
        is_notice: true,
        ..Check::of(member, "notice", Ok(notice))
    }));
    checks
}

#[cfg(test)]
mod tests {
    use super::*;
    use client::api::{Problem, ProblemKind};

    #[test]
    fn a_validator_that_others_miss_fails_although_its_own_row_has_no_fault() {
        let mut node = NodeStatus::without_details("node0", State::Running, true);
        assert!(unexplained_echoes(std::slice::from_ref(&node)).is_none());
        node.echoes = vec![Problem::new(
            ProblemKind::ValidatorAbsent,
            "node3 is absent",
        )];
        let check = unexplained_echoes(&[node]).unwrap();
        assert_eq!((check.ok, check.found.as_str()), (false, "node3 is absent"));
    }
}
