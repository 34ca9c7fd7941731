//! The arguments of `tintype tx network`, `member` and `key`.

use crate::{
    failure::Result,
    names::{is_ambiguous_name, typed::TypedIdentities},
    nodes::found::FoundNodes,
};
use clap::Subcommand;
use ledger::members::NetworkChange;

#[derive(Clone, Copy, Debug, Subcommand)]
pub enum NetworkCommand {
    /// Accept only validators and members as peers, and require tokens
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
    /// Remove a node from a private network, and disconnect it
    Remove {
        /// Public key of the node, or its name in a testnet or in the folder of a node
        #[arg(id = "member", value_name = "KEY")]
        key: String,
    },
}

#[derive(Debug, Subcommand)]
pub enum KeyCommand {
    /// Let another key sign for the sender's account, instead of the current key. Whoever replaces
    /// a leaked key first keeps the account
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
            Self::Remove { key } => {
                // A node chooses its name itself, which is good enough only to remove it.
                let found = FoundNodes::read(typed.names.dir());
                let mut nodes = found.iter().flat_map(FoundNodes::all);
                let named =
                    nodes.find(|node| node.name.as_ref() == Some(key) && !is_ambiguous_name(key));
                NetworkChange::RemoveMember(
                    named.map_or_else(|| typed.validator_key(key), |node| Ok(node.node_key))?,
                )
            }
        })
    }
}
