//! Recovers the last state that some sources have: a snapshot, the blocks, and then what waits.
//!
//! Blocks up to the snapshot are checked and kept as the past. One that is lost there makes the
//! recovery incomplete. One that is lost after the snapshot is an error unless the caller allows it,
//! because the state would lack certified transactions.

use crate::{
    RecoveryOptions,
    archive::completeness::Completeness,
    error::{io_error, not_found},
    files::workspace::Workspace,
    layout::gaps::BlockGap,
    restore::{
        base::{ChainTip, ReplayState},
        carry::{CarriedTransactions, Undecided},
    },
    sources::{Sources, undone::Undone},
    trust::{Trust, forked, invalid_snapshot},
    waiting_outcome::WaitingOutcome,
};
use client::{Error, ErrorKind, Result};
use ledger::{
    block::CommittedBlock,
    genesis::Predecessor,
    hash::BlockHash,
    heights::merged,
    light::{Checkpoint, LightBlock},
    state::{Execution, State},
    text::shown::counted,
    units::{Height, TimestampMs},
    upgrade::ApprovalPool,
};
use node_folder::past::KnownValidators;

/// What a new chain can continue from.
#[derive(Debug)]
pub struct Recovery {
    /// The last block of the old chain.
    pub last: Predecessor,
    pub time: TimestampMs,
    pub snapshot_height: Height,
    /// How many of the old chain's blocks the sources have.
    pub past_blocks: u64,
    /// The lowest of them.
    pub past_from: Option<Height>,
    /// The state after the carried transactions, still with the old validators.
    pub state: State,
    /// All balances and deposits before the carried transactions.
    pub supply: u128,
    pub(super) carried: CarriedTransactions,
    pub outcomes: Vec<WaitingOutcome>,
    pub undone: Undone,
    pub(super) later_access: AccessFound,
    pub(super) validators: KnownValidators,
    pub upgrade_approvals: ApprovalPool,
    pub trust: Trust,
    pub completeness: Completeness,
    pub picture_damaged: bool,
    /// Faults that cost nothing, because something else stands in.
    pub warnings: Vec<String>,
}

/// Reads and verifies archives, backups and node folders. Without a workspace it is a rehearsal.
pub fn recover(
    names: &[String],
    options: &RecoveryOptions,
    workspace: Option<&mut Workspace>,
) -> Result<Recovery> {
    let mut sources = Sources::open(names, options, workspace.as_deref())?;
    let (mut tip, base) = ChainTip::load(&mut sources)?;
    let snapshot_height = tip.last.height;
    let local = options
        .local_genesis
        .clone()
        .filter(|genesis| genesis.chain == tip.last.chain_id);
    let local = local.map(Box::new).map(Trust::Genesis);
    let trust = options.trust.clone().or(local).unwrap_or(Trust::SelfSigned);
    let undecided = Undecided::take_from(&mut sources);
    let mut walk = BlockWalk {
        sources,
        workspace,
        undecided,
        previous: None,
        count: 0,
    };
    walk.keep_up_to(snapshot_height)?;
    walk.execute_up_to(&mut tip, options)?;
    let wants_all = options.to_height.is_none();
    let has_all_blocks = walk.count == tip.last.height.0;
    walk.sources
        .judge_unreadable(tip.last.height, &tip.voters()?, wants_all, has_all_blocks);
    if wants_all {
        walk.sources.judge_end(&tip.last, &options.other_folders);
    }
    walk.finish_past(tip.last.height)?;
    let BlockWalk {
        mut sources,
        mut undecided,
        count,
        ..
    } = walk;
    let name = names.join(", ");
    let trust = match check_trust(&name, &trust, base.as_ref(), &tip.last, &mut sources) {
        Err(_) if options.is_own_data && options.trust.is_none() => Trust::SelfSigned,
        checked => checked.map(|()| trust)?,
    };
    let (state, supply) = tip
        .checked_state()
        .map_err(|e| invalid_snapshot(&name, &e))?;
    undecided.add_under_way(&state);
    let (state, later_access) = with_later_access(&mut sources, state, &tip.last)?;
    undecided.read_fates(&mut sources, &state)?;
    let (state, carried, outcomes) =
        undecided.carry((&state, TimestampMs(tip.time.0 + 1)), options.drops_waiting);
    let undone = sources.undone_after(tip.last.height, &carried)?;
    let faults = std::mem::take(&mut sources.blocks.faults).into_values();
    Ok(Recovery {
        last: tip.last,
        time: tip.time,
        snapshot_height,
        past_blocks: count,
        past_from: sources.blocks.next_after(Height::GENESIS),
        state,
        supply,
        carried,
        outcomes,
        undone,
        later_access,
        validators: sources.blocks.validators,
        upgrade_approvals: sources.upgrade_approvals,
        trust,
        completeness: sources.completeness,
        picture_damaged: sources.picture_damaged,
        warnings: sources.warnings.into_iter().chain(faults).collect(),
    })
}

