//! How each operation is shown: its kind, its typed fields, and a sentence of them.
//!
//! JSON answers, the mirror, the commands and their reviews all read this one description.
//! `docs/vectors/operations.json` holds the other languages to it.

use super::Meaning;
use crate::{
    currency::Unit,
    fees::Fees,
    genesis::Parameters,
    hash::{Address, Hash},
    keys::PublicKey,
    members::NetworkChange,
    picture::WaitingReport,
    program::{Action, Program},
    units::{Amount, Version},
    validator_change::ValidatorChange,
};
use serde::Serialize;

/// The value of a field. Its variant says how to show it, and what to check before it is signed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged)]
#[non_exhaustive]
pub enum FieldValue<'a> {
    Account(Address),
    /// An account that gets money or an entry. The operation creates it if need be.
    Recipient(Address),
    Writers(&'a [Address]),
    Key(PublicKey),
    /// A key that gets a right, so that a mistyped one does harm.
    NewKey(PublicKey),
    Amount(Amount),
    Count(u64),
    /// A height, a version or a voting power.
    Number(u64),
    Flag(bool),
    Hash(Hash),
    /// The name of a space or a program.
    Space(&'a str),
    /// What is addressed inside that space: the key of a record, or a method.
    #[serde(serialize_with = "as_text")]
    Item(&'a [u8]),
    /// The value of a record, or the arguments of a call. It can be long.
    #[serde(serialize_with = "as_text")]
    Content(&'a [u8]),
    Text(&'a str),
    Parameters(&'a Parameters),
    Absent,
}

/// Null for bytes that are not UTF-8.
fn as_text<S: serde::Serializer>(bytes: &[u8], to: S) -> Result<S::Ok, S::Error> {
    std::str::from_utf8(bytes).ok().serialize(to)
}

/// It serializes as one object with `kind` and the fields.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Description<'a> {
    /// Such as `transfer`.
    pub kind: &'static str,
    pub fields: Vec<(&'static str, FieldValue<'a>)>,
    /// A sentence with the names of fields in braces.
    template: &'static str,
}

impl<'a> Description<'a> {
    fn with(mut self, name: &'static str, value: FieldValue<'a>) -> Self {
        self.fields.push((name, value));
        self
    }

    pub fn values(&self) -> impl Iterator<Item = FieldValue<'a>> {
        self.fields.iter().map(|(_, value)| *value)
    }

    /// The operation in words, such as `transfer 5 to bob`.
    pub fn sentence(&self, show: impl Fn(&FieldValue<'a>) -> String) -> String {
        let fill = |part: &str| match part.split_once('}') {
            Some((name, rest)) => {
                let field = self.fields.iter().find(|(its, _)| *its == name);
                field.map(|(_, value)| show(value)).unwrap_or_default() + rest
            }
            None => part.to_owned(),
        };
        self.template.split('{').map(fill).collect()
    }
}

impl Serialize for Description<'_> {
    fn serialize<S: serde::Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let kind = [("kind", FieldValue::Text(self.kind))];
        to.collect_map(kind.iter().chain(&self.fields).copied())
    }
}

const fn kind<'a>(kind: &'static str, template: &'static str) -> Description<'a> {
    Description {
        kind,
        fields: Vec::new(),
        template,
    }
}

impl Meaning<'_> {
    pub fn description(&self) -> Description<'_> {
        use FieldValue::{Account, Content, Item, NewKey, Number, Recipient, Space, Text, Writers};
        let version =
            |expected: Option<Version>| expected.map_or(FieldValue::Absent, |v| Number(v.0));
        match *self {
            Self::Transfer { to, amount } => kind("transfer", "transfer {amount} to {to}")
                .with("to", Recipient(to))
                .with("amount", FieldValue::Amount(amount)),
            Self::CreateSpace { space, writers } => of_new_space(space, writers),
            Self::SetWriters { space, writers } => {
                kind("set_writers", "let {writers} write in space {space}")
                    .with("space", Space(space))
                    .with("writers", Writers(writers))
            }
            Self::Put {
                space,
                key,
                value,
                expected,
            } => kind("put", "put {space}/{key} = {value}")
                .with("space", Space(space))
                .with("key", Item(key))
                .with("value", Content(value))
                .with("if_version", version(expected)),
            Self::Delete {
                space,
                key,
                expected,
            } => kind("delete", "delete {space}/{key}")
                .with("space", Space(space))
                .with("key", Item(key))
                .with("if_version", version(expected)),
            Self::Program { program, action } => of_action(action).with("program", Space(program)),
            Self::ApproveValidator(ref change) => of_validator(change),
            Self::ApproveParameters(new) => kind("approve_parameters", "approve other parameters")
                .with("parameters", FieldValue::Parameters(new)),
            Self::ApproveFees(fees) => of_fees(fees),
            Self::ApproveProtocol(new) => kind("approve_protocol", "approve protocol {version}")
                .with("version", Number(new.into())),
            Self::ApproveNetwork(change) => of_network(change),
            Self::ReportWaiting(report) => of_report(report),
            Self::Receipts(_) => kind("receipts", "list the receipts of programs"),
            Self::Step { id, .. } => kind("step", "run a step of the long transaction {id}")
                .with("id", FieldValue::Hash(Hash(id.0))),
            Self::TakeSnapshot => kind("take_snapshot", "request a snapshot"),
            Self::ActAs { account } => {
                kind("act_as", "act as {account}").with("account", Account(account))
            }
            Self::ReplaceKey(key) => {
                kind("replace_key", "replace the account's key by {public_key}")
                    .with("public_key", NewKey(key))
            }
            Self::SignFor { account } => {
                kind("sign_for", "sign for {account}").with("account", Account(account))
            }
            Self::SetSpaceOwner { space, owner } => of_owner("space", space, owner),
            Self::SetProgramOwner { program, owner } => of_owner("program", program, owner),
            Self::Reference(text) => kind("reference", "reference {text}").with("text", Text(text)),
            Self::Memo(text) => kind("memo", "memo {text}").with("text", Text(text)),
            Self::Salt(_) => kind("salt", "add a salt"),
            Self::ApproveUnit(ref unit) => of_unit(unit),
            Self::Unknown(_) => kind("unrecognized", "an unrecognized operation"),
        }
    }
}

