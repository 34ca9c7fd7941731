//! `tintype verify chain`: verifies the chain like a light client, from a trusted block to the latest one.
//!
//! Headers are requested from all nodes, the synced ones first, and none is trusted: see [`ledger::light::follow`]. At the end, every node
//! is asked for the last block. If one of them has a different block that is certified, too, the chain has forked, and both blocks are
//! reported.

use crate::{
    failure::{Exit, Failure, Result},
    nodes::{
        KnownNode, Selection,
        agreement::text::reasons,
        context::Context,
        strictness::{StrictArgs, unchecked},
    },
    output::table::{fields, grouped, or_dash, table},
    testnet::create::now,
};
use clap::Args;
use client::{Client, ProbedNode, first_valid_answer, light_block, probe_all};
use ledger::{
    genesis::Genesis,
    hash::BlockHash,
    light::{
        Checkpoint, Clock, FollowError, FollowReport, LightBlock, TrustedHeader, follow_across_gaps,
    },
    text::secrets::without_passwords,
    units::Height,
};
use recovery::fetch::lowest_header_from;
use serde::Serialize;
use std::{cmp::Reverse, collections::BTreeMap, str::FromStr, time::Duration};

const STATUS_TIMEOUT: Duration = Duration::from_secs(3);
/// How long a node in `--node` gets for a block that the others have just committed.
const NEW_BLOCK_DELAY: Duration = Duration::from_secs(2);

#[derive(Debug, Args)]
pub struct ChainArgs {
    /// Trust this block instead of the genesis. Get the hash from a source you trust
    #[arg(long, value_name = "HEIGHT:HASH")]
    pub trust: Option<Checkpoint>,
    /// Maximum age of a trusted header. Validators that have left since then lose nothing if they sign a false block
    #[arg(long, value_name = "TIME", default_value = "14d")]
    pub trusting_period: Period,
    /// Verify up to this height [default: latest]
    #[arg(long, value_name = "H")]
    pub height: Option<u64>,
    #[command(flatten)]
    pub strict: StrictArgs,
}

/// A length of time, such as `14d`, `36h`, `10m` or `90s`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Period(Duration);

impl FromStr for Period {
    type Err = String;

    fn from_str(text: &str) -> std::result::Result<Self, String> {
        let invalid = || "expected a number followed by s, m, h or d, such as 14d".to_owned();
        let unit_s = match text.chars().last() {
            Some('s') => 1,
            Some('m') => 60,
            Some('h') => 3600,
            Some('d') => 24 * 3600,
            _ => return Err(invalid()),
        };
        let digits = text.get(..text.len() - 1).unwrap_or_default();
        let count: u32 = digits.parse().map_err(|_| invalid())?;
        Ok(Self(Duration::from_secs(u64::from(count) * unit_s)))
    }
}

#[derive(Clone, Debug, Serialize)]
struct ChainCheckReport {
    /// The height of the trusted block.
    from: Height,
    /// The last verified height.
    to: Height,
    /// The block at that height.
    hash: BlockHash,
    headers_checked: u64,
    /// How often the validator set changed between two verified headers.
    validator_set_changes: u64,
    verified: bool,
    /// Each node's answer for the last height.
    nodes: Vec<Witness>,
}

/// A node's answer for the last height.
#[derive(Clone, Debug, Serialize)]
struct Witness {
    name: String,
    /// `None` if the node does not have the block.
    hash: Option<BlockHash>,
    /// Why `hash` is `None`.
    why: Option<String>,
}

/// # Errors
/// Exit code 4 if a header is invalid, or if the chain has forked; 5 if no node is reachable.
pub fn run(context: &Context, args: &ChainArgs) -> Result {
    let genesis = context.dir.genesis();
    let selection = context.selection()?;
    // The report names the remotes that do not answer, or show another block.
    let clients = match selection.has_remotes() && selection.nodes.len() > 1 {
        true => selection.nodes.iter().flat_map(KnownNode::client).collect(),
        false => selection.usable()?,
    };
    let mut report = check(&clients, genesis.clone(), args)?;
    if args.strict.is_strict() && unchecked_nodes(&selection, &report).is_some() {
        std::thread::sleep(NEW_BLOCK_DELAY);
        let height = Some(report.to.0);
        report = check(&clients, genesis, &ChainArgs { height, ..*args })?;
    }
    let unchecked = unchecked_nodes(&selection, &report);
    args.strict
        .check(unchecked.map(|failure| failure.with_details(&report)))?;
    context.out.result(&report, || text(&report));
    Ok(())
}

/// A node that the user has named, and that lacks the block, could be on another branch.
fn unchecked_nodes(selection: &Selection, report: &ChainCheckReport) -> Option<Failure> {
    let named = selection.nodes.iter().filter(|_| selection.is_given);
    let lacking = reasons(named.filter_map(|node| {
        match report
            .nodes
            .iter()
            .find(|witness| witness.name == node.name())
        {
            Some(witness) => Some((node.name(), witness.why.as_deref()?)),
            None => Some((node.name(), "it does not answer")),
        }
    }));
    (!lacking.is_empty()).then(|| {
        let message = format!(
            "block {} is certified, but was not compared with {}",
            report.to,
            without_passwords(&lacking)
        );
        unchecked(
            message,
            "start the node and let it catch up, or pass a --height that it has",
        )
    })
}