impl Recovery {
    /// What a user of the new chain must know of its members and keys. The sources are not at fault.
    pub fn access_warnings(&self) -> impl Iterator<Item = &'static str> {
        let kept = "the undone blocks changed members or replaced keys, and the new chain keeps \
                    these changes: going back lets no removed member in, and no old key sign";
        let unknown = match self.later_access.is_complete && self.undone.sources_end_early {
            true => {
                "the old chain continued after the sources were saved. If it then became private, \
                 removed members or replaced keys, do that again on the new chain"
            }
            false => {
                "some later blocks are missing or damaged. If they made the chain private, \
                 removed members or replaced keys, do that again on the new chain"
            }
        };
        let is_known = self.later_access.is_complete && self.undone.complete;
        let is_unknown = !is_known && self.state.rules().controls_access;
        let all = [(self.later_access.has_changes, kept), (is_unknown, unknown)];
        all.into_iter()
            .filter_map(|(holds, text)| holds.then_some(text))
    }
}

/// What the undone blocks have shown of members and keys.
#[derive(Debug)]
pub(super) struct AccessFound {
    has_changes: bool,
    is_complete: bool,
}

fn with_later_access(
    sources: &mut Sources,
    state: State,
    last: &Predecessor,
) -> Result<(State, AccessFound)> {
    let root = state.root();
    let (state, is_complete) = sources.with_later_access(state, last.chain_id)?;
    let has_changes = state.root() != root;
    Ok((
        state,
        AccessFound {
            has_changes,
            is_complete,
        },
    ))
}

/// The executed blocks follow from the snapshot, so it is enough to trust that, or any of them.
fn check_trust(
    name: &str,
    trust: &Trust,
    base: Option<&LightBlock>,
    last: &Predecessor,
    sources: &mut Sources,
) -> Result {
    let first = base
        .map_or(Height::GENESIS, |base| base.header.height)
        .next();
    if let Trust::Blocks(one, more) = trust {
        let executed: Vec<&Checkpoint> = more
            .iter()
            .chain([one])
            .filter(|c| (first..=last.height).contains(&c.height))
            .collect();
        for trusted in &executed {
            let found = match trusted.height == last.height {
                true => last.block,
                false => sources.blocks.light_block(trusted.height)?.header.hash(),
            };
            if found != trusted.hash {
                let why = format!(
                    "its block {} is {found}, not the trusted one",
                    trusted.height
                );
                return Err(invalid_snapshot(name, &why));
            }
        }
        if !executed.is_empty() {
            return Ok(());
        }
    }
    let target = match (base, trust) {
        (_, Trust::SelfSigned) => return Ok(()),
        (None, Trust::Genesis(genesis)) if genesis.chain == last.chain_id => return Ok(()),
        (None, _) => sources.blocks.light_block(first)?,
        (Some(base), _) => base.clone(),
    };
    trust
        .prove(name, &target, &sources.headers, &mut |height| {
            sources.blocks.light_block(height)
        })
        .map(drop)
}

