//! A validator proposes a transaction that one node lacks. All peers that this node asks first belong to the attacker.

use crate::{
    attack::Attack,
    direct::send_message,
    hostile_peers::{HONEST_ADDRESS, PeerFactory},
    scene::Scene,
    validator::{Head, ServedTransactions, Validator, random_bytes},
};
use anyhow::Result;
use ledger::{
    certificate::VoteKind, hash::Address, keys::SecretKey, transaction::Operation, units::Amount,
};
use p2p::{Network, Request, Response};
use std::time::Duration;

/// Number of hostile peers that forward the proposal to the victim.
const CROWD: usize = 12;
/// Number of keys to choose from. The attacker uses the lowest ones, because some versions ask peers in the order of their keys.
const KEYS_TRIED: usize = 2000;
/// Time for the victim to receive the proposal from the hostile peers before honest nodes forward it.
const BEFORE_OTHERS: Duration = Duration::from_millis(60);
/// Time for the other nodes to get the transaction before the prevote.
const BEFORE_PREVOTE: Duration = Duration::from_millis(200);

pub fn run(scene: &mut Scene) -> Result<()> {
    let validator = scene.take_over_a_validator()?;
    let attackers = Attackers::connect(scene)?;
    scene.measure_before()?;
    validator.replace_messages(|_, _| Vec::new());
    let attack = Attack::on_each_block(&validator, move |validator, head| {
        attackers.propose(validator, head)
    });
    scene.withstand_and_miss(attack, &validator)
}

/// The hostile peers: one for each other node, and many around the victim.
struct Attackers {
    crowd: Vec<Network>,
    others: Vec<Network>,
    /// The transactions that the peers of the other nodes send on request.
    bodies: ServedTransactions,
}

impl Attackers {
    fn connect(scene: &Scene) -> Result<Self> {
        let nodes = scene.honest_nodes()?;
        let factory = PeerFactory::of(scene)?.with_direct_streams();
        let bodies = ServedTransactions::default();
        let mut keys: Vec<SecretKey> = (0..KEYS_TRIED)
            .map(|_| node::config::random_key())
            .collect();
        keys.sort_by_key(|key| key.public_key().0);
        let (victim, others) = nodes.split_at(1);
        let withholds = |key| {
            factory.connect(key, HONEST_ADDRESS, victim, |_, request, reply| {
                if matches!(request, Request::Bodies { .. }) {
                    reply.send(Response::Bodies(Vec::new()));
                }
            })
        };
        let gives = |node| {
            let bodies = bodies.clone();
            let key = node::config::random_key();
            factory.connect(
                key,
                HONEST_ADDRESS,
                std::slice::from_ref(node),
                move |_, request, reply| {
                    if let Request::Bodies { ids } = request {
                        reply.send(bodies.answer(&ids));
                    }
                },
            )
        };
        Ok(Self {
            crowd: keys
                .into_iter()
                .take(CROWD)
                .map(withholds)
                .collect::<Result<_>>()?,
            others: others.iter().map(gives).collect::<Result<_>>()?,
            bodies,
        })
    }

    fn propose(&self, validator: &Validator, head: &Head) {
        if validator.own_rounds(head, 1) != [0] {
            return;
        }
        let transfer = Operation::Transfer {
            to: Address(random_bytes()),
            amount: Amount(0),
        };
        let withheld = validator.transaction(validator.nonce(head), vec![transfer]);
        self.bodies.add(std::slice::from_ref(&withheld));
        let Some(block) = validator.valid_block(head, &[withheld], 0, 0) else {
            return;
        };
        let proposal = validator.proposal(&block, 0, None);
        let publish = |peers: &[Network]| {
            for peer in peers {
                send_message(peer, &proposal);
            }
        };
        publish(&self.crowd);
        crate::pause::pause(BEFORE_OTHERS);
        publish(&self.others);
        crate::pause::pause(BEFORE_PREVOTE);
        let hash = Some(block.header.hash());
        validator.publish_vote(VoteKind::Prevote, head.next_height(), 0, hash);
    }
}
