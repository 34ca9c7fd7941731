//! Describes operations in words.

use crate::{names::Names, output::table::grouped};
use ledger::{
    fees::Fees, hash::Address, meaning::Meaning, members::NetworkChange, program::Action,
    transaction::Operation, validator_change::ValidatorChange,
};

/// The longest value that is shown in full, in characters.
const VALUE_CHARACTERS_MAX: usize = 60;

/// A record's key as text, or in hex if it is no text. `text` has replacement characters then.
pub fn key_text(text: &str, hex: &str) -> String {
    match text.contains(char::REPLACEMENT_CHARACTER) {
        true => format!("0x{hex}"),
        false => text.to_owned(),
    }
}

fn bytes_text(bytes: &[u8]) -> String {
    std::str::from_utf8(bytes).map_or_else(|_| format!("0x{}", hex::encode(bytes)), str::to_owned)
}

/// One operation, such as `transfer 5 to bob`.
pub fn describe(operation: &Operation, names: &Names) -> String {
    let name = |address: &Address| names.show(address);
    let list = |addresses: &[Address]| match addresses {
        [] => "only the owner".to_owned(),
        _ => addresses.iter().map(name).collect::<Vec<_>>().join(", "),
    };
    match operation.meaning() {
        Meaning::Transfer { to, amount } => {
            format!("transfer {} to {}", grouped(amount.0), name(&to))
        }
        Meaning::CreateSpace { space, writers } => match writers {
            [] => format!("create space {space}"),
            writers => format!("create space {space}, also written by {}", list(writers)),
        },
        Meaning::SetWriters { space, writers } => {
            format!("let {} write in space {space}", list(writers))
        }
        Meaning::Put {
            space, key, value, ..
        } => {
            let value = shortened(&bytes_text(value));
            format!("put {space}/{} = {value}", bytes_text(key))
        }
        Meaning::Delete { space, key, .. } => format!("delete {space}/{}", bytes_text(key)),
        Meaning::Program { program, action } => program_text(program, action),
        Meaning::ApproveValidator(change) if change.is_of_power() => {
            let who = names.show_key(&change.public_key);
            match change.power.0 {
                0 => format!("approve removing the validator {who}"),
                power => format!("approve {who} as a validator with power {power}"),
            }
        }
        Meaning::ApproveValidator(change) => naming_text(&change, names),
        Meaning::ApproveParameters(_) => "approve other parameters".to_owned(),
        Meaning::ApproveFees(fees) => format!("approve {}", fees_text(&fees, names)),
        Meaning::ApproveProtocol(version) => format!("approve protocol {version}"),
        Meaning::ReportWaiting(report) => {
            let count = report.from_clients.len()
                + report.from_other_nodes.len()
                + report.from_validators.len();
            let (count, height) = (grouped(count as u64), report.height);
            format!("report {count} transactions waiting at height {height}")
        }
        Meaning::Receipts(_) => "list the receipts of programs".to_owned(),
        Meaning::Step { id, .. } => format!("run a step of the long transaction {id}"),
        Meaning::TakeSnapshot => "request a snapshot".to_owned(),
        Meaning::ActAs { account } => format!("act as {}", name(&account)),
        Meaning::ApproveNetwork(change) => format!("approve: {}", network_text(change, names)),
        Meaning::ReplaceKey(key) => format!("replace the account's key by {}", key.to_bech32()),
        Meaning::SignFor { account } => format!("sign for {}", name(&account)),
        Meaning::SetSpaceOwner { space, owner } => {
            format!("give space {space} to {}", name(&owner))
        }
        Meaning::SetProgramOwner { program, owner } => {
            format!("give program {program} to {}", name(&owner))
        }
        _ => "an operation that this version does not know".to_owned(),
    }
}

pub fn network_text(change: NetworkChange, names: &Names) -> String {
    match change {
        NetworkChange::Private => "make the network private".to_owned(),
        NetworkChange::Open => "open the network".to_owned(),
        NetworkChange::AddMember(key) => format!("add the member {}", names.show_key(&key)),
        NetworkChange::RemoveMember(key) => format!("remove the member {}", names.show_key(&key)),
        _ => "a change that this version does not know".to_owned(),
    }
}

fn program_text(program: &str, action: Action<'_>) -> String {
    match action {
        Action::Deploy { code } => {
            format!("deploy {program} ({} bytes)", grouped(code.len() as u64))
        }
        Action::Call {
            method,
            amount,
            arguments,
        } => {
            let paying = (amount.0 > 0).then(|| format!(" with {}", grouped(amount.0)));
            let arguments = shortened(&String::from_utf8_lossy(arguments));
            format!(
                "call {program} {method}({arguments}){}",
                paying.unwrap_or_default()
            )
        }
        _ => format!("renounce {program}"),
    }
}

pub fn fees_text(fees: &Fees, names: &Names) -> String {
    let [bytes, fuel] = [fees.per_kib, fees.per_million_fuel].map(|price| grouped(price.0));
    format!(
        "fees of {bytes} per KiB and {fuel} per million fuel, for {}",
        names.show(&fees.collector)
    )
}

fn naming_text(change: &ValidatorChange, names: &Names) -> String {
    let (key, power) = (change.public_key.to_bech32(), change.power);
    let name = change.name.as_deref().unwrap_or("without a name");
    let old = change
        .replaces
        .map(|old| format!(" in the place of {}", names.show_key(&old)));
    let old = old.unwrap_or_default();
    format!("approve {key} as the validator {name} with power {power}{old}")
}

fn shortened(text: &str) -> String {
    match text.char_indices().nth(VALUE_CHARACTERS_MAX) {
        Some((end, _)) => format!("{}...", text.get(..end).unwrap_or_default()),
        None => text.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_that_are_no_text_are_shown_in_hex() {
        assert_eq!(bytes_text("grün".as_bytes()), "grün");
        assert_eq!(bytes_text(&[0xff, 1]), "0xff01");
    }
}
