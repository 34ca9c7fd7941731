//! Another thread ends a follower and a sender that wait on a stalled chain.

use crate::net::Testnet;
use client::{
    CANCELLED_CODE, CancelToken, Follower, Options, ProofChecker, Retry, SendProgress, Sender,
};
use ledger::{genesis::Genesis, transaction::Operation, units::Amount};
use std::{
    ops::ControlFlow,
    sync::{Barrier, mpsc},
    thread,
    time::Duration,
};

#[test]
fn a_waiting_follower_and_sender_are_cancelled() {
    static SIGNED: Barrier = Barrier::new(2);
    let net = Testnet::up_with("--validators 2");
    net.transfer("alice", "bob", 1);
    net.ok("testnet partition node0 node1");
    let (node, token) = (net.client("node0"), CancelToken::default());
    let genesis = std::fs::read(net.dir().join("genesis.json")).unwrap();
    let checker = ProofChecker::new(Genesis::from_json(&genesis).ok(), &node);
    let mut follower = Follower::from_height(ledger::units::Height(1))
        .verifying(&checker)
        .cancelled_by(token.clone());
    let (has_event, event) = mpsc::channel();
    let nodes = vec![node.clone()];
    let following = thread::spawn(move || {
        let on_event = |_| {
            let _ = has_event.send(());
            ControlFlow::Continue(())
        };
        follower.run(|| nodes.clone(), on_event)
    });
    let key = node::config::read_key(&net.dir().join("keys/alice")).unwrap();
    let sender = Sender::new(&node).unwrap().cancelled_by(token.clone());
    let sender = sender.on_progress(|progress| {
        if matches!(progress, SendProgress::Signed(_)) {
            SIGNED.wait();
        }
    });
    let sending = thread::spawn(move || {
        let pay = |amount| {
            let (to, amount) = (key.address(), Amount(amount));
            let for_ever = Options::waiting(Some(Duration::MAX));
            let sent = sender.send(&key, &[Operation::Transfer { to, amount }], for_ever);
            sent.unwrap_err()
        };
        (pay(1), pay(2))
    });

    event.recv().unwrap();
    SIGNED.wait();
    token.cancel();
    assert_eq!(following.join().unwrap(), Ok(()));
    let (waiting, later) = sending.join().unwrap();
    assert_eq!([&waiting.code, &later.code], [CANCELLED_CODE; 2]);
    assert_eq!(waiting.details["status"], "pending");
    assert_eq!(waiting.retry(), Retry::Never);
    assert!(later.details.is_empty(), "{later:?}");
}
