//! `tintype tx key replace`.

use super::TxArgs;
use crate::{
    failure::{Failure, Result},
    names::{Names, typed::TypedIdentities},
    nodes::context::Context,
    sending::submit::{Submission, named_signer, submit},
    testnet::seeded,
};
use client::{Lookup, api, paths};
use ledger::meaning::Meaning;
use node::config::{KeyFile, link_account};
use recovery::files::atomic_file::AtomicFile;
use std::{io::Write, path::Path};

/// A key of this folder then stands for the account under its own name.
pub(super) fn replace_key(context: &Context, args: &TxArgs, names: &Names, new: &str) -> Result {
    let signer = named_signer(args, names)?;
    let account = signer.acts_as.unwrap_or_else(|| signer.key.address());
    let file = names.key_file(new).ok().filter(|file| file.is_file());
    seeded::check_folder(context.dir.files())?;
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
    let shown = account.to_bech32();
    let file = file.filter(|_| !(args.dry_run || args.sign_only || args.no_wait));
    let linked = file.as_ref().filter(|_| account != key.address());
    let link = linked
        .map(|file| stage_link(context, file, &shown))
        .transpose()?;
    let submission = Submission::new(context, args, args.force, &typed);
    submit(
        &submission,
        &signer,
        vec![Meaning::ReplaceKey(key).operation()],
    )?;
    let linked = file.map(|file| -> Result {
        match link {
            Some(link) => Ok(link.commit()?),
            None => Ok(link_account(&file, None)?),
        }
    });
    match linked {
        Some(Ok(())) => context
            .out
            .note(&format!("from now on, sign for {shown} with --from {new}")),
        Some(Err(why)) => context.out.note(&format!(
            "warning: the key is replaced, but {why}; run `tintype keys account {new} {shown}`"
        )),
        None if args.dry_run => {}
        None => context.out.note(&format!(
            "once this is committed, run `tintype keys account NAME {shown}` where the new key is"
        )),
    }
    Ok(())
}

/// Prepares the file of [`link_account`], so that a full disk shows before anything is sent.
fn stage_link<'a>(context: &'a Context, key: &Path, account: &str) -> Result<AtomicFile<'a>> {
    let path = node::config::account_link(key);
    let mut link = AtomicFile::create(&path, true, &context.out)?;
    writeln!(link.file(), "{account}")
        .and_then(|()| link.file().sync_all())
        .map_err(|error| Failure::io("cannot write", &path, &error))?;
    Ok(link)
}
