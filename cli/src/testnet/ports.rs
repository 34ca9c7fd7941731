//! Chooses ports for nodes: pairs from 26000 on, with the even port for peers and the odd one for HTTP.

use super::lock::lock_within;
use crate::failure::{Failure, Result};
use std::{
    collections::BTreeSet,
    fs::File,
    io,
    net::{Ipv4Addr, TcpListener, UdpSocket},
    time::{Duration, Instant},
};

pub const FIRST_PORT: u16 = 26_000;
/// Temporary testnets begin here, so that they do not take the ports of a stopped testnet.
const FIRST_RESERVED_PORT: u16 = 31_000;
const RELEASE_TIMEOUT: Duration = Duration::from_millis(300);
const RELEASE_POLL: Duration = Duration::from_millis(10);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ports {
    pub p2p: u16,
    pub http: u16,
}

impl Ports {
    const fn from(p2p: u16) -> Option<Self> {
        match p2p.checked_add(1) {
            Some(http) => Some(Self { p2p, http }),
            None => None,
        }
    }

    /// Whether both ports are free. Checks the HTTP port first. A running node always holds that one, so this check cannot disturb a node
    /// that is about to bind its peer port.
    pub fn are_free(self) -> bool {
        is_free(self.http) && is_free(self.p2p)
    }

    /// See [`Reservation`].
    fn lock(self) -> io::Result<UdpSocket> {
        UdpSocket::bind((Ipv4Addr::LOCALHOST, self.p2p))
    }
}

/// Whether this port of the loopback interface is free.
pub fn is_free(port: u16) -> bool {
    TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok()
}

/// Waits a moment for `count` pairs from `base` on. After `rm -r testnet`, the old nodes hold their
/// ports until they have noticed.
pub fn wait_for_release(count: usize, base: u16) {
    let deadline = Instant::now() + RELEASE_TIMEOUT;
    for pair in (base..u16::MAX)
        .step_by(2)
        .filter_map(Ports::from)
        .take(count)
    {
        while !pair.are_free() && Instant::now() < deadline {
            std::thread::sleep(RELEASE_POLL);
        }
    }
}

/// Holds off other launchers while ports are chosen and bound. Without this, two testnets that start at the same time choose
/// the same ports, and both fail. Returns `None` after `limit`: the other launcher may be stuck, and taken ports are detected later anyway.
pub fn lock_port_selection(limit: Duration) -> Option<File> {
    // A lock on the binary leaves no file behind, and does not depend on TMPDIR.
    let file = File::open(std::env::current_exe().ok()?).ok()?;
    lock_within(&file, limit).ok().map(|()| file)
}

/// Consecutive pairs that no other testnet chooses while this lives, even if their nodes are stopped.
///
/// Nodes use only TCP. So the UDP port with the number of a peer port can serve as the pair's lock,
/// which holds for all users and ends with its process.
#[derive(Debug)]
pub struct Reservation {
    pub base: u16,
    _locks: Vec<UdpSocket>,
}

impl Reservation {
    /// # Errors
    /// `no_free_ports`.
    pub fn of(count: usize) -> Result<Self> {
        let mut locks = Vec::new();
        let mut base = FIRST_RESERVED_PORT;
        for pair in (base..u16::MAX - 1).step_by(2).filter_map(Ports::from) {
            match pair.lock().ok().filter(|_| pair.are_free()) {
                Some(lock) => locks.push(lock),
                None => (base, locks) = (pair.p2p + 2, Vec::new()),
            }
            if locks.len() == count {
                return Ok(Self {
                    base,
                    _locks: locks,
                });
            }
        }
        let message = format!("there are no {count} consecutive free pairs of ports");
        Err(Failure::failed("no_free_ports", message))
    }
}

/// The first `count` free pairs that are not in `reserved`, which has the ports of the testnet's other nodes. New ones come after these.
pub fn choose(count: usize, reserved: &BTreeSet<u16>) -> Result<Vec<Ports>> {
    choose_by(count, reserved, |pair| {
        let is_locked = pair
            .lock()
            .is_err_and(|e| e.kind() == io::ErrorKind::AddrInUse);
        !is_locked && pair.are_free()
    })
}

fn choose_by(
    count: usize,
    reserved: &BTreeSet<u16>,
    is_free: impl Fn(Ports) -> bool,
) -> Result<Vec<Ports>> {
    let first = reserved.first().map_or(FIRST_PORT, |port| port & !1);
    let pairs = (first..u16::MAX).step_by(2).filter_map(Ports::from);
    let unreserved = |p: &Ports| !reserved.contains(&p.p2p) && !reserved.contains(&p.http);
    let chosen: Vec<Ports> = pairs
        .filter(unreserved)
        .filter(|&p| is_free(p))
        .take(count)
        .collect();
    if chosen.len() < count {
        let message = format!(
            "{count} free pairs of ports are needed, but there are only {}",
            chosen.len()
        );
        return Err(Failure::failed("no_free_ports", message));
    }
    Ok(chosen)
}

/// `count` pairs from port `base` on.
///
/// # Errors
/// `port_taken` if one of the ports is in use.
pub fn from_base(count: usize, base: u16) -> Result<Vec<Ports>> {
    let outside = || {
        Failure::usage(format!(
            "there are not enough ports after {base} for {count} nodes"
        ))
    };
    let mut chosen = Vec::with_capacity(count);
    for index in 0..count {
        let offset = u16::try_from(index * 2).map_err(|_| outside())?;
        let pair = base
            .checked_add(offset)
            .and_then(Ports::from)
            .ok_or_else(outside)?;
        for port in [pair.p2p, pair.http] {
            if !is_free(port) {
                let message = format!("port {port} is already in use");
                return Err(Failure::failed("port_taken", message)
                    .help("choose another --base-port, or remove it to use free ports"));
            }
        }
        chosen.push(pair);
    }
    Ok(chosen)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn taken_and_reserved_pairs_are_skipped() {
        let reserved = BTreeSet::from([26_003]);
        let pairs = choose_by(3, &reserved, |p| p.p2p != 26_004).unwrap();
        let first: Vec<u16> = pairs.iter().map(|p| p.p2p).collect();
        assert_eq!(first, [26_006, 26_008, 26_010]);
        assert!(pairs.iter().all(|p| p.http == p.p2p + 1));
        let none = choose_by(1, &reserved, |_| false).unwrap_err();
        assert_eq!(none.code, "no_free_ports");
    }

    #[test]
    fn a_requested_port_that_is_in_use_is_named() {
        let holder = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let port = holder.local_addr().unwrap().port();
        let failure = from_base(1, port).unwrap_err();
        assert_eq!(failure.code, "port_taken");
        assert!(failure.message.contains(&port.to_string()), "{failure}");
    }
}
