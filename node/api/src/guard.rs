//! Checks and limits that apply before every handler: allowed hosts, concurrent requests, time and memory.
//!
//! The host check stops DNS rebinding. A page of `evil.example` whose name is changed to point to 127.0.0.1 could read the API, because the
//! browser sees one origin. Its requests carry `Host: evil.example`, so they are rejected. A page of another origin that posts blindly
//! sends an `Origin` header that differs from the host. IP addresses cannot be rebound, so they are allowed.
//!
//! The operator can open the API to pages of other origins ([`origins`](super::origins)).

use super::{
    Api,
    error::ApiError,
    origins,
    slots::{Client, Slot, SlotPool},
};
use axum::{
    body::Body,
    extract::{Request, State},
    http::{HeaderMap, HeaderValue, StatusCode, header, uri::Authority},
    middleware::Next,
    response::{IntoResponse, Response},
};
use futures_util::TryStreamExt;
use rustix::process::{Resource, getrlimit};
use std::{
    collections::HashMap,
    net::IpAddr,
    pin::pin,
    sync::{Arc, Mutex, PoisonError, Weak},
    time::Duration,
};
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore, watch},
    time::{Instant, timeout_at},
};

/// Most requests answered at once, without waiting clients and event streams. Further requests queue.
pub(super) const REQUESTS_MAX: usize = 256;
/// Most requests of one client answered at once. The rest is left for other clients.
pub(super) const CLIENT_REQUESTS_MAX: usize = REQUESTS_MAX / 4;
/// Most requests for `/health`, `/ready` and `/metrics` at once. They have a limit of their own, so that monitoring works under load.
const PROBES_MAX: usize = 16;
/// Most clients waiting for a transaction at once. When there are more, one of them is answered early.
pub(super) const WAITS_MAX: u64 = 512;
/// Most event streams at once. When there are more, one of them is closed.
pub(super) const STREAMS_MAX: u64 = if cfg!(test) { STREAMS_MIN } else { 2048 };
/// So many are allowed, however few files the process may open.
const STREAMS_MIN: u64 = 64;
/// Streams get a third of the files that the process may open beyond these.
const FILES_WITHOUT_STREAMS: u64 = 1024;
/// Memory for the large events that their clients have not read yet, in bytes.
pub(super) const UNSENT_EVENTS_BYTES_MAX: u64 = if cfg!(test) { 256 << 10 } else { 256 << 20 };
/// Most blocks that are read, and events that are made, at once for event streams.
const REPLAYS_MAX: usize = 4;
/// Most streams that look up the newest block at once. A burst would otherwise start a thread for each.
const OPENINGS_MAX: usize = 4;
/// Most queries and dry runs that run programs at once. They cost their clients nothing.
const PROGRAMS_MAX: usize = 1;
/// Most answers that are compressed at once. Further ones are sent as they are.
const COMPRESSIONS_MAX: usize = 4;
/// Most snapshots taken at once on request.
const SNAPSHOTS_MAX: usize = 1;
/// Memory for all large bodies together, in bytes. A body counts from its head until its answer.
pub(super) const BODIES_BYTES_MAX: u64 = 64 << 20;
/// Memory for all short bodies together, in bytes. It is separate, so that large bodies cannot block short ones.
const SHORT_BODIES_BYTES_MAX: u64 = 16 << 20;
/// Largest short body, in bytes: some hundred transfers.
const SHORT_BYTES_MAX: u64 = 64 << 10;
/// An unfinished body older than this can be dropped for another body of the same address.
const SLOW_AFTER: Duration = Duration::from_secs(2);
/// The same for a short body, which needs only a few packets.
const SHORT_SLOW_AFTER: Duration = Duration::from_millis(250);
/// Longest time from a request's head to its answer, without waiting clients and event streams.
const REQUEST_TIME_MAX: Duration = Duration::from_secs(30);
/// Each byte of a body adds this to the time of its request. So a body may take as long as it needs
/// at 8 kB/s, which thirty requests reach when they share 2 Mbit/s.
const TIME_PER_BODY_BYTE: Duration = Duration::from_micros(125);

