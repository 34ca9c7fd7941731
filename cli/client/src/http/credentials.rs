//! What a client shows a node and the proxy in front of it. Neither is ever printed.

use base64::{Engine, engine::general_purpose::STANDARD};
use serde::{Deserialize, Serialize};
use std::{
    collections::BTreeMap,
    fmt,
    sync::{Mutex, PoisonError},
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
}

impl Credentials {
    /// Gives these to every later [`Client`](super::Client) of the process with exactly this
    /// [URL](super::Client::url).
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
            login: login.or(known.login),
            token: known.token,
        }
    }

    /// A proxy needs `Authorization` for itself. Releases know a token only there.
    pub(super) fn add_to<B>(&self, mut request: RequestBuilder<B>) -> RequestBuilder<B> {
        if let Some(login) = &self.login {
            let mut bytes: Vec<u8> = percent_encoding::percent_decode_str(login).collect();
            bytes.extend((!login.contains(':')).then_some(b':'));
            request = request.header("Authorization", format!("Basic {}", STANDARD.encode(bytes)));
        }
        match (&self.token, &self.login) {
            (Some(token), Some(_)) => request.header("Tintype-Token", token),
            (Some(token), None) => request.header("Authorization", format!("Bearer {token}")),
            (None, _) => request,
        }
    }
}

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Credentials").finish_non_exhaustive()
    }
}
