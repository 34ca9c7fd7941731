//! The blocks of a node that follows the whole chain, and what it knows from executing them.

use super::NO_STATE;
use crate::{
    handle::{
        BlockName, BoxFuture, ChainReader, HistoryPage, Position, ReadError, Snapshot,
        TransactionStatus, Upgrade,
    },
    past::Past,
    runtime::{services::Services, threads::clock},
};
use ledger::{
    block::{CertifiedHeader, CommittedBlock, Header},
    hash::TxId,
    hash_prefix::HashPrefix,
    heights::Heights,
    light::LightBlock,
    movement::BlockMovements,
    state::{FailedOperation, State, entries::Key},
    units::{Height, TimestampMs},
};

impl ChainReader for Services {
    fn block(&self, name: &BlockName) -> Result<CommittedBlock, ReadError> {
        let height = match name {
            BlockName::Latest => self.chain.latest(),
            BlockName::Height(height) => *height,
            BlockName::Hash(prefix) => self.chain.block_height(prefix)?,
        };
        let latest = self.chain.latest();
        if height > latest {
            return Err(self.ahead(height, latest));
        }
        if height == Height::GENESIS {
            return Err(ReadError::Unknown(
                "a block of height 0 (the genesis has none)".into(),
            ));
        }
        match self.chain.block(height) {
            Ok(Some(block)) => Ok(block),
            Ok(None) => {
                let earliest = self.chain.first_block().unwrap_or(latest.next());
                // A backfill may have added the block meanwhile.
                let earliest = earliest.max(height.next());
                Err(ReadError::Pruned { earliest })
            }
            Err(why) => Err(ReadError::Failed(why)),
        }
    }

    fn searches_from(&self) -> Height {
        let next = self.chain.latest().next();
        self.chain.history_start().unwrap_or(next)
    }

    fn snapshot_header(&self) -> Option<CertifiedHeader> {
        let at_start = self.chain.snapshot_header();
        let Some(before) = self.chain.first_block().and_then(Height::previous) else {
            return at_start;
        };
        let is_parent_of_first = |header: &CertifiedHeader| header.header.height == before;
        at_start
            .filter(is_parent_of_first)
            .or_else(|| self.snapshots.header(before))
    }

    fn kept_header(&self, height: Height) -> Result<Option<LightBlock>, ReadError> {
        let kept = self.chain.kept_headers.at_or_after(height);
        kept.map_err(|error| ReadError::Failed(format!("cannot read a kept header: {error}")))
    }

    fn past(&self) -> Option<&Past> {
        self.past.as_ref()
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
        let pending = self.transactions.pending().into_iter();
        let mut pending = pending.filter(|id| prefix.matches(&(*id).into()));
        match (pending.next(), pending.next()) {
            (Some(id), None) => Ok(id),
            // A block may have taken it from the mempool meanwhile.
            _ => self.chain.transaction_id(digits),
        }
    }

    fn transaction(&self, id: &TxId) -> TransactionStatus {
        let state = self.chain.newest_state();
        match state.is_some_and(|state| self.upgrades.is_waiting(id, &state)) {
            true => TransactionStatus::Pending,
            false => self.transactions.status(id),
        }
    }

    fn failed_operation(&self, position: Position) -> Option<FailedOperation> {
        self.chain.failed_operation(position)
    }

    fn movements(&self, header: &Header) -> Option<BlockMovements> {
        self.chain.movements.get(header)
    }

    fn heights_with_movements(&self) -> Heights {
        self.chain.movements.known()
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
        let state = self.chain.newest_state();
        let state = state.ok_or_else(|| ReadError::NotReady(NO_STATE.into()))?;
        let last = self.chain.head().map(|head| head.header.time);
        Ok((state, clock::now().unix.max(last.unwrap_or_default())))
    }

    fn upgrade(&self) -> Result<Upgrade, ReadError> {
        if let Some(why) = self.alarms.needs_upgrade() {
            return Err(ReadError::NotReady(why));
        }
        let state = self.chain.newest_state();
        let state = state.ok_or_else(|| ReadError::NotReady(NO_STATE.into()))?;
        let following = self.heads.following(state.height());
        let (genesis, network) = (&self.id.genesis, &self.network);
        let mut upgrade = self.upgrades.describe(&state, genesis, network, &following);
        for node in following.into_iter().chain([network.local()]) {
            let candidate = self.stand_ins.candidate(&node.public_key());
            let future = candidate.map(|signed| signed.claim.validator.address());
            upgrade.connected.extend(future);
            upgrade.following.extend(future);
        }
        Ok(upgrade)
    }

    fn take_snapshot(&self) -> BoxFuture<'_, Result<Snapshot, ReadError>> {
        Box::pin(async {
            self.check_running()?;
            let newest = self.chain.newest_certified();
            let no_block = || ReadError::NotReady("no block is final yet".into());
            let (state, certified) = newest.ok_or_else(no_block)?;
            self.snapshots.take_now(state, certified).await
        })
    }
}
