//! Fetches the [record](crate::directory) that a node signed before it lost its folder.
//!
//! A peer can withhold the record or send an older one, but cannot forge one.

use super::{PATIENCE, Visit};
use crate::directory::{NodeRecord, SignedRecord};
use futures_util::future::join_all;
use ledger::keys::PublicKey;
use p2p::{Peer, Request, Response};
use std::collections::BTreeSet;

impl Visit<'_> {
    /// The newest record among the first answers that contain one.
    pub(super) fn record_of(&self, key: PublicKey) -> Option<NodeRecord> {
        let mut asked = BTreeSet::from([key]);
        self.patiently(|| {
            let mut peers = self.peers();
            peers.retain(|info| asked.insert(info.peer.public_key()));
            let requests = peers.iter().map(|info| self.record_from(info.peer, key));
            let answers = self.runtime.block_on(join_all(requests));
            let newest = answers
                .into_iter()
                .flatten()
                .max_by_key(|record| record.time);
            let has_asked_all = self
                .invitation
                .peers
                .iter()
                .all(|(peer, _)| asked.contains(peer));
            (newest.is_some() || has_asked_all).then_some(newest)
        })?
    }

    async fn record_from(&self, peer: Peer, key: PublicKey) -> Option<NodeRecord> {
        let request = self.network.request(peer, Request::Records);
        let Ok(Ok(Response::Records(all))) = tokio::time::timeout(PATIENCE, request).await else {
            return None;
        };
        let claimed = all
            .iter()
            .filter_map(|bytes| SignedRecord::decode(&bytes.0))
            .find(|one| one.claim().record.key == key)?;
        let signed = SignedRecord::verify(&claimed, &self.invitation.chain_id).ok()?;
        Some(signed.record)
    }
}
