//! The status of one node, whether it answers or not.

use crate::{
    failure::Failure,
    nodes::{
        KnownNode,
        agreement::{AnsweringNode, ComparisonRole, JudgedNode, NodeToCompare, NodeVerdict},
        other_chain_text,
        remedies::{Advice, NodePlace},
    },
    testnet::{
        LocalNode,
        create::now,
        process::{ProcessState, process_state},
    },
};
use client::{
    Client,
    api::{self, Absence, Origin, Problem, ProblemKind, RemedyKind, SyncProgress},
    is_node_address,
};
use ledger::{
    hash::{Address, BlockHash, ChainId, StateRoot},
    keys::PublicKey,
    text::secrets::without_passwords,
    units::{Height, Round},
};
use node::{
    diagnosis::{AnswerFacts, FOR_STALLED_CHAIN, Facts, FolderFault, NodeFacts, diagnose},
    directory::SavedDirectory,
    platform::Process,
    runtime::ClockOffset,
};
use serde::{Serialize, Serializer};
use serde_json::json;
use std::{collections::BTreeSet, path::Path, time::Duration};

/// More than a node has kinds of problems.
const REMEDIES_MAX: usize = 32;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct SnapshotHead {
    pub height: Height,
    pub root: StateRoot,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum State {
    Running,
    /// Its process is suspended with SIGSTOP.
    Paused,
    /// It has no process.
    Stopped,
    /// It does not respond, although it has a process or is on another host.
    #[default]
    Unreachable,
}

impl State {
    pub const fn name(self) -> &'static str {
        match self {
            Self::Running => "running",
            Self::Paused => "paused",
            Self::Stopped => "stopped",
            Self::Unreachable => "unreachable",
        }
    }
}

/// Unlike the API's `Status`, it also describes nodes that do not answer. Scripts rely on its JSON.
#[derive(Clone, Debug, Default, Serialize)]
pub struct NodeStatus {
    pub name: String,
    pub pid: Option<u32>,
    pub state: State,
    pub validator: bool,
    /// Whether it votes. A validator that lost its data does not vote until it knows what it has signed.
    pub voting: bool,
    /// `active`, `spare`, `refused` or `unreachable`, if a signer has its key.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub signer: Option<String>,
    /// Whether it is synced.
    pub ready: bool,
    /// The URL of its HTTP API.
    pub http: Option<String>,
    /// The multiaddress for peers.
    pub p2p: Option<String>,
    /// The number of connected peers.
    pub peers: u64,
    pub height: Option<Height>,
    /// The round of the next height.
    #[serde(skip)]
    pub round: Round,
    /// The block at that height.
    pub block_hash: Option<BlockHash>,
    /// The number of transactions in that block.
    pub transactions: u64,
    /// Those that users sent, without reports and receipts.
    pub sent_transactions: Option<u64>,
    /// The state root after that block.
    pub state_root: Option<StateRoot>,
    pub snapshot: Option<SnapshotHead>,
    /// The state it started from, and why.
    pub origin: Option<Origin>,
    pub sync: Option<SyncProgress>,
    pub alarm: Option<String>,
    /// A height at which another node has a different state. `tintype diff` shows the differences.
    pub disputed: Option<Height>,
    /// Seconds since the last block, if that is longer than an idle chain ever pauses.
    pub stands_still_seconds: Option<u64>,
    /// JSON has them as the API does, under `problems` and `problem_details`.
    #[serde(flatten, serialize_with = "problem_fields")]
    pub problems: Vec<Problem>,
    /// What to do about them, or about a node that does not answer.
    pub remedies: Vec<Advice>,
    /// What is worth knowing although nothing is wrong, such as a saturated link.
    pub notices: Vec<String>,
    /// The injected faults that it applies. `None` if it cannot have any.
    #[serde(skip)]
    pub faults: Option<Vec<api::TestnetFault>>,
    /// The spaces that it syncs. Empty if it follows the whole chain.
    pub spaces: Vec<String>,
    pub version: Option<String>,
    pub chain_id: Option<ChainId>,
    /// The height of the first block that it has.
    pub earliest_block: Option<Height>,
    pub backfill: Option<api::Backfill>,
    /// Whether its state root is part of the agreement.
    pub compared: bool,
    pub verdict: NodeVerdict,
    /// The `problems` that only report what another row, a verdict or an injected fault says.
    #[serde(skip)]
    pub echoes: Vec<Problem>,
    #[serde(flatten)]
    pub absence: Absence,
    /// The key with which it votes, if it is a validator.
    #[serde(skip)]
    pub public_key: Option<PublicKey>,
    #[serde(skip)]
    pub(in crate::nodes) answer: Option<AnsweringNode>,
    /// Describes how its clock differs from that of this machine.
    #[serde(skip)]
    pub(in crate::nodes) wrong_clock: Option<String>,
    /// The name of its sentry in a testnet.
    #[serde(skip)]
    pub sentry: Option<String>,
    /// Whether the folder's node gets none of its votes, and has no connection to it.
    #[serde(skip)]
    pub is_missing: bool,
    /// Whether the folder's node has found it, and nobody has named it.
    #[serde(skip)]
    pub is_found: bool,
    /// Why it did not answer.
    #[serde(rename = "error", serialize_with = "error_document")]
    pub failure: Option<Failure>,
}

