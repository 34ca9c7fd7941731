//! Decides what became of a list's transactions, from verified blocks and proven states only.
//!
//! A transaction has applied or failed if a verified block lists it so. It will never apply if a
//! proven state has used its nonce or passed its last height, and still has one of its rows open.
//! Until then its rows are `unknown`, whatever a node says.

use super::{
    Bulk, GROUP_ROWS, batch::row_bytes, list::ListRow, markers::Markers, references::Collisions,
};
use crate::rows::RowPlace;
use client::{Client, Result, api, paths};
use ledger::{
    hash::TxId,
    state::Code,
    units::{Height, Version},
};
use std::collections::BTreeMap;

/// A group with its rows.
pub(super) struct OpenGroup {
    pub number: usize,
    pub rows: Vec<ListRow>,
    pub bytes: u64,
}

impl OpenGroup {
    /// Takes the next group from the rows of a list.
    pub fn next(
        number: usize,
        rows: &mut impl Iterator<Item = Result<(RowPlace, ListRow)>>,
    ) -> Result<Self> {
        let rows: Vec<ListRow> = rows
            .take(GROUP_ROWS)
            .map(|row| Ok(row?.1))
            .collect::<Result<_>>()?;
        Ok(Self {
            number,
            bytes: rows.iter().map(row_bytes).sum(),
            rows,
        })
    }
}

impl Bulk<'_> {
    /// The outcomes of all transactions in a verified block.
    pub(super) fn outcomes_at(
        &self,
        node: &Client,
        height: Height,
    ) -> Result<BTreeMap<TxId, Code>> {
        let checker = self.payer.checker.asking(node);
        let block: api::Block = node.get(&paths::block(&height))?;
        let is_verified = checker.verify_block(&block, &height.to_string())?;
        match block.outcomes {
            Some(outcomes) if is_verified && block.height == height => {
                Ok(block.transactions.into_iter().zip(outcomes).collect())
            }
            _ => Err(checker.invalid_answer("it does not prove the outcomes of its block")),
        }
    }

    /// Settles the rows whose references the signer's state has. If only this run has used nonces
    /// since the list was checked, that can only concern its own undecided transactions.
    pub(super) fn read_references(
        &mut self,
        node: &Client,
        signer: &api::Account,
        groups: &[&OpenGroup],
    ) -> Result {
        if self.list.referenced == 0 {
            return Ok(());
        }
        let may_differ = |group: &&&OpenGroup| {
            self.own_nonce.is_none() || self.groups[group.number].is_undecided()
        };
        let groups = Vec::from_iter(groups.iter().filter(may_differ));
        let rows = groups
            .iter()
            .flat_map(|group| (group.number * GROUP_ROWS..).zip(&group.rows));
        self.settle_references(node, &signer.state_proof, rows, &mut Collisions::default())
    }

    /// After [`Self::read_references`]: reads a group's marker, and decides what the signer's state
    /// can decide. Returns the marker's version, or 0 if no row needs it. `is_careful` says that
    /// the balance in that state may fail rows.
    pub(super) fn read_group(
        &mut self,
        node: &Client,
        (markers, signer): (&Markers, &api::Account),
        open: &OpenGroup,
        is_careful: bool,
    ) -> Result<Version> {
        let (number, height) = (open.number, signer.state_proof.height);
        let referenced = self.list.referenced_in(&open.rows);
        let group = &mut self.groups[number];
        let mut version = Version(0);
        if referenced.count_ones() as usize != open.rows.len() {
            let checker = self.payer.checker.asking(node);
            let done;
            // A used nonce or a low balance shows nothing beside the marker of another state.
            (done, version) = if is_careful || group.is_undecided() {
                markers.read(&checker.at_height(height), number, Some(height))?
            } else {
                markers.read(&checker, number, None)?
            };
            group.done |= done;
            // This node has not seen a transaction that another one has committed.
            if group.done & !referenced != done {
                return Err(node.behind(height, height.next()));
            }
        }
        let done = group.done;
        group.sent.retain(|sent| {
            let is_spent = sent.nonce < signer.account.nonce || sent.last_valid <= height;
            sent.rows & !done == 0 || !is_spent
        });
        self.find_own_rows(node, number);
        Ok(version)
    }

    /// Looks for the blocks of this run's transactions whose rows are done. Without one, another run
    /// is taken to have done them.
    fn find_own_rows(&mut self, node: &Client, number: usize) {
        for sent in self.groups[number].sent.clone() {
            let group = &self.groups[number];
            let is_of_other_run = group.earlier.iter().any(|(rows, ..)| rows & sent.rows != 0);
            if sent.height.is_some() || sent.rows & !group.done != 0 || is_of_other_run {
                continue;
            }
            let answer = node
                .get::<api::TransactionAnswer>(&format!("{}?wait=0", paths::transaction(&sent.id)));
            if let Some(height) = answer.ok().and_then(|answer| answer.height)
                && let Ok(outcomes) = self.outcomes_at(node, height)
                && outcomes.get(&sent.id) == Some(&Code::Applied)
            {
                self.groups[number].note_applied(sent.rows, sent.id, height);
            }
        }
    }
}
