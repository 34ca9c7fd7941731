//! Checks what other peers can make a node forward, and what it answers them. Only one of two validators runs, so its chain waits at
//! height 1. The peers have no node behind them.

use super::test_peer::TestPeer;
use harness::{
    in_process::{Net, change_config, folders},
    wait::wait_for,
};
use ledger::{
    block::{Header, transaction_ids_hash},
    certificate::{BlockProposal, SignedContent, Vote, VoteKind},
    codec,
    envelope::{Attestation, AttestedRoot, Envelope},
    hash::{Address, ChainId, StateRoot, TxId},
    keys::SecretKey,
    test_chain,
    transaction::Operation,
    units::{Amount, Height, Round, TimestampMs},
};
use node::replica::message::{CompactBlock, Message, SignedProposal, SignedVote};
use p2p::{Channel, Event, Peer, Request, Response};
use tempfile::TempDir;
use tokio::runtime::Runtime;

struct Scene {
    _folder: TempDir,
    net: Net,
    chain: ChainId,
    address: String,
    /// The keys of the node, and of the validator that does not run.
    keys: [SecretKey; 2],
}

impl Scene {
    fn validators(&self) -> [Address; 2] {
        self.keys.each_ref().map(SecretKey::address)
    }

    async fn peer(&self, seed: u8) -> TestPeer {
        TestPeer::with_stream(seed, self.chain, &self.address, self.validators()).await
    }

    async fn subscriber(&self, seed: u8) -> TestPeer {
        TestPeer::subscribe(seed, self.chain, &self.address, self.validators()).await
    }
}

/// A node that has no state yet: it waits for offers of snapshots for two seconds.
fn starting() -> Scene {
    let (folder, dirs, _) = folders(2);
    change_config(&dirs[0], |c| c.p2p.peers.clear());
    let net = Net::start(&dirs[..1], |_, _| {});
    Scene {
        net,
        chain: dirs[0].genesis().unwrap().chain_id(),
        address: dirs[0].run_info().unwrap().p2p,
        keys: [dirs[0].key().unwrap(), dirs[1].key().unwrap()],
        _folder: folder,
    }
}

/// A node whose replica runs.
fn scene() -> Scene {
    let scene = starting();
    wait_for("the replica", || {
        (scene.net.status(0)?["voting"] == true).then_some(())
    });
    scene
}

fn vote(chain: &ChainId, key: &SecretKey, height: u64, round: u32) -> SignedVote {
    let vote = Vote {
        kind: VoteKind::Prevote,
        height: Height(height),
        round: Round(round),
        block: None,
        validator: key.address(),
    };
    SignedVote {
        vote,
        signature: vote.sign(chain, key),
    }
}

fn forged(mut vote: SignedVote) -> SignedVote {
    vote.signature.0[40] ^= 1;
    vote
}

/// The node forwards only votes that a validator has signed for a current height. It disconnects a peer that continues to send forged
/// ones.
#[test]
fn only_valid_votes_are_forwarded() {
    let scene = scene();
    let (chain, [own, away]) = (&scene.chain, &scene.keys);
    Runtime::new().unwrap().block_on(async {
        let mut other = scene.subscriber(2).await;
        let mut malicious = scene.peer(1).await;
        let unknown = SecretKey::from_seed([9; 32]);
        let good = [vote(chain, away, 1, 2), vote(chain, away, 2, 0)];
        malicious.send_vote(vote(chain, away, 3, 0));
        malicious.send_vote(vote(chain, &unknown, 1, 0));
        malicious.send_vote(forged(vote(chain, away, 1, 0)));
        malicious.send_vote(good[0]);
        malicious.send_vote(forged(vote(chain, away, 2, 0)));
        malicious.send_vote(good[1]);
        let received = [other.next_vote(own).await, other.next_vote(own).await];
        assert!(
            good.iter().all(|vote| received.contains(vote)),
            "{received:?}"
        );
        malicious.send_vote(forged(vote(chain, away, 1, 1)));
        malicious
            .until(|event| matches!(event, Event::Disconnected { .. }))
            .await;
        let node = Peer::from_public_key(&own.public_key()).unwrap();
        let answer = other.network.request(node, Request::Status).await;
        assert!(matches!(answer, Ok(Response::Status(_))), "{answer:?}");
    });
    scene.net.stop();
}

