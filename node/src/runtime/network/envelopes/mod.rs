//! Checks the transactions of peers: verifies each envelope, and passes it to the network core and the replica.
//!
//! Valid envelopes cost their sender nothing, so this module decides which ones are worth checking before it verifies any signature:
//!
//! - An envelope is ignored if none of its transactions can be in a block, as far as this node knows. This includes the transactions of
//!   an account that this node does not know yet: the node that accepted them announces them until they are in a block, and this node
//!   then asks for them.
//! - Validators pay for transactions that the mempool does not accept. Each validator has its own share of that budget. Other nodes that
//!   repeat a validator's envelopes cannot use it up, since each envelope counts once.
//! - All other nodes share one budget for everything they send. Each address whose peers forward their envelopes has its own
//!   part of it, since anybody can create any number of keys. An envelope of which the mempool accepts nothing costs it nine times as much.
//!
//! Envelopes that exceed a budget are ignored, and no peer is penalized.

use super::budget::Budget;
use crate::{
    replica::{Forwarding, Input},
    runtime::{
        lock,
        monitoring::instruments::DropReason,
        services::{
            Services,
            replica_handle::{ReplicaRequest, ReportAccepted},
        },
        threads::work_queue::Turns,
    },
};
use ledger::{
    envelope::{Envelope, EnvelopeId},
    keys::{PublicKey, Signature},
    state::{State, entries::Account},
    transaction::{SignedTransaction, Transaction, Verdicts, verify_sources},
    units::Height,
    untrusted::Untrusted,
};
use node_network::NetworkInput;
use p2p::{Delivery, Verdict};
use std::{
    collections::HashSet,
    net::IpAddr,
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

/// The budget for checking and forwarding envelopes of nodes that are not validators, in a second: a quarter of a core. It is enough for
/// 10,000 transactions a second.
const NON_VALIDATORS_CPU_PER_SECOND: Duration = Duration::from_millis(250);
/// The budget for validators' transactions that the mempool does not accept, in a second. An honest validator needs a hundredth of a
/// core, and only while the chain is overloaded: then it repeats transactions that have waited for long.
const REJECTED_CPU_PER_SECOND: Duration = Duration::from_millis(100);
/// The cost of one envelope without its transactions, mostly for forwarding it to other peers.
const ENVELOPE_COST: Duration = Duration::from_micros(500);
/// What another node's envelope costs in addition if it was useless. Honest nodes send few of these,
/// so a flood gets far less of the processor than the budget.
const USELESS_SURCHARGE: Duration = Duration::from_millis(4);
const TRANSACTION_COST: Duration = Duration::from_micros(20);
/// The cost of 1024 bytes: they are hashed, and encrypted for each peer.
const KIBIBYTE_COST: Duration = Duration::from_micros(10);
/// Finding out whether a transaction can be in a block costs one in this many parts of checking it.
const PRECHECK_COST_DIVISOR: u32 = 10;

/// Validators' envelopes that are remembered. When there are more, all are forgotten. On a busy network that happens after a minute, and
/// few transactions wait longer.
const REMEMBERED_MAX: usize = 1 << 16;

/// Decides which envelopes are worth checking.
pub struct EnvelopeFilter {
    /// The budget of nodes that are not validators, by the address of the peer that forwards their envelopes.
    others: Mutex<Budget<IpAddr>>,
    /// The validators' budget, by the key that signed the envelope.
    validators: Mutex<Budget<PublicKey>>,
    /// Signatures of the validators' envelopes that were checked.
    checked: Mutex<HashSet<Signature>>,
}

fn contents_cost(transactions: usize, bytes: usize) -> Duration {
    let count = |number: usize| u32::try_from(number).unwrap_or(u32::MAX);
    TRANSACTION_COST * count(transactions) + KIBIBYTE_COST * count(bytes >> 10)
}

impl EnvelopeFilter {
    pub fn new() -> Self {
        Self {
            others: Mutex::new(Budget::new(NON_VALIDATORS_CPU_PER_SECOND)),
            validators: Mutex::new(Budget::new(REJECTED_CPU_PER_SECOND)),
            checked: Mutex::default(),
        }
    }

    /// Checks that an envelope is worth verifying: it has a transaction that can be in a block after `state`, and is within its sender's
    /// budget. `forwarder` is the address that pays for it. `None` if a validator has signed it.
    fn admit(
        &self,
        envelope: &Envelope,
        contents_cost: Duration,
        forwarder: Option<IpAddr>,
        state: &State,
    ) -> Result<(), DropReason> {
        let now = Instant::now();
        // Even reading the transactions has a cost.
        let reading_cost = contents_cost / PRECHECK_COST_DIVISOR;
        if forwarder.is_some_and(|address| !self.admits_other(address, reading_cost, now)) {
            return Err(DropReason::OverBudget);
        }
        let mut transactions = envelope.transactions.iter().map(|t| &t.transaction);
        if !transactions.any(|transaction| is_admissible(transaction, state)) {
            return Err(DropReason::Inadmissible);
        }
        let is_admitted = match forwarder {
            Some(address) => self.admits_other(address, ENVELOPE_COST + contents_cost, now),
            None => self.admits_validator(&envelope.id, &envelope.signature, now),
        };
        is_admitted.then_some(()).ok_or(DropReason::OverBudget)
    }

    /// Whether a validator's envelope is worth checking. Its cost is charged later.
    fn admits_validator(&self, id: &EnvelopeId, signature: &Signature, now: Instant) -> bool {
        let is_new = !lock(&self.checked).contains(signature);
        let mut budget = lock(&self.validators);
        is_new && budget.spend(id.origin, Duration::ZERO, now).is_ok()
    }

    /// Remembers that an envelope was checked, and that a validator has signed it.
    fn remember(&self, signature: Signature) {
        let mut checked = lock(&self.checked);
        if checked.len() >= REMEMBERED_MAX {
            checked.clear();
        }
        checked.insert(signature);
    }

    /// The mempool has taken `accepted` transactions of an envelope that the address has paid for.
    fn settle_other(&self, from: IpAddr, accepted: usize, bytes: usize, now: Instant) {
        if accepted == 0 {
            let surcharge = USELESS_SURCHARGE + 8 * contents_cost(0, bytes);
            lock(&self.others).charge(from, surcharge, now);
        }
    }

    /// Whether the envelope of a node that is not a validator is worth its cost. The address that forwarded it pays.
    fn admits_other(&self, from: IpAddr, cost: Duration, now: Instant) -> bool {
        lock(&self.others).spend(from, cost, now).is_ok()
    }
}

/// A validator's envelope that the mempool is about to receive.
pub struct ValidatorEnvelope {
    filter: Arc<EnvelopeFilter>,
    validator: PublicKey,
    transactions: usize,
    contents_cost: Duration,
}

impl ValidatorEnvelope {
    /// Charges the validator for the transactions that the mempool did not accept, and for the envelope if it accepted none.
    pub fn charge_for_rejected(self, accepted: usize, now: Instant) {
        let count = |number: usize| u32::try_from(number).unwrap_or(u32::MAX);
        let useless = count(self.transactions.saturating_sub(accepted));
        let contents = self.contents_cost * useless / count(self.transactions).max(1);
        let envelope = if accepted == 0 {
            ENVELOPE_COST
        } else {
            Duration::ZERO
        };
        lock(&self.filter.validators).charge(self.validator, contents + envelope, now);
    }
}

/// Whether a transaction can be in a block after this state. Does not check the signature.
fn is_admissible(transaction: &Transaction, state: &State) -> bool {
    let sender = transaction.account();
    if let Some(report) = transaction.report() {
        return state.accepts_report(&sender, report);
    }
    transaction.last_valid > state.height()
        && match state.entry::<Account>(&sender) {
            Ok(account) => account.is_some_and(|account| transaction.nonce >= account.nonce),
            // The mempool refuses it, but other nodes may be able to read the account.
            Err(_) => true,
        }
}

/// An envelope that its origin has signed, while its transactions are verified.
struct OpenedEnvelope {
    delivery: Delivery,
    id: EnvelopeId,
    /// The validator that the envelope's node stands for, or else that node.
    origin: PublicKey,
    epoch: Height,
    from_validator: bool,
    /// Charges the sender when it is known how many transactions the mempool has accepted.
    settle: ReportAccepted,
}

/// Checks envelopes, all their transactions in one batch, and passes these to the replica.
/// A node that is far behind forwards none, since its peers may no longer be members.
pub fn check(
    services: &Services,
    filter: &Arc<EnvelopeFilter>,
    batch: impl Iterator<Item = Delivery>,
    turns: Turns,
) {
    let is_far_behind = services.is_far_behind();
    // Of two copies of an envelope, the one that arrived later must be dropped.
    turns.begin.wait();
    let opened = batch.filter_map(|delivery| open(services, filter, delivery));
    let (envelopes, transactions): (Vec<_>, Vec<_>) = opened.unzip();
    drop(turns.begin);
    let verdicts = verify_sources(transactions, &services.id.chain_id);
    if let Some(state) = services.chain.newest_state() {
        let verified = verdicts.iter().flatten().flatten();
        state.prefetch(verified.map(|transaction| &**transaction));
    }
    // Another thread may still verify an earlier envelope, with a payment that funds one of these.
    turns.finish.wait();
    for (envelope, verdicts) in envelopes.into_iter().zip(verdicts) {
        pass_on(services, envelope, verdicts, is_far_behind);
    }
}

fn open(
    services: &Services,
    filter: &Arc<EnvelopeFilter>,
    delivery: Delivery,
) -> Option<(OpenedEnvelope, Vec<Untrusted<SignedTransaction>>)> {
    let (network, driver) = (&services.peers.network, &services.peers.driver);
    let dropped = |reason| services.drop_delivery(&delivery, reason);
    let envelope = Envelope::decode(&delivery.data);
    let envelope = envelope.map_err(|_| dropped(DropReason::Malformed)).ok()?;
    let newest = services.chain.newest_state();
    let Some(state) = newest.filter(|_| services.replica.is_running()) else {
        dropped(DropReason::NotReady);
        return None;
    };
    let claimed = envelope.claim();
    // A false claim to be a validator is detected below, and no node forwards it.
    let origin = network.validator_of(&claimed.id.origin);
    let from_validator = state.next_validators().get(&origin.address()).is_some();
    let contents_cost = contents_cost(claimed.transactions.len(), delivery.data.len());
    let forwarder = (!from_validator).then(|| network.address_of(delivery.from));
    if let Err(reason) = filter.admit(claimed, contents_cost, forwarder, &state) {
        let from = network.key_of(delivery.from);
        let is_requested = driver.read(|core, _| core.is_source(&from, &origin));
        // A relay could repeat one envelope without end, and each copy costs a signature.
        let is_affordable = || {
            let cost = self::contents_cost(1, delivery.data.len());
            let address = network.address_of(delivery.from);
            from == origin || filter.admits_other(address, cost, Instant::now())
        };
        if is_requested && is_affordable() {
            skip_requested(services, &delivery, envelope, reason);
        } else {
            dropped(reason);
        }
        return None;
    }
    let envelope = envelope.verify_origin(&services.id.chain_id);
    let envelope = envelope.map_err(|_| dropped(DropReason::Forged)).ok()?;
    let filter = Arc::clone(filter);
    let bytes = delivery.data.len();
    let settle: ReportAccepted = match forwarder {
        Some(from) => {
            Box::new(move |accepted| filter.settle_other(from, accepted, bytes, Instant::now()))
        }
        None => {
            filter.remember(envelope.signature);
            let charged = ValidatorEnvelope {
                filter,
                validator: envelope.id.origin,
                transactions: envelope.transactions.len(),
                contents_cost,
            };
            Box::new(move |accepted| charged.charge_for_rejected(accepted, Instant::now()))
        }
    };
    let opened = OpenedEnvelope {
        delivery,
        id: envelope.id,
        origin,
        epoch: envelope.epoch,
        from_validator,
        settle,
    };
    let transactions = envelope.transactions.into_iter().map(Untrusted::new);
    Some((opened, transactions.collect()))
}

/// Drops an envelope that this node has subscribed to. Its sender is not at fault, and has not fallen behind.
fn skip_requested(
    services: &Services,
    delivery: &Delivery,
    envelope: Untrusted<Envelope>,
    reason: DropReason,
) {
    let (network, driver) = (&services.peers.network, &services.peers.driver);
    let id = envelope.claim().id;
    let is_first_hand = id.origin == delivery.from.public_key();
    if !is_first_hand && envelope.verify_origin(&services.id.chain_id).is_err() {
        return services.drop_delivery(delivery, DropReason::Forged);
    }
    services.monitor.instruments.count_dropped(reason);
    network.verdict(delivery.id, delivery.from, Verdict::Keep);
    driver.step(NetworkInput::Envelope {
        from: network.key_of(delivery.from),
        origin: network.validator_of(&id.origin),
        id,
        bytes: None,
    });
}

fn pass_on(services: &Services, envelope: OpenedEnvelope, verdicts: Verdicts, is_far_behind: bool) {
    let (network, driver) = (&services.peers.network, &services.peers.driver);
    let OpenedEnvelope {
        delivery,
        id,
        origin,
        epoch,
        from_validator,
        settle,
    } = envelope;
    let verdict = |verdict| network.verdict(delivery.id, delivery.from, verdict);
    let Ok(transactions) = verdicts.into_iter().collect::<Result<Vec<_>, _>>() else {
        // This is the fault of the origin, which has signed the envelope, and not of the peer that forwarded it.
        verdict(Verdict::Ignore);
        services
            .monitor
            .instruments
            .count_dropped(DropReason::Forged);
        settle(0);
        if let Some(origin) = network.peer_of(&origin) {
            network.penalize(origin, p2p::Fault::Forged);
        }
        return;
    };
    let from = network.key_of(delivery.from);
    verdict(Verdict::Keep);
    let input = if from_validator {
        Input::ValidatorTransactions {
            transactions,
            epoch,
        }
    } else {
        let forwarding = if is_far_behind {
            Forwarding::Keep
        } else {
            driver.read(|core, _| core.forwarding(&from, &id))
        };
        Input::FollowerTransactions {
            transactions,
            epoch,
            forwarding,
        }
    };
    let request = ReplicaRequest::FromPeer {
        input,
        report_accepted: Some(settle),
        permit: delivery.permit,
    };
    if !services.replica.send(request) {
        services
            .monitor
            .instruments
            .count_dropped(DropReason::QueueFull);
    }
    // Last, because this may release a block that waits for these transactions.
    if from_validator {
        driver.step(NetworkInput::Envelope {
            from,
            origin,
            id,
            bytes: (!is_far_behind).then_some(delivery.data),
        });
    }
}

#[cfg(test)]
mod tests;
