//! `credentials.json`: the tokens and the proxies' passwords of a folder's remotes, by URL.
//!
//! They are not in `remotes.json`, which all hosts may share and a node publishes.

use super::found::FoundNodes;
use crate::{
    failure::{Failure, Result},
    output::Output,
};
use client::{Client, Credentials, is_node_address};
use ledger::store::disk::remove_file;
use node::config::{decode_text, read_bytes, read_remotes, write_key_text};
use std::{
    collections::BTreeMap,
    io::ErrorKind,
    path::{Path, PathBuf},
};

pub const TOKEN_VARIABLE: &str = "TINTYPE_TOKEN";
const FILE_BYTES_MAX: u64 = 1 << 20;
const TOKEN_BYTES_MAX: usize = 4 << 10;

pub(crate) fn file(dir: &Path) -> PathBuf {
    dir.join("credentials.json")
}

/// Empty if there is no file, or if it is another user's.
pub fn read(dir: &Path) -> Result<BTreeMap<String, Credentials>> {
    let path = file(dir);
    let text = match read_bytes(&path, FILE_BYTES_MAX).and_then(decode_text) {
        Err(e) if e.kind() == ErrorKind::PermissionDenied || !path.exists() => {
            return Ok(BTreeMap::new());
        }
        text => text.map_err(|error| Failure::io("cannot read", &path, &error))?,
    };
    // The message of serde could quote a secret.
    serde_json::from_str(&text).map_err(|error| {
        let message = format!("{} is invalid in line {}", path.display(), error.line());
        Failure::failed("config_malformed", message)
            .help("fix the file, or delete it and add the nodes again with `tintype remote add`")
    })
}

/// Gives each client of this process what is stored for its URL, and returns all that is stored.
pub fn load(dir: &Path) -> Result<BTreeMap<String, Credentials>> {
    let all = read(dir)?;
    for (url, credentials) in &all {
        credentials.clone().stored().set_for_process(url);
    }
    Ok(all)
}

/// Stores what a URL needs. Empty credentials remove it.
pub fn store(dir: &Path, url: &str, credentials: &Credentials) -> Result {
    let (path, mut all) = (file(dir), read(dir)?);
    let before = all.clone();
    all.insert(url.to_owned(), credentials.clone());
    all.retain(|_, credentials| credentials.token.is_some() || credentials.login.is_some());
    if all == before {
        return Ok(());
    }
    if path.exists() {
        // Another user's file would be lost.
        std::fs::File::open(&path).map_err(|error| Failure::io("cannot read", &path, &error))?;
    }
    match all.is_empty() {
        true => Ok(remove_file(&path)?),
        false => Ok(write_key_text(
            &path,
            &format!("{:#}", serde_json::json!(all)),
            true,
        )?),
    }
}

/// Whether a header can carry this text.
pub fn is_token(text: &str) -> bool {
    (1..=TOKEN_BYTES_MAX).contains(&text.len()) && text.chars().all(|c| c.is_ascii_graphic())
}

pub fn token_of_environment() -> Result<Option<String>> {
    let token = std::env::var(TOKEN_VARIABLE).unwrap_or_default();
    match token.trim() {
        "" => Ok(None),
        token if is_token(token) => Ok(Some(token.to_owned())),
        _ => Err(Failure::usage(format!("{TOKEN_VARIABLE} is not a token"))),
    }
}

/// Gives each client of this process the credentials of its URL. The token of the environment goes
/// only to a node that is the only one: the one in `given`, or else a remote that is all
/// the folder knows, and has none.
///
/// # Errors
/// `plain_http` if a secret would cross the network in clear.
pub fn apply(out: Output, dir: &Path, given: &[String], asks_nodes: bool) -> Result {
    let stored = load(dir)?;
    // Commands that watch or retry would report the refusal as a node that does not answer.
    for url in given.iter().filter(|text| is_node_address(text)) {
        Client::new(url, url).check_plain_http()?;
    }
    let found = FoundNodes::read(dir);
    if let Some(found) = &found {
        let announced = found.all().iter().filter_map(|node| node.http.as_ref());
        for url in announced.chain(given.iter().filter(|text| is_node_address(text))) {
            let client = found.prove(Client::new(url, url));
            client.credentials().clone().set_for_process(client.url());
        }
    }
    let Some(token) = token_of_environment()? else {
        return Ok(());
    };
    let remotes = read_remotes(dir).unwrap_or_default();
    let has_token = |url| stored.get(url).is_some_and(|one| one.token.is_some());
    let has_own_nodes = || super::local_nodes(dir).is_ok_and(|all| !all.is_empty());
    let url = match (given, remotes.as_slice()) {
        ([url], _) if is_node_address(url) => Some(url),
        ([name], all) => all
            .iter()
            .find(|one| one.name == name.trim())
            .map(|one| &one.url),
        ([], [only]) if !has_token(&only.url) && !has_own_nodes() => Some(&only.url),
        _ => None,
    };
    if url.is_none() && found.is_some_and(|all| all.others().any(|one| given == [one.name])) {
        out.note(&format!("warning: {TOKEN_VARIABLE} is not sent to an address that a node has announced; give --node the URL"));
    }
    if let Some(client) = url.map(|url| Client::new(url, url).with_token(Some(token))) {
        if asks_nodes {
            client.check_plain_http()?;
        }
        client.credentials().clone().set_for_process(client.url());
    }
    Ok(())
}
