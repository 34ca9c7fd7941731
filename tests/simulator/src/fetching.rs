//! Requests between nodes. A request and its answer each cross a link, like any message.

use super::{
    Event, Simulation, Violation,
    network::{Answer, Packet},
};
use ledger::{block::CommittedBlock, keys::PublicKey, units::Height};
use node_network::{Fetched, Heartbeat, NetworkInput, OwnStatus, RequestId, STATUS_EVERY, Wanted};
use node_sync::heads::PeerStatus;
use replica::{Input, NotVoting, PeerHead, Replica};
use snapshot::{manifest::ManifestId, sync::ChunkRequest};
use std::{collections::HashMap, sync::Arc};

/// Most blocks in one answer.
const BLOCKS_AT_ONCE: usize = 16;
/// The blocks whose transactions a node finds by their ids.
const RECENT_BLOCKS: u64 = 256;
/// No back-off lets a node send one peer the same request more often within a second.
const REPEATS_PER_SECOND_MAX: u64 = 8;

/// What a node requests from another one.
#[derive(Clone, Debug)]
pub(super) enum Fetch {
    /// The last block, and which blocks and snapshots the peer has.
    Head,
    /// What the replica lacks.
    Data(Wanted),
    Object(SyncObject),
}

impl Fetch {
    pub(super) fn for_sync(wanted: Wanted) -> Self {
        match wanted {
            Wanted::Header(height) => Self::Object(SyncObject::Header(height)),
            Wanted::Blocks { from, max } => Self::Object(SyncObject::OldBlocks(from, max)),
            other => Self::Data(other),
        }
    }
}

/// What the state machines of sync request. It travels as bytes, which they must verify.
#[derive(Clone, Debug)]
pub(super) enum SyncObject {
    Header(Height),
    Manifest(ManifestId),
    Chunk(Box<ChunkRequest>),
    OldBlocks(Height, u32),
}

impl Simulation {
    /// Returns the number of the request.
    pub(super) fn request(&mut self, asker: usize, peer: usize, wanted: Fetch) -> u64 {
        let number = self.next_number();
        self.send(asker, peer, Packet::Request(number, wanted));
        number
    }

    pub(super) fn request_for_core(
        &mut self,
        asker: usize,
        id: RequestId,
        peer: PublicKey,
        wanted: Fetch,
    ) -> Result<(), Violation> {
        if let Fetch::Data(wanted @ (Wanted::Bodies(_) | Wanted::Proposal(..))) = &wanted {
            self.check_repeats(asker, (peer, wanted.clone()))?;
        }
        // Two nodes may share a key, and a peer cannot tell them apart.
        let matching = self.nodes_of(&peer);
        if let Some(peer) = matching.get(self.random.index(matching.len())) {
            let number = self.request(asker, *peer, wanted);
            self.nodes[asker].driver.requests.insert(number, id);
        }
        Ok(())
    }

    fn check_repeats(
        &mut self,
        asker: usize,
        request: (PublicKey, Wanted),
    ) -> Result<(), Violation> {
        let repeated = &mut self.nodes[asker].driver.repeated;
        repeated.take_if(|(last, at_us, _)| *last != request || self.now_us > *at_us + 1_000_000);
        let (.., count) = repeated.get_or_insert((request, self.now_us, 0));
        *count += 1;
        if *count > REPEATS_PER_SECOND_MAX {
            return Err(self.unexpected(asker, "it repeats a request without a pause".into()));
        }
        Ok(())
    }

    /// Lets the core fetch something for a state machine of sync.
    pub(super) fn fetch_for_sync(
        &mut self,
        node: usize,
        ticket: u64,
        wanted: Wanted,
        holders: &[usize],
    ) -> Result<(), Violation> {
        let holders = holders
            .iter()
            .map(|peer| self.nodes[*peer].public_key)
            .collect();
        self.drive_from_replica(
            node,
            NetworkInput::Fetch {
                ticket,
                wanted,
                holders,
            },
        )
    }

    pub(super) fn request_status(&mut self, node: usize, peer: PublicKey) {
        let is_dialling = self.world.slow_dials && self.elapsed() == self.process(node).started_at;
        let matching = self.nodes_of(&peer);
        // Peers that never answer other requests announce the newest head, which does exist.
        if matching.is_empty()
            && let Some((&height, newest)) = self.chain.last_key_value()
        {
            let head = PeerHead {
                peer,
                height,
                block: newest.certificate.block,
                proven: true,
            };
            self.send_as_stranger(node, Input::PeerHead(head));
        }
        for peer in matching {
            if !is_dialling || self.random.chance(50) {
                self.request(node, peer, Fetch::Head);
            }
        }
    }

