//! What a restore or a migration has kept, and what it has not.

use crate::{
    error::store_error,
    restore::replay::Recovery,
    sources::undone::Undone,
    trust::{Trust, invalid_snapshot},
    waiting_outcome::{WaitingOutcome, failures_text, outcomes_text},
};
use client::{Error, Result};
use ledger::{
    codec,
    genesis::Genesis,
    hash::{Address, ChainId, StateRoot},
    keys::PublicKey,
    state::{
        State,
        entries::{Approvals, Key},
        reserved::{ApprovedChanges, ReservedRecord},
    },
    store::disk::write_atomic,
    text::shown::{counted, fields, grouped, short},
    transaction::Proposal,
    units::Height,
};
use serde::Serialize;
use std::path::Path;

/// The saved report, in the new chain's folder.
pub const REPORT_FILE: &str = "restore.json";

#[derive(Debug, Serialize)]
pub struct RestoreReport {
    /// The id of the new chain. `None` in a dry run of a testnet, whose keys are not made.
    pub chain_id: Option<ChainId>,
    continues: PredecessorReport,
    /// The root after the new chain's first block.
    state_root: Option<StateRoot>,
    /// The root before the validators are replaced. It depends only on the sources.
    recovered_root: StateRoot,
    snapshot_height: Height,
    /// The blocks that were executed after the snapshot.
    blocks: u64,
    /// The old blocks that stay readable.
    past_blocks: u64,
    /// The public keys of the new validators, as far as they are known.
    pub public_keys: Vec<PublicKey>,
    complete: bool,
    gaps: Vec<String>,
    pub warnings: Vec<String>,
    undone: Undone,
    /// The folders that were marked, because the new chain has their keys.
    pub(super) replaced: Vec<String>,
    /// The waiting transactions that were executed, including those that failed.
    carried: u64,
    /// The executed ones that failed. Each has used its nonce, and paid any fee.
    failed: u64,
    /// The waiting transactions that were not executed.
    dropped: u64,
    /// Whether the list of waiting transactions is damaged. Then nobody knows how many were dropped.
    picture_damaged: bool,
    transactions: Vec<WaitingOutcome>,
    /// The ids, or their first bytes, of waiting transactions that are listed and not there.
    unknown: Vec<String>,
    /// The nodes that had not reported. Transactions that waited only there are unknown.
    missing: Vec<Address>,
    /// Followers that had sent no report. Those that are not in `missing` have left.
    silent_followers: Vec<Address>,
    lapsed_approvals: Vec<LapsedApproval>,
    /// Whether a genesis or a trusted block verified the sources.
    trusted: bool,
    /// The new chain has nothing of the old chain's blocks after this height.
    known_until: Height,
}

#[derive(Debug, Serialize)]
struct PredecessorReport {
    chain_id: ChainId,
    height: Height,
    root: StateRoot,
}

#[derive(Debug, Serialize)]
struct LapsedApproval {
    /// `None` if a quorum had approved the change, and it was not in force yet.
    validator: Option<Address>,
    change: String,
}

impl RestoreReport {
    pub fn new(recovery: &Recovery, genesis: &Genesis) -> Result<Self> {
        Ok(Self {
            chain_id: Some(genesis.chain_id()),
            state_root: Some(recovery.first_state(genesis)?.root()),
            ..Self::without_genesis(
                recovery,
                genesis.validators.iter().map(|v| v.public_key).collect(),
            )?
        })
    }

    pub fn without_genesis(recovery: &Recovery, public_keys: Vec<PublicKey>) -> Result<Self> {
        let (last, outcomes) = (&recovery.last, &recovery.outcomes);
        let completeness = &recovery.completeness;
        let count = |outcome: &str| outcomes.iter().filter(|w| w.outcome == outcome).count() as u64;
        let carried = count("applied") + count("failed");
        let gaps = completeness.gaps(|nodes| Vec::from_iter(nodes.iter().map(short)).join(", "));
        Ok(Self {
            chain_id: None,
            continues: PredecessorReport {
                chain_id: last.chain_id,
                height: last.height,
                root: last.state_root,
            },
            state_root: None,
            recovered_root: recovery.state.root(),
            snapshot_height: recovery.snapshot_height,
            blocks: last.height.0 - recovery.snapshot_height.0,
            past_blocks: recovery.past_blocks,
            lapsed_approvals: lapsed_approvals(recovery, &public_keys)?,
            public_keys,
            complete: gaps.is_empty(),
            gaps,
            warnings: recovery.warnings.clone(),
            undone: recovery.undone.clone(),
            replaced: Vec::new(),
            carried,
            failed: count("failed"),
            dropped: (outcomes.len() + completeness.unknown.len()) as u64 - carried,
            picture_damaged: recovery.picture_damaged,
            transactions: outcomes.clone(),
            unknown: completeness.unknown.values().cloned().collect(),
            missing: completeness.missing.iter().copied().collect(),
            silent_followers: completeness.silent_followers.iter().copied().collect(),
            trusted: !matches!(recovery.trust, Trust::SelfSigned),
            known_until: last.height,
        })
    }

    pub fn save(&self, dir: &Path) -> Result {
        let text =
            serde_json::to_string_pretty(self).map_err(|e| Error::failed("io", e.to_string()))?;
        write_atomic(&dir.join(REPORT_FILE), (text + "\n").as_bytes()).map_err(store_error)
    }

