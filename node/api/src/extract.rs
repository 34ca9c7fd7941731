//! Extractors for requests. Every invalid part of a request yields an error document that says what is valid.

use super::{Api, error::ApiError};
use axum::{
    extract::{FromRequestParts, RawPathParams},
    http::{Uri, request::Parts},
};
use ledger::{hash::Address, state::tree::Place, text::without_hex_prefix, units::Height};
use percent_encoding::percent_decode_str;
use serde::{Deserialize, de::DeserializeOwned};
use utoipa::IntoParams;

/// Fewest hex digits of a prefix that can name a block, transaction or account.
const PREFIX_DIGITS_MIN: usize = 8;
/// Longest name in a path, in bytes. The chain's own limits can be lower.
const NAME_BYTES_MAX: usize = 256;
/// Hex digits of a whole hash.
pub(super) const HASH_DIGITS: usize = 64;

/// The query string of a request.
pub(super) struct Query<T>(pub T);

impl<S: Send + Sync, T: DeserializeOwned> FromRequestParts<S> for Query<T> {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, ApiError> {
        query(&parts.uri).map(Self)
    }
}

fn query<T: DeserializeOwned>(uri: &Uri) -> Result<T, ApiError> {
    let help = "see /openapi.json for the parameters of this path";
    axum::extract::Query::try_from_uri(uri)
        .map(|axum::extract::Query(query)| query)
        .map_err(|e| ApiError::bad_request(without_secrets(&e.body_text()), help))
}

/// The single variable part of a path.
pub(super) struct Path(pub String);

impl<S: Send + Sync> FromRequestParts<S> for Path {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, ApiError> {
        let help = "percent-encode it as UTF-8";
        let params = RawPathParams::from_request_parts(parts, state)
            .await
            .map_err(|e| ApiError::bad_request(e.body_text(), help))?;
        let first = params.iter().next().map(|(_, value)| value.to_owned());
        first
            .map(Self)
            .ok_or_else(|| ApiError::bad_request("the path is incomplete", help))
    }
}

/// A request whose handler only reads, and runs on a blocking thread.
pub(super) struct Call {
    pub api: Api,
    pub uri: Uri,
    pub path: Result<Path, ApiError>,
    /// Whether the request has a valid token, or is signed by a validator or a member.
    pub is_authenticated: bool,
}

impl Call {
    pub fn query<T: DeserializeOwned>(&self) -> Result<T, ApiError> {
        query(&self.uri)
    }

    /// The first variable part of the path, and the query.
    pub fn named<T: DeserializeOwned>(&self) -> Result<(&str, T), ApiError> {
        let Path(name) = self.path.as_ref().map_err(Clone::clone)?;
        Ok((name, self.query()?))
    }

    pub fn at_height<T: DeserializeOwned>(&self) -> Result<(Height, T), ApiError> {
        let (name, query) = self.named()?;
        Ok((height(name)?, query))
    }

    /// The space in a path below `/v1/spaces/`, and the query.
    pub fn in_space<T: DeserializeOwned>(&self) -> Result<(String, T), ApiError> {
        let query = self.query()?;
        let bytes = segment(&self.uri, 2);
        let fits = (1..=NAME_BYTES_MAX).contains(&bytes.len());
        let name = String::from_utf8(bytes).ok().filter(|_| fits);
        let message = "the name of the space is empty, too long or not UTF-8";
        let wrong = || ApiError::bad_request(message, "give the percent-encoded name of a space");
        Ok((name.ok_or_else(wrong)?, query))
    }

    /// A part of the path, counted from 0.
    pub fn text_at(&self, index: usize) -> Result<String, ApiError> {
        let wrong = |_| ApiError::bad_request("the path is not UTF-8", "percent-encode its UTF-8");
        String::from_utf8(segment(&self.uri, index)).map_err(wrong)
    }

    pub fn record_key(&self) -> Result<Vec<u8>, ApiError> {
        let key = segment(&self.uri, 4);
        if (1..=NAME_BYTES_MAX).contains(&key.len()) {
            return Ok(key);
        }
        let message = format!("a record's key must have 1 to {NAME_BYTES_MAX} bytes");
        let help = "percent-encode the key in the path";
        Err(ApiError::bad_request(message, help))
    }
}

/// Which state to read.
#[derive(Clone, Copy, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(super) struct StateQuery {
    /// Height of the state. Default: the latest.
    #[param(value_type = Option<u64>)]
    pub height: Option<Height>,
    /// Include a proof of the answer.
    #[serde(default)]
    pub proof: bool,
}

