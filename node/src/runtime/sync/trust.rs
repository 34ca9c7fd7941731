//! Decides which validators a new node trusts: those of the genesis, or those of a block that the operator has named by height and hash.
//!
//! The hash identifies the block, whichever peer sends it: the header must have this hash, and it contains the hash of the validator set.
//! No peer is penalized for sending another block, since the operator may have made a mistake.

use crate::runtime::{
    NodeError, chain_view::ChainView, monitoring::jobs::Job, services::Services, threads::clock,
};
use futures_util::{
    future::join_all,
    stream::{FuturesUnordered, StreamExt},
};
use ledger::{
    light::{
        Checkpoint, Clock, FollowError, HeaderPath, LightBlock, TRUSTING_PERIOD_MS, TrustRoot,
        TrustedHeader,
    },
    units::{Height, TimestampMs},
    validators::ValidatorSet,
};
use p2p::{Network, Peer, Request, Response};
use std::{
    cell::Cell,
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::sync::watch;

/// How long to ask peers for the trusted block before giving up.
const GIVE_UP_AFTER: Duration = Duration::from_secs(60);
/// How long, and with how many headers, a peer may take to prove its snapshot's validators.
const HEADERS_TIMEOUT: Duration = Duration::from_secs(10);
const HEADERS_MAX: usize = 256;
const NO_ANSWER: &str = "no peer answered";
/// How long to wait before asking all peers again.
const RETRY_AFTER: Duration = Duration::from_millis(500);

/// The validators whose signatures are trusted, and the lowest height at which they are.
pub struct Trust {
    pub validators: ValidatorSet,
    pub height_min: Height,
}

/// Whether a header is too old for its validators to be trusted. They may have sold or lost their keys since, and whoever has these could
/// sign a false snapshot. The genesis's validators are always trusted, unless the operator names a block.
pub fn has_expired(time: TimestampMs) -> bool {
    is_older_than_trusted(time, clock::now().unix)
}

fn is_older_than_trusted(time: TimestampMs, now: TimestampMs) -> bool {
    now.0.saturating_sub(time.0) > TRUSTING_PERIOD_MS
}

/// Why [`has_expired`] prevents fetching a snapshot, and what to do about it.
const EXPIRED: &str = "no snapshot can be verified: the last block of this node is more than 14 days old, and the keys of the validators that \
                       it knows may have been stolen since. Ask somebody you trust for the hash of a recent block, and start the node \
                       with --trust HEIGHT:HASH";

/// Reports that no snapshot is fetched because of [`has_expired`]: in the log, and in the status if no peer has the next block.
pub fn report_expired(services: &Services, height: Height) {
    tracing::warn!(%height, "{EXPIRED}");
    services.diagnostics.set_no_snapshot(Some(EXPIRED));
}

/// The validators that a node with a state trusts for newer snapshots: those of its last block, or of a newer block that the operator
/// trusts. `None` if the last block is too old and there is no such block. Then the node continues with blocks, whose certificates it
/// verifies against its own state.
pub async fn for_node_with_state(
    services: &Arc<Services>,
    checkpoint: Option<Checkpoint>,
    height_min: Height,
    stopping: watch::Receiver<bool>,
) -> Option<Trust> {
    let head = services.chain.head();
    let head = head.filter(|head| has_expired(head.header.time));
    let Some(own) = head.map(|head| head.header.height) else {
        let own = services.chain.validators()?;
        let proven = match is_next_block_gone(services) {
            true => from_headers(services).await,
            false => None,
        };
        return Some(Trust {
            validators: proven.map_or(own, |trust| trust.validators),
            height_min,
        });
    };
    let Some(checkpoint) = checkpoint.filter(|checkpoint| checkpoint.height > own) else {
        report_expired(services, own);
        return None;
    };
    match from_checkpoint(services, checkpoint, stopping).await {
        Ok(trust) => trust.map(|trust| Trust {
            height_min: trust.height_min.max(height_min),
            ..trust
        }),
        Err(error) => {
            tracing::warn!(%error, "not fetching a snapshot");
            None
        }
    }
}

/// The validators that a node without a state trusts: those of the genesis, or of the block that the operator trusts. `None` if the node was
/// told to stop.
///
/// # Errors
/// [`NodeError::Trust`] if no peer sends the block, [`NodeError::Genesis`] if the genesis has no validators.
pub async fn for_new_node(
    services: &Arc<Services>,
    checkpoint: Option<Checkpoint>,
    stopping: watch::Receiver<bool>,
) -> Result<Option<Trust>, NodeError> {
    if let Some(checkpoint) = checkpoint {
        let trust = from_checkpoint(services, checkpoint, stopping).await?;
        // Clients that trust the genesis need the headers that lead to other validators.
        if trust
            .as_ref()
            .is_some_and(|trust| trust.validators != *services.chain.genesis_validators())
        {
            from_headers(services).await;
        }
        return Ok(trust);
    }
    // Otherwise, a node that can verify no snapshot executes the blocks.
    if (services.id.genesis.continues.is_some() || is_next_block_gone(services))
        && let Some(trust) = from_headers(services).await
    {
        return Ok(Some(trust));
    }
    let validators = services.id.genesis.validator_set();
    Ok(Some(Trust {
        validators: validators.map_err(|e| NodeError::Genesis(e.to_string()))?,
        height_min: Height(1),
    }))
}

/// Whether all peers have pruned the block that this node needs next.
fn is_next_block_gone(services: &Services) -> bool {
    let next = services.chain.latest().next();
    let mut peers = services.heads.histories().into_iter();
    !peers.any(|peer| peer.earliest_block.is_some_and(|first| first <= next))
}

/// The validators of the newest offered snapshot to which a peer's headers lead from this node's
/// last block, or from the genesis. These headers are kept, so that others can follow them, too.
async fn from_headers(services: &Services) -> Option<Trust> {
    let root = &TrustRoot::Header(match services.chain.head() {
        Some(head) => {
            let block = LightBlock::new(head, services.chain.validators()?);
            TrustedHeader::block(block.checkpoint(), block).ok()?
        }
        None => TrustedHeader::genesis(&services.id.genesis).ok()?,
    });
    let offers = services
        .heads
        .all()
        .into_iter()
        .filter_map(|(peer, status)| {
            let height = status.snapshots.iter().map(|offer| offer.height).max()?;
            Some(tokio::time::timeout(
                HEADERS_TIMEOUT,
                follow_peer(&services.network, root, peer, height),
            ))
        });
    let proven = join_all(offers).await.into_iter().flatten().flatten();
    let (newest, path) = proven.max_by_key(|(block, _)| block.header.height)?;
    let is_change = newest.validators != services.chain.next_validators();
    let kept = path
        .values()
        .chain(is_change.then_some(&newest))
        .try_for_each(|block| services.chain.kept_headers.keep(block));
    services.jobs.report(Job::StoreValidators, kept);
    Some(Trust {
        validators: newest.validators,
        height_min: Height(1),
    })
}

/// A peer's unverified header. One that has pruned it sends the next one that it has.
pub async fn light_block(network: &Network, peer: Peer, height: Height) -> Option<LightBlock> {
    match network.request(peer, Request::Light { height }).await {
        Ok(Response::Light(Some(bytes))) => LightBlock::decode(&bytes.0).ok(),
        _ => None,
    }
}

/// The verified header of `height`, and the headers that lead to it.
pub async fn follow_peer(
    network: &Network,
    root: &TrustRoot,
    peer: Peer,
    height: Height,
) -> Option<(LightBlock, HeaderPath)> {
    let ask = |height| light_block(network, peer, height);
    let (target, mut answers) = (ask(height).await?, BTreeMap::<Height, LightBlock>::new());
    while answers.len() < HEADERS_MAX {
        // Verifying cannot wait for an answer, so it is repeated with each one.
        let unasked = Cell::new(None);
        let or_later = |height| {
            let answer = answers.get(&height).cloned();
            unasked.set(unasked.get().or(answer.is_none().then_some(height)));
            answer
        };
        let exact = |height| {
            or_later(height)
                .filter(|block| block.header.height == height)
                .ok_or(())
        };
        let verified = root.verify_across_gaps(
            &target,
            &Clock::TIMELESS,
            &HeaderPath::new(),
            exact,
            or_later,
        );
        match (verified, unasked.into_inner()) {
            (Ok(path), _) => return Some((target, path)),
            (Err(FollowError::Fetch { .. }), Some(height)) => {
                answers.insert(height, ask(height).await?)
            }
            (Err(_), _) => return None,
        };
    }
    None
}

/// Asks peers for the trusted block until one sends it. `None` if the node was told to stop.
async fn from_checkpoint(
    services: &Arc<Services>,
    checkpoint: Checkpoint,
    mut stopping: watch::Receiver<bool>,
) -> Result<Option<Trust>, NodeError> {
    let begun = Instant::now();
    let mut last = NO_ANSWER.to_owned();
    while begun.elapsed() < GIVE_UP_AFTER {
        let trust = tokio::select! {
            trust = ask_all_peers(services, checkpoint, &mut last) => trust,
            _ = stopping.wait_for(|stop| *stop) => return Ok(None),
        };
        if trust.is_some() {
            return Ok(trust);
        }
        let why = format!("no peer has sent the trusted block {checkpoint} yet: {last}");
        services.diagnostics.set_no_snapshot(Some(&why));
        tokio::select! {
            () = tokio::time::sleep(RETRY_AFTER) => {}
            _ = stopping.wait_for(|stop| *stop) => return Ok(None),
        }
    }
    Err(NodeError::Trust {
        checkpoint,
        why: last,
    })
}

/// Compares this node's own block with the trusted one, as soon as the node has it. Returns an error if they differ, and never otherwise.
///
/// A node that was offline for a long time, or that executes all blocks from the genesis on, could not notice otherwise that somebody has signed
/// false blocks with old validator keys.
pub async fn wait_for_false_block(chain: &ChainView, checkpoint: Checkpoint) -> NodeError {
    let Checkpoint { height, hash } = checkpoint;
    loop {
        match chain.block(height) {
            Ok(Some(block)) if block.block.header.hash() == hash => std::future::pending().await,
            Ok(Some(block)) => {
                return NodeError::FalseChain {
                    height,
                    found: block.block.header.hash(),
                    trusted: hash,
                };
            }
            // The block is still to come, or its log cannot be read, which is reported elsewhere.
            Ok(None) | Err(_) => tokio::time::sleep(RETRY_AFTER).await,
        }
    }
}

/// Asks all peers once for the trusted block. Stores in `last_error` why a peer did not send it.
async fn ask_all_peers(
    services: &Services,
    checkpoint: Checkpoint,
    last_error: &mut String,
) -> Option<Trust> {
    let height = checkpoint.height;
    // Ask all peers at the same time, so that a silent one delays nothing.
    let ask = |peer| async move {
        let request = Request::Light { height };
        (peer, services.network.request(peer, request).await)
    };
    let peers = services.network.peers();
    let mut asked: FuturesUnordered<_> = peers.iter().map(|info| ask(info.peer)).collect();
    while let Some((peer, answer)) = asked.next().await {
        let payload = match answer {
            Ok(Response::Light(Some(payload))) => payload,
            Ok(Response::Light(None)) if last_error == NO_ANSWER => {
                "no peer that answered has this block".clone_into(last_error);
                continue;
            }
            _ => continue,
        };
        match verify_block(services, checkpoint, &payload.0) {
            Ok(validators) => {
                tracing::info!(%checkpoint, %peer, "received the trusted block");
                services.diagnostics.set_no_snapshot(None);
                return Some(Trust {
                    validators,
                    height_min: height,
                });
            }
            // Log each reason only once, however many peers cause it.
            Err(why) if why == *last_error => {}
            Err(why) => {
                tracing::warn!(%checkpoint, %peer, why, "a peer sent a block that is not the trusted one");
                *last_error = why;
            }
        }
    }
    None
}

fn verify_block(
    services: &Services,
    checkpoint: Checkpoint,
    bytes: &[u8],
) -> Result<ValidatorSet, String> {
    let block = LightBlock::decode(bytes).map_err(|e| e.to_string())?;
    if block.header.height > checkpoint.height {
        return Err("peers have pruned it: trust a newer block".into());
    }
    let trusted = TrustedHeader::block(checkpoint, block).map_err(|e| e.to_string())?;
    if trusted.chain() != services.id.chain_id {
        return Err("it belongs to another chain than genesis.json".into());
    }
    Ok(trusted.validators().clone())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn validators_are_trusted_for_two_weeks() {
        let day_ms = 24 * 3600 * 1000;
        let now = TimestampMs(1_000 * day_ms);
        let expired = |days: u64| is_older_than_trusted(TimestampMs(now.0 - days * day_ms), now);
        assert!(!expired(0) && !expired(14) && expired(15));
        let ahead = TimestampMs(now.0 + day_ms);
        assert!(!is_older_than_trusted(ahead, now), "a clock that is behind");
    }
}
