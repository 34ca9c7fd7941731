//! Compresses large answers for clients on other hosts, with `Content-Encoding: gzip`.
//!
//! Only JSON and plain text are compressed. An event stream would be held back by the encoder,
//! chunks are compressed already, blocks are mostly hashes and signatures, and the explorer
//! compresses its files once.
//!
//! # Bounds
//! An answer is compressed whole on a blocking thread, and only while one of a few permits is free.
//! Otherwise it goes out as it is, so compression never makes a queue. tower-http's layer would
//! compress on the threads that serve all connections, and keep an encoder and the whole answer
//! for each client that reads slowly.

use super::{Api, error::ApiError, slots::Client};
use axum::{
    body::{Body, Bytes, HttpBody, to_bytes},
    extract::{Request, State},
    http::{HeaderMap, HeaderValue, Method, header},
    middleware::Next,
    response::{IntoResponse, Response},
};
use flate2::{Compression, write::GzEncoder};
use std::io::Write;
use tokio::sync::OwnedSemaphorePermit;

/// A smaller answer takes only a few packets, and so arrives in one round trip anyway.
const ANSWER_BYTES_MIN: u64 = 8 << 10;

/// Whether the request lists `gzip` with a weight above zero (RFC 9110, 12.5.3).
pub(super) fn accepts_gzip(headers: &HeaderMap) -> bool {
    let lists = headers.get_all(header::ACCEPT_ENCODING).into_iter();
    let mut codings = lists.flat_map(|list| list.to_str().unwrap_or_default().split(','));
    codings.any(|coding| {
        let (name, weight) = coding.split_once(';').unwrap_or((coding, "q=1"));
        name.trim().eq_ignore_ascii_case("gzip") && weight.contains(|c| matches!(c, '1'..='9'))
    })
}

pub(super) fn gzip(content: &[u8], level: Compression) -> Bytes {
    let mut encoder = GzEncoder::new(Vec::new(), level);
    // Writing to memory cannot fail.
    let _ = encoder.write_all(content);
    encoder.finish().unwrap_or_default().into()
}

pub(super) async fn compress_large(
    State(api): State<Api>,
    client: Client,
    request: Request,
    next: Next,
) -> Response {
    // A client that submits sends more than it gets back, and the node needs its CPU for the chain.
    let is_read = request.method() == Method::GET;
    let is_wanted = accepts_gzip(request.headers()) && !client.is_local();
    let mut response = next.run(request).await;
    if !is_read || !is_large_text(&response) {
        return response;
    }
    let vary = HeaderValue::from_static("accept-encoding");
    response.headers_mut().append(header::VARY, vary);
    if is_wanted && let Ok(permit) = api.limits.compressions.clone().try_acquire_owned() {
        return compressed(&api, response, permit).await.into_response();
    }
    response
}

async fn compressed(
    api: &Api,
    response: Response,
    permit: OwnedSemaphorePermit,
) -> Result<Response, ApiError> {
    let (mut head, body) = response.into_parts();
    let plain = to_bytes(body, usize::MAX).await;
    let plain = plain.map_err(|error| ApiError::internal(error.to_string()))?;
    let bytes = api.blocking(move |_| {
        // The thread keeps the permit, because it continues if the client disconnects.
        let _permit = permit;
        Ok(gzip(&plain, Compression::fast()))
    });
    let bytes = bytes.await?;
    let (headers, coding) = (&mut head.headers, HeaderValue::from_static("gzip"));
    headers.insert(header::CONTENT_ENCODING, coding);
    headers.insert(header::CONTENT_LENGTH, bytes.len().into());
    Ok(Response::from_parts(head, Body::from(bytes)))
}

/// A stream has no exact size.
fn is_large_text(response: &Response) -> bool {
    let size = response.body().size_hint().exact();
    let kind = response.headers().get(header::CONTENT_TYPE);
    let kind = kind.map_or(&[][..], HeaderValue::as_bytes);
    size.is_some_and(|bytes| bytes >= ANSWER_BYTES_MIN)
        && (kind == b"application/json" || kind.starts_with(b"text/plain"))
}
