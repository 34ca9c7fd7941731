//! Entries of the state as JSON.

use ledger::{
    codec,
    state::entries::{Account, Key, Record, Space},
};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_json::{Value, json};

/// The most bytes that the value of an entry may have.
const VALUE_BYTES_MAX: usize = 1 << 20;

/// An entry of the state before and after a change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct EntryChange {
    /// `account`, `space`, `record` and so on.
    pub kind: String,
    /// Address of the account, name of the space, or `SPACE/KEY`.
    pub key: String,
    /// The entry before the change; null if there was none.
    pub before: Value,
    /// The entry after the change; null if there is none.
    pub after: Value,
}

#[cfg(feature = "execute")]
impl From<&ledger::state::EntryChange> for EntryChange {
    fn from(change: &ledger::state::EntryChange) -> Self {
        let (kind, key) = entry_name(&change.key);
        let content = |value: &Option<Vec<u8>>| {
            let value = value.as_ref();
            value.map_or(Value::Null, |value| decode_entry(&change.key, value))
        };
        Self {
            kind: kind.to_owned(),
            key,
            before: content(&change.before),
            after: content(&change.after),
        }
    }
}

/// The kind and the name of an entry.
pub fn entry_name(key: &Key) -> (&'static str, String) {
    match key {
        Key::Parameters => ("parameters", "parameters".to_owned()),
        Key::Validators => ("validators", "validators".to_owned()),
        Key::Approvals(proposal) => ("approvals", format!("{proposal:?}")),
        Key::Pictures => (
            "pictures",
            "pictures of the waiting transactions".to_owned(),
        ),
        Key::Impersonator => ("impersonator", "who may act as other accounts".to_owned()),
        Key::OpenChanges(address) => ("open_changes", address.to_string()),
        Key::Account(address) => ("account", address.to_string()),
        Key::Space(space) => ("space", space.clone()),
        Key::Record { space, key } => (
            "record",
            format!("{space}/{}", String::from_utf8_lossy(key)),
        ),
    }
}

/// The decoded value of an entry.
pub fn decode_entry(key: &Key, value: &[u8]) -> Value {
    fn decoded<T: DeserializeOwned + Serialize>(value: &[u8]) -> Option<T> {
        codec::decode(value, VALUE_BYTES_MAX).ok()
    }
    let content = match key {
        Key::Account(_) => decoded::<Account>(value).map(|a| json!(a)),
        Key::Space(_) => decoded::<Space>(value).map(|s| json!(s)),
        Key::Record { .. } => decoded::<Record>(value).map(|r| {
            json!({
                "value": String::from_utf8(r.value.clone()).ok(),
                "value_hex": const_hex::encode(&r.value),
                "version": r.version,
                "writer": r.writer,
                "written_at": r.written_at,
                "deposit": r.deposit,
            })
        }),
        Key::Parameters
        | Key::Validators
        | Key::Approvals(_)
        | Key::OpenChanges(_)
        | Key::Pictures
        | Key::Impersonator => None,
    };
    content.unwrap_or_else(|| json!({"hex": const_hex::encode(value)}))
}
