//! An escrow that needs no trusted holder.
//!
//! A buyer pays into it, and names a seller and a deadline. The buyer, or an arbiter if there is one,
//! can release the money to the seller. The seller or the arbiter can give it back. After the deadline
//! anybody can, so the money is never stuck. The deadline is a height, which no proposer can shift.
//!
//! Whoever may replace the code could take the money: renounce the program before others use it.

use serde::{Deserialize, Serialize};
use tintype_sdk::{
    Address, Result, amount, caller, delete, emit, ensure, get, height, json, methods, pay, put,
};

methods!(open, release, refund, show);

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Terms {
    seller: Address,
    arbiter: Option<Address>,
    /// The last height at which the money can be released.
    deadline: u64,
}

#[derive(Serialize, Deserialize)]
struct Deal {
    buyer: Address,
    seller: Address,
    arbiter: Option<Address>,
    deadline: u64,
    amount: u64,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Id {
    id: u64,
}

/// The zeros make the order of the keys that of the deals.
fn key(id: u64) -> String {
    format!("deal/{id:020}")
}

/// Holds the amount of the call. Returns the id of the deal, which is never used again.
fn open(terms: Terms) -> Result<u64> {
    ensure!(amount() > 0, "pay the price with the call");
    ensure!(
        terms.deadline > height(),
        "the deadline must be after height {}",
        height()
    );
    let id = get("last")?.unwrap_or(0_u64) + 1;
    let deal = Deal {
        buyer: caller(),
        seller: terms.seller,
        arbiter: terms.arbiter,
        deadline: terms.deadline,
        amount: amount(),
    };
    put("last", &id)?;
    put(&key(id), &deal)?;
    emit(
        "opened",
        &json!({"id": id, "seller": deal.seller, "amount": deal.amount}),
    )?;
    Ok(id)
}

fn show(Id { id }: Id) -> Result<Deal> {
    Ok(get(&key(id))?.ok_or(format!("deal {id} is not open"))?)
}

fn release(Id { id }: Id) -> Result {
    let deal = show(Id { id })?;
    ensure!(
        caller() == deal.buyer || Some(caller()) == deal.arbiter,
        "only the buyer or the arbiter may release"
    );
    ensure!(
        height() <= deal.deadline,
        "the deadline was height {}",
        deal.deadline
    );
    close(id, "released", deal.seller, deal.amount)
}

fn refund(Id { id }: Id) -> Result {
    let deal = show(Id { id })?;
    let may_cancel = caller() == deal.seller || Some(caller()) == deal.arbiter;
    ensure!(
        may_cancel || height() > deal.deadline,
        "up to height {}, only the seller or the arbiter may refund",
        deal.deadline
    );
    close(id, "refunded", deal.buyer, deal.amount)
}

fn close(id: u64, event: &str, to: Address, held: u64) -> Result {
    ensure!(amount() == 0, "this method takes no money");
    delete(&key(id));
    pay(to, held);
    emit(event, &json!({"id": id, "to": to, "amount": held}))
}

#[cfg(test)]
mod tests;
