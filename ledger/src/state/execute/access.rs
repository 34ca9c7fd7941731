//! Changes who may do what: the members of the network, an account's key, and owners.

use super::{
    Execution, Inadmissible,
    attempt::{Abort, Attempt},
};
use crate::{
    hash::Address,
    keys::PublicKey,
    members::{Members, NetworkChange},
    outcome::{Code, Outcome},
    program::Program,
    state::{
        access::{AccountKey, NetworkApprovals, check_key},
        entries::{Account, Key, Record, Space},
        read::UnreadableEntry,
        reserved::ReservedRecord,
        tree::Place,
    },
    transaction::VerifiedTransaction,
};

impl Execution<'_> {
    /// Checks that the key which has signed is that of the transaction's account.
    pub(super) fn check_key(&self, transaction: &VerifiedTransaction) -> Result<(), Inadmissible> {
        let key = self.account_key(&transaction.sender())?;
        Ok(check_key(transaction, key)?)
    }

    pub(super) fn account_key(&self, account: &Address) -> Result<AccountKey, UnreadableEntry> {
        let read = || self.read::<Record>(&AccountKey::record_name(account));
        let record = match self.rules.controls_access {
            true if self.may_have_replaced_keys => read()?,
            true if self.replaces_keys.get() => self.uncounted(read)?,
            _ => None,
        };
        AccountKey::of_record(account, record.as_ref())
    }
}

impl Attempt<'_, '_> {
    pub(super) fn approve_network_change(&mut self, change: NetworkChange) -> Result<(), Abort> {
        let voters = &self.execution.sets.current;
        voters.get(&self.account).ok_or(Code::NotAValidator)?;
        let before: Members = self.read_reserved(&())?;
        // A late approval of a change that has been made would otherwise stay open.
        let after = before.after(change).ok_or(Code::UnsoundChange)?;
        if self.count_approval::<NetworkApprovals, _>(self.account, change)? {
            self.write_reserved(&(), &after);
        }
        Ok(())
    }

    /// The record costs no deposit: an account has at most one, and has paid for itself.
    pub(super) fn replace_key(&mut self, key: PublicKey) -> Result<(), Abort> {
        let (account, sets) = (self.account, &self.execution.sets);
        let sets = [&sets.current, &sets.next, self.latest_validators()];
        let is_validator = sets.iter().any(|set| set.get(&account).is_some());
        if is_validator || !key.can_be_owned() {
            return Err(Code::UnsoundChange.into());
        }
        self.execution.replaces_keys.set(true);
        match key.address() == account {
            true => self.remove::<Record>(&AccountKey::record_name(&account)),
            false => self.write_reserved(&account, &AccountKey(Some(key))),
        }
        Ok(())
    }

    /// The space and its records then count as entries of the new owner.
    pub(super) fn set_space_owner(&mut self, name: &str, owner: Address) -> Result<(), Abort> {
        let space: Space = self.read(name)?.ok_or(Code::SpaceNotFound)?;
        if space.owner != self.account {
            return Err(Code::NotTheOwner.into());
        }
        self.open_account(self.account, owner)?;
        let entries = self.records_in(name).saturating_add(1);
        let mut old: Account = self.read(&space.owner)?.unwrap_or_default();
        old.entries = old.entries.saturating_sub(entries);
        self.write(&space.owner, &old);
        let mut new: Account = self.read(&owner)?.unwrap_or_default();
        new.entries = new.entries.saturating_add(entries);
        if new.entries > self.execution.parent.parameters().entries_per_account_max {
            let (code, found) = (Code::TooManyEntries, new.entries);
            return Err(Outcome { code, found }.into());
        }
        self.write(&owner, &new);
        self.write(name, &Space { owner, ..space });
        Ok(())
    }

    pub(super) fn set_program_owner(&mut self, name: &str, owner: Address) -> Result<(), Abort> {
        let program = self.program(name)?.ok_or(Code::SpaceNotFound)?;
        if program.owner != Some(self.account) {
            return Err(Code::NotTheOwner.into());
        }
        self.open_account(self.account, owner)?;
        let owner = Some(owner);
        self.write_program(name, &Program { owner, ..program })
    }

    /// Notes that a space has one record more or less.
    pub(super) fn count_record(&mut self, space: &str, added: i64) {
        self.records_added.push((place_of(space), added));
    }

    fn records_in(&self, space: &str) -> u64 {
        let (tree, place) = (self.execution.parent.tree(), place_of(space));
        let prefix = Key::space_subtree(space);
        // A small space shares its piece with others, so finding its size reads that piece.
        self.execution.read_parent(prefix.bits(), |_| ());
        let before = tree.subtree(&prefix);
        let in_block = self.execution.records_added.get(&place);
        let own = self.records_added.iter().filter(|(of, _)| *of == place);
        let added = own.map(|(_, added)| added).chain(in_block).sum();
        let before = before.map_or(0, |records| records.totals().entries);
        before.saturating_add_signed(added)
    }
}

fn place_of(space: &str) -> Place {
    Key::Space(space.into()).place()
}
