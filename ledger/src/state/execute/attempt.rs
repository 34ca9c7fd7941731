//! Applies the operations of one transaction on top of the block's changes so far. The changes are kept only if no operation
//! fails.

use super::{Execution, Overlay, program_use::ProgramRun};
use crate::{
    codec::{self, ShortBytes},
    fees::Fees,
    genesis::Parameters,
    hash::Address,
    meaning::Meaning,
    movement::{Movement, MovementKind, Shortfall},
    outcome::{Code, Outcome},
    program::receipt::ProgramError,
    state::entries::{
        APPROVAL_BLOCKS, Account, Approval, Approvals, Entry, Impersonator, Key, OPEN_CHANGES_MAX,
        OpenChanges, Record, Space,
    },
    state::long::LongTransaction,
    state::read::UnreadableEntry,
    state::tree::Place,
    transaction::{Operation, Proposal},
    units::{Amount, Power, Version},
    validators::ValidatorSet,
};

/// The changes by the operations of one transaction, not yet part of the block.
pub(super) struct Attempt<'e, 'a> {
    pub execution: &'e Execution<'a>,
    /// The account that signed the transaction.
    pub sender: Address,
    /// The account that the next operation belongs to: the sender, unless it acts as another account.
    pub account: Address,
    pub changed: Overlay,
    pub proposals: Vec<ApprovedChange>,
    /// The place of a space, for each record that it has gained or lost.
    pub records_added: Vec<(Place, i64)>,
    pub requests_snapshot: bool,
    pub run: ProgramRun,
    /// The transaction as its earlier steps have left it. `None` if nothing but fuel limits its reads.
    pub step: Option<LongTransaction>,
    /// What the sender has paid before the first operation.
    pub prepaid: Amount,
    pub movements: Vec<Movement>,
    /// Why the last operation has failed, if a balance was too low.
    pub shortfall: Option<Shortfall>,
}

/// A proposed change that has enough approvals.
pub(super) enum ApprovedChange {
    Validators(ValidatorSet),
    Parameters(Parameters),
    Fees(Fees),
}

/// Why an attempt ends early.
pub(super) enum Abort {
    /// An operation has failed, in the same way on every node.
    Failed(Outcome),
    /// So has an operation on a program.
    Program(ProgramError),
    Unreadable(UnreadableEntry),
    /// It has read all that its step or its block allows.
    StepEnded,
}

impl<T: Into<Outcome>> From<T> for Abort {
    fn from(outcome: T) -> Self {
        Self::Failed(outcome.into())
    }
}

impl From<UnreadableEntry> for Abort {
    fn from(entry: UnreadableEntry) -> Self {
        Self::Unreadable(entry)
    }
}

impl From<ProgramError> for Abort {
    fn from(error: ProgramError) -> Self {
        Self::Program(error)
    }
}

impl<'e, 'a> Attempt<'e, 'a> {
    pub fn new(execution: &'e Execution<'a>, sender: Address) -> Self {
        Self {
            execution,
            sender,
            account: sender,
            changed: Overlay::default(),
            proposals: vec![],
            records_added: vec![],
            requests_snapshot: false,
            run: ProgramRun::default(),
            step: None,
            prepaid: Amount(0),
            movements: vec![],
            shortfall: None,
        }
    }

    pub fn read<E: Entry>(&self, name: &E::Name) -> Result<Option<E>, UnreadableEntry> {
        let key = self.execution.locate(&E::key(name));
        let changed = self.changed.read(&key);
        changed.unwrap_or_else(|| self.execution.read_at(&key))
    }

    pub fn write<E: Entry>(&mut self, name: &E::Name, entry: &E) {
        self.set(&E::key(name), Some(codec::encode_short(entry)));
    }

    pub fn remove<E: Entry>(&mut self, name: &E::Name) {
        self.set(&E::key(name), None);
    }

    fn set(&mut self, key: &Key, value: Option<ShortBytes>) {
        self.changed.set(self.execution.locate(key), value);
    }