/// Verifies the chain up to the height that half of the nodes have, and compares that block on all nodes.
fn check(
    clients: &[Client],
    genesis: Result<Genesis>,
    args: &ChainArgs,
) -> Result<ChainCheckReport> {
    let nodes = RespondingNodes::of(clients)?;
    let trusted = trusted(genesis, &nodes, args.trust)?;
    let period_ms = u64::try_from(args.trusting_period.0.as_millis()).unwrap_or(u64::MAX);
    let clock = Clock {
        now: now(),
        trusting_period_ms: period_ms,
    };
    let from = trusted.height();
    let height = args.height.map_or(nodes.height, Height);
    if height <= from {
        let message = format!(
            "nothing to verify: the target height {height} is not after the trusted height {from}"
        );
        return Err(Failure::new(Exit::Refused, "not_ahead", message)
            .help("wait for a new block, or trust an earlier one"));
    }
    let (first, followed) = follow_chain(&nodes, trusted.clone(), height, &clock)?;
    let mut report = ChainCheckReport {
        from,
        to: height,
        hash: followed.trusted.hash(),
        headers_checked: followed.headers_checked,
        validator_set_changes: followed.validator_set_changes,
        verified: true,
        nodes: Vec::new(),
    };
    for client in clients {
        let name = client.name().to_owned();
        let block = light_block(client, &height.to_string());
        let hash = block.as_ref().ok().map(|block| block.header.hash());
        let why = block.err().map(|failure| failure.message);
        report.nodes.push(Witness { name, hash, why });
    }
    let mut answers = clients.iter().zip(&report.nodes);
    let different = answers.find_map(|(client, witness)| {
        let hash = witness.hash.filter(|hash| *hash != report.hash)?;
        Some((client, hash))
    });
    if let Some((client, other)) = different {
        // If the other block is invalid, only this node is at fault, and the error names it.
        let mut reordered = nodes.clone();
        reordered
            .clients
            .sort_by_key(|other| other.url() != client.url());
        let (second, followed) = follow_chain(&reordered, trusted, height, &clock)?;
        if followed.trusted.hash() == other {
            return Err(forked(&report, first, second, other));
        }
        let why =
            format!("it returned block {other} for height {height}, and later a different one");
        return Err(invalid_chain(client, &why));
    }
    Ok(report)
}

/// The nodes that respond, in the order in which they are asked.
#[derive(Clone, Debug)]
struct RespondingNodes {
    clients: Vec<Client>,
    /// The height that half of the best nodes have reached. A single node that claims to be far ahead or behind does not change it.
    height: Height,
}

impl RespondingNodes {
    /// Sorts the nodes by readiness, and then by height.
    fn of(clients: &[Client]) -> Result<Self> {
        let mut answers = probe_all(clients, STATUS_TIMEOUT);
        let mut answering: Vec<ProbedNode> = answers.iter().flatten().cloned().collect();
        answering.sort_by_key(|one| (one.head.readiness, Reverse(one.head.height)));
        let Some(best) = answering.first() else {
            let last = answers.pop().and_then(|answer| answer.err());
            return Err(last.map_or_else(
                || Failure::unreachable("no node is responding"),
                Failure::from,
            ));
        };
        let equally_ready =
            answering.partition_point(|one| one.head.readiness == best.head.readiness);
        Ok(Self {
            height: answering[equally_ready / 2].head.height,
            clients: answering.into_iter().map(|one| one.client).collect(),
        })
    }

    /// Requests a header from each node until one has it, since old headers are not kept everywhere. Returns the node, too.
    fn fetch(&self, height: Height) -> Result<(&Client, LightBlock)> {
        let mut refusals = Vec::new();
        let found = first_valid_answer(&self.clients, |client| {
            let block = light_block(client, &height.to_string())
                .inspect_err(|error| refusals.push(format!("{}: {error}", client.name())))?;
            Ok((client, block))
        });
        found.map_err(|error| Failure {
            message: refusals.join("; "),
            ..Failure::from(error)
        })
    }
}

/// The trusted starting point: `checkpoint` if given, otherwise the genesis.
fn trusted(
    genesis: Result<Genesis>,
    nodes: &RespondingNodes,
    checkpoint: Option<Checkpoint>,
) -> Result<TrustedHeader> {
    let Some(checkpoint) = checkpoint else {
        let genesis = genesis.map_err(|e| {
            let message = format!("no genesis to start from: {}", e.message);
            Failure::new(e.exit, "genesis_missing", message).help(
                "set --dir to the folder with the chain's genesis.json, or trust a block with --trust HEIGHT:HASH",
            )
        })?;
        return TrustedHeader::genesis(&genesis)
            .map_err(|e| Failure::failed("genesis_malformed", e.to_string()));
    };
    let height = checkpoint.height;
    let (client, block) = nodes.fetch(height)?;
    let trusted = TrustedHeader::block(checkpoint, block)
        .map_err(|e| invalid_chain(client, &format!("height {height}: {e}")))?;
    if genesis.is_ok_and(|genesis| genesis.chain_id() != trusted.chain()) {
        let message = "the trusted block and genesis.json belong to different chains";
        return Err(Failure::new(Exit::Disagreement, "other_chain", message));
    }
    Ok(trusted)
}

