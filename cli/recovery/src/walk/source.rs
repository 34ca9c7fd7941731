//! The nodes or the files that a walk reads. Neither is trusted.

use super::{Tip, Walk, went_back};
use crate::{
    fetch::{
        blocks::{fetch_header, fetch_header_or_later, fetch_page, from_any_unless_pruned},
        node_snapshot::NodeSnapshot,
        parallel_requests::with_parallel_requests,
    },
    sources::Sources,
    trust::{Trust, invalid_snapshot},
};
use client::{
    Client, Error, ErrorKind, ProbedNode, Readiness, Result, api, ask_all, paths, probe_all,
};
use ledger::{
    block::{CommittedBlock, Header},
    heights::{Heights, merged},
    light::{HeaderPath, LightBlock},
    state::{State, tree::Tree},
    units::Height,
};
use rayon::iter::{IntoParallelRefIterator, ParallelIterator};
use snapshot::manifest::Manifest;
use std::{
    cmp::Reverse,
    ops::RangeInclusive,
    path::Path,
    time::{Duration, Instant},
};

/// How long the heights of the nodes are taken as known.
const PROBE_INTERVAL: Duration = Duration::from_secs(1);
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);
/// A page from files ends with the block that reaches one of these.
const PAGE_BLOCKS_MAX: usize = 256;
const PAGE_TRANSACTIONS_MAX: usize = 10_000;

pub struct ChainSource<'a>(Kind<'a>);

enum Kind<'a> {
    Nodes(SourceNodes<'a>),
    Files(Vec<String>, Box<Sources>),
}

struct SourceNodes<'a> {
    running: &'a dyn Fn() -> Result<Vec<Client>>,
    /// The nodes of the walk's chain, highest first.
    known: Vec<ProbedNode>,
    probed_at: Option<Instant>,
    /// How many nodes there are, and how long a jump waits for those that do not answer.
    patience: (usize, Duration),
    answering: usize,
    waiting_since: Option<Instant>,
}

impl<'a> ChainSource<'a> {
    /// `running` is asked again each second, and after a failure.
    pub fn nodes(running: &'a dyn Fn() -> Result<Vec<Client>>) -> Self {
        Self(Kind::Nodes(SourceNodes {
            running,
            known: Vec::new(),
            probed_at: None,
            patience: (0, Duration::ZERO),
            answering: 0,
            waiting_since: None,
        }))
    }

    /// While fewer than `count` nodes answer, a jump fails for this long: another node may have the
    /// blocks that it would skip.
    #[must_use]
    pub fn waiting_for(mut self, count: usize, limit: Duration) -> Self {
        if let Kind::Nodes(nodes) = &mut self.0 {
            nodes.patience = (count, limit);
        }
        self
    }

    /// Opens archives, backups and the folders of nodes.
    pub fn files(names: &[String]) -> Result<Self> {
        let sources = Sources::open_for_walk(names, Height(u64::MAX))?;
        Ok(Self(Kind::Files(names.to_vec(), Box::new(sources))))
    }

    /// Files do not change, so a failure to read them is permanent.
    pub const fn is_of_nodes(&self) -> bool {
        matches!(self.0, Kind::Nodes(_))
    }

    /// The highest height that the source is known to have reached.
    pub fn reached(&mut self, walk: &Walk) -> Result<Height> {
        Ok(match &mut self.0 {
            Kind::Nodes(nodes) => {
                nodes.clients(walk)?;
                nodes
                    .known
                    .first()
                    .map_or(Height::GENESIS, |one| one.head.height)
            }
            Kind::Files(_, sources) => sources
                .reached
                .max(sources.blocks.last().unwrap_or_default()),
        })
    }

    /// The heights of the blocks that the source has.
    pub fn heights(&mut self, walk: &Walk) -> Result<Heights> {
        let nodes = match &mut self.0 {
            Kind::Nodes(nodes) => nodes.clients(walk)?,
            Kind::Files(_, sources) => return Ok(sources.blocks.intact_heights()),
        };
        let answers = ask_all(&nodes, |node| node.get::<api::PastHeights>(paths::PAST));
        if let Some(Err(error)) = answers.first()
            && answers.iter().all(Result::is_err)
        {
            return Err(error.clone());
        }
        let all = answers.iter().flatten().flat_map(|heights| &heights.blocks);
        Ok(merged(all.map(|range| range.from..=range.to)))
    }

