//! Turns the [`Facts`] about one node into its problems and their remedies. Pure.
//!
//! All verdicts on a node come from [`diagnose`], so they cannot contradict each other:
//!
//! - A starting node passes what is wrong with its folder, and refuses with the result.
//! - A running node passes what it observes (`runtime/health/`). The API and the explorer show the
//!   result.
//! - `tintype status` and `doctor` pass the folder, the node's answer, and what other nodes say.
//!
//! Waiting is a remedy only while something happens that ends the problem. A restore is the last
//! remedy for a stalled chain, and is left out if a fact shows that the chain can continue.

mod facts;
mod obstacle;
mod running;
mod signer;
#[cfg(test)]
mod tests;

pub use facts::{
    AnswerFacts, Facts, FolderFault, FolderFaultKind, NodeFacts, RuntimeFacts, SignerFacts,
};
pub use obstacle::{NoSnapshot, Observations, obstacle};

use api_types::{Problem, ProblemKind, Remedy, RemedyKind as Kind, TestnetFault};
use ledger::units::TimestampMs;

const DIVERGED: &str = "this node has diverged: its state differs from the certified state";

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Diagnosis {
    pub problems: Vec<Problem>,
    /// In the order in which to try them.
    pub remedies: Vec<Remedy>,
    /// The first fault that keeps the node from starting.
    pub refusal: Option<FolderFault>,
}

pub fn diagnose(facts: &Facts) -> Diagnosis {
    let mut diagnosis = Diagnosis::default();
    let overrides_all = |fault: &&FolderFault| match fault.kind {
        // Any other remedy would revive the old chain.
        FolderFaultKind::Replaced => true,
        // The whole folder has to be made again.
        FolderFaultKind::NoConfig => !facts.has_launcher,
        _ => false,
    };
    if let Some(fault) = facts.folder.iter().find(overrides_all) {
        diagnosis.add_folder_fault(fault, facts.has_launcher);
        return diagnosis;
    }
    for fault in &facts.folder {
        diagnosis.add_folder_fault(fault, facts.has_launcher);
    }
    match &facts.node {
        NodeFacts::Stopped if diagnosis.refusal.is_some() => {
            diagnosis.withdraw(&[Kind::Start]);
        }
        NodeFacts::Stopped => diagnosis.advise(Kind::Start),
        NodeFacts::Paused => diagnosis.advise(Kind::Resume),
        NodeFacts::Unreachable => diagnosis.advise(Kind::Inspect),
        NodeFacts::Answered(answer) => diagnosis.add_answer(answer),
        NodeFacts::Running(runtime) => diagnosis.add_runtime(runtime),
    }
    diagnosis.blame_injected_faults(&facts.injected);
    if facts.quorum_commits && diagnosis.withdraw(&FOR_STALLED_CHAIN) {
        diagnosis.withdraw(&[Kind::StartValidators]);
        diagnosis.advise(Kind::Reconnect);
    }
    let is_unsaved = |remedy: &Remedy| remedy.kind == Kind::KeepRunning;
    if diagnosis.remedies.iter().any(is_unsaved) {
        diagnosis.withdraw(&STOP_THE_NODE);
    }
    diagnosis.remedies.sort_by_key(|remedy| remedy.kind);
    diagnosis.remedies.dedup();
    diagnosis
}

/// Each of these remedies does harm if the chain has continued without this node.
pub const FOR_STALLED_CHAIN: [Kind; 3] = [Kind::VoteFrom, Kind::SignerVoteFrom, Kind::Restore];

/// Each of these remedies ends the node's process, and with it a state that is only in memory.
const STOP_THE_NODE: [Kind; 10] = [
    Kind::SwitchKey,
    Kind::JoinNewChain,
    Kind::UpdateProgram,
    Kind::Restart,
    Kind::FromBackup,
    Kind::Rejoin,
    Kind::Repair,
    Kind::Resync,
    Kind::VoteFrom,
    Kind::Restore,
];

impl Diagnosis {
    fn advise(&mut self, kind: Kind) {
        self.remedies.push(kind.into());
    }

