//! Signs transactions, sends them, and reports only what is proven about them.
//!
//! [`payment`] signs a transaction, and [`delivery`] sends its bytes until there is [`evidence`] of
//! its fate. A call moves to a new nonce only on proof that another transaction has used the old
//! one, so no node can make it pay twice. A call that ends without proof leaves one of the
//! [`notes`], which an identical call takes over. `docs/reference/transactions.md` has the rule,
//! which all clients share.
//!
//! A node that is behind, or two senders at once, can give two equal payments the same nonce. Their
//! signatures are salted, so their ids differ: one wins, and the other is signed again.

mod delivery;
mod evidence;
mod nodes;
mod notes;
mod once;
mod outcome;
mod payment;
mod recipients;
mod seeded_key;
mod signing;
mod spread;
mod trust;
mod turn;

pub use notes::forget_note;
pub use recipients::NEW_ADDRESS_CODE;
pub use seeded_key::{SEEDED_KEY_MARK, is_seeded_key};

use crate::{CANCELLED_CODE, CancelToken, Client, Error, ErrorKind, NodePool, Result, paths};
use api_types::{DryRun, TransactionAnswer};
use delivery::{Delivered, Delivery, SUBMIT_TIMEOUT};
use ledger::{
    codec,
    genesis::Genesis,
    hash::{Address, ChainId, TxId},
    keys::SecretKey,
    transaction::{Operation, SignedTransaction, TRANSACTION_BYTES_MAX},
    units::Nonce,
};
use nodes::SenderNodes;
use notes::{HeldNote, Notes};
use outcome::check_outcome;
use payment::Payment;
use recipients::ConfirmedAddresses;
use signing::{account, sign_with_nonce};
use std::{
    cell::Cell,
    path::{Path, PathBuf},
    sync::{Arc, Mutex},
    time::Duration,
};
use trust::SenderTrust;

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

/// Signs and sends transactions, and verifies their results.
///
/// Keep one sender for many calls: if a call ends undecided, an identical call through the same
/// sender waits for that transaction instead of paying twice.
pub struct Sender {
    pool: NodePool,
    chain: ChainId,
    on_progress: Option<fn(SendProgress)>,
    on_signed: Option<fn(&SignedTransaction)>,
    /// Where the processes of this user take turns, see [`turn`].
    turns: Option<PathBuf>,
    spreads_pending: bool,
    trust: SenderTrust,
    notes: Option<Notes>,
    /// The note of the last result. It stays in its folder until the caller has had time to show
    /// that result, which is until the next result or the end of this sender.
    settled: Cell<Option<HeldNote>>,
    /// What identifies a call in place of its operations.
    call_name: Option<Vec<Operation>>,
    pays_again: bool,
    confirmed: Arc<Mutex<ConfirmedAddresses>>,
    accepts_new_addresses: bool,
    cancel: CancelToken,
}

impl Drop for Sender {
    fn drop(&mut self) {
        self.settled.take().into_iter().for_each(HeldNote::forget);
    }
}

