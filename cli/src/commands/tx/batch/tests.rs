//! Which lists of operations are read, and which are refused.

use super::*;
use crate::names::Names;
use ledger::{hash::Address, meaning::Meaning};

fn parse(text: &str) -> Result<Vec<Operation>> {
    parse_operations(
        text,
        Path::new("/nowhere"),
        &mut TypedIdentities::new(&Names::of(&crate::home::Home::at("/nowhere"))),
        true,
    )
}

#[test]
fn addresses_and_amounts_are_read_in_every_form() {
    let (to, amount) = (Address([7; 32]), Amount(9_007_199_254_740_993));
    for (address, number) in [
        (to.to_string(), "9007199254740993"),
        (to.to_bech32(), r#""9007199254740993""#),
        (format!("0x{to}"), r#""9,007,199,254,740,993""#),
    ] {
        let list = format!(r#"[{{"kind": "transfer", "to": "{address}", "amount": {number}}}]"#);
        for text in [format!(r#"{{"id": "1", "operations": {list}}}"#), list] {
            assert_eq!(parse(&text).unwrap(), [Operation::Transfer { to, amount }]);
        }
    }
}

#[test]
fn the_arguments_of_a_call_are_signed_as_written() {
    let arguments = r#"{"z": 1267650600228229401496703205377, "a": 0.10}"#;
    let list =
        format!(r#"[{{"kind": "call", "program": "p", "method": "m", "arguments": {arguments}}}]"#);
    let call = Action::Call {
        method: "m",
        amount: Amount(0),
        arguments: arguments.as_bytes(),
    };
    assert_eq!(parse(&list).unwrap(), [call.operation("p")]);
}

#[test]
fn operations_keep_the_order_of_the_file() {
    let (to, amount) = (Address([7; 32]), Amount(1));
    let transfer = format!(r#"{{"kind": "transfer", "to": "{to}", "amount": 1}}"#);
    let list = format!(r#"[{transfer}, {{"kind": "renounce", "program": "p"}}]"#);
    let expected = [
        Operation::Transfer { to, amount },
        Action::Renounce.operation("p"),
    ];
    assert_eq!(parse(&list).unwrap(), expected);
}

#[test]
fn spaces_and_programs_get_new_owners() {
    let owner = Address([7; 32]);
    let list = format!(
        r#"[{{"kind": "set_space_owner", "space": "s", "owner": "{owner}"}},
            {{"kind": "set_program_owner", "program": "p", "owner": "{owner}"}}]"#
    );
    let expected = [
        Meaning::SetSpaceOwner { space: "s", owner },
        Meaning::SetProgramOwner {
            program: "p",
            owner,
        },
    ];
    assert_eq!(parse(&list).unwrap(), expected.map(|one| one.operation()));
}

#[test]
fn slips_come_before_unknown_accounts() {
    for (slip, message) in [
        (r#""kind": "delete", "space": "a""#, "needs the field `key`"),
        (r#""kind": "delete", "space": "a", "key_hex": "z""#, "hex"),
        (r#""kind": "deploy", "program": "p", "file": "f""#, "`file`"),
    ] {
        let list = format!(r#"[{{"kind": "act_as", "account": "nobody"}}, {{{slip}}}]"#);
        let printed = parse(&list).unwrap_err().message;
        assert!(
            printed.contains("operation 2") && printed.contains(message),
            "{printed}"
        );
    }
}

#[test]
fn what_is_unclear_is_refused() {
    let put =
        |more| format!(r#"[{{"kind": "put", "space": "a", "key": "b", "value": "c", {more}}}]"#);
    let puts = [
        r#""if_verison": 1"#,
        r#""key": "d""#,
        r#""key_hex": "61""#,
        r#""value_hex": "61""#,
    ];
    let others = ["{}", r#"[{"kind": "steal"}]"#, "[5]"].map(str::to_owned);
    for wrong in puts.map(put).into_iter().chain(others) {
        let failure = parse(&wrong).unwrap_err();
        assert_eq!(failure.exit as u8, 2, "{wrong}: {}", failure.message);
    }
}

#[test]
fn what_an_operation_shows_is_what_answers_have_and_a_batch_reads() {
    let file = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../docs/vectors/operations.json"
    );
    let all: Value = serde_json::from_slice(&std::fs::read(file).unwrap()).unwrap();
    let mut refused = Vec::new();
    for vector in all["vectors"].as_array().unwrap() {
        let bytes = hex::decode(vector["operation"].as_str().unwrap()).unwrap();
        let operation: Operation = ledger::codec::decode(&bytes, bytes.len()).unwrap();
        let mut shown = vector["shows"].clone();
        if let Some(text) = shown["arguments"].as_str() {
            shown["arguments"] = text.parse().unwrap();
        }
        let action = api::TypedAction::of(&operation.meaning()).map(|one| serde_json::json!(one));
        assert_eq!(
            action.as_ref(),
            (vector["is_action"] == true).then_some(&shown)
        );
        shown.as_object_mut().unwrap().retain(|_, v| !v.is_null());
        match parse(&format!("[{shown}]")) {
            Ok(read) => assert_eq!(read, [operation]),
            Err(_) => refused.push(vector["shows"]["kind"].as_str().unwrap()),
        }
    }
    // Code comes from a file. The others have commands with checks of their own, or nodes make them.
    let expected = "deploy salt replace_key sign_for approve_validator approve_fees approve_unit \
        approve_protocol approve_network approve_member report_waiting receipts step";
    assert_eq!(refused.join(" "), expected);
}
