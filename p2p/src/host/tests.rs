//! Which addresses a host announces, and which IP versions it has.

use super::*;

/// From pairs such as `eth0=10.0.0.1`. The default route is on `eth0`.
fn host(pairs: &str) -> HostAddresses {
    let defaults = default_interfaces("Iface\tDestination\nwg0\t0000000A\t0\neth0\t00000000\t0\n");
    let address = |pair: &str| {
        let (interface, ip) = pair.split_once('=').unwrap();
        InterfaceAddress {
            interface: interface.into(),
            ip: ip.parse().unwrap(),
            has_default_route: defaults.contains(&interface),
        }
    };
    HostAddresses(pairs.split_whitespace().map(address).collect())
}

#[test]
fn the_address_that_other_hosts_reach_comes_first() {
    for (pairs, expected) in [
        ("lo=127.0.0.1", "127.0.0.1"),
        ("lo=127.0.0.1 docker0=172.17.0.1", "172.17.0.1"),
        ("br-0123456789ab=10.1.0.1 br-lan=10.2.0.1", "10.2.0.1"),
        ("apps=172.18.0.1 eth1=192.168.1.9", "192.168.1.9 172.18.0.1"),
        (
            "eth0=fd00::1 wg0=10.0.0.1 eth0=172.17.0.1",
            "172.17.0.1 10.0.0.1 fd00::1",
        ),
    ] {
        let host = host(pairs);
        let best = host.best_first(host.0.iter().map(|own| own.ip.into()).collect());
        let best = Vec::from_iter(best.iter().map(|one| ip(one).unwrap().to_string()));
        assert_eq!(best.join(" "), expected);
    }
}

#[test]
fn loopback_and_bridges_lead_to_no_other_host() {
    let modern = host("lo=127.0.0.1 docker0=172.17.0.1 eth0=fd00::1");
    assert_eq!(modern.only_version(), Some(IpVersion::V6));
    assert!(!modern.is_switched_off(IpVersion::V4));
    assert!(host("lo=127.0.0.1").is_switched_off(IpVersion::V6));
    assert_eq!(host("eth0=10.0.0.1 eth0=fd00::1").only_version(), None);
    assert!(!host("").is_switched_off(IpVersion::V6));
}
