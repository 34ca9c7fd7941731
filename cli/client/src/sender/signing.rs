//! Chooses a transaction's nonce and last valid height, and signs it.
//!
//! Both come from a node's word. A false one can delay the transaction, but not make a result wrong.

use super::{Options, nodes::SenderNodes, turn::LastSent};
use crate::{Client, Error, ErrorKind, ProofChecker, Result, get_prices, paths};
use api_types::{TransactionAnswer, TransactionStatusKind};
use ledger::{
    hash::Address,
    keys::SecretKey,
    meaning::Meaning,
    transaction::{Operation, SignedTransaction, Transaction},
    units::{Height, Nonce},
};
use std::time::{Duration, Instant};

/// How long a transaction may take from one node to another.
const SPREAD_TIMEOUT: Duration = Duration::from_secs(1);
const SPREAD_POLL: Duration = Duration::from_millis(3);
/// For how many blocks a transaction stays valid by default. A node that is behind uses some up.
const VALID_BLOCKS: u64 = 10_000;
/// How many last valid heights a key in a device chooses from.
const DEVICE_HEIGHTS: u64 = 16_384;

/// The next nonce of an account. If another process has just sent a transaction through another node, waits until this node has it, too.
pub(super) fn nonce_after(
    nodes: &SenderNodes<'_>,
    address: &Address,
    last_sent: Option<&LastSent>,
) -> Result<Nonce> {
    let deadline = Instant::now() + SPREAD_TIMEOUT;
    let mut next = account(nodes, address)?.next_nonce;
    let Some(last) = last_sent.filter(|last| last.nonce >= next) else {
        return Ok(next);
    };
    let on_its_way = || {
        // A known node has its token.
        let known = nodes.pool.all().iter().find(|node| node.url() == last.node);
        let node = known.map_or_else(|| nodes.node().for_url(&last.node), Clone::clone);
        let node = node.with_deadline(nodes.deadline);
        let path = paths::transaction(&last.id);
        let answer = node.get_within::<TransactionAnswer>(&path, SPREAD_TIMEOUT);
        answer.is_ok_and(|a| a.status != TransactionStatusKind::Unknown && !a.is_rejected())
    };
    // The chain may have been set back, or the transaction dropped.
    if last.node == nodes.node().url() || !on_its_way() {
        return Ok(next);
    }
    while last.nonce >= next && Instant::now() < deadline && nodes.has_time() {
        std::thread::sleep(SPREAD_POLL);
        next = account(nodes, address)?.next_nonce;
    }
    Ok(next)
}

pub(super) fn sign_with_nonce(
    nodes: &SenderNodes<'_>,
    key: &SecretKey,
    operations: &[Operation],
    nonce: Nonce,
    options: Options,
) -> Result<SignedTransaction> {
    let head = nodes.node().get::<api_types::Status>(paths::STATUS)?.height;
    let valid_for = options.valid_for.unwrap_or(VALID_BLOCKS);
    let mut transaction = Transaction {
        chain: nodes.chain,
        sender: key.public_key(),
        nonce,
        last_valid: Height(head.0.saturating_add(valid_for)),
        operations: operations.to_vec(),
    };
    if options.nonce.is_some() && options.valid_for.is_some() {
        return Ok(transaction.try_sign(key, None)?);
    }
    let mut salt = [0; 32];
    ledger::random::fill(&mut salt);
    if key.try_seed().is_none() && transaction.uses_nonce() {
        vary_for_device(&nodes.node(), &mut transaction, options.valid_for)?;
    }
    Ok(transaction.try_sign(key, Some(&salt))?)
}

/// A device cannot salt its signature, so the transaction itself must differ from an equal one.
/// Before protocol 11 only its last valid height can, which makes a collision rare.
fn vary_for_device(node: &Client, transaction: &mut Transaction, valid_for: Option<u64>) -> Result {
    let rules = get_prices(&ProofChecker::for_hints(node), node)?.rules;
    let mut salt = [0; 16];
    ledger::random::fill(&mut salt);
    let blocks = ledger::random::number() % DEVICE_HEIGHTS;
    match valid_for {
        _ if rules.has_references => transaction
            .operations
            .push(Meaning::Salt(&salt).operation()),
        None => transaction.last_valid = transaction.last_valid.after(blocks),
        // The caller relies on its expiry.
        Some(valid_for) => transaction.last_valid.0 -= blocks % valid_for.div_ceil(2).max(1),
    }
    Ok(())
}

pub(super) fn account(nodes: &SenderNodes<'_>, address: &Address) -> Result<api_types::Account> {
    let read = || {
        let account = nodes.node().get(&paths::account(&address));
        account.map_err(|error| nodes.unless_replaced(error))
    };
    let mut account = read();
    if nodes.has_others()
        && account
            .as_ref()
            .is_err_and(|error| error.code == "not_found")
    {
        nodes.move_to_newest();
        account = read();
    }
    match account {
        Err(error) if error.code == "not_found" => {
            let message = format!("account {} does not exist", address.to_bech32());
            Err(Error::new(ErrorKind::Refused, "unknown_account", message)
                .help("the first transfer to an address creates its account"))
        }
        account => account,
    }
}