/// How the page that sends a request is related to its target. Scripts cannot set this header.
const FETCH_SITE: header::HeaderName = header::HeaderName::from_static("sec-fetch-site");

pub(super) fn streams_max() -> u64 {
    let files = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
    (files.saturating_sub(FILES_WITHOUT_STREAMS) / 3).clamp(STREAMS_MIN, STREAMS_MAX)
}

/// The limits that all requests share.
pub(super) struct Limits {
    requests: Arc<Semaphore>,
    client_requests: ClientSemaphores,
    probes: Arc<Semaphore>,
    pub waits: Arc<SlotPool>,
    pub streams: Arc<SlotPool>,
    pub unsent_events: Arc<SlotPool>,
    pub snapshots: Arc<Semaphore>,
    pub replays: Arc<Semaphore>,
    openings: Arc<Semaphore>,
    client_openings: ClientSemaphores,
    pub programs: Arc<Semaphore>,
    pub compressions: Arc<Semaphore>,
    bodies: Arc<SlotPool>,
    short_bodies: Arc<SlotPool>,
}

impl Default for Limits {
    fn default() -> Self {
        let semaphore = |permits| Arc::new(Semaphore::new(permits));
        Self {
            requests: semaphore(REQUESTS_MAX),
            client_requests: ClientSemaphores::new(CLIENT_REQUESTS_MAX),
            probes: semaphore(PROBES_MAX),
            waits: SlotPool::new(WAITS_MAX),
            streams: SlotPool::new(streams_max()),
            unsent_events: SlotPool::new(UNSENT_EVENTS_BYTES_MAX),
            snapshots: semaphore(SNAPSHOTS_MAX),
            replays: semaphore(REPLAYS_MAX),
            openings: semaphore(OPENINGS_MAX),
            client_openings: ClientSemaphores::new(OPENINGS_MAX),
            programs: semaphore(PROGRAMS_MAX),
            compressions: semaphore(COMPRESSIONS_MAX),
            bodies: SlotPool::new(BODIES_BYTES_MAX),
            short_bodies: SlotPool::new(SHORT_BODIES_BYTES_MAX),
        }
    }
}

impl Limits {
    /// Waits for memory for a body. `bytes` is its declared size, or the largest allowed one.
    pub(super) async fn reserve_body(&self, client: IpAddr, bytes: u64) -> Slot {
        if bytes <= SHORT_BYTES_MAX {
            let bytes = bytes.max(1);
            return self
                .short_bodies
                .acquire_when_free(client, bytes, SHORT_SLOW_AFTER)
                .await;
        }
        self.bodies
            .acquire_when_free(client, bytes, SLOW_AFTER)
            .await
    }

    /// Waits until the client has few enough requests in progress, and then until the node has.
    pub(super) async fn begin_request(&self, client: IpAddr) -> [Option<OwnedSemaphorePermit>; 2] {
        let semaphore = self.client_requests.of(client);
        let own = semaphore.acquire_owned().await.ok();
        [own, self.requests.clone().acquire_owned().await.ok()]
    }

    /// The same for a new event stream. A client's burst waits in its own queue, so that it does
    /// not delay the streams of others.
    pub(super) async fn begin_opening(&self, client: IpAddr) -> [Option<OwnedSemaphorePermit>; 2] {
        let own = self.client_openings.of(client).acquire_owned().await.ok();
        [own, self.openings.clone().acquire_owned().await.ok()]
    }
}

/// A semaphore for each client. Those that are not in use are removed.
struct ClientSemaphores {
    permits: usize,
    clients: Mutex<HashMap<IpAddr, Weak<Semaphore>>>,
}

impl ClientSemaphores {
    fn new(permits: usize) -> Self {
        let clients = Mutex::default();
        Self { permits, clients }
    }