/// An envelope of a test peer, with a transaction of `sender`.
fn envelope(chain: &ChainId, sender: &SecretKey, number: u64) -> Envelope {
    let operations = vec![Operation::Transfer {
        to: Address([9; 32]),
        amount: Amount(1),
    }];
    let transactions = vec![test_chain::signed(*chain, sender, 0, 1_000, operations)];
    let sealer = SecretKey::from_seed([1; 32]);
    Envelope::seal(&sealer, chain, (1, number), Height(0), transactions)
}

/// Transactions of accounts that do not exist cost nothing to create, so they must not be forwarded.
#[test]
fn a_transaction_without_an_account_is_not_forwarded() {
    let scene = scene();
    let (chain, [_, away]) = (&scene.chain, &scene.keys);
    Runtime::new().unwrap().block_on(async {
        let mut other = scene.subscriber(2).await;
        let test_peer = scene.subscriber(1).await;
        let nobody = SecretKey::from_seed([9; 32]);
        // A validator has an account.
        for (sender, number) in [(&nobody, 0), (&nobody, 1), (away, 2)] {
            test_peer.send_envelope(&envelope(chain, sender, number));
        }
        let received = other.next_message(Channel::Transactions).await;
        let received = Envelope::decode(&received).unwrap();
        assert_eq!(
            received.claim().transactions,
            envelope(chain, away, 2).transactions
        );
    });
    scene.net.stop();
}

/// Attestations of other nodes are not even verified. Those of a validator are forwarded once for each height.
#[test]
fn one_attestation_for_each_validator_and_height_is_forwarded() {
    let scene = scene();
    let (chain, [_, away]) = (&scene.chain, &scene.keys);
    Runtime::new().unwrap().block_on(async {
        let mut other = scene.subscriber(2).await;
        let mut test_peer = TestPeer::connect(1, *chain, &scene.address).await;
        let attest = |key: &SecretKey, height, root| {
            let (height, root) = (Height(height), StateRoot([root; 32]));
            Attestation::new(key, chain, AttestedRoot { height, root })
        };
        let say = |test_peer: &TestPeer, attestation: &Attestation| {
            let bytes = codec::encode(attestation);
            let sent = test_peer.network.publish(bytes);
            sent.unwrap();
        };
        // These are more forged attestations than a peer may send if they were verified.
        for height in 1..=10 {
            let mut forged = attest(&SecretKey::from_seed([9; 32]), height, 1);
            forged.signature.0[40] ^= 1;
            say(&test_peer, &forged);
        }
        for (height, root) in [(5, 1), (5, 2), (4, 1), (6, 1)] {
            say(&test_peer, &attest(away, height, root));
        }
        let received = [
            other.next_message(Channel::Attestations).await,
            other.next_message(Channel::Attestations).await,
        ];
        for height in [5, 6] {
            let expected = codec::encode(&attest(away, height, 1));
            assert!(received.contains(&expected), "{height}");
        }
        let mut forged = attest(away, 7, 1);
        forged.signature.0[40] ^= 1;
        for height in 7..=10 {
            forged.claim.height = Height(height);
            say(&test_peer, &forged);
        }
        test_peer
            .until(|event| matches!(event, Event::Disconnected { .. }))
            .await;
    });
    scene.net.stop();
}

/// When validators start together, one has its state first, and sends its messages only once.
#[test]
fn messages_that_arrive_before_the_state_wait_for_it() {
    let scene = starting();
    let (chain, [own, away]) = (&scene.chain, &scene.keys);
    Runtime::new().unwrap().block_on(async {
        let early = scene.peer(1).await;
        let mut other = scene.peer(2).await;
        let sent = vote(chain, away, 1, 2);
        early.send_vote(sent);
        assert_eq!(other.next_vote(own).await, sent);
    });
    scene.net.stop();
}

