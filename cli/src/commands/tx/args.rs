//! The arguments of `tintype tx`.

use super::{fees::FeesArgs, parameter::ParameterArgs, validator::ValidatorCommand};
use crate::{names::amounts::TypedAmount, sending::args::SendArgs};
use books::bulk::Label;
use clap::{Args, Subcommand};
use ledger::{reference, transaction::Operation};
use std::{ops::Deref, path::PathBuf, str::FromStr};

#[derive(Debug, Args)]
pub struct TxArgs {
    #[command(flatten)]
    pub send: SendArgs,
    /// Change the validators even if the running ones would lack a quorum, approve a protocol
    /// version that a validator does not support, open a network whose storage is free, or start a list that the balance does not cover
    #[arg(long, global = true)]
    pub force: bool,
    #[command(subcommand)]
    pub command: TxCommand,
}

#[derive(Debug, Subcommand)]
pub enum TxCommand {
    /// Transfer an amount to another account
    Transfer {
        /// Sender: the name or address of a key
        #[arg(id = "payer", value_name = "FROM")]
        from: String,
        /// Recipient: a name, an address, or program:NAME
        to: String,
        /// Amount to transfer: 1250, or 12.50EUR on a chain with that unit, or `all` for what the fee and deposits leave of the balance
        #[arg(allow_negative_numbers = true)]
        amount: TransferAmount,
        /// What the payment is for. Everybody who can read the chain sees it
        #[arg(long, value_name = "TEXT", value_parser = reference::memo)]
        memo: Option<Operation>,
    },
    /// Pay each row of a file with the columns `to` and `amount`, exactly once
    ///
    /// The whole file is checked first. If the command is interrupted, run it again with the same
    /// label, on any machine: it pays only the rows that are left. --timeout is how long it waits
    /// without progress.
    Pay(PayArgs),
    /// Write each row of a file as a record, exactly once
    ///
    /// It works like `tx pay`. A row replaces the record that has its key.
    Import(ImportArgs),
    /// Write a record in an existing space
    Put {
        /// Name of the space
        space: String,
        /// Key of the record
        #[arg(id = "record_key", value_name = "KEY", allow_negative_numbers = true)]
        key: String,
        /// Value to write
        #[arg(required_unless_present = "value_file", allow_negative_numbers = true)]
        value: Option<String>,
        /// Write the content of this file, or of standard input if it is `-`
        #[arg(long, value_name = "FILE", conflicts_with = "value")]
        value_file: Option<PathBuf>,
        /// Fail unless the record has this version; 0 means that it must not exist
        #[arg(long, value_name = "N")]
        if_version: Option<u64>,
    },
    /// Delete a record
    Delete {
        /// Name of the space
        space: String,
        /// Key of the record
        #[arg(id = "record_key", value_name = "KEY", allow_negative_numbers = true)]
        key: String,
        /// Fail unless the record has this version
        #[arg(long, value_name = "N")]
        if_version: Option<u64>,
    },
    /// Send several operations in one transaction: either all of them apply or none
    Batch {
        /// A JSON list of operations as in `tintype query tx --json`, or `-` for standard input.
        /// It can also have the kinds `deploy`, `call` and `renounce`
        file: PathBuf,
    },
    /// Send a transaction that was signed with --sign-only. Sending it again has no further effect
    Send {
        /// File with the signed transaction, or `-` for standard input
        file: PathBuf,
        /// Send the approval of a validator's removal or replacement although it leaves the old key a member
        #[arg(long)]
        keep_member: bool,
    },
    /// Create a space, or change who can write in it
    #[command(subcommand)]
    Space(SpaceCommand),
    /// Add, remove or replace a validator
    ///
    /// The change takes effect when validators with more than 2/3 of the voting power have approved it. This command approves it with the
    /// key in a node's folder, with the validator keys in a testnet's folder, or with the key given by --from or --key.
    #[command(subcommand)]
    Validator(ValidatorCommand),
    /// Approve making the network private or open
    #[command(subcommand)]
    Network(super::access::NetworkCommand),
    /// Approve a change of the nodes that may connect to a private network
    #[command(subcommand)]
    Member(super::access::MemberCommand),
    /// Replace the key of an account; its address, balance, records and rights stay
    #[command(subcommand)]
    Key(super::access::KeyCommand),
    /// Change a parameter of the chain
    ///
    /// The change takes effect when validators with more than 2/3 of the voting power have approved it. This command approves it with the
    /// key in a node's folder, with the validator keys in a testnet's folder, or with the key given by --from or --key.
    Parameter(ParameterArgs),
    /// Set the fees for bytes and fuel, which are 0 at first
    ///
    /// The change takes effect when validators with more than 2/3 of the voting power have approved it. This command approves it with the
    /// key in a node's folder, with the validator keys in a testnet's folder, or with the key given by --from or --key.
    Fees(FeesArgs),
    /// Set the unit in which people type and read amounts. It is set once, and changes no balance
    ///
    /// It is approved like `tx fees`.
    Unit {
        /// Symbol of the unit, such as EUR
        symbol: String,
        /// Number of decimal places. With 2, the amount 1250 is 12.50
        #[arg(long, value_name = "N")]
        decimals: u8,
    },
    /// Approve a newer version of the chain's protocol
    ///
    /// First update tintype on every node, and any client library of release 0.1.4 or earlier that
    /// does not support the version. The new rules apply as soon as validators with more than 2/3
    /// of the voting power have approved them, and there is no way back.
    ///
    /// This command approves with all validator keys in the folder of the testnet or node, or only
    /// with the key given by --from or --key. An approval is valid for 1,000,000 blocks, unless you
    /// set --valid-for. With --force it approves even if a validator lacks the version or is not
    /// connected; such a node stops at the switch.
    Upgrade {
        /// Version to approve
        #[arg(id = "protocol", value_name = "VERSION", default_value_t = ledger::protocol::NEWEST)]
        version: u32,
    },
}

