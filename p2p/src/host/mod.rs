//! The IP addresses of the local host, and which of them other hosts are likely to reach.
//!
//! A host cannot know how others reach it. But the bridge of a container engine is useless to them,
//! and the interface of the default route is the best guess.

use crate::peer::ip;
use libp2p::{Multiaddr, multiaddr::Protocol};
use std::{fmt, io, net::IpAddr};

/// How the engines for containers and virtual machines name their interfaces.
const GUEST_PREFIXES: [&str; 9] = [
    "cni", "docker", "flannel", "incusbr", "lxcbr", "lxdbr", "podman", "vboxnet", "virbr",
];
/// Docker names a network's bridge `br-` and this many hexadecimal digits.
const DOCKER_ID_DIGITS: usize = 12;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IpVersion {
    V4,
    V6,
}

impl IpVersion {
    /// `None` for a name that may resolve to either version.
    pub fn of(address: &Multiaddr) -> Option<Self> {
        match address.iter().next()? {
            Protocol::Ip4(_) | Protocol::Dns4(_) => Some(Self::V4),
            Protocol::Ip6(_) | Protocol::Dns6(_) => Some(Self::V6),
            _ => None,
        }
    }

    const fn matches(self, ip: IpAddr) -> bool {
        ip.is_ipv4() == matches!(self, Self::V4)
    }
}

impl fmt::Display for IpVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::V4 => "IPv4",
            Self::V6 => "IPv6",
        })
    }
}

/// Who can reach an address, the widest circle first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum ReachedBy {
    OtherHosts,
    Guests,
    ThisHost,
}

#[derive(Clone, Debug)]
struct InterfaceAddress {
    interface: String,
    ip: IpAddr,
    has_default_route: bool,
}

impl InterfaceAddress {
    fn reached_by(&self) -> ReachedBy {
        let is_docker_id =
            |id: &str| id.len() == DOCKER_ID_DIGITS && id.chars().all(|c| c.is_ascii_hexdigit());
        let name = &self.interface;
        let is_for_guests = GUEST_PREFIXES.iter().any(|start| name.starts_with(start))
            || name.strip_prefix("br-").is_some_and(is_docker_id);
        if self.ip.is_loopback() {
            ReachedBy::ThisHost
        } else if is_for_guests && !self.has_default_route {
            ReachedBy::Guests
        } else {
            ReachedBy::OtherHosts
        }
    }

    /// Lower is better. A renamed bridge still has the first address of one of Docker's networks.
    fn rank(&self) -> impl Ord + use<> {
        let is_gateway =
            matches!(self.ip, IpAddr::V4(ip) if matches!(ip.octets(), [172, 17..=31, 0, 1]));
        let is_secondary = !self.has_default_route;
        // Load balancers put the addresses of their services on these interfaces.
        let is_virtual = matches!(self.interface.as_str(), "lo" | "kube-ipvs0");
        (
            is_virtual,
            is_gateway && is_secondary,
            self.ip.is_ipv6(),
            is_secondary,
        )
    }
}

/// The addresses of the local host at one moment. If the system does not list them, the host
/// counts as having both IP versions.
#[derive(Clone, Debug)]
pub struct HostAddresses(Vec<InterfaceAddress>);

impl HostAddresses {
    pub fn read() -> Self {
        // Other systems than Linux have no such file, and so no preferred interface.
        let routes = std::fs::read_to_string("/proc/net/route").unwrap_or_default();
        let defaults = default_interfaces(&routes);
        let mut all = if_addrs::get_if_addrs().unwrap_or_default();
        all.retain(|one| !one.is_link_local());
        let describe = |one: if_addrs::Interface| InterfaceAddress {
            ip: one.ip(),
            has_default_route: defaults.contains(&one.name.as_str()),
            interface: one.name,
        };
        Self(all.into_iter().map(describe).collect())
    }

    pub fn contains(&self, ip: IpAddr) -> bool {
        ip.is_loopback() || self.0.iter().any(|own| own.ip == ip)
    }

    /// Whether a node opens one of `all` its listen addresses. So that one configuration serves all
    /// hosts, it skips `::` where IPv6 is switched off.
    ///
    /// # Errors
    /// If the version is switched off, and the address is a specific one or no other is left.
    pub fn should_listen(&self, address: &Multiaddr, all: &[Multiaddr]) -> io::Result<bool> {
        let switched_off =
            |one: &Multiaddr| IpVersion::of(one).filter(|version| self.is_switched_off(*version));
        let Some(version) = switched_off(address) else {
            return Ok(true);
        };
        let has_other = all.iter().any(|other| switched_off(other).is_none());
        if has_other && ip(address).is_some_and(|ip| ip.is_unspecified()) {
            return Ok(false);
        }
        let cause = format!("{version} is switched off on this host");
        Err(io::Error::new(io::ErrorKind::AddrNotAvailable, cause))
    }

    /// Whether not even the loopback interface has an address of this version.
    fn is_switched_off(&self, version: IpVersion) -> bool {
        !self.0.is_empty() && !self.0.iter().any(|own| version.matches(own.ip))
    }

    /// The IP version with which this host reaches other hosts, if it has exactly one.
    pub fn only_version(&self) -> Option<IpVersion> {
        let has = |version: IpVersion| {
            let mut own = self.0.iter().filter(|own| version.matches(own.ip));
            own.any(|own| own.reached_by() == ReachedBy::OtherHosts)
        };
        match (has(IpVersion::V4), has(IpVersion::V6)) {
            (true, false) => Some(IpVersion::V4),
            (false, true) => Some(IpVersion::V6),
            _ => None,
        }
    }

    /// The listen addresses that are worth announcing, the best first. Bridges for guests, and then
    /// loopback, are the last resort.
    pub fn best_first(&self, listening: Vec<Multiaddr>) -> Vec<Multiaddr> {
        let describe = |address: Multiaddr| Some((self.describe(ip(&address)?), address));
        let mut all: Vec<_> = listening.into_iter().filter_map(describe).collect();
        let widest = all.iter().map(|(own, _)| own.reached_by()).min();
        all.retain(|(own, _)| Some(own.reached_by()) == widest);
        // The system lists an interface's primary address before its aliases.
        all.sort_by_cached_key(|(own, _)| {
            let position = self.0.iter().position(|listed| listed.ip == own.ip);
            (own.rank(), position)
        });
        all.into_iter().map(|(_, address)| address).collect()
    }

    fn describe(&self, ip: IpAddr) -> InterfaceAddress {
        let listed = self.0.iter().find(|own| own.ip == ip);
        listed.cloned().unwrap_or(InterfaceAddress {
            interface: String::new(),
            ip,
            has_default_route: false,
        })
    }
}

/// The interfaces with a route to 0.0.0.0, in the text of `/proc/net/route`.
fn default_interfaces(routes: &str) -> Vec<&str> {
    let rows = routes.lines().filter_map(|line| line.split_once('\t'));
    let defaults = rows.filter(|(_, destination)| destination.starts_with("00000000"));
    defaults.map(|(interface, _)| interface).collect()
}

#[cfg(test)]
mod tests;
