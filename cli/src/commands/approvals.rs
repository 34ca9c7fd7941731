//! Changes that need the approval of several validators: of the validator set, or of the chain's parameters.
//!
//! Each validator approves with its own transaction. The change is made when the approvals exceed 2/3 of the voting power. In a testnet on
//! this machine all validator keys are available, so all of them approve.

use crate::{
    api::{self, TransactionAnswer},
    context::Context,
    failure::{Exit, Failure, Result},
    sender::{Options, sender},
};
use client::{Client, Sender, paths, query};
use ledger::transaction::Operation;
use std::time::{Duration, Instant};

/// How often to start over because the validator set changed in the meantime.
const ATTEMPTS_MAX: u32 = 5;
/// How long the requests of a command may take together if it waits for no block.
const NO_WAIT_TIMEOUT: Duration = Duration::from_secs(30);

/// Approves a change with the validator keys in this testnet's folder, until the approvals exceed 2/3 of the voting power. Returns the
/// result of the last approval.
///
/// # Errors
/// `no_validator_key` if the keys here do not have enough voting power, and what the ledger rejects.
pub fn approve_by_all(
    context: &Context,
    client: &Client,
    operation: &Operation,
    options: Options,
) -> Result<TransactionAnswer> {
    let client = &client.within(options.wait.unwrap_or(NO_WAIT_TIMEOUT));
    let sender = sender(client, context)?;
    let mut last = None;
    for _ in 0..ATTEMPTS_MAX {
        match approve(context, client, &sender, operation, options, &mut last) {
            // The validator set changed after it was requested.
            Err(failure) if failure.code == "not_a_validator" => {}
            Err(error) => return Err(error),
            Ok(()) => break,
        }
    }
    last.ok_or_else(|| {
        let message = "all validators in this testnet have already approved this change";
        Failure::new(Exit::Refused, "already_approved", message)
            .help("run this command where the keys of the other validators are")
    })
}

fn approve(
    context: &Context,
    client: &Client,
    sender: &Sender,
    operation: &Operation,
    options: Options,
    last: &mut Option<TransactionAnswer>,
) -> Result {
    let set = validators(client, None)?.validators;
    let total: u128 = set.iter().map(|v| u128::from(v.power.0)).sum();
    let mut approved = 0;
    for member in context.testnet()?.members()? {
        let key = member.dir.key()?;
        let address = key.address();
        let Some(validator) = set.iter().find(|v| v.address == address) else {
            continue;
        };
        match sender.send(&key, std::slice::from_ref(operation), options) {
            Ok(answer) => *last = Some(answer),
            Err(failure) if failure.code == "already_approved" => {}
            Err(error) => return Err(error.into()),
        }
        approved += u128::from(validator.power.0);
        if approved * 3 > total * 2 {
            return Ok(());
        }
    }
    let message =
        format!("the validator keys in this testnet have only {approved} of {total} voting power");
    Err(Failure::failed("no_validator_key", message)
        .help("more than 2/3 must approve; run this command where the other keys are, too"))
}

/// Requests the validators, without verifying the answer.
pub fn validators(client: &Client, height: Option<u64>) -> Result<api::Validators> {
    Ok(client.get(&(paths::VALIDATORS.to_owned() + &query(height, &[])))?)
}

/// When a command with these options, begun now, must end.
pub fn deadline_of(options: Options) -> Instant {
    Instant::now() + options.wait.unwrap_or(NO_WAIT_TIMEOUT)
}
