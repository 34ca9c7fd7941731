//! The records of a space in the order of their keys. Each can have its own proof.

use super::{
    error::{ApiError, ApiResult, Json},
    extract::{self, Call, PageQuery, shortened},
    query::{NO_SPACE_HELP, existing},
    records::{page_limits, state_query},
    types::{self, ProvenRecord, RecordRange},
};
use crate::handle::NodeView;
use ledger::{
    codec,
    state::{
        StateView,
        entries::{Entry, Key, Record, Space},
        key_order::KeyRange,
        tree::PageLimits,
    },
    units::Height,
};
use serde::Deserialize;

#[derive(Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
#[expect(dead_code, reason = "the keys are read from the query as bytes")]
pub(super) struct KeyRangeQuery {
    /// Only keys that begin with this. In all keys, bytes that are no text are written as %XX.
    prefix: Option<String>,
    /// The lowest key, which belongs to the range.
    from_key: Option<String>,
    /// The highest key, which belongs to the range.
    to_key: Option<String>,
    /// Begin with the highest key.
    #[serde(default)]
    reverse: bool,
    /// Most records on the page, by default 100. A page may have fewer although more records follow.
    #[param(minimum = 1, maximum = 1000)]
    limit: Option<u64>,
    /// Height of the state. Default: the latest. Use the height of the first page for all pages of a list.
    #[param(value_type = Option<u64>)]
    height: Option<Height>,
    /// Include a proof of each record.
    #[serde(default)]
    proof: bool,
}

#[utoipa::path(get, path = types::paths::RECORD_RANGE, tag = "state", summary = "List records in the order of their keys",
    params(("space" = String, Path, description = "Name of the space", min_length = 1, max_length = 64), KeyRangeQuery),
    responses(
        (status = 200, description = "The first records of the range", body = RecordRange),
        (status = "4XX", description = "The request is invalid, nothing was found, or the node no longer keeps it", body = types::ErrorDocument),
    ))]
pub(super) fn list(node: &dyn NodeView, call: &Call) -> ApiResult<RecordRange> {
    let (space, query) = call.in_space::<KeyRangeQuery>()?;
    let page = PageQuery {
        height: query.height,
        proof: query.proof,
        after: None,
        limit: query.limit,
    };
    let limits = page_limits(&page)?;
    let at = state_query(&page);
    let bytes = |name| extract::parameter_bytes(call.uri.query()?, name);
    let range = KeyRange {
        prefix: bytes("prefix").unwrap_or_default(),
        from: bytes("from_key"),
        to: bytes("to_key"),
        reverse: query.reverse,
    };
    let what = || format!("space {:?}", shortened(&space));
    let (_, state, state_proof) = existing::<Space>(node, at, &space, &what, NO_SPACE_HELP)?;
    let subtree = state.tree().subtree(&Key::space_subtree(&space))?;
    let limit = usize::try_from(limits.entries + 1).unwrap_or(usize::MAX);
    let keys = node.first_keys(&space, subtree, &range, limit)?;
    let records = read(&state, &space, &keys, limits, at.proof)?;
    let next = keys.get(records.len());
    if next.is_some() {
        node.keep_for_reader(state.height());
    }
    Ok(Json(RecordRange {
        space,
        records,
        next: next.map(|key| String::from_utf8_lossy(key).into_owned()),
        next_hex: next.map(const_hex::encode),
        complete: false,
        state_proof,
    }))
}

/// The records of as many keys as fit on a page, and at least one.
fn read(
    state: &StateView,
    space: &str,
    keys: &[Vec<u8>],
    limits: PageLimits,
    with_proofs: bool,
) -> Result<Vec<ProvenRecord>, ApiError> {
    let mut records = Vec::new();
    let mut bytes = 0;
    for (key, count) in keys.iter().zip(1..=limits.entries) {
        let name = (space.to_owned(), key.clone());
        let record: Option<Record> = state.entry(&name)?;
        let record = record.ok_or_else(|| ApiError::internal("a sorted key has no record"))?;
        bytes += (key.len() + record.value.len()) as u64;
        if bytes > limits.bytes && count > 1 {
            break;
        }
        let prove = || state.tree().prove(&Record::key(&name).place());
        let proof = with_proofs.then(prove).transpose()?;
        records.push(ProvenRecord {
            record: types::SpaceRecord::new(key, record),
            proof: proof.map(|proof| const_hex::encode(codec::encode(&proof))),
        });
    }
    Ok(records)
}
