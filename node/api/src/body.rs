//! Request bodies of `POST /v1/transactions`: JSON (one transaction or an array), or the canonical encoding of a list.
//!
//! A body that cannot be parsed fails the whole request. A single malformed transaction in a list gets its own error answer.

use super::{
    Api,
    error::ApiError,
    slots::{ActiveRequest, Client, Slot},
    types::{
        Submission,
        json_input::{QUOTE_BYTES_MAX, shortened},
    },
};
use axum::{
    body::Bytes,
    extract::{DefaultBodyLimit, FromRequest, Request, rejection::BytesRejection},
    http::{HeaderMap, StatusCode, header},
};
use base64::{
    Engine,
    engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig},
};
use ledger::{
    codec,
    transaction::{SignedTransaction, TransactionError},
    untrusted::Untrusted,
};
use node_folder::config::decode_text;
use serde::{
    Deserialize, Deserializer,
    de::{IgnoredAny, MapAccess, SeqAccess, Visitor, value::MapAccessDeserializer},
};
use std::fmt;

pub(super) const JSON_BYTES_MAX: usize = 4 << 20;
pub(super) const BINARY_BYTES_MAX: usize = 8 << 20;
pub(super) const TRANSACTIONS_MAX: usize = 10_000;

/// A decoded transaction, not yet verified, or why it could not be decoded.
pub(super) type DecodeResult = Result<Untrusted<SignedTransaction>, TransactionError>;

/// Memory reserved for a body, from the request's head until its answer. Dropping it frees the memory.
pub(super) struct BodyMemory {
    _slot: Slot,
    _active: ActiveRequest,
}

pub(super) enum RequestTransactions {
    /// One transaction: the response is its answer.
    One(Box<DecodeResult>),
    /// Several transactions: the response is an array of answers.
    Many(Vec<DecodeResult>),
}

