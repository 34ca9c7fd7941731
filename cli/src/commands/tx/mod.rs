//! `tintype tx`: signs transactions locally and sends them through a node.

mod approve;
mod args;
mod batch;
mod operations;
mod signed;
mod upgrade;

pub use args::{TxArgs, TxCommand};

use super::{
    approvals::deadline_of,
    changes::Change,
    review::{Findings, Review},
};
use crate::{
    api::{DryRun, EntryChange},
    context::Context,
    differences::summary,
    failure::{Exit, Failure, Result},
    input,
    names::{DEFAULT_SENDER, Names, Signer, typed::TypedIdentities},
    secrets::concealed,
    sender::sender,
    table::{fields, table},
    transaction_text::text,
};
use client::Client;
use ledger::{keys::SecretKey, transaction::Operation};
use node::config::read_key;
use serde_json::Value;
use std::path::Path;

pub fn run(context: &Context, args: &TxArgs) -> Result {
    let names = Names::of(&context.dir);
    if let TxCommand::Send { file } = &args.command {
        return send_signed(context, args, &names, file);
    }
    if let TxCommand::Upgrade { version } = args.command {
        return upgrade::run(
            context,
            args,
            version,
            args.force,
            approver(context, args, &names)?,
        );
    }
    let mut typed = TypedIdentities::new(&names);
    match operations::of(&mut typed, args) {
        Ok(None) => approve::run(context, args, approver(context, args, &names)?),
        operations => {
            // Loads the key before reporting an unknown name, so that an invalid key file is the first error.
            let Signer { key, acts_as } = signer(context, args, &names)?;
            let acts_as = acts_as.map(|account| Operation::ActAs { account });
            let operations = operations?.into_iter().flatten();
            let operations: Vec<Operation> = acts_as.into_iter().chain(operations).collect();
            operations::refuse_secrets(&operations, &key, &names)?;
            match args.last_valid {
                Some(_) => signed::sign_offline(context, args, &key, operations, &typed),
                None => send(context, args, &key, &operations, &typed),
            }
        }
    }
}

/// Chooses a node and reviews the operations. The client ends its requests at the timeout.
fn review(
    context: &Context,
    args: &TxArgs,
    operations: &[Operation],
    typed: &TypedIdentities<'_>,
) -> Result<(Client, Findings)> {
    let (consent, deadline) = (args.consent(), deadline_of(args.options()));
    let attempt = || {
        let client = context.client()?.with_deadline(Some(deadline));
        let findings = Review {
            context,
            client: &client,
            typed,
            consent,
        }
        .run(operations)?;
        Ok::<_, Failure>((client, findings))
    };
    let (client, findings) = match attempt() {
        // The node has died since it was chosen.
        Err(failure) if failure.exit == Exit::Unreachable && context.nodes.len() != 1 => attempt(),
        reviewed => reviewed,
    }?;
    Ok((
        client.with_deadline(Some(deadline + findings.thinking)),
        findings,
    ))
}

/// Sends the transaction, or only shows it or what it would do.
fn send(
    context: &Context,
    args: &TxArgs,
    key: &SecretKey,
    operations: &[Operation],
    typed: &TypedIdentities<'_>,
) -> Result {
    let reviewed = review(context, args, operations, typed);
    let (client, findings) = reviewed.map_err(|failure| match failure.exit {
        Exit::Unreachable if args.sign_only => {
            failure.help("to sign without a node, give --nonce and --last-valid")
        }
        _ => failure,
    })?;
    let (sender, options) = (sender(&client, context)?, args.options());
    if args.dry_run {
        let answer = sender.dry_run_explained(key, operations, options)?;
        context.out.result(&findings.beside(&answer), || {
            dry_run_text(&answer, typed.names)
        });
        return match answer.code {
            None => Ok(()),
            Some(_) => Err(Failure::silent(Exit::Refused)),
        };
    }
    if args.sign_only {
        signed::print(context, &sender.sign(key, operations, options)?);
        return Ok(());
    }
    let answer = sender.send(key, operations, options)?;
    context
        .out
        .result(&findings.beside(&answer), || text(&answer));
    Ok(())
}