    /// Passes some blocks from a height on to `check`. If that fails, another node is asked. There
    /// are no blocks if the chain has none yet. `None` if the source lacks them.
    pub(super) fn read<T>(
        &mut self,
        walk: &Walk,
        from: Height,
        check: &dyn Fn(Vec<CommittedBlock>) -> Result<T>,
    ) -> Result<Option<T>> {
        let nodes = match &mut self.0 {
            Kind::Nodes(nodes) => nodes,
            Kind::Files(_, sources) => {
                let blocks = read_files(sources, from)?;
                return (!blocks.is_empty()).then(|| check(blocks)).transpose();
            }
        };
        nodes.clients(walk)?;
        let ahead = nodes.known.iter().filter(|one| one.head.height >= from);
        let mut asked: Vec<Client> = ahead.map(|one| one.client.clone()).collect();
        let may_be_empty = asked.is_empty();
        if may_be_empty {
            asked = nodes.clients(walk)?;
        }
        let found =
            from_any_unless_pruned(&asked, |node| match fetch_page(node, &paths::log(&from)) {
                Ok(blocks) if blocks.is_empty() && !may_be_empty => {
                    let message = format!("{} does not send block {from}", node.name());
                    Err(Error::new(ErrorKind::Unreachable, "behind", message))
                }
                Ok(blocks) => check(blocks),
                Err(error) => Err(error),
            });
        found.inspect_err(|_| nodes.probed_at = None)
    }

    /// The header of a block, which is not verified. `None` if the source lacks the block.
    pub fn header(&mut self, walk: &Walk, height: Height) -> Result<Option<Header>> {
        let blocks = self.read(walk, height, &Ok)?.unwrap_or_default();
        Ok(blocks.into_iter().next().map(|first| first.block.header))
    }

    pub(super) fn light_block(&mut self, walk: &Walk, height: Height) -> Result<LightBlock> {
        match &mut self.0 {
            Kind::Nodes(nodes) => fetch_header(&nodes.clients(walk)?, height),
            Kind::Files(_, sources) => sources.blocks.light_block(height),
        }
    }

    /// See [`Self::waiting_for`].
    pub(super) fn wait_for_others(&mut self, lacking: Height) -> Result {
        match &mut self.0 {
            Kind::Nodes(nodes) => nodes.wait_for_others(&format!("lack block {lacking}")),
            Kind::Files(..) => Ok(()),
        }
    }

    /// The oldest snapshot of these heights that can be read. It is verified.
    pub(super) fn oldest_snapshot(
        &mut self,
        walk: &Walk,
        wanted: &RangeInclusive<Height>,
    ) -> Result<Option<Tip>> {
        let mut failure = None;
        let mut first_intact =
            |found: Result<Tip>| found.map_err(|e| failure.get_or_insert(e).clone()).ok();
        let found = match &mut self.0 {
            Kind::Nodes(nodes) => {
                let (nodes, mut offers) = (nodes.clients(walk)?, Vec::new());
                for (at, node) in nodes.iter().enumerate() {
                    let list = node.get::<api::Snapshots>(paths::SNAPSHOTS).into_iter();
                    offers.extend(
                        list.flat_map(|list| list.snapshots)
                            .map(|one| (one.height, at)),
                    );
                }
                offers.retain(|(height, _)| wanted.contains(height));
                offers.sort_unstable();
                let fetch = |(height, at)| {
                    fetch_snapshot([&nodes[at..], &nodes[..at]].concat(), height, &walk.trust)
                };
                offers.into_iter().map(fetch).find_map(&mut first_intact)
            }
            Kind::Files(names, sources) => {
                // A backup has many snapshots, of which only one is loaded.
                if names
                    .iter()
                    .any(|name| !Path::new(name).is_file() && name != "-")
                {
                    **sources = Sources::open_for_walk(names, *wanted.start())?;
                }
                let mut offers = std::mem::take(&mut sources.snapshots);
                offers.sort_by_key(|one| one.manifest.height());
                let mut useful = offers
                    .iter()
                    .filter(|one| wanted.contains(&one.manifest.height()));
                let found = useful.find_map(|one| {
                    let tree = one.tree().map_err(|e| invalid_snapshot(&one.source, &e));
                    let proven = prove_with_files(
                        sources,
                        &walk.trust,
                        &one.source,
                        &one.manifest.light_block(),
                    );
                    first_intact(proven.and(tree).and_then(|tree| tip(&one.manifest, tree)))
                });
                sources.snapshots = offers;
                found
            }
        };
        failure.filter(|_| found.is_none()).map_or(Ok(found), Err)
    }

    /// Replaces a failed verification with its cause, if the nodes have changed since the last
    /// probe. A restored chain can take over their addresses in that time.
    pub fn explain(&mut self, walk: &Walk, error: Error) -> Error {
        match &mut self.0 {
            Kind::Nodes(nodes) if error.code == "verification_failed" => {
                nodes.probed_at = None;
                nodes.clients(walk).err().unwrap_or(error)
            }
            _ => error,
        }
    }

