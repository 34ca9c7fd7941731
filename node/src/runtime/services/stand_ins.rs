//! Which node stands for each validator whose key is with a signer.

use crate::runtime::{chain_view::ChainView, lock, threads::clock};
use ledger::{
    envelope::NodeCertificate,
    hash::ChainId,
    keys::{InvalidSignature, PublicKey},
    untrusted::Untrusted,
};
use p2p::{Network, Peer};
use std::{
    collections::BTreeMap,
    sync::Mutex,
    time::{Duration, Instant},
};
use tokio::sync::Notify;

/// How long a node counts as ready to vote after it has said so. It does that every five seconds.
const CANDIDATE_FOR: Duration = Duration::from_secs(8);
/// More than a node has peers.
const CANDIDATES_MAX: usize = 256;

pub struct StandIns {
    network: Network,
    /// The newest certificate of each validator.
    certificates: Mutex<BTreeMap<PublicKey, NodeCertificate>>,
    /// The nodes whose signers would vote if their keys were added as validators.
    candidates: Mutex<BTreeMap<PublicKey, (NodeCertificate, Instant)>>,
    /// Notified when peers should get the certificates.
    pub is_due: Notify,
}

impl StandIns {
    pub fn new(network: Network) -> Self {
        Self {
            network,
            certificates: Mutex::default(),
            candidates: Mutex::default(),
            is_due: Notify::new(),
        }
    }

    /// Keeps a certificate if it is a validator's newest. Only then are its signatures checked.
    pub fn add(
        &self,
        new: NodeCertificate,
        (chain, id): (&ChainView, &ChainId),
    ) -> Result<(), InvalidSignature> {
        let validator = new.claim.validator;
        let is_newest = |all: &BTreeMap<PublicKey, NodeCertificate>| {
            (all.get(&validator)).is_none_or(|known| known.claim.ends < new.claim.ends)
        };
        if !counts(&new, chain) || !is_newest(&lock(&self.certificates)) {
            return Ok(());
        }
        let new = Untrusted::new(new).verify(id)?;
        let mut all = lock(&self.certificates);
        if is_newest(&all) {
            all.insert(validator, new);
            self.publish(&all);
        }
        Ok(())
    }

    /// Notes a certificate that its node has sent itself, for a key that is no validator.
    pub fn add_candidate(
        &self,
        new: NodeCertificate,
        (chain, id): (&ChainView, &ChainId),
    ) -> Result<(), InvalidSignature> {
        let node = new.claim.node;
        if chain.is_validator(&new.claim.validator) || new.claim.ends <= clock::now().unix {
            return Ok(());
        }
        if self.candidate(&node) != Some(new) {
            Untrusted::new(new).verify(id)?;
            if node == self.network.local().public_key() {
                self.is_due.notify_one();
            }
        }
        let mut all = lock(&self.candidates);
        all.retain(|other, (_, at)| *other != node && at.elapsed() < CANDIDATE_FOR);
        if all.len() < CANDIDATES_MAX {
            all.insert(node, (new, Instant::now()));
        }
        Ok(())
    }

    pub fn candidate(&self, node: &PublicKey) -> Option<NodeCertificate> {
        let (certificate, at) = *lock(&self.candidates).get(node)?;
        (at.elapsed() < CANDIDATE_FOR).then_some(certificate)
    }

    /// Forgets the certificates that no longer count, and returns the others.
    pub fn valid(&self, chain: &ChainView) -> Vec<NodeCertificate> {
        let mut all = lock(&self.certificates);
        let before = all.len();
        all.retain(|_, certificate| counts(certificate, chain));
        if all.len() < before {
            self.publish(&all);
        }
        all.values().copied().collect()
    }

    fn publish(&self, all: &BTreeMap<PublicKey, NodeCertificate>) {
        let node = |signed: &NodeCertificate| Peer::from_public_key(&signed.claim.node);
        let nodes = all.iter().filter_map(|(key, one)| Some((*key, node(one)?)));
        self.network.set_stand_ins(nodes.collect());
        self.is_due.notify_one();
    }
}

fn counts(NodeCertificate { claim, .. }: &NodeCertificate, chain: &ChainView) -> bool {
    claim.ends > clock::now().unix
        && chain.is_validator(&claim.validator)
        && !chain.is_validator(&claim.node)
}