fn error_document<S: Serializer>(
    failure: &Option<Failure>,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    let error = failure.as_ref().map(|f| f.document()["error"].take());
    error.serialize(serializer)
}

fn problem_fields<S: Serializer>(problems: &[Problem], serializer: S) -> Result<S::Ok, S::Error> {
    let messages = Vec::from_iter(problems.iter().map(|problem| &problem.message));
    json!({"problems": messages, "problem_details": problems}).serialize(serializer)
}

impl NodeStatus {
    /// A node of which only the state is known.
    pub(crate) fn without_details(name: &str, state: State, validator: bool) -> Self {
        Self {
            name: name.to_owned(),
            state,
            validator,
            ..Self::default()
        }
    }

    /// What is known without a request, and the client for one unless the node cannot answer.
    pub(super) fn before_request(known: &KnownNode, validator: bool) -> (Self, Option<Client>) {
        let name = without_passwords(known.name());
        let mut node = Self::without_details(&name, State::Unreachable, validator);
        node.is_missing = known.found().is_some_and(|found| found.listed.missing);
        if let Some(member) = known.local() {
            node.read_process(member);
        }
        let client = match known.client() {
            Ok(client) => client,
            Err(stopped) => {
                let is_known = node.state == State::Stopped || known.found().is_some();
                node.failure = is_known.then_some(stopped);
                return (node, None);
            }
        };
        let url = known.local().and_then(tls_url);
        node.http = Some(without_passwords(url.as_deref().unwrap_or(client.url())));
        let client = (!node.is_halted()).then_some(client);
        (node, client)
    }

    fn read_process(&mut self, node: &LocalNode) {
        self.state = match process_state(node) {
            ProcessState::Stopped => State::Stopped,
            ProcessState::Paused => State::Paused,
            ProcessState::Running => State::Unreachable,
        };
        let process = node.dir.process();
        self.pid = process
            .filter(|one| *one != Process::HIDDEN)
            .map(|one| one.pid);
        self.p2p = node.dir.running().map(|info| info.p2p);
        if self.p2p.is_some()
            && !node.dir.runs_in_other_container()
            && let Some(path) = node.dir.started_elsewhere()
        {
            let problem = format!(
                "its folder was moved from {} while it ran, so it cannot create files: stop it \
                 and start it again",
                path.display()
            );
            self.problems
                .push(Problem::new(ProblemKind::Folder, problem));
        }
    }

    /// A node that is still syncing, or syncs only spaces, must not hold the common height back.
    pub(super) fn to_compare(
        &self,
        known: &KnownNode,
        dir: &Path,
        chain: Option<ChainId>,
    ) -> NodeToCompare {
        use ComparisonRole::{Other, Selected, Skipped};
        if let Some(why) = self.other_chain_text(chain) {
            return known.silent(dir, why, Skipped);
        }
        let caught_up = self.ready || self.sync.is_none() || self.alarm.is_some();
        match (self.answer.clone(), self.state, &self.failure) {
            (Some(answer), ..) if caught_up && self.spaces.is_empty() => {
                NodeToCompare::answering(answer, Selected)
            }
            (Some(answer), ..) => NodeToCompare::answering(answer, Other),
            (None, State::Unreachable, Some(failure)) => {
                known.silent(dir, failure.message.clone(), Selected)
            }
            (None, state, _) => known.silent(dir, state.name().into(), Skipped),
        }
    }

