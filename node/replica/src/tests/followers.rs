//! What a replica sends on of the transactions that followers give it.

use super::*;
use ledger::{transaction::Operation, untrusted::Untrusted};

fn snapshot_request(nonce: u64) -> VerifiedTransaction {
    let chain = genesis(5).chain_id();
    let signed = test_chain::signed(chain, &alice(), nonce, 100, vec![Operation::TakeSnapshot]);
    Untrusted::new(signed).verify(&chain).unwrap()
}

/// Gives a node one acceptable transaction and one whose nonce is far ahead, twice. Returns what it sends.
fn receive(node: &mut Node, forwarding: Forwarding) -> Vec<NetworkCommand> {
    let mut sent = Vec::new();
    for _ in 0..2 {
        let input = Input::FollowerTransactions {
            transactions: vec![snapshot_request(0), snapshot_request(1_000_000)],
            epoch: Height::GENESIS,
            forwarding,
        };
        let effects = node.replica.step(input, NOW, &mut node.journal).unwrap();
        sent.extend(effects.into_iter().filter_map(|effect| match effect {
            Effect::Network(command) => Some(command),
            _ => None,
        }));
    }
    sent
}

#[test]
fn only_what_the_mempool_accepts_goes_further() {
    let follower = test_chain::key(9);
    let sent = |forwarding| receive(&mut Node::start(&follower), forwarding);
    let accepted = [snapshot_request(0)];
    assert!(sent(Forwarding::Keep).is_empty());
    assert!(matches!(
        &sent(Forwarding::Adopt)[..],
        [NetworkCommand::Release { transactions, .. }] if *transactions == accepted
    ));
    assert!(matches!(
        &sent(Forwarding::PassOn(follower.public_key()))[..],
        [NetworkCommand::PassOn { transactions, .. }] if *transactions == accepted
    ));
}

#[test]
fn an_adopted_transaction_is_reported_as_that_of_another_node() {
    let mut node = Node::start(&test_chain::key(9));
    receive(&mut node, Forwarding::Adopt);
    let report = node.replica.mempool().report(FIRST);
    assert_eq!(report.from_other_nodes, [snapshot_request(0).id()]);
    assert_eq!(report.from_clients, []);
}

#[test]
fn a_report_that_a_follower_announces_is_announced_further() {
    let mut node = Node::start(&test_chain::key(9));
    let (chain, report) = (genesis(5).chain_id(), node.replica.mempool().report(FIRST));
    let page = remote::report_of(chain, alice().public_key(), report).sign(&alice());
    let page = Untrusted::new(page).verify(&chain).unwrap();
    let arrival = Input::FollowerTransactions {
        transactions: vec![page.clone()],
        epoch: Height::GENESIS,
        forwarding: Forwarding::Adopt,
    };
    node.step(arrival, NOW);
    let announcement = Input::Announced {
        peer: alice().public_key(),
        ids: vec![page.id()],
        is_repeated: true,
    };
    node.step(announcement, NOW);
    node.step(Input::Timer(Timer::Announce), NOW);
    assert!(node.effects.iter().any(|effect| matches!(
        effect,
        Effect::Network(NetworkCommand::Announce(all)) if all[0].1 == page
    )));
}