/// Requests for blocks below the ledger get another answer than those above it.
#[test]
fn a_request_for_pruned_blocks_is_answered() {
    let scene = scene();
    Runtime::new().unwrap().block_on(async {
        let test_peer = TestPeer::connect(1, scene.chain, &scene.address).await;
        let node = Peer::from_public_key(&scene.keys[0].public_key()).unwrap();
        let ask = |height| {
            let from = Height(height);
            test_peer
                .network
                .request(node, Request::Blocks { from, max: 1 })
        };
        let earliest = Height(1);
        assert_eq!(ask(0).await, Ok(Response::Pruned { earliest }));
        assert_eq!(ask(1).await, Ok(Response::Blocks(vec![])));
    });
    scene.net.stop();
}

/// One peer does not answer. It gets only one request, while another peer gets one after the other.
#[test]
fn a_silent_peer_gets_one_request_at_a_time() {
    let scene = scene();
    Runtime::new().unwrap().block_on(async {
        let mut silent = TestPeer::connect(1, scene.chain, &scene.address).await;
        let mut other = TestPeer::connect(2, scene.chain, &scene.address).await;
        let is_asked = |event: &Event| matches!(event, Event::Request { request, .. } if *request != Request::Records);
        let kept = silent.until(is_asked).await;
        for _ in 0..4 {
            drop(other.until(is_asked).await);
        }
        while let Ok(event) = silent.events.try_recv() {
            assert!(!is_asked(&event), "{event:?} while {kept:?} waits");
        }
    });
    scene.net.stop();
}

/// The proposal has more transactions than one request may contain. All are requested in order.
#[test]
fn all_bodies_of_a_block_are_requested() {
    let scene = scene();
    let (chain, [own, away]) = (scene.chain, &scene.keys);
    let body = |nonce| {
        let transaction = ledger::transaction::Transaction {
            chain,
            sender: away.public_key(),
            nonce: ledger::units::Nonce(nonce),
            last_valid: Height(100),
            operations: vec![Operation::TakeSnapshot],
        };
        let signed = transaction.sign(away);
        (signed.id(), codec::encode(&signed))
    };
    let bodies = std::collections::BTreeMap::from_iter((0..5000).map(body));
    let mut sorted: Vec<TxId> = bodies.keys().rev().copied().collect();
    let header = Header {
        time: TimestampMs(1),
        transaction_ids: transaction_ids_hash(sorted.iter().copied()),
        ..test_chain::header(chain, 1, std::slice::from_ref(away))
    };
    let compact = CompactBlock {
        header,
        transactions: sorted.clone(),
        parent_certificate: None,
    };
    sorted.sort();
    // Each of the two validators proposes in every second round.
    let first = own.address() < away.address();
    let proposal = BlockProposal {
        height: Height(1),
        round: Round(if first { 0 } else { 1 }),
        block: compact.header.hash(),
        proof_of_lock: None,
        proposer: away.address(),
    };
    let signature = proposal.sign(&chain, away);
    let signed = SignedProposal {
        proposal,
        signature,
    };
    Runtime::new().unwrap().block_on(async {
        let mut peer = scene.peer(1).await;
        peer.send(&Message::Proposal(signed, Box::new(compact)));
        let mut asked = Vec::new();
        // A busy node can miss the answer, and then begins again.
        for _ in 0..10 {
            let (request, reply) = peer.next_request().await;
            let Request::Bodies { ids } = request else {
                panic!("{request:?}");
            };
            reply.send(Response::Bodies(
                ids.iter().map(|id| bodies[id].clone().into()).collect(),
            ));
            asked.push(ids);
            asked.dedup();
            if asked.len() == 2 {
                break;
            }
        }
        let lengths: Vec<usize> = asked.iter().map(Vec::len).collect();
        assert_eq!(lengths, [4096, 904]);
        assert_eq!(asked.concat(), sorted);
    });
    scene.net.stop();
}
