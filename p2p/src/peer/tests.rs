//! Tests of peer ids, and of which announced addresses may be dialled.

use super::*;
use ledger::keys::SecretKey;

#[test]
fn a_peer_id_converts_to_its_key_and_back() {
    let key = SecretKey::from_seed([7; 32]);
    let identity = identity::Keypair::ed25519_from_bytes(key.seed()).expect("a seed");
    let peer = Peer::from_id(identity.public().to_peer_id()).expect("an Ed25519 key");
    assert_eq!(peer.public_key(), key.public_key());
    assert_eq!(Peer::from_public_key(&key.public_key()), Some(peer));
    assert_eq!(peer.to_string().parse(), Ok(peer));
    assert!(
        peer.to_string().starts_with("12D3Koo"),
        "the usual form: {peer}"
    );
}

#[test]
fn an_invalid_key_gives_no_peer_id() {
    // No point of the curve has the y coordinate 2.
    let mut bytes = [0; 32];
    bytes[0] = 2;
    assert_eq!(Peer::from_public_key(&PublicKey(bytes)), None);
    // The peer id of an RSA key, which contains only its hash.
    assert!(
        "QmYyQSo1c1Ym7orWxLYvCrM2EmxFTANf8wXmmE7DWjhx5N"
            .parse::<Peer>()
            .is_err()
    );
    assert!("hello".parse::<Peer>().is_err());
}

#[test]
fn only_plain_addresses_are_dialled_for_others() {
    for (address, dialable) in [
        ("/ip4/10.0.0.1/tcp/26000", true),
        ("/ip6/2001:db8::1/tcp/26000", true),
        ("/ip4/0.0.0.0/tcp/26000", false),
        ("/ip4/224.0.0.1/tcp/26000", false),
        ("/ip4/169.254.169.254/tcp/80", false),
        ("/ip6/fe80::1/tcp/26000", false),
        ("/ip4/10.0.0.1/tcp/0", false),
        ("/ip4/10.0.0.1/udp/26000", false),
        ("/dns4/example.org/tcp/26000", false),
        ("/ip4/10.0.0.1/tcp/26000/ws", false),
        ("/ip4/10.0.0.1", false),
    ] {
        let parsed: Multiaddr = address.parse().expect("an address");
        assert_eq!(is_dialable(&parsed), dialable, "{address}");
    }
}

#[test]
fn strangers_cannot_know_what_is_in_a_private_network() {
    let internet = ["/ip4/93.184.215.14/tcp/1", "/ip6/2a00::1/tcp/1"];
    let network = [
        "/ip4/10.0.0.1/tcp/1",
        "/ip4/100.64.0.1/tcp/1",
        "/ip6/fd00::1/tcp/1",
    ];
    let machine = [
        "/ip4/127.0.0.1/tcp/1",
        "/ip6/::1/tcp/1",
        "/ip6/::ffff:127.0.0.1/tcp/1",
    ];
    let scopes = [&internet[..], &network, &machine];
    for (i, sources) in scopes.iter().enumerate() {
        for (j, addresses) in scopes.iter().enumerate() {
            for (source, address) in sources.iter().zip(*addresses) {
                let parse = |text: &str| text.parse().expect("an address");
                let can = can_know(&parse(source), &parse(address));
                assert_eq!(can, j <= i, "{source} announces {address}");
            }
        }
    }
}

#[test]
fn only_a_peer_without_a_public_address_is_guessed_to_be_behind_nat() {
    let at = |ip: &str, port: u16| Multiaddr::from_str(&format!("/ip4/{ip}/tcp/{port}")).unwrap();
    for (remote, announced, is_observed) in [
        ("192.0.2.1", "127.0.0.1 172.17.0.2", true),
        ("192.0.2.1", "172.17.0.1 192.0.2.1", true),
        ("192.0.2.1", "172.17.0.2 192.0.2.9", false),
        ("192.0.2.1", "127.0.0.1", false),
        ("192.0.2.1", "", false),
        ("127.0.0.1", "172.17.0.2", false),
    ] {
        let announced = Vec::from_iter(announced.split_whitespace().map(|ip| at(ip, 7)));
        let found = observed_address(&at(remote, 50_000), &announced);
        assert_eq!(found, is_observed.then(|| at(remote, 7)), "{announced:?}");
    }
}
