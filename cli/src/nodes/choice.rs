//! Picks the nodes to ask among those of a [`Selection`]: synced ones first, and none of another chain.

use super::{KnownNode, LOCAL_TIMEOUT, Selection, chain_of, other_chain_text};
use crate::{
    failure::{Exit, Failure, Result},
    testnet::{Testnet, separates},
};
use client::{Client, Readiness};
use ledger::{hash::ChainId, units::Height};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Mutex, PoisonError,
        mpsc::{self, Receiver, Sender},
    },
    time::{Duration, Instant},
};

/// How long a remote may take before the next one is asked, too. A host that is down sends no
/// refusal, and must not cost each command a whole timeout.
pub(super) const HEAD_START: Duration = Duration::from_millis(300);

/// The URLs that did not answer their last probe. A backup chooses its nodes every few seconds, and
/// would fall behind if it waited for a dead host each time.
static SILENT: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());

/// What a node says of itself.
#[derive(Clone, Debug)]
pub(super) struct NodeProbe {
    pub client: Client,
    pub chain: ChainId,
    pub readiness: Readiness,
    pub height: Height,
}

impl NodeProbe {
    fn of(node: &KnownNode) -> Result<Self> {
        let client = node.client()?;
        let status = node.status(&client, node.timeout())?;
        Ok(Self {
            client,
            chain: status.chain_id,
            readiness: Readiness::of(&status),
            height: status.height,
        })
    }
}

/// Nobody waits for the thread once other nodes have been chosen.
fn start_probe(index: usize, node: &KnownNode, answer: &Sender<(usize, Result<NodeProbe>)>) {
    let (node, answer) = (node.clone(), answer.clone());
    std::thread::spawn(move || {
        let probe = NodeProbe::of(&node);
        if let Some(url) = url_of(&node) {
            let mut silent = SILENT.lock().unwrap_or_else(PoisonError::into_inner);
            match probe {
                Ok(_) => silent.remove(url),
                Err(_) => silent.insert(url.to_owned()),
            };
        }
        drop(answer.send((index, probe)));
    });
}

fn url_of(node: &KnownNode) -> Option<&str> {
    match node {
        KnownNode::Remote(client) => Some(client.url()),
        _ => None,
    }
}

impl Selection {
    /// The first node that is synced, or else the best of the others. A node that the user named
    /// alone is not asked first.
    ///
    /// # Errors
    /// Exit code 5 if none answers, `other_chain` if it is not clear which chain is meant.
    pub fn best(&self) -> Result<Client> {
        if let ([node], true) = (self.nodes.as_slice(), self.is_given) {
            return node.client();
        }
        if !self.has_remotes() {
            return best_client(self.usable()?).ok_or_else(|| self.none_running());
        }
        let own = chain_of(&self.dir)?;
        let probes = match self.first_synced(own) {
            Ok(client) => return Ok(client),
            Err(probes) => probes,
        };
        let usable = self.of_one_chain(own, &probes)?.into_iter();
        let best = usable.min_by_key(|probe| probe.readiness);
        best.map(|probe| probe.client.clone())
            .ok_or_else(|| self.none_running())
    }

    /// The nodes that run. Of the remotes, those that answer and run the right chain.
    ///
    /// # Errors
    /// As [`Self::best`].
    pub fn usable(&self) -> Result<Vec<Client>> {
        if let ([node], true) = (self.nodes.as_slice(), self.is_given) {
            return Ok(vec![node.client()?]);
        }
        if !self.has_remotes() {
            let mut running: Vec<Client> = self.nodes.iter().flat_map(KnownNode::client).collect();
            self.prefer_largest_group(&mut running, Client::name);
            return Some(running)
                .filter(|running| !running.is_empty())
                .ok_or_else(|| self.none_running());
        }
        let probes = self.probe_all();
        let mut answering = self.of_one_chain(chain_of(&self.dir)?, &probes)?;
        answering.sort_by_key(|probe| probe.readiness);
        Ok(answering.iter().map(|probe| probe.client.clone()).collect())
    }

    /// A node that a partition has just cut off calls itself synced for a few more seconds.
    pub(super) fn prefer_largest_group<T>(&self, nodes: &mut [T], name: fn(&T) -> &str) {
        let partition = Testnet::at(&self.dir).partition();
        if let Some(partition) = partition.filter(|_| !self.is_given) {
            nodes.sort_by_key(|node| {
                let is_cut = |other: &&KnownNode| separates(&partition, name(node), other.name());
                self.nodes.iter().filter(is_cut).count()
            });
        }
    }

    pub(super) fn start_probes(&self) -> Receiver<(usize, Result<NodeProbe>)> {
        let (answer, answers) = mpsc::channel();
        for (index, node) in self.nodes.iter().enumerate() {
            start_probe(index, node, &answer);
        }
        answers
    }

    /// Asks all at once. A node in [`SILENT`] gets only a short time, unless no other answers. So
    /// does one that was found, whose API may be behind a firewall.
    fn probe_all(&self) -> Vec<Result<NodeProbe>> {
        let silent = SILENT
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone();
        let answers = self.start_probes();
        let (started, mut probes) = (Instant::now(), BTreeMap::new());
        loop {
            let is_done = |(index, node): (usize, &KnownNode)| {
                probes.contains_key(&index)
                    || node.found().is_some() && !self.is_given
                    || url_of(node).is_some_and(|url| silent.contains(url))
            };
            let has_enough =
                self.nodes.iter().enumerate().all(is_done) && probes.values().any(Result::is_ok);
            let limit = if has_enough {
                HEAD_START
            } else {
                Duration::MAX
            };
            match answers.recv_timeout(limit.saturating_sub(started.elapsed())) {
                Ok((index, probe)) => drop(probes.insert(index, probe)),
                Err(_) => return probes.into_values().collect(),
            }
        }
    }

