//! Reads a response to its end, and turns it into a document or an error.
//!
//! A response that breaks off counts as lost: it is `unreachable`, whatever its status.

use super::{Client, RESPONSE_BYTES_MAX, failures};
use crate::{Error, ErrorKind, Result};
use api_types::{
    ErrorDocument,
    json_input::{QUOTE_BYTES_MAX, shortened},
};
use serde::de::{DeserializeOwned, IgnoredAny};
use std::io;
use ureq::{
    Body,
    http::{Response, header::TRANSFER_ENCODING},
};

/// The status and the whole body.
pub(super) fn read_whole(
    mut response: Response<Body>,
) -> std::result::Result<(u16, Vec<u8>), ureq::Error> {
    let status = response.status();
    let is_chunked = response.headers().contains_key(TRANSFER_ENCODING);
    let body = response.body_mut();
    let ends_with_connection = !is_chunked && body.content_length().is_none();
    let is_json = body
        .mime_type()
        .map_or(status.is_success(), |kind| kind == "application/json");
    let bytes = body.with_config().limit(RESPONSE_BYTES_MAX).read_to_vec()?;
    // Without a length, as from a proxy that speaks HTTP/1.0, only the content shows a cut.
    if ends_with_connection
        && is_json
        && serde_json::from_slice::<IgnoredAny>(&bytes).is_err_and(|error| error.is_eof())
    {
        return Err(io::Error::from(io::ErrorKind::UnexpectedEof).into());
    }
    Ok((status.as_u16(), bytes))
}

impl Client {
    pub(super) fn read_response(
        &self,
        path: &str,
        response: Response<Body>,
    ) -> Result<(u16, Vec<u8>)> {
        read_whole(response).map_err(|error| failures::broke_off(&self.label(), path, &error))
    }

    pub(super) fn decode<T: DeserializeOwned>(
        &self,
        path: &str,
        status: u16,
        body: &[u8],
    ) -> Result<T> {
        if !(200..300).contains(&status) {
            return Err(self.error_from(path, status, body));
        }
        serde_json::from_slice(body).map_err(|error| self.unexpected(path, &error))
    }

    fn unexpected(&self, path: &str, why: &serde_json::Error) -> Error {
        let why = shortened(&why.to_string(), QUOTE_BYTES_MAX).into_owned();
        let message = format!("unexpected response of {} to {path}: {why}", self.label());
        Error::failed("bad_answer", message).help("the node may run a different version of tintype")
    }

    /// Converts an HTTP error response to an error.
    pub fn error_from(&self, path: &str, status: u16, body: &[u8]) -> Error {
        let Ok(ErrorDocument { error, .. }) = serde_json::from_slice(body) else {
            return failures::foreign_answer(&self.label(), path, status);
        };
        let kind = match status {
            503 => ErrorKind::Unreachable,
            500..=599 => ErrorKind::Failed,
            _ => ErrorKind::Refused,
        };
        let help = match &*error.code {
            "tls_required" => format!("use {}", self.url.replacen("http://", "https://", 1)),
            "unauthorized" if self.refuses_secrets() => {
                format!(
                    "{}; over http://, a token also needs --allow-http",
                    error.help
                )
            }
            _ => error.help,
        };
        let error = Error::new(kind, error.code, error.message).help(help);
        error.with_further_fields(body)
    }
}
