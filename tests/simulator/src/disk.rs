//! A simulated disk. Synced data survives a crash. Of unsynced data a random prefix survives.

use super::{machines::Machine, origin::Origin, random::Random, snapshots::SnapshotStore};
use ledger::{
    block::{Block, CertifiedHeader, CommittedBlock},
    codec,
    light::LightBlock,
    state::{Execution, State},
    units::Height,
    upgrade::ApprovalPool,
};
use replica::{
    Journal, JournalError, Start, VotingStart, message::WalRecord, status::records::Accepted,
};
use std::{collections::BTreeMap, sync::Arc};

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
    /// What the network begins with.
    first_state: State,
    first_head: Option<CertifiedHeader>,
    pub snapshots: SnapshotStore,
    pub kept_headers: BTreeMap<Height, LightBlock>,
    wal: Vec<(Height, Vec<u8>)>,
    unsynced: Vec<(Height, Vec<u8>)>,
    /// The blocks that are not pruned. They include all after the snapshot.
    log: Vec<Arc<CommittedBlock>>,
    /// The blocks that the simulation has not checked yet.
    written: Vec<Arc<CommittedBlock>>,
    pub approvals: ApprovalPool,
    /// The records of the file `accepted`.
    pub accepted: Vec<Accepted>,
    /// `None` after a wipe. Nothing is logged then until [`Journal::allow_voting_from`] says from which height on the node votes.
    signed: Option<Signed>,
    /// Number of disk operations until the next crash.
    pub crash_in: Option<u64>,
}

impl Disk {
    /// The height of the last block.
    pub fn height(&self) -> Height {
        let last = self.log.last().map(|c| c.block.header.height);
        let snapshot = self.snapshots.newest().map(|newest| newest.state.height());
        last.or(snapshot).unwrap_or(self.first_state.height())
    }

    /// The blocks from a height on. None if the first of them is pruned.
    pub fn blocks_from(&self, height: Height) -> &[Arc<CommittedBlock>] {
        let first = self
            .log
            .iter()
            .position(|c| c.block.header.height == height);
        first.map_or(&[], |first| &self.log[first..])
    }

    /// The first block, or the next one if there is none.
    pub fn earliest_block(&self) -> Height {
        let first = self.log.first().map(|c| c.block.header.height);
        first.unwrap_or(self.height().next())
    }

    pub fn take_written(&mut self) -> Vec<Arc<CommittedBlock>> {
        std::mem::take(&mut self.written)
    }

    pub fn keep_headers(&mut self, blocks: Vec<LightBlock>) {
        for block in blocks {
            self.kept_headers
                .entry(block.header.height)
                .or_insert(block);
        }
    }

    pub fn remove_blocks_up_to(&mut self, last: Height) {
        self.log.retain(|c| c.block.header.height > last);
    }

    pub fn prepend(&mut self, block: CommittedBlock) {
        self.log.insert(0, Arc::new(block));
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
            first_state: machine.load(&origin.state),
            first_head: origin.head.clone(),
            snapshots: SnapshotStore::default(),
            kept_headers: BTreeMap::new(),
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
        let newest = self.snapshots.newest();
        let mut state = newest
            .map_or(&self.first_state, |newest| &newest.state)
            .clone();
        let mut head = newest
            .map(|newest| newest.manifest.certified())
            .or(self.first_head.clone());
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
            restored: Vec::new(),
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