    pub fn operation(&mut self, operation: &Operation) -> Result<(), Abort> {
        let sender = self.account;
        match operation.meaning() {
            Meaning::Transfer { to, amount } => {
                self.pay(MovementKind::Transfer, sender, to, amount)
            }
            Meaning::CreateSpace { space, writers } => {
                self.create_space((sender, sender), space, writers)
            }
            Meaning::SetWriters { space, writers } => self.set_writers(space, writers),
            Meaning::Put {
                space,
                key,
                value,
                expected,
            } => self.put(
                (sender, sender),
                &(space.into(), key.into()),
                value,
                expected,
            ),
            Meaning::Delete {
                space,
                key,
                expected,
            } => self.delete(sender, &(space.into(), key.into()), expected),
            Meaning::Program { program, action } => self.run_action(program, action),
            Meaning::ApproveValidator(change) if change.is_of_power() => {
                let (public_key, power) = (change.public_key, change.power);
                self.approve(sender, &Proposal::Validator { public_key, power })
            }
            Meaning::ApproveValidator(change) => self.approve_validator_change(sender, change),
            Meaning::ApproveParameters(new) => self.approve(sender, &Proposal::Parameters(*new)),
            Meaning::ApproveFees(fees) => self.approve_fees(sender, fees),
            Meaning::ApproveNetwork(change) => self.approve_network_change(change),
            Meaning::ReplaceKey(key) => self.replace_key(key),
            Meaning::SetSpaceOwner { space, owner } => self.set_space_owner(space, owner),
            Meaning::SetProgramOwner { program, owner } => self.set_program_owner(program, owner),
            Meaning::ApproveUnit(unit) => self.approve_unit(unit),
            Meaning::Reference(_) => self.take_deposit(sender, self.entry_deposit()),
            Meaning::Memo(_) | Meaning::Salt(_) => Ok(()),
            // Both take effect before any attempt.
            Meaning::ReportWaiting(_) | Meaning::SignFor { .. } => Ok(()),
            Meaning::TakeSnapshot => {
                self.requests_snapshot = true;
                Ok(())
            }
            Meaning::ActAs { account } => {
                if self.read(&())? != Some(Impersonator(self.sender)) {
                    return Err(Code::NotTheImpersonator.into());
                }
                self.account = account;
                Ok(())
            }
            // The limits have refused these already, like all that the protocol in force lacks.
            Meaning::ApproveProtocol(_)
            | Meaning::Receipts(_)
            | Meaning::Step { .. }
            | Meaning::Unknown(_) => Err(Code::SpaceNotFound.into()),
        }
    }

    fn set_writers(&mut self, space: &str, writers: &[Address]) -> Result<(), Abort> {
        let mut entry: Space = self.read(space)?.ok_or(Code::SpaceNotFound)?;
        if entry.owner != self.account {
            return Err(Code::NotTheOwner.into());
        }
        entry.writers = sorted_without_duplicates(writers);
        self.write(space, &entry);
        Ok(())
    }

    pub fn create_space(
        &mut self,
        (owner, payer): (Address, Address),
        name: &str,
        writers: &[Address],
    ) -> Result<(), Abort> {
        // Checks the place, not the name: two names with the same first 56 bits of their hash cannot both exist.
        let place = Key::Space(name.to_owned()).place();
        let overlaid = self
            .changed
            .get(place)
            .or_else(|| self.execution.changed.get(place));
        let exists = match overlaid {
            Some(entry) => entry.is_some(),
            None => self.execution.read_parent(&place, |entry| entry.is_some()),
        };
        if exists {
            return Err(Code::SpaceExists.into());
        }
        self.count_entry(owner)?;
        let deposit = self.entry_deposit();
        self.take_deposit(payer, deposit)?;
        let space = Space {
            owner,
            writers: sorted_without_duplicates(writers),
            changes: 0,
            deposit,
        };
        self.write(name, &space);
        Ok(())
    }

