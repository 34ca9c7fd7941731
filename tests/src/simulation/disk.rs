//! A simulated disk. Synced data survives a crash. Of unsynced data a random prefix survives.

use super::{machines::Machine, origin::Origin, pruning::Snapshot, random::Random};
use ledger::{
    block::{Block, CertifiedHeader, CommittedBlock},
    codec,
    state::Execution,
    transaction::VerifiedTransaction,
    units::Height,
    upgrade::ApprovalPool,
};
use node::replica::{
    Journal, JournalError, Start, VotingStart, mempool::MempoolChange, message::WalRecord,
};
use std::sync::Arc;

/// What the write-ahead log knows about earlier signatures, like [`ledger::store::Wal`].
#[derive(Clone, Copy, Debug, Default)]
struct Signed {
    /// The highest height at which the node may have signed something.
    highest: Option<Height>,
    /// The highest height at which it may have signed something that the log does not contain.
    highest_unknown: Option<Height>,
}

#[derive(Debug)]
pub(super) struct Disk {
    /// The newest snapshot, or the state that the network begins with.
    snapshot: Snapshot,
    wal: Vec<(Height, Vec<u8>)>,
    unsynced: Vec<(Height, Vec<u8>)>,
    /// The blocks that are not pruned. They include all after the snapshot.
    log: Vec<Arc<CommittedBlock>>,
    /// The blocks that the simulation has not checked yet.
    written: Vec<Arc<CommittedBlock>>,
    pub approvals: ApprovalPool,
    /// The transactions that the node has accepted from clients, with its height at that time.
    accepted: Vec<(Height, VerifiedTransaction)>,
    /// `None` after a wipe. Nothing is logged then until [`Journal::allow_voting_from`] says from which height on the node votes.
    signed: Option<Signed>,
    /// Number of disk operations until the next crash.
    pub crash_in: Option<u64>,
}

impl Disk {
    /// The height of the last block.
    pub fn height(&self) -> Height {
        let last = self.log.last().map(|c| c.block.header.height);
        last.unwrap_or(self.snapshot.state.height())
    }

    /// The blocks from a height on. None if the first of them is pruned.
    pub fn blocks_from(&self, height: Height) -> &[Arc<CommittedBlock>] {
        let first = self
            .log
            .iter()
            .position(|c| c.block.header.height == height);
        first.map_or(&[], |first| &self.log[first..])
    }

    pub fn has_pruned(&self, height: Height) -> bool {
        height <= self.height() && self.blocks_from(height).is_empty()
    }

    pub fn take_written(&mut self) -> Vec<Arc<CommittedBlock>> {
        std::mem::take(&mut self.written)
    }

    pub const fn snapshot(&self) -> &Snapshot {
        &self.snapshot
    }

    /// Replaces the snapshot. Of the blocks up to it `blocks_kept` stay, or else all.
    pub fn store_snapshot(&mut self, snapshot: Snapshot, blocks_kept: Option<u64>) {
        let height = snapshot.state.height();
        if let Some(kept) = blocks_kept {
            (self.log).retain(|c| c.block.header.height.after(kept) > height);
        }
        self.snapshot = snapshot;
    }

    /// A restart does not bring back what the node has reported as dropped.
    pub fn forget_dropped(&mut self, changes: &[MempoolChange]) {
        for change in changes {
            if let MempoolChange::Dropped { id, .. } = change {
                self.accepted.retain(|(_, accepted)| accepted.id() != *id);
            }
        }
    }

    /// Writes an accepted transaction, before its client gets the answer.
    pub fn store_accepted(&mut self, height: Height, transaction: VerifiedTransaction) {
        self.accepted.push((height, transaction));
    }

    /// Simulates a crash: drops a random part of the unsynced records.
    pub fn crash(&mut self, random: &mut Random) {
        let kept = random.below(self.unsynced.len() as u64 + 1);
        let unsynced = std::mem::take(&mut self.unsynced);
        self.wal.extend(
            unsynced
                .into_iter()
                .take(usize::try_from(kept).unwrap_or(0)),
        );
        self.crash_in = None;
    }

