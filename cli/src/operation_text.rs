//! Describes operations in words.

use crate::{
    api::{Operation, RecordKey},
    names::Names,
    table::grouped,
};
use ledger::{fees::Fees, hash::Address, program::Action, validator_change::ValidatorChange};

/// The longest value that is shown in full, in characters.
const VALUE_CHARACTERS_MAX: usize = 60;

/// A record's key as text, or in hex if it is no text. `text` has replacement characters then.
pub fn key_text(text: &str, hex: &str) -> String {
    match text.contains(char::REPLACEMENT_CHARACTER) {
        true => format!("0x{hex}"),
        false => text.to_owned(),
    }
}

fn record_key(key: &RecordKey) -> String {
    key_text(&key.key, key.key_hex.as_deref().unwrap_or_default())
}

/// The version that an operation names, if it is the approval of an upgrade.
pub fn approved_protocol(operation: &Operation) -> Option<u32> {
    let signed = ledger::transaction::Operation::try_from(operation.clone());
    signed.ok()?.approved_protocol()
}

/// One operation, such as `transfer 5 to bob`.
pub fn describe(operation: &Operation, names: &Names) -> String {
    if let Some(version) = approved_protocol(operation) {
        return format!("approve protocol {version}");
    }
    let signed = ledger::transaction::Operation::try_from(operation.clone());
    if let Some(text) = signed
        .as_ref()
        .ok()
        .and_then(|signed| program_text(signed, names))
    {
        return text;
    }
    let change = signed.ok().and_then(|signed| signed.validator_change());
    if let Some(change) = change.filter(|change| !change.is_of_power()) {
        return naming_text(&change, names);
    }
    let name = |address: &Address| names.show(address);
    let list = |addresses: &[Address]| match addresses {
        [] => "only the owner".to_owned(),
        _ => addresses.iter().map(name).collect::<Vec<_>>().join(", "),
    };
    match operation {
        Operation::Transfer { to, amount } => {
            format!("transfer {} to {}", grouped(amount.0), name(to))
        }
        Operation::CreateSpace { space, writers } => match writers.as_slice() {
            [] => format!("create space {space}"),
            writers => format!("create space {space}, also written by {}", list(writers)),
        },
        Operation::SetWriters { space, writers } => {
            format!("let {} write in space {space}", list(writers))
        }
        Operation::Put {
            space,
            key,
            value,
            value_hex,
            ..
        } => {
            let hex = || format!("0x{}", value_hex.as_deref().unwrap_or_default());
            let value = value.clone().unwrap_or_else(hex);
            format!("put {space}/{} = {}", record_key(key), shortened(&value))
        }
        Operation::Delete { space, key, .. } => format!("delete {space}/{}", record_key(key)),
        Operation::ApproveValidator { public_key, power } => {
            let who = names.show_key(public_key);
            match power.0 {
                0 => format!("approve removing the validator {who}"),
                power => format!("approve {who} as a validator with power {power}"),
            }
        }
        Operation::ApproveParameters { .. } => "approve other parameters".to_owned(),
        Operation::ReportWaiting {
            height,
            transactions,
        } => format!(
            "report {} transactions waiting at height {height}",
            grouped(*transactions)
        ),
        Operation::TakeSnapshot => "request a snapshot".to_owned(),
        Operation::ActAs { account } => format!("act as {}", name(account)),
    }
}

/// Describes the operations that came with programs: theirs, receipts, and approvals of fees.
fn program_text(operation: &ledger::transaction::Operation, names: &Names) -> Option<String> {
    if let Some(fees) = operation.approved_fees() {
        return Some(format!("approve {}", fees_text(&fees, names)));
    }
    if operation.receipts_json().is_some() {
        return Some("list the receipts of programs".to_owned());
    }
    Some(match operation.program_action()? {
        (program, Action::Deploy { code }) => {
            format!("deploy {program} ({} bytes)", grouped(code.len() as u64))
        }
        (
            program,
            Action::Call {
                method,
                amount,
                arguments,
            },
        ) => {
            let paying = (amount.0 > 0).then(|| format!(" with {}", grouped(amount.0)));
            let arguments = shortened(&String::from_utf8_lossy(arguments));
            format!(
                "call {program} {method}({arguments}){}",
                paying.unwrap_or_default()
            )
        }
        (program, _) => format!("renounce {program}"),
    })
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
        let shown = |key: &[u8]| record_key(&RecordKey::from(key));
        assert_eq!(shown("grün".as_bytes()), "grün");
        assert_eq!(shown(&[0xff, 1]), "0xff01");
    }
}
