//! Checks which peers are asked for missing data, and in which order.

use super::*;
use ledger::{
    codec,
    test_chain::{self, key},
};
use p2p::Multiaddr;

const CHAIN: ChainId = ChainId([7; 32]);

fn peers(seeds: std::ops::Range<u8>) -> Vec<Peer> {
    let peer = |seed| Peer::from_public_key(&key(seed).public_key());
    seeds.filter_map(peer).collect()
}

fn targets(validators: &[Peer], holder_count: usize) -> FetchTargets {
    FetchTargets {
        validators: validators.iter().map(Peer::public_key).collect(),
        holder_count,
        requests_max: 1,
    }
}

#[test]
fn all_validators_are_asked_before_other_peers() {
    let (validators, others) = (peers(0..5), peers(10..90));
    // The first validator is not connected.
    let connected = [&others[..], &validators[1..]].concat();
    let mut order = PeerOrder::default();
    assert!(!order.update(&targets(&validators, 0), &connected));
    let next = |order: &mut PeerOrder, count| -> Vec<Peer> {
        let next = (0..count).map_while(|_| order.next(&connected));
        next.collect()
    };
    assert_eq!(next(&mut order, 4), validators[1..]);
    let some = next(&mut order, 60);
    assert!(some.iter().all(|p| others.contains(p)));
    assert!(order.update(&targets(&validators, 3), &connected));
    assert_eq!(next(&mut order, 2), validators[1..3], "have voted since");
    assert!(!order.update(&targets(&validators, 3), &connected));
    assert_eq!(next(&mut order, 100).len(), 20);
    assert!(order.update(&targets(&validators, 3), &connected));
    assert_eq!(
        next(&mut order, 1),
        validators[1..2],
        "all were asked: start again"
    );
}

#[test]
fn other_peers_are_asked_in_random_order() {
    let others = peers(0..40);
    let order = || {
        let mut order = PeerOrder::default();
        let next = std::iter::from_fn(|| order.next(&others));
        next.collect::<Vec<_>>()
    };
    assert_ne!(order(), order());
}

#[test]
fn a_full_answer_continues_only_after_a_requested_transaction() {
    let bodies = [1, 2, 3].map(|byte| Payload(vec![byte; BODIES_BYTES_MAX]));
    let requested = [0, 1].map(|index| TxId::from(hash(Domain::TransactionId, &bodies[index].0)));
    assert_eq!(last_answered(&requested, &[]), Some(requested[1]));
    assert_eq!(last_answered(&requested, &bodies[..1]), Some(requested[0]));
    assert_eq!(last_answered(&requested, &bodies[2..]), None);
}

/// Starts a network with a peer that answers all requests with these bodies. `None` never answers.
async fn start(seed: u8, peers: Vec<Multiaddr>, bodies: Option<Vec<Payload>>) -> Network {
    let mut config = p2p::Config::new(key(seed), CHAIN);
    config.listen = vec!["/ip4/127.0.0.1/tcp/0".parse().unwrap()];
    config.peers = peers;
    let (network, mut events) = Network::start(config).await.unwrap();
    tokio::spawn(async move {
        let mut unanswered = Vec::new();
        while let Some(event) = events.recv().await {
            match (event, &bodies) {
                (p2p::Event::Request { reply, .. }, Some(bodies)) => {
                    reply.send(Response::Bodies(bodies.clone()));
                }
                (event, _) => unanswered.push(event),
            }
        }
    });
    network
}

#[tokio::test]
async fn the_next_peer_is_asked_when_one_lacks_what_is_missing() {
    let operations = vec![];
    let transaction = test_chain::signed(CHAIN, &key(9), 0, 9, operations);
    let body = Payload(codec::encode(&transaction));
    let own = start(1, vec![], None).await;
    let silent = start(2, own.listening(), None).await;
    let without = start(3, own.listening(), Some(vec![])).await;
    let with = start(4, own.listening(), Some(vec![body])).await;
    while own.peers().len() < 3 {
        tokio::task::yield_now().await;
    }
    let (replica, requests) = ReplicaHandle::new();
    let mut fetches = BlockFetches::new(Tokio::current(), own, replica, CHAIN, Arc::new(|| None));
    let targets = FetchTargets {
        requests_max: 2,
        ..targets(&peers(2..5), 0)
    };
    // The replica asks only once.
    fetches.fetch_bodies(&targets, BlockHash::default(), vec![transaction.id()]);
    // It is first asked whether gossip has brought the transaction, and does not answer.
    let is_input = |request: &ReplicaRequest| matches!(request, ReplicaRequest::Input(_));
    let input = tokio::task::spawn_blocking(move || requests.into_iter().find(is_input).unwrap());
    let ReplicaRequest::Input(Input::Bodies { transactions, .. }) = input.await.unwrap() else {
        panic!("the replica must get the transaction");
    };
    assert_eq!(transactions[0].id(), transaction.id());
    drop((silent, without, with));
}
