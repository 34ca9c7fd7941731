//! Refuses a list of payments that its payer has begun under another label.
//!
//! The markers of all lists are read with range proofs, so no node can hide one, and the folder
//! does not matter. Two lists have the same rows if their recipients and amounts are equal, in any
//! order. Only the newest such list counts: whoever began it has already decided about the older ones.
//!
//! The check is repeated once the label is claimed, against the lists that were claimed before it.
//! So of two runs that start at the same time, only one pays.

use super::{
    Bulk, RowSet,
    markers::{Claim, ListMarker, get_account},
    references::{LOOKUP_ROWS_MAX, find_references},
};
use client::{Client, Error, ErrorKind, Result, api, bulk::for_each_entry, light_block_or_later};
use ledger::{
    block::CertifiedHeader,
    codec,
    state::entries::{Key, Record},
    units::Height,
};
use serde_json::json;
use std::collections::BTreeMap;

/// The code of the refusal.
pub const SAME_ROWS_CODE: &str = "already_sent";
const DAY_MS: u64 = 24 * 60 * 60 * 1000;

/// A list with the same recipients and amounts.
struct EarlierList {
    begun_at: Height,
    label: String,
    sends_references: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Likeness {
    Same,
    /// As with the rent for two months. Or a memo was corrected after an interruption.
    OtherTexts,
}

fn contradict<T: PartialEq>(first: &BTreeMap<String, T>, second: &BTreeMap<String, T>) -> bool {
    first
        .iter()
        .any(|(name, own)| second.get(name).is_some_and(|other| other != own))
}

impl Bulk<'_> {
    /// # Errors
    /// [`SAME_ROWS_CODE`] if such a list is unfinished, or has paid a row within the last day.
    pub(super) fn refuse_same_rows(&self, node: &Client, claim: &Claim) -> Result {
        let has_paid = claim.begun_at.is_some() && self.groups.iter().any(|group| group.done != 0);
        if self.consent.again || has_paid || self.list.fingerprint.is_none() {
            return Ok(());
        }
        let checker = self.payer.checker.asking(node);
        let state = &get_account(&checker, &self.payer.account())?.state_proof;
        if let Some(begun_at) = claim.begun_at.filter(|begun_at| state.height < *begun_at) {
            return Err(node.behind(state.height, begun_at));
        }
        for (likeness, earlier) in self.earlier_lists(node, state, claim)? {
            let (done, last_height) = self.progress_of(node, state, claim, &earlier)?;
            let (label, rows) = (&earlier.label, self.list.len());
            let (when, help) = if done < rows {
                let help =
                    format!("to finish that list, give --label {label:?} and its file and options");
                (
                    format!("which is unfinished: {done} of {rows} rows are known to be paid"),
                    help,
                )
            } else if likeness == Likeness::Same && !self.is_a_day_old(node, state, last_height)? {
                let help = format!("--label {label:?} shows the results of that list");
                (
                    "which may have paid them within the last day".to_owned(),
                    help,
                )
            } else {
                continue;
            };
            let message = format!("these payments are those of the list {label}, {when}");
            let first =
                json!({"label": label, "height": earlier.begun_at, "rows": rows, "done": done});
            return Err(Error::new(ErrorKind::Refused, SAME_ROWS_CODE, message)
                .help(format!(
                    "{help}; to pay all rows a second time, give --again"
                ))
                .with_details(&json!({"first": first})));
        }
        Ok(())
    }

    /// The newest list of each likeness that was claimed before this one.
    fn earlier_lists(
        &self,
        node: &Client,
        state: &api::StateProof,
        claim: &Claim,
    ) -> Result<BTreeMap<Likeness, EarlierList>> {
        let own_label = self.label.to_string();
        let own = (
            claim.begun_at.unwrap_or(Height(u64::MAX)),
            own_label.as_str(),
        );
        let mut newest = BTreeMap::<Likeness, EarlierList>::new();
        self.for_each_marker(node, state, claim, &mut |key, record| {
            let Some(label) = key.strip_prefix("list/") else {
                return;
            };
            if label != own_label
                && (record.written_at, label) < own
                && let Ok(marker) = serde_json::from_slice::<ListMarker>(&record.value)
                && let Some(likeness) = self.likeness(&marker)
                && newest
                    .get(&likeness)
                    .is_none_or(|other| other.begun_at < record.written_at)
            {
                let list = EarlierList {
                    begun_at: record.written_at,
                    label: label.to_owned(),
                    sends_references: marker.sends_references(),
                };
                newest.insert(likeness, list);
            }
        })?;
        Ok(newest)
    }

