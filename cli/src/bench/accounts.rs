//! Creates the accounts of the benchmark, signs their transactions, and checks their final balances.
//!
//! Their keys are derived from a payer's key, so the next run uses the same accounts. They are
//! created in the order of their numbers, so a binary search finds where an earlier run has stopped.
//! Beyond that, a run derives, reads and checks only the accounts that take part in it.

use super::{
    Plan, VALID_BLOCKS,
    funding::{Grant, PayingKey, Treasury, payers, too_poor},
    load::SignedLane,
    reading::{AccountStanding, lookup, standings},
    traffic::{ActiveAccount, PlannedTransfer, TrafficPlan},
};
use crate::{
    failure::{Failure, Result},
    nodes::{
        context::Context,
        sender::{Options, sender},
    },
    output::table::grouped,
};
use client::{Client, api, paths, program_failure};
use indicatif::{ProgressBar, ProgressStyle};
use ledger::{
    codec,
    hash::Address,
    keys::SecretKey,
    program::Action,
    transaction::{Operation, Transaction},
    units::{Amount, Height, Nonce},
};
use rayon::prelude::*;
use recovery::fetch::parallel_requests::with_parallel_requests;
use sha2::{Digest, Sha256};
use std::time::{Duration, Instant};

/// How many new accounts are derived at a time, while the nodes commit the earlier ones.
const CREATION_BATCH: usize = 4096;
/// What an account of the random load gets beyond its need, so that later runs need not fund it.
const RESERVE_MAX: u64 = 1000;
/// How many accounts are asked for pending transactions.
const PENDING_PROBES: usize = 1024;
/// How long the nodes may take to show the expected balances.
const CHECK_TIMEOUT: Duration = Duration::from_secs(10);

/// The participants of a run, in the order of [`TrafficPlan::participants`].
pub struct FundedAccounts {
    keys: Vec<SecretKey>,
    addresses: Vec<Address>,
    before: Vec<AccountStanding>,
    /// `None` if the transactions have no references.
    reference_deposit: Option<u64>,
}

/// How much an account gets.
#[derive(Clone, Copy)]
struct Allowance {
    need_max: u64,
    reserve: u64,
    /// What one transaction takes.
    price: u64,
}

impl Allowance {
    /// Fails before anything is paid if the payers cannot afford the `missing` accounts.
    fn of(plan: &Plan, treasury: &Treasury<'_>, missing: usize) -> Result<Self> {
        let supply = treasury.supply();
        let deposits = treasury.deposit.saturating_mul(missing as u64);
        let share = supply.saturating_sub(deposits) / plan.accounts as u64;
        let (need_max, reserve) = match plan.is_random {
            true => (u64::MAX, RESERVE_MAX.min(share / 10)),
            // An account receives from its neighbour as fast as it sends, so less will do.
            false => (share - share.div_ceil(10), 0),
        };
        if supply < deposits || need_max == 0 {
            let supply = grouped(supply);
            return Err(too_poor(format!(
                "the testnet's accounts hold only {supply} in total"
            )));
        }
        let price = 1 + treasury.deposit * u64::from(plan.has_references);
        Ok(Self {
            need_max,
            reserve,
            price,
        })
    }

    /// What an account lacks for `sends` transfers, if anything.
    fn grant(self, to: Address, sends: u64, found: Option<AccountStanding>) -> Option<Grant> {
        let (need, is_new) = (
            sends.saturating_mul(self.price).min(self.need_max),
            found.is_none(),
        );
        let balance = found.map_or(0, |found| found.balance);
        (is_new || balance < need).then(|| Grant {
            to,
            amount: need + self.reserve - balance,
            is_new,
        })
    }
}

