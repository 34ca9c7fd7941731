//! Compares the references of rows with those that the payer has applied.
//!
//! A transaction has at most one reference. So each row with a reference is the very transaction that
//! `tx transfer --reference` makes. The reference takes the place of the marker, and each of the two
//! commands recognises the other's payment as a repeat.
//!
//! A list that was begun without recording them only refuses the rows whose references were applied
//! for the same recipient: two suppliers can both have an invoice 1001.

use super::{
    Bulk, GROUP_ROWS,
    list::{ListRow, ReferenceUse},
    markers::get_account,
    targets::Targets,
};
use client::{Client, Error, ErrorKind, Result, api, paths};
use ledger::{
    codec,
    hash::Address,
    meaning::{Meaning, Reason, has_unrecognized, use_programs},
    reference::{self, AppliedReference},
    state::entries::{Key, Record},
    transaction::Operation,
    units::Height,
};
use std::collections::{BTreeMap, BTreeSet};

/// So many rows are in memory, and share the pages of a lookup.
pub(super) const LOOKUP_ROWS_MAX: usize = 50_000;

/// The open rows whose references belong to other transactions.
#[derive(Default)]
pub(super) struct Collisions {
    /// For each reason, the message about the first row, and the number of rows.
    rows: BTreeMap<CollisionKind, (String, usize)>,
    /// The URLs of the nodes that did not answer a lookup. Asking again would cost each row a timeout.
    silent: BTreeSet<String>,
    /// The message about the first row whose reference is used in any way, and the number of such rows.
    used: Option<(String, usize)>,
}

impl Collisions {
    pub fn warnings(&self) -> impl Iterator<Item = String> {
        self.rows.iter().map(|(kind, (first, count))| {
            format!("{first}; such rows ({count} in all) are {}", kind.effect())
        })
    }

    /// For a new list, whose column `reference` may have something that comes again each month. An
    /// equal payment under it then does not mean that the row is paid.
    pub fn refusal(&self) -> Option<Error> {
        let (first, count) = self.used.as_ref()?;
        let message = format!(
            "{first}, which is not of this list ({count} such rows in all), so nothing was sent"
        );
        let help = "if the column has invoice numbers, give --reference-column reference to pay only the rows with unused ones; \
            if it does not identify a payment, as with an employee's number, give --memo-column reference to pay all rows";
        Some(Error::new(ErrorKind::Refused, Reason::REFERENCE_ERROR_CODE, message).help(help))
    }
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum CollisionKind {
    Refused,
    UnknownRecipient,
    /// No node returned the other transaction. Unlike the other kinds, this can change.
    MissingTransaction,
    OtherRecipient,
    BegunByOldRelease,
}

impl CollisionKind {
    const fn effect(self) -> &'static str {
        match self {
            Self::Refused | Self::UnknownRecipient => "not paid",
            Self::MissingTransaction => {
                "not paid, unless a later run finds out that the recipient differs"
            }
            Self::OtherRecipient => "paid, because the recipient differs",
            Self::BegunByOldRelease => {
                "paid all the same, because an earlier release has begun this list"
            }
        }
    }
}

