//! Owns the records that this node has received, and its own. See [`crate::directory`].

use super::identity::Identity;
use crate::{
    config::{Config, NodeDir},
    directory::{
        ApiEndpoint, FolderStamp, Isolation, LastContact, NodeRecord, SavedDirectory, SignedRecord,
        StoredRecord, describe, dialable,
    },
    runtime::{lock, monitoring::absence::SpareOverLinks, threads::clock},
};
use api_types::ListedNode;
use ledger::{
    codec,
    hash::{Address, ChainId},
    keys::{PublicKey, SecretKey},
    store::StoreError,
    units::TimestampMs,
};
use p2p::{Fault, Network, Payload, Peer, RECORDS_SENT_MAX};
use std::{
    collections::{BTreeMap, BTreeSet},
    net::Ipv4Addr,
    sync::{Mutex, OnceLock},
    time::Instant,
};
use tokio::sync::Notify;

/// Addresses that the advice for an isolated node lists.
const PEERS_ADVISED_MAX: usize = 3;

/// What the last check of the links between the validators has found.
#[derive(Default)]
pub(super) struct MissingLinks {
    pub since: BTreeMap<[Address; 2], Instant>,
    pub notice: Option<String>,
    pub spare: Option<SpareOverLinks>,
}

pub struct Directory {
    dir: NodeDir,
    config: Config,
    key: SecretKey,
    chain: ChainId,
    /// Set once the API listens. The configuration may have port 0.
    pub http: OnceLock<ApiEndpoint>,
    records: Mutex<BTreeMap<PublicKey, StoredRecord>>,
    folder: Option<FolderStamp>,
    last_contact: Mutex<Option<LastContact>>,
    /// Set while this node must not dial the nodes that it knows.
    isolation: Mutex<Option<Isolation>>,
    pub(super) missing_links: Mutex<MissingLinks>,
    /// What the file has.
    saved: Mutex<Option<SavedDirectory>>,
    /// The peers that have sent their records since they connected.
    pub asked: Mutex<BTreeSet<Peer>>,
    /// Notified when a peer has connected.
    pub is_due: Notify,
}

impl Directory {
    pub fn open(dir: &NodeDir, config: &Config, key: &SecretKey, id: &Identity) -> Self {
        let saved = SavedDirectory::read(dir).filter(|_| config.p2p.discovery);
        let last_contact = saved.as_ref().and_then(|one| one.last_contact.clone());
        // A changed record would get this node blocked by its peers.
        let is_intact = |stored: &StoredRecord| {
            let decoded = SignedRecord::decode(&codec::encode(&stored.signed));
            decoded.is_some_and(|one| SignedRecord::verify(&one, &id.chain_id).is_ok())
        };
        let records = saved
            .into_iter()
            .flat_map(|saved| saved.records)
            .filter(is_intact);
        Self {
            dir: dir.clone(),
            config: config.clone(),
            key: key.clone(),
            chain: id.chain_id,
            http: OnceLock::new(),
            records: Mutex::new(records.map(|one| (one.signed.record.key, one)).collect()),
            folder: FolderStamp::of(dir),
            last_contact: Mutex::new(last_contact),
            isolation: Mutex::default(),
            missing_links: Mutex::default(),
            saved: Mutex::default(),
            asked: Mutex::default(),
            is_due: Notify::new(),
        }
    }

    pub const fn discovers(&self) -> bool {
        self.config.p2p.discovery
    }

    pub const fn has_configured_peers(&self) -> bool {
        !self.config.p2p.peers.is_empty()
    }

    pub(super) const fn config(&self) -> &Config {
        &self.config
    }

    /// Decides at the start whether this node may dial the nodes that it knows.
    pub async fn check_isolation(&self, own: Peer) {
        if self.has_configured_peers() {
            return;
        }
        let last_contact = lock(&self.last_contact).clone();
        let isolation = match last_contact {
            Some(last) => last.isolation(&self.dir, own).await,
            None => Some(Isolation::MayBeCopy),
        };
        if matches!(isolation, Some(Isolation::OriginalRuns(_))) {
            // At the clone's next start, the original may be down for a moment.
            *lock(&self.last_contact) = None;
        }
        *lock(&self.isolation) = isolation;
    }

    pub fn is_isolated(&self) -> bool {
        lock(&self.isolation).is_some()
    }

    /// The cause and its fix, if this node knows addresses that it does not dial.
    pub(super) fn why_isolated(&self) -> Option<String> {
        let isolation = lock(&self.isolation).clone()?;
        let saved = lock(&self.saved);
        let others = saved
            .as_ref()?
            .nodes
            .iter()
            .filter(|node| node.node_key != self.key.public_key());
        let known = others.filter_map(|node| node.p2p.first());
        let known = Vec::from_iter(known.take(PEERS_ADVISED_MAX));
        (!known.is_empty()).then(|| {
            format!(
                "it dials nobody, because {isolation}. If no other node will run with its key, \
                 set `peers = {known:?}` in tintype.toml, and restart it"
            )
        })
    }

