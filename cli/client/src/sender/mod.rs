//! Signs transactions, sends them, and waits until they are committed.
//!
//! A transaction is signed again with a new nonce only after the node reported that it is in no block and never will be. As long as it
//! could still be committed it is never replaced, so no operation is applied twice.
//!
//! If the node dies or its answer is unclear, the same signed transaction is sent again, see
//! [`delivery`].
//!
//! A node that is behind, or two senders at once, can give two equal payments the same nonce. Their
//! signatures are salted, so their ids differ: one wins, and the other is signed again.

mod delivery;
mod nodes;
mod once;
mod outcome;
mod spread;
mod turn;

use crate::{Client, Error, ErrorKind, Explained, ProofChecker, Result, get_prices, paths};
use api_types::{DryRun, TransactionAnswer, TransactionStatusKind};
use delivery::{Delivery, SUBMIT_TIMEOUT, retry_delay};
use ledger::{
    codec,
    hash::{Address, ChainId, TxId},
    keys::SecretKey,
    meaning::Meaning,
    transaction::{Operation, SignedTransaction, TRANSACTION_BYTES_MAX, Transaction},
    units::{Height, Nonce},
};
use nodes::SenderNodes;
use outcome::{Verdict, check_outcome, lost_nonce_race};
use std::{
    cell::Cell,
    path::PathBuf,
    time::{Duration, Instant},
};
use turn::{LastSent, Turn};

/// How often a transaction is signed again because another client used its nonce. If the client waits, it tries for as long as it waits.
const ATTEMPTS_MAX: u32 = 10;
/// How long a transaction may take from one node to another.
const SPREAD_TIMEOUT: Duration = Duration::from_secs(1);
const SPREAD_POLL: Duration = Duration::from_millis(3);
/// For how many blocks a transaction stays valid by default. A node that is behind uses some up.
const VALID_BLOCKS: u64 = 10_000;
/// How many last valid heights a key in a device chooses from.
const DEVICE_HEIGHTS: u64 = 16_384;

#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// A fixed nonce. The transaction is then never signed again.
    pub nonce: Option<Nonce>,
    /// For how many blocks the transaction stays valid. By default 10,000. Only with both
    /// this and `nonce` do equal operations at one height give the same transaction.
    pub valid_for: Option<u64>,
    /// How long the whole call may take until the transaction is committed, with all retries.
    /// `None` returns as soon as the node has accepted it.
    pub wait: Option<Duration>,
}

impl Options {
    /// The account's next nonce and the usual validity, with this [`Self::wait`].
    pub const fn waiting(wait: Option<Duration>) -> Self {
        Self {
            nonce: None,
            valid_for: None,
            wait,
        }
    }
}

/// Signs and sends transactions.
pub struct Sender {
    /// The node to send through, and those that can replace it.
    nodes: Vec<Client>,
    /// The index of the node in use.
    current: Cell<usize>,
    chain: ChainId,
    on_progress: Option<fn(Progress)>,
    on_signed: Option<fn(&SignedTransaction)>,
    /// Where the processes of this user take turns, see [`turn`].
    turns: Option<PathBuf>,
    spreads_pending: bool,
}

/// How far a transaction is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Progress {
    /// It is signed and will be sent now. From here on it may be committed, whatever happens to the client.
    Signed(TxId),
    /// The node has said what became of it.
    Settled(TxId),
}

impl Sender {
    /// Sends through `client`, for the chain that its node follows.
    ///
    /// # Errors
    /// [`ErrorKind::Unreachable`].
    pub fn new(client: &Client) -> Result<Self> {
        let status: api_types::Status = client.get(paths::STATUS)?;
        Ok(Self {
            nodes: vec![client.clone()],
            current: Cell::new(0),
            chain: status.chain_id,
            on_progress: None,
            on_signed: None,
            turns: None,
            spreads_pending: true,
        })
    }

    /// Uses this folder to agree on nonces with other processes that send from the same accounts.
    #[must_use]
    pub fn in_turns(self, dir: PathBuf) -> Self {
        let turns = Some(dir);
        Self { turns, ..self }
    }

    /// Sends through one of these nodes if the first one does not answer any more, is behind, or
    /// does not pass a transaction on.
    #[must_use]
    pub fn or_through(mut self, others: Vec<Client>) -> Self {
        self.nodes.truncate(1);
        self.nodes.extend(others);
        self.current.set(0);
        self
    }

    /// Sets whether a transaction that stays pending is also given to the other nodes, as it is by
    /// default. Turn this off to test one side of a partition.
    #[must_use]
    pub fn spreading_pending(self, spreads_pending: bool) -> Self {
        Self {
            spreads_pending,
            ..self
        }
    }

    /// The node that the next call begins with.
    pub fn node(&self) -> &Client {
        &self.nodes[self.current.get()]
    }

