//! Keeps the branches of a chain apart that went back, as after `testnet load`.
//!
//! Along one history, each block is later than its parent. So two final blocks whose heights and
//! times are in opposite orders belong to different histories, and the later block to the live one.
//!
//! That does not protect a testnet right after a load: the abandoned blocks continue its last one,
//! with valid certificates. So its nodes take nothing from a peer outside the testnet until that
//! shows a block that was made after the load. They answer its requests all the time. A node that
//! knows that it is on an abandoned branch answers none.

use crate::runtime::{
    chain_view::ChainView,
    monitoring::diagnostics::WentBack,
    services::{Services, peer_branches::PeerBranches, peer_heads::check_head},
};
use ledger::{
    block::{CertifiedHeader, Header},
    light::LightBlock,
};
use p2p::{Network, Peer, Request, Response};

/// Where a peer's last block is, seen from this node's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Branch {
    /// Nothing shows that the histories differ.
    Same,
    /// The chain went back, and this node is on the history that it left.
    Newer,
    /// The chain went back, and the peer is on the history that it left.
    Abandoned,
}

/// Whether this node can follow a peer, given the last block of each. Records which of the
/// two is on an abandoned branch.
pub(super) async fn can_follow(
    services: &Services,
    peer: Peer,
    head: Option<&Header>,
    is_proven: bool,
    own: Option<CertifiedHeader>,
) -> bool {
    let (network, branches) = (&services.peers.network, &services.peers.branches);
    let is_after = |time| is_proven && head.is_some_and(|head| head.time > time);
    let load = branches.outside_of(peer);
    let has_weight = is_proven || services.chain.is_validator(&network.key_of(peer));
    let branch = match (head.filter(|_| has_weight), own) {
        _ if load.is_some_and(|load| !is_after(load.time)) => Branch::Abandoned,
        (Some(theirs), Some(own)) => compare(services, peer, theirs, is_proven, &own).await,
        _ => Branch::Same,
    };
    branches.record(peer, branch != Branch::Abandoned);
    match branch {
        Branch::Same => true,
        // A node that follows some spaces has no blocks. The next snapshot replaces all it has.
        Branch::Newer => services.chain.head().is_none(),
        Branch::Abandoned => false,
    }
}

async fn compare(
    services: &Services,
    peer: Peer,
    theirs: &Header,
    mut is_proven: bool,
    own: &CertifiedHeader,
) -> Branch {
    let diagnostics = &services.monitor.diagnostics;
    let (network, branches) = (&services.peers.network, &services.peers.branches);
    let block = own.certificate.block;
    diagnostics.record_own_head(Some(block));
    // A peer changes its history only by a restart, so one answer per connection is enough.
    let is_in_doubt = !services.peers.heads.contains(&peer)
        || diagnostics.went_back().is_some()
        || services.monitor.alarms.diverged().is_some();
    let mut branch = branch_of(theirs, &own.header);
    if branch == Branch::Same
        && theirs.height > own.header.height
        && is_in_doubt
        && let Some(next) = block_beside(network, peer, own).await
    {
        is_proven = check_head(&services.chain, &services.id.chain_id, &next);
        branch = Branch::Newer;
    }
    if branch == Branch::Newer {
        // If the validators have changed on this node's branch, it cannot verify the other one.
        let validators = services.chain.next_validators();
        is_proven |= branches.record_claim(peer, block, &validators, |peer| network.key_of(peer));
        if is_proven {
            let height = own.header.height;
            diagnostics.set_went_back(WentBack { block, height });
        }
    }
    if is_proven { branch } else { Branch::Same }
}

/// The peer's block of the next height, unverified, if its parent is not `own`.
async fn block_beside(
    network: &Network,
    peer: Peer,
    own: &CertifiedHeader,
) -> Option<CertifiedHeader> {
    let height = own.header.height.next();
    let answer = network.request(peer, Request::Light { height });
    let Ok(Response::Light(Some(payload))) = answer.await else {
        return None;
    };
    let block = LightBlock::decode(&payload.0).ok()?;
    let is_beside = block.header.height == height && block.header.parent != own.certificate.block;
    is_beside.then_some(CertifiedHeader {
        header: block.header,
        certificate: block.certificate,
    })
}

/// Whether a block that a peer has only heard of may be on a branch that the chain has left.
pub fn is_abandoned(header: &Header, chain: &ChainView, branches: &PeerBranches) -> bool {
    let own = chain.head();
    branches.is_before_load(header.time)
        || own.is_some_and(|own| branch_of(header, &own.header) == Branch::Abandoned)
}

fn branch_of(theirs: &Header, own: &Header) -> Branch {
    if theirs.height <= own.height && theirs.time > own.time {
        Branch::Newer
    } else if theirs.height >= own.height && theirs.time < own.time {
        Branch::Abandoned
    } else {
        Branch::Same
    }
}
