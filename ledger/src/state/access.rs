//! What protocol 10 keeps in the state: the [members](crate::members) with the approvals of their
//! changes, and the keys that have replaced those of accounts.

use super::{
    State, StateView, UnreadableEntry, ViewError, apply, encoded,
    entries::{APPROVAL_BLOCKS, Record, ValidatorSets},
    read::assert_readable,
    reserved::{self, ReservedRecord, as_record},
    tree::{Change, Op},
};
use crate::{
    hash::Address,
    keys::PublicKey,
    meaning::Meaning,
    members::{Members, NetworkChange},
    transaction::{TransactionError, VerifiedTransaction},
    units::{Height, Power},
    validators::ValidatorSet,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

impl Members {
    /// The keys of all peers, or `None` if the chain is open. A validator is one from the block
    /// that approves it to the last block that it votes on.
    pub fn admitted(&self, validators: &ValidatorSets) -> Option<Vec<PublicKey>> {
        let sets = [&validators.next, &validators.after_next];
        let validators = sets.into_iter().flat_map(|set| set.iter());
        let keys = validators.map(|validator| validator.public_key);
        self.private
            .then(|| keys.chain(self.keys.iter().copied()).collect())
    }
}

impl ReservedRecord for Members {
    type Name = ();

    fn record_key((): &()) -> Vec<u8> {
        b"members".to_vec()
    }
}

/// The changes of the network that one validator has approved and that have no quorum yet, oldest
/// first, each with the last height at which the approval counts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NetworkApprovals(pub Vec<(NetworkChange, Height)>);

impl ReservedRecord for NetworkApprovals {
    type Name = Address;

    fn record_key(validator: &Address) -> Vec<u8> {
        format!("network/{validator}").into_bytes()
    }
}

/// The key that signs for an account. `None` if that is the key of its address.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccountKey(pub Option<PublicKey>);

impl ReservedRecord for AccountKey {
    type Name = Address;

    fn record_key(account: &Address) -> Vec<u8> {
        [b"key/", account.0.as_slice()].concat()
    }
}

pub(super) fn check_key(
    transaction: &VerifiedTransaction,
    AccountKey(replaced): AccountKey,
) -> Result<(), TransactionError> {
    let whose = match replaced {
        None if transaction.signs_for().is_none() => return Ok(()),
        Some(key) if key == transaction.sender => return Ok(()),
        None => "has not been replaced".to_owned(),
        Some(key) => format!("has been replaced by {}", key.to_bech32()),
    };
    let account = transaction.sender().to_bech32();
    let message = format!("{account}, whose first key {whose}");
    Err(TransactionError::WrongKey(message))
}

impl State {
    /// # Panics
    /// Never on a state that was executed or loaded, since [`State::after`] reads the members.
    pub fn members(&self) -> Members {
        assert_readable(self.reserved(&()))
    }

    /// Checks that the key which has signed a transaction is that of its account.
    pub fn check_key(&self, transaction: &VerifiedTransaction) -> Result<(), TransactionError> {
        let key = match self.rules.controls_access && self.may_have_replaced_keys() {
            true => self.reserved(&transaction.sender()),
            false => Ok(AccountKey(None)),
        };
        let unreadable = |entry: UnreadableEntry| TransactionError::Malformed(entry.to_string());
        check_key(transaction, key.map_err(unreadable)?)
    }

    /// Looking for each sender's key takes 4 % of a node's time, which this spares many chains.
    pub(super) fn may_have_replaced_keys(&self) -> bool {
        self.tree.has_any(&reserved::subtree())
    }

    /// Whether the key of this address may sign for an account. Such a node can report for pictures.
    pub fn has_account_with_own_key(&self, address: &Address) -> bool {
        self.has_account(address) && self.reserved(address) == Ok(AccountKey(None))
    }
}

impl StateView {
    pub fn members(&self) -> Result<Members, ViewError> {
        let record: Option<Record> = self.entry(&Members::record_name(&()))?;
        Ok(Members::of_record(&(), record.as_ref())?)
    }
}

/// Follows members and keys through the blocks that a restore undoes, without executing them.
/// Going back must not let a removed member in again, nor a leaked key sign.
#[derive(Debug)]
pub struct LaterAccess {
    state: State,
    members: Members,
    /// The validators that have approved each change, and up to which height that counts.
    approvals: BTreeMap<NetworkChange, BTreeMap<Address, Height>>,
    keys: BTreeMap<Address, PublicKey>,
}

impl LaterAccess {
    pub fn after(state: State) -> Self {
        let mut approvals = BTreeMap::<_, BTreeMap<_, _>>::new();
        for validator in state.next_validators().iter().map(|one| one.address) {
            let NetworkApprovals(open) = state.reserved(&validator).unwrap_or_default();
            for (change, last_valid) in open {
                let approvers = approvals.entry(change).or_default();
                approvers.insert(validator, last_valid);
            }
        }
        Self {
            members: state.members(),
            state,
            approvals,
            keys: BTreeMap::new(),
        }
    }

    /// Adds a transaction that a block of this height and these validators has applied.
    pub fn add(&mut self, applied: &VerifiedTransaction, height: Height, voters: &ValidatorSet) {
        let mut account = applied.sender();
        for operation in &applied.operations {
            match operation.meaning() {
                Meaning::ActAs { account: other } => account = other,
                Meaning::ReplaceKey(key) => drop(self.keys.insert(account, key)),
                Meaning::ApproveNetwork(change) => {
                    let approvers = self.approvals.entry(change).or_default();
                    approvers.insert(account, height.after(APPROVAL_BLOCKS));
                    let valid = approvers.iter().filter(|(_, last)| **last >= height);
                    let power = valid.filter_map(|(approver, _)| voters.get(approver));
                    if voters.is_quorum(Power(power.map(|voter| voter.power.0).sum())) {
                        self.approvals.remove(&change);
                        let after = self.members.after(change);
                        self.members = after.unwrap_or_else(|| self.members.clone());
                    }
                }
                _ => {}
            }
        }
    }

    /// Adds a member without any approval. `None` if the list is full or the key is invalid.
    pub fn with_member(mut self, key: PublicKey) -> Option<Self> {
        if !self.members.keys.contains(&key) {
            self.members = self.members.after(NetworkChange::AddMember(key))?;
        }
        Some(self)
    }

    /// The state with the newest members and keys. It has protocol 10 if it needs that for them.
    pub fn kept(self) -> State {
        let Self { mut state, .. } = self;
        let height = state.height;
        let mut entries = Vec::new();
        if self.members != state.members() {
            let record = as_record(&self.members, Address::default(), height);
            entries.push(encoded(&Members::record_name(&()), &record));
        }
        for (account, key) in self.keys {
            let key = AccountKey(Some(key).filter(|key| key.address() != account));
            let record = as_record(&key, account, height);
            entries.push(encoded(&AccountKey::record_name(&account), &record));
        }
        if !entries.is_empty() && !state.rules.controls_access {
            let first = crate::protocol::RULES.iter().find(|r| r.controls_access);
            state.rules = first.copied().unwrap_or(state.rules);
        }
        let changes = entries.iter().map(|(place, key, value)| Change {
            place: *place,
            op: Op::Put { key, value },
        });
        state.tree = apply(state.tree, &Vec::from_iter(changes), state.budget.as_ref());
        state
    }
}