impl FundedAccounts {
    /// Creates the accounts that the chain lacks, and funds the senders for all their transfers.
    ///
    /// # Errors
    /// `insufficient_balance` if the testnet's accounts do not have enough together.
    pub fn prepare(
        context: &Context,
        client: &Client,
        plan: &Plan,
        traffic: &TrafficPlan,
    ) -> Result<Self> {
        let mut treasury = Treasury::open(context, client)?;
        let parent = parent_key(client, &treasury.payers)?;
        let existing = count_existing(client, &parent, plan.accounts)?;
        let allowance = Allowance::of(plan, &treasury, plan.accounts - existing)?;
        let derive = |one: &ActiveAccount| derive_key(&parent, one.index);
        let keys: Vec<SecretKey> = traffic.participants.par_iter().map(derive).collect();
        let addresses: Vec<Address> = keys.par_iter().map(SecretKey::address).collect();
        refuse_pending(client, &addresses)?;

        let first_grant = |index| match traffic.position(index) {
            Some(at) => allowance.grant(addresses[at], traffic.participants[at].sends, None),
            None => allowance.grant(derive_key(&parent, index).address(), 0, None),
        };
        let bar = progress_bar(context, plan.accounts - existing, "new accounts");
        for first in (existing..plan.accounts).step_by(CREATION_BATCH) {
            let batch = first..plan.accounts.min(first + CREATION_BATCH);
            let grants: Vec<Grant> = batch.into_par_iter().filter_map(first_grant).collect();
            treasury.pay(&grants)?;
            bar.inc(grants.len() as u64);
        }
        treasury.settle()?;
        bar.finish_and_clear();

        let node = std::slice::from_ref(client);
        let mut found = standings(node, &addresses)?;
        let top_up =
            |at: usize| allowance.grant(addresses[at], traffic.participants[at].sends, found[at]);
        let grants: Vec<Grant> = (0..found.len()).filter_map(top_up).collect();
        if !grants.is_empty() {
            treasury.pay(&grants)?;
            treasury.settle()?;
            found = standings(node, &addresses)?;
        }
        let before = found.into_iter().zip(&addresses).map(|(found, address)| {
            found.ok_or_else(|| Failure::failed("lost", format!("account {address} is missing")))
        });
        let before = before.collect::<Result<_>>()?;
        Ok(Self {
            keys,
            addresses,
            before,
            reference_deposit: plan.has_references.then_some(treasury.deposit),
        })
    }

    /// Signs the transfers, or this call in the place of each.
    pub fn sign(
        &self,
        context: &Context,
        status: &api::Status,
        traffic: &TrafficPlan,
        call: Option<&Operation>,
    ) -> Vec<SignedLane> {
        let sign = |transfer: &PlannedTransfer| {
            let key = &self.keys[transfer.from];
            let mut transaction = Transaction {
                chain: status.chain_id,
                sender: key.public_key(),
                nonce: Nonce(self.before[transfer.from].nonce + transfer.earlier),
                last_valid: Height(status.height.0.saturating_add(VALID_BLOCKS)),
                operations: vec![call.cloned().unwrap_or(Operation::Transfer {
                    to: self.addresses[transfer.to],
                    amount: Amount(1),
                })],
            };
            if self.reference_deposit.is_some() {
                let text = format!("bench-{}", transaction.nonce);
                transaction
                    .operations
                    .push(ledger::meaning::Meaning::Reference(&text).operation());
            }
            let signed = transaction.sign(key);
            (signed.id(), codec::encode(&signed))
        };
        let bar = progress_bar(
            context,
            traffic.lanes.iter().map(Vec::len).sum(),
            "transactions",
        );
        let lanes = traffic
            .lanes
            .par_iter()
            .map(|lane| lane.iter().map(sign).collect());
        lanes
            .inspect(|lane: &SignedLane| bar.inc(lane.len() as u64))
            .collect()
    }

