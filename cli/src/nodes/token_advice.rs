//! Says how to get a new token, or to use TLS, for a node on another host that refuses requests.

use super::{
    KnownNode,
    remedies::{Advice, quoted, quoted_path},
};
use crate::failure::Failure;
use client::{
    Client,
    api::{Remedy, RemedyKind},
    is_node_address,
};
use std::path::Path;

const NEW_TOKEN: &str = "\"${TOKEN_FILE:?}\"";
const ADD_TOKEN: &str = "tintype token add NAME --scope send > FILE";

/// What a suggested command needs to send a token to this node: ` --allow-http`, or nothing.
pub fn allow_http_option(node: &Client) -> &'static str {
    if node.is_plain_http() {
        " --allow-http"
    } else {
        ""
    }
}

/// The help for a remote that refuses its stored token, which `TINTYPE_TOKEN` does not replace, or
/// that now serves TLS.
pub fn with_token_help(failure: Failure, remote: &Client) -> Failure {
    if failure.code == "tls_required" && !is_node_address(remote.name()) {
        let url = remote.url().replacen("http://", "https://", 1);
        let (name, url) = (quoted(remote.name()), quoted(&url));
        return failure.help(format!(
            "run `tintype remote add {name} {url}`, which keeps the token"
        ));
    }
    if failure.code != "unauthorized"
        || is_node_address(remote.name())
        || remote.credentials().token.is_none()
    {
        return failure;
    }
    let (name, url) = (quoted(remote.name()), quoted(remote.url()));
    let allow = allow_http_option(remote);
    failure.help(format!(
        "run `{ADD_TOKEN}` on the node's host, and then `tintype remote add {name} {url} --token-file FILE{allow}` here"
    ))
}

impl Advice {
    /// For a node that refuses plain HTTP, or whose certificate is not accepted. `help` is that of its error.
    pub(super) fn use_tls(name: &str, help: &str) -> Self {
        let mut remedy = Remedy::from(RemedyKind::FixFiles);
        remedy.action = format!("The node answers, but only over trusted TLS: {help}");
        Self {
            remedy,
            node: name.to_owned(),
            host: "here",
            how: None,
            command: None,
        }
    }

    /// For a node on another host that answers, but refuses this host's token or key. `dir` is the
    /// folder that knows the node.
    pub(super) fn new_token(known: &KnownNode, name: &str, dir: &Path) -> Self {
        let allow = known.client().map_or("", |node| allow_http_option(&node));
        let (command, then) = match known {
            KnownNode::Remote(client) if !is_node_address(client.name()) => {
                let (name, url) = (quoted(client.name()), quoted(client.url()));
                let options = format!("--token-file {NEW_TOKEN}{allow} --dir {}", quoted_path(dir));
                let command = format!("tintype remote add {name} {url} {options}");
                (Some(command), "copy that file to this host".into())
            }
            KnownNode::Remote(_) if allow.is_empty() => {
                (None, "set TINTYPE_TOKEN to that token on this host".into())
            }
            KnownNode::Remote(_) => (
                None,
                format!("set TINTYPE_TOKEN to that token on this host, and pass{allow}"),
            ),
            _ => (
                None,
                format!(
                    "store that token here with `tintype remote add NAME URL --token-file FILE{allow}`"
                ),
            ),
        };
        let mut remedy = Remedy::from(RemedyKind::FixFiles);
        remedy.action = format!(
            "The node runs, but refuses this host. Unless the error names another cause, run `{ADD_TOKEN}` on the node's host, and {then}"
        );
        Self {
            remedy,
            node: name.to_owned(),
            host: "here",
            how: command
                .as_ref()
                .map(|_| "run here, with TOKEN_FILE set to that file".into()),
            command,
        }
    }
}
