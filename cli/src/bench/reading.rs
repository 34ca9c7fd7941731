//! Reads many accounts: one by one, or by listing all accounts of the chain if that is cheaper. It
//! trusts the nodes' state roots.

use crate::failure::Result;
use client::{Client, ProofChecker, api, get_entries, paths};
use ledger::{
    hash::Address,
    state::{
        entries::{Account, Key},
        tree::Prefix,
    },
};
use rayon::prelude::*;
use recovery::fetch::parallel_requests::with_parallel_requests;
use std::collections::HashMap;

/// One request for an account costs about as much as this many entries of a list.
const ENTRIES_PER_LOOKUP: usize = 40;
/// One part in 2 to the power of this is listed to estimate the number of accounts.
const SAMPLE_BITS: u16 = 10;
/// The size of a part, within a factor of two. A thread has one part in memory.
const PART_ENTRIES: usize = 8192;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AccountStanding {
    pub balance: u64,
    pub nonce: u64,
}

pub fn lookup(client: &Client, address: &Address) -> Result<Option<api::Account>> {
    match client.get(&paths::account(&address)) {
        Ok(account) => Ok(Some(account)),
        Err(failure) if failure.code == "not_found" => Ok(None),
        Err(error) => Err(error.into()),
    }
}

/// Reads distinct addresses, a share from each of one or more nodes. The answers may be from
/// different heights.
pub fn standings(
    clients: &[Client],
    addresses: &[Address],
) -> Result<Vec<Option<AccountStanding>>> {
    if addresses.len() >= 1 << SAMPLE_BITS {
        let on_chain = list_part(&clients[0], 0, SAMPLE_BITS)?.len() << SAMPLE_BITS;
        if on_chain / ENTRIES_PER_LOOKUP < addresses.len() {
            return from_list(clients, addresses, on_chain);
        }
    }
    let read = |(number, address): (usize, &Address)| {
        let found = lookup(&clients[number % clients.len()], address)?;
        Ok(found.map(|found| AccountStanding {
            balance: found.account.balance.0,
            nonce: found.account.nonce.0,
        }))
    };
    with_parallel_requests(|| addresses.par_iter().enumerate().map(read).collect())?
}

fn from_list(
    clients: &[Client],
    addresses: &[Address],
    on_chain: usize,
) -> Result<Vec<Option<AccountStanding>>> {
    let positions: HashMap<&Address, usize> = addresses.iter().zip(0..).collect();
    let bits = (3..15)
        .find(|bits| on_chain >> bits <= PART_ENTRIES)
        .unwrap_or(15u16);
    let wanted = |(key, account): (Key, Account)| {
        let Key::Account(address) = key else {
            return None;
        };
        let (balance, nonce) = (account.balance.0, account.nonce.0);
        Some((
            *positions.get(&address)?,
            AccountStanding { balance, nonce },
        ))
    };
    let read = |part: u16| {
        let entries = list_part(&clients[usize::from(part) % clients.len()], part, bits)?;
        Ok(entries.into_iter().filter_map(wanted).collect())
    };
    let parts: Result<Vec<Vec<_>>> =
        with_parallel_requests(|| (0..1u16 << bits).into_par_iter().map(read).collect())?;
    let mut found = vec![None; addresses.len()];
    for (position, standing) in parts?.into_iter().flatten() {
        found[position] = Some(standing);
    }
    Ok(found)
}

/// Lists the accounts whose places have `part` in the first `bits` after their kind.
fn list_part(client: &Client, part: u16, bits: u16) -> Result<Vec<(Key, Account)>> {
    let all = Key::accounts_subtree();
    let mut place = *all.bits();
    place.0[1..3].copy_from_slice(&(part << (16 - bits)).to_be_bytes());
    let subtree = Prefix::of(&place, all.bit_count() + bits);
    let newest: api::ChainParameters = client.get(paths::PARAMETERS)?;
    let checker = ProofChecker::for_hints(client);
    Ok(get_entries(&checker, client, &newest.state_proof, subtree)?)
}
