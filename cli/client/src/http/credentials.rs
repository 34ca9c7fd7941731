//! What a client shows a node and the proxy in front of it. Neither is ever printed.

use super::Client;
use api_types::KeyToken;
use base64::{Engine, engine::general_purpose::STANDARD};
use ledger::{
    hash::ChainId,
    keys::{PublicKey, SecretKey},
    units::TimestampMs,
};
use serde::{Deserialize, Serialize};
use std::{
    collections::BTreeMap,
    fmt,
    sync::{Arc, Mutex, PoisonError},
    time::SystemTime,
};
use ureq::RequestBuilder;

static OF_PROCESS: Mutex<BTreeMap<String, Credentials>> = Mutex::new(BTreeMap::new());

#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Credentials {
    /// From `tintype token add`, or a node's `api-token`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub token: Option<String>,
    /// `USER:PASSWORD` for a proxy, with the escapes of a URL.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub login: Option<String>,
    /// Used if there is no token.
    #[serde(skip)]
    pub(super) node_key: Option<Arc<NodeKey>>,
    #[serde(skip)]
    pub(super) is_stored: bool,
}

/// What signs a [`KeyToken`] for each request.
pub(super) struct NodeKey {
    pub key: SecretKey,
    pub chain: ChainId,
    pub receiver: PublicKey,
}

impl NodeKey {
    fn token(&self) -> String {
        let since = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
        let now = TimestampMs(u64::try_from(since.as_millis()).unwrap_or(u64::MAX));
        KeyToken::issue(&self.key, &self.chain, self.receiver, now)
    }
}

impl PartialEq for NodeKey {
    fn eq(&self, other: &Self) -> bool {
        let public = |one: &Self| (one.key.public_key(), one.chain, one.receiver);
        public(self) == public(other)
    }
}

impl Eq for NodeKey {}

impl Credentials {
    /// Marks the secrets that the user has stored for a URL. Whether they may travel over plain
    /// HTTP was checked then. Another token or password for that URL is checked again.
    #[must_use]
    pub const fn stored(mut self) -> Self {
        self.is_stored = true;
        self
    }

    /// Gives these to every later [`Client`] of the process with exactly this
    /// [URL](Client::url).
    pub fn set_for_process(self, url: &str) {
        let mut all = OF_PROCESS.lock().unwrap_or_else(PoisonError::into_inner);
        all.insert(url.into(), self);
    }

    /// Takes the login out of a URL, and adds what the process knows for the rest.
    pub(super) fn take_from(url: &mut String) -> Self {
        let start = url.find("://").map_or(0, |at| at + 3);
        let authority = url[start..].split('/').next().unwrap_or_default();
        let login = authority
            .rsplit_once('@')
            .map(|(login, _)| login.to_owned());
        if let Some(login) = &login {
            url.replace_range(start..=start + login.len(), "");
        }
        let all = OF_PROCESS.lock().unwrap_or_else(PoisonError::into_inner);
        let known = all.get(url).cloned().unwrap_or_default();
        Self {
            is_stored: known.is_stored && (login.is_none() || login == known.login),
            login: login.or(known.login),
            ..known
        }
    }

    /// A proxy needs `Authorization` for itself. The token then has its own header.
    pub(super) fn add_to<B>(&self, mut request: RequestBuilder<B>) -> RequestBuilder<B> {
        if let Some(login) = &self.login {
            let mut bytes: Vec<u8> = percent_encoding::percent_decode_str(login).collect();
            bytes.extend((!login.contains(':')).then_some(b':'));
            request = request.header("Authorization", format!("Basic {}", STANDARD.encode(bytes)));
        }
        match (&self.token, &self.login) {
            (Some(token), Some(_)) => request.header("Tintype-Token", token),
            (Some(token), None) => request.header("Authorization", format!("Bearer {token}")),
            (None, _) => match &self.node_key {
                Some(key) => request.header("Tintype-Token", key.token()),
                None => request,
            },
        }
    }
}

impl Client {
    /// Sets the token for this node. No other one gets it, not even after a redirect.
    pub fn with_token(mut self, token: Option<String>) -> Self {
        self.credentials.is_stored &= token == self.credentials.token;
        self.credentials.token = token;
        self
    }

    /// Proves the key of a validator or a member with each request, unless there is a token.
    /// `receiver` is the key of the node that is asked. Never take that from what its URL answers:
    /// the host could name another node, and then use the proof there.
    #[must_use]
    pub fn with_node_key(mut self, key: SecretKey, chain: ChainId, receiver: PublicKey) -> Self {
        self.credentials.node_key = Some(Arc::new(NodeKey {
            key,
            chain,
            receiver,
        }));
        self
    }

    /// For a URL that another node has announced. It gets no token and no password, and cannot redirect.
    #[must_use]
    pub fn at_learned_address(mut self) -> Self {
        (self.credentials.token, self.credentials.login) = (None, None);
        self.is_learned = true;
        self
    }

    /// Whether this is a client [`Self::at_learned_address`].
    pub const fn is_learned(&self) -> bool {
        self.is_learned
    }

    pub fn credentials(&self) -> &Credentials {
        &self.credentials
    }
}

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Credentials").finish_non_exhaustive()
    }
}
