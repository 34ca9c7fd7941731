//! Certifies the first block of a chain that was restored on separate hosts.
//!
//! The chain id fixes this block, so there is nothing to decide. `tintype restore` has signed it
//! with this node's key, or its signer does so here. Nodes ask each other for the block, and collect signatures until they have a
//! quorum. Then the restored state becomes an ordinary snapshot.
//!
//! A node without that state, such as a sentry, passes the signatures on ([`relay`]).

use super::trust::light_block;
use crate::{
    past::{Past, first_state},
    replica::remote::{RemoteSigner, Signable},
    runtime::{NodeError, services::Services},
    tasks,
};
use futures_util::future::join_all;
use ledger::{
    certificate::{CommitSignature, SignedContent},
    light::LightBlock,
    store::disk::remove_file,
    units::{Height, Power},
};
use p2p::PeerInfo;
use std::{collections::VecDeque, path::Path, sync::Arc, time::Duration};
use tokio::time::{sleep, timeout};

const ASK_EVERY: Duration = Duration::from_millis(200);
/// How long a silent peer may delay the next round of requests.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);
const FAILED: &str = "cannot use the restored state; run `tintype restore` again";

/// Waits for a quorum, and writes the first snapshot. Returns false if the chain has gone on, and no
/// peer has its first block: then this node joins like a new one.
pub async fn certify(
    services: &Services,
    past: &Past,
    state_file: &Path,
) -> Result<bool, NodeError> {
    let mut first = past.first_block().map_err(NodeError::os(FAILED))?;
    let height = first.header.height;
    let mut logged = String::new();
    loop {
        let has_gone_on = services.chain.highest_certified() > height;
        if let Some(own) = ask_signer(services, &first).await {
            add_signatures(&mut first, &own);
            past.set_first_block(&first)
                .map_err(NodeError::os(FAILED))?;
        }
        for theirs in blocks_of_peers(services, height).await {
            if add_signatures(&mut first, &theirs) {
                // Peers read them from here, so they also reach validators that are not connected.
                past.set_first_block(&first)
                    .map_err(NodeError::os(FAILED))?;
            }
        }
        let lacking = lacking(services, &first);
        services
            .monitor
            .diagnostics
            .set_no_snapshot(lacking.as_deref());
        match lacking {
            None => break,
            Some(_) if has_gone_on => return Ok(false),
            Some(why) if why != logged => {
                tracing::info!("{why}");
                logged = why;
            }
            Some(_) => {}
        }
        sleep(ASK_EVERY).await;
    }
    let state = first_state::read(state_file, &first.header).map_err(NodeError::os(FAILED))?;
    let written = services.snapshots.take_now(state, first.certified()).await;
    written.map_err(|error| NodeError::Sync(error.to_string()))?;
    remove_file(state_file)?;
    tracing::info!(%height, "a quorum has signed the first block of the restored chain");
    Ok(true)
}

/// Collects the validators' signatures and shows them to peers, until the chain has begun.
pub async fn relay(services: &Services) {
    let height = services.id.genesis.base_height();
    let mut candidates = VecDeque::new();
    while services.chain.highest_certified() < height {
        for theirs in blocks_of_peers(services, height).await {
            if theirs.header.chain == services.id.chain_id
                && theirs.validators == *services.chain.genesis_validators()
            {
                add_candidate(&mut candidates, &theirs);
            }
        }
        // This node cannot tell which block is the right one, so it shows them in turn.
        candidates.rotate_left(candidates.len().min(1));
        let shown = candidates.front().cloned();
        services.peers.sync_status.set_relayed_first_block(shown);
        sleep(ASK_EVERY).await;
    }
}

/// A faulty validator can sign other blocks. Only its first signature counts, so there are no more
/// candidates than validators.
fn add_candidate(candidates: &mut VecDeque<LightBlock>, theirs: &LightBlock) {
    let subject = |block: &LightBlock| (block.certificate.block, block.certificate.round);
    let mut new = theirs.clone();
    new.certificate.signatures.retain(|signed| {
        let mut known = candidates
            .iter()
            .flat_map(|one| &one.certificate.signatures);
        known.all(|known| known.validator != signed.validator)
    });
    if let Some(known) = candidates
        .iter_mut()
        .find(|one| subject(one) == subject(&new))
    {
        add_signatures(known, &new);
        return;
    }
    let mut candidate = new.clone();
    candidate.certificate.signatures.clear();
    let (header, certificate) = (&new.header, &new.certificate);
    if (certificate.height, certificate.block) == (header.height, header.hash())
        && add_signatures(&mut candidate, &new)
    {
        candidates.push_back(candidate);
    }
}

/// The unverified blocks of this height that peers have.
async fn blocks_of_peers(services: &Services, height: Height) -> Vec<LightBlock> {
    let network = &services.peers.network;
    let ask = |info: &PeerInfo| timeout(ANSWER_TIMEOUT, light_block(network, info.peer, height));
    let answers = join_all(network.peers().iter().map(ask)).await;
    let blocks = answers.into_iter().filter_map(|answer| answer.ok()?);
    blocks
        .filter(|block| block.header.height == height)
        .collect()
}

/// The block with the signature of this node's signer, if it has one and the block lacks that.
async fn ask_signer(services: &Services, first: &LightBlock) -> Option<LightBlock> {
    let signer = Arc::clone(services.signer.as_ref()?);
    let validator = services.id.public_key.address();
    let mut signatures = first.certificate.signatures.iter();
    (!signatures.any(|signed| signed.validator == validator)).then_some(())?;
    let vote = first.certificate.vote(validator);
    let lock = None;
    let signed = tasks::spawn_blocking(move || signer.sign(&Signable::Vote { vote, lock }));
    let (_, signature) = signed.await.ok()??;
    let mut own = first.clone();
    own.certificate.signatures = vec![CommitSignature {
        validator,
        signature,
    }];
    Some(own)
}

/// Returns whether any was new. At most one signature is checked in vain.
fn add_signatures(own: &mut LightBlock, theirs: &LightBlock) -> bool {
    let before = own.certificate.signatures.len();
    for signed in &theirs.certificate.signatures {
        let Err(at) = own
            .certificate
            .signatures
            .binary_search_by_key(&signed.validator, |s| s.validator)
        else {
            continue;
        };
        let vote = own.certificate.vote(signed.validator);
        let signer = own.validators.get(&signed.validator);
        if signer.is_none_or(|v| {
            vote.verify(&own.header.chain, &v.public_key, &signed.signature)
                .is_err()
        }) {
            break;
        }
        own.certificate.signatures.insert(at, *signed);
    }
    own.certificate.signatures.len() > before
}

/// Names the validators that have not signed. `None` if a quorum has.
fn lacking(services: &Services, first: &LightBlock) -> Option<String> {
    let signatures = &first.certificate.signatures;
    let (signed, absent): (Vec<_>, Vec<_>) = services.id.genesis.validators.iter().partition(|v| {
        signatures
            .iter()
            .any(|s| s.validator == v.public_key.address())
    });
    let names: Vec<&str> = absent.iter().map(|v| v.name.as_str()).collect();
    (!first.validators.is_quorum(Power(signed.iter().map(|v| v.power.0).sum()))).then(|| {
        format!("the restored chain begins when a quorum is up, and still lacks {}; all must have the chain id {}", names.join(", "), services.id.chain_id)
    })
}
