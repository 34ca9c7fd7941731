//! `tintype testnet fund`: transfers money from the testnet's faucet.

use crate::{
    failure::{Failure, Result},
    names::{Names, typed::TypedIdentities},
    nodes::{
        context::Context,
        sender::{Options, sender},
    },
    sending::review::{Consent, Review},
    setup::settle::settle,
    testnet::create::FAUCET,
    text::transaction::text,
};
use clap::Args;
use client::{Client, api::TransactionAnswer};
use ledger::transaction::Operation;
use std::time::Duration;

const COMMIT_TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Clone, Debug, Args)]
pub struct FundArgs {
    /// Account: a name, an address, or program:NAME
    pub name: String,
    /// Amount to give: 1250, or 12.50EUR on a chain with that unit
    #[arg(allow_negative_numbers = true)]
    pub amount: crate::names::amounts::TypedAmount,
    /// Confirm an address or key in hex that nobody knows yet. Hex has no checksum
    #[arg(long)]
    pub new_address: bool,
    /// Amounts without a unit are the integers that the ledger stores
    #[arg(long)]
    pub raw: bool,
    /// Has no effect: this command asks nothing
    #[arg(long, short)]
    pub yes: bool,
}

/// # Errors
/// If the testnet has no faucet, or the transfer fails.
pub fn run(context: &Context, args: &FundArgs) -> Result {
    let names = Names::of_chain(context);
    let mut typed = TypedIdentities::new(&names);
    let to = typed.address(&args.name)?;
    let client = context.client()?;
    let amount = typed.amount(&args.amount)?;
    let transfer = [Operation::Transfer { to, amount }];
    let consent = Consent {
        new_address: args.new_address,
        raw: args.raw,
        force: false,
    };
    let findings = Review {
        context,
        client: &client,
        typed: &typed,
        consent,
    }
    .run(&transfer)?;
    let answer = send_as_faucet(context, &client, &transfer, Some(COMMIT_TIMEOUT))?;
    // The money is paid, so nothing may fail the command now.
    if let Ok(testnet) = context.testnet() {
        let _ = settle(context.out, &testnet, &[]);
    }
    context
        .out
        .result(&findings.beside(&answer), || text(&answer));
    Ok(())
}

/// Sends a transaction from the account of the faucet.
pub(super) fn send_as_faucet(
    context: &Context,
    client: &Client,
    operations: &[Operation],
    wait: Option<Duration>,
) -> Result<TransactionAnswer> {
    let names = Names::of(&context.dir);
    let faucet = names.secret(FAUCET).map_err(|_| {
        let message = format!("the testnet in {} has no faucet", context.dir.display());
        Failure::not_found(message)
            .help("transfer from an account with `tintype tx transfer`, or create a new testnet")
    })?;
    let options = Options::waiting(wait);
    Ok(sender(client, context)?.send(&faucet, operations, options)?)
}