/// One pass over the blocks of all sources, from the lowest height on.
struct BlockWalk<'a> {
    sources: Sources,
    workspace: Option<&'a mut Workspace>,
    undecided: Undecided,
    /// The last block that was kept, and its source.
    previous: Option<(Height, (BlockHash, String))>,
    count: u64,
}

impl BlockWalk<'_> {
    fn keep_up_to(&mut self, last: Height) -> Result {
        let (mut height, mut lost, mut first_lost) = (Height::GENESIS, 0, None);
        while let Some(next) = self
            .sources
            .blocks
            .next_after(height)
            .filter(|next| *next <= last)
        {
            self.note_gap(height, next.previous().unwrap_or_default());
            height = next;
            match self.sources.blocks.get(height)? {
                Some((block, source)) => self.keep(&block, source)?,
                None => (lost, first_lost) = (lost + 1, first_lost.or(Some(height))),
            }
        }
        self.note_gap(height, last);
        let describe = |first| {
            format!(
                "the history lacks {} from height {first} on, but the state has their effects",
                counted(lost, "block")
            )
        };
        self.sources
            .completeness
            .lost
            .extend(first_lost.map(describe));
        Ok(())
    }

    /// Notes a hole if the past has the block `after`, and no source ever had the next ones up to `last`.
    fn note_gap(&mut self, after: Height, last: Height) {
        // The gaps of backups are reported as such.
        let is_missed = |gap: &BlockGap| gap.contains(after.next());
        if Height::GENESIS < after
            && after < last
            && !self.sources.blocks.open_gaps().iter().any(is_missed)
        {
            self.sources.completeness.holes.push(format!(
                "no source has blocks {} to {last}, so clients may be unable to verify the blocks before them",
                after.next()
            ));
        }
    }

    /// Notes what backups lack up to `last`, and records the heights that the new chain uses again.
    fn finish_past(&mut self, last: Height) -> Result {
        let (blocks, completeness) = (&self.sources.blocks, &mut self.sources.completeness);
        completeness.missed = blocks.open_gaps();
        completeness.missed.retain(|gap| gap.from <= last);
        for (from, to) in blocks.still_wanted().into_iter().map(|r| r.into_inner()) {
            let hole = format!("the backup has not stored blocks {from} to {to} yet");
            completeness.holes.extend((from <= last).then_some(hole));
        }
        for (from, to) in blocks.deleted_older().into_iter().map(|r| r.into_inner()) {
            let hole = format!(
                "the backup has lost the files in older/, and no source has blocks {from} to {to}"
            );
            completeness.holes.extend((from <= last).then_some(hole));
        }
        let stored = blocks.last().max(self.sources.left_out.blocks.last());
        let replaced = last.next()..=stored.unwrap_or_default().max(self.sources.reached);
        let undone = merged(blocks.undone.iter().cloned().chain([replaced]));
        match self.workspace.as_deref() {
            Some(Workspace { dir, past, .. }) if !undone.is_empty() => past
                .set_undone(&undone)
                .map_err(|error| io_error("cannot write", &dir.past(), &error)),
            _ => Ok(()),
        }
    }

    fn execute_up_to(&mut self, tip: &mut ChainTip, options: &RecoveryOptions) -> Result {
        let wanted = options.to_height;
        while wanted.is_none_or(|last| tip.last.height < last) {
            let (height, voters) = (tip.last.height.next(), tip.voters()?);
            self.sources.blocks.validators.insert(voters.hash(), voters);
            let found = match self.sources.blocks.get(height)? {
                None => self.certified_by_votes(tip)?,
                found => found,
            };
            let Some((mut block, source)) = found else {
                return self.check_end(tip.last.height, options);
            };
            let what = format!("block {height} in {source}");
            let applied = tip.apply(&mut block);
            // A fork is the better explanation of a block that does not follow.
            self.keep(&block, source)?;
            applied.map_err(|error| invalid_snapshot(&what, &error))?;
        }
        Ok(())
    }

    fn certified_by_votes(&self, tip: &ChainTip) -> Result<Option<(CommittedBlock, String)>> {
        const SOURCE: &str = "a write-ahead log";
        let found = self
            .sources
            .votes
            .certified(tip.last.height.next(), &tip.voters()?);
        let (ReplayState::Current(state), Some((block, certificate))) = (&tip.state, found) else {
            return Ok(None);
        };
        let executed =
            Execution::run(state, block).map_err(|error| invalid_snapshot(SOURCE, &error))?;
        let committed = CommittedBlock {
            block: block.to_unverified(),
            certificate,
            outcomes: executed.outcomes.iter().map(|(_, o)| *o).collect(),
        };
        Ok(Some((committed, SOURCE.into())))
    }

    /// Fails if there should be a block after `last`.
    fn check_end(&mut self, last: Height, options: &RecoveryOptions) -> Result {
        let wanted = options.to_height;
        let (blocks, warnings) = (&self.sources.blocks, &self.sources.warnings);
        let reached = blocks.last().unwrap_or_default().max(self.sources.reached);
        if reached > last {
            let gaps = blocks.open_gaps().into_iter();
            let why = gaps
                .filter(|gap| gap.contains(last.next()))
                .map(|gap| gap.to_string())
                .chain(blocks.faults.values().chain(warnings).cloned())
                .chain(self.sources.first_unreadable())
                .next()
                .map(|why| format!(" ({why})"))
                .unwrap_or_default();
            let sign = self.sources.sign.iter().filter(|s| s.height == reached);
            let sign: String = sign
                .map(|sign| format!(", as {} shows", sign.path.display()))
                .collect();
            let message = format!(
                "the chain has reached height {reached}{sign}, but no source has an intact block {}{why}",
                last.next()
            );
            if options.allows_incomplete && wanted.is_none() {
                self.sources.completeness.lost.push(message);
                return Ok(());
            }
            let otherwise = match wanted {
                Some(_) if last == Height::GENESIS && blocks.faults.is_empty() => {
                    "choose a later --to-height: a node that prunes or has joined has nothing to \
                     restore before its oldest snapshot"
                        .to_owned()
                }
                Some(_) => format!("accept the loss with --to-height {last}"),
                None => "accept the loss with --allow-incomplete".to_owned(),
            };
            return Err(Error::new(ErrorKind::NotVerified, "incomplete", message)
                .help(format!(
                    "add a backup or the folder of a node that has this block, or {otherwise}"
                ))
                .with_details(&serde_json::json!({"complete": false})));
        }
        wanted.map_or(Ok(()), |wanted| {
            Err(not_found(format!(
                "the sources end at height {last}, before height {wanted}"
            ))
            .help("choose a lower --to-height"))
        })
    }

    /// Checks that a block fits its neighbours from other sources, and adds it to the past.
    fn keep(&mut self, committed: &CommittedBlock, source: String) -> Result {
        let header = &committed.block.header;
        let (height, hash) = (header.height, header.hash());
        let before = height.previous().unwrap_or_default();
        let previous = self
            .previous
            .as_ref()
            .filter(|(at, _)| *at == before)
            .map(|(_, known)| known);
        let certified = &self.sources.certified;
        for (at, claimed, known) in [
            (before, header.parent, previous.or(certified.get(&before))),
            (height, hash, certified.get(&height)),
        ] {
            if let Some((_, other)) = known.filter(|(known, _)| *known != claimed) {
                return Err(forked(at, other, &source));
            }
        }
        if !self.sources.completeness.unknown.is_empty() {
            for signed in &committed.block.transactions {
                self.sources.completeness.found(&signed.id());
            }
        }
        self.undecided.settle(committed);
        self.previous = Some((height, (hash, source)));
        self.count += 1;
        self.workspace
            .as_mut()
            .map_or(Ok(()), |workspace| workspace.keep(committed))
    }
}
