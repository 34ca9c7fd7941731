//! Tests of the address book: what dishonest peers can add, and when entries are removed.

use super::*;

fn address(host: u16) -> Multiaddr {
    let [high, low] = host.to_be_bytes();
    let text = format!("/ip4/10.0.{high}.{low}/tcp/26000");
    text.parse().expect("valid")
}

fn book() -> AddressBook {
    AddressBook::new(Backoff {
        first: Duration::from_secs(1),
        max: Duration::from_secs(8),
    })
}

fn due(book: &mut AddressBook, now: Instant) -> Vec<PeerId> {
    let due = book.take_due(1000, now, 1.0, |_| true);
    due.into_iter().map(|(peer, _)| peer).collect()
}

#[test]
fn pauses_double_up_to_their_bound_and_vary() {
    let backoff = book().backoff;
    let pauses: Vec<_> = (0..6).map(|n| backoff.pause(n, 1.0).as_secs()).collect();
    assert_eq!(pauses, [1, 2, 4, 8, 8, 8]);
    assert_eq!(backoff.pause(u32::MAX, 0.0), Duration::from_secs(4));
}

#[test]
fn one_peer_cannot_fill_the_book() {
    let (mut book, now, attacker) = (book(), Instant::now(), PeerId::random());
    for host in 1..1000 {
        book.add_hint(attacker, PeerId::random(), address(host), now);
    }
    assert_eq!(book.entries.len(), UNREACHED_PER_SOURCE_MAX);
    let other = PeerId::random();
    book.add_hint(PeerId::random(), other, address(1), now);
    assert!(book.entries.contains_key(&other));
}

#[test]
fn hints_never_replace_a_peer_that_was_reached() {
    let (mut book, now, reached) = (book(), Instant::now(), PeerId::random());
    book.add_reached(reached, address(1), now);
    for attacker in 0..100 {
        let source = PeerId::random();
        for host in 1..40 {
            book.add_hint(source, PeerId::random(), address(attacker * 40 + host), now);
        }
    }
    assert_eq!(book.entries.len(), PEERS_MAX);
    assert!(book.entries.contains_key(&reached));
}

#[test]
fn only_unreached_peers_are_given_up() {
    let (mut book, now) = (book(), Instant::now());
    let (unreached, reached) = (PeerId::random(), PeerId::random());
    book.add_hint(reached, unreached, address(1), now);
    book.add_reached(reached, address(2), now);
    for day in 0..ATTEMPTS_MAX {
        let now = now + Duration::from_secs(86400) * day;
        assert_eq!(due(&mut book, now).len(), 2, "day {day}");
        assert!(
            due(&mut book, now).is_empty(),
            "there is a pause between dials"
        );
        book.on_dial_failed(&unreached);
        book.on_dial_failed(&reached);
    }
    assert_eq!(
        due(&mut book, now + Duration::from_secs(86400) * 9),
        [reached]
    );
}

#[test]
fn false_hints_neither_replace_a_reached_address_nor_keep_a_new_one_out() {
    let (mut book, now, peer) = (book(), Instant::now(), PeerId::random());
    let dialled = |book: &mut AddressBook, hour: u64| {
        let due = book.take_due(9, now + Duration::from_secs(hour * 3600), 1.0, |_| true);
        book.on_dial_failed(&peer);
        due[0].1.clone()
    };
    book.add_reached(peer, address(1), now);
    for host in 2..100 {
        book.add_hint(PeerId::random(), peer, address(host), now);
    }
    assert_eq!(dialled(&mut book, 0), [1, 2, 3, 4, 5].map(address));
    book.add_hint(PeerId::random(), peer, address(200), now);
    book.remove_address(&peer, &address(2));
    assert_eq!(dialled(&mut book, 1), [1, 3, 4, 200].map(address));
    dialled(&mut book, 2);
    assert_eq!(dialled(&mut book, 3), [1, 200].map(address));
    assert_eq!(dialled(&mut book, 4), [address(1)]);
}

/// Hostile peers announce new addresses all the time. The node dials only few of them, and still dials a peer that it
/// knows.
#[test]
fn peers_cannot_make_a_node_scan_a_network() {
    let (mut book, start, reached) = (book(), Instant::now(), PeerId::random());
    let (mut dialled, mut host) = (0, 0);
    for tick in 0..75 {
        let now = start + Duration::from_millis(200) * tick;
        for _ in 0..50 {
            host += 1;
            book.add_hint(PeerId::random(), PeerId::random(), address(host), now);
        }
        if tick == 74 {
            book.add_reached(reached, address(0), now);
        }
        let due = book.take_due(8, now, 1.0, |_| true);
        dialled += due
            .iter()
            .map(|(_, addresses)| addresses.len())
            .sum::<usize>();
        assert_eq!(due.iter().any(|(peer, _)| *peer == reached), tick == 74);
    }
    assert!((16..=32).contains(&dialled), "{dialled} in 15 seconds");
}

/// Many peers announce ports of one host. A few are tried, and further ones only after those have failed.
#[test]
fn peers_cannot_make_a_node_scan_the_ports_of_a_host() {
    let (mut book, now) = (book(), Instant::now());
    let port = |port: u16| -> Multiaddr {
        let text = format!("/ip4/10.0.0.1/tcp/{port}");
        text.parse().expect("valid")
    };
    for n in 1..1000 {
        book.add_hint(PeerId::random(), PeerId::random(), port(n), now);
    }
    assert_eq!(book.entries.len(), UNREACHED_PER_HOST_MAX);
    let honest = PeerId::random();
    book.add_hint(PeerId::random(), honest, port(2000), now);
    assert!(!book.entries.contains_key(&honest));
    assert_eq!(due(&mut book, now).len(), UNREACHED_PER_HOST_MAX);
    book.add_hint(PeerId::random(), honest, port(2000), now);
    assert!(book.entries.contains_key(&honest));
    assert_eq!(book.entries.len(), UNREACHED_PER_HOST_MAX);
}
