//! Finds the transactions in which other runs have sent rows, in the histories of the markers.

use super::{Bulk, Group, RowSet, markers::Markers};
use client::{Client, Result, api::TransactionDetail, first_valid_answer, get_joined_history};
use ledger::{
    state::{Code, entries::Key},
    transaction::Operation,
    units::TimestampMs,
};
use std::collections::BTreeMap;

/// The most transactions on a page of a history. A group has fewer.
const PAGE_TRANSACTIONS: usize = 100;

impl Bulk<'_> {
    /// Gives the rows that were already done their ids and heights, where a node still has those.
    /// Returns the time of the last such transaction.
    pub fn find_earlier(&mut self) -> Result<Option<TimestampMs>> {
        if !self.groups.iter().any(lacks_ids) {
            return Ok(None);
        }
        let markers = self.payer.ask(&|node| self.find_claim(node))?.markers;
        let mut last = None;
        for number in (0..self.groups.len()).rev() {
            if !lacks_ids(&self.groups[number]) {
                continue;
            }
            let (space, key) = (markers.space.clone(), markers.key(number).into());
            let mut found = self.history(&Key::Record { space, key }, None)?;
            // A node reads a whole block for each request, and that has the groups before, too.
            if let Some(first) = found.last().filter(|_| number > 0) {
                let before = format!("{}-{}", first.height, first.index);
                found.extend(self.history(&Key::Space(markers.space.clone()), Some(&before))?);
            }
            last = last.max(self.note_earlier(&markers, &found));
        }
        Ok(last)
    }

    /// `found` has the newest transaction first, and can have some of other lists.
    fn note_earlier(
        &mut self,
        markers: &Markers,
        found: &[TransactionDetail],
    ) -> Option<TimestampMs> {
        let (mut before, mut last) = (BTreeMap::new(), None);
        for detail in found.iter().rev() {
            let Some((number, done, count)) = marked(markers, detail) else {
                continue;
            };
            let rows = done & !before.insert(number, done).unwrap_or(0);
            // Otherwise the transaction before it is missing, and some of these rows are of that one.
            if rows.count_ones() as usize == count
                && let Some(group) = self.groups.get_mut(number)
            {
                group.note_applied(rows, detail.id, detail.height);
            }
            last = Some(detail.time);
        }
        last
    }

    fn history(&self, subject: &Key, before: Option<&str>) -> Result<Vec<TransactionDetail>> {
        let ask = |node: &Client| {
            let checker = self.payer.checker.asking(node).allow_incomplete(true);
            let others = self.payer.nodes.all().to_vec();
            get_joined_history((&checker, node), others, subject, before, PAGE_TRANSACTIONS)
        };
        // The rows are done, so a node that cannot answer now is not worth a wait.
        let found = first_valid_answer(self.payer.nodes.in_order(), ask);
        Ok(found?.page.transactions)
    }
}

fn lacks_ids(group: &Group) -> bool {
    let own = group
        .sent
        .iter()
        .filter_map(|sent| sent.height.map(|_| &sent.rows));
    let known = own.chain(group.earlier.iter().map(|(rows, ..)| rows));
    known.fold(group.done, |rest, rows| rest & !rows) != 0
}

/// The group of a transaction of this list, the rows that are done after it, and how many of them it has.
fn marked(markers: &Markers, detail: &TransactionDetail) -> Option<(usize, RowSet, usize)> {
    if detail.outcome != Code::Applied {
        return None;
    }
    let transaction = detail.content.signed()?.transaction;
    let ([Operation::ActAs { .. }, own @ ..] | own) = transaction.own_operations();
    let [Operation::Put { key, value, .. }, rows @ ..] = own else {
        return None;
    };
    let group = str::from_utf8(key).ok()?.split('/').nth(1)?.parse().ok()?;
    let done = RowSet::from_str_radix(str::from_utf8(value).ok()?, 16).ok()?;
    let count = rows.iter().filter(|one| one.memo().is_none()).count();
    (markers.key(group).as_bytes() == key).then_some((group, done, count))
}
