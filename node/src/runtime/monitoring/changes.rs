//! Logs what a block changes about the chain itself: its validators, parameters and protocol.

use ledger::{genesis::Genesis, hash::Address, state::State, validators::ValidatorSet};
use serde_json::Value;

/// Logs the differences between the states before and after a block.
pub fn log(before: &State, after: &State, genesis: &Genesis) {
    // As numbers, so that a log in JSON has numbers.
    let height = after.height().0;
    let (old, new) = (
        &before.validators().after_next,
        &after.validators().after_next,
    );
    for (address, old_power, power) in power_changes(old, new) {
        let what = match (old_power, power) {
            (0, _) => "a validator was added",
            (_, 0) => "a validator was removed",
            _ => "a validator's power was changed",
        };
        let names = after.validator_names(genesis);
        let (name, address, from_height) = (names.get(&address), address.to_bech32(), height + 2);
        tracing::info!(
            height,
            name,
            address,
            old_power,
            power,
            from_height,
            "{what}"
        );
    }
    if before.parameters() != after.parameters()
        && let Ok(old) = serde_json::to_value(before.parameters())
        && let Ok(Value::Object(new)) = serde_json::to_value(after.parameters())
    {
        for (parameter, value) in new.iter().filter(|(name, value)| old[name] != **value) {
            let (old_value, value) = (old[parameter].as_u64(), value.as_u64());
            tracing::info!(
                height,
                parameter,
                old_value,
                value,
                "a parameter was changed"
            );
        }
    }
    let (old_version, version) = (before.protocol_version(), after.protocol_version());
    if old_version != version {
        tracing::info!(
            height,
            old_version,
            version,
            "the chain has switched to a new protocol"
        );
    }
}

/// Each validator whose power differs, with the old and the new one. That of no validator is 0.
fn power_changes(old: &ValidatorSet, new: &ValidatorSet) -> Vec<(Address, u64, u64)> {
    let power = |set: &ValidatorSet, address| set.get(&address).map_or(0, |v| v.power.0);
    let added = new.iter().filter(|v| old.get(&v.address).is_none());
    let all = old.iter().chain(added).map(|validator| validator.address);
    let powers = all.map(|address| (address, power(old, address), power(new, address)));
    powers.filter(|(_, old, new)| old != new).collect()
}
