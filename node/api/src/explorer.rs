//! The explorer: a web page that every node serves at `/`.
//!
//! # Trust
//! Anybody can store text on the chain that looks like a page. The page shows it as text only, and its content security policy allows no
//! script but its own. It may send requests only to its node, to the node's remotes and, in a testnet, to other programs on this machine,
//! because the other nodes run there.

use super::{
    Api,
    compression::{accepts_gzip, gzip},
    error::ApiError,
};
use axum::{
    body::Bytes,
    extract::State,
    http::{HeaderMap, HeaderValue, Uri, header},
    response::{IntoResponse, Response},
};
use flate2::Compression;
use ledger::units::TimestampMs;
use std::{
    sync::OnceLock,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

/// The content of the explorer's files, by their paths on the web.
pub type ExplorerFiles = &'static [(&'static str, &'static [u8])];

const PAGE: &str = "/explorer/index.html";
/// What the page says until its scripts know more.
const CONNECTING: &str = "Connecting to the network…";
/// The SHA-256 hash of the script in the page, which adds the last slash to a proxy's path prefix.
const INLINE_SCRIPT: &str = "sha256-JF8BtRXqEQE3RWTP/8YVm/G0vx8yoPkQ1MzUArndXMY=";

/// See [`is_recent`].
const RECENT: Duration = Duration::from_secs(3);

pub(super) struct Explorer {
    files: ExplorerFiles,
    /// In the order of `files`. Compressed at the first request.
    compressed: OnceLock<Vec<Bytes>>,
}

impl Explorer {
    pub(super) const fn new(files: ExplorerFiles) -> Self {
        Self {
            files,
            compressed: OnceLock::new(),
        }
    }

    fn compressed(&self) -> &[Bytes] {
        let compress = |(_, content): &(&str, &[u8])| gzip(content, Compression::best());
        self.compressed
            .get_or_init(|| self.files.iter().map(compress).collect())
    }
}

/// Answers `/` with the page, and paths under `/explorer/` and `/client/` with its files.
pub(super) async fn file(
    State(api): State<Api>,
    uri: Uri,
    headers: HeaderMap,
) -> Result<Response, ApiError> {
    let path = if uri.path() == "/" { PAGE } else { uri.path() };
    let mut files = api.explorer.files.iter().zip(api.explorer.compressed());
    let Some((&(_, content), compressed)) = files.find(|((name, _), _)| *name == path) else {
        let message = format!("there is no file {}", super::extract::shortened(path));
        return Err(ApiError::not_found(message, "open the page `/`"));
    };
    // The page itself is not always the same, and too small to compress.
    let is_compressed = accepts_gzip(&headers) && path != PAGE;
    let mut response = match path {
        PAGE if uri.path() == PAGE => {
            // Its links are relative to `/`.
            let page = page_with_news(&api, content).await;
            page.replace("=\"explorer/", "=\"").into_response()
        }
        PAGE => page_with_news(&api, content).await.into_response(),
        _ if is_compressed => compressed.clone().into_response(),
        _ => content.into_response(),
    };
    let headers = response.headers_mut();
    if is_compressed {
        headers.insert(header::CONTENT_ENCODING, HeaderValue::from_static("gzip"));
    }
    headers.insert(
        header::CONTENT_TYPE,
        HeaderValue::from_static(content_type(path)),
    );
    // A restarted node may have a newer page.
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-cache"));
    headers.append(header::VARY, HeaderValue::from_static("accept-encoding"));
    // Workers have a policy of their own, so every file has it.
    // Origins are plain ASCII. Otherwise the page may do nothing.
    let policy = HeaderValue::try_from(content_policy(&api))
        .unwrap_or(HeaderValue::from_static("default-src 'none'"));
    headers.insert(header::CONTENT_SECURITY_POLICY, policy);
    let no_referrer = HeaderValue::from_static("no-referrer");
    headers.insert(header::REFERRER_POLICY, no_referrer);
    Ok(response)
}

/// The page, with a sentence about the chain. People see it before the scripts are loaded.
async fn page_with_news(api: &Api, page: &[u8]) -> String {
    let page = String::from_utf8_lossy(page);
    let status = api.read(|node| Ok(node.status())).await;
    let news = match status {
        // A browser sends no token for the page.
        _ if api.is_closed() => CONNECTING,
        Ok(status) if status.stands_still_seconds.is_some() => "The chain is stalled.",
        Ok(status) if status.ready && is_recent(status.block_time) => "The chain is running.",
        _ => CONNECTING,
    };
    page.replace(CONNECTING, news)
}

/// Whether a block is so new that the chain has not stopped since. An idle chain makes one each second.
fn is_recent(block_time: Option<TimestampMs>) -> bool {
    let now = SystemTime::now().duration_since(UNIX_EPOCH);
    let now = now.unwrap_or_default().as_millis();
    block_time.is_some_and(|time| u128::from(time.0) + RECENT.as_millis() > now)
}

fn content_type(path: &str) -> &'static str {
    match path.rsplit_once('.') {
        Some((_, "html")) => "text/html; charset=utf-8",
        Some((_, "css")) => "text/css; charset=utf-8",
        Some((_, "svg")) => "image/svg+xml",
        _ => "text/javascript; charset=utf-8",
    }
}

/// What the page may load, and whom it may ask. The policy of a testnet allows all ports, because nodes can get other ones while the page is
/// open.
fn content_policy(api: &Api) -> String {
    let listed = &api.config.testnet;
    let mut sources = vec!["'self'".to_owned()];
    sources.extend(listed.is_testnet().then(|| "http://127.0.0.1:*".to_owned()));
    // Anybody can load the page, and so read its policy.
    let hides_hosts = api.config.hides_remotes || api.is_closed();
    let remotes = listed.remote_origins();
    sources.extend(remotes.iter().map(|origin| source(origin, hides_hosts)));
    sources.sort();
    sources.dedup();
    let sources = sources.join(" ");
    format!(
        "default-src 'none'; script-src 'self' '{INLINE_SCRIPT}'; worker-src 'self'; \
         style-src 'self'; img-src 'self' data:; connect-src {sources}; frame-ancestors 'none'; \
         base-uri 'none'; form-action 'none'"
    )
}

/// An origin as a policy can name it. Its grammar has no IPv6 addresses and no underscores, so for
/// such hosts, and for hidden ones, it names only the scheme and the port.
fn source(origin: &str, hides_host: bool) -> String {
    match origin.split_once("://") {
        Some((scheme, host)) if hides_host || host.contains(['[', '_']) => {
            let port = host.rsplit_once(':').filter(|_| !host.ends_with(']'));
            let port = port.map(|(_, port)| format!(":{port}")).unwrap_or_default();
            format!("{scheme}://*{port}")
        }
        _ => origin.to_owned(),
    }
}
