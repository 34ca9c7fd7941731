//! JSON documents about programs: receipts, and the answers to queries.

use super::BlockEvent;
use ledger::{
    hash::{Address, StateRoot, TxId},
    program::receipt,
    units::{Amount, Height},
};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use utoipa::ToSchema;

/// What the programs in a transaction did.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct Receipt {
    /// Id of the transaction.
    #[schema(value_type = String)]
    pub id: TxId,
    pub fuel: u64,
    /// What the sender paid for bytes and fuel.
    #[schema(value_type = u64)]
    pub fee: Amount,
    /// What the last call returned; null if nothing.
    pub result: Value,
    /// The events of all calls, in order.
    pub events: Vec<ProgramEvent>,
    /// One for each call. Empty if the transaction failed.
    pub calls: Vec<CallResult>,
    /// Why a program failed; null if none did.
    pub error: Option<ProgramError>,
    /// Id of the transaction at the end of the block that has this receipt, and proves it. Null in a dry run.
    #[schema(value_type = Option<String>)]
    pub page: Option<TxId>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct CallResult {
    pub program: String,
    pub result: Value,
    /// Addresses of the accounts that it paid.
    #[schema(value_type = Vec<String>)]
    pub paid: Vec<Address>,
    /// Keys of the records that it wrote or deleted.
    pub written: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct ProgramEvent {
    pub program: String,
    pub name: String,
    pub data: Value,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct ProgramError {
    /// `refused` by the program itself, `out_of_fuel`, `limit`, `trap`, `not_found`, `invalid_code` or `not_the_owner`.
    pub kind: String,
    pub message: String,
}

impl Receipt {
    pub fn new(id: TxId, receipt: &receipt::Receipt, page: Option<TxId>) -> Self {
        let call = |call: &receipt::CallReceipt| CallResult {
            program: call.program.clone(),
            result: call.result.as_deref().map(json_or_text).unwrap_or_default(),
            paid: call.paid.clone(),
            written: call.written.clone(),
        };
        let calls: Vec<CallResult> = receipt.calls.iter().map(call).collect();
        let events = receipt.calls.iter().flat_map(|call| {
            call.events.iter().map(|event| ProgramEvent {
                program: call.program.clone(),
                name: event.name.clone(),
                data: json_or_text(&event.data),
            })
        });
        let error = |error: &receipt::ProgramError| ProgramError {
            kind: serde_json::json!(error.kind)
                .as_str()
                .unwrap_or_default()
                .to_owned(),
            message: error.message.clone(),
        };
        Self {
            id,
            fuel: receipt.fuel,
            fee: receipt.fee,
            result: calls
                .last()
                .map(|call| call.result.clone())
                .unwrap_or_default(),
            events: events.collect(),
            calls,
            error: receipt.error.as_ref().map(error),
            page,
        }
    }
}

/// A text stays a text if it is not JSON, or if a number in it would be rounded.
fn json_or_text(text: &str) -> Value {
    fn is_rounded(value: &Value) -> bool {
        match value {
            Value::Number(n) => n.is_f64() && n.as_f64().is_some_and(|n| n.abs() >= 2_f64.powi(63)),
            Value::Array(items) => items.iter().any(is_rounded),
            Value::Object(fields) => fields.values().any(is_rounded),
            _ => false,
        }
    }
    let value = serde_json::from_str(text).ok();
    value
        .filter(|value| !is_rounded(value))
        .unwrap_or_else(|| text.into())
}

/// What a method returns without changing anything. This is the word of the node: no proof covers it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct QueryResult {
    pub result: Value,
    pub fuel: u64,
    pub events: Vec<ProgramEvent>,
    /// Height of the state that the method has read.
    #[schema(value_type = u64)]
    pub height: Height,
    #[schema(value_type = String)]
    pub state_root: StateRoot,
    /// Why the method failed; null if it did not.
    pub error: Option<ProgramError>,
}

impl QueryResult {
    pub fn new(receipt: &receipt::Receipt, height: Height, state_root: StateRoot) -> Self {
        let shown = Receipt::new(TxId::default(), receipt, None);
        Self {
            result: shown.result,
            fuel: shown.fuel,
            events: shown.events,
            height,
            state_root,
            error: shown.error,
        }
    }
}

/// A block event with one more field in the same JSON object.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "event", rename = "block")]
pub struct BlockWithReceipts {
    #[serde(flatten)]
    pub block: BlockEvent,
    /// The receipts of the transactions in `details`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub receipts: Vec<Receipt>,
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn what_is_not_exactly_json_stays_text() {
        assert_eq!(
            json_or_text("[18446744073709551615, 0.5]"),
            json!([u64::MAX, 0.5])
        );
        for text in ["hello", r#"{"a": [18446744073709551616]}"#] {
            assert_eq!(json_or_text(text), text);
        }
    }
}