    /// `None` if that list cannot make this one pay a row twice.
    fn likeness(&self, marker: &ListMarker) -> Option<Likeness> {
        let own = self.list.fingerprint.as_ref()?;
        let (has_payments, has_other_texts) = match &marker.fingerprint {
            Some(other) => (
                other.payments == own.payments,
                contradict(&other.columns, &own.columns),
            ),
            None => {
                let readings = marker.reading.as_ref().zip(self.list.reading.as_ref());
                (
                    marker.hash == own.in_order || marker.hash == self.list.hash,
                    readings.is_some_and(|(other, own)| contradict(&other.columns, &own.columns)),
                )
            }
        };
        // The references themselves then show which rows are paid.
        let is_decided_by_references = marker.sends_references()
            && (has_other_texts || self.list.has_named_references && marker.hash == self.list.hash);
        if marker.rows != self.list.len() || !has_payments || is_decided_by_references {
            return None;
        }
        Some(if has_other_texts {
            Likeness::OtherTexts
        } else {
            Likeness::Same
        })
    }

    /// How many rows of a list are known to be paid, and the height at which it last did something.
    fn progress_of(
        &self,
        node: &Client,
        state: &api::StateProof,
        claim: &Claim,
        list: &EarlierList,
    ) -> Result<(usize, Height)> {
        let (mut done, mut last) = (0, list.begun_at);
        self.for_each_marker(node, state, claim, &mut |key, record| {
            let group = key
                .strip_prefix("rows/")
                .and_then(|rest| rest.split_once('/'));
            if group.is_some_and(|(_, label)| label == list.label)
                && let Ok(digits) = str::from_utf8(&record.value)
                && let Ok(rows) = RowSet::from_str_radix(digits, 16)
            {
                done += rows.count_ones() as usize;
                last = last.max(record.written_at);
            }
        })?;
        if !list.sends_references {
            return Ok((done, last));
        }
        let mut rows = self.list.rows()?;
        for _ in (0..self.list.len()).step_by(LOOKUP_ROWS_MAX) {
            let part: Vec<_> = rows.by_ref().take(LOOKUP_ROWS_MAX).collect::<Result<_>>()?;
            let texts = part.iter().filter_map(|(_, row)| row.reference.as_deref());
            for (_, height) in find_references(node, state, &self.payer.account(), texts)?
                .into_iter()
                .flatten()
            {
                done += 1;
                last = last.max(height);
            }
        }
        Ok((done, last))
    }

    fn for_each_marker(
        &self,
        node: &Client,
        state: &api::StateProof,
        claim: &Claim,
        on_marker: &mut dyn FnMut(&str, &Record),
    ) -> Result {
        let checker = self.payer.checker.asking(node);
        let markers = Key::space_subtree(&claim.markers.space).into();
        for_each_entry(&checker, node, state, markers, &mut |key, value| {
            if let Key::Record { key, .. } = key
                && let Ok(key) = str::from_utf8(&key)
                && let Ok(record) = codec::decode(value, value.len())
            {
                on_marker(key, &record);
            }
            Ok(())
        })
    }

    /// Whether certified headers show that a day has passed since this height. A later header serves
    /// for one that is pruned. This machine's clock is not asked, since a wrong one would pay twice.
    fn is_a_day_old(&self, node: &Client, state: &api::StateProof, height: Height) -> Result<bool> {
        let Some(now) = state.header.as_ref().map(|header| header.time) else {
            return Ok(false);
        };
        let block = match light_block_or_later(node, height) {
            Err(error) if matches!(&*error.code, "pruned" | "not_found") => return Ok(false),
            block => block?,
        };
        let (header, certificate) = (block.header, block.certificate);
        let is_old = header.height >= height && now.0.saturating_sub(header.time.0) >= DAY_MS;
        let certified = CertifiedHeader {
            header,
            certificate,
        };
        let checker = self.payer.checker.asking(node);
        Ok(is_old && checker.verify_certified(certified).unwrap_or(false))
    }
}
