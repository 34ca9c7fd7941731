//! Verified answers: what a state contains or does not contain, proven against its root.
//!
//! Only a proof against a [`VerifiedState`] can create a [`Verified`] value, so a function that takes one need not ask where it
//! came from. `None` is a verified value too: it means that there is no such entry.

use super::Checkpoint;
use crate::{
    block::Header,
    codec::{self, CodecError},
    genesis::{Genesis, GenesisError},
    hash::{Address, StateRoot},
    state::{
        State,
        entries::{Account, Entry, Key, Record, Space, ValidatorSets},
        tree::{
            EntryRef, Place, PlaceRange, Proof, ProofError, ProvenRange, RANGE_PROOF_BYTES_MAX,
            RangeError, RangeProof,
        },
    },
    units::{Height, TimestampMs},
};

/// The most bytes that the encoded proof of one entry may have: the path down the tree and the largest entry.
pub const PROOF_BYTES_MAX: usize = 1 << 20;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct VerifiedState {
    height: Height,
    time: TimestampMs,
    root: StateRoot,
}

/// A value that is proven to be in a state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Verified<T> {
    value: T,
    state: VerifiedState,
}

impl<T> Verified<T> {
    pub const fn value(&self) -> &T {
        &self.value
    }

    pub fn into_value(self) -> T {
        self.value
    }

    /// The state that contains the value.
    pub const fn state(&self) -> VerifiedState {
        self.state
    }
}

/// Records of a space, sorted by their places in the state tree.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordsPage {
    pub records: Vec<(Vec<u8>, Record)>,
    /// The place of the last record, if there are more records after it. The next page starts after this place.
    pub next_after: Option<Place>,
}

/// Why an answer is not proven.
#[derive(Debug, thiserror::Error)]
pub enum AnswerError {
    #[error("the proof is unreadable: {0}")]
    Codec(#[from] CodecError),
    #[error(transparent)]
    Proof(#[from] ProofError),
    #[error(transparent)]
    Range(#[from] RangeError),
    /// The entry is proven, but its bytes cannot be decoded.
    #[error("the entry at {0} cannot be decoded; this client may be older than the chain")]
    Unreadable(Place),
    /// The proof says that there are more records but contains none, so a client that pages through them would never end.
    #[error("the page contains no record, but says that there are more")]
    EmptyPage,
}

/// The places of the records of a space: all of them, or only those after `after`. `None` if no place can come after it.
pub fn records_range(space: &str, after: Option<&Place>) -> Option<PlaceRange> {
    let all = PlaceRange::from(Key::space_subtree(space));
    match after {
        Some(place) => all.after(place),
        None => Some(all),
    }
}

impl VerifiedState {
    pub(super) const fn new(height: Height, time: TimestampMs, root: StateRoot) -> Self {
        Self { height, time, root }
    }

    /// The initial state of a chain. Computes it from the genesis.
    pub fn genesis(genesis: &Genesis) -> Result<Self, GenesisError> {
        // All compatible versions begin with the same state.
        let known = Genesis {
            protocol_version: genesis.client_rules()?.version,
            ..genesis.clone()
        };
        let root = State::genesis(&known)?.root();
        Ok(Self::new(Height::GENESIS, genesis.time, root))
    }

    /// The state after a block whose height and hash come from a trusted source. `None` if this is the header of another block.
    pub fn block(checkpoint: Checkpoint, header: &Header) -> Option<Self> {
        let is_trusted = (header.height, header.hash()) == (checkpoint.height, checkpoint.hash);
        is_trusted.then(|| Self::new(header.height, header.time, header.state_root))
    }

    pub const fn height(&self) -> Height {
        self.height
    }

    /// The time of that block, as its proposer claims it.
    pub const fn time(&self) -> TimestampMs {
        self.time
    }

    pub const fn root(&self) -> StateRoot {
        self.root
    }

    /// The entry with this name, or `None` if the proof shows that there is none. `proof` is an encoded [`Proof`].
    pub fn entry<E: Entry>(
        &self,
        name: &E::Name,
        proof: &[u8],
    ) -> Result<Verified<Option<E>>, AnswerError> {
        let proof: Proof = codec::decode(proof, PROOF_BYTES_MAX)?;
        let key = E::key(name);
        let place = key.place();
        // The names of two spaces can have the same place. Only the key shows which one the entry belongs to.
        let found = proof.verify(self.root, &place)?;
        let found = found.filter(|entry| entry.key == key.encode());
        let read = |entry: EntryRef<'_>| {
            codec::decode(entry.value, PROOF_BYTES_MAX).map_err(|_| AnswerError::Unreadable(place))
        };
        Ok(self.verified(found.map(read).transpose()?))
    }

    /// Like [`Self::entry`], for an account.
    pub fn account(
        &self,
        address: &Address,
        proof: &[u8],
    ) -> Result<Verified<Option<Account>>, AnswerError> {
        self.entry(address, proof)
    }

    /// Like [`Self::entry`], for a space.
    pub fn space(&self, name: &str, proof: &[u8]) -> Result<Verified<Option<Space>>, AnswerError> {
        self.entry(name, proof)
    }

    /// Like [`Self::entry`], for a record.
    pub fn record(
        &self,
        space: &str,
        key: &[u8],
        proof: &[u8],
    ) -> Result<Verified<Option<Record>>, AnswerError> {
        self.entry(&(space.to_owned(), key.to_vec()), proof)
    }

    /// Like [`Self::entry`], for the validator sets of the state's height and the next two.
    pub fn validators(&self, proof: &[u8]) -> Result<Verified<Option<ValidatorSets>>, AnswerError> {
        self.entry(&(), proof)
    }

    /// The records of a space, or only those after the place `after`. `proof` is an encoded [`RangeProof`].
    ///
    /// The proof shows that there are no other records between those returned. If [`RecordsPage::next_after`] is `None`, there
    /// are none after the last one either.
    pub fn records(
        &self,
        space: &str,
        after: Option<&Place>,
        proof: &[u8],
    ) -> Result<Verified<RecordsPage>, AnswerError> {
        let proof: RangeProof = codec::decode(proof, RANGE_PROOF_BYTES_MAX)?;
        let Some(range) = records_range(space, after) else {
            return Ok(self.verified(RecordsPage {
                records: Vec::new(),
                next_after: None,
            }));
        };
        Ok(self.verified(read_records(space, &proof.verify(self.root, range)?)?))
    }

    const fn verified<T>(&self, value: T) -> Verified<T> {
        let state = *self;
        Verified { value, state }
    }
}

/// Decodes the entries in a range of the places of a space as records.
pub fn read_records(space: &str, range: &ProvenRange<'_>) -> Result<RecordsPage, AnswerError> {
    let last = range.entries.last().map(|entry| entry.place);
    if range.next.is_some() && last.is_none() {
        return Err(AnswerError::EmptyPage);
    }
    let records = range.entries.iter().map(|entry| read_record(space, entry));
    Ok(RecordsPage {
        records: records.collect::<Result<_, _>>()?,
        next_after: range.next.and(last),
    })
}

fn read_record(space: &str, entry: &EntryRef<'_>) -> Result<(Vec<u8>, Record), AnswerError> {
    let unreadable = |_| AnswerError::Unreadable(entry.place);
    match codec::decode(entry.key, PROOF_BYTES_MAX).map_err(unreadable)? {
        Key::Record { space: its, key } if its == space => {
            let record = codec::decode(entry.value, PROOF_BYTES_MAX).map_err(unreadable)?;
            Ok((key, record))
        }
        // No second space with the same 56 bits can exist.
        _ => Err(AnswerError::Unreadable(entry.place)),
    }
}
