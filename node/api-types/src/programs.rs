//! JSON documents about programs: receipts, and the answers to queries.

use crate::json_input::string_length;
use ledger::{
    hash::{Address, StateRoot, TxId},
    program::receipt,
    transaction::SignedTransaction,
    units::{Amount, Height},
};
use serde::{
    Deserialize, Serialize,
    de::{DeserializeOwned, IgnoredAny},
};
use serde_json::Value;

/// serde_json reads 127 levels of nesting, and an answer puts up to five around a program's JSON.
const DEPTH_MAX: usize = 120;

/// What the programs in a transaction did.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Receipt {
    /// Id of the transaction.
    pub id: TxId,
    pub fuel: u64,
    /// What the sender paid for bytes and fuel.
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
    pub page: Option<TxId>,
    /// Present only if a result or an event is not shown as the program wrote it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exact: Option<ExactJson>,
}

/// The program's own JSON text for the results and events that are shown in another form. An
/// integer beyond 64 bits is shown as a string of its digits, and JSON that is nested more than 120
/// levels deep as its text. Null stands for one that is shown as it is.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ExactJson {
    /// One for each call.
    pub results: Vec<Option<String>>,
    /// One for each event.
    pub events: Vec<Option<String>>,
}

impl ExactJson {
    fn of(receipt: &receipt::Receipt) -> Option<Self> {
        let own = |text: &str| readable(text).map(|_| text.to_owned());
        let calls = receipt.calls.iter();
        let results = calls.clone().map(|call| own(call.result.as_ref()?));
        let events = calls.flat_map(|call| &call.events);
        let exact = Self {
            results: results.collect(),
            events: events.map(|event| own(&event.data)).collect(),
        };
        let is_needed = exact
            .results
            .iter()
            .chain(&exact.events)
            .any(Option::is_some);
        is_needed.then_some(exact)
    }
}

/// A [`Value`] holds no integer beyond 64 bits, so both answers with results have these methods.
macro_rules! exact_readers {
    ($($answer:ty),*) => {$(
        impl $answer {
            /// The JSON text of `result`, in which every integer is a number.
            pub fn result_json(&self) -> String {
                let exact = self.exact.as_ref().and_then(|e| e.results.last()?.clone());
                exact.unwrap_or_else(|| self.result.to_string())
            }

            /// Like [`Self::result_json`], for the data of an event. `null` if there is none.
            pub fn event_json(&self, index: usize) -> String {
                let exact = self.exact.as_ref().and_then(|e| e.events.get(index)?.clone());
                let shown = self.events.get(index).map_or(&Value::Null, |event| &event.data);
                exact.unwrap_or_else(|| shown.to_string())
            }

            /// Reads `result` as a type, which may have `u128` and `i128` in it.
            pub fn result_as<T: DeserializeOwned>(&self) -> serde_json::Result<T> {
                serde_json::from_str(&self.result_json())
            }

            /// Like [`Self::result_as`], for the data of an event.
            pub fn event_as<T: DeserializeOwned>(&self, index: usize) -> serde_json::Result<T> {
                serde_json::from_str(&self.event_json(index))
            }
        }
    )*};
}

exact_readers!(Receipt, QueryResult);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct CallResult {
    pub program: String,
    pub result: Value,
    /// Addresses of the accounts that it paid.
    pub paid: Vec<Address>,
    /// Keys of the records that it wrote or deleted.
    pub written: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ProgramEvent {
    pub program: String,
    pub name: String,
    pub data: Value,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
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
            exact: ExactJson::of(receipt),
        }
    }

    /// The receipts of those transactions of a block that are at these positions, and have one.
    pub fn all_in(transactions: &[SignedTransaction], indexes: &[u32]) -> Vec<Self> {
        let all = receipt::BlockReceipts::of(transactions);
        // Hashing a page for each of its receipts would take long.
        let mut last_page = None;
        let of = |&index: &u32| {
            let (receipt, at) = all.with_page(index)?;
            let known = last_page.filter(|(known, _)| *known == at);
            let (_, page) = *last_page.insert(known.unwrap_or_else(|| (at, transactions[at].id())));
            let id = transactions.get(index as usize)?.id();
            Some(Self::new(id, receipt, Some(page)))
        };
        indexes.iter().filter_map(of).collect()
    }

    /// Like [`Self::result_json`], for the result of each call.
    pub fn results_json(&self) -> impl Iterator<Item = String> {
        self.calls.iter().enumerate().map(|(index, call)| {
            let exact = self.exact.as_ref();
            let exact = exact.and_then(|exact| exact.results.get(index)?.clone());
            exact.unwrap_or_else(|| call.result.to_string())
        })
    }
}

