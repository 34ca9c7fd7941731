//! `tintype tx key replace`.

use super::{TxArgs, named_signer, submit, submit::Submission};
use crate::{
    failure::{Failure, Result},
    names::{Names, typed::TypedIdentities},
    nodes::context::Context,
};
use client::{Lookup, api, paths};
use ledger::meaning::Meaning;
use node::config::{KeyFile, link_account};

/// A key of this folder then stands for the account under its own name.
pub(super) fn replace_key(context: &Context, args: &TxArgs, names: &Names, new: &str) -> Result {
    let signer = named_signer(args, names)?;
    let account = signer.acts_as.unwrap_or_else(|| signer.key.address());
    let file = names.key_file(new).ok().filter(|file| file.is_file());
    let listed = file.as_deref().map(KeyFile::read).transpose()?;
    let listed = listed.map(|file| file.identity()).transpose()?.flatten();
    let mut typed = TypedIdentities::new(names);
    let (key, its_account) = match listed {
        Some(identity) => identity,
        None => typed.validator_key(new).map(|key| (key, key.address()))?,
    };
    let has_account = || -> Result<bool> {
        let found = context
            .client()?
            .lookup::<api::Account>(&paths::account(&its_account))?;
        Ok(matches!(found, Lookup::Found(_)))
    };
    // Its name would come to mean two accounts, and payments would go to the wrong one.
    let is_used = its_account != account && args.last_valid.is_none() && has_account()?;
    if is_used || names.is_node(new) || key == signer.key.public_key() {
        return Err(Failure::usage("the new key is in use already")
            .help("create one with `tintype keys add NAME`"));
    }
    let submission = Submission::new(context, args, args.force, &typed);
    submit(
        &submission,
        &signer,
        vec![Meaning::ReplaceKey(key).operation()],
    )?;
    let is_committed = !(args.dry_run || args.sign_only || args.no_wait);
    let shown = account.to_bech32();
    match file.filter(|_| is_committed) {
        Some(file) => {
            link_account(&file, Some(account).filter(|own| *own != key.address()))?;
            context
                .out
                .note(&format!("from now on, sign for {shown} with --from {new}"));
        }
        None if args.dry_run => {}
        None => context.out.note(&format!(
            "once this is committed, run `tintype keys account NAME {shown}` where the new key is"
        )),
    }
    Ok(())
}