    /// Adds one to the number of entries that an account owns.
    fn count_entry(&mut self, owner: Address) -> Result<(), Abort> {
        let mut account: Account = self.read(&owner)?.unwrap_or_default();
        if account.entries >= self.execution.parent.parameters().entries_per_account_max {
            return Err(Abort::Failed(Outcome {
                code: Code::TooManyEntries,
                found: account.entries,
            }));
        }
        account.entries += 1;
        self.write(&owner, &account);
        Ok(())
    }

    /// Checks that the sender may write in the space, and increments the space's change counter.
    fn begin_change(&mut self, sender: Address, name: &str) -> Result<Space, Abort> {
        let mut space: Space = self.read(name)?.ok_or(Code::SpaceNotFound)?;
        if space.owner != sender && space.writers.binary_search(&sender).is_err() {
            return Err(Code::NotAWriter.into());
        }
        space.changes = space.changes.saturating_add(1);
        self.write(name, &space);
        Ok(space)
    }

    /// `allowed` needs the right to write, and `sender` pays. They differ if a program writes.
    pub fn put(
        &mut self,
        (allowed, sender): (Address, Address),
        name: &(String, Vec<u8>),
        value: &[u8],
        expected: Option<Version>,
    ) -> Result<(), Abort> {
        let space = self.begin_change(allowed, &name.0)?;
        let before: Option<Record> = self.read(name)?;
        check_version(before.as_ref(), expected)?;
        if before.is_none() {
            self.count_entry(space.owner)?;
            self.count_record(&name.0, 1);
        }
        let deposit = self.settle_deposit(sender, before.as_ref(), value)?;
        let record = Record {
            value: value.to_vec(),
            version: Version(space.changes),
            writer: sender,
            written_at: self.execution.height,
            deposit,
        };
        self.write(name, &record);
        Ok(())
    }

    /// Takes the deposit for a value from its writer, and returns it. Whoever wrote the record
    /// before gets back what they paid, so writers of their own records pay only the difference.
    pub fn settle_deposit(
        &mut self,
        writer: Address,
        before: Option<&Record>,
        value: &[u8],
    ) -> Result<Amount, Abort> {
        let rules = self.execution.rules;
        let deposit = rules.record_deposit(self.entry_deposit(), value.len());
        match before {
            Some(own) if own.writer == writer => {
                if !rules.deposits_follow_size || own.deposit == deposit {
                    return Ok(own.deposit);
                }
                let missing = deposit.0.saturating_sub(own.deposit.0);
                self.take_deposit(writer, Amount(missing))?;
                self.refund(writer, Amount(own.deposit.0.saturating_sub(deposit.0)))?;
            }
            _ => {
                self.take_deposit(writer, deposit)?;
                before
                    .iter()
                    .try_for_each(|r| self.refund(r.writer, r.deposit))?;
            }
        }
        Ok(deposit)
    }

    pub fn delete(
        &mut self,
        sender: Address,
        name: &(String, Vec<u8>),
        expected: Option<Version>,
    ) -> Result<(), Abort> {
        let space = self.begin_change(sender, &name.0)?;
        let before: Option<Record> = self.read(name)?;
        check_version(before.as_ref(), expected)?;
        let before = before.ok_or(Code::RecordNotFound)?;
        self.refund(before.writer, before.deposit)?;
        let mut owner: Account = self.read(&space.owner)?.unwrap_or_default();
        owner.entries = owner.entries.saturating_sub(1);
        self.write(&space.owner, &owner);
        self.remove::<Record>(name);
        self.count_record(&name.0, -1);
        Ok(())
    }

