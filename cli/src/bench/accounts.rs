//! The sending accounts of the benchmark. Their keys are derived from a payer's key, so the next run uses the same accounts. This module
//! funds them, signs their transactions, and checks their final balances.

use crate::{
    failure::{Failure, Result},
    names::Names,
    nodes::{
        context::Context,
        sender::{Options, sender},
    },
    output::table::grouped,
};
use client::{Client, ProofChecker, api, get_entries, paths, program_failure};
use ledger::{
    codec,
    fees::Fees,
    hash::{Address, TxId},
    keys::SecretKey,
    program::Action,
    state::reserved::ReservedRecord,
    transaction::{Operation, Transaction},
    units::{Amount, Height, Nonce},
};
use rayon::prelude::*;
use recovery::parallel_requests::with_parallel_requests;
use sha2::{Digest, Sha256};
use std::time::Duration;

/// Transfers per funding transaction. Chains usually allow more operations than this.
const TRANSFERS_MAX: usize = 32;
/// How many funding transactions may be pending at the same time.
const PENDING_MAX: usize = 500;
/// For how many blocks a signed transaction stays valid.
const VALID_BLOCKS: u64 = 1_000_000;

/// A sending account and its signed transactions.
#[derive(Debug)]
pub struct Account {
    key: SecretKey,
    pub address: Address,
    /// The balance before the load.
    pub balance: u64,
    /// The nonce of its first transaction.
    pub nonce: u64,
    /// The signed transactions in order: id and canonical bytes.
    pub transactions: Vec<(TxId, Vec<u8>)>,
}

/// Creates `count` accounts, and funds each for `each` transactions.
///
/// # Errors
/// `insufficient_balance` if the testnet's accounts do not have enough together.
pub fn prepare(
    context: &Context,
    client: &Client,
    count: usize,
    each: usize,
) -> Result<Vec<Account>> {
    let payers = payers(context, client)?;
    let (_, first_payer, _) = payers.first().ok_or_else(|| {
        Failure::not_found("no key in --dir has an account")
            .help("add one with `tintype keys add NAME`, and transfer money to it")
    })?;
    let keys: Vec<SecretKey> = (0..count).map(|i| derive_key(first_payer, i)).collect();
    let supply: u64 = payers.iter().map(|(balance, ..)| balance).sum();
    let parameters: api::ChainParameters = client.get(paths::PARAMETERS)?;
    refuse_fees(client, &parameters.state_proof)?;
    let deposit = parameters.parameters.entry_deposit.0;
    let share = supply / u64::try_from(count).unwrap_or(u64::MAX).max(1);
    let share = share.saturating_sub(deposit);
    // Each account also receives payments from its neighbour, so it needs less than it sends. No account can get more than an equal share
    // of the supply.
    let wanted = u64::try_from(each).unwrap_or(u64::MAX).min(share * 9 / 10);
    if wanted == 0 {
        let message = format!(
            "the testnet's accounts hold only {} in total",
            grouped(supply)
        );
        return Err(Failure::failed("insufficient_balance", message).help("use fewer --accounts"));
    }
    fund(context, client, payers, &keys, wanted, deposit)?;
    let found = lookup_all(client, &keys)?;
    keys.into_iter()
        .zip(found)
        .map(|(key, found)| {
            let address = key.address();
            let missing = || Failure::failed("lost", format!("account {address} is missing"));
            let found = found.ok_or_else(missing)?;
            let (balance, nonce) = (found.account.balance.0, found.account.nonce.0);
            if found.next_nonce.0 != nonce {
                return Err(Failure::failed(
                    "busy",
                    "transactions of an earlier run are still pending",
                )
                .help("try again in a few seconds"));
            }
            Ok(Account {
                key,
                address,
                balance,
                nonce,
                transactions: Vec::new(),
            })
        })
        .collect()
}

