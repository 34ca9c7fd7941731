//! `tintype tx`: signs transactions locally and sends them through a node.

mod access;
mod approve;
mod args;
mod batch;
mod bulk;
mod closing;
mod fees;
mod new_key;
mod operations;
mod parameter;
mod still_admitted;
mod upgrade;
mod validator;
mod whole_balance;

pub use args::{TxArgs, TxCommand};

use crate::{
    failure::{Exit, Failure, Result},
    governance::changes::Change,
    names::{Names, Signer, typed::TypedIdentities},
    nodes::{context::Context, sender::sender},
    sending::{
        signed,
        submit::{Submission, named_signer, submit},
    },
};
use args::TransferAmount;
use ledger::{keys::SecretKey, text::secrets::concealed};
use recovery::files::input;
use std::path::Path;

pub fn run(context: &Context, args: &TxArgs) -> Result {
    let names = args.names(context);
    check_reference(args)?;
    match &args.command {
        TxCommand::Send { file, .. } => return send_signed(context, args, &names, file),
        TxCommand::Upgrade { version } => {
            return upgrade::run(context, args, *version, approver(context, args, &names)?);
        }
        TxCommand::Pay(list) => {
            return bulk::pay(context, args, (&names, &named_signer(args, &names)?), list);
        }
        TxCommand::Import(list) => {
            return bulk::import(context, args, (&names, &named_signer(args, &names)?), list);
        }
        TxCommand::Key(access::KeyCommand::Replace { new_key }) => {
            return new_key::replace_key(context, args, &names, new_key);
        }
        _ => {}
    }
    let mut typed = TypedIdentities::new(&names);
    match operations::of(&mut typed, args) {
        Ok(None) => approve::run(context, args, approver(context, args, &names)?),
        operations => {
            // Loads the key before reporting an unknown name, so that an invalid key file is the first error.
            let signer = signer(context, args, &names)?;
            let operations = operations?.unwrap_or_default();
            let submission = Submission::new(context, args, args.force, &typed);
            match args.command {
                TxCommand::Transfer {
                    amount: TransferAmount::All,
                    ..
                } => whole_balance::send(
                    &submission,
                    &signer,
                    &submission.complete(&signer, operations)?,
                ),
                _ => submit(&submission, &signer, operations),
            }
        }
    }
}

/// Refuses a reference where it would be ignored. All of these commands are safe to repeat.
fn check_reference(args: &TxArgs) -> Result {
    let why = match &args.command {
        _ if args.reference.is_none() => return Ok(()),
        TxCommand::Transfer { .. }
        | TxCommand::Put { .. }
        | TxCommand::Delete { .. }
        | TxCommand::Batch { .. }
        | TxCommand::Space(_)
        | TxCommand::Key(_) => return Ok(()),
        TxCommand::Send { .. } => "the transaction is signed already",
        TxCommand::Pay(_) | TxCommand::Import(_) => {
            "a list has --label in the place of a reference, and `tx pay` reads the column `reference`"
        }
        _ => "an approval counts once without a reference",
    };
    Err(Failure::usage(why).help("remove --reference"))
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
    let submission = Submission::new(context, args, args.force, &typed);
    let (client, findings) = submission.review(&transaction.operations)?;
    if let [first, rest @ ..] = transaction.own_operations()
        && let Some(change) = Change::of(first)
        && (rest.is_empty() || rest == approve::member_removal(&change).as_slice())
    {
        return approve::send_signed(context, args, (&client, &findings), &change, &signed);
    }
    let sender = sender(&client, context)?;
    let answer = sender.send_signed(&signed, args.options().wait);
    submission.show(sender.pool(), answer, &transaction.operations, &findings)
}

/// The one key to approve with, if the user has named one.
fn approver(context: &Context, args: &TxArgs, names: &Names) -> Result<Option<SecretKey>> {
    match (&args.from, &args.key) {
        (None, None) => Ok(None),
        _ => Ok(Some(signer(context, args, names)?.key)),
    }
}

fn signer(context: &Context, args: &TxArgs, names: &Names) -> Result<Signer> {
    let TxCommand::Transfer { from, .. } = &args.command else {
        return named_signer(args, names);
    };
    match (&args.key, &args.from) {
        (Some(file), _) => {
            let key = names.open_key(file)?;
            check_payer(context, from, &key, names)?;
            Ok(Signer::own(key))
        }
        (None, Some(other)) if from != other => Err(Failure::usage(format!(
            "--from {other:?} contradicts the sender {from:?}"
        ))),
        (None, _) => names.signer(from),
    }
}

/// Fails unless `from` is the account of the key. A key that is not kept here can have any label.
fn check_payer(context: &Context, from: &str, key: &SecretKey, names: &Names) -> Result {
    let owner = names.show(&key.address());
    let is_kept_here = || names.file_of(&key.address().to_bech32()).is_ok();
    let payer = match names.local_address(from) {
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
