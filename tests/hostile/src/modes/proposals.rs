//! A validator that misuses its turns to propose.

use crate::{
    attack::Attack,
    direct::send_message,
    hostile_peers::{HONEST_ADDRESS, PeerFactory},
    scene::Scene,
    validator::{Head, Validator},
};
use anyhow::Result;
use ledger::certificate::VoteKind;
use node::replica::message::Message;
use p2p::Network;
use std::time::Duration;

/// Time for every node to receive the proposals before the prevote.
const BEFORE_PREVOTE: Duration = Duration::from_millis(100);

/// The share of the original speed that must remain with one silent validator of four. If each of its turns cost a full timeout, only a
/// tenth would remain on a quiet machine, and a quarter on a busy one.
const SILENT_PACE_LEFT_MIN: f64 = 0.33;

/// The validator never proposes a block.
pub fn silent(scene: &mut Scene) -> Result<()> {
    let validator = scene.take_over_a_validator()?;
    scene.measure_before()?;
    validator.replace_messages(|_, message| match message {
        Message::Proposal(..) => Vec::new(),
        other => vec![other],
    });
    scene.measure_during_with_pace(SILENT_PACE_LEFT_MIN);
    validator.behave_honestly();
    scene.measure_after();
    Ok(())
}

/// One node receives the proposals in a different order than the others. The consensus library keeps two proposals for each round. The one
/// for which the others vote is the third for this node.
pub fn two_orders(scene: &mut Scene) -> Result<()> {
    let validator = scene.take_over_a_validator()?;
    let nodes = scene.honest_nodes()?;
    // What a hostile peer sends to a single node arrives there first.
    let factory = PeerFactory::of(scene)?.with_direct_streams();
    let peer = |node| factory.connect_silent(HONEST_ADDRESS, std::slice::from_ref(node));
    let peers = nodes.iter().map(peer).collect::<Result<Vec<Network>>>()?;
    scene.measure_before()?;
    validator.replace_messages(|_, _| Vec::new());
    let attack = Attack::on_each_block(&validator, move |validator, head| {
        propose_in_two_orders(validator, head, &peers);
    });
    scene.withstand_and_miss(attack, &validator)
}

fn propose_in_two_orders(validator: &Validator, head: &Head, peers: &[Network]) {
    let ([0], [victim, others @ ..]) = (validator.own_rounds(head, 1).as_slice(), peers) else {
        return;
    };
    let block = |round, later_ms| validator.valid_block(head, &[], round, later_ms);
    let (Some(first), Some(second), Some(wanted)) = (block(4, 2), block(0, 1), block(0, 0)) else {
        return;
    };
    for other in others {
        send_message(other, &validator.proposal(&wanted, 0, None));
    }
    for message in [
        validator.proposal(&first, 4, None),
        validator.proposal(&first, 0, None),
        validator.proposal(&second, 0, None),
    ] {
        send_message(victim, &message);
    }
    crate::pause::pause(BEFORE_PREVOTE);
    let hash = wanted.header.hash();
    validator.publish_vote(VoteKind::Prevote, head.next_height(), 0, Some(hash));
}
