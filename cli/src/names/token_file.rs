//! Reads an API token from a file, and refuses a secret key.

use super::Names;
use crate::{
    failure::{Failure, Result},
    nodes::context::Context,
};
use node::config::{decode_text, parse_key};
use recovery::files::input;
use std::path::Path;

/// Far more than a token has.
const TOKEN_BYTES_MAX: u64 = 4 << 10;

/// A token looks like a secret key, and lies beside one.
pub fn read_token(context: &Context, file: &Path) -> Result<String> {
    let bytes = input::bytes(file, TOKEN_BYTES_MAX)?;
    if let Ok(key) = parse_key(&bytes) {
        Names::of(&context.dir).refuse_secret(&key)?;
    }
    let text = decode_text(bytes)
        .map_err(|why| Failure::usage(format!("{} is not an API token: {why}", file.display())))?;
    let token = text.trim();
    if !crate::nodes::credentials::is_token(token) || file.ends_with("key") {
        return Err(
            Failure::usage(format!("{} is not an API token", file.display()))
                .help("give a file with the output of `tintype token add`, or `api-token` of the node's folder"),
        );
    }
    Ok(token.to_owned())
}
