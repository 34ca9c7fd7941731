//! `tintype tx network`, `member` and `key`: who may connect, and which key signs for an account.

use super::{TxArgs, named_signer, submit, submit::Submission};
use crate::{
    failure::{Failure, Result},
    names::{Names, typed::TypedIdentities},
    nodes::context::Context,
};
use clap::Subcommand;
use client::{Lookup, api, paths};
use ledger::{meaning::Meaning, members::NetworkChange};
use node::config::{KeyFile, link_account};

#[derive(Clone, Copy, Debug, Subcommand)]
pub enum NetworkCommand {
    /// Accept only validators and members as peers, and require tokens off loopback
    Private,
    /// Accept any peer again
    Open,
}

#[derive(Debug, Subcommand)]
pub enum MemberCommand {
    /// Let a node connect to a private network, and so read everything
    Add {
        /// Public key of the node, or its name in a testnet
        #[arg(id = "member", value_name = "KEY")]
        key: String,
    },
    /// End a node's connections to a private network
    Remove {
        /// Public key of the node, or its name in a testnet
        #[arg(id = "member", value_name = "KEY")]
        key: String,
    },
}

#[derive(Debug, Subcommand)]
pub enum KeyCommand {
    /// Let another key sign for the sender's account, in place of the present one. Whoever replaces a leaked key first keeps the account
    Replace {
        /// Name of a new key from `tintype keys add`, or a public key
        new_key: String,
    },
}

impl NetworkCommand {
    pub(super) const fn change(self) -> NetworkChange {
        match self {
            Self::Private => NetworkChange::Private,
            Self::Open => NetworkChange::Open,
        }
    }
}

impl MemberCommand {
    pub(super) fn change(&self, typed: &mut TypedIdentities<'_>) -> Result<NetworkChange> {
        Ok(match self {
            Self::Add { key } => NetworkChange::AddMember(typed.validator_key(key)?),
            Self::Remove { key } => NetworkChange::RemoveMember(typed.validator_key(key)?),
        })
    }
}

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