/// A text stays a text if it is not JSON.
fn json_or_text(text: &str) -> Value {
    exact_json(text).unwrap_or_else(|| text.into())
}

/// Reads a program's JSON without rounding an integer. `None` if the text is not JSON.
pub(crate) fn exact_json(text: &str) -> Option<Value> {
    serde_json::from_str(readable(text).as_deref().unwrap_or(text)).ok()
}

/// Rewrites JSON that a [`Value`] would round, or that is too deep for one. `None` for other texts.
fn readable(text: &str) -> Option<String> {
    serde_json::from_str::<IgnoredAny>(text).ok()?;
    let mut depth = 0_usize;
    let (mut exact, mut rest) = (String::with_capacity(text.len()), text);
    while let Some(first) = rest.chars().next() {
        let is_in_number = |c: char| c.is_ascii_digit() || "+-.eE".contains(c);
        let length = match first {
            '"' => string_length(rest)?,
            '-' | '0'..='9' => rest.find(|c| !is_in_number(c)).unwrap_or(rest.len()),
            other => other.len_utf8(),
        };
        let (token, after) = rest.split_at(length);
        match token {
            "[" | "{" if depth == DEPTH_MAX => return Some(Value::from(text).to_string()),
            "[" | "{" => depth += 1,
            "]" | "}" => depth = depth.saturating_sub(1),
            _ => {}
        }
        let digits = token.strip_prefix('-').unwrap_or(token);
        let is_integer = !digits.is_empty() && digits.bytes().all(|b| b.is_ascii_digit());
        match is_integer && token.parse::<u64>().is_err() && token.parse::<i64>().is_err() {
            true => exact.extend(["\"", token, "\""]),
            false => exact.push_str(token),
        }
        rest = after;
    }
    (exact != text).then_some(exact)
}

/// What a method returns without changing anything. This is the word of the node: no proof covers it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct QueryResult {
    pub result: Value,
    pub fuel: u64,
    pub events: Vec<ProgramEvent>,
    /// Height of the state that the method has read.
    pub height: Height,
    pub state_root: StateRoot,
    /// Why the method failed; null if it did not.
    pub error: Option<ProgramError>,
    /// Present only if the result or an event is not shown as the program wrote it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exact: Option<ExactJson>,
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
            exact: shown.exact,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn no_integer_is_rounded_and_what_is_not_json_stays_text() {
        let large = "18446744073709551616";
        assert_eq!(
            json_or_text(&format!(
                r#"{{"é\"{large}": [{large}, -{large}, 18446744073709551615, -1, 1e300]}}"#
            )),
            json!({format!("é\"{large}"): [large, format!("-{large}"), u64::MAX, -1, 1e300]})
        );
        for text in ["hello", "\"open", "-", ""] {
            assert_eq!(json_or_text(text), text);
        }
    }

    #[test]
    fn integers_of_128_bits_are_read_from_an_answer() {
        let text = json!(format!(r#"[{}, {}, "{0}"]"#, u128::MAX, i128::MIN));
        let events = json!([{"name": "a", "data": "1"}, {"name": "b", "data": text}]);
        let call =
            json!({"program": "p", "result": text, "events": events, "paid": [], "written": []});
        let receipt = json!({"index": 0, "fuel": 1, "fee": 0, "calls": [call], "error": null});
        let receipt = serde_json::from_value(receipt).unwrap();
        let sent = json!(QueryResult::new(&receipt, Height(1), StateRoot::default()));
        let answer: QueryResult = serde_json::from_value(sent).unwrap();
        let expected = (u128::MAX, i128::MIN, u128::MAX.to_string());
        assert_eq!(
            answer.result_as::<(u128, i128, String)>().unwrap(),
            expected
        );
        assert_eq!(
            answer.event_as::<(u128, i128, String)>(1).unwrap(),
            expected
        );
        assert_eq!(answer.event_as::<u128>(0).unwrap(), 1);
    }
}
