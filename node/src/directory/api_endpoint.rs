//! Chooses the URL that a node announces for its API.

use crate::api::ServerCertificate;
use std::{
    net::{IpAddr, SocketAddr},
    sync::Arc,
};

pub(crate) struct ApiEndpoint {
    pub address: SocketAddr,
    pub certificate: Option<Arc<ServerCertificate>>,
}

impl ApiEndpoint {
    /// With TLS, the URL names a host that the certificate lists. `p2p` are the multiaddresses that
    /// the node announces. Readers replace an unspecified address with the one that they see.
    pub(crate) fn url(&self, p2p: &[String]) -> String {
        let address = self.address;
        let Some(certificate) = &self.certificate else {
            return format!("http://{address}");
        };
        let (ip, port) = (address.ip(), address.port());
        let mut hosts = vec![ip];
        if ip.is_unspecified() {
            hosts = Vec::from_iter(p2p.iter().filter_map(|text| p2p::ip(&text.parse().ok()?)));
            hosts.retain(|host| host.is_ipv4() || ip.is_ipv6());
        }
        let is_listed = |host: &IpAddr| certificate.is_valid_for(&host.to_string());
        if let Some(host) = hosts.into_iter().find(is_listed) {
            return format!("https://{}", SocketAddr::new(host, port));
        }
        if ip.is_loopback() {
            return format!("http://{address}");
        }
        match certificate.public_name() {
            Some(name) => format!("https://{name}:{port}"),
            None => format!("https://{address}"),
        }
    }
}
