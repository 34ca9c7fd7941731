//! Turns the faults of a testnet into the rules for the links of one node. Pure.

use api_types::{NetworkNode, Partition, SlowLink, TestnetFault};
use p2p::{LinkCut, LinkShape, Peer, ShapingRules};
use std::{num::NonZeroU64, time::Duration};

/// Stands for any peer outside the testnet. No node has this name.
const OUTSIDE: &str = "";

pub(super) fn rules_for(own: &str, nodes: &[NetworkNode], faults: &[TestnetFault]) -> ShapingRules {
    let with_shape = |node: &NetworkNode| {
        let peer = Peer::from_public_key(&node.public_key?)?;
        Some((peer, shape(own, &node.name, faults)))
    };
    let uplink = slow_links(faults).find(|link| link.nodes == [own]);
    ShapingRules {
        peers: nodes.iter().filter_map(with_shape).collect(),
        other_peers: shape(own, OUTSIDE, faults),
        uplink_bits_per_second: uplink.and_then(rate_of),
    }
}

fn shape(own: &str, peer: &str, faults: &[TestnetFault]) -> LinkShape {
    let applies = |link: &&SlowLink| link.nodes.iter().all(|node| node == own || node == peer);
    let mut links: Vec<&SlowLink> = slow_links(faults).filter(applies).collect();
    // The rule that names most nodes decides, and between the rules of both ends the longer delay.
    links.sort_by_key(|link| std::cmp::Reverse((link.nodes.len(), link.delay_ms)));
    let delay_ms = links.iter().find_map(|link| link.delay_ms);
    // The rate of a single node limits its uplink, in place of a rate for all links.
    let with_rate = |link: &&SlowLink| link.nodes != [peer] && rate_of(link).is_some();
    LinkShape {
        cut: faults.iter().find_map(|fault| match fault {
            TestnetFault::Partition(partition) => cut(own, peer, partition),
            _ => None,
        }),
        delay: Duration::from_millis(delay_ms.unwrap_or(0)),
        bits_per_second: links.into_iter().find(with_rate).and_then(rate_of),
    }
}

fn cut(own: &str, peer: &str, partition: &Partition) -> Option<LinkCut> {
    let loses_incoming = partition.blocks(peer, own);
    // The receiver makes a one-way cut. A node outside the testnet would not, so it loses the link.
    if partition.blocks(own, peer) && (loses_incoming || peer == OUTSIDE) {
        return Some(LinkCut::Both);
    }
    loses_incoming.then_some(LinkCut::Incoming)
}

fn slow_links(faults: &[TestnetFault]) -> impl Iterator<Item = &SlowLink> {
    faults.iter().filter_map(|fault| match fault {
        TestnetFault::Link(link) => Some(link),
        _ => None,
    })
}

fn rate_of(link: &SlowLink) -> Option<NonZeroU64> {
    NonZeroU64::new(link.rate_bits_per_second?)
}
