//! Blocks and precommits in write-ahead logs.
//!
//! A block is final when a quorum has precommitted it. A lost node may have acknowledged it before
//! any surviving one wrote it to its block log, and their votes together can still prove that.

use ledger::{
    block::{Block, Header},
    certificate::{Certificate, CommitSignature, VoteKind},
    codec,
    hash::{Address, BlockHash, ChainId},
    keys::Signature,
    protocol::LEGACY,
    store::{Wal, disk::names},
    transaction::VerifiedTransaction,
    units::{Height, Round},
    validators::ValidatorSet,
};
use node::replica::message::{SignedVote, WalRecord};
use std::{collections::BTreeMap, error::Error, fs, path::Path};

/// The number of the variant `WalRecord::Block`.
const BLOCK_TAG: u32 = 2;

#[derive(Default)]
pub struct OpenVotes {
    blocks: BTreeMap<BlockHash, Block>,
    precommits: BTreeMap<(Height, Round, BlockHash), BTreeMap<Address, Signature>>,
}

impl OpenVotes {
    /// Adds a log's records from a height on. Returns the height of the last block in them.
    pub(super) fn read(
        &mut self,
        dir: &Path,
        from: Height,
        chain: &ChainId,
    ) -> Result<Option<Height>, Box<dyn Error>> {
        if !dir.is_dir() {
            return Ok(None);
        }
        // Opening a log cuts off its torn tail, so a copy is opened.
        let copy = tempfile::tempdir()?;
        for name in names(dir)? {
            std::io::copy(
                &mut fs::File::open(dir.join(&name))?,
                &mut fs::File::create(copy.path().join(name))?,
            )?;
        }
        let mut last = None;
        for entry in Wal::open(copy.path(), from)?
            .into_iter()
            .flat_map(|opened| opened.entries)
        {
            if let Ok((BLOCK_TAG, header)) = codec::decode_first::<(u32, Header)>(&entry.payload) {
                last = last.max(Some(header.height).filter(|height| *height == entry.height));
                if header.protocol_version == LEGACY {
                    continue;
                }
            }
            match codec::decode_unchecked(&entry.payload, usize::MAX)? {
                WalRecord::Block(block) => self.add_block(block.verify_transactions(chain)?),
                WalRecord::Vote(SignedVote { vote, signature })
                    if vote.kind == VoteKind::Precommit =>
                {
                    if let Some(block) = vote.block {
                        self.precommits
                            .entry((vote.height, vote.round, block))
                            .or_default()
                            .insert(vote.validator, signature);
                    }
                }
                _ => {}
            }
        }
        Ok(last)
    }

    fn add_block(&mut self, block: Block) {
        if let Some(parent) = &block.parent_certificate {
            let signatures = parent.signatures.iter().map(|s| (s.validator, s.signature));
            self.precommits
                .entry((parent.height, parent.round, parent.block))
                .or_default()
                .extend(signatures);
        }
        self.blocks.insert(block.hash(), block);
    }

    /// Some node had accepted each of these. There is a list for each block.
    pub(super) fn proposed_transactions(&self) -> Vec<Vec<VerifiedTransaction>> {
        self.blocks
            .values()
            .map(|block| block.transactions.clone())
            .collect()
    }

    /// The block of a height that a quorum of `voters` has precommitted.
    pub fn certified(&self, at: Height, voters: &ValidatorSet) -> Option<(&Block, Certificate)> {
        self.precommits
            .iter()
            .filter(|(key, _)| key.0 == at)
            .find_map(|(&(height, round, block), votes)| {
                let found = self.blocks.get(&block)?;
                let signatures = votes
                    .iter()
                    .map(|(&validator, &signature)| CommitSignature {
                        validator,
                        signature,
                    });
                let certificate = Certificate {
                    height,
                    round,
                    block,
                    signatures: signatures.collect(),
                };
                certificate
                    .verify_for(height, block, &found.header.chain, voters)
                    .ok()?;
                Some((found, certificate))
            })
    }
}
