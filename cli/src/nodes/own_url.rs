//! Recognises a typed URL as that of a node whose folder is here, so that it needs no token.
//!
//! The node's `api-token` may go only to a socket that the node itself has bound. What a URL
//! answers proves nothing, because any server can claim to be that node.

use super::local_nodes;
use client::Client;
use std::{
    net::{IpAddr, Ipv6Addr, SocketAddr, UdpSocket},
    path::Path,
};

/// Gives the client the token of the node of `dir` that listens at its URL, unless it has a token.
pub fn with_folder_token(dir: &Path, client: Client) -> Client {
    if client.credentials().token.is_some() {
        return client;
    }
    let nodes = local_nodes(dir).unwrap_or_default();
    let own = nodes.iter().find_map(|node| {
        let dir = &node.local()?.dir;
        let listens = dir.running()?.http.strip_prefix("http://")?.parse().ok()?;
        let url = url_of_socket(client.url(), listens)?;
        let token = dir.token().filter(|_| !dir.runs_in_other_container())?;
        let own = Client::new(client.name(), &url).with_token(Some(token));
        Some(own.without_proxy().allow_http(true))
    });
    own.unwrap_or(client)
}

/// A URL that can reach only the socket `listens`, if `typed` means that socket.
fn url_of_socket(typed: &str, listens: SocketAddr) -> Option<String> {
    let (scheme, authority) = typed.split_once("://")?;
    let own = listens.ip();
    // These can mean the node, but another process may have the port in the other IP version.
    let is_alias = match authority.strip_suffix(&format!(":{}", listens.port())) {
        Some("localhost") => own.is_loopback() || own.is_unspecified(),
        Some("127.0.0.1") => own == Ipv6Addr::UNSPECIFIED,
        _ => false,
    };
    if is_alias && scheme == "http" {
        return Some(format!("http://{listens}"));
    }
    let asked: SocketAddr = authority.parse().ok()?;
    let is_covered = || own.is_unspecified() && own.is_ipv4() == asked.is_ipv4() && is_here(asked);
    (asked.port() == listens.port() && (asked.ip() == own || is_covered())).then(|| typed.into())
}

/// Asks for the route, which sends nothing. Binding would prove nothing with `ip_nonlocal_bind`.
fn is_here(address: SocketAddr) -> bool {
    let source = || -> std::io::Result<IpAddr> {
        let any = if address.is_ipv4() {
            "0.0.0.0:0"
        } else {
            "[::]:0"
        };
        let socket = UdpSocket::bind(any)?;
        socket.connect(address)?;
        Ok(socket.local_addr()?.ip())
    };
    address.ip().is_loopback() || source().is_ok_and(|source| source == address.ip())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_token_goes_only_to_the_socket_of_the_node() {
        for (listens, typed, url) in [
            ("127.0.0.1:5", "http://127.0.0.1:5", "http://127.0.0.1:5"),
            ("127.0.0.1:5", "http://localhost:5", "http://127.0.0.1:5"),
            ("0.0.0.0:5", "https://127.0.0.2:5", "https://127.0.0.2:5"),
            ("192.0.2.1:5", "http://192.0.2.1:5", "http://192.0.2.1:5"),
            ("[::]:5", "http://127.0.0.1:5", "http://[::]:5"),
            ("192.0.2.1:5", "http://localhost:5", ""),
            ("127.0.0.1:5", "http://127.0.0.1:6", ""),
            ("127.0.0.1:5", "http://127.0.0.2:5", ""),
            ("127.0.0.1:5", "http://127.0.0.1:5/proxy", ""),
            ("0.0.0.0:5", "http://[::1]:5", ""),
            ("0.0.0.0:5", "http://a.test:5", ""),
        ] {
            let found = url_of_socket(typed, listens.parse().unwrap());
            assert_eq!(found.unwrap_or_default(), url, "{listens} {typed}");
        }
    }
}
