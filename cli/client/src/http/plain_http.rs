//! Keeps tokens and passwords off plain HTTP, where anybody on the path can read and reuse them.
//!
//! A signature of a node's key is no such secret: it is valid at one node, for a minute.

use super::Client;
use crate::{Error, Result};
use std::{
    net::IpAddr,
    sync::atomic::{AtomicBool, Ordering},
};
use ureq::http::Uri;

/// The code of the error for a token or a password that would cross the network in clear. Nothing
/// was sent.
pub const PLAIN_HTTP_CODE: &str = "plain_http";

static IS_ALLOWED_IN_PROCESS: AtomicBool = AtomicBool::new(false);

/// Does for all clients of this process what [`Client::allow_http`] does for one. So does
/// `TINTYPE_ALLOW_HTTP=1`.
pub fn allow_http_in_process() {
    IS_ALLOWED_IN_PROCESS.store(true, Ordering::Relaxed);
}

fn is_allowed_in_process() -> bool {
    let variable = std::env::var("TINTYPE_ALLOW_HTTP").unwrap_or_default();
    IS_ALLOWED_IN_PROCESS.load(Ordering::Relaxed)
        || matches!(&*variable.trim().to_ascii_lowercase(), "1" | "true")
}

/// A name such as `a.localhost` is not enough, because some resolvers ask the DNS for it.
fn is_loopback(host: &str) -> bool {
    match host.trim_matches(['[', ']']).parse::<IpAddr>() {
        Ok(ip) => ip.to_canonical().is_loopback() || ip.is_unspecified(),
        Err(_) => host.eq_ignore_ascii_case("localhost"),
    }
}

impl Client {
    /// Lets this client send its token and its password over `http://` to another host. Without
    /// this, each request fails with [`PLAIN_HTTP_CODE`].
    #[must_use]
    pub fn allow_http(mut self, is_allowed: bool) -> Self {
        self.options.allows_http = is_allowed;
        self
    }

    pub(crate) fn is_on_loopback(&self) -> bool {
        let url = self.url.parse::<Uri>();
        url.is_ok_and(|url| url.host().is_some_and(is_loopback))
    }

    /// Whether requests leave this host without TLS. Those to loopback never take a proxy.
    pub fn is_plain_http(&self) -> bool {
        // The first request reports a malformed URL.
        self.url.parse::<Uri>().is_ok_and(|url| {
            url.scheme_str() == Some("http") && !url.host().is_some_and(is_loopback)
        })
    }

    pub(super) fn refuses_secrets(&self) -> bool {
        !self.options.allows_http && self.is_plain_http() && !is_allowed_in_process()
    }

    /// Makes the check that precedes each request.
    ///
    /// # Errors
    /// [`PLAIN_HTTP_CODE`] if this client has a secret that it may not send.
    pub fn check_plain_http(&self) -> Result {
        let secret = match (&self.credentials.token, &self.credentials.login) {
            (Some(_), _) => "a token",
            (None, Some(_)) => "a password",
            (None, None) => return Ok(()),
        };
        if self.credentials.is_stored || !self.refuses_secrets() {
            return Ok(());
        }
        let message = format!("refusing to send {secret} unencrypted to {}", self.label());
        Err(Error::failed(PLAIN_HTTP_CODE, message).help(
            "use https://, which a node serves with `tls_certificate` and `tls_key` under [http]; if you trust the network, pass --allow-http or set TINTYPE_ALLOW_HTTP=1",
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_refused(client: &Client) -> bool {
        client.check_plain_http().is_err()
    }

    #[test]
    fn secrets_need_tls_or_loopback() {
        for (url, is_safe) in [
            ("LocalHost:1", true),
            ("http://127.8.0.1:1", true),
            ("http://[::1]:1", true),
            ("http://[::ffff:127.0.0.1]:1", true),
            ("http://0.0.0.0:1", true),
            ("https://a.test", true),
            ("a.test:1", false),
            ("HTTP://192.0.2.1", false),
            ("http://[2001:db8::1]:1", false),
            ("http://a.localhost", false),
            ("http://127.0.0.1.a.test", false),
            ("http://localhost:1@a.test", false),
        ] {
            let client = Client::new("n", url).with_token(Some("t".into()));
            assert_eq!(is_refused(&client), !is_safe, "{url}");
            assert!(!is_refused(&client.allow_http(true)), "{url}");
        }
        assert!(is_refused(&Client::new("n", "http://me:secret@a.test")));
        assert!(!is_refused(&Client::new("n", "http://a.test")));
    }

    #[test]
    fn only_the_stored_secrets_of_a_remote_are_exempt() {
        let url = "http://stored.test";
        let with = |url: &str, token: &str| Client::new("n", url).with_token(Some(token.into()));
        let stored = with(url, "old").credentials().clone().stored();
        stored.set_for_process(url);
        assert!(!is_refused(&Client::new("n", url)));
        assert!(!is_refused(&with(url, "old")));
        assert!(is_refused(&with(url, "new")));
        assert!(is_refused(&with("http://me:secret@stored.test", "old")));
    }
}
