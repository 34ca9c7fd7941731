//! Refuses recipients in hex that would lose the money. Hex has no checksum, so only an account on
//! the chain, or one of the user's keys and names, confirms it.

use super::{
    Bulk, GROUP_ROWS,
    list::ListRow,
    markers::get_account,
    targets::{Targets, place_of},
};
use crate::rows::invalid;
use client::{Client, Error, ErrorKind, NEW_ADDRESS_CODE, Result};
use ledger::{
    hash::Address,
    keys::PublicKey,
    state::{entries::Key, tree::Place},
    transaction::Operation,
};

impl Bulk<'_> {
    /// `existing` has the sorted digits of the `targets` that have accounts.
    pub(super) fn refuse_new_addresses(&self, targets: &Targets, existing: &[u64]) -> Result {
        let (mut first, mut count) = (None, 0);
        for (index, row) in self.list.rows()?.enumerate() {
            let (place, row) = row?;
            let open = self.groups[index / GROUP_ROWS].open(GROUP_ROWS);
            let digits = targets.digits_of(&place_of(&row.operation));
            if row.is_unchecked
                && open >> (index % GROUP_ROWS) & 1 == 1
                && existing.binary_search(&digits).is_err()
            {
                first.get_or_insert(place);
                count += 1;
            }
        }
        let Some(first) = first else {
            return Ok(());
        };
        let message = format!(
            "{first}: `to` is in hex, which has no checksum, and neither the chain nor your keys know it ({count} such rows in all)"
        );
        Err(Error::new(ErrorKind::Refused, NEW_ADDRESS_CODE, message)
            .help("ask the recipients for their addresses that begin with tt1, or check each digit and give --new-address"))
    }

    /// A transfer to the public key of an account, in the place of its address, is lost.
    pub(super) fn refuse_public_keys(&self, node: &Client) -> Result {
        let owner = |operation: &Operation| match operation {
            Operation::Transfer {
                to: Address(bytes), ..
            } => Key::Account(PublicKey(*bytes).address()).place(),
            _ => Place::default(),
        };
        let mut targets = Targets::of_rows(None);
        for row in self.list.rows()? {
            targets
                .digits
                .push(targets.digits_of(&owner(&row?.1.operation)));
        }
        targets.digits.sort_unstable();
        let state =
            get_account(&self.payer.checker.asking(node), &self.payer.account())?.state_proof;
        let mut found = None;
        targets.find(node, &state, &mut |place, _| {
            found = Some(targets.digits_of(place))
        })?;
        for row in found
            .map(|_| self.list.rows())
            .transpose()?
            .into_iter()
            .flatten()
        {
            let (place, ListRow { operation, .. }) = row?;
            if Some(targets.digits_of(&owner(&operation))) == found {
                return Err(invalid(format_args!(
                    "{place}: `to` is the public key of an account, not its address"
                )));
            }
        }
        Ok(())
    }
}
