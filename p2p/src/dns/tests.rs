//! Tests of `/dnsaddr` against a name server on loopback.

#[path = "../../tests/loopback/name_server.rs"]
mod name_server;

use super::*;
use libp2p::PeerId;
use name_server::NameServer;

async fn listed(server: &NameServer, address: &str) -> io::Result<Vec<String>> {
    let found = resolve_dnsaddr(&address.parse().unwrap(), &[server.address]).await?;
    Ok(found.iter().map(ToString::to_string).collect())
}

#[tokio::test]
async fn lists_are_nested_and_a_peer_id_selects() {
    let (server, peer) = (NameServer::start().await, PeerId::random());
    let (one, other) = ("/dns4/one.test/tcp/1", format!("/ip6/::1/tcp/2/p2p/{peer}"));
    let all = [one, "/dnsaddr/eu.test", "/dnsaddr/gone.test", "nonsense"];
    server.list("all.test", &all);
    server.list("eu.test", &[other.as_str(), one, "/dnsaddr/all.test"]);
    let found = listed(&server, "/dnsaddr/all.test").await.unwrap();
    assert_eq!(found, [one, other.as_str()]);
    let selected = listed(&server, &format!("/dnsaddr/all.test/p2p/{peer}")).await;
    assert_eq!(selected.unwrap(), [other]);
}

#[tokio::test]
async fn long_and_deep_lists_are_cut() {
    let server = NameServer::start().await;
    let address = |port| format!("/ip4/127.0.0.1/tcp/{port}");
    server.list("long.test", &(1..200).map(address).collect::<Vec<_>>());
    let long = listed(&server, "/dnsaddr/long.test").await.unwrap();
    assert_eq!(long.len(), LISTED_MAX, "the answer came over TCP");
    for depth in 1..100 {
        let deeper = format!("/dnsaddr/n{}.test", depth + 1);
        server.list(&format!("n{depth}.test"), &[address(depth), deeper]);
    }
    let deep = listed(&server, "/dnsaddr/n1.test").await.unwrap();
    assert_eq!(deep.len(), NAMES_MAX);
}

#[tokio::test]
async fn a_partial_or_empty_list_is_an_error() {
    let server = NameServer::start().await;
    server.list("all.test", &["/ip6/::1/tcp/1", "/dnsaddr/eu.broken"]);
    let partial = listed(&server, "/dnsaddr/all.test").await.unwrap_err();
    assert!(partial.to_string().contains("ServerFailure"), "{partial}");
    let empty = listed(&server, "/dnsaddr/gone.test").await.unwrap_err();
    assert_eq!(empty.kind(), io::ErrorKind::NotFound);
}

#[tokio::test]
async fn the_next_server_stands_in_for_one_that_fails() {
    let (first, second) = (NameServer::start().await, NameServer::start().await);
    second.list("eu.broken", &["/ip6/::1/tcp/1"]);
    let records = txt::lookup("_dnsaddr.eu.broken", &[first.address, second.address]).await;
    assert_eq!(records.unwrap()[0], "dnsaddr=/ip6/::1/tcp/1");
}

#[test]
fn unknown_options_do_not_hide_the_servers() {
    let servers = txt::servers_in(b"options of-tomorrow\nnameserver 192.0.2.1\n");
    assert_eq!(servers, ["192.0.2.1:53".parse().unwrap()]);
}
