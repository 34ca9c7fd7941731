//! Counts the approvals of a change that names or replaces a validator, and makes the change.
//!
//! Each validator's approvals are in a record of its own, which bounds what it can add to the state.

use super::attempt::{Abort, ApprovedChange, Attempt};
use crate::{
    hash::Address,
    members::NetworkChange,
    outcome::Code,
    state::{
        access::NetworkApprovals,
        entries::{APPROVAL_BLOCKS, OPEN_CHANGES_MAX, Record},
        read::UnreadableEntry,
        reserved::{ApprovedChanges, GivenNames, ReservedRecord, ValidatorNames, as_record},
    },
    units::{Height, Power},
    validator_change::ValidatorChange,
    validators::ValidatorSet,
};

/// One validator's approvals of one kind of change.
pub(super) trait OpenApprovals<C>: ReservedRecord<Name = Address> {
    const OPEN_MAX: usize;

    fn list(&mut self) -> &mut Vec<(C, Height)>;
}

impl OpenApprovals<ValidatorChange> for ApprovedChanges {
    const OPEN_MAX: usize = OPEN_CHANGES_MAX;

    fn list(&mut self) -> &mut Vec<(ValidatorChange, Height)> {
        &mut self.0
    }
}

impl OpenApprovals<NetworkChange> for NetworkApprovals {
    /// One operator may approve all nodes of a consortium before the next one begins.
    const OPEN_MAX: usize = 128;

    fn list(&mut self) -> &mut Vec<(NetworkChange, Height)> {
        &mut self.0
    }
}

impl Attempt<'_, '_> {
    pub(super) fn approve_validator_change(
        &mut self,
        sender: Address,
        change: ValidatorChange,
    ) -> Result<(), Abort> {
        let voters = &self.execution.sets.current;
        voters.get(&sender).ok_or(Code::NotAValidator)?;
        let mut names: GivenNames = self.read_reserved(&())?;
        let set = self.validators_after(&change, &names)?;
        if !self.count_approval::<ApprovedChanges, _>(sender, change.clone())? {
            return Ok(());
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

    /// Records a validator's approval. Returns whether it completes a quorum, and then removes them all.
    pub(super) fn count_approval<R: OpenApprovals<C>, C: PartialEq>(
        &mut self,
        sender: Address,
        change: C,
    ) -> Result<bool, Abort> {
        let (voters, height) = (&self.execution.sets.current, self.execution.height);
        let mut power = voters.get(&sender).ok_or(Code::NotAValidator)?.power.0;
        let mut approvers = Vec::new();
        for voter in voters.iter() {
            let mut approved: R = self.valid_approvals(voter.address)?;
            if approved.list().iter().any(|(other, _)| *other == change) {
                if voter.address == sender {
                    return Err(Code::AlreadyApproved.into());
                }
                power += voter.power.0;
                approvers.push((voter.address, approved));
            }
        }
        if !voters.is_quorum(Power(power)) {
            let mut own: R = self.valid_approvals(sender)?;
            // The oldest lapses, so that abandoned changes never keep a validator from approving.
            if own.list().len() >= R::OPEN_MAX {
                own.list().remove(0);
            }
            own.list().push((change, height.after(APPROVAL_BLOCKS)));
            self.write_reserved(&sender, &own);
            return Ok(false);
        }
        for (approver, mut approved) in approvers {
            approved.list().retain(|(other, _)| *other != change);
            match approved.list().is_empty() {
                true => self.remove::<Record>(&R::record_name(&approver)),
                false => self.write_reserved(&approver, &approved),
            }
        }
        Ok(true)
    }

    fn valid_approvals<R: OpenApprovals<C>, C>(&self, of: Address) -> Result<R, UnreadableEntry> {
        let mut approved: R = self.read_reserved(&of)?;
        let height = self.execution.height;
        approved.list().retain(|(_, last)| *last >= height);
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
        let record = as_record(value, self.account, self.execution.height);
        self.write(&R::record_name(name), &record);
    }
}
