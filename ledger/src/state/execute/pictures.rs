//! Opens a picture at each snapshot height, and adds the reports of nodes to it.

use super::{Execution, Inadmissible};
use crate::{
    hash::Address,
    outcome::Outcome,
    picture::{Pictures, ReportBudget, ReportError, WaitingReport},
    state::{access::AccountKey, entries::Account, read::assert_readable},
    transaction::VerifiedTransaction,
    units::Height,
    validators::ValidatorSet,
};

/// Snapshots that users may request from one regular snapshot to the next. So nobody can keep all nodes busy with snapshots.
const REQUESTED_PER_INTERVAL_MAX: u64 = 10;
/// The longest that a request waits, in blocks, however rare regular snapshots are.
const REQUEST_DELAY_MAX: u64 = 100;

impl Execution<'_> {
    /// Adds a page of a node's report to the newest picture.
    pub(super) fn apply_report(
        &mut self,
        transaction: &VerifiedTransaction,
        report: &WaitingReport,
    ) -> Result<Outcome, Inadmissible> {
        let mut pictures: Pictures = self.read(&())?.ok_or(ReportError::NoPicture)?;
        let (sender, id) = (transaction.sender(), transaction.id());
        if !pictures.newest.has_validator(&sender) && !self.has_account(&sender) {
            return Err(ReportError::NoAccount(sender).into());
        }
        pictures.newest.add(sender, report, id, self.height)?;
        self.write(&(), &pictures);
        self.record(transaction, Outcome::APPLIED);
        Ok(Outcome::APPLIED)
    }

    /// Opens a picture if this is a snapshot height. Returns the last snapshot height.
    pub(super) fn open_picture(&mut self, next_validators: &ValidatorSet) -> Height {
        let interval = self.parameters.snapshot_interval.max(1);
        let mut pictures: Option<Pictures> = assert_readable(self.read(&()));
        let last = self.parent.last_snapshot_height();
        let is_requested = pictures.as_ref().is_some_and(|p| p.is_requested);
        let distance = (interval / REQUESTED_PER_INTERVAL_MAX).clamp(1, REQUEST_DELAY_MAX);
        let is_late_enough = pictures.is_none() || self.height >= last.after(distance);
        // Shortly before a regular snapshot, the request waits for that one.
        let until_regular = interval - self.height.0 % interval;
        let is_taken = (self.requests_snapshot || is_requested)
            && is_late_enough
            && until_regular >= distance
            && self.has_room_for_reports(pictures.as_ref(), next_validators, until_regular);
        if is_taken || self.height.0.is_multiple_of(interval) {
            let closed = pictures.as_ref().map(|before| before.newest.clone());
            let closed = closed.filter(|_| self.rules.pictures_forget_removed);
            let is_expected = |node: &Address| {
                self.has_account(node) && !closed.as_ref().is_some_and(|p| p.has_validator(node))
            };
            let pictures = match pictures {
                Some(before) => before.open_next(self.height, next_validators, is_expected),
                None => Pictures::first(self.height, next_validators),
            };
            self.write(&(), &pictures);
            return self.height;
        }
        if let Some(pictures) = &mut pictures
            && self.requests_snapshot
            && !is_requested
        {
            pictures.is_requested = true;
            self.write(&(), pictures);
        }
        last
    }

    /// Whether a picture that opens now, and the one that it closes, can have the longest reports.
    fn has_room_for_reports(
        &self,
        pictures: Option<&Pictures>,
        validators: &ValidatorSet,
        until_regular: u64,
    ) -> bool {
        let blocks = |validators| ReportBudget::new(&self.parameters, validators).blocks();
        let may_close = pictures.map(|p| &p.newest).is_none_or(|open| {
            open.has_all_reports() || self.height >= open.height.after(blocks(open.validators()))
        });
        !self.rules.requests_leave_room || may_close && until_regular >= blocks(validators.len())
    }

    /// Whether a node with the key of this address can report without being a validator.
    fn has_account(&self, address: &Address) -> bool {
        !matches!(self.read::<Account>(address), Ok(None))
            && !matches!(self.account_key(address), Ok(AccountKey(Some(_))))
    }
}