    fn of(&self, client: IpAddr) -> Arc<Semaphore> {
        let mut clients = self.clients.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(semaphore) = clients.get(&client).and_then(Weak::upgrade) {
            return semaphore;
        }
        clients.retain(|_, semaphore| semaphore.strong_count() > 0);
        let semaphore = Arc::new(Semaphore::new(self.permits));
        clients.insert(client, Arc::downgrade(&semaphore));
        semaphore
    }
}

/// Returns a permit, or the error `busy` if none is free right now.
pub(super) fn try_acquire(
    semaphore: &Arc<Semaphore>,
    what: &str,
) -> Result<OwnedSemaphorePermit, ApiError> {
    let busy = |_| ApiError::busy(format!("this node is already busy with other {what}"));
    semaphore.clone().try_acquire_owned().map_err(busy)
}

/// Rejects requests that were sent under a foreign host name or by a page of a foreign origin.
pub(super) async fn check_host_and_origin(
    State(api): State<Api>,
    mut request: Request,
    next: Next,
) -> Response {
    let mut response = match check_headers(&api, &request) {
        Ok(Page::Own) => next.run(request).await,
        Ok(Page::OtherOrigin) => {
            request.extensions_mut().insert(OtherOrigin);
            origins::answer_allowed(request, next).await
        }
        Err(error) => error.into_response(),
    };
    let headers = response.headers_mut();
    headers.append(header::VARY, HeaderValue::from_static("origin"));
    headers.insert(
        header::X_CONTENT_TYPE_OPTIONS,
        HeaderValue::from_static("nosniff"),
    );
    headers
        .entry(header::CACHE_CONTROL)
        .or_insert(HeaderValue::from_static("no-store"));
    response
}

/// Marks the request of a page of another origin.
#[derive(Clone, Copy)]
pub(super) struct OtherOrigin;

/// Where a request comes from, as far as browsers tell.
enum Page {
    /// A program, or a page of this node.
    Own,
    /// A page of another origin, which the operator allows.
    OtherOrigin,
}

fn check_headers(api: &Api, request: &Request) -> Result<Page, ApiError> {
    let host = only_value(request.headers(), &header::HOST)?
        .ok_or_else(|| ApiError::bad_request("the Host header is missing", "send it"))?;
    let host: Authority = host
        .parse()
        .map_err(|_| ApiError::bad_request("the Host header is invalid", "correct it"))?;
    let foreign = |name: &str| {
        ApiError::forbidden(
            format!("this node does not answer requests for the host {name}"),
            "use its IP address, or add the name to `allowed_hosts` under [http] in its tintype.toml",
        )
    };
    for name in [Some(host.host()), request.uri().host()]
        .into_iter()
        .flatten()
    {
        if !is_own_host(api, name) {
            return Err(foreign(name));
        }
    }
    let Some(origin) = only_value(request.headers(), &header::ORIGIN)? else {
        return Ok(Page::Own);
    };
    let authority = ["http://", "https://"]
        .into_iter()
        .find_map(|scheme| origin.strip_prefix(scheme))
        .and_then(|authority| authority.parse::<Authority>().ok());
    let is_allowed = origins::is_listed(&api.config.allow_origins, origin)
        || api.config.testnet.has_origin(origin);
    // A proxy may have replaced the host. Browsers say whether the page is the node's own, but only
    // over TLS and on loopback, where no name can be rebound. Elsewhere the listed names decide.
    let site = only_value(request.headers(), &FETCH_SITE)?;
    let is_behind_proxy = |page: &Authority| match site {
        Some(site) => site == "same-origin",
        None => !is_allowed && is_listed(api, page.host()),
    };
    let is_own = |page: &Authority| *page == host || is_behind_proxy(page);
    if authority.as_ref().is_some_and(is_own) {
        return Ok(Page::Own);
    }
    if !is_allowed {
        return Err(ApiError::forbidden(
            "pages of other origins cannot use this node",
            "add the origin of the page, such as http://localhost:3000, to `allow_origins` under [http] in the node's tintype.toml; for the explorer of another node, run `tintype remote add` here",
        ));
    }
    Ok(Page::OtherOrigin)
}

