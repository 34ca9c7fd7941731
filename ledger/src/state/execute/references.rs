//! Applies a reference once, and sets the unit once.

use super::{
    attempt::{Abort, Attempt},
    validator_change::OpenApprovals,
};
use crate::{
    codec,
    currency::Unit,
    meaning::Reason,
    outcome::Code,
    reference::{self, AppliedReference},
    state::{entries::Record, reserved::ApprovedUnits},
    transaction::VerifiedTransaction,
    units::{Amount, Height, Version},
};

impl OpenApprovals<Unit> for ApprovedUnits {
    const OPEN_MAX: usize = 1;

    fn list(&mut self) -> &mut Vec<(Unit, Height)> {
        &mut self.0
    }
}

impl Attempt<'_, '_> {
    /// Comes before all operations, so that a repeat fails for its reference and for nothing else.
    /// The reference's own operation takes the deposit.
    pub(super) fn use_reference(&mut self, transaction: &VerifiedTransaction) -> Result<(), Abort> {
        let operations = &transaction.operations;
        let Some(text) = reference::text_in(operations) else {
            return Ok(());
        };
        let writer = reference::account_in(self.sender, operations);
        let name = (
            reference::SPACE.into(),
            reference::record_key(&writer, text).into(),
        );
        if self.read::<Record>(&name)?.is_some() {
            return Err(Reason::ReferenceUsed.code().into());
        }
        let record = self.lasting_record(codec::encode(&AppliedReference::of(
            transaction.id(),
            operations,
        )));
        let deposit = self.entry_deposit();
        self.write(
            &name,
            &Record {
                writer,
                deposit,
                ..record
            },
        );
        Ok(())
    }

    pub(super) fn approve_unit(&mut self, unit: Unit) -> Result<(), Abort> {
        let voters = &self.execution.sets.current;
        voters.get(&self.account).ok_or(Code::NotAValidator)?;
        let name = (reference::SPACE.into(), reference::UNIT_KEY.into());
        if self.read::<Record>(&name)?.is_some() {
            return Err(Code::UnsoundChange.into());
        }
        let json = serde_json::to_vec(&unit).map_err(|_| Code::UnsoundChange)?;
        if self.count_approval::<ApprovedUnits, _>(self.account, unit)? {
            self.write(&name, &self.lasting_record(json));
        }
        Ok(())
    }

    const fn lasting_record(&self, value: Vec<u8>) -> Record {
        Record {
            value,
            version: Version(1),
            writer: self.account,
            written_at: self.execution.height,
            deposit: Amount(0),
        }
    }
}
