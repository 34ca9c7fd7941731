//! Peers that run different programs.

use crate::net::{Node, config, eventually};
use p2p::{Event, Fault, Request, Response};

#[tokio::test]
async fn a_newer_program_is_blamed_for_forgeries_but_not_for_what_cannot_be_decoded() {
    let mut older = Node::new(1, &[]).await;
    let mut config = config(2, &[older.address()]);
    config.software.chain_protocol += 1;
    let software = Some(config.software.clone());
    let mut newer = Node::start(config).await;
    let peer = newer.peer();
    eventually("the program is known", || {
        older
            .network
            .peers()
            .iter()
            .any(|info| info.software == software)
    })
    .await;
    for fault in [Fault::Malformed, Fault::Rejected].repeat(5) {
        older.network.penalize(peer, fault);
    }
    let answer = newer.wait("a request", |event| match event {
        Event::Request { reply, .. } => {
            reply.send(Response::Approvals);
            Some(())
        }
        _ => None,
    });
    let (answered, ()) = tokio::join!(
        older.network.request(peer, Request::Approvals(vec![])),
        answer
    );
    assert_eq!(answered, Ok(Response::Approvals));
    assert_eq!(older.network.metrics().peers_blocked, 0);
    for _ in 0..3 {
        older.network.penalize(peer, Fault::Forged);
    }
    older.disconnected(peer).await;
}
