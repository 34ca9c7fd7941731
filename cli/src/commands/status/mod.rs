//! `tintype status`: shows the nodes of a network, and says with its exit code whether all is well.

mod backfill;
mod peers;

use crate::{
    failure::{Exit, Failure, Result},
    nodes::{
        OTHER_CHAIN_HELP,
        agreement::text,
        context::Context,
        none_answers,
        remedies::NodePlace,
        status::{NetworkStatus, NodeStatus, Poller, State, validators_without_new_vote},
        view,
    },
};
use clap::Args;
use node::config::NodeDir;
use std::time::{Duration, Instant};

const WAIT_INTERVAL: Duration = Duration::from_millis(250);

#[derive(Debug, Args)]
pub struct StatusArgs {
    /// Names or URLs of nodes, as with --node [default: the nodes in --dir, and its remotes or else the validators]
    #[arg(value_name = "NODE")]
    pub nodes: Vec<String>,
    /// Keep updating until Ctrl-C
    #[arg(long, conflicts_with_all = ["ready", "backfilled", "wait"])]
    pub watch: bool,
    /// Fail only if one of these nodes does not answer or is not synced, whatever it reports of others
    #[arg(long)]
    pub ready: bool,
    /// Like --ready, and also fail if a node lacks older blocks that its limits allow. In a node's
    /// folder, ask only that node. Use this before you retire another host
    #[arg(long)]
    pub backfilled: bool,
    /// Retry for up to this long, until the command would succeed and each validator has answered
    /// or cast a new vote
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u64).range(0..=86_400))]
    pub wait: Option<u64>,
    /// List each node's peers: their identities, addresses and roles
    #[arg(long, conflicts_with_all = ["watch", "ready", "backfilled", "wait"])]
    pub peers: bool,
}

/// # Errors
/// See `check_health` and `check_ready`.
pub fn run(context: &Context, args: &StatusArgs) -> Result {
    let out = context.out;
    let mut given = [&args.nodes[..], &context.nodes].concat();
    if args.peers {
        return peers::show(context, &given);
    }
    if args.backfilled && given.is_empty() {
        given.extend(NodeDir::new(&context.dir).config().map(|own| own.name));
    }
    let mut poller = Poller::of(&context.dir, given).bound_to_genesis(context.dir_given);
    if args.watch {
        return view::watch_until_closed(out, &mut poller);
    }
    let mut poller = poller.patient();
    if args.ready || args.backfilled {
        poller = poller.without_found();
    }
    let begun = Instant::now();
    let limit = Duration::from_secs(args.wait.unwrap_or(0));
    let (status, checked) = loop {
        let status = poller.poll().map_err(|failure| explain(context, failure))?;
        let is_last_try = begun.elapsed() >= limit
            || args.backfilled && backfill::is_stuck(&status, begun.elapsed());
        let checked = if args.backfilled {
            check_ready(&status).and_then(|()| backfill::check(&status))
        } else if args.ready {
            check_ready(&status)
        } else if limit.is_zero() {
            check_health(&status)
        } else {
            check_health(&status).and_then(|()| check_new_votes(&status, begun, is_last_try))
        };
        if checked.is_ok() || is_last_try {
            break (status, checked);
        }
        std::thread::sleep(WAIT_INTERVAL);
    };
    if checked.is_ok() || !out.is_json() {
        out.result(&status, || view::render_for(out, &status));
    }
    checked.map_err(|failure| failure.with_details(&status))
}

/// A node whose settings or genesis cannot be read has no status, but it has remedies.
fn explain(context: &Context, failure: Failure) -> Failure {
    let dir = NodeDir::new(&context.dir);
    if !dir.config_file().is_file() {
        return failure;
    }
    NodePlace::of(&dir).explain_by_folder(&context.folder_name(), failure)
}

fn check_new_votes(status: &NetworkStatus, begun: Instant, is_last_try: bool) -> Result {
    let silent = validators_without_new_vote(status, begun, is_last_try);
    if silent.is_empty() {
        return Ok(());
    }
    let message = format!("no new vote has arrived from {}", silent.join(", "));
    Err(Failure::failed("unhealthy", message)
        .help("start the validator, or give --wait more time than the chain needs for a block"))
}

/// # Errors
/// Exit code 5 if no node answers, 4 if they disagree or run different chains, and `unhealthy` if
/// one does not answer, is not synced or reports a problem.
fn check_health(status: &NetworkStatus) -> Result {
    check_answers(status)?;
    check_roots(status)?;
    let trouble = |node: &NodeStatus| {
        let reports = node.alarm.is_some() || node.own_problems().next().is_some();
        let reported = reports.then(|| "reports a problem".to_owned());
        let stands_still = node.stands_still_seconds;
        let stands_still = stands_still.map(|seconds| format!("has had no block for {seconds} s"));
        let is_silent = node.validator && !node.voting;
        let trouble = why_not_ready(node).or(stands_still).or(reported);
        trouble.or_else(|| is_silent.then(|| "does not vote".to_owned()))
    };
    let only_reports = |node: &NodeStatus| {
        (!node.problems.is_empty()).then(|| "has noticed a fault of the network".to_owned())
    };
    match troubles(status, trouble).or_else(|| troubles(status, only_reports)) {
        None => Ok(()),
        Some(message) => Err(Failure::failed("unhealthy", message)
            .help("follow the first remedy that applies, then check the status again")),
    }
}

