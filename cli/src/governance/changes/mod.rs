//! Changes of the validators, parameters and fees, as commands read and describe them: what is in force,
//! what waits for approvals, and how far it is.

mod progress;
mod state;

pub use progress::{ApprovalProgress, quorum_text};
pub use state::{ChangeState, OpenChange, validator_names, validator_sets};

use crate::{
    names::{Names, parameters::AMOUNT_PARAMETER},
    text::operation::describe,
};
use ledger::{
    fees::Fees, genesis::Parameters, keys::PublicKey, meaning::Meaning, members::NetworkChange,
    transaction::Operation, validator_change::ValidatorChange,
};
use serde_json::{Map, Value, json};

/// Something that validators with more than 2/3 of the voting power must approve.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    Validator(ValidatorChange),
    Parameters(Parameters),
    Fees(Fees),
    Unit(ledger::currency::Unit),
    Network(NetworkChange),
}

impl Change {
    pub fn of(operation: &Operation) -> Option<Self> {
        match operation.meaning() {
            Meaning::ApproveParameters(parameters) => Some(Self::Parameters(*parameters)),
            Meaning::ApproveValidator(change) => Some(Self::Validator(change)),
            Meaning::ApproveFees(fees) => Some(Self::Fees(fees)),
            Meaning::ApproveNetwork(change) => Some(Self::Network(change)),
            Meaning::ApproveUnit(unit) => Some(Self::Unit(unit)),
            _ => None,
        }
    }

    pub fn operation(&self) -> Operation {
        match self {
            Self::Validator(change) => change.operation(),
            Self::Fees(fees) => fees.operation(),
            Self::Unit(unit) => Meaning::ApproveUnit(unit.clone()).operation(),
            Self::Network(change) => Meaning::ApproveNetwork(*change).operation(),
            Self::Parameters(parameters) => Meaning::ApproveParameters(parameters).operation(),
        }
    }

    /// The key that this change takes out of the validators.
    pub const fn leaving(&self) -> Option<PublicKey> {
        match self {
            Self::Validator(change) if change.power.0 == 0 => Some(change.public_key),
            Self::Validator(change) => change.replaces,
            _ => None,
        }
    }

    pub const fn remove_member(key: PublicKey) -> Self {
        Self::Network(NetworkChange::RemoveMember(key))
    }

    /// The change in words, such as `remove the validator bern`.
    pub fn describe(&self, in_force: &Parameters, names: &Names) -> String {
        let approval = describe(&self.operation(), names);
        let change = match self {
            Self::Validator(change) => change,
            Self::Fees(_) | Self::Unit(_) => return approval.replacen("approve", "set", 1),
            Self::Network(_) => return approval.replacen("approve: ", "", 1),
            Self::Parameters(new) => {
                let set = differences(in_force, new).into_iter();
                let set: Vec<_> = set.map(|(name, n)| format!("{name} to {n}")).collect();
                return match set.as_slice() {
                    [] => "keep the parameters".to_owned(),
                    set => format!("set {}", set.join(", ")),
                };
            }
        };
        let key = change.public_key;
        let power = change.power;
        let who = names.show_key(&key);
        let named = change.name.as_ref().map(|name| format!(" named {name}"));
        let named = named.unwrap_or_default();
        match change.replaces {
            Some(old) => format!(
                "replace {} by {}{named} with power {power}",
                names.show_key(&old),
                key.to_bech32()
            ),
            None if power.0 == 0 => format!("remove the validator {who}"),
            None => format!("make {who} a validator{named} with power {power}"),
        }
    }

    /// The command that approves exactly this change on any host. It has keys in the place of
    /// names, since a name can pass to another key before the command is run.
    pub fn command(&self, in_force: &Parameters) -> String {
        let change = match self {
            Self::Validator(change) => change,
            Self::Network(change) => return format!("tintype tx {}", network_words(*change)),
            Self::Unit(unit) => {
                return format!(
                    "tintype tx unit {} --decimals {}",
                    unit.symbol(),
                    unit.decimals()
                );
            }
            Self::Fees(fees) => {
                let bytes = fees.per_kib;
                let fuel = fees.per_million_fuel;
                let prices = format!("--per-kib {bytes} --per-million-fuel {fuel}");
                return format!(
                    "tintype tx fees {prices} --collector {} --raw",
                    fees.collector.to_bech32()
                );
            }
            Self::Parameters(new) => {
                let changed = differences(in_force, new);
                let raw = if changed.contains_key(AMOUNT_PARAMETER) {
                    " --raw"
                } else {
                    ""
                };
                let pairs = changed.into_iter();
                let pairs: String = pairs.map(|(name, n)| format!(" {name} {n}")).collect();
                return format!("tintype tx parameter{pairs}{raw}");
            }
        };
        let key = change.public_key.to_bech32();
        let power = change.power;
        let name = change.name.as_ref().map(|name| format!(" --name {name}"));
        let options = format!("{} --power {power}", name.unwrap_or_default());
        match change.replaces.map(|old| old.to_bech32()) {
            Some(old) => format!("tintype tx validator replace {old} {key}{options}"),
            None if power.0 == 0 => format!("tintype tx validator remove {key}"),
            None => format!("tintype tx validator add {key}{options}"),
        }
    }
}

fn network_words(change: NetworkChange) -> String {
    match change {
        NetworkChange::AddMember(key) => format!("member add {}", key.to_bech32()),
        NetworkChange::RemoveMember(key) => format!("member remove {}", key.to_bech32()),
        NetworkChange::Open => "network open".into(),
        _ => "network private".into(),
    }
}

/// The parameters that differ, with their new values.
pub fn differences(before: &Parameters, after: &Parameters) -> Map<String, Value> {
    let before = json!(before);
    let after = json!(after);
    let all = after.as_object().cloned().unwrap_or_default().into_iter();
    all.filter(|(name, value)| before.get(name) != Some(value))
        .collect()
}