    fn report(&mut self, problem: ProblemKind, message: impl Into<String>) {
        self.problems.push(Problem::new(problem, message));
    }

    fn add(&mut self, problem: ProblemKind, message: impl Into<String>, remedy: Kind) {
        self.report(problem, message);
        self.advise(remedy);
    }

    /// Removes the remedies of these kinds, and returns whether there were any.
    fn withdraw(&mut self, kinds: &[Kind]) -> bool {
        let before = self.remedies.len();
        self.remedies.retain(|remedy| !kinds.contains(&remedy.kind));
        self.remedies.len() < before
    }

    fn add_folder_fault(&mut self, fault: &FolderFault, has_launcher: bool) {
        use FolderFaultKind as Fault;
        let kind = match fault.kind {
            // The launcher writes missing files again, and chooses other ports.
            Fault::NoConfig | Fault::NoGenesis | Fault::PortInUse if has_launcher => Kind::Start,
            Fault::NoConfig => Kind::Rejoin,
            Fault::NoGenesis
            | Fault::BadFile
            | Fault::PortInUse
            | Fault::Unavailable
            | Fault::NotChecked => Kind::FixFiles,
            Fault::JoinUnfinished => Kind::FinishJoin,
            Fault::Replaced => Kind::SwitchFolder,
            Fault::NewerData => Kind::UpdateProgram,
            Fault::DamagedWal => Kind::FromBackup,
            Fault::UnusableBlock => Kind::Resync,
            Fault::DiskFull | Fault::DiskLow => Kind::FreeSpace,
            Fault::Unexplained | Fault::AbandonedBranch => Kind::Inspect,
            Fault::Evidence => Kind::ClearEvidence,
            // Only a running node can fill a gap, or find that no peer has the blocks.
            Fault::Gap => Kind::Start,
            Fault::BlockInFuture(time) => {
                self.advise_waiting_until(time);
                Kind::SetClock
            }
        };
        let problem = match fault.kind {
            Fault::AbandonedBranch => ProblemKind::AbandonedBranch,
            Fault::Evidence => ProblemKind::DoubleSigning,
            Fault::BlockInFuture(_) => ProblemKind::ClockWrong,
            _ => ProblemKind::Folder,
        };
        self.add(problem, &fault.message, kind);
        if kind != Kind::Start && fault.kind.prevents_start() {
            self.refusal.get_or_insert_with(|| fault.clone());
        }
    }

    fn advise_waiting_until(&mut self, time: TimestampMs) {
        let mut remedy = Remedy::from(Kind::WaitForTime);
        remedy.time = Some(time);
        self.remedies.push(remedy.described());
    }

    fn add_answer(&mut self, answer: &AnswerFacts) {
        self.problems.extend_from_slice(&answer.problems);
        self.remedies.extend_from_slice(&answer.remedies);
        // The node has not noticed the difference.
        if answer.has_diverged && answer.problems.is_empty() {
            self.add(ProblemKind::Diverged, DIVERGED, Kind::Restart);
        }
        if let Some(problem) = &answer.wrong_clock {
            self.add(ProblemKind::ClockWrong, problem, Kind::SetClock);
        }
        if !self.remedies.is_empty() {
            return;
        }
        // A node names no remedy while it catches up.
        if !answer.problems.is_empty() {
            self.advise(Kind::Inspect);
        } else if answer.is_stalled && !answer.is_syncing {
            self.advise(Kind::StartValidators);
        } else if answer.is_syncing || answer.is_starting {
            self.advise(Kind::Wait);
        }
    }

    /// A fault that the user has injected explains missing blocks and votes, and is harmless to end.
    fn blame_injected_faults(&mut self, faults: &[TestnetFault]) {
        for fault in faults {
            let is_partition = matches!(fault, TestnetFault::Partition(_));
            let explains_absence =
                is_partition && self.withdraw(&[Kind::Reconnect, Kind::StartValidators]);
            let explains_stall = self.withdraw(&FOR_STALLED_CHAIN);
            if explains_absence || explains_stall {
                self.advise(if fault.is_network_fault() {
                    Kind::Heal
                } else {
                    Kind::Restart
                });
            }
        }
    }
}
