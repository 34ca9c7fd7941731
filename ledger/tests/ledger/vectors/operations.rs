//! An operation of each kind, with the fields that it shows, what it pays and whom it concerns.

use ledger::{
    codec,
    currency::Unit,
    fees::Fees,
    genesis::Parameters,
    hash::{Address, TxId},
    meaning::Meaning,
    members::NetworkChange,
    picture::WaitingReport,
    program::Action,
    state::entries::Key,
    test_chain::key,
    units::{Amount, Height, Power, Version},
    validator_change::ValidatorChange,
};
use serde_json::{Value, json};

const ACCOUNT: Address = Address([0xaa; 32]);

fn of_users() -> Vec<Meaning<'static>> {
    let (space, program, writers, owner) = ("notes", "counter", &[ACCOUNT], ACCOUNT);
    let on_program = |action| Meaning::Program { program, action };
    let call = |amount| Action::Call {
        method: "add",
        amount: Amount(amount),
        arguments: br#"{"by":2}"#,
    };
    vec![
        Meaning::Transfer {
            to: ACCOUNT,
            amount: Amount(5),
        },
        Meaning::CreateSpace { space, writers },
        Meaning::SetWriters { space, writers },
        Meaning::Put {
            space,
            key: b"k",
            value: b"v",
            expected: Some(Version(3)),
        },
        Meaning::Delete {
            space,
            key: b"k",
            expected: None,
        },
        on_program(Action::Deploy { code: b"code" }),
        on_program(call(0)),
        on_program(call(7)),
        on_program(Action::Renounce),
        Meaning::Memo("rent, März"),
        Meaning::Reference("INV-7"),
        Meaning::Salt(&[0xcc; 16]),
        Meaning::TakeSnapshot,
        Meaning::ActAs { account: ACCOUNT },
        Meaning::ReplaceKey(key(1).public_key()),
        Meaning::SignFor { account: ACCOUNT },
        Meaning::SetSpaceOwner { space, owner },
        Meaning::SetProgramOwner { program, owner },
    ]
}

fn of_nodes<'a>(parameters: &'a Parameters, report: &'a WaitingReport) -> Vec<Meaning<'a>> {
    let of_power = ValidatorChange::of_power(key(1).public_key(), Power(2));
    let mut named = of_power.clone();
    (named.name, named.replaces) = (Some("paris".into()), Some(key(2).public_key()));
    let mut fees = Fees::default();
    (fees.per_kib, fees.collector) = (Amount(1), ACCOUNT);
    vec![
        Meaning::ApproveValidator(of_power),
        Meaning::ApproveValidator(named),
        Meaning::ApproveParameters(parameters),
        Meaning::ApproveFees(fees),
        Meaning::ApproveUnit(Unit::new("EUR", 2).unwrap()),
        Meaning::ApproveProtocol(11),
        Meaning::ApproveNetwork(NetworkChange::Private),
        Meaning::ApproveNetwork(NetworkChange::RemoveMember(key(1).public_key())),
        Meaning::ReportWaiting(report),
        Meaning::Receipts(b"[]"),
        Meaning::Step {
            id: TxId([0xbb; 32]),
            part: b"part",
        },
    ]
}

fn vector(meaning: &Meaning<'_>) -> Value {
    let (operation, description) = (meaning.operation(), meaning.description());
    assert_eq!(operation.meaning(), *meaning);
    let subject = |key| match key {
        Key::Account(account) => json!({"account": account}),
        Key::Space(space) => json!({"space": space}),
        Key::Record { space, key } => json!({"space": space, "key": String::from_utf8_lossy(&key)}),
        other => panic!("{other:?} has no history"),
    };
    json!({
        "name": description.sentence(|value| json!(value).to_string().replace('"', "'")),
        "operation": hex::encode(codec::encode(&operation)),
        "shows": description,
        "is_action": !meaning.is_plain(),
        "pays": meaning.payment().map(|(to, amount)| json!({"to": to, "amount": amount})),
        "concerns": Vec::from_iter(meaning.subjects().map(subject)),
    })
}

#[test]
fn each_kind_of_operation_has_its_vector() {
    let parameters = Parameters::default();
    let report = WaitingReport {
        height: Height(100),
        page: 0,
        is_last: true,
        from_clients: vec![TxId([0xbb; 32])],
        from_other_nodes: vec![],
        from_validators: vec![],
    };
    let all = [of_users(), of_nodes(&parameters, &report)].concat();
    let made = json!({"vectors": Vec::from_iter(all.iter().map(vector))});
    assert_eq!(super::read("operations.json", &made), made);

    // Rust cannot list the variants of an enum, so this reads the kinds from the source.
    let source = include_str!("../../../src/meaning/description.rs");
    let calls = source.split(" kind(").skip(1);
    let kinds = calls.filter_map(|call| call.split('"').nth(1));
    let has_vector = |kind: &str| all.iter().any(|one| one.description().kind == kind);
    assert_eq!(
        Vec::from_iter(kinds.filter(|kind| !has_vector(kind))),
        ["unrecognized"]
    );
}