/// One page of a list of records.
#[derive(Clone, Copy, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(super) struct PageQuery {
    /// Height of the state. Default: the latest. Use the height of the first page for all pages of a list.
    #[param(value_type = Option<u64>)]
    pub height: Option<Height>,
    /// Include a proof of the answer.
    #[serde(default)]
    pub proof: bool,
    /// Only records after this place: `next_after` of the previous page.
    #[param(value_type = Option<String>, pattern = "^(0[xX])?[0-9a-fA-F]{64}$")]
    pub after: Option<Place>,
    /// Most records on the page, by default 100. A page may have fewer although more records follow.
    #[param(minimum = 1, maximum = 1000)]
    pub limit: Option<u64>,
}

/// A page of a history.
#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(super) struct HistoryQuery {
    /// Only older transactions than this: `next` of the previous page.
    pub before: Option<String>,
    /// Most transactions on the page, by default 20.
    #[param(minimum = 1, maximum = 100)]
    pub limit: Option<u64>,
    /// On a restored chain, continue with the carried transactions and the predecessor's blocks.
    #[serde(default)]
    pub past: bool,
    /// Only for a space: also the failed transactions that call, deploy or renounce its program.
    #[serde(default)]
    pub failed: bool,
    /// Include the proof of each transaction, and the headers of their blocks.
    #[serde(default)]
    pub proof: bool,
}

/// A page of the movements of a period.
#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(super) struct MovementsQuery {
    /// The first height, or a time such as `2026-03-01` or `2026-03-01T08:00+02:00`. Times are in
    /// UTC unless they have an offset. Default: 1.
    pub since: Option<String>,
    /// The last height, or a time. All of its month, day or minute is included. Default: the latest.
    pub until: Option<String>,
    /// Only movements of older transactions than this: `next` of the previous page.
    pub before: Option<String>,
}

/// Which transactions of a picture to send.
#[derive(Clone, Copy, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(super) struct BodiesQuery {
    /// Only transactions with a higher id: 64 zeros for the first page, and then the last id of the previous page.
    #[param(value_type = Option<String>, pattern = "^(0[xX])?[0-9a-fA-F]{64}$")]
    pub after: Option<ledger::hash::TxId>,
}

/// Which events to send.
#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(super) struct EventsQuery {
    /// Begin with the block of this height. Default: the next one. The header `Last-Event-ID` takes precedence.
    #[param(value_type = Option<u64>)]
    pub from: Option<Height>,
    /// In place of `from`: continue after this `position`, or fail with `chain_went_back` if the chain lacks its block. The position of a payment repeats its block.
    #[param(pattern = "^[1-9][0-9]*:[0-9a-f]{64}:[0-9]+(:[0-9]+:[0-9]+)?$")]
    pub after: Option<String>,
    /// Only blocks with transactions that this account sent or received.
    #[param(value_type = Option<String>, pattern = "^((0[xX])?[0-9a-fA-F]{64}|[tT]{2}1[0-9a-zA-Z]{58})$")]
    pub account: Option<Address>,
    /// Only blocks with transactions that changed something in this space.
    #[param(min_length = 1, max_length = 64)]
    pub space: Option<String>,
    /// With `space`: only changes of records whose keys begin with this. Bytes that are no text are written as %XX.
    pub key: Option<String>,
    /// With `space` and without `key`: also the failed transactions that call, deploy or renounce its program.
    #[serde(default)]
    pub failed: bool,
    /// Include what each transaction does. Always true with `account` or `space`.
    #[serde(default)]
    pub details: bool,
    /// Include each block's header and certificate, and the proof of each transaction in `details`.
    #[serde(default)]
    pub proof: bool,
}

/// Whether to describe transactions.
#[derive(Clone, Copy, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(super) struct LightQuery {
    /// If the height is pruned, answer with the next header that the node has.
    #[serde(default)]
    pub or_later: bool,
}

#[derive(Clone, Copy, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(super) struct AttestationsQuery {
    /// Leave out the roots of later heights. The default is the node's height.
    pub height: Option<u64>,
}

/// Whether to send a transaction, or only to say what it would do.
#[derive(Clone, Copy, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(super) struct SubmitQuery {
    /// Send nothing, and answer what the single transaction would do in the next block.
    #[serde(default)]
    pub dry_run: bool,
    /// Seconds to wait until all accepted transactions are in blocks. Those that are not have the status `pending`.
    #[param(maximum = 60)]
    pub wait: Option<u64>,
    /// Include the proof that a block contains the single transaction.
    #[serde(default)]
    pub proof: bool,
}