    pub(super) fn set_verdict(&mut self, judged: &JudgedNode) {
        self.compared = judged.node.role == ComparisonRole::Selected && judged.root.is_ok();
        self.verdict = judged.verdict.clone();
        self.public_key = self.public_key.or(judged.node.key);
    }

    pub fn address(&self) -> Option<Address> {
        self.public_key.map(|key| key.address())
    }

    /// Whether it is stopped or paused.
    pub const fn is_halted(&self) -> bool {
        matches!(self.state, State::Stopped | State::Paused)
    }

    /// Whether it does not answer, and has no process on this machine.
    pub fn is_silent_remote(&self) -> bool {
        self.state == State::Unreachable && self.pid.is_none()
    }

    /// The error for a node that has not answered.
    pub fn silence(&self) -> Failure {
        let by_state = || Failure::unreachable(format!("{} is {}", self.name, self.state.name()));
        self.failure.clone().unwrap_or_else(by_state)
    }

    /// The other validators that it calls absent.
    pub(super) fn misses(&self) -> BTreeSet<Address> {
        let absent = self.absence.absent_validators.iter().flatten();
        let others = absent.filter(|one| Some(one.public_key) != self.public_key);
        others.map(|one| one.address).collect()
    }

    pub fn own_problems(&self) -> impl Iterator<Item = &Problem> {
        self.problems
            .iter()
            .filter(|problem| !self.echoes.contains(problem))
    }

    /// What to say of it if it does not run this chain.
    pub fn other_chain_text(&self, expected: Option<ChainId>) -> Option<String> {
        let (found, expected) = (self.chain_id?, expected?);
        (found != expected).then(|| other_chain_text(found, expected))
    }

    /// The height of a state root that still differs. A node keeps `disputed` for longer.
    pub fn open_dispute(&self) -> Option<Height> {
        let differs = self.advises(RemedyKind::FindDiverged);
        self.disputed.filter(|_| differs || self.alarm.is_some())
    }

    /// Whether the node advises something that is right only if no quorum commits blocks. A wiped
    /// validator that follows the chain knows of those blocks.
    pub(super) fn assumes_stall(&self) -> bool {
        let only_follows = self.ready && self.validator && !self.voting;
        !only_follows && FOR_STALLED_CHAIN.iter().any(|kind| self.advises(*kind))
    }

    /// Whether the node itself has named this remedy.
    fn advises(&self, kind: RemedyKind) -> bool {
        (self.answer.as_ref()).is_some_and(|answer| answer.status.advises(kind))
    }

    /// Whether it is ahead of `other`, and has committed a block recently.
    pub(super) fn has_passed(&self, other: &Self) -> bool {
        // A node that follows only some spaces is ready even if the chain has halted.
        let gets_blocks = self.ready && self.spaces.is_empty();
        gets_blocks && self.chain_id == other.chain_id && self.height > other.height
    }

    /// Sets the problems and remedies, from the node's answer and these further facts.
    pub(super) fn diagnose(
        &mut self,
        known: &KnownNode,
        dir: &Path,
        folder: Vec<FolderFault>,
        quorum_commits: bool,
    ) {
        let is_refused = |failure: &Failure| failure.code == "unauthorized";
        if known.local().is_none() && self.failure.as_ref().is_some_and(is_refused) {
            self.remedies = vec![Advice::new_token(known, &self.name, dir)];
            return;
        }
        let is_about_tls = |failure: &&Failure| {
            ["tls_required", client::BAD_CERTIFICATE_CODE].contains(&&*failure.code)
        };
        if let Some(failure) = self.failure.as_ref().filter(is_about_tls) {
            self.remedies = vec![Advice::use_tls(&self.name, &failure.help)];
            return;
        }
        let place = NodePlace::of_known(known);
        let diagnosis = diagnose(&Facts {
            folder,
            has_launcher: matches!(place, NodePlace::Testnet(..)),
            node: match (&self.answer, self.state) {
                (Some(AnsweringNode { status, .. }), _) => NodeFacts::Answered(AnswerFacts {
                    problems: status.problem_details.clone(),
                    remedies: status.remedies.clone(),
                    wrong_clock: self.wrong_clock.clone(),
                    has_diverged: status.alarm.is_some() || self.verdict.has_diverged(),
                    is_syncing: status.sync.is_some(),
                    is_stalled: status.stands_still_seconds.is_some(),
                    is_starting: !status.ready || status.validator && !status.voting,
                }),
                (None, State::Stopped) => NodeFacts::Stopped,
                (None, State::Paused) => NodeFacts::Paused,
                (None, _) => NodeFacts::Unreachable,
            },
            injected: self.faults.clone().unwrap_or_default(),
            quorum_commits,
        });
        self.problems.extend(diagnosis.problems);
        let remedies = diagnosis.remedies.into_iter().take(REMEDIES_MAX);
        self.remedies = remedies
            .map(|remedy| place.advice(&self.name, remedy))
            .collect();
        if let (Some(failure), Some(refusal)) = (&mut self.failure, diagnosis.refusal)
            && self.state == State::Stopped
        {
            failure.message += &format!(", and cannot start: {}", refusal.message);
            failure.help = refusal.help.into();
        }
    }

