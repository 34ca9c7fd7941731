//! What an archive has besides its snapshot: the picture, the blocks that decided pictured
//! transactions, and the pictured transactions that are in none of them.

use super::{
    blocks::{BlockSpool, check_after},
    trust::invalid_picture,
};
use crate::failure::Result;
use ledger::{
    hash::{ChainId, TxId},
    light::{HeaderPath, PictureRecord, TrustedHeader, VerifiedPicture},
    transaction::{SignedTransaction, verify_batch},
    untrusted::Untrusted,
};
use node::past::KnownValidators;
use snapshot::{archive::Section, manifest::Manifest};
use std::collections::BTreeSet;

/// The most bytes of pictured transactions that are held in memory: 64 full mempools.
const PICTURED_BYTES_MAX: u64 = 4 << 30;
/// How many signatures are verified together.
const BATCH_TRANSACTIONS: usize = 256;

/// Everything in it is verified against the snapshot.
#[derive(Debug)]
pub struct Supplement {
    name: String,
    chain: ChainId,
    record: PictureRecord,
    /// Has the pictured transactions in the blocks, too.
    pub picture: VerifiedPicture,
    pictured_bytes: u64,
    pub(super) blocks: BlockSpool,
    pub(super) validators: KnownValidators,
}

impl Supplement {
    /// Verifies a picture. `name` says where it is from.
    pub fn new(
        name: &str,
        manifest: &Manifest,
        headers: &HeaderPath,
        mut record: PictureRecord,
    ) -> Result<Self> {
        let (name, block) = (format!("the picture in {name}"), manifest.light_block());
        let trusted = TrustedHeader::block(block.checkpoint(), block)
            .map_err(|e| invalid_picture(&name, &e))?;
        let picture = record
            .clone()
            .verify_along(&trusted, headers)
            .map_err(|e| invalid_picture(&name, &e))?;
        record.transactions.clear();
        Ok(Self {
            name,
            chain: trusted.chain(),
            record,
            picture,
            pictured_bytes: 0,
            blocks: BlockSpool::default(),
            validators: [(manifest.header().validators, manifest.validators().clone())].into(),
        })
    }

    /// Reads and verifies the sections after a snapshot. Returns `None` if there is no picture.
    pub fn read(
        name: &str,
        manifest: &Manifest,
        headers: &HeaderPath,
        mut next: impl FnMut() -> Result<Section>,
    ) -> Result<Option<Self>> {
        let out_of_order = || invalid_picture(name, &"its sections are out of order");
        let mut read = match next()? {
            Section::End => return Ok(None),
            Section::Picture(record) => Self::new(name, manifest, headers, *record)?,
            _ => return Err(out_of_order()),
        };
        let (mut last, mut batch) = (manifest.header().clone(), Vec::new());
        loop {
            match next()? {
                Section::End => return read.add_pictured(batch).map(|_| Some(read)),
                Section::Picture(_) => return Err(out_of_order()),
                Section::Waiting(signed) => batch.push(signed),
                Section::Validators(set) if set.hash() == last.next_validators => {
                    read.validators.insert(last.next_validators, set);
                }
                Section::Validators(_) => return Err(out_of_order()),
                Section::Block(block) => {
                    let what = format!("block {} in {name}", last.height.next());
                    check_after(&last, &block, &read.validators)
                        .map_err(|why| invalid_picture(&what, &why))?;
                    read.blocks.push(&block)?;
                    last = block.block.header;
                    batch.extend(block.block.transactions);
                }
            }
            if batch.len() >= BATCH_TRANSACTIONS {
                read.add_pictured(std::mem::take(&mut batch))?;
            }
        }
    }

    /// Passes on all sections in order, without [`Section::End`].
    pub fn write(&self, mut put: impl FnMut(&Section) -> Result) -> Result {
        put(&Section::Picture(Box::new(self.record.clone())))?;
        let mut waiting: BTreeSet<TxId> =
            self.picture.transactions.iter().map(|t| t.id()).collect();
        let mut unwritten = self.validators.clone();
        for block in self.blocks.iter() {
            let block = block?;
            if let Some(set) = unwritten.remove(&block.block.header.validators) {
                put(&Section::Validators(set))?;
            }
            for signed in &block.block.transactions {
                waiting.remove(&signed.id());
            }
            put(&Section::Block(Box::new(block)))?;
        }
        let mut rest = self
            .picture
            .transactions
            .iter()
            .filter(|t| waiting.contains(&t.id()));
        rest.try_for_each(|transaction| put(&Section::Waiting(transaction.signed().clone())))
    }

    pub fn block_count(&self) -> u64 {
        self.blocks.heights().count() as u64
    }

    pub fn has_all_transactions(&self) -> bool {
        self.picture.unknown.is_empty() && self.picture.unknown_prefixes.is_empty()
    }

    /// Keeps those transactions that the picture lists and still lacks. Returns whether there were any.
    pub(super) fn add_pictured(&mut self, offered: Vec<SignedTransaction>) -> Result<bool> {
        let VerifiedPicture {
            transactions,
            unknown,
            unknown_prefixes,
            ..
        } = &mut self.picture;
        let is_lacking =
            |id: TxId| unknown.contains(&id) || unknown_prefixes.contains(&(&id).into());
        let lacking = offered.into_iter().filter(|signed| is_lacking(signed.id()));
        let before = transactions.len();
        // A false report can list a transaction with an invalid signature. That one stays unknown.
        for verified in verify_batch(lacking.map(Untrusted::new).collect(), &self.chain)
            .into_iter()
            .flatten()
        {
            if unknown.remove(&verified.id()) || unknown_prefixes.remove(&(&verified.id()).into()) {
                self.pictured_bytes += verified.encoded_bytes();
                transactions.push(verified);
            }
        }
        if self.pictured_bytes > PICTURED_BYTES_MAX {
            return Err(invalid_picture(
                &self.name,
                &format!("its transactions have more than {PICTURED_BYTES_MAX} bytes"),
            ));
        }
        Ok(transactions.len() > before)
    }
}