    /// The nodes for a call that begins now and may take as long as `wait`.
    fn nodes(&self, wait: Option<Duration>) -> SenderNodes<'_> {
        let first = self.nodes[0].within(wait.unwrap_or(Duration::MAX));
        SenderNodes {
            all: &self.nodes,
            current: &self.current,
            chain: self.chain,
            deadline: first.deadline(),
            spreads_pending: self.spreads_pending,
        }
    }

    /// Calls `on_progress` before a transaction is sent, and when its outcome is known.
    #[must_use]
    pub fn on_progress(self, on_progress: fn(Progress)) -> Self {
        Self {
            on_progress: Some(on_progress),
            ..self
        }
    }

    /// Calls `on_signed` with a transaction before it is sent.
    #[must_use]
    pub fn on_signed(self, on_signed: fn(&SignedTransaction)) -> Self {
        let on_signed = Some(on_signed);
        Self { on_signed, ..self }
    }

    /// The chain that transactions are signed for.
    pub const fn chain(&self) -> ChainId {
        self.chain
    }

    fn report(&self, progress: Progress) {
        if let Some(on_progress) = self.on_progress {
            on_progress(progress);
        }
    }

    /// Signs and sends a transaction, and waits until it is committed if `options` say so.
    ///
    /// # Errors
    /// [`ErrorKind::Refused`] if the transaction is rejected or fails, [`ErrorKind::Failed`] on a timeout.
    /// [`ErrorKind::Unreachable`] if no clear answer came, or the transaction was dropped after a
    /// node had accepted it. Unless `details["status"]` is `failed`, a transaction whose `id` is in
    /// the details may still be committed until the height `last_valid`: do not send a new one.
    pub fn send(
        &self,
        key: &SecretKey,
        operations: &[Operation],
        options: Options,
    ) -> Result<TransactionAnswer> {
        Ok(self.send_explained(key, operations, options)?.answer)
    }

    /// Like [`Sender::send`], with the last valid height of a pending transaction.
    pub fn send_explained(
        &self,
        key: &SecretKey,
        operations: &[Operation],
        options: Options,
    ) -> Result<Explained<TransactionAnswer>> {
        let nodes = self.nodes(options.wait);
        once::send(&nodes, key.address(), operations, || {
            self.send_anew(&nodes, key, operations, options)
        })
    }

    /// Like [`Sender::send`], but the chain applies the operations once for this account and
    /// reference. After any error or crash, call it again: a repeat returns the first result.
    ///
    /// # Errors
    /// As [`Sender::send`], and `reference_used` if the reference was applied with other operations.
    pub fn send_once(
        &self,
        key: &SecretKey,
        operations: &[Operation],
        reference: &str,
        options: Options,
    ) -> Result<Explained<TransactionAnswer>> {
        let reference = ledger::reference::operation(reference)
            .map_err(|why| Error::new(ErrorKind::Refused, "malformed", why.to_string()))?;
        self.send_explained(key, &[operations, &[reference]].concat(), options)
    }

    /// What [`Sender::send_once`] would return without sending, if the operations end with a
    /// [reference](ledger::reference::operation) that was applied.
    pub fn first_result(
        &self,
        account: Address,
        operations: &[Operation],
    ) -> Result<Option<Explained<TransactionAnswer>>> {
        once::first_result(&self.nodes(None), account, operations)
    }

    fn send_anew(
        &self,
        nodes: &SenderNodes<'_>,
        key: &SecretKey,
        operations: &[Operation],
        options: Options,
    ) -> Result<Verdict> {
        let (start, mut attempt) = (Instant::now(), 0);
        loop {
            attempt += 1;
            let mut verdict = self.attempt(nodes, key, operations, options)?;
            let elapsed = u64::try_from(start.elapsed().as_millis()).unwrap_or(u64::MAX);
            verdict.answer.elapsed_ms = Some(elapsed);
            let has_attempts = options.wait.is_some() || attempt < ATTEMPTS_MAX;
            let may_retry = options.nonce.is_none() && has_attempts && lost_nonce_race(&verdict);
            if may_retry {
                nodes.pause(retry_delay(attempt));
            }
            if !may_retry || !nodes.has_time() {
                return check_outcome(verdict, options.wait);
            }
        }
    }

    /// Sends a transaction that was signed before, and waits until it is committed if `wait` says so. Sending it again has no further effect.
    ///
    /// # Errors
    /// As [`Sender::send`].
    pub fn send_signed(
        &self,
        signed: &SignedTransaction,
        wait: Option<Duration>,
    ) -> Result<TransactionAnswer> {
        Ok(self.send_signed_explained(signed, wait)?.answer)
    }

    /// Like [`Sender::send_signed`], with the last valid height of a pending transaction.
    pub fn send_signed_explained(
        &self,
        signed: &SignedTransaction,
        wait: Option<Duration>,
    ) -> Result<Explained<TransactionAnswer>> {
        let (nodes, transaction) = (self.nodes(wait), &signed.transaction);
        once::send(
            &nodes,
            transaction.account(),
            &transaction.operations,
            || {
                check_outcome(
                    self.submit(&nodes, signed, wait.is_some(), None, None)?,
                    wait,
                )
            },
        )
    }

    /// Asks the node what a transaction would do in the next block. Nothing is sent.
    ///
    /// # Errors
    /// If the node refuses to execute it.
    pub fn dry_run(
        &self,
        key: &SecretKey,
        operations: &[Operation],
        options: Options,
    ) -> Result<DryRun> {
        Ok(self.dry_run_explained(key, operations, options)?.answer)
    }

    /// Like [`Sender::dry_run`], with the operation that would fail.
    pub fn dry_run_explained(
        &self,
        key: &SecretKey,
        operations: &[Operation],
        options: Options,
    ) -> Result<Explained<DryRun>> {
        let nodes = self.nodes(options.wait);
        // Other transactions of the account may be pending. They are not in the state that this one is applied to.
        let nonce = match options.nonce {
            Some(nonce) => nonce,
            None => account(&nodes, &key.address())?.account.nonce,
        };
        let signed = sign_with_nonce(&nodes, key, operations, nonce, options)?;
        let path = format!("{}?dry_run=true", paths::TRANSACTIONS);
        let body = hex::encode(codec::encode(&signed));
        nodes.node().upload(&path, &body, SUBMIT_TIMEOUT)
    }

    /// Signs a transaction without sending it.
    ///
    /// # Errors
    /// If the node does not know the account.
    pub fn sign(
        &self,
        key: &SecretKey,
        operations: &[Operation],
        options: Options,
    ) -> Result<SignedTransaction> {
        let nodes = self.nodes(options.wait);
        let nonce = match options.nonce {
            Some(nonce) => nonce,
            None => account(&nodes, &key.address())?.next_nonce,
        };
        sign_with_nonce(&nodes, key, operations, nonce, options)
    }

    fn attempt(
        &self,
        nodes: &SenderNodes<'_>,
        key: &SecretKey,
        operations: &[Operation],
        options: Options,
    ) -> Result<Verdict> {
        let address = key.address();
        let turns = self.turns.as_ref().filter(|_| options.nonce.is_none());
        // Sending works without a turn, so half of the time stays for it.
        let limit = nodes.time_left().map(|left| left / 2);
        let mut turn = turns.and_then(|dir| Turn::wait(dir, &address, limit));
        let last_sent = turn.as_mut().and_then(Turn::last_sent);
        let sign = || {
            let nonce = match options.nonce {
                Some(nonce) => nonce,
                None => nonce_after(nodes, &address, last_sent.as_ref())?,
            };
            sign_with_nonce(nodes, key, operations, nonce, options)
        };
        let mut signed = sign();
        for _ in 1..nodes.all.len() {
            match &signed {
                Err(e) if e.kind == ErrorKind::Unreachable && nodes.replace() => signed = sign(),
                _ => break,
            }
        }
        let key = options.nonce.is_none().then_some(key);
        self.submit(nodes, &signed?, options.wait.is_some(), turn, key)
    }

    fn submit(
        &self,
        nodes: &SenderNodes<'_>,
        signed: &SignedTransaction,
        waits: bool,
        turn: Option<Turn>,
        key: Option<&SecretKey>,
    ) -> Result<Verdict> {
        let id = signed.id();
        let size = codec::encode(signed).len();
        if size > TRANSACTION_BYTES_MAX {
            // Nodes end the connection while such a request arrives.
            let message =
                format!("the transaction has {size} bytes; {TRANSACTION_BYTES_MAX} are allowed");
            return Err(Error::new(ErrorKind::Refused, "too_large", message)
                .help("split it into smaller transactions"));
        }
        if let Some(on_signed) = self.on_signed {
            on_signed(signed);
        }
        self.report(Progress::Signed(id));
        let verdict = Delivery::new(nodes, signed, waits, turn, key).run()?;
        nodes.remember(&verdict);
        if verdict.height.is_some() || verdict.is_rejected() {
            self.report(Progress::Settled(id));
        }
        Ok(verdict)
    }
}

/// The next nonce of an account. If another process has just sent a transaction through another node, waits until this node has it, too.
fn nonce_after(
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
        let node = nodes
            .node()
            .for_url(&last.node)
            .with_deadline(nodes.deadline);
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

fn sign_with_nonce(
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

fn account(nodes: &SenderNodes<'_>, address: &Address) -> Result<api_types::Account> {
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

#[cfg(test)]
mod tests;