    /// Whether each participant has the nonce and the balance that follow from the `accepted` transfers.
    pub fn check<'a>(
        &self,
        clients: &[Client],
        accepted: impl Iterator<Item = &'a PlannedTransfer>,
        knows_balances: bool,
    ) -> Result<bool> {
        if clients.is_empty() {
            return Ok(false);
        }
        let mut expected = self.before.clone();
        for &PlannedTransfer { from, to, .. } in accepted {
            expected[from].nonce += 1;
            // This is not the order of the blocks, so a balance may pass below zero.
            expected[from].balance = expected[from]
                .balance
                .wrapping_sub(1 + self.reference_deposit.unwrap_or(0));
            expected[to].balance = expected[to].balance.wrapping_add(1);
        }
        let agrees = |(found, expected): (&Option<AccountStanding>, &AccountStanding)| {
            found.is_some_and(|found| {
                found.nonce == expected.nonce
                    && (!knows_balances || found.balance == expected.balance)
            })
        };
        let start = Instant::now();
        loop {
            let is_last = start.elapsed() > CHECK_TIMEOUT;
            let found = standings(clients, &self.addresses)?;
            let is_correct = found.iter().zip(&expected).all(agrees);
            if is_correct || is_last {
                return Ok(is_correct);
            }
            std::thread::sleep(Duration::from_millis(200));
        }
    }
}

/// The bar erases itself when it is dropped.
fn progress_bar(context: &Context, total: usize, things: &'static str) -> ProgressBar {
    let template = "{wide_bar} {human_pos} of {human_len} {msg}, {eta} left";
    match ProgressStyle::with_template(template) {
        Ok(style) if context.out.has_progress() => ProgressBar::new(total as u64)
            .with_style(style)
            .with_message(things),
        _ => ProgressBar::hidden(),
    }
}

/// The key from which an earlier run has derived its accounts, or else the one with the lowest address.
fn parent_key(client: &Client, payers: &[PayingKey]) -> Result<SecretKey> {
    let mut keys: Vec<&SecretKey> = payers.iter().map(|payer| &payer.key).collect();
    keys.sort_by_key(|key| key.address());
    for &key in &keys {
        if count_existing(client, key, 1)? == 1 {
            return Ok(key.clone());
        }
    }
    keys.first().copied().cloned().ok_or_else(|| {
        Failure::not_found("no key in --dir has an account")
            .help("add one with `tintype keys add NAME`, and transfer money to it")
    })
}

/// How many of the first `count` accounts exist.
fn count_existing(client: &Client, parent: &SecretKey, count: usize) -> Result<usize> {
    let (mut low, mut high) = (0, count);
    while low < high {
        let middle = low.midpoint(high);
        match lookup(client, &derive_key(parent, middle).address())? {
            Some(_) => low = middle + 1,
            None => high = middle,
        }
    }
    Ok(low)
}

/// Pending transactions of an earlier run would take the nonces of this one.
fn refuse_pending(client: &Client, addresses: &[Address]) -> Result {
    if client.get::<api::Status>(paths::STATUS)?.mempool == 0 {
        return Ok(());
    }
    let probe = |address: &Address| match lookup(client, address)? {
        Some(found) if found.next_nonce != found.account.nonce => {
            let message = "transactions of an earlier run are still pending";
            Err(Failure::failed("busy", message).help("try again in a few seconds"))
        }
        _ => Ok(()),
    };
    let step = addresses.len().div_ceil(PENDING_PROBES);
    with_parallel_requests(|| addresses.par_iter().step_by(step).try_for_each(probe))?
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
    for PayingKey { key, .. } in payers(context, &client)?.iter().take(1) {
        let answer =
            sender(&client, context)?.dry_run(key, std::slice::from_ref(&call), options)?;
        let receipt = answer.facts.receipt.as_ref();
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

/// Derives the key of account `index` from a payer's key.
fn derive_key(payer: &SecretKey, index: usize) -> SecretKey {
    let digest = Sha256::new()
        .chain_update(b"tintype bench account")
        .chain_update(payer.seed())
        .chain_update((index as u64).to_be_bytes())
        .finalize();
    SecretKey::from_seed(digest.into())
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
