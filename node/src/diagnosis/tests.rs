//! Tables of facts, each with the problem and the remedies that must follow.

use super::{FolderFaultKind as Fault, *};
use crate::replica::NotVoting;
use api_types::{Partition, RemedyKind::*, SlowLink};
use ledger::{
    keys::PublicKey,
    units::{Height, Power},
};
use std::time::Duration;

const KEY: PublicKey = PublicKey([7; 32]);

/// What differs from a healthy validator, the kind and words of one problem, and its remedies.
type Situation = (
    fn(&mut RuntimeFacts),
    ProblemKind,
    &'static str,
    &'static [Kind],
);

fn kinds(facts: &Facts) -> Vec<Kind> {
    diagnose(facts)
        .remedies
        .iter()
        .map(|remedy| remedy.kind)
        .collect()
}

fn running(change: impl Fn(&mut RuntimeFacts)) -> Facts {
    let mut node = RuntimeFacts {
        node_key: Some(KEY),
        is_validator: true,
        last_block_time: Some(TimestampMs(5)),
        network: Observations {
            waited: Duration::from_secs(60),
            peers: 3,
            had_peer: true,
            executes_blocks: true,
            next: Height(8),
            ..Observations::default()
        },
        ..RuntimeFacts::default()
    };
    change(&mut node);
    Facts {
        node: NodeFacts::Running(Box::new(node)),
        ..Facts::default()
    }
}

fn stall(node: &mut RuntimeFacts) {
    node.is_stalled = true;
    node.stalled_height = Some(Height(8));
    node.waiting_for = Some("prevotes".into());
}

fn cut_off(node: &mut RuntimeFacts) {
    stall(node);
    node.network.peers = 0;
}

fn wipe_and_stall(node: &mut RuntimeFacts) {
    stall(node);
    node.not_voting = Some(("wiped".into(), NotVoting::Until(Height(10))));
}

fn wipe(node: &mut RuntimeFacts, proven: u64) {
    let why = NotVoting::Learning {
        power_present: Power(proven),
        power_needed: Power(3),
    };
    node.not_voting = Some((why.to_string(), why));
}

#[test]
fn a_stopped_node_is_told_to_start_only_if_it_can() {
    let table: [(&[Fault], bool, &[Kind]); 11] = [
        (&[], false, &[Start]),
        (&[Fault::JoinUnfinished], false, &[FinishJoin]),
        (&[Fault::DamagedWal, Fault::Replaced], true, &[SwitchFolder]),
        (&[Fault::DamagedWal], true, &[FromBackup]),
        (&[Fault::NoConfig], false, &[Rejoin]),
        (&[Fault::NoConfig, Fault::NoGenesis], true, &[Start]),
        (&[Fault::PortInUse], false, &[FixFiles]),
        (&[Fault::PortInUse], true, &[Start]),
        (&[Fault::NewerData, Fault::Gap], false, &[UpdateProgram]),
        (&[Fault::DiskLow, Fault::Gap], false, &[FreeSpace, Start]),
        (&[Fault::Evidence], false, &[Start, ClearEvidence]),
    ];
    for (faults, has_launcher, expected) in table {
        let folder = faults.iter().map(|kind| FolderFault::new(*kind, "text"));
        let facts = Facts {
            folder: folder.collect(),
            has_launcher,
            ..Facts::default()
        };
        assert_eq!(kinds(&facts), expected, "{faults:?}");
        assert_eq!(
            diagnose(&facts).refusal.is_none(),
            expected.contains(&Start),
            "{faults:?}"
        );
    }
}

