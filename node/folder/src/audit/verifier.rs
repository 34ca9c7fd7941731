//! Leads the ledger's cursor through the records of a log, and counts what it could not check.

use crate::past::KnownValidators;
use ledger::{
    block::{CommittedBlock, Header},
    cursor::{Cursor, PreparedBlock},
    hash::{BlockHash, ChainId, Hash},
    state::State,
    store::BlockRecord,
    units::Height,
    validators::ValidatorSet,
};

/// Decodes a record, and does the checks that need no other block. This can run on any core.
pub(super) fn prepare_record(
    record: &BlockRecord,
    chain: &ChainId,
) -> Result<PreparedBlock, String> {
    let claimed = CommittedBlock::decode(&record.payload)
        .map_err(|e| format!("it cannot be decoded: {e}"))?;
    let header = &claimed.claim().block.header;
    let (hash, recorded) = (header.hash(), record.block_hash);
    if Hash::from(hash) != recorded {
        return Err(format!(
            "it is recorded with hash {recorded}, but its header has hash {hash}"
        ));
    }
    if header.height != record.height {
        return Err(format!("its header says height {}", header.height));
    }
    Ok(PreparedBlock::new(claimed, chain))
}

/// Verifies a chain from its first available block on. Without a state it cannot execute blocks, but still checks everything else.
pub(super) struct ChainVerifier {
    cursor: Cursor,
    state: Option<State>,
    executed_from: Option<Height>,
    /// The validator sets for heights without a state.
    known_sets: KnownValidators,
    blocks_not_executed: u64,
    blocks_with_unknown_validators: u64,
    first_parent_unknown: bool,
}

impl ChainVerifier {
    /// `state` is the one at the cursor, if it is available.
    pub(super) fn new(cursor: Cursor, state: Option<State>, known: Vec<ValidatorSet>) -> Self {
        Self {
            cursor,
            state,
            executed_from: None,
            known_sets: known.into_iter().map(|set| (set.hash(), set)).collect(),
            blocks_not_executed: 0,
            blocks_with_unknown_validators: 0,
            first_parent_unknown: false,
        }
    }

    /// Sets the verified state after the last block. Blocks are executed from the next one on.
    pub(super) fn set_state(&mut self, header: &Header, state: State) {
        debug_assert_eq!(header.height, self.cursor.height());
        self.cursor = Cursor::after(header);
        self.state = Some(state);
    }

    pub(super) const fn has_state(&self) -> bool {
        self.state.is_some()
    }

    pub(super) const fn executed_from(&self) -> Option<Height> {
        self.executed_from
    }

    /// Describes for people what could not be checked.
    pub(super) fn unchecked(&self) -> Vec<String> {
        let mut unchecked = Vec::new();
        if self.blocks_not_executed > 0 {
            unchecked.push(format!(
                "{} blocks were not executed, because the state before them is not available: for their state roots, \
                 nonces and limits, only their certificates were checked",
                self.blocks_not_executed
            ));
        }
        if self.blocks_with_unknown_validators > 0 {
            unchecked.push(format!(
                "{} blocks have a validator set that is not known here: their certificates and proposers were not checked",
                self.blocks_with_unknown_validators
            ));
        }
        if self.first_parent_unknown {
            unchecked.push(
                "the parent of the first block is not available: the certificate for it was not checked".into(),
            );
        }
        unchecked
    }

    /// Verifies the next block and returns its hash.
    pub(super) fn verify_next(&mut self, block: PreparedBlock) -> Result<BlockHash, String> {
        let header = block.header().clone();
        let lacks_parent = self.cursor.header().is_none();
        self.state = self
            .cursor
            .audit(self.state.as_ref(), block, &self.known_sets)
            .map_err(|e| e.to_string())?;
        if self.has_state() {
            self.executed_from.get_or_insert(header.height);
        } else {
            self.blocks_not_executed += 1;
            self.first_parent_unknown |= lacks_parent;
            if !self.known_sets.contains_key(&header.validators) {
                self.blocks_with_unknown_validators += 1;
            }
        }
        Ok(header.hash())
    }
}
