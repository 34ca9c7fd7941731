//! Goes through a chain from the oldest state that a source has, for programs that copy it.
//!
//! A walk executes every block that it can, because only that gives the movements. Where a source
//! lacks the next block, the walk *jumps* to the oldest snapshot ahead, and lists the blocks before
//! that snapshot without executing them.
//!
//! # Trust
//! The first state is the trusted genesis, or a snapshot that [`Trust`] proves. An executed block has
//! a certificate of the validators in the state before it, and gives the roots in its header. A
//! listed block is tied to the snapshot by the hashes of the headers in between.

mod source;

pub use source::ChainSource;

use crate::{
    error::not_verified,
    fetch::blocks::is_first_restored,
    trust::{Trust, invalid_snapshot},
};
use client::{Error, ErrorKind, Result, WENT_BACK_CODE};
use ledger::{
    block::{CommittedBlock, Header},
    cursor::{Cursor, CursorError},
    genesis::Genesis,
    hash::BlockHash,
    heights::{Heights, without},
    light::LightBlock,
    meaning::Role,
    movement::BlockMovements,
    protocol::{Rules, UnsupportedProtocol},
    state::{ExecutedBlock, Execution, State, legacy::matches_header},
    units::{Height, TimestampMs},
};
use std::ops::RangeInclusive;

/// Refuses a block that this binary cannot execute, although it may be able to verify its header.
pub fn check_protocol(header: &Header) -> Result {
    let rules = Rules::of(header.protocol_version);
    rules.map(drop).map_err(|why| unsupported(header, why))
}

fn unsupported(header: &Header, why: UnsupportedProtocol) -> Error {
    let message = format!("block {} has {why}", header.height);
    Error::new(ErrorKind::Refused, "unsupported_protocol", message)
}

/// A block and the state after it.
#[derive(Clone, Debug)]
pub struct Tip {
    pub block: LightBlock,
    pub state: State,
}

/// What a step has left out.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Skipped {
    /// The source has no blocks of these heights.
    pub lacking: Heights,
    /// These blocks were listed, and not executed.
    pub listed: Heights,
}

/// Takes a block, and its movements if it was executed.
pub type OnBlock<'a> = &'a mut dyn FnMut(&CommittedBlock, Option<&BlockMovements>) -> Result;

#[derive(Clone, Debug)]
pub struct Walk {
    /// `None` before the first step.
    pub tip: Option<Tip>,
    /// The last height to go to.
    pub until: Height,
    /// The genesis of the chain that the trusted one continues. The walk then begins there.
    pub past_genesis: Option<Genesis>,
    trust: Trust,
}

/// Executed blocks, and the tip after the last one.
type Page = (Vec<(CommittedBlock, BlockMovements)>, Option<Tip>);

impl Walk {
    /// Continues after a tip that was verified before, or begins anew.
    ///
    /// # Errors
    /// [`WENT_BACK_CODE`] if the trusted genesis is that of a restore which has undone the tip.
    pub fn new(trust: Trust, tip: Option<Tip>) -> Result<Self> {
        let walk = Self {
            tip,
            until: Height(u64::MAX),
            past_genesis: None,
            trust,
        };
        if let Some((before, last)) = walk.genesis().and_then(|g| g.continues).zip(walk.last())
            && before.chain_id == last.chain
            && (before.height < last.height
                || before.height == last.height && before.block != last.hash())
        {
            let why = format!(
                "a restore has continued the chain after height {}",
                before.height
            );
            return Err(went_back(last, &why));
        }
        Ok(walk)
    }

    /// A second walk that ends with these blocks. It begins at the oldest state from which the source
    /// can execute any of them. `None` if there is no such state.
    pub fn rewound(
        &self,
        source: &mut ChainSource<'_>,
        blocks: &RangeInclusive<Height>,
    ) -> Result<Option<Self>> {
        let mut walk = Self::new(self.trust.clone(), None)?;
        walk.until = *blocks.end();
        let [first, last] =
            [blocks.start(), blocks.end()].map(|at| at.previous().unwrap_or_default());
        if first == Height::GENESIS && walk.has_state() {
            return Ok(Some(walk));
        }
        walk.tip = source.oldest_snapshot(self, &(first..=last))?;
        Ok(walk.tip.is_some().then_some(walk))
    }

    fn has_state(&self) -> bool {
        self.tip.is_some() || self.first_genesis().is_some_and(|g| g.continues.is_none())
    }

    fn first_genesis(&self) -> Option<&Genesis> {
        self.past_genesis.as_ref().or(self.genesis())
    }

    pub fn height(&self) -> Height {
        self.last().map_or(Height::GENESIS, |last| last.height)
    }

    fn last(&self) -> Option<&Header> {
        self.tip.as_ref().map(|tip| &tip.block.header)
    }

