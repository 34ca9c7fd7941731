//! A client for a node's HTTP API. Responses are limited in size, every request has a timeout, and errors name the node and the path.

mod ca_file;
mod connector;
mod credentials;
mod events;
mod failures;
mod head;
mod newest_block;
mod own_writes;
mod paced;
mod plain_http;
mod proxy_variables;
mod redirect;
mod response;
mod seen_block;
#[cfg(test)]
mod tests;
mod tls;
mod watched_stream;

pub use ca_file::{BAD_CERTIFICATE_CODE, CaFile};
pub use credentials::Credentials;
pub(crate) use head::CURRENT_AGE_MAX;
pub use head::{NodeHead, Readiness};
pub use newest_block::DEFAULT_MAX_AGE;
pub use own_writes::CATCH_UP_TIMEOUT;
pub use plain_http::{PLAIN_HTTP_CODE, allow_http_in_process};
pub use seen_block::{SeenBlock, WENT_BACK_CODE};

use crate::{Error, ErrorKind, Result, node_address::base_url, paths};
use api_types::ErrorDocument;
use connector::ConnectOptions;
use ledger::units::Height;
use redirect::{REDIRECTS_MAX, Redirect};
use serde::{Serialize, de::DeserializeOwned};
use std::{
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};
use ureq::{
    Agent, Body, RequestBuilder, SendBody,
    http::{Response, header::ACCEPT_ENCODING},
};
use watched_stream::PROBE_INTERVAL;

/// How long a node may be silent by default.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// What a request gets at or near the deadline, so that a very short timeout still sends.
const REQUEST_TIMEOUT_MIN: Duration = Duration::from_millis(500);
/// The largest response is a block with many transactions. ureq applies this limit both before and
/// after it decompresses a body.
const RESPONSE_BYTES_MAX: u64 = 64 << 20;

/// The result of a lookup.
#[derive(Debug)]
pub enum Lookup<T> {
    Found(T),
    /// The node's error, and its proof that there is no such entry, if it sent one.
    NotFound(Box<Error>, Option<Box<api_types::StateProof>>),
}

/// Why a `POST` has no result.
pub(crate) enum PostFailure {
    /// There was no connection, so nothing has left.
    NotSent(Error),
    /// A node has said that it does not take the request.
    Refused(Error),
    /// The request may have had its effect.
    Unclear(Error),
}

/// A client for one node. Its methods are plain HTTP requests: read the ledger through a
/// [`ProofChecker`](crate::ProofChecker), which verifies that an answer is true and current.
///
/// It reads its own writes: once a [`Sender`](crate::Sender) has had a transaction committed
/// through this client or a clone, reads without an explicit height never answer from an older
/// state. They wait up to [`CATCH_UP_TIMEOUT`], and then fail with the code `behind`.
///
/// A request without an explicit timeout or deadline may take as long as it needs. It fails if the
/// node is silent for 10 s, or slower than 8 kB/s.
///
/// For `https://` it trusts the authorities of the system and a [`CaFile`]. It obeys `HTTPS_PROXY`,
/// `HTTP_PROXY`, `ALL_PROXY` and `NO_PROXY`, except for loopback addresses. Reads follow a redirect
/// only if it stays on the host and keeps TLS; other requests follow none. It sends no token and no
/// password over `http://` to another host, unless you call [`Client::allow_http`].
#[derive(Clone, Debug)]
pub struct Client {
    name: String,
    url: String,
    credentials: Box<Credentials>,
    options: ConnectOptions,
    /// An error in the proxy variables is reported by each request.
    agent: Result<Agent>,
    is_learned: bool,
    deadline: Option<Instant>,
    min_height: Option<Height>,
    /// The highest block with a transaction that was sent through this client or a clone.
    written: Arc<Mutex<Option<SeenBlock>>>,
    pub(crate) currency: Box<newest_block::Currency>,
    last_probe: Arc<Mutex<Option<head::LastProbe>>>,
}

impl Client {
    /// `url` may lack the scheme, as in `localhost:26001`, or be the address of the explorer. It may
    /// have the password of a proxy, as in `https://USER:PASSWORD@HOST`.
    pub fn new(name: impl Into<String>, url: &str) -> Self {
        Self::with_options(name.into(), base_url(url), ConnectOptions::default())
    }

    fn with_options(mut name: String, mut url: String, options: ConnectOptions) -> Self {
        let credentials = Box::new(Credentials::take_from(&mut url));
        if name.contains('@') && credentials.login.is_some() {
            name.clone_from(&url);
        }
        Self {
            agent: options.agent(&url),
            name,
            url,
            credentials,
            options,
            is_learned: false,
            deadline: None,
            min_height: None,
            written: Arc::default(),
            currency: Box::default(),
            last_probe: Arc::default(),
        }
    }

    /// A client for another node, which trusts the same certificates.
    pub(crate) fn for_url(&self, url: &str) -> Self {
        let options = ConnectOptions {
            ca_file: self.options.ca_file.clone(),
            ..ConnectOptions::default()
        };
        Self::with_options(url.to_owned(), base_url(url), options)
    }