    /// Ends the isolation, and remembers how this node runs, if it has a peer.
    pub fn note_contact(&self, network: &Network) {
        if network.peers().is_empty() {
            return;
        }
        *lock(&self.isolation) = None;
        *lock(&self.last_contact) = Some(LastContact {
            folder: self.folder,
            had_configured_peers: self.has_configured_peers(),
            listened_at: dialable(&[], &listening(network)),
        });
    }

    /// The peer may have started again, with other addresses.
    pub fn on_connected(&self, peer: Peer) {
        lock(&self.asked).remove(&peer);
        self.is_due.notify_one();
    }

    /// Without discovery, it has only the name.
    fn own_record(&self, network: &Network, time: TimestampMs) -> NodeRecord {
        let advertised = &self.config.p2p.advertise;
        let mut p2p = dialable(advertised, &listening(network));
        p2p.retain(|_| self.discovers());
        let bound = || Some(self.http.get()?.url(&p2p));
        let http = self.config.http.advertise.clone().or_else(bound);
        NodeRecord {
            key: self.key.public_key(),
            time,
            name: self.config.name.clone(),
            p2p,
            is_advertised: !advertised.is_empty(),
            http: http.filter(|_| self.discovers()),
        }
    }

    /// Notes where the peers are, and signs this node's record if the known one is out of date.
    pub fn observe(&self, network: &Network) {
        let (own, mut records) = (self.key.public_key(), lock(&self.records));
        for info in network.peers() {
            if let Some(stored) = records.get_mut(&info.peer.public_key()) {
                stored.seen_at = p2p::ip(&info.address);
            }
        }
        let known = records.remove(&own).map(|stored| stored.signed);
        let last = known
            .as_ref()
            .map_or(TimestampMs(0), |signed| signed.record.time);
        let mut record = self.own_record(network, last);
        let signed = known
            .filter(|known| known.record == record)
            .unwrap_or_else(|| {
                // Peers may have a record from when this node's clock was ahead.
                record.time = TimestampMs(last.0.saturating_add(1)).max(clock::now().unix);
                SignedRecord::new(record, &self.chain, &self.key)
            });
        let seen_at = Some(Ipv4Addr::LOCALHOST.into());
        records.insert(own, StoredRecord { signed, seen_at });
    }

    /// Keeps the newer records of the `listed` nodes. At most one signature is checked in vain.
    pub fn add(&self, received: &[Payload], listed: &BTreeSet<PublicKey>) -> Result<(), Fault> {
        for Payload(bytes) in received {
            let claimed = SignedRecord::decode(bytes).ok_or(Fault::Malformed)?;
            let NodeRecord { key, time, .. } = claimed.claim().record;
            let mut records = lock(&self.records);
            let known = records.get(&key);
            if listed.contains(&key) && known.is_none_or(|known| known.signed.record.time < time) {
                let signed =
                    SignedRecord::verify(&claimed, &self.chain).map_err(|_| Fault::Forged)?;
                records.insert(
                    key,
                    StoredRecord {
                        signed,
                        seen_at: None,
                    },
                );
            }
        }
        Ok(())
    }

    /// The answer for a peer.
    pub fn records(&self, only_own: bool) -> Vec<Payload> {
        let (own, records) = (self.key.public_key(), lock(&self.records));
        let sent = records.iter().filter(|(key, _)| !only_own || **key == own);
        sent.map(|(_, stored)| codec::encode(&stored.signed).into())
            .take(RECORDS_SENT_MAX)
            .collect()
    }

    pub fn describe(&self, nodes: &mut [ListedNode]) {
        describe(nodes, &lock(&self.records));
    }

    /// Forgets the records of all other nodes.
    pub fn retain(&self, listed: &BTreeSet<PublicKey>) {
        lock(&self.records).retain(|key, _| listed.contains(key));
    }

    /// Writes the file, if it is out of date.
    pub fn save(&self, nodes: Vec<ListedNode>) -> Result<(), StoreError> {
        let new = SavedDirectory {
            chain_id: self.chain,
            node_key: self.key.public_key(),
            nodes,
            records: lock(&self.records).values().cloned().collect(),
            last_contact: lock(&self.last_contact).clone(),
        };
        let mut saved = lock(&self.saved);
        if saved.as_ref() != Some(&new) || !self.dir.nodes_file().exists() {
            new.write(&self.dir)?;
            *saved = Some(new);
        }
        Ok(())
    }
}

fn listening(network: &Network) -> Vec<String> {
    network
        .listening()
        .iter()
        .map(ToString::to_string)
        .collect()
}
