//! Floods of votes, vote sets and envelopes.

use crate::{
    attack::Attack,
    direct::send_envelope,
    hostile_peers::{HONEST_ADDRESS, PeerFactory, other_address},
    scene::Scene,
    validator::{Validator, random_bytes, random_number, sign},
};
use anyhow::Result;
use ledger::{
    certificate::VoteKind,
    codec,
    envelope::Envelope,
    hash::{Address, BlockHash, ChainId},
    keys::SecretKey,
    transaction::Operation,
    units::{Amount, Height},
};
use node::replica::message::{Message, VoteSet};
use p2p::Network;
use std::sync::atomic::{AtomicU64, Ordering};

const VOTES_PER_SECOND: u32 = 3000;
const VOTE_SETS_PER_SECOND: u32 = 1000;
/// Small envelopes that a peer sends: this many new ones, and as many that were already sent.
const SMALL_ENVELOPES_PER_SECOND: u32 = 225;
/// New envelopes that a validator sends: more than the nodes check for one validator.
const NEW_ENVELOPES_PER_SECOND: u32 = 3000;
/// Number of peers that send through one node.
const SENDERS: u8 = 3;
/// What must be left of the chain's speed, although the attackers run on the cores of the nodes.
const THROUGH_ONE_NODE_PACE_LEFT_MIN: f64 = 0.5;
/// Messages that each of them sends. A peer may send 10,000 a second.
const BELOW_THE_LIMIT: u32 = 4500;
/// Votes are signed for random rounds below this one.
const ROUNDS: u32 = 1_000_000;
/// First nonce of transactions that are never executed, because the nonces before them are not used.
const NONCES_FROM: u64 = 1_000_000;
/// A round that has not started, but is near enough for its votes to count.
const EARLY_ROUND: u32 = 1;
/// Number of different envelopes that the peer repeats.
const REPLAYED: u64 = 8;

/// A validator sends single votes.
pub fn votes(scene: &mut Scene) -> Result<()> {
    from_a_validator(scene, VOTES_PER_SECOND, |validator, height| {
        let kind = if random_number(2) == 0 {
            VoteKind::Prevote
        } else {
            VoteKind::Precommit
        };
        let block = Some(BlockHash(random_bytes()));
        Message::Vote(validator.vote(kind, height, random_number(ROUNDS), block))
    })
}

/// A validator sends sets of votes. The consensus library logs a warning with the whole content of each.
pub fn vote_sets(scene: &mut Scene) -> Result<()> {
    from_a_validator(scene, VOTE_SETS_PER_SECOND, |validator, height| {
        let round = 100 + random_number(ROUNDS);
        let vote = |_| {
            validator.vote(
                VoteKind::Precommit,
                height,
                round,
                Some(BlockHash(random_bytes())),
            )
        };
        Message::RoundSkipped(VoteSet((0..8).map(vote).collect()))
    })
}

fn from_a_validator(
    scene: &mut Scene,
    per_second: u32,
    message: impl Fn(&Validator, Height) -> Message + Send + 'static,
) -> Result<()> {
    let validator = scene.take_over_a_validator()?;
    scene.measure_before()?;
    let attacker = validator.clone();
    let attack = Attack::repeat(per_second, move || {
        if let Some(head) = attacker.head() {
            attacker.publish(&message(&attacker, head.next_height()));
        }
    });
    scene.withstand(attack)
}

/// A peer sends small envelopes: new ones, and old ones again.
pub fn envelopes(scene: &mut Scene) -> Result<()> {
    let nodes = scene.honest_nodes()?;
    let peer = PeerFactory::of(scene)?
        .with_direct_streams()
        .connect_silent(HONEST_ADDRESS, &nodes)?;
    let sender = Sender::of(scene)?;
    scene.measure_before()?;
    let replayed = (0..REPLAYED).map(|_| sender.envelope()).collect();
    let attacks = (
        send_new(peer.clone(), sender, SMALL_ENVELOPES_PER_SECOND),
        replay(peer, replayed, SMALL_ENVELOPES_PER_SECOND),
    );
    scene.withstand(attacks)
}

