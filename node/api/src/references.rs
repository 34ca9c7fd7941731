//! References and the unit, decoded from their records.

use super::{
    error::{ApiError, ApiResult, Json},
    extract::{Call, StateQuery},
    query::{address, existing},
    types,
};
use crate::handle::NodeView;
use ledger::{reference, state::entries::Record};

#[utoipa::path(get, path = types::paths::REFERENCE, tag = "transactions", summary = "Show the transaction that was applied under a reference",
    params(("address" = String, Path, description = "The sender's address, as for the account itself", pattern = "^((0[xX])?[0-9a-fA-F]{8,64}|[tT]{2}1[0-9a-zA-Z]{58})$"),
        ("text" = String, Path, description = "The reference, percent-encoded", min_length = 1, max_length = 128), StateQuery),
    responses(
        (status = 200, description = "Its id and height", body = types::Reference),
        (status = "4XX", description = "The request is invalid, or the reference is unused", body = types::ErrorDocument),
    ))]
pub(super) fn reference(node: &dyn NodeView, call: &Call) -> ApiResult<types::Reference> {
    let account = address(node.genesis(), &call.text_at(2)?)?;
    let text = call.text_at(4)?;
    reference::operation(&text)
        .map_err(|why| ApiError::bad_request(why.to_string(), "percent-encode it in the path"))?;
    let what = format!("reference {text:?} of {}", account.to_bech32());
    let help = types::Reference::ABSENCE_HELP;
    let key = reference::record_key(&account, &text);
    decoded(types::Reference::of(record(
        node,
        call.query()?,
        &key,
        &what,
        help,
    )?))
}

#[utoipa::path(get, path = types::paths::UNIT, tag = "state", summary = "Show the unit of amounts", params(StateQuery), responses(
    (status = 200, description = "The unit", body = types::ChainUnit),
    (status = "4XX", description = "The request is invalid, or the chain has no unit", body = types::ErrorDocument),
))]
pub(super) fn unit(node: &dyn NodeView, call: &Call) -> ApiResult<types::ChainUnit> {
    let help = "the validators can set one with `tintype tx unit`";
    decoded(types::ChainUnit::of(record(
        node,
        call.query()?,
        reference::UNIT_KEY,
        "unit",
        help,
    )?))
}

fn record(
    node: &dyn NodeView,
    at: StateQuery,
    key: &str,
    what: &str,
    help: &str,
) -> Result<types::Record, ApiError> {
    let name = (reference::SPACE.into(), key.into());
    let (record, _, state_proof) = existing::<Record>(node, at, &name, &|| what.into(), help)?;
    Ok(types::Record {
        space: name.0,
        record: types::SpaceRecord::new(&name.1, record),
        state_proof,
    })
}

fn decoded<T>(document: Option<T>) -> ApiResult<T> {
    document
        .map(Json)
        .ok_or_else(|| ApiError::internal("the record cannot be decoded"))
}