    fn genesis(&self) -> Option<&Genesis> {
        match &self.trust {
            Trust::Genesis(genesis) if !genesis.is_legacy => Some(&genesis.content),
            _ => None,
        }
    }

    /// Executes some blocks, or jumps. Returns `None` if the source has nothing more.
    ///
    /// The blocks that `on_block` gets are verified only if this succeeds. After a failure, the walk
    /// is where it was.
    pub fn step(
        &mut self,
        source: &mut ChainSource<'_>,
        on_block: OnBlock<'_>,
    ) -> Result<Option<Skipped>> {
        let next = self.height().next();
        if next > self.until {
            return Ok(None);
        }
        let page = match self.has_state() {
            true => source
                .read(self, next, &|blocks| self.execute(blocks))?
                .flatten(),
            false => None,
        };
        let Some((blocks, tip)) = page else {
            return self.jump(source, on_block);
        };
        for (block, movements) in &blocks {
            on_block(block, Some(movements))?;
        }
        if tip.is_none() {
            return Ok(None);
        }
        self.tip = tip;
        Ok(Some(Skipped::default()))
    }

    /// `None` if the first block cannot be executed.
    fn execute(&self, blocks: Vec<CommittedBlock>) -> Result<Option<Page>> {
        let (mut done, mut tip) = (Vec::new(), None);
        for mut block in blocks {
            if block.block.header.height > self.until {
                break;
            }
            let Some((after, executed)) =
                self.execute_one(tip.as_ref().or(self.tip.as_ref()), &block)?
            else {
                return Ok(tip.is_some().then_some((done, tip)));
            };
            block.outcomes = executed
                .outcomes
                .iter()
                .map(|(_, outcome)| *outcome)
                .collect();
            done.push((block, executed.movements));
            tip = Some(after);
        }
        Ok(Some((done, tip)))
    }

    fn execute_one(
        &self,
        tip: Option<&Tip>,
        committed: &CommittedBlock,
    ) -> Result<Option<(Tip, ExecutedBlock)>> {
        let header = &committed.block.header;
        let invalid = |why: &dyn std::fmt::Display| {
            invalid_snapshot(&format!("block {}", header.height), why)
        };
        let (state, mut cursor) = match (tip, self.first_genesis()) {
            (Some(tip), _) => (tip.state.clone(), Cursor::after(&tip.block.header)),
            (None, Some(genesis)) => (
                State::genesis(genesis).map_err(|e| invalid(&e))?,
                Cursor::at_genesis(genesis.chain_id(), genesis.time),
            ),
            (None, None) => return Ok(None),
        };
        if let Some(last) = tip.map(|tip| &tip.block.header)
            && header.parent != last.hash()
        {
            return Err(went_back(
                last,
                "the source has another block of that height",
            ));
        }
        let executed = if is_first_restored(header) {
            tip.and_then(|tip| self.restore(tip, committed))
        } else {
            // The validators have verified the signatures, and execution checks the ids.
            let block = committed.block.clone().from_own_log();
            match cursor.execute(&state, &block, &committed.certificate) {
                Ok(executed) => Some(executed),
                Err(CursorError::Protocol(why)) => return Err(unsupported(header, why)),
                Err(why) => return Err(invalid(&why)),
            }
        };
        Ok(executed.map(|executed| {
            let block = LightBlock {
                header: header.clone(),
                certificate: committed.certificate.clone(),
                validators: executed.state.validators().current.clone(),
            };
            let state = executed.state.clone();
            (Tip { block, state }, executed)
        }))
    }

    /// Does what the restore did that has made the trusted genesis. `None` if this is the first block
    /// of another restore, or if the result differs.
    fn restore(&self, tip: &Tip, committed: &CommittedBlock) -> Option<ExecutedBlock> {
        let (genesis, header) = (self.genesis()?, &committed.block.header);
        let (before, set) = (genesis.continues?, genesis.validator_set().ok()?);
        let (certificate, chain) = (&committed.certificate, genesis.chain_id());
        certificate
            .verify_for(header.height, header.hash(), &chain, &set)
            .ok()?;
        let time = TimestampMs(tip.block.header.time.0.saturating_add(1));
        let mut execution = Execution::new(&tip.state).at(time);
        let carried = committed.block.clone().from_own_log().transactions;
        for transaction in carried.iter().filter(|one| one.role() != Role::Receipts) {
            execution.apply(transaction).ok()?;
        }
        let mut executed = execution.finish();
        // The money that a fork adds has no movements.
        let funded = std::collections::BTreeMap::new();
        executed.state = executed
            .state
            .for_new_network(set, &funded, before.impersonator);
        let found = (executed.state.root(), executed.transactions_root());
        (found == (header.state_root, header.transactions_root) && matches_header(committed))
            .then_some(executed)
    }

