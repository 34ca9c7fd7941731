//! One call of [`Sender::send`]: takes over what an identical call has left undecided, and signs a
//! new transaction only when the one before is proven dead.

use super::{
    Options, Sender,
    delivery::{Delivered, Delivery, retry_delay},
    evidence::{Evidence, Fate},
    nodes::SenderNodes,
    notes::{HeldNote, Notes},
    outcome::check_outcome,
    signing::{nonce_after, sign_with_nonce},
    turn::Turn,
};
use crate::{Error, ErrorKind, Result, clock::now};
use api_types::{TransactionAnswer, TransactionStatusKind};
use ledger::{
    codec,
    hash::{Domain, Hash, hash},
    keys::SecretKey,
    reference,
    transaction::{Operation, SignedTransaction},
};
use serde_json::json;
use std::time::Instant;

/// How often a call that does not wait signs again, because another client has used its nonce.
const ATTEMPTS_MAX: u32 = 10;
/// After this time, the user may have seen the result elsewhere, and mean a new payment.
const REPEAT_MS_MAX: u64 = 10 * 60 * 1000;
/// So many nodes are asked for the result of an old note.
const ASKED_NODES_MAX: usize = 8;

pub(super) struct Payment<'a> {
    pub sender: &'a Sender,
    pub nodes: &'a SenderNodes<'a>,
    pub key: &'a SecretKey,
    pub operations: &'a [Operation],
    pub options: Options,
}

