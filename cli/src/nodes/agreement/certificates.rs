//! Fetches the header of a height from one of several nodes, and verifies its certificate.

use super::{AnsweringNode, SOURCES_MAX};
use crate::{failure::Result, home::Home};
use client::{light_block, light_block_or_later};
use ledger::{
    genesis::Genesis,
    hash::ChainId,
    keys::PublicKey,
    light::{Checkpoint, Clock, HeaderPath, LightBlock, TrustRoot},
    text::secrets::without_passwords,
    units::Height,
};
use std::{
    collections::BTreeMap,
    sync::{Mutex, MutexGuard, PoisonError},
};

#[derive(Debug)]
pub struct Certifier {
    trusted: TrustRoot,
    /// `None` if only a block is trusted, whose hash covers its chain.
    chain: Option<ChainId>,
    /// The first height that has a certificate.
    pub(super) first_height: Height,
    pub(super) genesis_names: BTreeMap<PublicKey, String>,
    /// The validator changes that the last header needed, so that a live view fetches them once.
    path: Mutex<HeaderPath>,
}

#[derive(Clone, Debug)]
pub(super) struct Uncertified {
    pub why: String,
    /// Whether the header is proven false, and not only missing.
    pub is_false: bool,
}

pub(super) type Certification = std::result::Result<LightBlock, Uncertified>;

impl Certifier {
    /// Trusts `block`, or else the genesis in `dir`. Returns `None` without either.
    pub fn of_folder(dir: &Home, block: Option<Checkpoint>) -> Result<Option<Self>> {
        Ok(Self::new(dir.genesis_if_any()?.as_ref(), block))
    }

    pub fn new(genesis: Option<&Genesis>, block: Option<Checkpoint>) -> Option<Self> {
        let first_height = genesis.map_or(Height::GENESIS, Genesis::base_height).next();
        let (trusted, chain) = match block {
            Some(block) => (TrustRoot::Block(block), None),
            None => (
                TrustRoot::of_genesis(genesis?, first_height).ok()?,
                genesis.map(Genesis::chain_id),
            ),
        };
        let validators = genesis.iter().flat_map(|genesis| &genesis.validators);
        Some(Self {
            trusted,
            chain,
            first_height,
            genesis_names: validators
                .map(|one| (one.public_key, one.name.clone()))
                .collect(),
            path: Mutex::default(),
        })
    }

    pub fn is_in_genesis(&self, validator: &str) -> bool {
        self.genesis_names.values().any(|name| name == validator)
    }

    pub(super) fn applies_to(&self, chain: ChainId) -> bool {
        self.chain.is_none_or(|own| own == chain)
    }

    /// Asks the `sources` in turn, until one has a valid header.
    pub(super) fn certify(&self, height: Height, sources: &[&AnsweringNode]) -> Certification {
        let mut worst = Uncertified {
            why: "no node has that block".into(),
            is_false: false,
        };
        for source in sources.iter().take(SOURCES_MAX) {
            match self.certify_from(height, source) {
                Ok(block) => return Ok(block),
                Err(failure) if !worst.is_false => worst = failure,
                Err(_) => {}
            }
        }
        Err(worst)
    }

    fn certify_from(&self, height: Height, source: &AnsweringNode) -> Certification {
        let client = || source.client.within(source.limit);
        let fetch = |height: Height| light_block(&client(), &height.to_string());
        let or_later = |height| light_block_or_later(&client(), height).ok();
        let failed = |why: &str, is_false| Uncertified {
            why: without_passwords(&format!("from {}: {why}", source.client.name())),
            is_false,
        };
        let block = fetch(height).map_err(|error| failed(&error.message, false))?;
        if block.header.height != height {
            return Err(failed("it is the header of another height", true));
        }
        // Roots must be comparable whatever the local clock says. `verify chain` checks times.
        let verify = |known: &HeaderPath| {
            (self.trusted).verify_across_gaps(&block, &Clock::TIMELESS, known, fetch, or_later)
        };
        let known = self.path().clone();
        let mut verified = verify(&known);
        // After `testnet load`, the known headers may be from the abandoned branch.
        if verified.is_err() && !known.is_empty() {
            verified = verify(&HeaderPath::new());
        }
        *self.path() = verified.map_err(|e| failed(&e.to_string(), e.is_misbehaviour()))?;
        Ok(block)
    }

    fn path(&self) -> MutexGuard<'_, HeaderPath> {
        self.path.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
