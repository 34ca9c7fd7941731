//! The options of every command that sends a transaction.

use super::review::Consent;
use crate::{
    names::Names,
    nodes::{context::Context, sender::Options},
};
use clap::Args;
use ledger::{hash::ChainId, reference, transaction::Operation, units::Nonce};
use std::{path::PathBuf, time::Duration};

/// How to sign and send a transaction.
#[derive(Debug, Args)]
pub struct SendArgs {
    /// Name of the key to sign with [default: alice; for `transfer`, FROM; for approvals, the node's own key, or those of a testnet's validators]
    #[arg(long, global = true, value_name = "NAME")]
    pub from: Option<String>,
    /// Sign with the key in this file
    #[arg(
        long = "key",
        id = "key_file",
        global = true,
        value_name = "FILE",
        conflicts_with = "from"
    )]
    pub key: Option<PathBuf>,
    /// Apply the transaction once for its account, such as INV-7. Repeating the command returns the first result
    #[arg(long, global = true, value_name = "TEXT", value_parser = reference::operation)]
    pub reference: Option<Operation>,
    /// Don't wait for a block. If another machine sends from this account at the same time, only one of the two transactions may be committed
    #[arg(long, global = true)]
    pub no_wait: bool,
    /// Seconds to wait until the transaction is committed
    #[arg(long, global = true, value_name = "S", default_value_t = 30, value_parser = clap::value_parser!(u64).range(1..=86400))]
    pub timeout: u64,
    /// Use this nonce instead of the account's next one, and don't retry with another
    #[arg(long, global = true, value_name = "N")]
    pub nonce: Option<u64>,
    /// Number of blocks for which the transaction stays valid [default: 10,000; for `upgrade`
    /// and approvals with --sign-only, 1,000,000]
    #[arg(long, global = true, value_name = "BLOCKS")]
    pub valid_for: Option<u64>,
    /// Send nothing, and show what the transaction would do
    #[arg(long, global = true, conflicts_with_all = ["no_wait", "sign_only"])]
    pub dry_run: bool,
    /// Send nothing, and print the signed transaction for `tx send`
    #[arg(long, global = true, conflicts_with = "no_wait")]
    pub sign_only: bool,
    /// Last height at which the transaction is valid. With this, --sign-only needs no node
    #[arg(
        long,
        global = true,
        value_name = "HEIGHT",
        requires = "nonce",
        requires = "sign_only",
        conflicts_with = "valid_for"
    )]
    pub last_valid: Option<u64>,
    /// Chain to sign for with --last-valid [default: that of the genesis in --dir]
    #[arg(long, global = true, value_name = "ID", requires = "last_valid")]
    pub chain_id: Option<ChainId>,
    /// Don't ask before sending a list
    #[arg(long, short, global = true)]
    pub yes: bool,
    /// Accept an address or key in hex, which has no checksum, although nobody knows it
    #[arg(long, global = true)]
    pub new_address: bool,
    /// Read amounts as the integers that the ledger stores, such as cents
    #[arg(long, global = true)]
    pub raw: bool,
    /// Pay although an equal payment was left undecided, or the same rows have another label
    #[arg(long, global = true)]
    pub again: bool,
}

impl SendArgs {
    /// Signing offline asks no node, not even for the unit.
    pub fn names(&self, context: &Context) -> Names {
        match self.last_valid {
            Some(_) => Names::of(&context.dir),
            None => Names::of_chain(context),
        }
    }

    pub(crate) const fn consent(&self, force: bool) -> Consent {
        Consent {
            new_address: self.new_address,
            raw: self.raw,
            force,
        }
    }

    pub(crate) fn options(&self) -> Options {
        Options {
            nonce: self.nonce.map(Nonce),
            valid_for: self.valid_for,
            wait: (!self.no_wait).then(|| Duration::from_secs(self.timeout)),
        }
    }
}