#[test]
fn each_situation_of_a_running_node_has_its_problem_and_remedies() {
    assert_eq!(diagnose(&running(|_| ())), Diagnosis::default());
    let table: [Situation; 17] = [
        (
            |node| wipe(node, 0),
            ProblemKind::NotVoting,
            "direct peers",
            &[VoteFrom],
        ),
        (
            |node| wipe(node, 2),
            ProblemKind::NotVoting,
            "direct peers",
            &[Reconnect, VoteFrom],
        ),
        (
            |node| {
                cut_off(node);
                node.network.undialable = Some("set `peers`".into());
            },
            ProblemKind::CannotFollow,
            "set `peers`",
            &[FixFiles, Reconnect, Restore],
        ),
        (
            |node| {
                cut_off(node);
                node.has_diverged = true;
            },
            ProblemKind::Diverged,
            "has diverged",
            &[Restart, Resync],
        ),
        (
            stall,
            ProblemKind::Stalled,
            "height 8 waits for prevotes",
            &[StartValidators, Restore],
        ),
        (
            cut_off,
            ProblemKind::CannotFollow,
            "lost all its peers",
            &[Reconnect, Restore],
        ),
        (
            wipe_and_stall,
            ProblemKind::NotVoting,
            "wiped",
            &[StartValidators, VoteFrom, Restore],
        ),
        (
            |node| {
                cut_off(node);
                node.network.other_chain = true;
                node.is_validator = false;
            },
            ProblemKind::CannotFollow,
            "another chain",
            &[JoinNewChain, Reconnect],
        ),
        (
            |node| {
                cut_off(node);
                node.network.other_chain = true;
            },
            ProblemKind::CannotFollow,
            "another chain",
            &[JoinNewChain, Reconnect, Restore],
        ),
        (
            |node| {
                cut_off(node);
                node.network.refused_key = Some(KEY);
            },
            ProblemKind::CannotFollow,
            "no member",
            &[AddMember],
        ),
        (
            |node| {
                cut_off(node);
                node.network.refused_key = Some(KEY);
                node.network.was_validator_key = true;
            },
            ProblemKind::CannotFollow,
            "replaced or removed",
            &[SwitchKey],
        ),
        (
            |node| {
                stall(node);
                node.needs_upgrade = Some("needs protocol 12".into());
            },
            ProblemKind::NeedsUpgrade,
            "needs protocol",
            &[UpdateProgram],
        ),
        (
            |node| node.key_shared_at = Some("rome".into()),
            ProblemKind::KeyShared,
            "key ttpub1",
            &[StopCopy],
        ),
        (
            |node| node.block_in_future = Some("future".into()),
            ProblemKind::ClockWrong,
            "future",
            &[WaitForTime, SetClock],
        ),
        (
            |node| {
                node.block_in_future = Some("future".into());
                node.is_clock_confirmed = true;
            },
            ProblemKind::ClockWrong,
            "future",
            &[WaitForTime],
        ),
        (
            |node| {
                node.failing_jobs = vec![("damaged".into(), Repair)];
                node.has_unsaved_state = true;
            },
            ProblemKind::UnsavedState,
            "do not stop",
            &[KeepRunning],
        ),
        (
            |node| {
                node.needs_upgrade = Some("too old".into());
                node.has_unsaved_state = true;
            },
            ProblemKind::UnsavedState,
            "do not stop",
            &[KeepRunning],
        ),
    ];
    for (change, kind, words, expected) in table {
        let facts = running(change);
        let problems = diagnose(&facts).problems;
        let is_it = |one: &Problem| one.kind == kind && one.message.contains(words);
        assert!(problems.iter().any(is_it), "{problems:?}");
        assert_eq!(kinds(&facts), expected, "{problems:?}");
    }
}

#[test]
fn nothing_harmful_is_advised_while_a_quorum_commits() {
    for change in [stall, cut_off, wipe_and_stall] {
        let Diagnosis {
            problems, remedies, ..
        } = diagnose(&running(change));
        let answer = AnswerFacts {
            problems,
            remedies,
            ..AnswerFacts::default()
        };
        let facts = Facts {
            node: NodeFacts::Answered(answer),
            quorum_commits: true,
            ..Facts::default()
        };
        assert_eq!(kinds(&facts), [Reconnect]);
    }
}

#[test]
fn an_injected_fault_is_ended_before_anything_else() {
    let mut facts = running(wipe_and_stall);
    facts.injected = vec![TestnetFault::Partition(Partition::default())];
    assert_eq!(kinds(&facts), [Heal]);
    facts.injected = vec![TestnetFault::Link(SlowLink::default())];
    assert_eq!(kinds(&facts), [Heal, StartValidators]);
}