    /// Asks the nodes in turn until a synced one of chain `own` answers. Otherwise returns the
    /// answers of all.
    fn first_synced(
        &self,
        own: Option<ChainId>,
    ) -> std::result::Result<Client, Vec<Result<NodeProbe>>> {
        let (answer, answers) = mpsc::channel();
        let mut probes = BTreeMap::new();
        let mut receive = |answers: &Receiver<(usize, Result<NodeProbe>)>, last, limit| {
            let started = Instant::now();
            let left = || Duration::saturating_sub(limit, started.elapsed());
            while let Ok((index, probe)) = answers.recv_timeout(left()) {
                match probe {
                    Ok(found)
                        if Some(found.chain) == own && found.readiness == Readiness::Synced =>
                    {
                        return Some(found.client);
                    }
                    probe => probes.insert(index, probe),
                };
                if Some(index) == last {
                    break;
                }
            }
            None
        };
        for (index, node) in self.nodes.iter().enumerate() {
            let head_start = node.member().map_or(HEAD_START, |_| LOCAL_TIMEOUT);
            start_probe(index, node, &answer);
            if let Some(client) = receive(&answers, Some(index), head_start) {
                return Ok(client);
            }
        }
        drop(answer);
        receive(&answers, None, Duration::MAX).ok_or_else(|| probes.into_values().collect())
    }

    /// The nodes that answer and run the right chain: at least one.
    pub(super) fn of_one_chain<'a>(
        &self,
        own: Option<ChainId>,
        probes: &'a [Result<NodeProbe>],
    ) -> Result<Vec<&'a NodeProbe>> {
        let found: Vec<ChainId> = probes.iter().flatten().map(|probe| probe.chain).collect();
        let expected = self.expected_chain(own, &found);
        let (right, wrong): (Vec<&NodeProbe>, Vec<_>) =
            (probes.iter().flatten()).partition(|probe| Some(probe.chain) == expected);
        if let (Some(first), Some(other), true) = (right.first(), wrong.first(), expected != own) {
            let (first, other) = (first.client.name(), other.client.name());
            let message = format!("{first} and {other} belong to different chains");
            return Err(Failure::failed("other_chain", message)
                .help("name only nodes of one chain; `tintype status` shows which is wrong"));
        }
        if !right.is_empty() {
            return Ok(right);
        }
        let why = |probe: &Result<NodeProbe>| match probe {
            Err(failure) => failure.clone(),
            Ok(probe) => {
                let text = other_chain_text(probe.chain, expected.unwrap_or(probe.chain));
                Failure::failed("other_chain", format!("{} {text}", probe.client.name()))
                    .help("correct its URL with `tintype remote`, or choose another --dir; if its chain was restored or replaced, run `tintype remote add NAME URL --chain-id ID` with the new id from its operator")
            }
        };
        Err(none_answers(&probes.iter().map(why).collect::<Vec<_>>()))
    }

    /// The failure if all nodes have their folders here, or there are none.
    pub fn none_running(&self) -> Failure {
        let dir = self.dir.display();
        let help = match (Testnet::at(&self.dir).genesis(), self.nodes.first()) {
            // Its nodes cannot start, for example before a migration.
            (Err(failure), _) if failure.code == "genesis_malformed" => failure.message,
            (_, None) => {
                "ask a node with --node URL, or name one with `tintype remote add NAME URL`".into()
            }
            (_, Some(KnownNode::OfTestnet(_))) => {
                "start the testnet with `tintype testnet`, or check it with `tintype testnet status`"
                    .into()
            }
            _ => format!(
                "start its service or run `tintype node --dir {dir}`, or ask another node with --node URL"
            ),
        };
        let message = format!("no node in {dir} is responding");
        Failure::unreachable(message).help(help)
    }
}

/// One failure with the reason of each node. A rare reason, such as a certificate, gives the advice.
pub fn none_answers(failures: &[Failure]) -> Failure {
    let reasons: Vec<&str> = failures.iter().map(|f| f.message.as_str()).collect();
    let message = format!("no node can be used: {}", reasons.join("; "));
    let is_usual = |failure: &&Failure| matches!(&*failure.code, "unreachable" | "not_running");
    let rare = failures.iter().find(|failure| !is_usual(failure));
    // A backup ends with `other_chain`, but must wait for a node that is only down.
    let may_return = failures.iter().any(|failure| is_usual(&failure));
    let code = rare.filter(|failure| !may_return || failure.code != "other_chain");
    let code = code.map_or("unreachable".into(), |failure| failure.code.clone());
    let help = rare
        .or(failures.first())
        .map(|failure| failure.help.clone());
    Failure::new(Exit::Unreachable, code, message).help(help.unwrap_or_default())
}

/// The first client whose node is synced. If none is, the best of the others; `None` if no node answers.
pub fn best_client(clients: Vec<Client>) -> Option<Client> {
    let mut best: Option<(Readiness, Client)> = None;
    for client in clients {
        let Some(readiness) = client.readiness(LOCAL_TIMEOUT) else {
            continue;
        };
        if readiness == Readiness::Synced {
            return Some(client);
        }
        if best.as_ref().is_none_or(|(other, _)| readiness < *other) {
            best = Some((readiness, client));
        }
    }
    best.map(|(_, client)| client)
}