    /// The disk of a new node that has never signed anything.
    pub fn new(origin: &Origin, machine: &Machine) -> Self {
        Self {
            snapshot: Snapshot {
                state: machine.load(&origin.state),
                head: origin.head.clone(),
            },
            wal: Vec::new(),
            unsynced: Vec::new(),
            log: Vec::new(),
            written: Vec::new(),
            approvals: ApprovalPool::default(),
            accepted: Vec::new(),
            signed: Some(Signed::default()),
            crash_in: None,
        }
    }

    /// Deletes everything, including the record that the node has never signed.
    pub fn wipe(&mut self, origin: &Origin, machine: &Machine) {
        *self = Self::new(origin, machine);
        self.signed = None;
    }

    /// From which height on the node can vote if it starts now. `None` after a wipe.
    pub fn voting(&self) -> Option<VotingStart> {
        let Signed {
            highest,
            highest_unknown,
        } = self.signed?;
        Some(VotingStart::resume(
            self.height().next(),
            highest,
            highest_unknown,
        ))
    }

    /// The initial data of a replica. Executes the blocks after the snapshot again, and compares each
    /// result with its header.
    ///
    /// # Panics
    /// If a block in the log does not match its own header.
    #[allow(clippy::expect_used, reason = "the simulation's own log must be valid")]
    pub fn start(&self) -> Start {
        let Snapshot {
            mut state,
            mut head,
        } = self.snapshot.clone();
        for committed in self.blocks_from(state.height().next()) {
            let block: Block = committed.block.clone().from_own_log();
            let executed = Execution::run(&state, &block).expect("the block was executed before");
            let outcomes = committed.verified_outcomes();
            assert_eq!(outcomes.as_deref(), Ok(executed.outcomes.as_slice()));
            state = executed.state;
            head = Some(CertifiedHeader {
                header: block.header,
                certificate: committed.certificate.clone(),
            });
        }
        let mut restored = self.accepted.clone();
        restored.retain(|(_, transaction)| {
            let account = state.account(&transaction.sender()).unwrap_or_default();
            transaction.nonce >= account.nonce
        });
        restored.sort_by_key(|(_, transaction)| transaction.nonce);
        let next = state.height().next();
        let voting = self.voting().unwrap_or_else(VotingStart::wiped);
        let has_wal = matches!(voting, VotingStart::Always);
        let wal = self
            .wal
            .iter()
            .filter(|(height, _)| has_wal && *height == next)
            .map(|(_, bytes)| {
                codec::decode::<WalRecord>(bytes, codec::ENCODED_BYTES_MAX).expect("own record")
            })
            .collect();
        Start {
            state,
            head,
            wal,
            voting,
            restored,
        }
    }

    fn count_operation(&mut self) -> Result<(), JournalError> {
        match &mut self.crash_in {
            Some(0) => Err(JournalError("simulated crash".into())),
            Some(left) => {
                *left -= 1;
                Ok(())
            }
            None => Ok(()),
        }
    }
}

impl Journal for Disk {
    fn append(&mut self, height: Height, record: &[u8]) -> Result<(), JournalError> {
        self.count_operation()?;
        if let Some(signed) = &mut self.signed {
            signed.highest = signed.highest.max(Some(height));
            self.unsynced.push((height, record.to_vec()));
        }
        Ok(())
    }

    fn sync(&mut self) -> Result<(), JournalError> {
        self.count_operation()?;
        let unsynced = std::mem::take(&mut self.unsynced);
        self.wal.extend(unsynced);
        Ok(())
    }

    fn allow_voting_from(&mut self, height: Height) -> Result<(), JournalError> {
        self.count_operation()?;
        self.signed.get_or_insert(Signed {
            highest: height.previous(),
            highest_unknown: height.previous(),
        });
        self.count_operation()
    }

    fn commit(&mut self, block: &CommittedBlock) -> Result<(), JournalError> {
        self.count_operation()?;
        let height = block.block.header.height;
        let block = Arc::new(block.clone());
        self.written.push(Arc::clone(&block));
        self.log.push(block);
        self.wal.retain(|(h, _)| *h > height);
        self.unsynced.retain(|(h, _)| *h > height);
        // A crash can also come after the write, before the replica learns that it succeeded.
        self.count_operation()
    }
}