fn check_roots(status: &NetworkStatus) -> Result {
    let differ = |message: String| Failure::new(Exit::Disagreement, "roots_differ", message);
    let details = "`tintype verify roots` shows the evidence";
    let verdicts = status.verdicts();
    let disagrees = status.agreement.as_ref().is_some_and(|a| !a.agree)
        || status.nodes.iter().any(|node| node.verdict.differs());
    if let Some(message) = text::difference(&verdicts).filter(|_| disagrees) {
        let has_remedy = verdicts.iter().any(|(_, verdict)| verdict.has_diverged());
        return Err(differ(message).help(match has_remedy {
            true => "follow its remedy; until then, `tintype diff NODE NODE` lists the entries that differ",
            false => details,
        }));
    }
    if let Some(fault) = &status.comparison.certificate_fault {
        return Err(Failure::new(Exit::Disagreement, "not_compared", fault.clone()).help(details));
    }
    match status.nodes.iter().find_map(NodeStatus::open_dispute) {
        Some(height) => Err(differ(format!(
            "a validator has signed another state root at height {height}"
        ))
        .help(details)),
        None => Ok(()),
    }
}

/// # Errors
/// Exit code 5 if a node does not answer or is not synced, 4 if it runs another chain.
fn check_ready(status: &NetworkStatus) -> Result {
    check_answers(status)?;
    match troubles(status, why_not_ready) {
        None => Ok(()),
        Some(message) => Err(Failure::new(Exit::Unreachable, "not_ready", message)
            .help("wait for it with --wait SECONDS, or see the node's log")),
    }
}

fn check_answers(status: &NetworkStatus) -> Result {
    let configured = || status.nodes.iter().filter(|node| !node.is_found);
    if configured().all(|node| node.state != State::Running) {
        let failure = none_answers(&Vec::from_iter(configured().map(NodeStatus::silence)));
        return Err(match status.is_testnet_down {
            true => failure.help("start the testnet with `tintype testnet`"),
            false => failure,
        });
    }
    match troubles(status, |node| node.other_chain_text(status.chain_id)) {
        None => Ok(()),
        Some(message) => {
            Err(Failure::new(Exit::Disagreement, "other_chain", message).help(OTHER_CHAIN_HELP))
        }
    }
}

fn why_not_ready(node: &NodeStatus) -> Option<String> {
    match node.state {
        State::Running if node.ready => None,
        State::Running if node.stands_still_seconds.is_some() && node.sync.is_none() => {
            Some("gets no new blocks".into())
        }
        State::Running => Some("is not synced".into()),
        state => Some(format!("is {}", state.name())),
    }
}

/// One sentence about all nodes that have a `trouble`.
fn troubles(
    status: &NetworkStatus,
    trouble: impl Fn(&NodeStatus) -> Option<String>,
) -> Option<String> {
    let found = status
        .nodes
        .iter()
        .filter_map(|node| Some((&*node.name, trouble(node)?)));
    let sentence = |(nodes, trouble): (Vec<&str>, String)| match nodes[..] {
        [name] => format!("{name} {trouble}"),
        _ => format!("each of {} {trouble}", text::names(&nodes)),
    };
    let troubles = Vec::from_iter(text::nodes_by_text(found).into_iter().map(sentence));
    (!troubles.is_empty()).then(|| troubles.join("; "))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::home::Home;
    use crate::nodes::fake_node::{node, status};
    use serde_json::{Value, json};

    /// The codes without and with `--ready`, for a healthy node and one with these fields.
    fn codes(fields: Value) -> [Option<(Exit, String)>; 2] {
        let mut other = status("rome", 9, true, &[]);
        for (name, value) in fields.as_object().into_iter().flatten() {
            other[name] = value.clone();
        }
        let nodes = [
            node("paris", |_| Some(status("paris", 9, true, &[]))),
            node("rome", move |_| fields.is_object().then(|| other.clone())),
        ];
        let urls = nodes.iter().map(|node| node.url().to_owned()).collect();
        let folder = tempfile::tempdir().unwrap();
        let status = Poller::of(&Home::at(folder.path()), urls).poll().unwrap();
        [check_health(&status), check_ready(&status)]
            .map(|checked| checked.err().map(|f| (f.exit, f.code.into_owned())))
    }

    #[test]
    fn the_exit_code_tells_what_is_wrong() {
        let code = |exit, code: &str| Some((exit, code.to_owned()));
        let unhealthy = || code(Exit::Failed, "unhealthy");
        let not_ready = || code(Exit::Unreachable, "not_ready");
        let other_chain = || code(Exit::Disagreement, "other_chain");
        let differ = || code(Exit::Disagreement, "roots_differ");
        let other = "ab".repeat(32);
        let problem = json!({"kind": "folder", "message": "disk"});
        for (fields, expected) in [
            (json!({}), [None, None]),
            (json!({"problem_details": [problem]}), [unhealthy(), None]),
            (json!({"stands_still_seconds": 30}), [unhealthy(), None]),
            (json!({"clock": 1}), [unhealthy(), None]),
            (json!({"disputed": 5}), [None, None]),
            (json!({"disputed": 5, "alarm": "it"}), [differ(), None]),
            (json!({"voting": false}), [unhealthy(), None]),
            (json!({"ready": false}), [unhealthy(), not_ready()]),
            (Value::Null, [unhealthy(), not_ready()]),
            (json!({"state_root": other}), [differ(), None]),
            (json!({"chain_id": other}), [other_chain(), other_chain()]),
        ] {
            assert_eq!(codes(fields.clone()), expected, "{fields}");
        }
    }
}