/// Fees would make the balances differ from those that the benchmark expects.
fn refuse_fees(client: &Client, state: &api::StateProof) -> Result {
    let place = ledger::state::tree::Prefix::of(&Fees::key(&()).place(), 256);
    let found = get_entries(&ProofChecker::new(None, client), client, state, place)?;
    match Fees::of_record(&(), found.first().map(|(_, record)| record)) {
        Ok(fees) if fees.are_zero() => Ok(()),
        _ => Err(Failure::usage("this chain has fees").help("measure on a testnet without them")),
    }
}

/// The operation that calls a method. A dry run makes sure that the load does not consist of failures.
pub fn checked_call(context: &Context, program: &str, method: &str) -> Result<Operation> {
    let call = Action::Call {
        method,
        amount: Amount(0),
        arguments: &[],
    };
    let (client, call) = (context.client()?, call.operation(program));
    let options = Options::waiting(None);
    for (_, key, _) in payers(context, &client)?.iter().take(1) {
        let answer = sender(&client, context)?.dry_run_explained(
            key,
            std::slice::from_ref(&call),
            options,
        )?;
        let receipt = answer.receipt.as_ref();
        if let Some((error, fuel)) = receipt.and_then(|r| Some((r.error.as_ref()?, r.fuel))) {
            return Err(program_failure(error, fuel).into());
        }
        if answer.code.is_some() {
            return Err(Failure::usage(format!(
                "the call would fail: {}",
                answer.message
            )));
        }
    }
    Ok(call)
}

/// The testnet's client keys that have an account, with balance and address.
fn payers(context: &Context, client: &Client) -> Result<Vec<(u64, SecretKey, Address)>> {
    let names = Names::of(&context.dir);
    let mut payers = Vec::new();
    for name in names.client_keys()? {
        if node::config::KeyFile::read(&names.key_file(&name)?)?.is_protected() {
            continue;
        }
        let key = names.secret(&name)?;
        let address = key.address();
        if let Some(found) = lookup(client, &address)? {
            payers.push((found.account.balance.0, key, address));
        }
    }
    // Sorted by address, so that the derived accounts are the same in every run.
    payers.sort_by_key(|(_, _, address)| *address);
    Ok(payers)
}

/// Derives the key of account `index` from a payer's key.
fn derive_key(payer: &SecretKey, index: usize) -> SecretKey {
    let digest = Sha256::new()
        .chain_update(b"tintype bench account")
        .chain_update(payer.seed())
        .chain_update((index as u64).to_be_bytes())
        .finalize();
    SecretKey::from_seed(digest.into())
}

fn lookup(client: &Client, address: &Address) -> Result<Option<api::Account>> {
    match client.get(&paths::account(&address)) {
        Ok(account) => Ok(Some(account)),
        Err(failure) if failure.code == "not_found" => Ok(None),
        Err(error) => Err(error.into()),
    }
}

fn lookup_all(client: &Client, keys: &[SecretKey]) -> Result<Vec<Option<api::Account>>> {
    let lookup = |key: &SecretKey| lookup(client, &key.address());
    with_parallel_requests(|| keys.par_iter().map(lookup).collect())?
}

