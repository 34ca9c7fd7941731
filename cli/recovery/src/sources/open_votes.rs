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
    store::{
        Wal, WalEntry,
        wal::{FILE_NAMES, WalRemains},
    },
    transaction::VerifiedTransaction,
    units::{Height, Round},
    validators::ValidatorSet,
};
use replica::message::{SignedVote, WalRecord};
use std::{collections::BTreeMap, error::Error, fs::File, io, path::Path};

/// The number of the variant `WalRecord::Block`.
const BLOCK_TAG: u32 = 2;

#[derive(Default)]
pub struct OpenVotes {
    blocks: BTreeMap<BlockHash, Block>,
    precommits: BTreeMap<(Height, Round, BlockHash), BTreeMap<Address, Signature>>,
}

/// What reading one write-ahead log has shown.
#[derive(Default)]
pub(super) struct WalFindings {
    pub exists: bool,
    /// The highest height of its records. The block before it was final.
    pub voted: Option<Height>,
    /// Why some records could not be read.
    pub fault: Option<String>,
    /// The highest height that such a record can have, if that is known.
    pub lost_up_to: Option<Height>,
}

/// Copies as much as can be read, and only the log's own files.
fn copy_wal(from: &Path, to: &Path) -> io::Result<()> {
    let mut result = Ok(());
    for name in FILE_NAMES {
        let copy = |mut file: File| io::copy(&mut file, &mut File::create(to.join(name))?);
        if let Err(error) = File::open(from.join(name)).and_then(copy)
            && error.kind() != io::ErrorKind::NotFound
        {
            result = Err(error);
        }
    }
    result
}

/// The intact entries from a height on. Opening a log cuts off its torn tail, so this opens a copy.
fn read_entries(dir: &Path, from: Height, found: &mut WalFindings) -> io::Result<Vec<WalEntry>> {
    let copy = tempfile::tempdir()?;
    let copied = copy_wal(dir, copy.path());
    let has_files = FILE_NAMES
        .iter()
        .any(|name| copy.path().join(name).exists());
    // First, because what looks like a torn tail can have intact records after it.
    let remains = WalRemains::read(copy.path(), from).unwrap_or_default();
    match copied.map(|()| Wal::open(copy.path(), Height(u64::MAX))) {
        // The file that records the log's length shows that there was a log.
        Ok(Ok(None)) if has_files => {
            found.fault = Some("the file with the votes is missing".into())
        }
        Ok(Ok(opened)) => found.exists = opened.is_some(),
        Ok(Err(error)) => {
            let copy_name = copy.path().to_string_lossy();
            found.fault = Some(
                error
                    .to_string()
                    .replace(&*copy_name, &dir.to_string_lossy()),
            );
            found.lost_up_to = remains.lost_up_to;
        }
        Err(error) => found.fault = Some(error.to_string()),
    }
    Ok(remains.entries)
}

impl OpenVotes {
    /// Adds a log's intact records from a height on.
    pub(super) fn read(&mut self, dir: &Path, from: Height, chain: &ChainId) -> WalFindings {
        let mut found = WalFindings::default();
        let entries = read_entries(dir, from, &mut found).unwrap_or_else(|error| {
            found.fault = Some(format!("cannot make a temporary copy: {error}"));
            Vec::new()
        });
        for entry in entries {
            found.voted = found.voted.max(Some(entry.height));
            if let Ok((BLOCK_TAG, header)) = codec::decode_first::<(u32, Header)>(&entry.payload)
                && header.protocol_version == LEGACY
            {
                continue;
            }
            if let Err(error) = self.add_record(&entry.payload, chain) {
                found.fault = Some(error.to_string());
                found.lost_up_to = None;
            }
        }
        found
    }

    fn add_record(&mut self, payload: &[u8], chain: &ChainId) -> Result<(), Box<dyn Error>> {
        match codec::decode_unchecked(payload, usize::MAX)? {
            WalRecord::Block(block) => self.add_block(block.verify_transactions(chain)?),
            WalRecord::Vote(SignedVote { vote, signature }) if vote.kind == VoteKind::Precommit => {
                if let Some(block) = vote.block {
                    self.precommits
                        .entry((vote.height, vote.round, block))
                        .or_default()
                        .insert(vote.validator, signature);
                }
            }
            _ => {}
        }
        Ok(())
    }

    pub(super) fn has_precommitted(&self, validator: &Address, at: Height) -> bool {
        self.precommits
            .iter()
            .any(|((height, ..), votes)| *height == at && votes.contains_key(validator))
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
