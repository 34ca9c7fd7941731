//! Free ports for tests. The tests of `node/` and `tests/harness` include this file, too.

use std::{
    net::{Ipv4Addr, TcpListener},
    sync::atomic::{AtomicU16, Ordering},
};

/// Systems give ports above this range to whoever asks for any port, and `tintype testnet` uses ports from 26000 on. So nobody takes one of
/// these between this call and its use.
const FIRST: u16 = 10_000;
const COUNT: u16 = 16_000;

/// Returns ports that are free, and that no other call in this process returns.
pub fn free_ports(count: usize) -> Vec<u16> {
    static CALLS: AtomicU16 = AtomicU16::new(0);
    // Test programs that run at the same time start at different ports.
    let start = std::process::id().wrapping_mul(101) % u32::from(COUNT);
    let start = u16::try_from(start).unwrap_or_default();
    let next = || FIRST + (start + CALLS.fetch_add(1, Ordering::Relaxed) % COUNT) % COUNT;
    let is_free = |port: &u16| TcpListener::bind((Ipv4Addr::LOCALHOST, *port)).is_ok();
    std::iter::repeat_with(next)
        .take(usize::from(COUNT))
        .filter(is_free)
        .take(count)
        .collect()
}
