//! Counts the approvals of a change that names or replaces a validator, and makes the change.
//!
//! Each validator's approvals are in a record of its own, which bounds what it can add to the state.

use super::attempt::{Abort, ApprovedChange, Attempt};
use crate::{
    codec,
    hash::Address,
    outcome::Code,
    state::{
        entries::{APPROVAL_BLOCKS, OPEN_CHANGES_MAX, Record},
        read::UnreadableEntry,
        reserved::{ApprovedChanges, GivenNames, ReservedRecord, ValidatorNames},
    },
    units::{Amount, Power, Version},
    validator_change::ValidatorChange,
    validators::ValidatorSet,
};

impl Attempt<'_, '_> {
    pub(super) fn approve_validator_change(
        &mut self,
        sender: Address,
        change: ValidatorChange,
    ) -> Result<(), Abort> {
        let (voters, height) = (&self.execution.sets.current, self.execution.height);
        let mut power = voters.get(&sender).ok_or(Code::NotAValidator)?.power.0;
        let mut names: GivenNames = self.read_reserved(&())?;
        let set = self.validators_after(&change, &names)?;
        let mut approvers = Vec::new();
        for voter in voters.iter() {
            let approved = self.valid_approvals(voter.address)?;
            if approved.0.iter().any(|(other, _)| *other == change) {
                if voter.address == sender {
                    return Err(Code::AlreadyApproved.into());
                }
                power += voter.power.0;
                approvers.push((voter.address, approved));
            }
        }
        if !voters.is_quorum(Power(power)) {
            let mut own = self.valid_approvals(sender)?;
            // The oldest lapses, so that abandoned changes never keep a validator from approving.
            if own.0.len() >= OPEN_CHANGES_MAX {
                own.0.remove(0);
            }
            own.0.push((change, height.after(APPROVAL_BLOCKS)));
            self.write_reserved(&sender, &own);
            return Ok(());
        }
        for (approver, mut approved) in approvers {
            approved.0.retain(|(other, _)| *other != change);
            match approved.0.is_empty() {
                true => self.remove::<Record>(&ApprovedChanges::record_name(&approver)),
                false => self.write_reserved(&approver, &approved),
            }
        }
        let address = change.public_key.address();
        if let Some(name) = change.name {
            names.give(address, name, &set);
            self.write_reserved(&(), &names);
        }
        self.open_validator_account(address)?;
        self.proposals.push(ApprovedChange::Validators(set));
        Ok(())
    }

    /// Refuses a change that has been made, too. A late approval would otherwise stay open.
    fn validators_after(
        &self,
        change: &ValidatorChange,
        given: &GivenNames,
    ) -> Result<ValidatorSet, Code> {
        let before = self.latest_validators();
        let after = change.apply(before).map_err(|_| Code::UnsoundChange)?;
        let names = ValidatorNames::default().with(given, before);
        let name = change.name.as_deref();
        let is_sound = match name.and_then(|name| names.holder(name, before)) {
            None => true,
            Some(holder) if holder == change.public_key.address() => after != *before,
            Some(holder) => after.get(&holder).is_none(),
        };
        is_sound.then_some(after).ok_or(Code::UnsoundChange)
    }

    fn valid_approvals(&self, validator: Address) -> Result<ApprovedChanges, UnreadableEntry> {
        let mut approved: ApprovedChanges = self.read_reserved(&validator)?;
        let height = self.execution.height;
        approved.0.retain(|(_, last_valid)| *last_valid >= height);
        Ok(approved)
    }

    pub(super) fn read_reserved<R: ReservedRecord>(
        &self,
        name: &R::Name,
    ) -> Result<R, UnreadableEntry> {
        let record: Option<Record> = self.read(&R::record_name(name))?;
        R::of_record(name, record.as_ref())
    }

    pub(super) fn write_reserved<R: ReservedRecord>(&mut self, name: &R::Name, value: &R) {
        let record = Record {
            value: codec::encode(value),
            version: Version(1),
            writer: self.account,
            written_at: self.execution.height,
            deposit: Amount(0),
        };
        self.write(&R::record_name(name), &record);
    }
}