/// A validator sends new envelopes, each with a transaction that is never executed.
pub fn new_envelopes(scene: &mut Scene) -> Result<()> {
    let validator = scene.take_over_a_validator()?;
    scene.measure_before()?;
    let sender = Sender {
        origin: validator.key.clone(),
        ..Sender::of(scene)?
    };
    let attack = send_new(validator.network.clone(), sender, NEW_ENVELOPES_PER_SECOND);
    scene.withstand(attack)
}

/// Several peers send messages to one node, which forwards them. Together they exceed what one peer may send.
pub fn through_one_node(scene: &mut Scene) -> Result<()> {
    // A real attacker signs on its own machine, and not on the cores of the nodes.
    let count = (scene.plan.attack.as_secs() + 1) * u64::from(BELOW_THE_LIMIT);
    let sign = |_| Sender::of(scene).map(|sender| (0..count).map(|_| sender.envelope()).collect());
    let signed = (0..SENDERS).map(sign).collect::<Result<Vec<Vec<_>>>>()?;
    scene.measure_before()?;
    let nodes = scene.honest_nodes()?;
    let factory = PeerFactory::of(scene)?.with_direct_streams();
    let connect = |number| factory.connect_silent(other_address(number), &nodes[..1]);
    let peers = (1..=SENDERS).map(connect).collect::<Result<Vec<_>>>()?;
    let attack = |(peer, envelopes): (Network, Vec<_>)| {
        let mut envelopes = envelopes.into_iter();
        Attack::repeat(BELOW_THE_LIMIT, move || {
            if let Some(envelope) = envelopes.next() {
                send_envelope(&peer, envelope);
            }
        })
    };
    let attacks: Vec<_> = peers.into_iter().zip(signed).map(attack).collect();
    scene.measure_during_with_pace(THROUGH_ONE_NODE_PACE_LEFT_MIN);
    for node in &nodes {
        let peers = node.peers().unwrap_or(0);
        let expected = nodes.len() as u64 - 1;
        scene.expect(
            peers >= expected,
            format!("{} has {peers} peers, but {expected} are honest", node.name),
        );
    }
    drop(attacks);
    scene.measure_after();
    Ok(())
}

/// Signs transactions and puts each into its own envelope. The transactions are from a real account, because nodes ignore all others.
struct Sender {
    origin: SecretKey,
    account: SecretKey,
    chain: ChainId,
    /// The next nonce. The nonce before the first one is never used, so none of the transactions is executed.
    nonces: AtomicU64,
}

impl Sender {
    fn of(scene: &Scene) -> Result<Self> {
        Ok(Self {
            origin: node::config::random_key(),
            account: scene.testnet.client_key("dave")?,
            chain: scene.testnet.genesis()?.chain_id(),
            nonces: AtomicU64::new(NONCES_FROM + u64::from(random_number(ROUNDS)) * NONCES_FROM),
        })
    }

    /// Makes a valid new envelope.
    fn envelope(&self) -> Vec<u8> {
        let nonce = self.nonces.fetch_add(1, Ordering::Relaxed);
        let transfer = Operation::Transfer {
            to: Address([9; 32]),
            amount: Amount(1),
        };
        let signed = vec![sign(self.chain, &self.account, nonce, vec![transfer])];
        let envelope = Envelope::seal(&self.origin, &self.chain, (1, nonce), Height(0), signed);
        codec::encode(&envelope)
    }
}

/// Sends new envelopes all the time.
fn send_new(network: Network, sender: Sender, per_second: u32) -> Attack {
    Attack::repeat(per_second, move || {
        send_envelope(&network, sender.envelope());
    })
}

/// Sends the same envelopes again and again.
fn replay(peer: Network, envelopes: Vec<Vec<u8>>, per_second: u32) -> Attack {
    let mut next = envelopes.into_iter().cycle();
    Attack::repeat(per_second, move || {
        send_envelope(&peer, next.next().unwrap_or_default());
    })
}

/// On an idle chain, a validator votes for later heights after each block.
pub fn early_votes(scene: &mut Scene) -> Result<()> {
    let validator = scene.take_over_a_validator()?;
    scene.measure_before_idle()?;
    let attack = Attack::on_each_block(&validator, |validator, head| {
        let height = head.next_height();
        for height in [height.next(), height] {
            validator.publish_vote(VoteKind::Precommit, height, EARLY_ROUND, None);
        }
    });
    scene.measure_during_idle();
    drop(attack);
    Ok(())
}
