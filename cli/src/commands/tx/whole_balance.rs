//! The amount `all`, which leaves an account with nothing.

use crate::{
    failure::{Exit, Failure, Result},
    names::Signer,
    nodes::{context::Context, proofs::proof_checker},
};
use client::{api, get_prices, paths};
use ledger::{
    codec,
    hash::{Address, ChainId},
    text::parse_number,
    transaction::{Operation, Transaction},
    units::{Amount, Height, Nonce},
};
use std::str::FromStr;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TransferAmount {
    Exactly(u64),
    All,
}

impl FromStr for TransferAmount {
    type Err = String;

    fn from_str(text: &str) -> std::result::Result<Self, String> {
        match text.trim().eq_ignore_ascii_case("all") {
            true => Ok(Self::All),
            false => parse_number(text)
                .map(Self::Exactly)
                .map_err(|why| why.to_string()),
        }
    }
}

/// The balance, less the fee of the transfer and the deposit for a new recipient.
pub(super) fn whole_balance(context: &Context, signer: &Signer, to: Address) -> Result<Amount> {
    let client = context.client()?;
    let checker = proof_checker(&context.dir, &client)?;
    let get = |address: &Address| {
        checker.get_verified::<api::Account>(&(paths::account(address) + "?proof=true"), address)
    };
    let (payer, _) = get(&signer.acts_as.unwrap_or_else(|| signer.key.address()))?;
    if payer.next_nonce > payer.account.nonce {
        return Err(Failure::new(
            Exit::Refused,
            "nonce_taken",
            "the sender has transactions that wait, so its balance may change",
        )
        .help("try again when they are committed"));
    }
    let prices = get_prices(&checker, &client)?;
    let deposit = match get(&to) {
        Err(error) if error.code == "not_found" => prices.parameters.entry_deposit.0,
        found => found.map(|_| 0)?,
    };
    // No number changes the size of a transaction.
    let draft = Transaction {
        chain: ChainId::default(),
        sender: signer.key.public_key(),
        nonce: Nonce(0),
        last_valid: Height(0),
        operations: vec![Operation::Transfer {
            to,
            amount: Amount(0),
        }],
    };
    let fee = match signer.acts_as {
        Some(_) => 0,
        None => {
            prices
                .fees
                .for_bytes(codec::encode(&draft.sign(&signer.key)).len() as u64)
                .0
        }
    };
    // The node names the parts if the balance is too low even for them.
    Ok(Amount(
        payer.account.balance.0.saturating_sub(deposit + fee),
    ))
}