    /// `dir` has the new chain, unless this was a dry run. `names` lists nodes for people.
    pub fn text(&self, dir: Option<&Path>, names: impl Fn(&[Address]) -> String) -> String {
        let unless_damaged = |text: String| {
            if self.picture_damaged {
                "unknown: the picture is damaged".into()
            } else {
                text
            }
        };
        let mut text = fields(&[
            ("new chain", match (self.chain_id, dir) {
                (Some(id), Some(dir)) => format!("{id} in {}", dir.display()),
                (Some(id), None) => format!("{id}; this was a dry run"),
                (None, _) => "none: this was a dry run".to_owned(),
            }),
            ("continues", self.continues.chain_id.to_string()),
            ("height", grouped(self.continues.height.0)),
            ("state root", self.continues.root.to_string()),
            ("older history", counted(self.past_blocks, "block")),
            ("applied", counted(self.carried - self.failed, "waiting transaction")),
            ("failed", grouped(self.failed)),
            ("dropped", unless_damaged(grouped(self.dropped))),
            ("undone", self.undone.summary()),
            ("complete", if self.complete { "yes" } else { "no" }.into()),
            ("known by id only", grouped(self.unknown.len() as u64)),
            ("missing reports", unless_damaged(names(&self.missing))),
            ("trusted", match self.trusted {
                true => "yes".into(),
                false => "no: the data is consistent; set --genesis or --trust to check which chain it is from".into(),
            }),
        ]);
        text += &match dir {
            Some(_) => failures_text(&self.transactions),
            None => outcomes_text(&self.transactions),
        };
        text += &self.undone.lines();
        for folder in &self.replaced {
            text += &format!("marked as replaced, so its node stays stopped: {folder}\n");
        }
        for LapsedApproval { validator, change } in &self.lapsed_approvals {
            let by = validator.map_or_else(|| "a quorum".into(), |validator| names(&[validator]));
            text += &format!("the approval by {by} lapses: {change}\n");
        }
        for key in &self.public_keys {
            text += &format!(
                "public key of {}: {}\n",
                names(&[key.address()]),
                key.to_bech32()
            );
        }
        text += &format!(
            "\nNothing is known of blocks after height {}, or of transactions that the sources never saw.\n",
            self.known_until.after(self.undone.blocks)
        );
        let uncertified = self
            .transactions
            .iter()
            .filter(|w| w.executed.is_some() && !w.certified)
            .count() as u64;
        if uncertified > 0 {
            text += &format!(
                "No old block had certified {}, so this restore chose the order.\n",
                counted(uncertified, "carried transaction")
            );
        }
        text + &dir
            .map(|dir| format!("This report is in {}.\n", dir.join(REPORT_FILE).display()))
            .unwrap_or_default()
    }
}

/// The approvals that counted on the old chain, and do not with the new validators.
fn lapsed_approvals(recovery: &Recovery, new: &[PublicKey]) -> Result<Vec<LapsedApproval>> {
    let (state, mut lapsed) = (&recovery.state, Vec::new());
    let sets = state.validators();
    let stays = |validator: &Address| new.iter().any(|key| key.address() == *validator);
    let unreadable = |error| invalid_snapshot("an approval", &error);
    let open = state.tree().subtree(&Key::approvals_subtree());
    let open = open.map(|subtree| subtree.view());
    for entry in open.iter().flat_map(|subtree| subtree.iter()) {
        let change = match codec::decode_first(entry.key).map_err(unreadable)? {
            Key::Approvals(Proposal::Validator { public_key, power }) => {
                format!("validator {public_key} with power {power}")
            }
            Key::Approvals(Proposal::Parameters(parameters)) => {
                format!("parameters {}", serde_json::json!(parameters))
            }
            _ => continue,
        };
        let Approvals(all) = codec::decode_first(entry.value).map_err(unreadable)?;
        let counted = all
            .iter()
            .filter(|a| a.last_valid >= state.height() && sets.current.get(&a.validator).is_some());
        let gone = counted.filter(|approval| !stays(&approval.validator));
        lapsed.extend(gone.map(|approval| LapsedApproval {
            validator: Some(approval.validator),
            change: change.clone(),
        }));
    }
    for voter in sets.current.iter().filter(|v| !stays(&v.address)) {
        lapsed.extend(naming_approvals(state, voter.address)?);
    }
    let added = sets
        .after_next
        .iter()
        .filter(|v| sets.current.get(&v.address) != Some(v) && !stays(&v.address));
    let removed = sets
        .current
        .iter()
        .filter(|v| sets.after_next.get(&v.address).is_none() && stays(&v.address));
    for (key, power) in added
        .map(|v| (v.public_key, v.power.0))
        .chain(removed.map(|v| (v.public_key, 0)))
    {
        lapsed.push(LapsedApproval {
            validator: None,
            change: format!("validator {key} with power {power}"),
        });
    }
    // These are signed for the old chain id.
    for approval in recovery.upgrade_approvals.iter() {
        let version = approval
            .approved_protocol()
            .filter(|version| *version > state.protocol_version());
        lapsed.extend(version.map(|v| LapsedApproval {
            validator: Some(approval.sender()),
            change: format!("upgrade to protocol {v}"),
        }));
    }
    Ok(lapsed)
}

/// A validator's approvals of changes that name or replace one.
fn naming_approvals(state: &State, validator: Address) -> Result<Vec<LapsedApproval>> {
    let record = state.record("", &ApprovedChanges::record_key(&validator));
    let ApprovedChanges(all) = ApprovedChanges::of_record(&validator, record.as_ref())
        .map_err(|error| invalid_snapshot("an approval", &error))?;
    let counted = all.into_iter().filter(|(_, last)| *last >= state.height());
    let lapsed = counted.map(|(change, _)| LapsedApproval {
        validator: Some(validator),
        change: format!("validator {}", serde_json::json!(change)),
    });
    Ok(lapsed.collect())
}
