//! The amount `all`, which leaves an account with nothing.

use crate::{
    failure::{Exit, Failure, Result},
    names::Signer,
    nodes::{context::Context, proofs::proof_checker},
    sending::submit::Submission,
};
use client::{api, get_prices, get_reference, paths};
use ledger::{
    codec,
    hash::{Address, ChainId},
    meaning::{Meaning, Reason},
    reference,
    transaction::{Operation, Transaction},
    units::{Amount, Height, Nonce},
};
use std::time::{Duration, Instant};

const POLL: Duration = Duration::from_millis(100);

/// Sends operations whose one transfer is of the whole balance.
pub(super) fn send(
    submission: &Submission<'_>,
    signer: &Signer,
    operations: &[Operation],
) -> Result {
    let deadline = Instant::now() + Duration::from_secs(submission.args.timeout);
    let mut may_have_raced = submission.args.reference.is_some();
    loop {
        let whole = match whole_balance(submission.context, signer, operations) {
            // What waits may be the first attempt.
            Err(why) if why.code == "nonce_taken" && Instant::now() < deadline => {
                std::thread::sleep(POLL);
                continue;
            }
            whole => whole?,
        };
        // A repeat finds another balance, so the amount must not identify the command.
        let name = with_amount(operations, Amount(u64::MAX));
        match submission.send_named(&signer.key, with_amount(operations, whole), name) {
            // The winner has found another balance.
            Err(why) if may_have_raced && why.code == Reason::REFERENCE_ERROR_CODE => {
                may_have_raced = false
            }
            sent => return sent,
        }
    }
}

fn with_amount(operations: &[Operation], whole: Amount) -> Vec<Operation> {
    let mut operations = operations.to_vec();
    for operation in &mut operations {
        if let Operation::Transfer { amount, .. } = operation {
            *amount = whole;
        }
    }
    operations
}

/// The balance, less the fee and the deposits. For a repeat, it is what was paid the first time.
fn whole_balance(context: &Context, signer: &Signer, operations: &[Operation]) -> Result<Amount> {
    let client = context.current_client()?;
    let checker = proof_checker(&context.dir, &client)?;
    let get = |address: &Address| {
        checker.get_verified::<api::Account>(&(paths::account(address) + "?proof=true"), address)
    };
    let (payer, _) = get(&signer.acts_as.unwrap_or_else(|| signer.key.address()))?;
    let text = reference::text_in(operations);
    match text.map(|text| get_reference(&checker, &payer.account.address, text, None)) {
        Some(Ok((first, _))) => {
            if payer.account.balance.0 > 0 && payer.state_proof.height >= first.height {
                context.out.note("warning: the reference was applied before, so what the account has now stays there");
            }
            return Ok(first.paid);
        }
        Some(Err(error)) if error.code != "not_found" => return Err(error.into()),
        _ => {}
    }
    if payer.next_nonce > payer.account.nonce {
        return Err(Failure::new(
            Exit::Refused,
            "nonce_taken",
            "the sender has transactions that wait, so its balance may change",
        )
        .help("try again when they are committed"));
    }
    let prices = get_prices(&checker, &client)?;
    let mut entries = u64::from(text.is_some());
    for (to, _) in operations.iter().filter_map(|one| one.meaning().payment()) {
        entries += match get(&to) {
            Err(error) if error.code == "not_found" => 1,
            found => found.map(|_| 0)?,
        };
    }
    let deposit = prices.parameters.entry_deposit.0.saturating_mul(entries);
    let has_salt = signer.key.try_seed().is_none() && prices.rules.has_references;
    let salt = has_salt.then(|| Meaning::Salt(&[0; 16]).operation());
    // No number changes the size of a transaction.
    let draft = Transaction {
        chain: ChainId::default(),
        sender: signer.key.public_key(),
        nonce: Nonce(0),
        last_valid: Height(0),
        operations: operations.iter().cloned().chain(salt).collect(),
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
        payer
            .account
            .balance
            .0
            .saturating_sub(deposit.saturating_add(fee)),
    ))
}