    fn jump(
        &mut self,
        source: &mut ChainSource<'_>,
        on_block: OnBlock<'_>,
    ) -> Result<Option<Skipped>> {
        let next = self.height().next();
        source.wait_for_others(next)?;
        let Some(tip) = source.oldest_snapshot(self, &(next..=self.until))? else {
            return Ok(None);
        };
        let skipped = self.list_up_to(source, &tip.block.header, on_block)?;
        self.tip = Some(tip);
        Ok(Some(skipped))
    }

    /// Lists the blocks after the tip that lead to a verified header without a hole. The tip stays.
    pub fn list_up_to(
        &self,
        source: &mut ChainSource<'_>,
        end: &Header,
        on_block: OnBlock<'_>,
    ) -> Result<Skipped> {
        let (next, heights) = (self.height().next(), source.heights(self)?);
        // A node that has joined by this snapshot lacks the snapshot's own block.
        let run = heights.iter().find(|run| run.contains(&end.height));
        let first = run.map_or(end.height.next(), |run| next.max(*run.start()));
        if first <= end.height {
            let parent = self.list(source, first..=end.height, end.hash(), on_block)?;
            if let Some(last) = self
                .last()
                .filter(|last| first == next && last.hash() != parent)
            {
                return Err(went_back(
                    last,
                    "the source has another block of that height",
                ));
            }
        }
        if let Some(last) = self
            .last()
            .filter(|last| first > next && last.chain != end.chain)
            && self
                .genesis()
                .and_then(|g| g.continues)
                .is_none_or(|before| before.chain_id != last.chain)
        {
            return Err(unconnected(last, end));
        }
        let listed = without(&[first..=end.height], &[]);
        Ok(Skipped {
            lacking: without(&[next..=end.height], &listed),
            listed,
        })
    }

    /// Lists blocks of which the last must have `last_hash`, and returns the parent of the first.
    /// They are verified only if this succeeds.
    pub fn list(
        &self,
        source: &mut ChainSource<'_>,
        heights: RangeInclusive<Height>,
        last_hash: BlockHash,
        on_block: OnBlock<'_>,
    ) -> Result<BlockHash> {
        let (first, last) = heights.into_inner();
        let (mut height, mut first_parent, mut parent) = (first, None, None);
        while height <= last {
            let blocks = source.read(self, height, &Ok)?.unwrap_or_default();
            if blocks.is_empty() {
                let message = format!("the source has lost block {height}");
                return Err(Error::new(ErrorKind::Unreachable, "pruned", message));
            }
            for (block, _) in blocks.iter().zip(height.0..=last.0) {
                let header = &block.block.header;
                if header.height != height
                    || parent.is_some_and(|hash| hash != header.parent)
                    || !matches_header(block)
                {
                    let message = format!("block {height} does not follow the one before it");
                    return Err(not_verified(message));
                }
                on_block(block, None)?;
                first_parent.get_or_insert(header.parent);
                (parent, height) = (Some(header.hash()), height.next());
            }
        }
        first_parent
            .filter(|_| parent == Some(last_hash))
            .ok_or_else(|| {
                not_verified(format!(
                    "the blocks {first} to {last} do not lead to the certified one"
                ))
            })
    }

    /// The hash of a block of the source that is certified, and of the same chain as the tip.
    pub fn proven_hash(&self, source: &mut ChainSource<'_>, height: Height) -> Result<BlockHash> {
        let block = source.light_block(self, height)?;
        if self
            .last()
            .is_some_and(|last| last.chain != block.header.chain)
        {
            return Err(not_verified(format!("block {height} is of another chain")));
        }
        self.prove(source, &block).map(|()| block.header.hash())
    }

    /// Verifies that a header is of the trusted chain.
    pub fn prove(&self, source: &mut ChainSource<'_>, block: &LightBlock) -> Result {
        source.prove(self, &format!("at height {}", block.header.height), block)
    }
}

fn went_back(last: &Header, why: &str) -> Error {
    let message = format!(
        "the chain does not continue from block {} of chain {:.12}: {why}",
        last.height, last.chain
    );
    Error::new(ErrorKind::NotVerified, WENT_BACK_CODE, message)
}

/// After two restores, only the blocks in between can show whether the first has kept the tip.
fn unconnected(last: &Header, end: &Header) -> Error {
    let message = format!(
        "no source has the blocks that lead from block {} of chain {:.12} to chain {:.12}",
        last.height, last.chain, end.chain
    );
    Error::new(ErrorKind::NotVerified, "other_chain", message).help(
        "if there was a chain in between, first copy its backup with --once, --from and its --genesis",
    )
}
