//! Records: their signatures, their addresses and their names.

use super::*;
use ledger::{codec, keys::SecretKey, units::TimestampMs};

const CHAIN: ChainId = ChainId([7; 32]);

fn key(seed: u8) -> PublicKey {
    SecretKey::from_seed([seed; 32]).public_key()
}

fn stored(seed: u8, name: &str, http: &str, seen_at: &str) -> StoredRecord {
    let hosts = ["127.0.0.1", "169.254.0.7", "10.0.0.2"];
    let record = NodeRecord {
        key: key(seed),
        time: TimestampMs(1),
        name: name.into(),
        p2p: hosts.map(|host| format!("/ip4/{host}/tcp/26000")).into(),
        is_advertised: false,
        http: Some(http.into()),
    };
    StoredRecord {
        signed: SignedRecord::new(record, &CHAIN, &SecretKey::from_seed([seed; 32])),
        seen_at: seen_at.parse().ok(),
    }
}

#[test]
fn a_record_counts_only_unchanged_and_on_its_chain() {
    let bytes = codec::encode(&stored(1, "rome", "http://0.0.0.0:1", "").signed);
    let counts = |bytes: &[u8], chain| {
        SignedRecord::decode(bytes).is_some_and(|one| SignedRecord::verify(&one, chain).is_ok())
    };
    assert!(counts(&bytes, &CHAIN) && !counts(&bytes, &ChainId([8; 32])));
    for at in 0..bytes.len() {
        let mut changed = bytes.clone();
        changed[at] ^= 1;
        assert!(!counts(&changed, &CHAIN), "byte {at}");
    }
    assert!(!counts(
        &codec::encode(&stored(1, "\u{1b}[2J", "", "").signed),
        &CHAIN
    ));
}

#[test]
fn another_host_cannot_name_this_one_or_a_link_local_address() {
    for url in [
        "http://127.0.0.1:26001",
        "http://127.1:26001",
        "http://[::ffff:127.0.0.1]:26001",
        "http://[::1]",
        "http://0.0.0.0",
        "http://169.254.0.7/latest",
        "http://[fe80::1]:80",
        "http://rome.example",
        "https://localhost:8443",
        "https://0x7f.1",
        "https://rome.example@127.0.0.1",
        "http://192.0.2.2/?",
    ] {
        assert_eq!(stored(1, "rome", url, "192.0.2.2").http(), None, "{url}");
    }
    let addresses = stored(1, "rome", "", "192.0.2.2").p2p();
    let hosts = addresses
        .iter()
        .filter_map(p2p::ip)
        .map(|ip| ip.to_string());
    assert_eq!(Vec::from_iter(hosts), ["192.0.2.2", "10.0.0.2"]);
}

#[test]
fn an_api_is_found_where_its_node_was_seen() {
    for (url, seen_at, found) in [
        (
            "http://0.0.0.0:26001",
            "192.0.2.2",
            "http://192.0.2.2:26001",
        ),
        ("http://0.0.0.0:26001", "", "http://10.0.0.2:26001"),
        (
            "http://0.0.0.0:26001",
            "2001:db8::2",
            "http://10.0.0.2:26001",
        ),
        (
            "http://[::]:26001",
            "2001:db8::2",
            "http://[2001:db8::2]:26001",
        ),
        ("http://127.0.0.1:5", "127.0.0.1", "http://127.0.0.1:5"),
        (
            "https://rome.example/chain",
            "",
            "https://rome.example/chain",
        ),
    ] {
        assert_eq!(
            stored(1, "rome", url, seen_at).http().as_deref(),
            Some(found)
        );
    }
}

#[test]
fn no_node_takes_the_name_of_another() {
    let own = ["tintype", "spare", "Paris", "lima", "lima", "oslo"];
    let records = (0..)
        .zip(own)
        .map(|(seed, name)| (key(seed), stored(seed, name, "", "")));
    let mut nodes = Vec::from_iter((0..7).map(|seed| ListedNode::new(key(seed))));
    (nodes[0].name, nodes[0].validator) = (Some("paris".into()), Some(key(0)));
    (nodes[1].name, nodes[1].validator) = (Some("bern".into()), Some(key(9)));
    describe(&mut nodes, &records.collect());
    let names = Vec::from_iter(nodes.into_iter().map(|node| node.name.unwrap_or_default()));
    let [paris, one, other] = [2, 3, 4].map(|seed| with_key(own[usize::from(seed)], &key(seed)));
    assert_eq!(names, ["paris", "spare", &paris, &one, &other, "oslo", ""]);
    assert!(!is_name(&one));
}
