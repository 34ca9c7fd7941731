//! Strangers that misuse their direct streams.

use crate::{
    attack::Attack,
    direct::{send_packet, streams},
    hostile_peers::{PeerFactory, other_address},
    scene::Scene,
    validator::random_number,
};
use anyhow::Result;
use ledger::{hash::Address, units::Height};
use node_network::{FeedId, FeedPurpose, FeedSubscription, HeldSummary, Needs, Packet};
use p2p::Network;

/// More than a node sends votes to.
const STRANGERS: u8 = 12;
const GREETINGS_PER_SECOND: u32 = 50;

/// Peers ask for other votes all the time, and say that they are stuck.
pub fn greedy_peers(scene: &mut Scene) -> Result<()> {
    scene.measure_before()?;
    let nodes = scene.honest_nodes()?;
    let keys = nodes.iter().map(|node| node.key.address());
    let validators: Vec<Address> = keys.collect();
    let factory = PeerFactory::of(scene)?.with_direct_streams();
    let attack = |number| {
        let peer = factory.connect_silent(other_address(number), &nodes[..1])?;
        let (validators, asked) = (validators.clone(), nodes[0].clone());
        let (mut height, mut turn) = (0, 0);
        Ok(Attack::repeat(GREETINGS_PER_SECOND, move || {
            if turn % GREETINGS_PER_SECOND == 0 {
                height = asked.height().unwrap_or(height);
            }
            turn += 1;
            pester(&peer, &validators, Height(height));
        }))
    };
    let attacks = (1..=STRANGERS).map(attack).collect::<Result<Vec<_>>>()?;
    scene.withstand(attacks)
}

fn pester(peer: &Network, validators: &[Address], height: Height) {
    let wanted = validators.iter().filter(|_| random_number(4) > 0);
    let mut needs = Needs {
        signers: wanted.map(|validator| (*validator, 0)).collect(),
        ..Needs::default()
    };
    if random_number(2) == 0 {
        let subscription = FeedSubscription {
            purpose: FeedPurpose::Validators,
            after: None,
        };
        needs
            .feeds
            .subscriptions
            .insert(FeedId::Blocks, subscription);
    }
    for stream in streams(peer) {
        let _ = peer.set_greeting(&stream, &needs.encode());
    }
    let nothing = HeldSummary {
        height,
        ..HeldSummary::default()
    };
    send_packet(peer, &Packet::Holds(nothing));
}
