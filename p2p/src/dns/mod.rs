//! Resolves the names in configured addresses: `/dns`, `/dns4` and `/dns6` with the resolver of the
//! system, and `/dnsaddr` with TXT records.
//!
//! `/dnsaddr/NAME` stands for the addresses in the TXT records `dnsaddr=ADDRESS` of `_dnsaddr.NAME`.
//! These may be `/dnsaddr` addresses again. A peer id at the end selects the addresses that have it.
//! The operator has chosen the name, so its records are trusted like the configuration.

mod txt;

use crate::peer::split_identity;
use libp2p::{Multiaddr, multiaddr::Protocol};
use std::{collections::VecDeque, io, net::SocketAddr, time::Duration};

/// The timeout for looking up a host.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(5);
const HOST_ADDRESSES_MAX: usize = 8;
/// The maximum number of peers that one `/dnsaddr` stands for. Discovery finds the others.
const LISTED_MAX: usize = 32;
/// The maximum number of names that are looked up for one `/dnsaddr`.
const NAMES_MAX: usize = 16;

/// Replaces the host name in an address. An address without one is returned unchanged.
pub(crate) async fn resolve_host(address: &Multiaddr) -> io::Result<Vec<Multiaddr>> {
    let (name, wanted): (_, fn(&SocketAddr) -> bool) = match address.iter().next() {
        Some(Protocol::Dns(name)) => (name, |_| true),
        Some(Protocol::Dns4(name)) => (name, SocketAddr::is_ipv4),
        Some(Protocol::Dns6(name)) => (name, SocketAddr::is_ipv6),
        _ => return Ok(vec![address.clone()]),
    };
    let lookup = tokio::net::lookup_host((name.as_ref(), 0));
    let found = tokio::time::timeout(LOOKUP_TIMEOUT, lookup).await??;
    let found = found.filter(wanted).take(HOST_ADDRESSES_MAX);
    let with_ip = |host: SocketAddr| address.replace(0, |_| Some(host.ip().into()));
    Ok(found.filter_map(with_ip).collect())
}

pub(crate) fn is_dnsaddr(address: &Multiaddr) -> bool {
    matches!(address.iter().next(), Some(Protocol::Dnsaddr(_)))
}

/// The addresses that a `/dnsaddr` lists. Without `servers`, those of the system are asked.
///
/// # Errors
/// If a lookup gets no answer, since the list would be partial, or if nothing is listed.
pub(crate) async fn resolve_dnsaddr(
    address: &Multiaddr,
    servers: &[SocketAddr],
) -> io::Result<Vec<Multiaddr>> {
    let servers = match servers {
        [] => tokio::task::spawn_blocking(txt::system_servers).await?,
        given => given.to_vec(),
    };
    let (mut waiting, mut seen) = (VecDeque::from([address.clone()]), vec![address.clone()]);
    let mut listed = Vec::new();
    while let Some(next) = waiting.pop_front() {
        let Some(Protocol::Dnsaddr(name)) = next.iter().next() else {
            continue;
        };
        let records = txt::lookup(&format!("_dnsaddr.{name}"), &servers).await?;
        for found in addresses_in(&records, &next) {
            if !is_dnsaddr(&found) {
                if listed.len() < LISTED_MAX && !listed.contains(&found) {
                    listed.push(found);
                }
            } else if seen.len() < NAMES_MAX && !seen.contains(&found) {
                seen.push(found.clone());
                waiting.push_back(found);
            }
        }
    }
    if listed.is_empty() {
        let message = "no TXT record of `_dnsaddr.NAME` has `dnsaddr=` and a matching address";
        return Err(io::Error::new(io::ErrorKind::NotFound, message));
    }
    Ok(listed)
}

/// The addresses in the records that `asked` selects. They are sorted, so that a bound cuts off the
/// same ones in whatever order a server sends them.
fn addresses_in(records: &[String], asked: &Multiaddr) -> Vec<Multiaddr> {
    let wanted = split_identity(asked.clone()).1;
    let select = |record: &String| {
        let found: Multiaddr = record.strip_prefix("dnsaddr=")?.trim().parse().ok()?;
        match wanted {
            Some(peer) if is_dnsaddr(&found) => found.with_p2p(peer).ok(),
            Some(peer) => (split_identity(found.clone()).1 == Some(peer)).then_some(found),
            None => Some(found),
        }
    };
    let mut addresses: Vec<_> = records.iter().filter_map(select).collect();
    addresses.sort();
    addresses
}

#[cfg(test)]
mod tests;