fn of_new_space<'a>(space: &'a str, writers: &'a [Address]) -> Description<'a> {
    let template = match writers.is_empty() {
        true => "create space {space}",
        false => "create space {space}, also written by {writers}",
    };
    kind("create_space", template)
        .with("space", FieldValue::Space(space))
        .with("writers", FieldValue::Writers(writers))
}

fn of_owner<'a>(field: &'static str, name: &'a str, owner: Address) -> Description<'a> {
    let bare = match field == "space" {
        true => kind("set_space_owner", "give space {space} to {owner}"),
        false => kind("set_program_owner", "give program {program} to {owner}"),
    };
    bare.with(field, FieldValue::Space(name))
        .with("owner", FieldValue::Recipient(owner))
}

fn of_action(action: Action<'_>) -> Description<'_> {
    match action {
        Action::Deploy { code } => {
            let hash = Program::new(Address::default(), code).code_hash;
            kind("deploy", "deploy {program} ({code_bytes} bytes)")
                .with("code_hash", FieldValue::Hash(hash))
                .with("code_bytes", FieldValue::Count(code.len() as u64))
        }
        Action::Call {
            method,
            amount,
            arguments,
        } => {
            let template = match amount.0 {
                0 => "call {program} {method}({arguments})",
                1.. => "call {program} {method}({arguments}) with {amount}",
            };
            kind("call", template)
                .with("method", FieldValue::Item(method.as_bytes()))
                .with("amount", FieldValue::Amount(amount))
                .with("arguments", FieldValue::Content(arguments))
        }
        Action::Renounce => kind("renounce", "renounce {program}"),
    }
}

fn of_validator(change: &ValidatorChange) -> Description<'_> {
    use FieldValue::{Absent, Key, NewKey, Number, Text};
    let template = match (change.name.is_some(), change.replaces.is_some()) {
        (false, false) if change.power.0 == 0 => "approve removing the validator {public_key}",
        (false, false) => "approve {public_key} as a validator with power {power}",
        (false, true) => {
            "approve {public_key} as a validator with power {power} in the place of {replaces}"
        }
        (true, false) => "approve {public_key} as the validator {name} with power {power}",
        (true, true) => {
            "approve {public_key} as the validator {name} with power {power} in the place of {replaces}"
        }
    };
    let key = if change.power.0 == 0 { Key } else { NewKey };
    kind("approve_validator", template)
        .with("public_key", key(change.public_key))
        .with("power", Number(change.power.0))
        .with("name", change.name.as_deref().map_or(Absent, Text))
        .with("replaces", change.replaces.map_or(Absent, Key))
}

fn of_fees<'a>(fees: Fees) -> Description<'a> {
    use FieldValue::{Account, Amount, Recipient};
    let template = "approve fees of {per_kib} per KiB and {per_million_fuel} per million fuel, for {collector}";
    let collector = if fees.are_zero() { Account } else { Recipient };
    kind("approve_fees", template)
        .with("per_kib", Amount(fees.per_kib))
        .with("per_million_fuel", Amount(fees.per_million_fuel))
        .with("collector", collector(fees.collector))
}

fn of_unit(unit: &Unit) -> Description<'_> {
    let template = "approve the unit {symbol} with {decimals} decimals";
    kind("approve_unit", template)
        .with("symbol", FieldValue::Text(unit.symbol()))
        .with("decimals", FieldValue::Number(unit.decimals().into()))
}

fn of_network<'a>(change: NetworkChange) -> Description<'a> {
    use FieldValue::{Flag, Key, NewKey};
    let network = |template, is| kind("approve_network", template).with("private", Flag(is));
    let member = |template, key, is| {
        kind("approve_member", template)
            .with("public_key", key)
            .with("member", Flag(is))
    };
    match change {
        NetworkChange::Private => network("approve: make the network private", true),
        NetworkChange::Open => network("approve: open the network", false),
        NetworkChange::AddMember(key) => {
            member("approve: add the member {public_key}", NewKey(key), true)
        }
        NetworkChange::RemoveMember(key) => {
            member("approve: remove the member {public_key}", Key(key), false)
        }
    }
}

fn of_report<'a>(report: &WaitingReport) -> Description<'a> {
    let count =
        report.from_clients.len() + report.from_other_nodes.len() + report.from_validators.len();
    let template = "report {transactions} transactions waiting at height {height}";
    kind("report_waiting", template)
        .with("height", FieldValue::Number(report.height.0))
        .with("transactions", FieldValue::Count(count as u64))
}
