//! The program of the search: it keeps a sum of 128 bits, takes money, pays whoever asks, and
//! counts records.
//! `../model.py` has the same rules.

use serde::Deserialize;
use tintype_sdk::{Address, Result, balance, emit, ensure, get, methods, put, read};

methods!(add, total, pay, count);

#[derive(Deserialize)]
struct Add {
    by: i128,
}

#[derive(Deserialize)]
struct Pay {
    amount: u64,
    to: Address,
}

#[derive(Deserialize)]
struct Count {
    space: String,
    from: u32,
    to: u32,
}

fn add(Add { by }: Add) -> Result<i128> {
    let total = total()?.checked_add(by).ok_or("the sum would overflow")?;
    put("total", &total)?;
    emit("added", &total)?;
    Ok(total)
}

fn total() -> Result<i128> {
    Ok(get("total")?.unwrap_or(0))
}

/// The records whose keys are these numbers.
fn count(Count { space, from, to }: Count) -> Result<usize> {
    let exists = |number: &u32| read(&space, number.to_be_bytes()).is_some();
    Ok((from..to).filter(exists).count())
}

fn pay(Pay { amount, to }: Pay) -> Result<u64> {
    ensure!(amount <= balance(), "the vault has less");
    tintype_sdk::pay(to, amount);
    Ok(balance())
}
