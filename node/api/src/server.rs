//! The HTTP server: accepts connections, with limits that apply before a request is read.

use super::{
    Api, ApiConfig, ExplorerFiles,
    guard::{STREAMS_MAX, streams_max},
    proxied, routes,
    slots::{Client, Connection, SlotPool, limit_address},
    tls,
};
use crate::{handle::Handle, tasks};
use hyper::{
    server::conn::http1,
    service::{Service, service_fn},
};
use hyper_util::{
    rt::{TokioIo, TokioTimer},
    server::graceful::GracefulShutdown,
    service::TowerToHyperService,
};
use rustix::process::{Resource, getrlimit};
use std::{io, pin::pin, sync::Arc, time::Duration};
use tokio::{
    net::TcpListener,
    sync::{Semaphore, watch},
};

/// Most connections at once. When there are more, an idle one is closed. Lower in tests, which may not open many files.
pub(super) const CONNECTIONS_MAX: u64 = if cfg!(test) { 32 } else { 1024 };
/// Connections that were evicted, and are not closed yet.
const CLOSING_MAX: usize = 16;
/// Largest head of a request, in bytes, and size of the buffer it is read into.
const HEAD_BYTES_MAX: usize = 32 << 10;
const HEADERS_MAX: usize = 64;
/// Longest time until a connection has sent a complete head. It includes the pause after the previous request.
const HEAD_TIME_MAX: Duration = Duration::from_secs(75);
/// Longest time until a connection to a node with TLS has sent its first byte and made its handshake.
const HANDSHAKE_TIME_MAX: Duration = Duration::from_secs(30);
/// Longest time that open connections have to finish when the node stops.
const GRACE: Duration = Duration::from_secs(5);
/// Pause after a failed accept. The usual cause is a lack of file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// Requests get a third of the files that the process may open. Streams, peers and stores need the rest.
/// The semaphore counts the sockets, which close a moment after their slots are evicted.
fn connection_limits() -> (Arc<SlotPool>, Arc<Semaphore>) {
    let files = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
    let max = CONNECTIONS_MAX.min(files / 3);
    let streams = streams_max();
    if max < CONNECTIONS_MAX || streams < STREAMS_MAX {
        tracing::warn!(
            target: "node::api::server",
            "this process may open only {files} files, so it keeps at most {max} HTTP connections \
             and {streams} event streams: raise the limit to 8192 with `ulimit -n` or `LimitNOFILE=`"
        );
    }
    let sockets = usize::try_from(max + streams).unwrap_or_default() + CLOSING_MAX;
    (SlotPool::new(max), Arc::new(Semaphore::new(sockets)))
}

fn bounded_http() -> http1::Builder {
    let mut http = http1::Builder::new();
    http.timer(TokioTimer::new())
        .header_read_timeout(HEAD_TIME_MAX)
        .max_buf_size(HEAD_BYTES_MAX)
        .max_headers(HEADERS_MAX);
    http
}

/// Serves the API on `listener` until `shutdown` completes. Requests in progress then have up to five seconds to finish.
///
/// # Errors
/// If the listener's address cannot be read. A failed connection does not stop the server.
pub fn serve(
    handle: Handle,
    listener: TcpListener,
    config: ApiConfig,
    explorer: ExplorerFiles,
    shutdown: tasks::BoxFuture<'_, ()>,
) -> tasks::BoxFuture<'_, io::Result<()>> {
    // Without the box, the server would be compiled in the crate that awaits it.
    Box::pin(accept_until(handle, listener, config, explorer, shutdown))
}

async fn accept_until(
    handle: Handle,
    listener: TcpListener,
    config: ApiConfig,
    explorer: ExplorerFiles,
    shutdown: tasks::BoxFuture<'_, ()>,
) -> io::Result<()> {
    let address = listener.local_addr()?;
    let (close, closing) = watch::channel(false);
    let certificate = config.tls.clone();
    let api = Api::new(
        handle,
        config,
        explorer,
        address.ip().is_loopback(),
        closing.clone(),
    );
    let service = TowerToHyperService::new(routes::router(api));
    let http = bounded_http();
    let graceful = GracefulShutdown::new();
    let (connections, sockets) = connection_limits();
    tracing::info!(target: "node::api::server", %address, "HTTP API is listening");

    let mut shutdown = pin!(shutdown);
    loop {
        let permit = Arc::clone(&sockets).acquire_owned().await;
        let accepted = tokio::select! {
            () = &mut shutdown => break,
            accepted = listener.accept() => accepted,
        };
        let (stream, peer) = match accepted {
            Ok(accepted) => accepted,
            Err(error) => {
                tracing::warn!(target: "node::api::server", %error, "failed to accept an HTTP connection");
                connections.evict_one();
                tokio::time::sleep(ACCEPT_PAUSE).await;
                continue;
            }
        };
        // Answers are small: send them without delay.
        let _ = stream.set_nodelay(true);
        let slot = connections.acquire(limit_address(peer.ip()));
        let requests = slot.requests().clone();
        let (service, control) = (service.clone(), Connection::default());
        let of_requests = control.clone();
        let (http, certificate) = (http.clone(), certificate.clone());
        let (watcher, mut closing) = (graceful.watcher(), closing.clone());
        let connection = async move {
            let handshake = tls::accept(stream, certificate.as_deref());
            let (stream, lacks_tls) = tokio::select! {
                accepted = tokio::time::timeout(HANDSHAKE_TIME_MAX, handshake) => accepted??,
                _ = closing.changed() => return Ok(()),
            };
            let answer = service_fn(move |mut request: hyper::Request<hyper::body::Incoming>| {
                let active = requests.begin();
                let sender = Client {
                    address: limit_address(proxied::client_address(peer.ip(), request.headers())),
                    connection: of_requests.clone(),
                };
                request.extensions_mut().insert(sender);
                if let Some(mark) = lacks_tls {
                    request.extensions_mut().insert(mark);
                }
                proxied::escape_key(request.uri_mut());
                let answer = service.call(request);
                async move {
                    let answer = answer.await;
                    drop(active);
                    answer
                }
            });
            let served = http.serve_connection(TokioIo::new(stream), answer);
            watcher.watch(served).await.map_err(io::Error::other)
        };
        tasks::spawn(async move {
            tokio::select! {
                // An evicted stream whose client reads can still end properly.
                biased;
                ended = connection => if let Err(error) = ended {
                    tracing::debug!(target: "node::api::server", %error, "an HTTP connection ended early");
                },
                () = control.hold(slot) => {}
            }
            drop(permit);
        });
    }
    drop(listener);
    close.send_replace(true);
    let _ = tokio::time::timeout(GRACE, graceful.shutdown()).await;
    Ok(())
}
