//! What malicious validators answer to nodes that sync.

use super::{Random, Simulation, Violation, fetching::SyncObject, key, network::Answer};
use ledger::{
    block::Header,
    codec,
    hash::Hash,
    keys::SecretKey,
    light::LightBlock,
    test_chain::{certified, validator_set},
    units::Height,
};
use node_network::Fetched;
use snapshot::{
    manifest::{Manifest, ManifestId},
    sync::Offer,
};

#[derive(Clone, Copy, Debug, Default)]
pub struct Lies {
    /// Whether they claim to have all blocks, also pruned ones.
    pub claims_all_blocks: bool,
    /// They offer a snapshot that does not exist, this far above their height.
    pub false_offer_ahead: Option<u64>,
    /// Whether they serve headers and snapshots of a chain on which they are the only validators.
    pub forges: bool,
    /// Percentages of the answers that they withhold, and corrupt.
    pub withheld_percent: u64,
    pub corrupted_percent: u64,
}

impl Lies {
    pub(super) fn random(random: &mut Random) -> Self {
        Self {
            claims_all_blocks: random.chance(30),
            false_offer_ahead: random.pick(&[None, None, None, Some(4), Some(100_000)]),
            withheld_percent: random.pick(&[0, 0, 30, 100]),
            corrupted_percent: random.pick(&[0, 30, 100]),
            forges: random.chance(30),
        }
    }
}

impl Simulation {
    /// What a node sends in place of the true answer. `None`: it stays silent.
    pub(super) fn falsify_answer(&mut self, node: usize, mut answer: Answer) -> Option<Answer> {
        if !self.is_malicious(node) {
            return Some(answer);
        }
        let lies = self.world.lies;
        if lies.forges {
            self.forge_answer(node, &mut answer);
        }
        let withholds = self.random.chance(lies.withheld_percent);
        let corrupts = self.random.chance(lies.corrupted_percent);
        match &mut answer {
            Answer::Head(status, _) => {
                if lies.claims_all_blocks {
                    status.earliest_block = Height(1);
                }
                if let Some(ahead) = lies.false_offer_ahead {
                    let offer = Offer {
                        height: status.height.after(ahead),
                        manifest: ManifestId(Hash([0xEE; 32])),
                    };
                    status.snapshots.insert(0, offer);
                }
            }
            Answer::Objects(..) | Answer::Data(_) if withholds => return None,
            Answer::Objects(_, objects) if corrupts && !objects.is_empty() => {
                let object = self.random.index(objects.len());
                let position = self.random.index(objects[object].len());
                objects[object][position] ^= 1 << self.random.below(8);
            }
            Answer::Data(Fetched::Bodies(bodies)) if corrupts => {
                *bodies = Vec::from_iter(self.sent_transactions.values().next().cloned());
            }
            Answer::Data(Fetched::Blocks(blocks)) if corrupts && !blocks.is_empty() => {
                let block = self.random.index(blocks.len());
                let (_, certificate) = &mut blocks[block];
                certificate.round.0 += 1;
            }
            Answer::Objects(..) | Answer::Data(_) => {}
        }
        Some(answer)
    }

    fn forge_answer(&mut self, node: usize, answer: &mut Answer) -> Option<()> {
        match answer {
            Answer::Head(status, _) => {
                status.snapshots.first_mut()?.manifest = self.forge_newest_manifest(node)?
            }
            Answer::Objects(SyncObject::Manifest(id), objects) => {
                let forged = self
                    .archive
                    .forged
                    .values()
                    .find(|forged| forged.id() == *id)?;
                *objects = vec![forged.encode()];
            }
            Answer::Objects(SyncObject::Header(_), objects) => {
                let block = LightBlock::decode(objects.first()?).ok()?;
                *objects = vec![codec::encode(&self.forge_header(&block.header))];
            }
            Answer::Objects(..) | Answer::Data(_) => {}
        }
        Some(())
    }

    fn forge_newest_manifest(&mut self, node: usize) -> Option<ManifestId> {
        let newest = self.nodes[node].disk.snapshots.newest()?;
        let height = newest.manifest.height();
        if !self.archive.forged.contains_key(&height) {
            let block = self.forge_header(newest.manifest.header());
            let (forged, _) = Manifest::of_tree(
                newest.state.tree(),
                block.certified(),
                block.validators,
                newest.manifest.chunk_bytes_max(),
            )
            .ok()?;
            self.archive.forged.insert(height, forged);
        }
        self.archive.forged.get(&height).map(Manifest::id)
    }

    fn forge_header(&self, header: &Header) -> LightBlock {
        let mut keys: Vec<SecretKey> = (0..self.world.malicious).map(key).collect();
        keys.sort_by_key(SecretKey::address);
        let validators = validator_set(&keys);
        let header = Header {
            validators: validators.hash(),
            next_validators: validators.hash(),
            ..header.clone()
        };
        LightBlock::new(certified(header, &keys), validators)
    }

    /// Checks that a peer which a node bans or penalizes is malicious.
    pub(super) fn check_accusation(
        &mut self,
        node: usize,
        peer: usize,
        why: &str,
    ) -> Result<(), Violation> {
        if !self.is_malicious(peer) {
            return Err(self.unexpected(node, format!("it blames the honest node {peer}: {why}")));
        }
        self.report.lies_detected += 1;
        Ok(())
    }
}
