//! Pays the benchmark's accounts from the keys in `--dir`, the richest first.
//!
//! Payments are committed in the order in which they are given: one payer's by their nonces, and
//! the next payer begins when those are done.

use super::{REQUEST_TIMEOUT, VALID_BLOCKS, reading::lookup};
use crate::{
    failure::{Failure, Result},
    names::Names,
    nodes::{
        context::Context,
        sender::{Options, sender},
    },
    output::table::grouped,
};
use client::{
    Client, ProofChecker, api,
    bulk::{self, SendWindow},
    get_entries, paths,
};
use ledger::{
    codec,
    fees::Fees,
    hash::Address,
    keys::SecretKey,
    state::{reserved::ReservedRecord, tree::Prefix},
    transaction::{Operation, Transaction},
    units::{Amount, Height, Nonce},
};
use std::time::{Duration, Instant};

/// Transfers per transaction, if the chain allows as many.
const TRANSFERS_MAX: u64 = 64;
/// A transfer with its share of the transaction takes less, even in a transaction of 1 KiB.
const TRANSFER_BYTES: u64 = 64;
const REQUEST_TRANSACTIONS_MAX: usize = 64;
/// How many transactions may be pending on fast links. They nearly fill a block.
const PENDING_MAX: u64 = 832;
/// How many may be pending at the start: about three seconds on a link that carries 80 kB/s.
const PENDING_FIRST: u64 = 80;
/// How much work is pending from then on.
const WINDOW_SPAN: Duration = Duration::from_secs(2);
/// How long a payer's nonce may stand still.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_DELAY: Duration = Duration::from_millis(20);

pub struct PayingKey {
    pub key: SecretKey,
    balance: u64,
}

pub struct Grant {
    pub to: Address,
    pub amount: u64,
    /// Whether the payer also owes the deposit.
    pub is_new: bool,
}

pub struct Treasury<'a> {
    context: &'a Context,
    client: &'a Client,
    /// The last one pays, and leaves when it cannot.
    pub payers: Vec<PayingKey>,
    pub deposit: u64,
    transfers_max: usize,
    window: SendWindow,
    /// How many transactions were pending after the last request.
    pending: u64,
}

impl<'a> Treasury<'a> {
    /// Waits for the payments that an interrupted run has left pending.
    pub fn open(context: &'a Context, client: &'a Client) -> Result<Self> {
        let chain: api::ChainParameters = client.get(paths::PARAMETERS)?;
        refuse_fees(client, &chain.state_proof)?;
        let mut payers = payers(context, client)?;
        for payer in &mut payers {
            payer.balance = await_commits(client, &payer.key, 0)?.account.balance.0;
        }
        payers.sort_by_key(|payer| payer.balance);
        let limits = chain.parameters;
        let fitting = limits.transaction_bytes_max / TRANSFER_BYTES;
        let transfers_max = fitting
            .min(u64::from(limits.operations_max))
            .clamp(1, TRANSFERS_MAX);
        Ok(Self {
            context,
            client,
            payers,
            deposit: limits.entry_deposit.0,
            transfers_max: usize::try_from(transfers_max).unwrap_or(1),
            window: SendWindow::new(WINDOW_SPAN, PENDING_FIRST, Instant::now()),
            pending: 0,
        })
    }

    pub fn supply(&self) -> u64 {
        self.payers.iter().map(|payer| payer.balance).sum()
    }

    /// Returns when a node has accepted the payments. [`Self::settle`] waits for their blocks.
    pub fn pay(&mut self, mut grants: &[Grant]) -> Result {
        while let Some(next) = grants.first() {
            let Some(mut payer) = self.payers.pop() else {
                let (amount, address) = (grouped(next.amount), next.to);
                return Err(too_poor(format!(
                    "no account can pay {amount} to {address:.12}"
                )));
            };
            let (first_nonce, room) = self.await_room(&payer.key)?;
            let mut operations = Vec::new();
            for grant in grants.iter().take(self.transfers_max * room) {
                let cost = grant.amount + if grant.is_new { self.deposit } else { 0 };
                let Some(rest) = payer.balance.checked_sub(cost) else {
                    break;
                };
                payer.balance = rest;
                let (to, amount) = (grant.to, Amount(grant.amount));
                operations.push(Operation::Transfer { to, amount });
            }
            grants = &grants[operations.len()..];
            if operations.is_empty() {
                await_commits(self.client, &payer.key, 0)?;
            } else {
                self.submit(&payer.key, first_nonce, &operations)?;
                self.pending += operations.len().div_ceil(self.transfers_max) as u64;
                self.payers.push(payer);
            }
        }
        Ok(())
    }