#[derive(Debug, Subcommand)]
pub enum SpaceCommand {
    /// Create a space, owned by the sender
    Create {
        /// Name of the space
        space: String,
        /// Account that can write besides the owner: a name or an address (repeatable)
        #[arg(long = "writer", value_name = "NAME")]
        writers: Vec<String>,
    },
    /// Replace the writers of a space that you own; without --writer, only you can write
    Writers {
        /// Name of the space
        space: String,
        /// Account that can write besides the owner (repeatable)
        #[arg(long = "writer", value_name = "NAME")]
        writers: Vec<String>,
    },
    /// Give a space to another account
    Owner {
        /// Name of the space
        space: String,
        /// Name or address of the new owner
        account: String,
    },
}

impl Deref for TxArgs {
    type Target = SendArgs;

    fn deref(&self) -> &SendArgs {
        &self.send
    }
}

#[derive(Debug, Args)]
pub struct ListArgs {
    /// CSV, TSV, JSON or JSON Lines, or `-` for standard input
    pub file: PathBuf,
    /// Name of this list among those of the sender, such as payroll-2026-03. Under one label, each
    /// row is sent once
    #[arg(long)]
    pub label: Label,
}

#[derive(Debug, Args)]
pub struct PayArgs {
    #[command(flatten)]
    pub list: ListArgs,
    /// Read all amounts in the chain's unit, such as EUR. A column `currency` does the same
    #[arg(long, value_name = "SYMBOL")]
    pub unit: Option<String>,
    /// Column with the memo of each payment. `--memo-column reference` records no references [default: `memo`]
    #[arg(long, value_name = "COLUMN")]
    pub memo_column: Option<String>,
    /// Column with the reference of each payment, as in `tx transfer --reference`. With this option,
    /// a used reference affects only its row [default: `reference`]
    #[arg(long, value_name = "COLUMN")]
    pub reference_column: Option<String>,
    /// Confirm that other cells are not part of an amount, such as the memo 50 in `bob,12,50`
    #[arg(long)]
    pub trust_columns: bool,
}

#[derive(Debug, Args)]
pub struct ImportArgs {
    /// Name of the space
    pub space: String,
    #[command(flatten)]
    pub list: ListArgs,
    /// Column with the key of each record
    #[arg(long, value_name = "COLUMN")]
    pub key_column: String,
    /// Column with the value of each record [default: the whole row, as a JSON object]
    #[arg(long, value_name = "COLUMN")]
    pub value_column: Option<String>,
    /// Also write rows that look like a spreadsheet's totals, such as one with the key `Total`
    #[arg(long)]
    pub keep_totals: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TransferAmount {
    Exactly(TypedAmount),
    All,
}

impl FromStr for TransferAmount {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text.trim().eq_ignore_ascii_case("all") {
            true => Ok(Self::All),
            false => text.parse().map(Self::Exactly),
        }
    }
}