fn fund(
    context: &Context,
    client: &Client,
    payers: Vec<(u64, SecretKey, Address)>,
    keys: &[SecretKey],
    wanted: u64,
    deposit: u64,
) -> Result {
    let mut needs = Vec::new();
    for (key, found) in keys.iter().zip(lookup_all(client, keys)?) {
        let to = key.address();
        let deposit = if found.is_none() { deposit } else { 0 };
        let has = found.map_or(0, |found| found.account.balance.0);
        if has < wanted {
            needs.push((to, wanted - has, deposit));
        }
    }
    let sender = sender(client, context)?;
    let mut needs = needs.into_iter().peekable();
    for (mut balance, key, _) in payers {
        for number in 1.. {
            let mut operations = Vec::new();
            while let Some((to, amount, deposit)) = needs.next_if(|(_, amount, deposit)| {
                operations.len() < TRANSFERS_MAX && amount + deposit <= balance
            }) {
                balance -= amount + deposit;
                operations.push(Operation::Transfer {
                    to,
                    amount: Amount(amount),
                });
            }
            if operations.is_empty() {
                break;
            }
            // A node accepts a limited number of pending transactions from one account.
            let can_pay = |(_, amount, deposit): &(_, u64, u64)| amount + deposit <= balance;
            let must_wait = number % PENDING_MAX == 0 || !needs.peek().is_some_and(can_pay);
            let options = Options::waiting(must_wait.then_some(Duration::from_secs(30)));
            sender.send(&key, &operations, options)?;
        }
    }
    match needs.next() {
        None => Ok(()),
        Some((address, amount, _)) => {
            let message = format!("no account can pay {} to {address:.12}", grouped(amount));
            Err(Failure::failed("insufficient_balance", message)
                .help("use fewer --accounts, fewer --seconds, or a --fresh testnet"))
        }
    }
}

/// Signs all transactions of every account: this call, or else transfers of one unit to the next account.
pub fn sign(
    client: &Client,
    accounts: &mut [Account],
    each: usize,
    call: Option<&Operation>,
) -> Result {
    let status: api::Status = client.get(paths::STATUS)?;
    let chain = status.chain_id;
    let last_valid = Height(status.height.0.saturating_add(VALID_BLOCKS));
    let mut receivers: Vec<Address> = accounts.iter().map(|a| a.address).collect();
    receivers.rotate_left(1);
    accounts
        .par_iter_mut()
        .zip(receivers)
        .for_each(|(account, to)| {
            account.transactions = (0..each as u64)
                .map(|index| {
                    let transaction = Transaction {
                        chain,
                        sender: account.key.public_key(),
                        nonce: Nonce(account.nonce + index),
                        last_valid,
                        operations: vec![call.cloned().unwrap_or(Operation::Transfer {
                            to,
                            amount: Amount(1),
                        })],
                    };
                    let signed = transaction.sign(&account.key);
                    (signed.id(), codec::encode(&signed))
                })
                .collect();
        });
    Ok(())
}

/// Whether each account has the nonce and balance that follow from the number of its accepted transactions. Retries for 10 s, until the nodes have the
/// last block.
pub fn check(
    clients: &[Client],
    accounts: &[Account],
    accepted: &[u64],
    knows_balances: bool,
) -> Result<bool> {
    let deadline = std::time::Instant::now() + Duration::from_secs(10);
    loop {
        let check = |(index, account): (usize, &Account)| {
            let Some(client) = clients.get(index % clients.len().max(1)) else {
                return Ok(false);
            };
            let found: api::Account = client.get(&paths::account(&account.address))?;
            let found = found.account;
            let previous = index.checked_sub(1).unwrap_or(accounts.len() - 1);
            let (sent_out, received) = (accepted[index], accepted[previous]);
            let expected = (account.balance + received).checked_sub(sent_out);
            let has_nonce = found.nonce.0 == account.nonce + sent_out;
            Ok(has_nonce && (!knows_balances || Some(found.balance.0) == expected))
        };
        let checked: Result<Vec<bool>> = with_parallel_requests(|| {
            let accounts = accounts.par_iter().enumerate();
            accounts.map(check).collect()
        })?;
        let is_correct = checked?.iter().all(|is_correct| *is_correct);
        if is_correct || std::time::Instant::now() > deadline {
            return Ok(is_correct);
        }
        std::thread::sleep(Duration::from_millis(200));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn derived_keys_are_distinct_and_reproducible() {
        let payer = SecretKey::from_seed([1; 32]);
        assert_eq!(derive_key(&payer, 3).seed(), derive_key(&payer, 3).seed());
        assert_ne!(derive_key(&payer, 3).seed(), derive_key(&payer, 4).seed());
    }
}
