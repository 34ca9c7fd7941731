//! Transactions in files: several operations in one transaction, and transactions that were signed elsewhere.

use crate::{
    api,
    context::Context,
    failure::{Failure, Result},
    names::Names,
};
use ledger::transaction::{Operation, SignedTransaction};
use serde_json::{Value, json};
use std::{fs, io::Read, path::Path};

/// The fields of an operation that have addresses. Names are accepted there, too.
const ADDRESS_FIELDS: [&str; 3] = ["to", "account", "writers"];

/// Reads a file, or standard input if it is called `-`.
pub fn read_file(file: &Path) -> Result<Vec<u8>> {
    if file != Path::new("-") {
        return fs::read(file).map_err(|e| Failure::io("cannot read", file, &e));
    }
    let mut bytes = Vec::new();
    let read = std::io::stdin().lock().read_to_end(&mut bytes);
    read.map_err(|e| Failure::failed("io", format!("cannot read standard input: {e}")))?;
    Ok(bytes)
}

/// Parses a JSON list of operations, as `tintype query tx --json` prints them.
pub fn parse_operations(bytes: &[u8], names: &Names) -> Result<Vec<Operation>> {
    let wrong = |index: Option<usize>, why: &dyn std::fmt::Display| {
        let place = index.map_or_else(String::new, |index| format!(" {index}"));
        Failure::usage(format!("invalid operation{place}: {why}")).help(
            "write a JSON list such as [{\"kind\": \"transfer\", \"to\": \"bob\", \"amount\": 5}]",
        )
    };
    let list: Vec<Value> = serde_json::from_slice(bytes).map_err(|e| wrong(None, &e))?;
    let operation = |(index, mut value): (usize, Value)| {
        let fields = value.as_object_mut().into_iter().flatten();
        for (_, field) in fields.filter(|(name, _)| ADDRESS_FIELDS.contains(&name.as_str())) {
            resolve_names(field, names)?;
        }
        let given = value.as_object().cloned().unwrap_or_default();
        let operation: api::Operation =
            serde_json::from_value(value).map_err(|e| wrong(Some(index), &e))?;
        // A misspelled `if_version` must not be ignored.
        let known = serde_json::to_value(&operation).unwrap_or_default();
        if let Some(unknown) = given.keys().find(|name| known.get(name.as_str()).is_none()) {
            return Err(wrong(
                Some(index),
                &format!("there is no field {unknown:?}"),
            ));
        }
        operation.try_into().map_err(|e| wrong(Some(index), &e))
    };
    (1..).zip(list).map(operation).collect()
}

/// Replaces a name, or each name in a list, by its address.
fn resolve_names(field: &mut Value, names: &Names) -> Result {
    match field {
        Value::String(text) => *text = names.address(text)?.to_string(),
        Value::Array(list) => {
            for item in list {
                resolve_names(item, names)?;
            }
        }
        _ => {}
    }
    Ok(())
}

/// Prints a transaction for `--sign-only`.
pub fn print(context: &Context, signed: &SignedTransaction) {
    let encoded = hex::encode(ledger::codec::encode(signed));
    let document = json!({
        "id": signed.id(),
        "last_valid": signed.transaction.last_valid,
        "transaction": encoded,
    });
    context.out.result(&document, || encoded.clone());
}

/// Parses what `--sign-only` prints: the transaction in hex, or with `--json` a document that contains it.
pub fn parse_signed(bytes: &[u8]) -> Result<SignedTransaction> {
    let wrong = |why: &dyn std::fmt::Display| {
        Failure::usage(format!("the file has no signed transaction: {why}"))
            .help("create one with `tintype tx ... --sign-only > FILE`")
    };
    let text = std::str::from_utf8(bytes).map_err(|e| wrong(&e))?.trim();
    let document: Option<Value> = serde_json::from_str(text).ok();
    let field = document.as_ref().and_then(|d| d.get("transaction"));
    let encoded = field.and_then(Value::as_str).unwrap_or(text);
    let bytes = hex::decode(encoded).map_err(|e| wrong(&e))?;
    let signed = SignedTransaction::decode(&bytes).map_err(|e| wrong(&e))?;
    Ok(signed.claim().clone())
}

#[cfg(test)]
mod tests {
    use super::*;
    use ledger::{codec, hash::Address, test_chain::key, transaction::Transaction, units::Amount};

    #[test]
    fn operations_can_name_accounts_by_address() {
        let names = Names::of(Path::new("/nowhere"));
        let to = Address([7; 32]);
        let text = format!(r#"[{{"kind": "transfer", "to": "{to}", "amount": 5}}]"#);
        let amount = Amount(5);
        let expected = [Operation::Transfer { to, amount }];
        assert_eq!(parse_operations(text.as_bytes(), &names).unwrap(), expected);
        let misspelled =
            r#"[{"kind": "put", "space": "a", "key": "b", "value": "c", "if_verison": 1}]"#;
        for wrong in ["{}", r#"[{"kind": "steal"}]"#, "[5]", misspelled] {
            let failure = parse_operations(wrong.as_bytes(), &names).unwrap_err();
            assert_eq!(failure.exit as u8, 2, "{wrong}: {}", failure.message);
        }
    }

    #[test]
    fn a_signed_transaction_is_read_as_text_and_as_json() {
        let transaction = Transaction {
            chain: Default::default(),
            sender: key(1).public_key(),
            nonce: Default::default(),
            last_valid: Default::default(),
            operations: vec![Operation::TakeSnapshot],
        };
        let signed = transaction.sign(&key(1));
        let text = hex::encode(codec::encode(&signed));
        let document = format!(r#"{{"id": "1", "transaction": "{text}"}}"#);
        for given in [format!("{text}\n"), document] {
            assert_eq!(parse_signed(given.as_bytes()).unwrap(), signed);
        }
        assert_eq!(parse_signed(b"hello").unwrap_err().exit as u8, 2);
    }
}
