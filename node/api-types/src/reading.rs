//! Deserializers for the fields of a document that no proof covers.

use serde::{
    Deserialize, Deserializer,
    de::{DeserializeOwned, IgnoredAny},
};
use serde_json::Value;

/// For a field that its reader must derive. `skip_deserializing` would also hide it from OpenAPI.
pub(crate) fn ignored<'de, D: Deserializer<'de>, T: Default>(field: D) -> Result<T, D::Error> {
    IgnoredAny::deserialize(field).map(|_| T::default())
}

/// Treats a field as missing if it has another form, as in the files that early releases saved.
pub(crate) fn lenient<'de, D, T>(field: D) -> Result<T, D::Error>
where
    D: Deserializer<'de>,
    T: DeserializeOwned + Default,
{
    Ok(T::deserialize(Value::deserialize(field)?).unwrap_or_default())
}