impl Payment<'_> {
    pub fn run(&self) -> Result<TransactionAnswer> {
        let start = Instant::now();
        let finish = |mut verdict: TransactionAnswer| {
            let elapsed = u64::try_from(start.elapsed().as_millis()).unwrap_or(u64::MAX);
            verdict.elapsed_ms = Some(elapsed);
            verdict
        };
        if let Some(left) = self.notes().and_then(|notes| notes.take(self.call())) {
            if self.sender.pays_again {
                left.forget();
            } else if let Some(verdict) = self.take_over(left, finish)? {
                return Ok(verdict);
            }
        }
        self.sender
            .check_recipients(self.nodes, self.key, self.operations)?;
        let mut attempt = 0;
        loop {
            attempt += 1;
            let (signed, turn) = self.sign()?;
            self.sender.refuse_if_cancelled()?;
            self.sender.announce(&signed)?;
            let note = self
                .notes()
                .and_then(|notes| notes.add(self.call(), &signed));
            let key = self.options.nonce.is_none().then_some(self.key);
            let delivered = Delivery::new(self.nodes, &signed, self.options.wait, turn, key).run();
            let has_attempts = self.options.wait.is_some() || attempt < ATTEMPTS_MAX;
            if let Ok(Delivered::Proven(Fate::Dead(verdict))) = &delivered
                && verdict.replaced_by.is_some()
                && key.is_some()
                && has_attempts
            {
                self.nodes.pause(retry_delay(attempt));
                if self.nodes.has_time() {
                    self.sender.settle(&signed, note);
                    continue;
                }
            }
            return self.conclude(&signed, note, delivered, finish);
        }
    }

    /// A fixed nonce and a reference are applied once anyway, so they need no note.
    fn notes(&self) -> Option<&Notes> {
        let is_once = self.options.nonce.is_some() || reference::text_in(self.operations).is_some();
        self.sender.notes.as_ref().filter(|_| !is_once)
    }

    /// Identical calls have the same hash.
    fn call(&self) -> Hash {
        let operations = self.sender.call_name.as_deref().unwrap_or(self.operations);
        let call = (self.nodes.chain, self.key.address(), operations);
        hash(Domain::TransactionPayload, &codec::encode(&call))
    }

    /// The result of the noted transaction. `None` if that has provably paid nothing, so that this
    /// call can sign a new one.
    fn take_over(
        &self,
        mut held: HeldNote,
        finish: impl Fn(TransactionAnswer) -> TransactionAnswer,
    ) -> Result<Option<TransactionAnswer>> {
        let (signed, was_refused) = (held.note.signed.clone(), held.note.was_refused);
        let is_late = now().0.abs_diff(held.note.attempted_at.0) > REPEAT_MS_MAX;
        let evidence = Evidence::new(self.nodes, &signed);
        let mut fate = evidence.fate(&self.nodes.node());
        if is_late && fate.is_none() {
            let mut others = self.nodes.others().into_iter().take(ASKED_NODES_MAX);
            fate = others.find_map(|other| evidence.fate(&self.nodes.limited(&other)));
        }
        let is_unused = || evidence.nonce_unused_at(&self.nodes.node()).is_some();
        let is_repeat = fate.is_some() || !was_refused;
        let delivered = match fate {
            Some(Fate::InBlock(first)) if is_late => {
                if first.status == TransactionStatusKind::Committed {
                    return Err(already_sent(&signed, Some(&first)));
                }
                held.forget();
                return Ok(None);
            }
            Some(fate) => Ok(Delivered::Proven(fate)),
            // Only one key of an account is valid for a nonce, so only one of the two can be applied.
            None if was_refused
                && signed.transaction.sender != self.key.public_key()
                && is_unused() =>
            {
                held.forget();
                return Ok(None);
            }
            None if is_late && !(was_refused && is_unused()) => {
                return Err(already_sent(&signed, None));
            }
            None => {
                self.sender.announce(&signed)?;
                held.record_attempt(false);
                let delivery =
                    Delivery::new(self.nodes, &signed, self.options.wait, None, Some(self.key));
                delivery.sent_before(!was_refused).run()
            }
        };
        if let Ok(Delivered::Proven(Fate::Dead(_))) = delivered {
            self.sender.settle(&signed, Some(held));
            return Ok(None);
        }
        let repeated = |verdict| TransactionAnswer {
            repeated: is_repeat.then_some(true),
            ..finish(verdict)
        };
        self.conclude(&signed, Some(held), delivered, repeated)
            .map(Some)
    }

    /// Signs with the account's next nonce. The turn lasts until a node has the transaction.
    fn sign(&self) -> Result<(SignedTransaction, Option<Turn>)> {
        let Self {
            nodes,
            key,
            options,
            ..
        } = *self;
        let address = key.address();
        let turns = self
            .sender
            .turns
            .as_ref()
            .filter(|_| options.nonce.is_none());
        // Sending works without a turn, so half of the time stays for it.
        let limit = nodes.time_left().map(|left| left / 2);
        let mut turn = turns.and_then(|dir| Turn::wait(dir, &address, limit));
        let last_sent = turn.as_mut().and_then(Turn::last_sent);
        let signed = nodes.ask(|| {
            let nonce = match options.nonce {
                Some(nonce) => nonce,
                None => nonce_after(nodes, &address, last_sent.as_ref())?,
            };
            sign_with_nonce(nodes, key, self.operations, nonce, options)
        })?;
        Ok((signed, turn))
    }

    /// Converts the end of a delivery to the call's result, and keeps the note if that is unproven.
    fn conclude(
        &self,
        signed: &SignedTransaction,
        note: Option<HeldNote>,
        delivered: Result<Delivered>,
        finish: impl Fn(TransactionAnswer) -> TransactionAnswer,
    ) -> Result<TransactionAnswer> {
        let is_proven = matches!(delivered, Ok(Delivered::Proven(_)));
        let result = delivered
            .and_then(|delivered| check_outcome(finish(delivered.verdict()), self.options.wait));
        let error = match result {
            Err(error) if !is_proven => error,
            result => {
                self.sender.settle(signed, note);
                return result;
            }
        };
        let Some(mut note) = note else {
            return Err(error);
        };
        let was_refused = error.kind == ErrorKind::Refused
            || error.details.get("status") == Some(&json!(TransactionStatusKind::Failed));
        note.record_attempt(was_refused);
        if was_refused {
            return Err(error);
        }
        Err(error.help(format!(
            "send it again in the same way within ten minutes, which only waits for this transaction, or look it up with `tintype query tx {}`; `tintype status` shows whether the validators are running",
            signed.id()
        )))
    }
}

/// The error for an identical call that comes too late to be taken for a repeat.
fn already_sent(signed: &SignedTransaction, first: Option<&TransactionAnswer>) -> Error {
    let (id, height) = (signed.id(), first.and_then(|first| first.height));
    let status = first.map_or(TransactionStatusKind::Unknown, |first| first.status);
    let result = match height {
        Some(height) => format!("was committed at height {height}"),
        None => "may be committed".to_owned(),
    };
    let message = format!(
        "nothing was sent, because an identical transaction was left undecided earlier: {id} {result}"
    );
    let first = json!({"id": id, "status": status, "height": height});
    Error::new(ErrorKind::Refused, "already_sent", message)
        .help("if you mean a further transaction, add --again, or use `Sender::again` in Rust")
        .with_details(&json!({"status": "failed", "first": first}))
}