/// Verifies the headers up to `height`. Also returns the name of the node that sent the last one.
fn follow_chain<'a>(
    nodes: &'a RespondingNodes,
    trusted: TrustedHeader,
    height: Height,
    clock: &Clock,
) -> Result<(&'a str, FollowReport)> {
    let mut senders: BTreeMap<Height, &Client> = BTreeMap::new();
    let mut fetch = |height: Height| {
        let (client, block) = nodes.fetch(height)?;
        senders.insert(height, client);
        if block.header.height != height {
            return Err(invalid_chain(
                client,
                "it returned a header of another height",
            ));
        }
        Ok((client, block))
    };
    let (first, target) = fetch(height)?;
    let mut kept_by = BTreeMap::new();
    let or_later = |height| {
        let (client, block) = lowest_header_from(&nodes.clients, height)?;
        kept_by.insert(block.header.height, client);
        Some(block)
    };
    let time = target.header.time;
    let followed = follow_across_gaps(
        trusted.clone(),
        target,
        clock,
        |h| Ok(fetch(h)?.1),
        or_later,
    );
    if let Err(error @ FollowError::FromFuture { .. }) = &followed {
        // The time is checked before the signatures, so it could hide a forgery.
        follow_chain(nodes, trusted, height, &Clock::TIMELESS)?;
        let message = format!("all certificates are valid, but {error}");
        return Err(
            Failure::new(Exit::Disagreement, "unverified", message).help(format!(
                "check this host's clock. If it is right, the validators' clocks were ahead: wait \
             until about {time}, or verify up to an earlier --height"
            )),
        );
    }
    senders.append(&mut kept_by);
    let followed = followed.map_err(|error: FollowError<Failure>| match error {
        FollowError::Fetch { source, .. } if source.exit == Exit::Disagreement => source,
        FollowError::Fetch { height, source } => Failure {
            message: format!(
                "no node has the header of height {height}, which is needed to continue: {}",
                source.message
            ),
            help: "choose a --node with a longer history, or trust a newer block with --trust"
                .into(),
            ..source
        },
        FollowError::Expired { .. } => Failure::new(
            Exit::Disagreement,
            "trust_expired",
            error.to_string(),
        )
        .help("trust a newer block with --trust HEIGHT:HASH, or allow older ones with --trusting-period"),
        error => {
            let invalid_height = match error {
                FollowError::Light { height, .. } => height,
                _ => height,
            };
            let sender = senders.get(&invalid_height).copied().unwrap_or(first);
            invalid_chain(sender, &error.to_string())
        }
    })?;
    Ok((first.name(), followed))
}

fn invalid_chain(client: &Client, why: &str) -> Failure {
    let message = format!("the chain from {} is invalid: {why}", client.name());
    Failure::new(Exit::Disagreement, "verification_failed", message)
        .help("try another --node, and compare the nodes with `tintype verify roots`")
}

fn forked(report: &ChainCheckReport, first: &str, second: &str, other: BlockHash) -> Failure {
    let message = format!(
        "the chain has forked at or below height {}: {first} has {}, {second} has {other}, and both are certified",
        report.to, report.hash
    );
    Failure::new(Exit::Disagreement, "forked", message)
        .help("more than a third of the voting power signed both blocks; do not trust any node until the cause is known")
        .with_details(&ChainCheckReport {
            verified: false,
            ..report.clone()
        })
}

fn text(report: &ChainCheckReport) -> String {
    let row = |node: &Witness| {
        let hash = node.hash.map(|hash| hash.to_string());
        vec![
            node.name.clone(),
            or_dash(hash),
            node.why.clone().unwrap_or_default(),
        ]
    };
    let rows: Vec<Vec<String>> = report.nodes.iter().map(row).collect();
    let changes = grouped(report.validator_set_changes);
    let (checked, blocks) = (report.headers_checked, report.to.0 - report.from.0);
    let mut headers = format!("{} of {}", grouped(checked), grouped(blocks));
    if checked < blocks {
        headers += ": a light client skips headers while trusted validators sign a later one";
    }
    let verdict = format!(
        "yes: block {} is certified. Transactions and states were not checked",
        grouped(report.to.0)
    );
    format!(
        "{}{}",
        fields(&[
            ("from", grouped(report.from.0)),
            ("to", grouped(report.to.0)),
            ("block", report.hash.to_string()),
            ("headers checked", headers),
            ("validator changes", format!("{changes} seen")),
            ("verified", verdict),
        ]),
        table(&["NODE", "BLOCK", ""], &rows)
    )
}

#[cfg(test)]
mod tests;
