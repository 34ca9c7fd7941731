//! Finds the address of a node. Most URLs have an IP address, and then there is nothing to look up.

use crate::not_connected::NotConnected;
use std::net::SocketAddr;
use ureq::{
    Error,
    config::Config,
    http::Uri,
    unversioned::{
        resolver::{DefaultResolver, ResolvedSocketAddrs, Resolver},
        transport::NextTimeout,
    },
};

/// Like the default resolver, but that one starts a thread for each request, also if the URL has an IP address. Without these threads,
/// `tintype bench --accounts 20000 --seconds 1` took 11 s and not 15 or more.
#[derive(Debug, Default)]
pub struct AddressResolver(DefaultResolver);

impl Resolver for AddressResolver {
    fn resolve(
        &self,
        uri: &Uri,
        config: &Config,
        timeout: NextTimeout,
    ) -> Result<ResolvedSocketAddrs, Error> {
        let Some(address) = address_in(uri) else {
            return self
                .0
                .resolve(uri, config, timeout)
                .map_err(NotConnected::mark);
        };
        let mut found = self.empty();
        found.push(address);
        Ok(found)
    }
}

fn address_in(uri: &Uri) -> Option<SocketAddr> {
    let found = DefaultResolver::host_and_port(uri.scheme()?, uri.authority()?)?;
    found.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_names_are_looked_up() {
        let address = |url: &str| address_in(&url.parse().unwrap()).map(|a| a.to_string());
        assert_eq!(
            address("http://127.0.0.1:26001/v1").unwrap(),
            "127.0.0.1:26001"
        );
        assert_eq!(address("http://[::1]:80/").unwrap(), "[::1]:80");
        assert_eq!(address("https://10.0.0.1/x").unwrap(), "10.0.0.1:443");
        assert_eq!(address("http://localhost:26001"), None);
    }
}