    /// Records an approval. If validators with more than 2/3 of the power at this height have approved the change now, it takes
    /// effect.
    fn approve(&mut self, sender: Address, proposal: &Proposal) -> Result<(), Abort> {
        let voters = &self.execution.sets.current;
        if voters.get(&sender).is_none() {
            return Err(Code::NotAValidator.into());
        }
        let approved = self.result_of(proposal)?;
        let height = self.execution.height;
        let mut approvals: Approvals = self.read(proposal)?.unwrap_or_default();
        approvals
            .0
            .retain(|a| a.last_valid >= height && voters.get(&a.validator).is_some());
        if approvals.0.iter().any(|a| a.validator == sender) {
            return Err(Code::AlreadyApproved.into());
        }
        approvals.0.push(Approval {
            validator: sender,
            last_valid: height.after(APPROVAL_BLOCKS),
        });
        let power = approvals
            .0
            .iter()
            .filter_map(|a| voters.get(&a.validator))
            .map(|v| v.power.0)
            .sum();
        if voters.is_quorum(Power(power)) {
            self.remove::<Approvals>(proposal);
            if let Proposal::Validator { public_key, .. } = proposal {
                self.open_validator_account(public_key.address())?;
            }
            self.proposals.push(approved);
        } else {
            if approvals.0.len() == 1 {
                self.open_change(sender, proposal)?;
            }
            self.write(proposal, &approvals);
        }
        Ok(())
    }

    /// A validator sends transactions to approve changes, so it needs an account. Nobody pays a
    /// deposit for it: only 2/3 of the validators can create one like this.
    pub fn open_validator_account(&mut self, address: Address) -> Result<(), UnreadableEntry> {
        let account: Account = self.read(&address)?.unwrap_or_default();
        self.write(&address, &account);
        Ok(())
    }

    /// The validators after all changes that have their quorum.
    pub fn latest_validators(&self) -> &ValidatorSet {
        let latest = self.proposals.iter().rev().find_map(|p| match p {
            ApprovedChange::Validators(set) => Some(set),
            ApprovedChange::Parameters(_) | ApprovedChange::Fees(_) => None,
        });
        latest.unwrap_or(&self.execution.sets.after_next)
    }

    /// Counts a change that only this validator has approved so far against the number of changes that it may open. Removes its
    /// earlier changes whose approvals have expired.
    fn open_change(&mut self, validator: Address, proposal: &Proposal) -> Result<(), Abort> {
        let height = self.execution.height;
        let before: OpenChanges = self.read(&validator)?.unwrap_or_default();
        let mut open = OpenChanges::default();
        for earlier in &before.0 {
            let approvals: Approvals = self.read(earlier)?.unwrap_or_default();
            let is_open = approvals.0.iter().any(|a| a.last_valid >= height);
            if !is_open && !approvals.0.is_empty() {
                self.remove::<Approvals>(earlier);
            }
            if is_open && earlier != proposal {
                open.0.push(earlier.clone());
            }
        }
        if open.0.len() >= OPEN_CHANGES_MAX {
            return Err(Abort::Failed(Outcome {
                code: Code::TooManyChanges,
                found: open.0.len() as u64,
            }));
        }
        open.0.push(proposal.clone());
        self.write(&validator, &open);
        Ok(())
    }

    fn result_of(&self, proposal: &Proposal) -> Result<ApprovedChange, Abort> {
        match proposal {
            Proposal::Validator { public_key, power } => {
                let set = self
                    .latest_validators()
                    .with(*public_key, *power)
                    .map_err(|_| Code::UnsoundChange)?;
                Ok(ApprovedChange::Validators(set))
            }
            Proposal::Parameters(parameters) => {
                parameters.check().map_err(|_| Code::UnsoundChange)?;
                Ok(ApprovedChange::Parameters(*parameters))
            }
        }
    }
}

fn check_version(record: Option<&Record>, expected: Option<Version>) -> Result<(), Outcome> {
    let found = record.map_or(Version(0), |r| r.version);
    match expected {
        Some(expected) if expected != found => Err(Outcome {
            code: Code::VersionMismatch,
            found: found.0,
        }),
        _ => Ok(()),
    }
}

/// Sorts the addresses and removes duplicates, so that lookups can use a binary search and equal sets have equal encodings.
fn sorted_without_duplicates(addresses: &[Address]) -> Vec<Address> {
    let mut addresses = addresses.to_vec();
    addresses.sort_unstable();
    addresses.dedup();
    addresses
}
