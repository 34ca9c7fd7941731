//! Picks the payments to one account out of its events.
//!
//! A transfer follows from the signed bytes and their outcome, so it is as verified as its event. A
//! receipt proves that a program has paid the account, but not how much. So all that one program
//! pays in one transaction is one payout, whose amount is the node's word. Which payments a block
//! has, and their positions, then do not depend on the node.

use super::{EventSelection, Follower};
use crate::{Client, Error, ErrorKind, Result};
use api_types::{BlockEvent, Event, EventPosition, TransactionDetail};
use ledger::{
    hash::{Address, TxId},
    meaning::has_unrecognized,
    movement::{MovementKind, transfers, with_memos},
    program::address_of,
    state::Code,
    units::{Amount, Height, TimestampMs},
};
use serde::Serialize;
use std::ops::ControlFlow;

/// Money that another account or a program has paid to an account.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct IncomingPayment {
    /// `transfer`, or `payout` of a program.
    pub kind: &'static str,
    pub from: Address,
    pub to: Address,
    pub amount: Amount,
    /// The reference of the transaction. The chain applies each once for its sender.
    pub reference: Option<String>,
    pub memo: Option<String>,
    /// The id of the transaction. One transaction can make several payments.
    pub id: TxId,
    pub height: Height,
    /// The transaction's index in its block.
    pub index: u32,
    pub time: TimestampMs,
    /// Identifies the payment. Save it together with the payment's effect, and continue after it.
    pub position: EventPosition,
    /// Whether all fields are proven. The amount of a payout never is.
    pub verified: bool,
}

/// What [`Follower::payments`] reports.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PaymentEvent {
    Payment(Box<IncomingPayment>),
    /// There was no further payment up to here. Save it like the position of a payment, or a quiet
    /// account cannot continue after the nodes have pruned old blocks. A follower that begins now
    /// reports its position first.
    Position(EventPosition),
}

impl Follower {
    /// Like [`Follower::run`], but reports each payment to `account`, once and in order. It replaces
    /// the filters. Fees, refunds, failed transactions and transfers to oneself are no payments.
    ///
    /// A node cannot invent, alter or repeat a payment that is `verified`, but it can omit one. A
    /// [statement](crate::get_statement) checks the sum against proven balances.
    ///
    /// # Errors
    /// As [`Follower::run`]. `unverified` without [a checker](Follower::verifying). `incomplete` if
    /// no node knows the amount of a payout, and `unsupported_protocol` for an unknown operation.
    pub fn payments(
        &mut self,
        account: Address,
        nodes: impl FnMut() -> Vec<Client>,
        mut on_event: impl FnMut(PaymentEvent) -> ControlFlow<()>,
    ) -> Result {
        if self.checker.is_none() {
            let message = "cannot verify payments without a root of trust";
            return Err(Error::new(ErrorKind::NotVerified, "unverified", message)
                .help("create the follower with `Follower::new`, or call `Follower::verifying`"));
        }
        self.selection = EventSelection {
            account: Some(account),
            ..EventSelection::ALL_BLOCKS
        };
        // An app that fails at its first payment must not begin after it the next time.
        if std::mem::take(&mut self.begins_now)
            && let Some(start) = self.position()
            && on_event(PaymentEvent::Position(start)).is_break()
        {
            return Ok(());
        }
        let mut last = self.last_payment;
        let mut has_stopped_in_block = false;
        let followed = self.try_run(nodes, |event| {
            let Event::Block(block) = event else {
                return Ok(ControlFlow::Continue(()));
            };
            let mut payments = payments_in(&block, account)?;
            if let Some(last) = last.filter(|last| last.height == block.height) {
                payments.retain(|one| one.position.payment > last.payment);
            }
            if payments.is_empty() {
                return Ok(on_event(PaymentEvent::Position(block.position)));
            }
            let flow = payments.into_iter().try_for_each(|payment| {
                last = Some(payment.position);
                on_event(PaymentEvent::Payment(payment.into()))
            });
            has_stopped_in_block = flow.is_break();
            Ok(flow)
        });
        self.last_payment = last;
        if let Some(last) = last.filter(|_| has_stopped_in_block) {
            self.next = last.height;
        }
        followed
    }
}

fn payments_in(block: &BlockEvent, account: Address) -> Result<Vec<IncomingPayment>> {
    let mut payments = Vec::new();
    let details = block.details.iter().flatten();
    for detail in details.filter(|detail| detail.outcome == Code::Applied) {
        for (number, credit) in (0..).zip(credits(detail, account)?) {
            // A receipt also lists an account to which a program has paid 0.
            if credit.amount == Amount(0) {
                continue;
            }
            payments.push(IncomingPayment {
                kind: credit.kind.name(),
                from: credit.from,
                to: account,
                amount: credit.amount,
                reference: detail.facts.reference.clone(),
                memo: credit.memo,
                id: detail.id,
                height: block.height,
                index: detail.index,
                time: block.time,
                position: EventPosition {
                    payment: Some((detail.index, number)),
                    ..block.position
                },
                verified: block.verified == Some(true) && credit.kind == MovementKind::Transfer,
            });
        }
    }
    Ok(payments)
}

/// What differs between the payments of one transaction.
struct Credit {
    kind: MovementKind,
    from: Address,
    amount: Amount,
    memo: Option<String>,
}

/// The transfers of an applied transaction to `account`, and then its payouts.
fn credits(detail: &TransactionDetail, account: Address) -> Result<Vec<Credit>> {
    let transaction = detail.content.signed().map(|signed| signed.transaction);
    let Some(transaction) = transaction.filter(|one| !has_unrecognized(&one.operations)) else {
        let message = format!(
            "transaction {} has an operation of a later protocol, which may pay the account",
            detail.id
        );
        return Err(
            Error::new(ErrorKind::Refused, "unsupported_protocol", message)
                .help("update the client, and continue from the last position"),
        );
    };
    let operations = &transaction.operations;
    let all = transfers(transaction.account(), operations, detail.outcome);
    let mut credits = Vec::new();
    for (transfer, memo) in with_memos(all, operations) {
        if let Some(from) = transfer.from.filter(|from| *from != account)
            && transfer.to == Some(account)
        {
            credits.push(Credit {
                kind: MovementKind::Transfer,
                from,
                amount: transfer.amount,
                memo: memo.map(Into::into),
            });
        }
    }
    let mut programs = Vec::new();
    for call in detail.facts.receipt.iter().flat_map(|its| &its.calls) {
        let from = address_of(&call.program);
        if call.paid.contains(&account) && from != account && !programs.contains(&from) {
            programs.push(from);
            credits.push(Credit {
                kind: MovementKind::Payout,
                from,
                amount: payout(detail, from, account)?,
                memo: None,
            });
        }
    }
    Ok(credits)
}

/// The sum that a program has paid to `account`, as the node says.
fn payout(detail: &TransactionDetail, program: Address, account: Address) -> Result<Amount> {
    let Some(movements) = &detail.facts.movements else {
        let message = format!(
            "a program has paid the account in block {}, but the node does not know how much",
            detail.height
        );
        return Err(Error::new(ErrorKind::NotVerified, "incomplete", message)
            .help("add a node that has executed this block"));
    };
    let payouts = movements.iter().filter(|one| {
        one.is(MovementKind::Payout) && (one.from, one.to) == (Some(program), Some(account))
    });
    let amounts = payouts.map(|one| one.amount.0);
    Ok(Amount(amounts.fold(0, u64::saturating_add)))
}
