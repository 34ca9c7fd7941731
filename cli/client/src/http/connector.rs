//! Opens the connections of a client: directly or through a proxy, with or without TLS.

use super::{
    ca_file::CaFile, paced::PacedTransport, proxy_variables::proxy_for, tls::TlsConnector,
};
use crate::{Result, not_connected::NotConnected, resolver::AddressResolver};
use std::time::Duration;
use ureq::{
    Agent,
    http::Uri,
    unversioned::transport::{
        ConnectProxyConnector, ConnectionDetails, Connector, TcpConnector, Transport,
    },
};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// A handshake or a proxy takes some more round trips.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);
/// Connections that several threads leave open for their next requests.
const IDLE_CONNECTIONS_MAX: usize = 16;

#[derive(Clone, Debug, Default)]
pub(super) struct ConnectOptions {
    /// `None` stands for that of the process.
    pub ca_file: Option<CaFile>,
    pub ignores_proxies: bool,
    pub allows_http: bool,
}

impl ConnectOptions {
    /// An agent for the server of this URL. It follows no redirect.
    ///
    /// # Errors
    /// If the environment names a proxy that cannot be used.
    pub fn agent(&self, url: &str) -> Result<Agent> {
        // The first request reports a malformed URL.
        let proxy = match url.parse::<Uri>() {
            Ok(url) if !self.ignores_proxies => proxy_for(&url, |name| std::env::var(name).ok())?,
            _ => None,
        };
        let timeout = match proxy.is_some() || url.starts_with("https:") {
            true => HANDSHAKE_TIMEOUT,
            false => CONNECT_TIMEOUT,
        };
        let config = Agent::config_builder()
            .http_status_as_error(false)
            .max_redirects(0)
            .proxy(proxy)
            .max_idle_connections_per_host(IDLE_CONNECTIONS_MAX)
            .timeout_connect(Some(timeout))
            .build();
        let connector = NodeConnector(TlsConnector::new(self.ca_file.clone()));
        let resolver = AddressResolver::default();
        Ok(Agent::with_parts(config, connector, resolver))
    }
}

type Opened = std::result::Result<Box<dyn Transport>, ureq::Error>;

#[derive(Debug)]
struct NodeConnector(TlsConnector);

impl NodeConnector {
    fn open(&self, details: &ConnectionDetails) -> Opened {
        match details.config.proxy() {
            // It asks for a tunnel to an `https://` server, and forwards other requests.
            Some(_) => self.open_with(&ConnectProxyConnector::default(), details),
            None => self.open_with(&TcpConnector::default(), details),
        }
    }

    fn open_with(&self, plain: &impl Connector, details: &ConnectionDetails) -> Opened {
        let opened = plain.connect(details, None)?;
        let opened = opened.ok_or(ureq::Error::ConnectionFailed)?;
        self.0.secure(details, Box::new(opened))
    }
}

impl Connector for NodeConnector {
    type Out = Box<dyn Transport>;

    fn connect(
        &self,
        details: &ConnectionDetails,
        _: Option<()>,
    ) -> std::result::Result<Option<Self::Out>, ureq::Error> {
        let opened = self.open(details).map_err(NotConnected::mark)?;
        Ok(Some(Box::new(PacedTransport::new(opened))))
    }
}