    pub fn settle(&self) -> Result {
        if let Some(payer) = self.payers.last() {
            await_commits(self.client, &payer.key, 0)?;
        }
        Ok(())
    }

    /// Returns the payer's next nonce, and how many transactions the next request may have.
    fn await_room(&mut self, key: &SecretKey) -> Result<(Nonce, usize)> {
        let limit = |window: &SendWindow| window.limit().min(PENDING_MAX);
        let found = await_commits(self.client, key, limit(&self.window) - 1)?;
        let pending = found.next_nonce.0.saturating_sub(found.account.nonce.0);
        self.window
            .record(self.pending.saturating_sub(pending), Instant::now());
        self.pending = pending;
        let room = usize::try_from(limit(&self.window).saturating_sub(pending)).unwrap_or(1);
        Ok((found.next_nonce, room.clamp(1, REQUEST_TRANSACTIONS_MAX)))
    }

    fn submit(&self, key: &SecretKey, first: Nonce, operations: &[Operation]) -> Result {
        let status: api::Status = self.client.get(paths::STATUS)?;
        let batches = operations.chunks(self.transfers_max);
        let sign = |(batch, nonce): (&[Operation], u64)| {
            let transaction = Transaction {
                chain: status.chain_id,
                sender: key.public_key(),
                nonce: Nonce(nonce),
                last_valid: Height(status.height.0.saturating_add(VALID_BLOCKS)),
                operations: batch.to_vec(),
            };
            codec::encode(&transaction.sign(key))
        };
        let signed: Vec<Vec<u8>> = batches.clone().zip(first.0..).map(sign).collect();
        let body: Vec<&[u8]> = signed.iter().map(Vec::as_slice).collect();
        for (batch, answer) in batches.zip(bulk::submit(self.client, &body, REQUEST_TIMEOUT)?) {
            // Another client may have taken the nonce. The sender tries again, or explains why not.
            if answer.is_rejected() {
                let options = Options::waiting(Some(COMMIT_TIMEOUT));
                sender(self.client, self.context)?.send(key, batch, options)?;
            }
        }
        Ok(())
    }
}

pub fn too_poor(message: String) -> Failure {
    Failure::failed("insufficient_balance", message)
        .help("use fewer --accounts, fewer --seconds, or a --fresh testnet")
}

/// The client keys without a passphrase that have an account, by address.
pub fn payers(context: &Context, client: &Client) -> Result<Vec<PayingKey>> {
    let names = Names::of(&context.dir);
    let mut payers = Vec::new();
    for name in names.client_keys()? {
        if node::config::KeyFile::read(&names.key_file(&name)?)?.is_protected() {
            continue;
        }
        let key = names.secret(&name)?;
        if let Some(found) = lookup(client, &key.address())? {
            let balance = found.account.balance.0;
            payers.push(PayingKey { key, balance });
        }
    }
    payers.sort_by_key(|payer| payer.key.address());
    payers.dedup_by_key(|payer| payer.key.address());
    Ok(payers)
}

/// Waits until at most `left` of the transactions that an account has pending now are still so.
fn await_commits(client: &Client, key: &SecretKey, left: u64) -> Result<api::Account> {
    let address = key.address();
    let mut found: api::Account = client.get(&paths::account(&address))?;
    let (target, mut moved) = (found.next_nonce.0.saturating_sub(left), Instant::now());
    while found.account.nonce.0 < target.min(found.next_nonce.0) {
        if moved.elapsed() > COMMIT_TIMEOUT {
            let message = format!("the transactions of {address:.12} are not being committed");
            return Err(Failure::failed("timeout", message)
                .help("check the nodes with `tintype status`, and run the benchmark again"));
        }
        std::thread::sleep(POLL_DELAY);
        let before = found.account.nonce;
        found = client.get(&paths::account(&address))?;
        if found.account.nonce != before {
            moved = Instant::now();
        }
    }
    Ok(found)
}

/// Fees would make the balances differ from those that the benchmark expects.
fn refuse_fees(client: &Client, state: &api::StateProof) -> Result {
    let place = Prefix::of(&Fees::key(&()).place(), 256);
    let found = get_entries(&ProofChecker::for_hints(client), client, state, place)?;
    match Fees::of_record(&(), found.first().map(|(_, record)| record)) {
        Ok(fees) if fees.are_zero() => Ok(()),
        _ => Err(Failure::usage("this chain has fees").help("measure on a testnet without them")),
    }
}