fn send_signed(context: &Context, args: &TxArgs, names: &Names, file: &Path) -> Result {
    if args.dry_run || args.sign_only {
        let message = "`tx send` always sends: the transaction is signed already";
        return Err(Failure::usage(message).help("remove --dry-run and --sign-only"));
    }
    let signed = signed::parse_signed(&input::text(file, signed::FILE_BYTES_MAX)?)?;
    let transaction = &signed.transaction;
    if args.nonce.is_some_and(|nonce| nonce != transaction.nonce.0) {
        let message = format!("the transaction is signed with nonce {}", transaction.nonce);
        return Err(Failure::usage(message).help("remove --nonce, or sign it again"));
    }
    if let Some(version) = transaction.approved_protocol() {
        return upgrade::send_signed(context, args, version, signed);
    }
    let typed = TypedIdentities::new(names);
    let (client, findings) = review(context, args, &transaction.operations, &typed)?;
    if let [only] = transaction.operations.as_slice()
        && let Some(change) = Change::of(only)
    {
        return approve::send_signed(context, args, (&client, &findings), &change, &signed);
    }
    let answer = sender(&client, context)?.send_signed(&signed, args.options().wait)?;
    context
        .out
        .result(&findings.beside(&answer), || text(&answer));
    Ok(())
}

fn dry_run_status(answer: &DryRun) -> String {
    match &answer.code {
        None => "would be committed".to_owned(),
        Some(code) => format!("would fail ({code}): {}", answer.message),
    }
}

/// What a transaction would do, as text.
fn dry_run_text(answer: &DryRun, names: &Names) -> String {
    let value = |value: &Value| match value {
        Value::Object(fields) => summary(fields),
        _ => "-".to_owned(),
    };
    let name = |key: &String| names.name_of(&key.parse().ok()?);
    let row = |change: &EntryChange| {
        vec![
            change.kind.clone(),
            name(&change.key).unwrap_or_else(|| change.key.clone()),
            value(&change.before),
            value(&change.after),
        ]
    };
    let rows: Vec<Vec<String>> = answer.changes.iter().map(row).collect();
    let status = fields(&[("status", dry_run_status(answer))]);
    match rows.as_slice() {
        [] => status,
        rows => status + "\n" + &table(&["KIND", "KEY", "NOW", "THEN"], rows),
    }
}

/// The one key to approve with, if the user has named one.
fn approver(context: &Context, args: &TxArgs, names: &Names) -> Result<Option<SecretKey>> {
    match (&args.from, &args.key) {
        (None, None) => Ok(None),
        _ => Ok(Some(signer(context, args, names)?.key)),
    }
}

fn signer(context: &Context, args: &TxArgs, names: &Names) -> Result<Signer> {
    if let Some(file) = &args.key {
        let key = read_key(file)?;
        if let TxCommand::Transfer { from, .. } = &args.command {
            check_payer(context, from, &key, names)?;
        }
        return Ok(Signer::own(key));
    }
    match (&args.command, &args.from) {
        (TxCommand::Transfer { from, .. }, Some(other)) if from != other => Err(Failure::usage(
            format!("--from {other:?} contradicts the sender {from:?}"),
        )),
        (TxCommand::Transfer { from, .. }, _) => names.signer(from),
        (_, Some(from)) => names.signer(from),
        // Only a testnet has this key from the start.
        (_, None) => names.signer(DEFAULT_SENDER).map_err(|failure| {
            let help = format!("name the key that signs with --from; {}", failure.help);
            failure.help(help)
        }),
    }
}

/// Fails unless `from` is the account of the key. A key that is not kept here can have any label.
fn check_payer(context: &Context, from: &str, key: &SecretKey, names: &Names) -> Result {
    let owner = names.show(&key.address());
    let is_kept_here = || names.secret(&key.address().to_bech32()).is_ok();
    let payer = match names.address(from) {
        Ok(payer) if payer == key.address() => return Ok(()),
        Ok(payer) => names.show(&payer),
        Err(failure) if failure.exit == Exit::Usage => return Err(failure),
        Err(_) if is_kept_here() || names.lookalike(from)?.is_some() => concealed(from),
        Err(_) => {
            let label = concealed(from);
            context.out.note(&format!(
                "{label} is not a name here: {owner} pays, whose key --key has"
            ));
            return Ok(());
        }
    };
    let message = format!("--key has the key of {owner}, but the sender is {payer}");
    Err(Failure::usage(message).help("name the account that should pay, or use its key"))
}