    /// Trusts these certificates in place of [those of the process](CaFile::of_process).
    #[must_use]
    pub fn with_ca_file(mut self, ca_file: CaFile) -> Self {
        self.options.ca_file = Some(ca_file);
        self.agent = self.options.agent(&self.url);
        self
    }

    /// Ignores the proxy variables, as for a node on this machine that listens on a network.
    #[must_use]
    pub fn without_proxy(mut self) -> Self {
        self.options.ignores_proxies = true;
        self.agent = self.options.agent(&self.url);
        self
    }

    /// Ends all requests, and all calls of a [`Sender`](crate::Sender) made from this client, at
    /// this time or at most half a second later. Event streams go on.
    #[must_use]
    pub fn with_deadline(self, deadline: Option<Instant>) -> Self {
        Self { deadline, ..self }
    }

    /// What [`Client::with_deadline`] has set.
    pub const fn deadline(&self) -> Option<Instant> {
        self.deadline
    }

    /// A clone whose deadline is at most `limit` away.
    #[must_use]
    pub fn within(&self, limit: Duration) -> Self {
        let ends = [self.deadline, Instant::now().checked_add(limit)];
        self.clone().with_deadline(ends.into_iter().flatten().min())
    }

    fn is_late(&self, time: Instant) -> bool {
        self.deadline.is_some_and(|deadline| time >= deadline)
    }

    /// `limit`, or less if the deadline is near.
    pub(crate) fn timeout(&self, limit: Duration) -> Duration {
        self.time_left().map_or(limit, |left| left.min(limit))
    }

    fn time_left(&self) -> Option<Duration> {
        let left = self.deadline?.saturating_duration_since(Instant::now());
        Some(left.max(REQUEST_TIMEOUT_MIN))
    }

    /// Ends a request at the deadline, or when it is silent for `patience` or too slow.
    fn paced<B>(
        &self,
        agent: &Agent,
        request: RequestBuilder<B>,
        patience: Duration,
    ) -> RequestBuilder<B> {
        // A busy link loses packets, so a patient request also tries longer to connect.
        let to_connect = agent.config().timeouts().connect.unwrap_or_default();
        request
            .config()
            .timeout_global(self.time_left())
            .timeout_resolve(Some(patience))
            .timeout_connect(Some(to_connect.clamp(patience / 5, patience)))
            .timeout_per_write(Some(patience))
            .build()
    }

    /// The node's name, or its URL if it has no name here.
    pub fn name(&self) -> &str {
        &self.name
    }

    pub fn url(&self) -> &str {
        &self.url
    }

    /// Returns the node's word, whatever a field `verified` in it says.
    ///
    /// # Errors
    /// [`ErrorKind::Unreachable`], or the error that the node returned.
    pub fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T> {
        let (status, body) = self.fetch_recent(path, REQUEST_TIMEOUT)?;
        self.decode(path, status, &body)
    }

    /// Like [`Client::get`], but "not found" is a result and no error.
    pub fn lookup<T: DeserializeOwned>(&self, path: &str) -> Result<Lookup<T>> {
        let (status, body) = self.fetch_recent(path, REQUEST_TIMEOUT)?;
        match self.decode(path, status, &body) {
            Ok(answer) => Ok(Lookup::Found(answer)),
            Err(error) if error.code == "not_found" => {
                let document = serde_json::from_slice(&body).ok();
                let absence = document.and_then(|d: ErrorDocument| d.absence);
                Ok(Lookup::NotFound(Box::new(error), absence))
            }
            Err(error) => Err(error),
        }
    }

    /// Like [`Client::get`], with a timeout for the whole request.
    pub fn get_within<T: DeserializeOwned>(&self, path: &str, limit: Duration) -> Result<T> {
        let (status, body) = self.within(limit).fetch_recent(path, limit)?;
        self.decode(path, status, &body)
    }

    /// Like [`Client::get`], but also from a node that is behind.
    pub(crate) fn get_any_state<T: DeserializeOwned>(&self, path: &str) -> Result<T> {
        let (status, body) = self.download(path, REQUEST_TIMEOUT)?;
        self.decode(path, status, &body)
    }

    /// Returns the HTTP status and the body of the response, whatever they and their height are.
    ///
    /// # Errors
    /// [`ErrorKind::Unreachable`].
    pub fn fetch(&self, path: &str, limit: Duration) -> Result<(u16, Vec<u8>)> {
        self.within(limit).download(path, limit)
    }

    /// Like [`Client::fetch`], for a large answer. It may take as long as it needs, unless the node
    /// is silent for `patience`, or slower than 8 kB/s.
    pub fn download(&self, path: &str, patience: Duration) -> Result<(u16, Vec<u8>)> {
        let whole = match response::read_whole(self.open(path, Some(patience))?) {
            // Like a request that got no response at all, a read is repeated once.
            Err(error) if failures::is_closed(&error) => {
                response::read_whole(self.open(path, Some(patience))?)
            }
            whole => whole,
        };
        whole.map_err(|error| failures::broke_off(&self.label(), path, &error))
    }

