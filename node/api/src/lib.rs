//! The HTTP API of a running node, over HTTP/1.1.
//!
//! The command line, dashboards, scripts and other clients use it. Peers do not: they speak libp2p. The API knows the node only as a
//! [`Handle`], so it can neither delay consensus nor reach anything that a handle does not offer.
//!
//! The paths are in [`types::paths`], and the JSON documents in [`types`]. `/openapi.json` describes both.
//! Log lines name targets below `node::api`, because operators' filters refer to those.
//!
//! # Trust
//! Every request may be hostile. A web page in a browser on this machine can send requests to a loopback address, and with DNS rebinding it
//! can look like a page of the node itself. So `guard` checks `Host` and `Origin` before anything else. Then `access` checks the
//! token, which an open chain needs only to change the node and to see its peers' addresses. A client need not
//! trust the node either: with `?proof=true` an answer carries its proof and the certified header that the proof leads to.
//!
//! # Bounds
//! Connections, requests in progress, memory for bodies, time, header size, waiting clients and event streams each have a named limit in
//! `guard` or [`serve`]. No limit depends on what a client sends. Long-lived resources are shared between client addresses (`slots`): a new
//! client always gets a slot, and the address that has the most slots loses its oldest one.

mod abandoned;
mod access;
mod blocks;
mod body;
mod codes;
mod compression;
mod dry_run;
mod encoded;
mod error;
mod events;
mod explorer;
mod extract;
mod guard;
pub mod handle;
mod history;
mod inclusion;
mod key_range;
mod lists;
mod movements;
mod node;
mod nonces;
mod origins;
mod outcomes;
mod page_size;
mod past;
mod pending;
mod period;
mod picture_bodies;
mod pictures;
mod programs;
mod proxied;
mod query;
mod records;
mod references;
mod repeats;
mod routes;
mod sent;
mod server;
mod slots;
mod snapshots;
mod states;
mod submit;
pub mod tasks;
#[cfg(test)]
mod tests;
mod tls;
mod transactions;
mod upgrade;
pub use api_types as types;

pub use explorer::ExplorerFiles;
pub use server::serve;
pub use tls::ServerCertificate;

use error::ApiError;
use handle::{Backend, Handle, NodeView};
use ledger::{hash::ChainId, keys::PublicKey};
use node_folder::config::TestnetNodes;
use std::{fmt, sync::Arc};
use tokio::sync::watch;

#[derive(Clone, Default)]
pub struct ApiConfig {
    /// The secret that a request must carry (`Authorization: Bearer ...`) to change the node. If `None`, nobody can change it over HTTP.
    pub token: Option<String>,
    /// The file with the hashes of further tokens. It is read again whenever it changes.
    pub tokens_file: Option<std::path::PathBuf>,
    /// Whether every request about the chain needs a token. A private chain always needs one.
    pub require_token: bool,
    /// Whether key tokens count in spite of `require_token`.
    pub admit_members: bool,
    /// The chain and the node's own key, which a key token must name.
    pub identity: Option<(ChainId, PublicKey)>,
    /// Host names that the node answers to besides `localhost` and IP addresses, without port.
    pub allowed_hosts: Vec<String>,
    /// Origins whose web pages can use the API, such as `http://localhost:3000`, or `*`.
    pub allow_origins: Vec<String>,
    /// The nodes of a testnet, whose pages can use the API, too.
    pub testnet: Arc<TestnetNodes>,
    /// Whether the URLs of the node's remotes need a token, as on a sentry.
    pub hides_remotes: bool,
    /// With a certificate, other hosts must use TLS.
    pub tls: Option<Arc<ServerCertificate>>,
}

impl fmt::Debug for ApiConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ApiConfig")
            .field("token", &self.token.as_ref().map(|_| "..."))
            .field("tokens_file", &self.tokens_file)
            .field("require_token", &self.require_token)
            .field("admit_members", &self.admit_members)
            .field("identity", &self.identity)
            .field("allowed_hosts", &self.allowed_hosts)
            .field("allow_origins", &self.allow_origins)
            .field("testnet", &self.testnet)
            .finish_non_exhaustive()
    }
}

/// The state that all handlers share.
#[derive(Clone)]
struct Api {
    node: Handle,
    config: Arc<ApiConfig>,
    loopback: bool,
    limits: Arc<guard::Limits>,
    streams: Arc<events::SharedByStreams>,
    tokens: Arc<access::Tokens>,
    trees: Arc<inclusion::RecentTrees>,
    explorer: Arc<explorer::Explorer>,
    /// Becomes true when the node stops. Event streams and waiting clients then end.
    closing: watch::Receiver<bool>,
}

impl Api {
    fn new(
        node: Handle,
        config: ApiConfig,
        explorer: ExplorerFiles,
        loopback: bool,
        closing: watch::Receiver<bool>,
    ) -> Self {
        Self {
            node,
            config: Arc::new(config),
            loopback,
            limits: Arc::default(),
            streams: Arc::default(),
            tokens: Arc::default(),
            trees: Arc::default(),
            explorer: Arc::new(explorer::Explorer::new(explorer)),
            closing,
        }
    }

    /// Whether reading and submitting need a token.
    fn is_closed(&self) -> bool {
        self.config.require_token || self.node.is_private()
    }

    /// Makes an answer from one view of the chain. `read` may run again with a newer view.
    async fn read<T: Send + 'static>(
        &self,
        read: impl Fn(&dyn NodeView) -> Result<T, ApiError> + Send + 'static,
    ) -> Result<T, ApiError> {
        self.blocking(move |node| node.read(read)).await
    }

    /// Runs `work` on a blocking thread, because it may wait for the disk.
    async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce(&dyn Backend) -> Result<T, ApiError> + Send + 'static,
    ) -> Result<T, ApiError> {
        let node = self.node.clone();
        tasks::spawn_blocking(move || work(node.as_ref()))
            .await
            .unwrap_or_else(|e| Err(ApiError::internal(format!("the request failed: {e}"))))
    }
}