/// The value of a header that may occur only once.
fn only_value<'a>(
    headers: &'a HeaderMap,
    name: &header::HeaderName,
) -> Result<Option<&'a str>, ApiError> {
    let wrong = || {
        let message = format!("the header {name} is repeated or not ASCII");
        ApiError::bad_request(message, "send it once, in ASCII")
    };
    let mut values = headers.get_all(name).iter();
    let first = values.next();
    if values.next().is_some() {
        return Err(wrong());
    }
    first
        .map(|value| value.to_str().map_err(|_| wrong()))
        .transpose()
}

fn is_own_host(api: &Api, name: &str) -> bool {
    let literal = name.trim_start_matches('[').trim_end_matches(']');
    if let Ok(ip) = literal.parse::<IpAddr>() {
        return !api.loopback || ip.is_loopback() || is_listed(api, name);
    }
    if name.eq_ignore_ascii_case("localhost") || is_listed(api, name) {
        return true;
    }
    // An operator who opens the API to a network without listing names accepts all names.
    !api.loopback && api.config.allowed_hosts.is_empty()
}

fn is_listed(api: &Api, name: &str) -> bool {
    let (hosts, tls) = (&api.config.allowed_hosts, api.config.tls.as_ref());
    hosts.iter().any(|host| host.eq_ignore_ascii_case(name))
        || tls.is_some_and(|certificate| certificate.is_valid_for(name))
}

/// Limits the number of concurrent requests and the time of each.
pub(super) async fn limit_requests(
    State(api): State<Api>,
    client: Client,
    request: Request,
    next: Next,
) -> Response {
    with_timeout(async {
        let _permits = api.limits.begin_request(client.address).await;
        next.run(request).await
    })
    .await
}

/// The same for health checks and metrics, which have a limit of their own.
pub(super) async fn limit_probes(State(api): State<Api>, request: Request, next: Next) -> Response {
    with_timeout(async {
        let _permit = api.limits.probes.acquire().await;
        next.run(request).await
    })
    .await
}

/// When [`limit_time`] ends a request.
#[derive(Clone)]
pub(super) struct RequestDeadline(watch::Sender<Instant>);

impl RequestDeadline {
    /// Adds the time for which the client has asked to wait.
    pub(super) fn extend(&self, wait: Duration) {
        self.0.send_modify(|deadline| *deadline += wait);
    }
}

/// Limits only the time of a request, which grows while its body arrives. Its handler limits the number.
pub(super) async fn limit_time(mut request: Request, next: Next) -> Response {
    let (extend, deadline) = watch::channel(Instant::now() + REQUEST_TIME_MAX);
    let handle = RequestDeadline(extend.clone());
    request.extensions_mut().insert(handle);
    let request = request.map(|body| {
        Body::from_stream(body.into_data_stream().inspect_ok(move |part| {
            let earned = TIME_PER_BODY_BYTE * u32::try_from(part.len()).unwrap_or(u32::MAX);
            // A fast start must not save up time for a long silence.
            let latest = Instant::now() + REQUEST_TIME_MAX;
            extend.send_modify(|deadline| *deadline = latest.min(*deadline + earned));
        }))
    });
    let mut answer = pin!(next.run(request));
    loop {
        let due = *deadline.borrow();
        match timeout_at(due, &mut answer).await {
            Ok(response) => return response,
            Err(_) if *deadline.borrow() == due => return timed_out(),
            Err(_) => {}
        }
    }
}

async fn with_timeout(answer: impl Future<Output = Response>) -> Response {
    tokio::time::timeout(REQUEST_TIME_MAX, answer)
        .await
        .unwrap_or_else(|_| timed_out())
}

fn timed_out() -> Response {
    let seconds = REQUEST_TIME_MAX.as_secs();
    ApiError::new(
        StatusCode::GATEWAY_TIMEOUT,
        "timeout",
        format!("the request took longer than {seconds} s"),
        "send less at once, or try again when the node is less busy",
    )
    .into_response()
}