    pub(super) fn prove(&mut self, walk: &Walk, what: &str, block: &LightBlock) -> Result {
        let nodes = match &mut self.0 {
            Kind::Nodes(nodes) => nodes.clients(walk)?,
            Kind::Files(_, sources) => return prove_with_files(sources, &walk.trust, what, block),
        };
        let fetch = &mut |height| fetch_header_or_later(&nodes, height);
        walk.trust
            .prove(what, block, &HeaderPath::new(), fetch)
            .map(drop)
    }
}

impl SourceNodes<'_> {
    /// # Errors
    /// If no node of the trusted chain answers, or if that chain has gone back.
    fn clients(&mut self, walk: &Walk) -> Result<Vec<Client>> {
        if self
            .probed_at
            .is_none_or(|at| at.elapsed() > PROBE_INTERVAL)
        {
            self.probed_at = None;
            self.probe(walk)?;
            self.probed_at = Some(Instant::now());
        }
        Ok(self.known.iter().map(|one| one.client.clone()).collect())
    }

    fn wait_for_others(&mut self, fault: &str) -> Result {
        let (count, limit) = self.patience;
        if self.answering >= count
            || self
                .waiting_since
                .get_or_insert_with(Instant::now)
                .elapsed()
                >= limit
        {
            return Ok(());
        }
        let message = format!(
            "the nodes that answer {fault}, and the others get {} s to come back",
            limit.as_secs()
        );
        Err(Error::new(ErrorKind::Unreachable, "unreachable", message))
    }

    fn probe(&mut self, walk: &Walk) -> Result {
        let answers = probe_all(&(self.running)()?, PROBE_TIMEOUT);
        let mut found = Vec::from_iter(answers.into_iter().flatten());
        // A validator that was found does not end the wait for a configured node.
        self.answering = found.iter().filter(|one| !one.client.is_learned()).count();
        if self.answering >= self.patience.0 {
            self.waiting_since = None;
        }
        found.retain(|one| one.head.readiness != Readiness::SpacesOnly);
        let Some(first) = found.first().cloned() else {
            return Err(Error::new(
                ErrorKind::Unreachable,
                "unreachable",
                "no node with blocks is responding",
            ));
        };
        if let Trust::Genesis(genesis) = &walk.trust {
            found.retain(|one| one.head.chain == genesis.chain);
            if found.is_empty() {
                self.wait_for_others("run another chain")?;
                let (name, theirs) = (first.client.name(), first.head.chain);
                let message = format!(
                    "{name} runs chain {theirs:.12}, and the trusted genesis is of chain {:.12}",
                    genesis.chain
                );
                return Err(Error::new(ErrorKind::NotVerified, "other_chain", message)
                    .help("after a restore, start again with the --dir or the --genesis of the new chain"));
            }
        }
        found.sort_by_key(|one| Reverse(one.head.height));
        // A node that is only behind has an older block.
        if let Some((last, ProbedNode { head, .. })) = walk.last().zip(found.first())
            && head.height <= last.height
            && head.height > Height::GENESIS
            && head.time > last.time
        {
            return Err(went_back(
                last,
                &format!("it is back at height {}", head.height),
            ));
        }
        self.known = found;
        Ok(())
    }
}

fn read_files(sources: &mut Sources, from: Height) -> Result<Vec<CommittedBlock>> {
    let (mut blocks, mut transactions) = (Vec::new(), 0);
    while blocks.len() < PAGE_BLOCKS_MAX
        && transactions < PAGE_TRANSACTIONS_MAX
        && let Some((block, _)) = sources.blocks.get(from.after(blocks.len() as u64))?
    {
        transactions += block.block.transactions.len();
        blocks.push(block);
    }
    Ok(blocks)
}

fn prove_with_files(
    sources: &mut Sources,
    trust: &Trust,
    what: &str,
    block: &LightBlock,
) -> Result {
    let fetch = &mut |height| sources.blocks.light_block(height);
    trust.prove(what, block, &sources.headers, fetch).map(drop)
}

/// Fetches a snapshot from the first node.
fn fetch_snapshot(nodes: Vec<Client>, height: Height, trust: &Trust) -> Result<Tip> {
    let source = NodeSnapshot::open(nodes, height, trust, &HeaderPath::new())?;
    let totals = source.manifest.totals();
    let fetch = |part| Ok(source.fetch(part)?.0.kept_in(totals).into_subtree());
    let all = || {
        source
            .manifest
            .chunks()
            .par_iter()
            .map(fetch)
            .collect::<Result<Vec<_>>>()
    };
    let tree = Tree::join(&with_parallel_requests(all)??);
    tip(
        &source.manifest,
        tree.map_err(|e| invalid_snapshot("a snapshot", &e))?,
    )
}

fn tip(manifest: &Manifest, tree: Tree) -> Result<Tip> {
    let state = State::after(manifest.header(), tree);
    let what = format!("the snapshot of height {}", manifest.height());
    Ok(Tip {
        block: manifest.light_block(),
        state: state.map_err(|e| invalid_snapshot(&what, &e))?,
    })
}
