//! Explains why nodes cannot connect if they have no IP version in common.

use crate::config::Config;
use p2p::{HostAddresses, IpVersion, Multiaddr};

/// The version of these addresses, if all have the same one.
fn common_version<'a>(addresses: impl Iterator<Item = &'a String>) -> Option<IpVersion> {
    let mut versions = addresses.map(|text| IpVersion::of(&text.parse().ok()?));
    let first = versions.next()??;
    versions.all(|other| other == Some(first)).then_some(first)
}

fn is_loopback(address: &str) -> bool {
    let ip = address.parse::<Multiaddr>().ok().as_ref().and_then(p2p::ip);
    ip.is_some_and(|ip| ip.is_loopback())
}

/// The cause and its fix, if the host, its listen addresses and its peers differ in their versions.
pub fn ip_version_mismatch(config: &Config) -> Option<String> {
    mismatch(config, HostAddresses::read().only_version())
}

fn mismatch(config: &Config, of_host: Option<IpVersion>) -> Option<String> {
    let settings = &config.p2p;
    if settings.peers.iter().any(|peer| is_loopback(peer)) {
        return None;
    }
    let of_peers = common_version(settings.peers.iter());
    if let Some((own, theirs)) = of_host.zip(of_peers)
        && own != theirs
    {
        return Some(format!(
            "all its peers have {theirs} addresses, but this host has only {own}: give the host \
             an {theirs} address, or add a peer with {own} to `p2p.peers` in tintype.toml"
        ));
    }
    let needed = of_host.or(of_peers)?;
    let mut open = settings.listen.iter().filter(|one| !is_loopback(one));
    let listened = common_version(open.clone()).filter(|version| *version != needed)?;
    let (_, port) = open.next()?.split_once("/tcp/")?;
    let wildcard = match needed {
        IpVersion::V4 => "/ip4/0.0.0.0",
        IpVersion::V6 => "/ip6/::",
    };
    Some(format!(
        "it listens only on {listened}, but its network uses {needed}. If its peers run, add \
         \"{wildcard}/tcp/{port}\" to `p2p.listen` in tintype.toml, and restart it"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_certain_mismatch_is_named() {
        let cause = |peers: &str, of_host| {
            let mut config = Config::named("paris");
            config.p2p.listen = vec!["/ip4/0.0.0.0/tcp/7".into()];
            config.p2p.peers = peers.split_whitespace().map(Into::into).collect();
            mismatch(&config, of_host).unwrap_or_default()
        };
        let old_host = Some(IpVersion::V4);
        assert!(cause("/dns6/rome/tcp/1", old_host).contains("has only IPv4"));
        assert!(cause("/ip6/fd00::1/tcp/1", None).contains("/ip6/::/tcp/7"));
        assert!(cause("", Some(IpVersion::V6)).contains("/ip6/::/tcp/7"));
        for peers in ["", "/ip6/::1/tcp/1", "/dns6/rome/tcp/1 /dns/oslo/tcp/1"] {
            assert_eq!(cause(peers, old_host), "");
        }
    }
}
