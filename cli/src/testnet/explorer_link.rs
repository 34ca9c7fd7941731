//! The link to a testnet's explorer, with a token if the nodes need one.
//!
//! The link's token can only read, and is listed and removed like any other. Nodes store only its
//! hash, so a private file keeps the token itself, and each command prints the same link.

use super::{
    LocalNode, Testnet, launch::explorer_address, lock::lock_testnet, tokens::shared_tokens,
};
use crate::failure::Result;
use client::Client;
use node::config::{StoredToken, TokenScope, hash_token, read_text, read_tokens, write_key_text};
use std::time::Duration;

/// The node may be paused.
const STATUS_TIMEOUT: Duration = Duration::from_millis(1500);
const LINK_TOKEN_NAME: &str = "explorer-link";
const LINK_TOKEN_FILE: &str = "explorer-token";
const REDIRECT_FILE: &str = "explorer.html";

pub struct ExplorerLink {
    /// Any token is in the fragment, which a browser sends to no server.
    pub address: String,
    has_token: bool,
}

impl ExplorerLink {
    /// `None` if no node runs. It has a token if the nodes need one, and this user can create it.
    pub fn of(testnet: &Testnet) -> Result<Option<Self>> {
        let Some(mut address) = explorer_address(testnet)? else {
            return Ok(None);
        };
        // A chain can become private later, and a node can require tokens on an open one.
        let is_refused = || {
            let status = Client::new("", &address)
                .without_proxy()
                .status(STATUS_TIMEOUT);
            status.is_err_and(|error| error.code == "unauthorized")
        };
        let needs_token = testnet.genesis()?.members.is_some() || is_refused();
        let token = needs_token.then(|| link_token(testnet).ok()).flatten();
        address.extend(token.iter().map(|token| format!("/token={token}")));
        let has_token = token.is_some();
        Ok(Some(Self { address, has_token }))
    }

    /// The argument for the program that opens a browser. All users can see a process's arguments,
    /// so a link with a token is opened through a private page that redirects to it.
    pub fn for_browser(&self, testnet: &Testnet) -> Result<std::ffi::OsString> {
        let nodes = testnet.nodes()?;
        let Some(node) = nodes.first().filter(|_| self.has_token) else {
            return Ok(self.address.clone().into());
        };
        let (path, address) = (node.dir.path().join(REDIRECT_FILE), &self.address);
        let page = format!("<!doctype html><meta http-equiv=refresh content=\"0;url={address}\">");
        write_key_text(&path, &page, true)?;
        Ok(std::path::absolute(&path).unwrap_or(path).into())
    }
}

/// The token that all nodes still accept, or else a new one. A removed token never comes back.
fn link_token(testnet: &Testnet) -> Result<String> {
    if let Some(token) = kept_link_token(&testnet.nodes()?)? {
        return Ok(token);
    }
    let _lock = lock_testnet(testnet)?;
    let nodes = testnet.nodes()?;
    // Another command may have been faster.
    if let Some(token) = kept_link_token(&nodes)? {
        return Ok(token);
    }
    let (token, stored) = StoredToken::new(LINK_TOKEN_NAME, TokenScope::Read);
    for LocalNode { dir, .. } in &nodes {
        let mut tokens = read_tokens(&dir.tokens_file())?;
        tokens.retain(|other| other.name != LINK_TOKEN_NAME);
        tokens.push(stored.clone());
        write_key_text(&dir.path().join(LINK_TOKEN_FILE), &token, true)?;
        dir.write_tokens(tokens)?;
    }
    Ok(token)
}

fn kept_link_token(nodes: &[LocalNode]) -> Result<Option<String>> {
    let shared = shared_tokens(nodes)?;
    let files = nodes
        .iter()
        .map(|node| node.dir.path().join(LINK_TOKEN_FILE));
    let mut kept = files
        .flat_map(|file| read_text(&file))
        .map(|text| text.trim().to_owned());
    Ok(kept.find(|token| {
        shared
            .iter()
            .any(|stored| stored.sha256 == hash_token(token))
    }))
}
