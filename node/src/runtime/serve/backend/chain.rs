//! The blocks of a node that follows the whole chain, and what it knows from executing them.

use super::{PinnedNode, no_state, state_for_programs};
use crate::handle::{
    BlockName, ChainReader, HistoryPage, Position, ReadError, TransactionStatus, Upgrade,
};
use ledger::{
    block::{CertifiedHeader, CommittedBlock, Header},
    hash::TxId,
    hash_prefix::HashPrefix,
    heights::Heights,
    light::LightBlock,
    movement::BlockMovements,
    state::{State, entries::Key},
    units::{Height, TimestampMs},
};

impl ChainReader for PinnedNode<'_> {
    fn block(&self, name: &BlockName) -> Result<CommittedBlock, ReadError> {
        let height = match name {
            BlockName::Latest => self.chain.height(),
            BlockName::Height(height) => *height,
            BlockName::Hash(prefix) => self.chain.block_height(prefix)?,
        };
        match self.chain.block(height) {
            Err(ReadError::Future { .. }) if !self.is_running => Err(no_state()),
            block => block,
        }
    }

    fn searched_from(&self) -> Result<Height, ReadError> {
        self.chain.searched_from()
    }

    fn snapshot_header(&self) -> Option<CertifiedHeader> {
        let at_start = self.services.chain.snapshot_header();
        let Some(before) = self.chain.first().block.and_then(Height::previous) else {
            return at_start;
        };
        let is_parent_of_first = |header: &CertifiedHeader| header.header.height == before;
        at_start
            .filter(is_parent_of_first)
            .or_else(|| self.services.snapshots.header(before))
    }

    fn kept_header(&self, height: Height) -> Result<Option<LightBlock>, ReadError> {
        let kept = self.services.chain.kept_headers.at_or_after(height);
        kept.map_err(|error| ReadError::Failed(format!("cannot read a kept header: {error}")))
    }

    fn transaction_id(&self, digits: &str) -> Result<TxId, ReadError> {
        if let Ok(id) = digits.parse() {
            return Ok(id);
        }
        let committed = self.chain.transaction_id(digits);
        let (Err(ReadError::Unknown(_)), Ok(prefix)) = (&committed, digits.parse::<HashPrefix>())
        else {
            return committed;
        };
        let pending = self.services.intake.transactions.pending().into_iter();
        let mut pending = pending.filter(|id| prefix.matches(&(*id).into()));
        match (pending.next(), pending.next()) {
            (Some(id), None) => Ok(id),
            // The mempool is not pinned, and a block may have taken the transaction from it.
            _ => self.chain.transaction_id(digits),
        }
    }

    fn transaction(&self, id: &TxId) -> TransactionStatus {
        let state = self.chain.tip().state.as_ref();
        if state.is_some_and(|state| self.services.intake.upgrades.is_waiting(id, state)) {
            return TransactionStatus::Pending;
        }
        let status = self.services.intake.transactions.status(id);
        if let TransactionStatus::Committed(at) = &status {
            self.chain.note_height(at.height);
            if at.height > self.chain.height() && self.chain.is_outdated() {
                return TransactionStatus::Pending;
            }
        }
        status
    }

    fn movements(&self, header: &Header) -> Option<BlockMovements> {
        self.chain.movements(header)
    }

    fn heights_with_movements(&self) -> Heights {
        self.chain.heights_with_movements()
    }

    fn history(
        &self,
        subject: &Key,
        before: Option<Position>,
        limit: usize,
    ) -> Result<HistoryPage, ReadError> {
        self.chain.history(subject, before, limit)
    }

    fn state_for_programs(&self) -> Result<(State, TimestampMs), ReadError> {
        state_for_programs(self.chain.tip()).ok_or_else(no_state)
    }

    fn upgrade(&self) -> Result<Upgrade, ReadError> {
        if let Some(why) = self.services.monitor.alarms.needs_upgrade() {
            return Err(ReadError::NotReady(why));
        }
        let state = self.chain.tip().state.as_ref().ok_or_else(no_state)?;
        let following = self.services.peers.heads.following(state.height());
        let genesis = &self.services.id.genesis;
        let network = &self.services.peers.network;
        let mut upgrade = self
            .services
            .intake
            .upgrades
            .describe(state, genesis, network, &following);
        for node in following.into_iter().chain([network.local()]) {
            let candidate = self.services.peers.stand_ins.candidate(&node.public_key());
            let future = candidate.map(|signed| signed.claim.validator.address());
            upgrade.connected.extend(future);
            upgrade.following.extend(future);
        }
        Ok(upgrade)
    }
}