/// How far a transaction is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SendProgress {
    /// It is signed and will be sent now. From here on it may be committed, whatever happens to the client.
    Signed(TxId),
    /// Its call has a result.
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
            pool: NodePool::new(client.clone(), []),
            chain: status.chain_id,
            on_progress: None,
            on_signed: None,
            turns: None,
            spreads_pending: true,
            trust: SenderTrust::default(),
            notes: Some(Notes::Memory(Arc::default())),
            settled: Cell::new(None),
            call_name: None,
            pays_again: false,
            confirmed: Arc::default(),
            accepts_new_addresses: false,
            cancel: CancelToken::default(),
        })
    }

    /// Signs for the chain of this genesis, and verifies results from it. Without one, a sender
    /// takes the chain of its first node, verifies results on that chain, and sets `verified` to false.
    #[must_use]
    pub fn trusting(mut self, genesis: Genesis) -> Self {
        self.chain = genesis.chain_id();
        self.trust = SenderTrust::given(genesis);
        self
    }

    /// Once the token is cancelled, calls send nothing new, and end with [`CANCELLED_CODE`] unless
    /// they have a result. As after a timeout, a transaction in the details may still be committed.
    #[must_use]
    pub fn cancelled_by(mut self, token: CancelToken) -> Self {
        self.cancel = token;
        self
    }

    fn refuse_if_cancelled(&self) -> Result {
        if self.cancel.is_cancelled() {
            return Err(Error::failed(CANCELLED_CODE, "the sender was cancelled"));
        }
        Ok(())
    }

    /// A cancelled call ends as if its time were over.
    fn name_cancellation(&self, mut error: Error) -> Error {
        if let (Err(cancelled), Some(last_valid)) =
            (self.refuse_if_cancelled(), error.details.get("last_valid"))
            && error
                .details
                .get("status")
                .is_some_and(|status| status != "failed")
        {
            error.message = format!(
                "{cancelled}; its transaction may still be committed until height {last_valid}"
            );
            (error.kind, error.code) = (cancelled.kind, cancelled.code);
        }
        error
    }

    /// A sender that pays although an identical call of this one was left undecided.
    #[must_use]
    pub fn again(&self) -> Self {
        let mut sender = self.sharing();
        sender.pays_again = true;
        sender
    }

    /// A sender that also gives money and rights to addresses and keys that the chain does not know.
    /// See also [`Sender::recipient`].
    #[must_use]
    pub fn new_address(&self) -> Self {
        let mut sender = self.sharing();
        sender.accepts_new_addresses = true;
        sender
    }

    /// A sender with the same settings, which shares what this one has learned and noted.
    fn sharing(&self) -> Self {
        Self {
            pool: self.pool.clone(),
            turns: self.turns.clone(),
            trust: self.trust.clone(),
            notes: self.notes.clone(),
            settled: Cell::new(None),
            call_name: self.call_name.clone(),
            confirmed: self.confirmed.clone(),
            cancel: self.cancel.clone(),
            ..*self
        }
    }

    /// Notes undecided transactions in this folder instead of in memory, so that another process can
    /// take them over. With `None`, no call takes another one over.
    #[must_use]
    pub fn noting_in(mut self, dir: Option<&Path>) -> Self {
        self.notes = dir.map(Notes::in_folder);
        self
    }

    /// Takes all calls as identical to one with these operations. This is for a caller that derives
    /// its operations from the state, so that its repeat has other ones.
    #[must_use]
    pub fn naming_calls(mut self, operations: Vec<Operation>) -> Self {
        self.call_name = Some(operations);
        self
    }

    /// Keeps the note of the last call, because its result has not reached the user.
    pub fn keep_last_note(&self) {
        drop(self.settled.take());
    }

    /// Uses this folder to agree on nonces with other processes that send from the same accounts.
    #[must_use]
    pub fn in_turns(mut self, dir: PathBuf) -> Self {
        self.turns = Some(dir);
        self
    }

    /// Sends through one of these nodes if the first one does not answer any more, is behind, or
    /// does not pass a transaction on.
    #[must_use]
    pub fn or_through(mut self, others: Vec<Client>) -> Self {
        self.pool = NodePool::new(self.pool.all()[0].clone(), others);
        self
    }

    /// Sets whether a transaction that stays pending is also given to the other nodes, as it is by
    /// default. Turn this off to test one side of a partition.
    #[must_use]
    pub const fn spreading_pending(mut self, spreads_pending: bool) -> Self {
        self.spreads_pending = spreads_pending;
        self
    }

    /// The node that the next call begins with.
    pub fn node(&self) -> &Client {
        self.pool.node()
    }

    /// The nodes that this sender uses. They all read what it has written.
    pub const fn pool(&self) -> &NodePool {
        &self.pool
    }

    /// The nodes for a call that begins now and may take as long as `wait`.
    fn nodes(&self, wait: Option<Duration>) -> SenderNodes<'_> {
        let first = self.pool.all()[0].within(wait.unwrap_or(Duration::MAX));
        SenderNodes {
            pool: &self.pool,
            chain: self.chain,
            trust: &self.trust,
            deadline: first.deadline(),
            cancel: &self.cancel,
            spreads_pending: self.spreads_pending,
        }
    }

    /// Calls `on_progress` before a transaction is sent, and when its outcome is known.
    #[must_use]
    pub fn on_progress(mut self, on_progress: fn(SendProgress)) -> Self {
        self.on_progress = Some(on_progress);
        self
    }

    /// Calls `on_signed` with a transaction before it is sent.
    #[must_use]
    pub fn on_signed(mut self, on_signed: fn(&SignedTransaction)) -> Self {
        self.on_signed = Some(on_signed);
        self
    }

    /// The chain that transactions are signed for.
    pub const fn chain(&self) -> ChainId {
        self.chain
    }

    fn report(&self, progress: SendProgress) {
        if let Some(on_progress) = self.on_progress {
            on_progress(progress);
        }
    }

    /// Signs and sends a transaction, and waits until it is committed if `options` say so.
    ///
    /// # Errors
    /// [`ErrorKind::Refused`] if the transaction is rejected or fails, [`ErrorKind::Failed`] on a timeout.
    /// [`ErrorKind::Unreachable`] if no proof came, or the transaction was dropped after a node had
    /// accepted it. Unless `details["status"]` is `failed`, a transaction whose `id` is in the details
    /// may still be committed until the height `last_valid`. The same call then waits for that
    /// transaction again, or fails with `already_sent` after ten minutes, see [`Sender::again`].
    ///
    /// `new_address` if the chain does not know a recipient, see [`Sender::new_address`].
    pub fn send(
        &self,
        key: &SecretKey,
        operations: &[Operation],
        options: Options,
    ) -> Result<TransactionAnswer> {
        seeded_key::check(key, self.pool.all())?;
        let nodes = self.nodes(options.wait);
        once::send(&nodes, key.address(), operations, || {
            let payment = Payment {
                sender: self,
                nodes: &nodes,
                key,
                operations,
                options,
            };
            payment.run()
        })
        .map_err(|error| self.name_cancellation(error))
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
    ) -> Result<TransactionAnswer> {
        let reference = ledger::reference::operation(reference)
            .map_err(|why| Error::new(ErrorKind::Refused, "malformed", why.to_string()))?;
        self.send(key, &[operations, &[reference]].concat(), options)
    }

    /// What [`Sender::send_once`] would return without sending, if the operations end with a
    /// [reference](ledger::reference::operation) that was applied.
    pub fn first_result(
        &self,
        account: Address,
        operations: &[Operation],
    ) -> Result<Option<TransactionAnswer>> {
        once::first_result(&self.nodes(None), account, operations)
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
        let (nodes, transaction) = (self.nodes(wait), &signed.transaction);
        once::send(
            &nodes,
            transaction.account(),
            &transaction.operations,
            || {
                self.refuse_if_cancelled()?;
                self.announce(signed)?;
                let delivered = Delivery::new(&nodes, signed, wait, None, None).run()?;
                if matches!(delivered, Delivered::Proven(_)) {
                    self.settle(signed, None);
                }
                check_outcome(delivered.verdict(), wait)
            },
        )
        .map_err(|error| self.name_cancellation(error))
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
        seeded_key::check(key, self.pool.all())?;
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
        seeded_key::check(key, self.pool.all())?;
        let nodes = self.nodes(options.wait);
        self.check_recipients(&nodes, key, operations)?;
        let nonce = match options.nonce {
            Some(nonce) => nonce,
            None => account(&nodes, &key.address())?.next_nonce,
        };
        sign_with_nonce(&nodes, key, operations, nonce, options)
    }

    /// Checks that a transaction can be sent, and tells the caller that it will be.
    fn announce(&self, signed: &SignedTransaction) -> Result {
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
        self.report(SendProgress::Signed(signed.id()));
        Ok(())
    }

    /// Ends a transaction whose result needs no repeat.
    fn settle(&self, signed: &SignedTransaction, note: Option<HeldNote>) {
        self.report(SendProgress::Settled(signed.id()));
        let before = self.settled.replace(note);
        before.into_iter().for_each(HeldNote::forget);
    }
}

#[cfg(test)]
mod tests;