/// A subtree of the state, named by a prefix of its places.
#[derive(Clone, Copy, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(super) struct PrefixQuery {
    /// The prefix, zero after the first `bits` bits. Default: the whole state.
    #[param(value_type = Option<String>, pattern = "^(0[xX])?[0-9a-fA-F]{64}$")]
    pub prefix: Option<Place>,
    /// Length of the prefix in bits.
    #[serde(default)]
    #[param(maximum = 256)]
    pub bits: u16,
}

/// An inclusive range of places in the state.
#[derive(Clone, Copy, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(super) struct RangeQuery {
    /// The range begins with this place.
    #[param(value_type = String, pattern = "^(0[xX])?[0-9a-fA-F]{64}$")]
    pub from: Place,
    /// The range ends with this place, which belongs to it.
    #[param(value_type = String, pattern = "^(0[xX])?[0-9a-fA-F]{64}$")]
    pub to: Place,
}

/// How long to wait for a transaction.
#[derive(Clone, Copy, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(super) struct WaitQuery {
    /// Seconds to wait until the transaction is in a block.
    #[param(maximum = 60)]
    pub wait: Option<u64>,
    /// Include the proof that a block contains the transaction.
    #[serde(default)]
    pub proof: bool,
}

#[derive(Clone, Copy, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(super) struct ProofQuery {
    /// Include the proof that a block contains the transaction.
    #[serde(default)]
    pub proof: bool,
}

/// For paths without parameters: any parameter is an error.
#[derive(Clone, Copy, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct NoQuery {}

pub(super) fn height(text: &str) -> Result<Height, ApiError> {
    let wrong = |_| {
        let message = format!("{:?} is not a height", shortened(text));
        ApiError::bad_request(message, "give a height as a decimal number")
    };
    text.parse().map_err(wrong)
}

/// Checks that a text is a hash or a prefix of one, and converts it to lower case.
pub(super) fn hex_prefix(text: &str) -> Result<String, ApiError> {
    let digits = without_hex_prefix(text);
    let fits = (PREFIX_DIGITS_MIN..=HASH_DIGITS).contains(&digits.len());
    if fits && digits.bytes().all(|b| b.is_ascii_hexdigit()) {
        return Ok(digits.to_ascii_lowercase());
    }
    Err(ApiError::bad_request(
        format!("{:?} is not a hash or hash prefix", shortened(text)),
        "give 8 to 64 hex digits",
    ))
}

/// Percent-decodes segment `index` of the path, counted from 0. The result is bytes, because a record's key need not be UTF-8.
pub(super) fn segment(uri: &Uri, index: usize) -> Vec<u8> {
    let segment = uri.path().trim_start_matches('/').split('/').nth(index);
    percent_decode_str(segment.unwrap_or_default()).collect()
}

/// The bytes of a parameter in a query string. Keys need not be text, so the decoded text is not enough.
pub(super) fn parameter_bytes(query: &str, name: &str) -> Option<Vec<u8>> {
    let mut pairs = query.split('&').filter_map(|pair| pair.split_once('='));
    let (_, value) = pairs.find(|(found, _)| percent_decode_str(found).eq(name.bytes()))?;
    Some(percent_decode_str(&value.replace('+', " ")).collect())
}

/// Cuts text from a request to a length that fits into an error message, and hides secrets.
pub(super) fn shortened(text: &str) -> String {
    const CHARACTERS_MAX: usize = 80;
    let text = without_secrets(text);
    match text.char_indices().nth(CHARACTERS_MAX) {
        Some((end, _)) => format!("{}...", text.get(..end).unwrap_or_default()),
        None => text,
    }
}

/// Cuts long runs of hex digits short. Such a run may be a token or a secret key in the wrong place.
fn without_secrets(text: &str) -> String {
    const SECRET_DIGITS_MIN: usize = 32;
    let hide = |part: &str| {
        let rest = part.trim_start_matches(|c: char| c.is_ascii_hexdigit());
        if part.len() - rest.len() >= SECRET_DIGITS_MIN {
            format!("{part:.4}...{rest}")
        } else {
            part.to_owned()
        }
    };
    text.split_inclusive(|c: char| !c.is_ascii_hexdigit())
        .map(hide)
        .collect()
}