/// Decodes the standard alphabet, with or without padding. URL-safe text is converted to the standard alphabet first.
const BASE64: GeneralPurpose = GeneralPurpose::new(
    &base64::alphabet::STANDARD,
    GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

#[derive(Clone, Copy)]
enum Format {
    Json,
    Binary,
}

impl Format {
    fn of(headers: &HeaderMap) -> Result<Self, ApiError> {
        let kind = headers.get(header::CONTENT_TYPE);
        let kind = kind.and_then(|k| k.to_str().ok()).unwrap_or_default();
        match kind.split(';').next().unwrap_or_default().trim() {
            "application/json" => Ok(Self::Json),
            "application/octet-stream" => Ok(Self::Binary),
            other => Err(ApiError::new(
                StatusCode::UNSUPPORTED_MEDIA_TYPE,
                "unsupported_media_type",
                format!(
                    "transactions cannot be sent as {:?}",
                    super::extract::shortened(other)
                ),
                "send the header `Content-Type: application/json`, or `application/octet-stream` for a binary list",
            )),
        }
    }

    const fn bytes_max(self) -> usize {
        match self {
            Self::Json => JSON_BYTES_MAX,
            Self::Binary => BINARY_BYTES_MAX,
        }
    }
}

/// Reads and decodes the body of a request within its limits. Keep the returned memory until the request is answered.
pub(super) async fn read(
    api: &Api,
    client: &Client,
    mut request: Request,
) -> Result<(RequestTransactions, BodyMemory), ApiError> {
    let format = Format::of(request.headers())?;
    let max = format.bytes_max();
    let too_large = || ApiError::too_large(format!("the body is larger than {max} bytes"));
    let declared = request.headers().get(header::CONTENT_LENGTH);
    let declared = declared.and_then(|l| l.to_str().ok()?.parse::<u64>().ok());
    let needed = declared.unwrap_or(max as u64);
    if needed > max as u64 {
        return Err(too_large());
    }
    let mut slot = api.limits.reserve_body(client.address, needed).await;
    DefaultBodyLimit::max(max).apply(&mut request);
    let bytes = tokio::select! {
        bytes = Bytes::from_request(request, &()) => bytes,
        () = slot.evicted() => {
            let message = "the body arrived too slowly, and other requests needed its memory";
            return Err(ApiError::busy(message));
        }
    };
    let bytes = bytes.map_err(|why: BytesRejection| {
        if why.status() == StatusCode::PAYLOAD_TOO_LARGE {
            return too_large();
        }
        ApiError::bad_request("the body is incomplete", "send the whole body")
    })?;
    // The body is complete: from here on its memory cannot be taken away.
    let memory = BodyMemory {
        _active: slot.requests().begin(),
        _slot: slot,
    };
    let submitted = api.blocking(move |_| decode(format, &bytes)).await?;
    Ok((submitted, memory))
}

fn decode(format: Format, bytes: &[u8]) -> Result<RequestTransactions, ApiError> {
    match format {
        Format::Binary => {
            let list: Vec<Vec<u8>> = codec::decode(bytes, BINARY_BYTES_MAX).map_err(|e| {
                let help = "send the canonical encoding of a list of byte strings";
                ApiError::bad_request(format!("the body is not a list of transactions: {e}"), help)
            })?;
            check_count(list.len())?;
            let decoded = list.iter().map(|bytes| SignedTransaction::decode(bytes));
            Ok(RequestTransactions::Many(decoded.collect()))
        }
        Format::Json => {
            let invalid = |why: &dyn fmt::Display| {
                let help = "send a string with a transaction's bytes in hex or base64, \
                            the output of `tintype tx --sign-only --json`, \
                            {\"transaction\": \"...\"}, or an array of these";
                let why = shortened(&why.to_string(), QUOTE_BYTES_MAX).into_owned();
                ApiError::bad_request(format!("invalid body: {why}"), help)
            };
            // PowerShell writes a command's output to a file with a byte order mark.
            let text = decode_text(bytes).map_err(|e| invalid(&e))?;
            let texts: TransactionTexts = serde_json::from_str(&text).map_err(|e| invalid(&e))?;
            match texts {
                TransactionTexts::One(text) => Ok(RequestTransactions::One(Box::new(
                    decode_transaction(&text),
                ))),
                TransactionTexts::Many { texts, count } => {
                    check_count(count)?;
                    Ok(RequestTransactions::Many(
                        texts.iter().map(|t| decode_transaction(t)).collect(),
                    ))
                }
            }
        }
    }
}

fn check_count(count: usize) -> Result<(), ApiError> {
    if count <= TRANSACTIONS_MAX {
        return Ok(());
    }
    Err(ApiError::too_large(format!(
        "the request has {count} transactions, at most {TRANSACTIONS_MAX} are allowed"
    )))
}

/// Decodes a transaction from hex if all characters are hex digits, else from base64. This is unambiguous: a transaction has hundreds of
/// bytes, many of them hashes, so its base64 never looks like hex.
fn decode_transaction(text: &str) -> DecodeResult {
    let malformed = |why: &str| TransactionError::Malformed(why.to_owned());
    let text = text.trim();
    let digits = ledger::text::without_hex_prefix(text);
    let bytes = if const_hex::check_raw(digits) {
        const_hex::decode(digits).map_err(|_| malformed("an odd number of hex digits"))?
    } else {
        let standard = text.replace('-', "+").replace('_', "/");
        let decoded = BASE64.decode(standard);
        decoded.map_err(|_| malformed("neither hex nor base64"))?
    };
    SignedTransaction::decode(&bytes)
}

enum TransactionTexts {
    One(String),
    /// Texts past the limit are counted but not kept, so `count` may be larger than the number of texts.
    Many {
        texts: Vec<String>,
        count: usize,
    },
}

/// The text of one transaction: a string, or an object with the field `transaction`.
struct TransactionText(String);

impl<'de> Deserialize<'de> for TransactionText {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct TextVisitor;
        impl<'de> Visitor<'de> for TextVisitor {
            type Value = TransactionText;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a transaction in hex or base64")
            }

            fn visit_str<E>(self, text: &str) -> Result<TransactionText, E> {
                Ok(TransactionText(text.to_owned()))
            }

            fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<TransactionText, A::Error> {
                let submission = Submission::deserialize(MapAccessDeserializer::new(map))?;
                Ok(TransactionText(submission.transaction))
            }
        }
        deserializer.deserialize_any(TextVisitor)
    }
}

impl<'de> Deserialize<'de> for TransactionTexts {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct TextsVisitor;
        impl<'de> Visitor<'de> for TextsVisitor {
            type Value = TransactionTexts;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a transaction in hex or base64, or an array of them")
            }

            fn visit_str<E>(self, text: &str) -> Result<TransactionTexts, E> {
                Ok(TransactionTexts::One(text.to_owned()))
            }

            fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<TransactionTexts, A::Error> {
                let submission = Submission::deserialize(MapAccessDeserializer::new(map))?;
                Ok(TransactionTexts::One(submission.transaction))
            }

            fn visit_seq<A: SeqAccess<'de>>(
                self,
                mut seq: A,
            ) -> Result<TransactionTexts, A::Error> {
                let mut texts = Vec::new();
                while texts.len() < TRANSACTIONS_MAX {
                    match seq.next_element::<TransactionText>()? {
                        Some(TransactionText(text)) => texts.push(text),
                        None => break,
                    }
                }
                let mut count = texts.len();
                while seq.next_element::<IgnoredAny>()?.is_some() {
                    count += 1;
                }
                Ok(TransactionTexts::Many { texts, count })
            }
        }
        deserializer.deserialize_any(TextsVisitor)
    }
}
