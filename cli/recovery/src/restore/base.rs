//! The state that a recovery begins with, and how it follows blocks of any protocol.

use crate::{
    error::{not_found, not_verified},
    sources::{BaseCandidate, Sources},
    trust::invalid_snapshot,
};
use client::Result;
use ledger::{
    block::{CommittedBlock, Header},
    cursor::Cursor,
    genesis::Predecessor,
    hash::BlockHash,
    light::LightBlock,
    protocol::LEGACY,
    state::{
        State,
        legacy::{LegacyState, StoredGenesis},
    },
    units::{Height, TimestampMs},
    validators::ValidatorSet,
};

type Replayed<T> = std::result::Result<T, Box<dyn std::error::Error>>;

pub enum ReplayState {
    Current(State),
    Legacy(LegacyState),
}

/// A state of the old chain, and its block.
pub struct ChainTip {
    pub state: ReplayState,
    pub last: Predecessor,
    pub time: TimestampMs,
    cursor: Cursor,
}

impl ChainTip {
    /// Loads the newest snapshot that is intact, and returns its header too. Or else the genesis.
    pub fn load(sources: &mut Sources) -> Result<(Self, Option<LightBlock>)> {
        sources
            .snapshots
            .sort_by_key(|candidate| candidate.manifest.height());
        for candidate in std::mem::take(&mut sources.snapshots).into_iter().rev() {
            let BaseCandidate {
                source, manifest, ..
            } = &candidate;
            match Self::of_snapshot(&candidate) {
                Ok(tip) => return Ok((tip, Some(manifest.light_block()))),
                Err(error) => sources.warnings.push(format!(
                    "the snapshot of height {} in {source}: {error}",
                    manifest.height()
                )),
            }
        }
        match sources
            .genesis
            .as_ref()
            .filter(|genesis| genesis.content.continues.is_none())
        {
            Some(genesis) => Ok((
                Self::of_genesis(genesis).map_err(|e| invalid_snapshot("the genesis", &e))?,
                None,
            )),
            None => Err(match (sources.warnings.last(), &sources.late_backup) {
                (Some(why), _) => not_verified(format!("no source has an intact snapshot: {why}")),
                (None, Some((name, height))) => {
                    not_found(format!("{name} begins at height {height}"))
                }
                (None, None) => not_found("no source has a snapshot to begin with"),
            }
            .help("add another source, or choose a later --to-height")),
        }
    }

    fn of_snapshot(candidate: &BaseCandidate) -> Replayed<Self> {
        let header = candidate.manifest.header();
        let tree = candidate.tree()?;
        let state = match header.protocol_version {
            LEGACY => ReplayState::Legacy(LegacyState::new(header.height, tree)),
            _ => ReplayState::Current(State::after(header, tree)?),
        };
        Ok(Self {
            state,
            last: as_predecessor(header),
            time: header.time,
            cursor: Cursor::after(header),
        })
    }

    fn of_genesis(genesis: &StoredGenesis) -> Replayed<Self> {
        let (state_root, state) = match genesis.is_legacy {
            true => LegacyState::genesis(&genesis.content)
                .map(|s| (s.root(), ReplayState::Legacy(s)))?,
            false => {
                State::genesis(&genesis.content).map(|s| (s.root(), ReplayState::Current(s)))?
            }
        };
        let last = Predecessor {
            chain_id: genesis.chain,
            height: Height::GENESIS,
            block: BlockHash::default(),
            state_root,
            impersonator: None,
        };
        Ok(Self {
            state,
            last,
            time: genesis.content.time,
            cursor: Cursor::at_genesis(genesis.chain, genesis.content.time),
        })
    }

    /// The validators of the next block.
    pub fn voters(&self) -> Result<ValidatorSet> {
        match &self.state {
            ReplayState::Current(state) => Ok(state.next_validators().clone()),
            ReplayState::Legacy(state) => Ok(state
                .validators()
                .map_err(|e| invalid_snapshot("the state", &e))?
                .next),
        }
    }

    /// Executes the next block.
    pub fn apply(&mut self, committed: &mut CommittedBlock) -> Replayed<()> {
        let header = &committed.block.header;
        match &mut self.state {
            ReplayState::Legacy(state) => self.cursor.replay_legacy(state, committed)?,
            ReplayState::Current(state) => {
                let block = committed.block.clone().verify_transactions(&header.chain)?;
                let executed = self.cursor.execute(state, &block, &committed.certificate)?;
                // No hash covers the numbers beside the codes, and not every source has them.
                committed.outcomes = executed.outcomes.iter().map(|(_, o)| *o).collect();
                *state = executed.state;
            }
        }
        (self.last, self.time) = (as_predecessor(header), header.time);
        Ok(())
    }

    /// The state in today's form, and its supply. Every entry of it can be read.
    pub fn checked_state(&self) -> Replayed<(State, u128)> {
        let state = match &self.state {
            ReplayState::Current(state) => state.clone(),
            ReplayState::Legacy(state) => state.migrate()?,
        };
        let supply = state.checked_supply()?;
        Ok((state, supply))
    }
}

fn as_predecessor(header: &Header) -> Predecessor {
    Predecessor {
        chain_id: header.chain,
        height: header.height,
        block: header.hash(),
        state_root: header.state_root,
        impersonator: None,
    }
}
