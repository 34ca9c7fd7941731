//! Finds the transactions in which other runs have sent rows, in the histories of the markers.

use super::{Bulk, GROUP_ROWS, RowSet, markers::Markers};
use client::{ProofChecker, Result, api::TransactionDetail, get_joined_history};
use ledger::{state::entries::Key, transaction::Operation, units::TimestampMs};

impl Bulk<'_> {
    /// Gives the rows that were already done their ids and heights, where a node still has those. Like
    /// the ids of this run, they are its word. Returns the time of the last such transaction.
    pub fn find_earlier(&mut self) -> Result<Option<TimestampMs>> {
        let (mut markers, mut last) = (None, None);
        for number in 0..self.groups.len() {
            let own = self.groups[number]
                .sent
                .iter()
                .filter(|(.., height)| height.is_some());
            if own.fold(self.groups[number].done, |rest, (rows, ..)| rest & !rows) == 0 {
                continue;
            }
            let markers = match &markers {
                Some(known) => known,
                None => markers.insert(self.payer.ask(&|node| self.find_claim(node))?.markers),
            };
            let mut before = 0;
            for detail in self.history(markers, number)?.iter().rev() {
                let Some((done, count)) = marked(detail) else {
                    continue;
                };
                let rows = done & !std::mem::replace(&mut before, done);
                // Otherwise the transaction before it is pruned, and some of these rows are of that one.
                if rows.count_ones() as usize == count {
                    self.groups[number]
                        .earlier
                        .push((rows, detail.id, detail.height));
                }
                last = last.max(Some(detail.time));
            }
        }
        Ok(last)
    }

    fn history(&self, markers: &Markers, group: usize) -> Result<Vec<TransactionDetail>> {
        let marker = Key::Record {
            space: markers.space.clone(),
            key: markers.key(group).into(),
        };
        let found = self.payer.ask(&|node| {
            let others = self.payer.nodes.clone();
            get_joined_history(
                (&ProofChecker::new(None, node), node),
                others,
                &marker,
                None,
                GROUP_ROWS,
            )
        });
        Ok(found?.page.transactions)
    }
}

/// The rows that are done after a transaction, and how many of them it has.
fn marked(detail: &TransactionDetail) -> Option<(RowSet, usize)> {
    let transaction = detail.content.signed()?.transaction;
    let ([Operation::ActAs { .. }, own @ ..] | own) = transaction.own_operations();
    let [Operation::Put { value, .. }, rows @ ..] = own else {
        return None;
    };
    let done = RowSet::from_str_radix(str::from_utf8(value).ok()?, 16).ok()?;
    Some((done, rows.iter().filter(|one| one.memo().is_none()).count()))
}
