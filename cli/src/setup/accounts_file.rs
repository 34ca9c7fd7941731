//! Reads `--accounts-file`, the accounts of a new genesis.

use crate::{
    failure::{Failure, Result},
    names::{Names, is_ambiguous_name, typed::unknown_hex},
    nodes::context::Context,
    output::table::visible,
};
use books::rows;
use ledger::{
    genesis::{GenesisAccount, NAME_BYTES_MAX},
    units::Amount,
};
use std::{collections::BTreeMap, path::Path};

/// A genesis file may have 64 MiB, and an account takes up to 240 bytes there.
const ACCOUNTS_MAX: usize = 250_000;

/// The options of a command that say how to read its accounts.
pub(crate) struct AccountOptions<'a> {
    pub unit: Option<&'a ledger::currency::Unit>,
    pub new_address: bool,
    pub raw: bool,
}

/// An account without a name is named by its address. `is_taken` knows the names of the other
/// accounts.
pub(crate) fn read(
    path: &Path,
    context: &Context,
    options: &AccountOptions<'_>,
    is_taken: &dyn Fn(&str) -> bool,
) -> Result<Vec<GenesisAccount>> {
    let names = Names::of(&context.dir);
    let known = names.known_accounts(None)?;
    let mut accounts = Vec::new();
    let mut first_hex = None;
    let mut by_address = BTreeMap::new();
    let mut by_name = BTreeMap::new();
    let mut supply = 0u64;
    let file = rows::RowFile::open(path, &["address", "balance"])?;
    let mut amounts = rows::AmountColumn::of(&file, "balance", options.unit, false)?;
    if options.raw {
        amounts.read_raw();
    }
    file.read(&mut |row| {
        let (address, is_hex) = known.address(row, "address")?;
        let balance = amounts.read(row)?.0;
        let name = name_in(row, &address, is_taken)?;
        if let Some(first) = by_address.insert(address, row.place) {
            return Err(row
                .invalid(format_args!("it has the same address as {first}"))
                .help("add up their balances in one row"));
        }
        if let Some(first) = by_name.insert(name.clone(), row.place) {
            return Err(row
                .invalid(format_args!("it has the same name as {first}"))
                .help("change one, or remove the column `name`"));
        }
        let too_much = || {
            row.invalid(format_args!(
                "the balances add up to more than {}",
                u64::MAX
            ))
        };
        supply = supply.checked_add(balance).ok_or_else(too_much)?;
        if accounts.len() == ACCOUNTS_MAX {
            return Err(row
                .invalid(format_args!("a genesis may have {ACCOUNTS_MAX} accounts"))
                .help("pay the others with `tintype tx pay`"));
        }
        if is_hex && !options.new_address {
            first_hex.get_or_insert((address, row.place));
        }
        accounts.push(GenesisAccount {
            name,
            address,
            balance: Amount(balance),
        });
        Ok(())
    })?;
    for doubt in amounts.warnings()? {
        context.out.note(&format!("warning: {}", visible(&doubt)));
    }
    if let Some((address, place)) = first_hex {
        let failure = unknown_hex(&address.0);
        let message = format!("{place}: {failure}");
        return Err(Failure { message, ..failure });
    }
    Ok(accounts)
}

fn name_in(
    row: &rows::Row<'_>,
    address: &ledger::hash::Address,
    is_taken: &dyn Fn(&str) -> bool,
) -> client::Result<String> {
    match row.text("name")?.trim() {
        "" => Ok(address.to_bech32()),
        name if name.len() > NAME_BYTES_MAX
            || is_ambiguous_name(name) && name != address.to_bech32() =>
        {
            Err(row.invalid(format_args!(
                "a name has up to {NAME_BYTES_MAX} bytes, and must not look like an address"
            )))
        }
        name if is_taken(name) => Err(row.invalid(format_args!(
            "the chain has another account or node called {name}"
        ))),
        name => Ok(name.to_owned()),
    }
}
