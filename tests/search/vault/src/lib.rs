//! The program of the search: it keeps a sum of 128 bits, takes money, and pays whoever asks.
//! `../model.py` has the same rules.

use serde::Deserialize;
use tintype_sdk::{Address, Result, balance, emit, ensure, get, methods, put};

methods!(add, total, pay);

#[derive(Deserialize)]
struct Add {
    by: i128,
}

#[derive(Deserialize)]
struct Pay {
    amount: u64,
    to: Address,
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

fn pay(Pay { amount, to }: Pay) -> Result<u64> {
    ensure!(amount <= balance(), "the vault has less");
    tintype_sdk::pay(to, amount);
    Ok(balance())
}
