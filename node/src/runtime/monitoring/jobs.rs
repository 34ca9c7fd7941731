//! Knows which of a node's background jobs fail.
//!
//! Nobody waits for the result of these jobs, so each one reports it here. A failure is logged, and
//! is one of the status's `problems` until the job works again. It does not end the node's
//! readiness: the node still follows the chain.

use crate::{runtime::threads::lock, tasks};
use api_types::RemedyKind;
use futures_util::FutureExt;
use ledger::store::StoreError;
use std::{
    any::Any,
    collections::BTreeMap,
    fmt::Display,
    io,
    panic::{AssertUnwindSafe, catch_unwind, resume_unwind},
    sync::{Arc, Mutex},
    thread::JoinHandle,
};

/// What ends the failure of a job, as a type and in words.
type Fix = (RemedyKind, &'static str);

/// For a job that tries again by itself. A restart would only hide its problem for a while.
const DISK: Fix = (RemedyKind::FixFiles, "The node tries again by itself");
/// For a job that has ended, and that the next start resumes from the block log.
const RESTART: Fix = (RemedyKind::Restart, "Fix the cause, and restart the node");

/// Work that a node does beside following the chain.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Job {
    /// A thread or task with this name, which fails by ending.
    Thread(&'static str),
    WriteSnapshots,
    KeepUpWithSnapshots,
    RemoveSnapshots,
    VerifySnapshots,
    RepairSnapshot,
    StoreSnapshotSizes,
    SaveKeyOrder,
    WriteIndex,
    ReadIndex,
    IndexOlderBlocks,
    WriteHistory,
    WriteMovements,
    MergeIndexes,
    RepairIndex,
    Prune,
    KeepToLimit,
    Backfill,
    ReadBlocks,
    StoreAccepted,
    StorePictured,
    StoreEvidence,
    StoreApprovals,
    StoreValidators,
    StoreCharts,
    StoreOutages,
    ReadPast,
    FollowSpaces,
    KeepDiskFree,
    KeepStartFiles,
    ServeTls,
    StoreEvidenceHeights,
    StoreNodes,
    KeepBlocksIntact,
    FillHole,
    StartThreads,
}

impl Job {
    /// What fails, and what the operator can do.
    const fn describe(self) -> (&'static str, Fix) {
        use RemedyKind::{AcceptHole, FixFiles, FreeSpace, Inspect, Repair, Restart};
        match self {
            Self::Thread(_) => (
                "has lost a thread",
                (Restart, "Restart the node, and report this bug"),
            ),
            Self::StartThreads => (
                "cannot start threads",
                (
                    Inspect,
                    "The node runs on, but may be slower and cannot fetch a snapshot",
                ),
            ),
            Self::WriteSnapshots => ("cannot write snapshots", DISK),
            Self::KeepUpWithSnapshots => {
                ("skips snapshots", (Inspect, "Check the load of the disk"))
            }
            Self::RemoveSnapshots => ("cannot remove old snapshots", DISK),
            Self::VerifySnapshots => (
                "has found damage in its snapshots",
                (
                    Inspect,
                    "The node repairs the newest one by itself, but its disk may be failing",
                ),
            ),
            Self::RepairSnapshot => ("cannot repair its newest snapshot", DISK),
            Self::StoreSnapshotSizes => ("cannot store the sizes of snapshots", DISK),
            Self::StoreNodes => ("cannot store the addresses of other nodes", DISK),
            Self::SaveKeyOrder => ("cannot save the key order of large spaces", DISK),
            Self::WriteIndex => ("cannot write its transaction index", RESTART),
            Self::ReadIndex => ("cannot read its transaction index", RESTART),
            Self::IndexOlderBlocks => ("cannot index older transactions", RESTART),
            Self::WriteHistory => ("cannot write its history index", RESTART),
            Self::WriteMovements => ("cannot store the movements of new blocks", RESTART),
            Self::MergeIndexes => ("cannot merge the files of its indexes", DISK),
            Self::RepairIndex => ("cannot complete its transaction index", DISK),
            Self::Prune => ("cannot remove old blocks", DISK),
            Self::KeepToLimit => (
                "keeps more than `ledger.keep_bytes`",
                (
                    FixFiles,
                    "Raise it, or lower `snapshots.keep` or the chain's `snapshot_interval`",
                ),
            ),
            Self::Backfill => ("cannot fetch more of the older blocks", RESTART),
            Self::ReadBlocks => (
                "cannot read its block log",
                (FixFiles, "This ends with the next successful read"),
            ),
            Self::KeepBlocksIntact => (
                "cannot read its block log",
                (Repair, "Start it once with --repair"),
            ),
            Self::FillHole => ("has a gap in its history", (AcceptHole, "Check the disk")),
            Self::StoreAccepted => ("cannot make accepted transactions durable", DISK),
            Self::StorePictured => ("cannot keep the file `pictured`, which exports need", DISK),
            Self::StoreEvidence => ("cannot store evidence of double signing", DISK),
            Self::StoreEvidenceHeights => ("cannot save the file `evidence.json`", DISK),
            Self::KeepStartFiles => (
                "would not start again as it is",
                (FixFiles, "Put the right file back"),
            ),
            Self::ServeTls => (
                "cannot serve other hosts over TLS",
                (
                    FixFiles,
                    "Replace the file `http.tls_certificate`; the node loads it by itself",
                ),
            ),
            Self::StoreApprovals => ("cannot store the approvals of an upgrade", DISK),
            Self::StoreValidators => ("cannot store a validator set", RESTART),
            Self::StoreCharts => ("cannot save the metrics of the last hour", DISK),
            Self::StoreOutages => ("cannot save the list of outages", DISK),
            Self::ReadPast => (
                "cannot read the folder `past`",
                (FixFiles, "Copy it from another node, and restart this one"),
            ),
            Self::KeepDiskFree => (
                "is running out of disk space",
                (
                    FreeSpace,
                    "A node stops when its disk is full: free some space, or limit `ledger.keep_bytes`",
                ),
            ),
            Self::FollowSpaces => (
                "follows a space that does not exist",
                (
                    FixFiles,
                    "Check `sync.spaces` and --space, or create the space",
                ),
            ),
        }
    }
}

/// The failing jobs of one node, each with its problem. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct Jobs(Arc<Mutex<BTreeMap<Job, String>>>);

impl Jobs {
    /// Records the result of a job, and returns it.
    pub fn record<T, E: Display>(&self, job: Job, result: Result<T, E>) -> Result<T, E> {
        self.report(job, result.as_ref());
        result
    }

    /// Records the result of a job whose caller goes on either way.
    pub fn report<T>(&self, job: Job, result: Result<T, impl Display>) {
        match result {
            Ok(_) => self.works(job),
            Err(cause) => self.fails(job, cause),
        }
    }

    pub fn fails(&self, job: Job, cause: impl Display) {
        self.record_problem(job, &cause);
    }

    fn record_problem(&self, job: Job, cause: &dyn Display) {
        let (what, (_, help)) = job.describe();
        let problem = format!("this node {what}: {cause}. {help}");
        let before = lock(&self.0).insert(job, problem.clone());
        if before.as_ref() != Some(&problem) {
            tracing::error!("{problem}");
        }
    }

    pub fn works(&self, job: Job) {
        let before = lock(&self.0).remove(&job);
        if let Some(problem) = before {
            tracing::info!(problem, "a problem is solved");
        }
    }

    pub fn is_failing(&self, job: Job) -> bool {
        lock(&self.0).contains_key(&job)
    }

    /// A sentence for each job that fails.
    pub fn problems(&self) -> Vec<String> {
        lock(&self.0).values().cloned().collect()
    }

    /// Like [`Self::problems`], each with what ends the failure.
    pub fn failing(&self) -> Vec<(String, RemedyKind)> {
        let jobs = lock(&self.0);
        jobs.iter()
            .map(|(job, problem)| (problem.clone(), job.describe().1.0))
            .collect()
    }

    /// Records a read of the block log. Damage stays a problem when another block can be read.
    pub fn record_read<T>(&self, read: Result<T, StoreError>) -> Result<T, StoreError> {
        match &read {
            Err(error) if error.is_damage() => self.record(Job::KeepBlocksIntact, read),
            _ => self.record(Job::ReadBlocks, read),
        }
    }

    /// Starts a thread whose panic is a problem.
    pub fn spawn(
        &self,
        name: &'static str,
        work: impl FnOnce() + Send + 'static,
    ) -> io::Result<JoinHandle<()>> {
        let jobs = self.clone();
        tasks::spawn_thread(name, move || {
            if let Err(panic) = catch_unwind(AssertUnwindSafe(work)) {
                jobs.panicked(name, panic);
            }
        })
    }

    /// Starts a task whose panic is a problem.
    pub fn spawn_task<T: Send + 'static>(
        &self,
        name: &'static str,
        work: impl Future<Output = T> + Send + 'static,
    ) -> tokio::task::JoinHandle<T> {
        let jobs = self.clone();
        let caught = AssertUnwindSafe(work).catch_unwind();
        tasks::spawn(caught.map(move |end| end.unwrap_or_else(|panic| jobs.panicked(name, panic))))
    }

    fn panicked(&self, name: &'static str, panic: Box<dyn Any + Send>) -> ! {
        let text = panic.downcast_ref::<String>().map(String::as_str);
        let text = text.or_else(|| panic.downcast_ref::<&str>().copied());
        let text = text.unwrap_or("no reason given");
        self.fails(Job::Thread(name), format!("`{name}` panicked ({text})"));
        resume_unwind(panic)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_job_is_one_problem_until_it_works_again() {
        let jobs = Jobs::default();
        jobs.fails(Job::StoreCharts, "first");
        jobs.fails(Job::StoreCharts, "second");
        jobs.fails(Job::WriteIndex, "third");
        assert_eq!(jobs.problems().len(), 2);
        jobs.report(Job::WriteIndex, Ok::<(), &str>(()));
        let problems = jobs.problems();
        assert!(
            matches!(&problems[..], [one] if one.contains("last hour: second")),
            "{problems:?}"
        );
    }

    #[test]
    fn only_a_job_that_has_ended_asks_for_a_restart() {
        let remedy = |job: Job| {
            let jobs = Jobs::default();
            jobs.fails(job, "a cause");
            jobs.failing()[0].1
        };
        assert_eq!(remedy(Job::WriteIndex), RemedyKind::Restart);
        assert_eq!(remedy(Job::VerifySnapshots), RemedyKind::Inspect);
        for job in [Job::WriteSnapshots, Job::StoreAccepted, Job::ReadBlocks] {
            assert_eq!(remedy(job), RemedyKind::FixFiles);
        }
    }

    #[tokio::test]
    async fn a_thread_or_task_that_panics_is_a_problem() {
        let jobs = Jobs::default();
        jobs.spawn("calm", || ()).unwrap().join().unwrap();
        let thread = jobs.spawn("index", || panic!("a bug")).unwrap();
        thread.join().unwrap_err();
        let task = jobs.spawn_task::<()>("network", async { panic!("another") });
        task.await.unwrap_err();
        let problems = jobs.problems();
        assert_eq!(problems.len(), 2, "{problems:?}");
        assert!(
            problems[0].contains("`index` panicked (a bug)"),
            "{problems:?}"
        );
        assert!(problems[1].contains("`network` panicked"), "{problems:?}");
    }
}