impl Bulk<'_> {
    /// The operations of a row that is a transaction of its own.
    pub(super) fn with_reference(&self, row: &ListRow) -> Vec<Operation> {
        let reference = row
            .reference
            .as_deref()
            .map(|text| Meaning::Reference(text).operation());
        self.prefix()
            .chain(row.operations().cloned())
            .chain(reference)
            .collect()
    }

    /// Settles all rows whose references are applied.
    pub(super) fn check_references(&mut self, node: &Client) -> Result<Collisions> {
        if self.list.references == ReferenceUse::Absent {
            return Ok(Collisions::default());
        }
        // A check that is repeated with another node must count the same rows again.
        for group in &mut self.groups {
            group.failed.clear();
        }
        let mut collisions = Collisions::default();
        let mut rows = self.list.rows()?.map(|row| Ok(row?.1));
        for first in (0..self.list.len()).step_by(LOOKUP_ROWS_MAX) {
            let part: Vec<ListRow> = rows.by_ref().take(LOOKUP_ROWS_MAX).collect::<Result<_>>()?;
            let payer = get_account(&self.payer.checker.asking(node), &self.payer.account())?;
            self.settle_references(
                node,
                &payer.state_proof,
                (first..).zip(&part),
                &mut collisions,
            )?;
        }
        self.has_missing_transactions = collisions
            .rows
            .contains_key(&CollisionKind::MissingTransaction);
        Ok(collisions)
    }

    /// Marks each row whose reference is applied as done or failed. Rows come with their index.
    pub(super) fn settle_references<'r>(
        &mut self,
        node: &Client,
        state: &api::StateProof,
        rows: impl Iterator<Item = (usize, &'r ListRow)>,
        collisions: &mut Collisions,
    ) -> Result {
        let is_done =
            |index: usize| self.groups[index / GROUP_ROWS].done >> (index % GROUP_ROWS) & 1 == 1;
        let rows = rows.filter(|(index, row)| row.reference.is_some() && !is_done(*index));
        let rows = Vec::from_iter(rows);
        let texts = rows.iter().filter_map(|(_, row)| row.reference.as_deref());
        let found = find_references(node, state, &self.payer.account(), texts)?;
        for ((index, row), found) in rows.into_iter().zip(found) {
            let (Some((applied, height)), Some(text)) = (found, &row.reference) else {
                continue;
            };
            let mut message = format!(
                "the reference {text:?} belongs to transaction {} at height {height}",
                applied.id
            );
            collisions
                .used
                .get_or_insert_with(|| (format!("row {}: {message}", index + 1), 0))
                .1 += 1;
            let is_sent = self.list.references == ReferenceUse::Sent;
            if is_sent
                && applied.operations_hash == reference::operations_hash(&self.with_reference(row))
            {
                self.groups[index / GROUP_ROWS].note_applied(
                    1 << (index % GROUP_ROWS),
                    applied.id,
                    height,
                );
                continue;
            }
            if is_sent {
                message.push_str(", which has another recipient, amount or memo");
            }
            let kind = match self.list.references {
                ReferenceUse::Reported => CollisionKind::BegunByOldRelease,
                ReferenceUse::CheckedByRecipient => {
                    self.compare_recipients(row, &applied, &mut collisions.silent)
                }
                _ => CollisionKind::Refused,
            };
            message.push_str(match kind {
                CollisionKind::UnknownRecipient => ", whose recipient cannot be determined",
                CollisionKind::MissingTransaction => {
                    ", whose recipient cannot be determined because no node returned it"
                }
                _ => "",
            });
            let first = || (format!("row {}: {message}", index + 1), 0);
            collisions.rows.entry(kind).or_insert_with(first).1 += 1;
            if matches!(
                kind,
                CollisionKind::Refused
                    | CollisionKind::UnknownRecipient
                    | CollisionKind::MissingTransaction
            ) {
                self.fail_row(index, Reason::REFERENCE_ERROR_CODE, &message);
            }
        }
        Ok(())
    }

    /// The id of the applied transaction is proven, so no node can lie about its recipients.
    fn compare_recipients(
        &self,
        row: &ListRow,
        applied: &AppliedReference,
        silent: &mut BTreeSet<String>,
    ) -> CollisionKind {
        if applied.operations_hash == reference::operations_hash(&self.with_reference(row)) {
            return CollisionKind::Refused;
        }
        let found = self.payer.nodes.in_order().find_map(|node| {
            if silent.contains(node.url()) {
                return None;
            }
            let answer = node.get::<api::TransactionAnswer>(&paths::transaction(&applied.id));
            if answer
                .as_ref()
                .is_err_and(|error| error.kind == ErrorKind::Unreachable)
            {
                silent.insert(node.url().to_owned());
            }
            let content = answer.ok()?.content?;
            content.signed().filter(|_| content.belongs_to(&applied.id))
        });
        let recipient = |operation: &Operation| operation.meaning().payment().map(|(to, _)| to);
        match found.map(|signed| signed.transaction.operations) {
            Some(all)
                if all
                    .iter()
                    .any(|one| recipient(one) == recipient(&row.operation)) =>
            {
                CollisionKind::Refused
            }
            // Such operations may have passed the money on.
            Some(all) if use_programs(&all) || has_unrecognized(&all) => {
                CollisionKind::UnknownRecipient
            }
            Some(_) => CollisionKind::OtherRecipient,
            None => CollisionKind::MissingTransaction,
        }
    }

    /// Whether a row has failed because no node returned the transaction with its reference. A later
    /// run may pay that row.
    pub const fn has_missing_transactions(&self) -> bool {
        self.has_missing_transactions
    }

    /// Whether a row has failed because another transaction has its reference.
    pub fn has_used_references(&self) -> bool {
        let mut failed = self.groups.iter().flat_map(|group| &group.failed);
        failed.any(|(_, code)| code == Reason::REFERENCE_ERROR_CODE)
    }
}

/// For each text, the transaction that has applied it in this state, and its height.
pub(super) fn find_references<'t>(
    node: &Client,
    state: &api::StateProof,
    account: &Address,
    texts: impl Iterator<Item = &'t str>,
) -> Result<Vec<Option<(AppliedReference, Height)>>> {
    let places = Vec::from_iter(texts.map(|text| {
        let (space, key) = (
            reference::SPACE.into(),
            reference::record_key(account, text).into(),
        );
        Key::Record { space, key }.place()
    }));
    let mut targets = Targets::below(Key::space_subtree(reference::SPACE), 8);
    targets.digits = places
        .iter()
        .map(|place| targets.digits_of(place))
        .collect();
    targets.digits.sort_unstable();
    let mut records = BTreeMap::new();
    targets.find(node, state, &mut |place, value| {
        records.insert(*place, decode(value));
    })?;
    let undecoded = || {
        Error::failed(
            "bad_answer",
            format!("{}: a reference cannot be decoded", node.name()),
        )
    };
    places
        .iter()
        .map(|place| {
            records
                .get(place)
                .map(|found| found.ok_or_else(undecoded))
                .transpose()
        })
        .collect()
}

fn decode(entry: &[u8]) -> Option<(AppliedReference, Height)> {
    let record: Record = codec::decode(entry, entry.len()).ok()?;
    let applied = codec::decode(&record.value, record.value.len()).ok()?;
    Some((applied, record.written_at))
}
