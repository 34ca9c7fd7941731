//! Which node stands for each validator whose key is with a signer.

use crate::runtime::{chain_view::ChainView, lock, threads::clock};
use ledger::{
    envelope::NodeCertificate,
    hash::ChainId,
    keys::{InvalidSignature, PublicKey},
    untrusted::Untrusted,
};
use p2p::{Network, Peer};
use std::{collections::BTreeMap, sync::Mutex};
use tokio::sync::Notify;

pub struct StandIns {
    network: Network,
    /// The newest certificate of each validator.
    certificates: Mutex<BTreeMap<PublicKey, NodeCertificate>>,
    /// Notified when peers should get the certificates.
    pub is_due: Notify,
}

impl StandIns {
    pub fn new(network: Network) -> Self {
        Self {
            network,
            certificates: Mutex::default(),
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