    /// Sends a `GET`, and follows redirects. An answer without `patience` may last for ever, as long
    /// as it does not fall silent.
    fn open(&self, path: &str, patience: Option<Duration>) -> Result<Response<Body>> {
        self.check_plain_http()?;
        let (mut agent, mut url) = (self.agent.clone()?, format!("{}{path}", self.url));
        let (mut redirects, mut is_repeated) = (0, false);
        loop {
            let request = match url.starts_with(&format!("{}/", self.url)) {
                true => self.credentials.add_to(agent.get(&url)),
                false => agent.get(&url),
            };
            let request = match patience {
                Some(patience) => self.paced(&agent, request, patience),
                // A proxy that compresses a stream holds its events back.
                None => request
                    .header(ACCEPT_ENCODING, "identity")
                    .config()
                    .timeout_per_read(Some(PROBE_INTERVAL))
                    .build(),
            };
            let response = request.call();
            // A node that starts over closes its idle connections, and a request may cross that.
            if !is_repeated && response.as_ref().is_err_and(failures::is_closed) {
                is_repeated = true;
                continue;
            }
            let response = response.map_err(|error| self.unanswered(&agent, &error))?;
            let Some(redirect) = Redirect::of(&url, &response) else {
                return Ok(response);
            };
            redirects += 1;
            if !redirect.may_be_followed() || self.is_learned || redirects > REDIRECTS_MAX {
                return Err(failures::redirected(&self.label(), &redirect));
            }
            url = redirect.target();
            agent = self.options.agent(&url)?;
        }
    }

    pub fn post<B: Serialize, T: DeserializeOwned>(
        &self,
        path: &str,
        body: &B,
        limit: Duration,
    ) -> Result<T> {
        self.within(limit).upload(path, body, limit)
    }

    /// Like [`Client::post`], with the timeouts of [`Client::download`].
    pub(crate) fn upload<B: Serialize, T: DeserializeOwned>(
        &self,
        path: &str,
        body: &B,
        patience: Duration,
    ) -> Result<T> {
        self.try_post(path, body, patience)
            .map_err(|failure| match failure {
                PostFailure::NotSent(e) | PostFailure::Refused(e) | PostFailure::Unclear(e) => e,
            })
    }

    /// Like [`Client::upload`], but says whether a failed request may have had an effect.
    pub(crate) fn try_post<B: Serialize, T: DeserializeOwned>(
        &self,
        path: &str,
        body: &B,
        limit: Duration,
    ) -> std::result::Result<T, PostFailure> {
        let (status, body) = self.send_body(path, SendBody::from_json(body), limit)?;
        self.decode(path, status, &body).map_err(|error| {
            match (400..500).contains(&status) && error.kind == ErrorKind::Refused {
                true => PostFailure::Refused(error),
                false => PostFailure::Unclear(error),
            }
        })
    }

    fn send_body(
        &self,
        path: &str,
        body: std::result::Result<SendBody<'_>, ureq::Error>,
        limit: Duration,
    ) -> std::result::Result<(u16, Vec<u8>), PostFailure> {
        self.check_plain_http().map_err(PostFailure::NotSent)?;
        let agent = self.agent.clone().map_err(PostFailure::NotSent)?;
        let url = format!("{}{path}", self.url);
        let request = self.credentials.add_to(agent.post(&url));
        let request = self.paced(&agent, request, limit);
        let response = body.and_then(|body| request.send(body)).map_err(|error| {
            match failures::is_before_connection(&error) {
                true => PostFailure::NotSent(self.unanswered(&agent, &error)),
                false => PostFailure::Unclear(self.unanswered(&agent, &error)),
            }
        })?;
        // After a redirect, a refused connection would look as if nothing had been sent.
        if let Some(redirect) = Redirect::of(&url, &response) {
            let error = failures::redirected(&self.label(), &redirect);
            return Err(match redirect.asks_for_tls() {
                true => PostFailure::NotSent(error),
                false => PostFailure::Unclear(error),
            });
        }
        self.read_response(path, response)
            .map_err(PostFailure::Unclear)
    }

    pub fn status(&self, limit: Duration) -> Result<api_types::Status> {
        self.get_within(paths::STATUS, limit)
    }

    /// How well the node can answer questions about the chain. `None` if it does not respond.
    pub fn readiness(&self, limit: Duration) -> Option<Readiness> {
        Some(Readiness::of(&self.status(limit).ok()?))
    }

    fn unanswered(&self, agent: &Agent, error: &ureq::Error) -> Error {
        failures::unanswered(&self.label(), agent.config().proxy(), error)
    }

    pub(crate) fn label(&self) -> String {
        if base_url(&self.name) == self.url {
            self.url.clone()
        } else {
            format!("{} ({})", self.name, self.url)
        }
    }
}