    /// Requests the status, and compares the node's clock with this machine's.
    pub(super) fn ask(&mut self, known: &KnownNode, client: &Client, limit: Duration) {
        let asked = now();
        let status = match known.status(client, limit) {
            Ok(status) => status,
            Err(mut failure) => {
                failure.message = without_passwords(&failure.message);
                if known
                    .local()
                    .is_some_and(|node| node.dir.runs_in_other_container())
                {
                    failure.message += ". The node is running, but in another container";
                    failure.help = "run this command there, as with `docker compose exec`".into();
                }
                self.failure = Some(failure);
                return;
            }
        };
        let measure = |clock| ClockOffset::measure(clock, asked, now());
        let offset = status
            .clock
            .and_then(measure)
            .filter(|offset| offset.is_too_large());
        let own_clock = "that of the machine that runs this command";
        self.wrong_clock = offset.map(|offset| offset.problem("its clock", own_clock));
        self.fill(status.clone());
        let client = client.clone();
        self.answer = Some(AnsweringNode {
            client,
            limit,
            status,
        });
    }

    fn fill(&mut self, status: api::Status) {
        // The URL has a field of its own.
        if is_node_address(&self.name) {
            self.name = status.name;
        }
        self.absence = status.absence;
        self.sent_transactions = status.last_block_sent_transactions;
        self.signer = status.signer.map(|signer| signer.state);
        self.notices = status.notices;
        self.faults = status.faults;
        self.version = Some(status.version);
        self.chain_id = Some(status.chain_id);
        self.earliest_block = status.earliest_block;
        self.backfill = status.backfill;
        self.state = State::Running;
        self.validator = status.validator;
        self.voting = status.voting;
        self.ready = status.ready;
        self.peers = status.peers;
        self.height = Some(status.height);
        self.round = status.round;
        self.block_hash = status.block_hash;
        self.transactions = status.last_block_transactions;
        self.state_root = status.state_root;
        self.snapshot = status.snapshot.map(|snapshot| SnapshotHead {
            height: snapshot.height,
            root: snapshot.root,
        });
        self.p2p = self.p2p.take().or(status.p2p.into_iter().next());
        self.origin = status.origin;
        self.sync = status.sync;
        self.alarm = status.alarm;
        self.disputed = status.disputed;
        self.stands_still_seconds = status.stands_still_seconds;
        self.public_key = Some(status.public_key);
        self.spaces = status.spaces;
    }
}

/// The URL for other hosts, if they must use TLS. Only the node's own host may use plain HTTP.
fn tls_url(member: &LocalNode) -> Option<String> {
    let http = member.dir.config().ok()?.http;
    if http.tls_certificate.is_none() || http.address.ip().is_loopback() {
        return None;
    }
    // The announced URL has a host that the certificate lists.
    let announced = SavedDirectory::read(&member.dir).and_then(|saved| {
        let mut nodes = saved.nodes.into_iter();
        nodes.find(|node| node.node_key == saved.node_key)?.http
    });
    let bound = member.dir.running()?.http.replacen("http:", "https:", 1);
    Some(http.advertise.or(announced).unwrap_or(bound))
}