    /// Tells a node's core its status, now and again until the node stops.
    pub(super) fn report_status(&mut self, node: usize, started: u64) -> Result<(), Violation> {
        if self.nodes[node].started != started || self.nodes[node].process.is_none() {
            return Ok(());
        }
        self.schedule(
            super::sync::micros(STATUS_EVERY),
            Event::ReportStatus { node, started },
        );
        let is_behind = self.is_behind(node);
        let claims_all = self.is_malicious(node) && self.world.lies.claims_all_blocks;
        let this = &self.nodes[node];
        let is_learning = |replica: &Replica| {
            matches!(replica.why_not_voting(), Some(NotVoting::Learning { .. }))
        };
        let own = OwnStatus {
            heartbeat: Heartbeat {
                height: this.disk.height(),
                earliest_block: if claims_all {
                    Height(1)
                } else {
                    this.disk.earliest_block()
                },
                ..Heartbeat::default()
            },
            validators: this
                .tip()
                .map_or(&self.origin.state, |(state, _)| state)
                .next_validators()
                .clone(),
            is_behind,
            is_starting: this.replica.as_ref().is_none_or(is_learning),
        };
        self.drive(node, NetworkInput::OwnStatus(own))
    }

    pub(super) fn read_answer(&mut self, node: usize, wanted: Fetch) -> Option<Answer> {
        let disk = &self.nodes[node].disk;
        let replica = self.nodes[node].replica.as_ref();
        Some(match wanted {
            Fetch::Head => {
                let status = PeerStatus {
                    height: disk.height(),
                    earliest_block: disk.earliest_block(),
                    snapshots: disk.snapshots.offers(),
                };
                Answer::Head(
                    status,
                    self.nodes[node]
                        .tip()
                        .map(|(_, head)| Box::new(head.clone())),
                )
            }
            Fetch::Data(Wanted::Header(_)) => return None,
            Fetch::Data(Wanted::Proposal(height, round, block)) => {
                let found = replica.and_then(|replica| replica.proposal(height, round, &block));
                Answer::Data(found.map_or(Fetched::Nothing, Fetched::Proposal))
            }
            Fetch::Data(Wanted::Bodies(missing)) => {
                let recent = Height(disk.height().0.saturating_sub(RECENT_BLOCKS)).next();
                let blocks = disk.blocks_from(recent.max(disk.earliest_block())).iter();
                // Hashing each transaction of these blocks for its id would take a fifth of a load's time.
                let sent = missing
                    .iter()
                    .filter_map(|id| self.sent_transactions.get(id));
                let by_signature: HashMap<_, _> =
                    sent.map(|one| (one.signed().signature, one)).collect();
                let committed = blocks
                    .flat_map(|c| &c.block.transactions)
                    .filter_map(|one| by_signature.get(&one.signature).copied().cloned());
                let pending = missing
                    .iter()
                    .filter_map(|id| replica?.transaction(id).cloned());
                Answer::Data(Fetched::Bodies(pending.chain(committed).collect()))
            }
            Fetch::Data(Wanted::Blocks { from: height, max }) => {
                let block = |c: &Arc<CommittedBlock>| {
                    let block = Arc::new(c.block.clone().from_own_log());
                    (block, c.certificate.clone())
                };
                let blocks = disk.blocks_from(height).iter();
                let count = BLOCKS_AT_ONCE.min(max as usize);
                let blocks = blocks.take(count).map(block).collect();
                Answer::Data(Fetched::Blocks(blocks))
            }
            Fetch::Object(wanted) => {
                let objects = self.serve(node, &wanted);
                Answer::Objects(wanted, objects)
            }
        })
    }

    pub(super) fn receive_answer_part(
        &mut self,
        asker: usize,
        number: u64,
        bytes: u64,
    ) -> Result<(), Violation> {
        match self.nodes[asker].driver.requests.get(&number) {
            Some(id) => self.drive(asker, NetworkInput::Progress(*id, bytes)),
            None => Ok(()),
        }
    }

    pub(super) fn receive_answer(
        &mut self,
        peer: usize,
        asker: usize,
        number: u64,
        answer: Answer,
    ) -> Result<(), Violation> {
        // A request ends with the process that made it. A wiped validator relies on this: a head
        // from before the wipe would let it vote too early.
        if number < self.nodes[asker].started {
            return Ok(());
        }
        match (answer, self.nodes[asker].driver.requests.remove(&number)) {
            (Answer::Head(status, head), _) => {
                self.receive_head(asker, peer, status, head.as_deref())
            }
            (Answer::Data(fetched), Some(id)) => {
                self.drive(asker, NetworkInput::Answer(id, fetched))
            }
            (
                Answer::Data(_)
                | Answer::Objects(SyncObject::Header(_) | SyncObject::OldBlocks(..), _),
                None,
            ) => Ok(()),
            (Answer::Objects(wanted, objects), id) => {
                if let Some(id) = id {
                    self.drive_from_replica(asker, NetworkInput::Answer(id, Fetched::ForCaller))?;
                }
                self.receive_objects(asker, peer, wanted, objects)
            }
        }
    }
}
