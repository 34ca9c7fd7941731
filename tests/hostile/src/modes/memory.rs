//! Peers that make nodes use memory: they do not read their streams, do not finish requests, or send blocks that nobody requested.

use crate::{
    attack::Attack,
    direct::send_envelope,
    hostile_peers::{PeerFactory, claim_ahead, other_address},
    raw::{Misbehavior, Peer},
    scene::Scene,
    validator::sign,
};
use anyhow::{Context, Result};
use ledger::{
    block::{CertifiedHeader, CommittedBlock, UnverifiedBlock, transaction_ids_hash},
    certificate::Certificate,
    codec,
    envelope::Envelope,
    hash::{Address, ChainId},
    keys::SecretKey,
    transaction::{Operation, SignedTransaction},
    units::{Height, Round},
};
use node_network::{FeedId, FeedPurpose, FeedSubscription, Needs};
use p2p::{Payload, Request, Response};
use std::{
    collections::BTreeSet,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

/// Number of peers that do not read their streams, and of the addresses they use.
const NON_READERS: u8 = 24;
const NON_READER_ADDRESSES: u8 = 6;
/// Envelopes of one megabyte that are sent meanwhile.
const ENVELOPES_PER_SECOND: u32 = 8;
const ENVELOPE_VALUE_BYTES: usize = 1_000_000;
const NONCES_FROM: u64 = 1_000_000;
/// Number of peers with unfinished requests, and of requests from each to one node.
const UNFINISHED_PEERS: u8 = 40;
const UNFINISHED: usize = 90;
/// Number of blocks in an unwanted answer, of transactions in each block, and size of each transaction.
const UNWANTED_BLOCKS: u64 = 10;
const UNWANTED_TRANSACTIONS: u64 = 2;
const UNWANTED_BYTES: usize = 1_000_000;
/// Number of answers until the same heights are repeated. Together they have more than 256 heights, the most that a node would keep. That
/// would exceed its memory limit.
const UNWANTED_TURNS: u64 = 25;
const UNWANTED_PEERS: u8 = 6;
const AHEAD: u64 = 1_000_000;

/// A valid transaction of about this size.
fn bulk(chain: ChainId, key: &SecretKey, nonce: u64, bytes: usize) -> SignedTransaction {
    let put = Operation::Put {
        space: "bulk".into(),
        key: vec![1],
        value: vec![nonce as u8; bytes],
        expected: None,
    };
    sign(chain, key, nonce, vec![put])
}

/// The needs of a relay that reaches none of these validators.
fn everything(validators: BTreeSet<Address>) -> Needs {
    let subscription = FeedSubscription {
        purpose: FeedPurpose::Validators,
        after: None,
    };
    let feeds = validators.iter().copied().map(FeedId::Envelopes);
    let feeds = feeds.chain([FeedId::Blocks]);
    let mut needs = Needs::default();
    needs.feeds.subscriptions = feeds.map(|feed| (feed, subscription)).collect();
    needs.signers = validators.iter().map(|signer| (*signer, 0)).collect();
    needs.unreached = validators;
    needs
}

/// Peers ask for all votes, envelopes, blocks and attestations, and never read them.
pub fn deaf_peers(scene: &mut Scene) -> Result<()> {
    scene.measure_before()?;
    let nodes = scene.honest_nodes()?;
    let chain = scene.testnet.genesis()?.chain_id();
    let needs = everything(nodes.iter().map(|node| node.key.address()).collect());
    let connect = |number| {
        let misbehavior = Misbehavior {
            unread: Some(needs.clone()),
            ..Misbehavior::default()
        };
        let source = other_address(1 + number % NON_READER_ADDRESSES);
        Peer::connect(scene, source, &nodes, misbehavior)
    };
    let peers = (0..NON_READERS).map(connect).collect::<Result<Vec<_>>>()?;
    let sender = PeerFactory::of(scene)?
        .with_direct_streams()
        .connect_silent(other_address(100), &nodes)?;
    // Nodes ignore transactions of unknown accounts. These are never executed, because the nonces before them are not used.
    let key = scene.testnet.client_key("dave")?;
    let number = AtomicU64::new(NONCES_FROM);
    let attack = Attack::repeat(ENVELOPES_PER_SECOND, move || {
        let number = number.fetch_add(1, Ordering::Relaxed);
        let transactions = vec![bulk(chain, &key, number, ENVELOPE_VALUE_BYTES)];
        let envelope = Envelope::seal(&key, &chain, (1, number), Height(0), transactions);
        send_envelope(&sender, codec::encode(&envelope));
    });
    scene.withstand((attack, peers))
}

/// Peers never send the last byte of their requests.
pub fn unfinished(scene: &mut Scene) -> Result<()> {
    scene.measure_before()?;
    let nodes = scene.honest_nodes()?;
    let victim = &nodes[..1];
    let peer = |number| {
        let misbehavior = Misbehavior {
            unfinished_requests: UNFINISHED,
            ..Misbehavior::default()
        };
        Peer::connect(scene, other_address(1 + number), victim, misbehavior)
    };
    let peers = (0..UNFINISHED_PEERS)
        .map(peer)
        .collect::<Result<Vec<_>>>()?;
    scene.withstand(peers)
}

/// Peers claim to be ahead, and answer requests for blocks with large blocks of other heights.
pub fn unwanted_blocks(scene: &mut Scene) -> Result<()> {
    scene.measure_before()?;
    let nodes = scene.honest_nodes()?;
    let factory = PeerFactory::of(scene)?;
    let status = factory.status_of(nodes.first().context("no node is left")?)?;
    let claimed = claim_ahead(&status, AHEAD).context("the node has no head")?;
    let head: CertifiedHeader =
        codec::decode(&claimed.head.clone().unwrap_or_default().0, 64 << 10)?;
    let (chain, key) = (head.header.chain, node::config::random_key());
    let answered = Arc::new(AtomicU64::new(0));
    let connect = |number| {
        let (claimed, head, key) = (claimed.clone(), head.clone(), key.clone());
        let answered = Arc::clone(&answered);
        let answer = move |_, request, reply: p2p::Reply| match request {
            Request::Status => reply.send(Response::Status(Box::new(claimed.clone()))),
            Request::Blocks { from, .. } => {
                let turn = answered.fetch_add(1, Ordering::Relaxed) % UNWANTED_TURNS;
                let first = from.0 + 1 + UNWANTED_BLOCKS * turn;
                let block = |height| {
                    let nonces = 0..UNWANTED_TRANSACTIONS;
                    let transactions = nonces.map(|n| bulk(chain, &key, n, UNWANTED_BYTES));
                    unwanted_block(&head, transactions.collect(), height)
                };
                let blocks = (first..first + UNWANTED_BLOCKS).map(block).collect();
                reply.send(Response::Blocks(blocks));
            }
            _ => drop(reply),
        };
        factory.connect(
            node::config::random_key(),
            other_address(number),
            &nodes[..1],
            answer,
        )
    };
    let peers = (1..=UNWANTED_PEERS)
        .map(connect)
        .collect::<Result<Vec<_>>>()?;
    scene.withstand(peers)
}

/// A block that matches its header, with a certificate without signatures.
fn unwanted_block(
    like: &CertifiedHeader,
    transactions: Vec<SignedTransaction>,
    height: u64,
) -> Payload {
    let mut header = like.header.clone();
    header.height = Height(height);
    header.transaction_ids = transaction_ids_hash(transactions.iter().map(SignedTransaction::id));
    header.parent_certificate = Default::default();
    let certificate = Certificate {
        height: header.height,
        round: Round(0),
        block: header.hash(),
        signatures: Vec::new(),
    };
    let block = UnverifiedBlock {
        header,
        transactions,
        parent_certificate: None,
    };
    codec::encode(&CommittedBlock {
        block,
        certificate,
        outcomes: Vec::new(),
    })
    .into()
}
