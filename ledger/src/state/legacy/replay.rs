//! Replays certified blocks of protocol 2.
//!
//! A block's header certifies which transactions succeeded. So only the effects of the old rules
//! are here, and none of their checks. The state root of each block confirms the result.

use super::{
    MIGRATED_PROTOCOL,
    entries::{added_bytes, genesis_to_old, old_key, to_current},
};
use crate::{
    block::CommittedBlock,
    codec,
    genesis::{Genesis, GenesisError},
    hash::{Address, StateRoot},
    outcome::Code,
    state::{
        InvalidStateTree, State, UnreadableEntry,
        entries::{Account, Key, Record, Space, ValidatorSets},
        tree::{Change, Op, Place, Tree},
    },
    transaction::{Operation, Proposal},
    units::{Amount, Height, Power, Version},
    validators::{Validator, ValidatorSet},
};
use serde::{Serialize, de::DeserializeOwned};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Debug, thiserror::Error)]
pub enum LegacyError {
    #[error("the rules of protocol 2 do not give the certified state")]
    Diverged,
    #[error(transparent)]
    Unreadable(#[from] UnreadableEntry),
    #[error(transparent)]
    Tree(#[from] InvalidStateTree),
    #[error(transparent)]
    Genesis(#[from] GenesisError),
}

type Result<T = ()> = std::result::Result<T, LegacyError>;

#[derive(Clone, Debug)]
pub struct LegacyState {
    height: Height,
    tree: Tree,
    /// The keys and values that the current block has written. `None` removes an entry.
    changed: BTreeMap<Place, (Vec<u8>, Option<Vec<u8>>)>,
}

impl LegacyState {
    pub const fn new(height: Height, tree: Tree) -> Self {
        Self {
            height,
            tree,
            changed: BTreeMap::new(),
        }
    }

    /// The first state, from [`StoredGenesis::content`](super::StoredGenesis::content).
    pub fn genesis(converted: &Genesis) -> Result<Self> {
        Ok(Self::new(
            Height::GENESIS,
            genesis_to_old(State::genesis(converted)?.tree())?,
        ))
    }

    pub fn root(&self) -> StateRoot {
        self.tree.root()
    }

    pub fn validators(&self) -> Result<ValidatorSets> {
        self.read(&Key::Validators)?.ok_or(LegacyError::Diverged)
    }

    /// The same accounts, spaces, records, approvals and validators in today's form.
    pub fn migrate(&self) -> Result<State> {
        Ok(State::from_parts(
            MIGRATED_PROTOCOL,
            self.height,
            to_current(&self.tree, self.height)?,
        )?)
    }

    /// Applies the next block, whose certificate the caller has verified. The state must not be
    /// used after an error.
    pub fn apply(&mut self, committed: &CommittedBlock) -> Result {
        self.height = self.height.next();
        let ValidatorSets {
            next, after_next, ..
        } = self.validators()?;
        self.write(
            &Key::Validators,
            &ValidatorSets {
                current: next,
                next: after_next.clone(),
                after_next,
            },
        );
        for (signed, outcome) in committed.block.transactions.iter().zip(&committed.outcomes) {
            let sender = signed.transaction.sender.address();
            self.change_account(sender, |account| account.nonce = account.nonce.next())?;
            if outcome.code == Code::Applied {
                let mut operations = signed.transaction.operations.iter();
                operations.try_for_each(|operation| self.operation(sender, operation))?;
            }
        }
        let changed = std::mem::take(&mut self.changed);
        let changes = changed.iter().map(|(place, (key, value))| Change {
            place: *place,
            op: value
                .as_ref()
                .map_or(Op::Remove, |value| Op::Put { key, value }),
        });
        let is_right = self.tree.apply(&Vec::from_iter(changes)).is_ok()
            && self.tree.root() == committed.block.header.state_root;
        is_right.then_some(()).ok_or(LegacyError::Diverged)
    }

    fn operation(&mut self, sender: Address, operation: &Operation) -> Result {
        let sorted = |writers: &[Address]| Vec::from_iter(BTreeSet::from_iter(writers.to_vec()));
        match operation {
            Operation::Transfer { to, amount } => {
                self.change_account(sender, |a| a.balance.0 = a.balance.0.wrapping_sub(amount.0))?;
                self.change_account(*to, |a| a.balance.0 = a.balance.0.wrapping_add(amount.0))
            }
            Operation::CreateSpace { space, writers } => {
                let entry = Space {
                    owner: sender,
                    writers: sorted(writers),
                    changes: 0,
                    deposit: Amount(0),
                };
                self.write(&Key::Space(space.clone()), &entry);
                self.change_account(sender, |a| a.entries = a.entries.saturating_add(1))
            }
            Operation::SetWriters { space, writers } => self
                .change_space(space, |space| space.writers = sorted(writers))
                .map(drop),
            Operation::Put {
                space, key, value, ..
            } => self.change_record(sender, space, key, Some(value)),
            Operation::Delete { space, key, .. } => self.change_record(sender, space, key, None),
            Operation::Approve { proposal } => self.approve(sender, proposal),
            _ => Err(LegacyError::Diverged),
        }
    }

    fn change_record(
        &mut self,
        writer: Address,
        name: &str,
        key: &[u8],
        value: Option<&[u8]>,
    ) -> Result {
        let space = self.change_space(name, |s| s.changes = s.changes.saturating_add(1))?;
        let key = Key::Record {
            space: name.to_owned(),
            key: key.to_vec(),
        };
        let added = i64::from(value.is_some()) - i64::from(self.read::<Record>(&key)?.is_some());
        let record = value.map(|value| Record {
            value: value.to_vec(),
            version: Version(space.changes),
            writer,
            written_at: self.height,
            deposit: Amount(0),
        });
        match record {
            Some(record) => self.write(&key, &record),
            None => self.set(&key, None),
        }
        self.change_account(space.owner, |a| {
            a.entries = a.entries.saturating_add_signed(added)
        })
    }

    fn approve(&mut self, sender: Address, proposal: &Proposal) -> Result {
        let (mut sets, key) = (self.validators()?, Key::Approvals(proposal.clone()));
        let mut approvals: Vec<Address> = self.read(&key)?.unwrap_or_default();
        approvals.retain(|address| sets.current.get(address).is_some());
        approvals.push(sender);
        let voters = sets
            .current
            .iter()
            .filter(|voter| approvals.contains(&voter.address));
        if !sets
            .current
            .is_quorum(Power(voters.map(|voter| voter.power.0).sum()))
        {
            self.write(&key, &approvals);
            return Ok(());
        }
        self.set(&key, None);
        match proposal {
            Proposal::Parameters(parameters) => self.write(&Key::Parameters, parameters),
            Proposal::Validator { public_key, power } => {
                // Unlike `ValidatorSet::with`, protocol 2 admitted any bytes as a key.
                let others = sets
                    .after_next
                    .iter()
                    .filter(|v| v.public_key != *public_key);
                let changed = (power.0 > 0).then(|| Validator::new(*public_key, *power));
                let set = ValidatorSet::new(others.copied().chain(changed).collect());
                sets.after_next = set.map_err(|_| LegacyError::Diverged)?;
                self.write(&Key::Validators, &sets);
                self.change_account(public_key.address(), |_| ())?;
            }
        }
        Ok(())
    }

    fn change_account(&mut self, address: Address, change: impl FnOnce(&mut Account)) -> Result {
        let key = Key::Account(address);
        let mut account = self.read(&key)?.unwrap_or_default();
        change(&mut account);
        self.write(&key, &account);
        Ok(())
    }

    fn change_space(&mut self, name: &str, change: impl FnOnce(&mut Space)) -> Result<Space> {
        let key = Key::Space(name.to_owned());
        let mut space = self.read(&key)?.ok_or(LegacyError::Diverged)?;
        change(&mut space);
        self.write(&key, &space);
        Ok(space)
    }

    fn read<T: DeserializeOwned>(&self, key: &Key) -> Result<Option<T>> {
        let (place, _) = old_key(key);
        let value = match self.changed.get(&place) {
            Some((_, value)) => value.as_deref(),
            None => self.tree.get(&place).map(|entry| entry.value),
        };
        let decode = |old| codec::decode_unchecked(&[old, added_bytes(key)].concat(), usize::MAX);
        Ok(value
            .map(decode)
            .transpose()
            .map_err(|_| UnreadableEntry(place))?)
    }

    fn write(&mut self, key: &Key, value: &impl Serialize) {
        let mut bytes = codec::encode(value);
        bytes.truncate(bytes.len() - added_bytes(key).len());
        self.set(key, Some(bytes));
    }

    fn set(&mut self, key: &Key, value: Option<Vec<u8>>) {
        let (place, encoded) = old_key(key);
        self.changed.insert(place, (encoded, value));
    }
}
