//! Turns the arguments of `tintype tx` into operations.

use super::{
    args::{SpaceCommand, TransferAmount, TxArgs, TxCommand},
    batch::read_operations,
};
use crate::{failure::Result, names::typed::TypedIdentities, sending::owner::owned_by};
use ledger::{
    transaction::{Operation, TRANSACTION_BYTES_MAX},
    units::{Amount, Version},
};
use recovery::files::input;

/// The operations to send. `None` for changes that several validators must approve.
pub fn of(typed: &mut TypedIdentities<'_>, args: &TxArgs) -> Result<Option<Vec<Operation>>> {
    let (command, is_signer_named) = (&args.command, args.from.is_some() || args.key.is_some());
    if let TxCommand::Batch { file } = command {
        return read_operations(file, typed, is_signer_named).map(Some);
    }
    let memo = match command {
        TxCommand::Transfer { memo, .. } => memo.clone(),
        _ => None,
    };
    Ok(operation(typed, command)?.map(|operation| [operation].into_iter().chain(memo).collect()))
}

fn operation(typed: &mut TypedIdentities<'_>, command: &TxCommand) -> Result<Option<Operation>> {
    let mut addresses = |list: &[String]| {
        list.iter()
            .map(|name| typed.address(name))
            .collect::<Result<Vec<_>>>()
    };
    Ok(Some(match command {
        TxCommand::Transfer { to, amount, .. } => Operation::Transfer {
            to: typed.address(to)?,
            amount: Amount(match amount {
                TransferAmount::Exactly(amount) => typed.amount(amount)?.0,
                // The caller sets it, once it knows the signer.
                TransferAmount::All => 0,
            }),
        },
        TxCommand::Put {
            space,
            key,
            value,
            value_file,
            if_version,
        } => Operation::Put {
            space: space.clone(),
            key: key.clone().into_bytes(),
            value: match value_file {
                Some(file) => input::bytes(file, TRANSACTION_BYTES_MAX as u64)?,
                None => value.clone().unwrap_or_default().into_bytes(),
            },
            expected: if_version.map(Version),
        },
        TxCommand::Delete {
            space,
            key,
            if_version,
        } => Operation::Delete {
            space: space.clone(),
            key: key.clone().into_bytes(),
            expected: if_version.map(Version),
        },
        TxCommand::Space(SpaceCommand::Create { space, writers }) => Operation::CreateSpace {
            space: space.clone(),
            writers: addresses(writers)?,
        },
        TxCommand::Space(SpaceCommand::Writers { space, writers }) => Operation::SetWriters {
            space: space.clone(),
            writers: addresses(writers)?,
        },
        TxCommand::Space(SpaceCommand::Owner { space, account }) => {
            owned_by(space, typed.address(account)?, false)?
        }
        TxCommand::Validator(_)
        | TxCommand::Network(_)
        | TxCommand::Member(_)
        | TxCommand::Key(_)
        | TxCommand::Parameter(_)
        | TxCommand::Fees(_)
        | TxCommand::Unit { .. }
        | TxCommand::Upgrade { .. }
        | TxCommand::Batch { .. }
        | TxCommand::Pay(_)
        | TxCommand::Import(_)
        | TxCommand::Send { .. } => {
            return Ok(None);
        }
    }))
}
