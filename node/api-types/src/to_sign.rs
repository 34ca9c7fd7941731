//! Turns an operation in JSON into one that can be signed.
//!
//! The API shows a key or a value twice, as text and in hex. Whoever edits such a document may
//! change only one of them. It is then unknown which one is meant, so the operation is refused.

use super::{Operation, RecordKey};
use hex::FromHexError;
use ledger::{
    text::without_hex_prefix,
    transaction::{self, Proposal},
};

/// Why an operation in JSON cannot be signed. [`InvalidOperation`] tells more causes apart.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum OperationError {
    /// A field in hex is malformed. With [`FromHexError::InvalidStringLength`], it contradicts the
    /// field with the text, or the key is missing.
    #[error("{}", hex_message(*.0))]
    Hex(#[from] FromHexError),
    #[error("a record needs a value")]
    NoValue,
    #[error("only nodes report waiting transactions")]
    Report,
}

fn hex_message(error: FromHexError) -> String {
    match error {
        FromHexError::InvalidStringLength => {
            "`key_hex` or `value_hex` contradicts `key` or `value`, or the key is missing".into()
        }
        malformed => format!("not hex: {malformed}"),
    }
}

/// Why [`Operation::into_signable`] refuses an operation.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum InvalidOperation {
    /// `field` is `key` or `value`.
    #[error("`{field}` contradicts `{field}_hex`: remove the one that is not meant")]
    Contradiction { field: &'static str },
    #[error("a record needs a key: give `key` or `key_hex`")]
    NoKey,
    #[error(transparent)]
    Other(#[from] OperationError),
}

fn key_bytes(key: &RecordKey) -> Result<Vec<u8>, InvalidOperation> {
    let bytes = key.bytes().map_err(OperationError::Hex)?;
    // No record has the empty key, so an empty text means that only hex is given.
    if !key.key.is_empty() && key.key != String::from_utf8_lossy(&bytes) {
        return Err(InvalidOperation::Contradiction { field: "key" });
    }
    if bytes.is_empty() {
        return Err(InvalidOperation::NoKey);
    }
    Ok(bytes)
}

fn value_bytes(text: Option<String>, hex: Option<&str>) -> Result<Vec<u8>, InvalidOperation> {
    let decoded = hex.map(|digits| hex::decode(without_hex_prefix(digits)));
    match (text, decoded.transpose().map_err(OperationError::Hex)?) {
        (Some(text), Some(bytes)) if text.as_bytes() != bytes => {
            Err(InvalidOperation::Contradiction { field: "value" })
        }
        (_, Some(bytes)) => Ok(bytes),
        (Some(text), None) => Ok(text.into_bytes()),
        (None, None) => Err(OperationError::NoValue.into()),
    }
}

impl Operation {
    /// The operation as a transaction contains it.
    ///
    /// # Errors
    /// If a key or value is missing, malformed, or contradicts its form in hex.
    pub fn into_signable(self) -> Result<transaction::Operation, InvalidOperation> {
        use transaction::Operation as Signed;
        Ok(match self {
            Self::Transfer { to, amount } => Signed::Transfer { to, amount },
            Self::CreateSpace { space, writers } => Signed::CreateSpace { space, writers },
            Self::SetWriters { space, writers } => Signed::SetWriters { space, writers },
            Self::Put {
                space,
                key,
                value,
                value_hex,
                if_version,
            } => Signed::Put {
                space,
                key: key_bytes(&key)?,
                value: value_bytes(value, value_hex.as_deref())?,
                expected: if_version,
            },
            Self::Delete {
                space,
                key,
                if_version,
            } => Signed::Delete {
                space,
                key: key_bytes(&key)?,
                expected: if_version,
            },
            Self::ApproveValidator { public_key, power } => Signed::Approve {
                proposal: Proposal::Validator { public_key, power },
            },
            Self::ApproveParameters { parameters } => Signed::Approve {
                proposal: Proposal::Parameters(parameters),
            },
            Self::ReportWaiting { .. } => return Err(OperationError::Report.into()),
            Self::TakeSnapshot => Signed::TakeSnapshot,
            Self::ActAs { account } => Signed::ActAs { account },
        })
    }
}

/// Refuses the same operations as [`Operation::into_signable`].
impl TryFrom<Operation> for transaction::Operation {
    type Error = OperationError;

    fn try_from(operation: Operation) -> Result<Self, OperationError> {
        operation.into_signable().map_err(|error| match error {
            InvalidOperation::Contradiction { .. } | InvalidOperation::NoKey => {
                FromHexError::InvalidStringLength.into()
            }
            InvalidOperation::Other(error) => error,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn put(mut fields: Value) -> Operation {
        fields["kind"] = json!("put");
        fields["space"] = json!("notes");
        serde_json::from_value(fields).unwrap()
    }

    #[test]
    fn a_key_and_a_value_can_be_given_as_text_or_in_hex() {
        let text = put(json!({"key": "k", "value": "v"})).into_signable();
        let hex = put(json!({"key_hex": "0x6B", "value_hex": "0x76"}));
        assert_eq!(hex.try_into(), Ok(text.clone().unwrap()));
        let bytes = put(json!({"key_hex": "6bff", "value_hex": "ff"})).into_signable();
        // What the API shows can be sent again.
        for signed in [text.unwrap(), bytes.unwrap()] {
            let shown = serde_json::to_value(Operation::from(&signed)).unwrap();
            assert_eq!(put(shown).try_into(), Ok(signed));
        }
        serde_json::from_str::<Operation>(r#"{"kind": "steal"}"#).unwrap_err();
    }

    #[test]
    fn a_contradiction_or_a_missing_part_is_refused() {
        let delete = json!({"kind": "delete", "space": "s", "key": "x", "key_hex": "6b"});
        let cases = [
            (serde_json::from_value(delete).unwrap(), "`key` contradicts"),
            (
                put(json!({"key": "x", "key_hex": "6b", "value": ""})),
                "`key` contradicts",
            ),
            (
                put(json!({"key": "k", "value": "", "value_hex": "76"})),
                "`value` contradicts",
            ),
            (put(json!({"value": "v"})), "needs a key"),
            (put(json!({"key": "k"})), "needs a value"),
            (put(json!({"key_hex": "zz", "value": "v"})), "not hex"),
        ];
        for (operation, words) in cases {
            transaction::Operation::try_from(operation.clone()).unwrap_err();
            let message = operation.into_signable().unwrap_err().to_string();
            assert!(message.contains(words), "{message}");
        }
    }
}
