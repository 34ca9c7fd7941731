//! What an archive has besides its snapshot: the picture, the blocks that decided pictured
//! transactions, and the pictured transactions that are in none of them.

use crate::{fetch::blocks::BlockSpool, trust::invalid_picture};
use client::{Error, Result};
use ledger::{
    block::CommittedBlock,
    cursor::Cursor,
    hash::{ChainId, TxId},
    light::{HeaderPath, PictureRecord, TrustedHeader, VerifiedPicture, verify_alone},
    transaction::{SignedTransaction, verify_batch},
    units::Height,
    untrusted::Untrusted,
    validators::ValidatorSet,
};
use node_folder::past::KnownValidators;
use snapshot::{archive::Section, manifest::Manifest};
use std::collections::BTreeSet;

/// The most bytes of pictured transactions that are held in memory: 64 full mempools.
const PICTURED_BYTES_MAX: u64 = 4 << 30;
/// How many signatures are verified together.
const BATCH_TRANSACTIONS: usize = 256;
const OUT_OF_ORDER: &str = "its sections are out of order";

/// Everything in it is verified against the snapshot.
#[derive(Debug)]
pub struct Supplement {
    name: String,
    chain: ChainId,
    record: PictureRecord,
    /// Has the pictured transactions in the blocks, too.
    pub picture: VerifiedPicture,
    pictured_bytes: u64,
    pub(crate) blocks: BlockSpool,
    pub(crate) validators: KnownValidators,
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
        // A node can send more pages than the picture lists, since it is asked for them later.
        let mut pages = BTreeSet::new();
        let is_page = |signed: &SignedTransaction| {
            let report = signed.transaction.report();
            report.is_some_and(|page| page.height == manifest.height()) && pages.insert(signed.id())
        };
        if !record.reports.iter().all(is_page) {
            return Err(invalid_picture(
                &name,
                &"it has a report twice, or something else among them",
            ));
        }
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
        next: &mut dyn FnMut() -> Result<Section>,
    ) -> Result<Option<Self>> {
        check_headers(name, headers)?;
        let record = match next()? {
            Section::End => return Ok(None),
            Section::Picture(record) if record.transactions.is_empty() => record,
            Section::Picture(_) => {
                return Err(invalid_picture(name, &"its picture has transactions in it"));
            }
            _ => return Err(invalid_picture(name, &OUT_OF_ORDER)),
        };
        let mut reader = SectionReader {
            name,
            read: Self::new(name, manifest, headers, *record)?,
            cursor: Cursor::after(manifest.header()),
            sets: KnownValidators::new(),
            has_unused_set: false,
            waiting: BTreeSet::new(),
            unverified: Vec::new(),
        };
        loop {
            match next()? {
                Section::End => return reader.finish().map(Some),
                Section::Picture(_) => return Err(reader.invalid(OUT_OF_ORDER)),
                Section::Waiting(signed) => reader.add_waiting(signed)?,
                Section::Validators(set) => reader.add_validators(set)?,
                Section::Block(block) => reader.add_block(*block)?,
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

    /// The height of the block whose state certifies the picture.
    pub const fn certified_at(&self) -> Height {
        self.record.block.header.height
    }

    /// Whether a report lists this transaction, and it is not there yet.
    fn lacks(&self, id: &TxId) -> bool {
        self.picture.unknown.contains(id) || self.picture.unknown_prefixes.contains(&id.into())
    }

    pub fn has_all_transactions(&self) -> bool {
        self.picture.unknown.is_empty() && self.picture.unknown_prefixes.is_empty()
    }

    /// Keeps those transactions that the picture lists and still lacks. Returns whether there were any.
    pub(crate) fn add_pictured(&mut self, offered: Vec<SignedTransaction>) -> Result<bool> {
        let lacking = offered
            .into_iter()
            .filter(|signed| self.lacks(&signed.id()));
        let lacking = lacking.map(Untrusted::new).collect();
        let VerifiedPicture {
            transactions,
            unknown,
            unknown_prefixes,
            ..
        } = &mut self.picture;
        let before = transactions.len();
        // A false report can list a transaction with an invalid signature. That one stays unknown.
        for verified in verify_batch(lacking, &self.chain).into_iter().flatten() {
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

/// Checks each header by itself, also those that this reader's trust does not need.
pub(super) fn check_headers(name: &str, headers: &HeaderPath) -> Result {
    for (height, block) in headers {
        let what = format!("the header of height {height} in {name}");
        if block.header.height != *height {
            return Err(invalid_picture(&what, &"it has another height"));
        }
        verify_alone(&block.header.chain, &block.certified(), &block.validators)
            .map_err(|why| invalid_picture(&what, &why))?;
    }
    Ok(())
}

/// Holds the sections after the picture to the rules of `docs/internals/formats-snapshot.md`.
struct SectionReader<'a> {
    name: &'a str,
    read: Supplement,
    /// After the last block, or the snapshot's.
    cursor: Cursor,
    /// The sets that had a section.
    sets: KnownValidators,
    has_unused_set: bool,
    /// The transactions that had a section.
    waiting: BTreeSet<TxId>,
    unverified: Vec<SignedTransaction>,
}

impl SectionReader<'_> {
    fn invalid(&self, why: &str) -> Error {
        invalid_picture(self.name, &why)
    }

    fn add_waiting(&mut self, signed: SignedTransaction) -> Result {
        let id = signed.id();
        if !self.read.lacks(&id) || !self.waiting.insert(id) {
            let why = format!("transaction {id} is listed by no report, or is there twice");
            return Err(self.invalid(&why));
        }
        self.unverified.push(signed);
        if self.unverified.len() >= BATCH_TRANSACTIONS {
            self.verify_waiting()?;
        }
        Ok(())
    }

    fn verify_waiting(&mut self) -> Result {
        let expected = self.read.picture.transactions.len() + self.unverified.len();
        self.read
            .add_pictured(std::mem::take(&mut self.unverified))?;
        match self.read.picture.transactions.len() == expected {
            true => Ok(()),
            false => Err(self.invalid("a waiting transaction has an invalid signature")),
        }
    }

    fn add_validators(&mut self, set: ValidatorSet) -> Result {
        let hash = set.hash();
        if Some(hash) != self.cursor.next_validators() || self.sets.insert(hash, set).is_some() {
            return Err(self.invalid(OUT_OF_ORDER));
        }
        self.has_unused_set = true;
        Ok(())
    }

    fn add_block(&mut self, committed: CommittedBlock) -> Result {
        let what = format!("block {} in {}", self.cursor.height().next(), self.name);
        let block = &committed.block;
        self.cursor
            .follow(&committed, &self.sets)
            .map_err(|why| invalid_picture(&what, &why))?;
        let mut ids = block.transactions.iter().map(SignedTransaction::id);
        if let Some(id) = ids.find(|id| self.waiting.contains(id)) {
            return Err(self.invalid(&format!("transaction {id} is there twice")));
        }
        self.read.blocks.push(&committed)?;
        self.has_unused_set = false;
        self.read
            .add_pictured(committed.block.transactions)
            .map(drop)
    }

    fn finish(mut self) -> Result<Supplement> {
        self.verify_waiting()?;
        if self.has_unused_set {
            return Err(self.invalid("it has a validator set that signed none of its blocks"));
        }
        if let Some(last) = self.read.blocks.get(self.cursor.height())?
            && !self.decides(&last)
        {
            return Err(self.invalid("its last block decides no transaction of the picture"));
        }
        self.read.validators.append(&mut self.sets);
        Ok(self.read)
    }

    fn decides(&self, committed: &CommittedBlock) -> bool {
        let slot =
            |signed: &SignedTransaction| (signed.transaction.account(), signed.transaction.nonce);
        let used: BTreeSet<_> = committed.block.transactions.iter().map(slot).collect();
        // A false report can list a transaction that had expired before the first block.
        let first = self.read.picture.picture.height.next();
        self.read.picture.transactions.iter().any(|pictured| {
            used.contains(&slot(pictured.signed()))
                || pictured.last_valid.max(first) == committed.block.header.height
        })
    }
}
