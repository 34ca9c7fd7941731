//! The state with which a new network continues another one.

use super::{State, apply, encoded, entries::Account, tree::Op};
use crate::{
    hash::Address,
    picture::Pictures,
    state::{
        entries::{Entry, Impersonator, ValidatorSets},
        long::LongTransaction,
        reserved::{GivenNames, ReservedRecord},
        tree::Change,
    },
    units::{Amount, Height},
    validators::ValidatorSet,
};
use std::{collections::BTreeMap, sync::Arc};

impl State {
    /// This state with other validators, for a new network. Everything else stays as it is, except that accounts in `funded` get these
    /// amounts in addition, that the old network's pictures and long transaction are removed, and that only `impersonator` may act as other accounts.
    /// The new genesis names all validators, so the names that were given here are removed.
    ///
    /// # Panics
    /// If one of these accounts does not decode. [`State::checked_supply`] rules that out.
    pub fn for_new_network(
        &self,
        validators: ValidatorSet,
        funded: &BTreeMap<Address, Amount>,
        impersonator: Option<Address>,
    ) -> Self {
        let sets = ValidatorSets {
            current: validators.clone(),
            next: validators.clone(),
            after_next: validators,
        };
        let mut entries = vec![encoded(&(), &sets)];
        let addresses = sets.current.iter().map(|validator| validator.address);
        let mut accounts: BTreeMap<Address, Amount> = addresses.map(|a| (a, Amount(0))).collect();
        accounts.extend(funded);
        for (address, amount) in accounts {
            let mut account: Account = self.account(&address).unwrap_or_default();
            account.balance.0 = account.balance.0.saturating_add(amount.0);
            entries.push(encoded(&address, &account));
        }
        let mut removed = vec![Pictures::key(&()).place(), GivenNames::key(&()).place()];
        removed.push(Option::<LongTransaction>::key(&()).place());
        match impersonator {
            Some(address) => entries.push(encoded(&(), &Impersonator(address))),
            None => removed.push(Impersonator::key(&()).place()),
        }
        let mut changes: Vec<Change<'_>> = entries
            .iter()
            .map(|(place, key, value)| Change {
                place: *place,
                op: Op::Put { key, value },
            })
            .collect();
        let removals = removed.into_iter().map(|place| Change {
            place,
            op: Op::Remove,
        });
        changes.extend(removals);
        Self {
            height: self.height,
            rules: self.rules,
            tree: apply(self.tree.clone(), &changes, self.budget()),
            parameters: self.parameters,
            fees: self.fees,
            validators: Arc::new(sets),
            snapshot_height: Height::GENESIS,
            copied_bytes: 0,
            long: None,
            carried: None,
            budget: self.budget.clone(),
        }
    }
}
