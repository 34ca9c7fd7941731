//! Says how to get a new token for a node on another host that refuses this one's requests.

use super::remedies::quoted;
use crate::failure::Failure;
use client::{Client, is_node_address};

const ADD_TOKEN: &str = "tintype token add NAME --scope send > FILE";

/// The help for a remote that refuses its stored token, which `TINTYPE_TOKEN` does not replace.
pub fn with_token_help(failure: Failure, remote: &Client) -> Failure {
    if failure.code != "unauthorized"
        || is_node_address(remote.name())
        || remote.credentials().token.is_none()
    {
        return failure;
    }
    let (name, url) = (quoted(remote.name()), quoted(remote.url()));
    failure.help(format!(
        "run `{ADD_TOKEN}` on the node's host, and then `tintype remote add {name} {url} --token-file FILE` here"
    ))
}
