//! Builds the parts of signed chains that tests need: keys, validator sets, genesis files and certificates. The same arguments
//! always give the same bytes. The program does not call this.

#![allow(clippy::unwrap_used, reason = "only tests use this")]

use crate::{
    block::{CertifiedHeader, CommittedBlock, Header, UnverifiedBlock},
    certificate::Certificate,
    genesis::{Genesis, GenesisAccount, GenesisValidator, PROTOCOL_VERSION, Parameters},
    hash::{BlockHash, CertificateHash, ChainId},
    keys::SecretKey,
    scratch::{Extent, Scratch},
    state::tree::StateMemory,
    transaction::{Operation, SignedTransaction, Transaction},
    units::{Amount, Height, Nonce, Power, Round, TimestampMs},
    validators::{Validator, ValidatorSet},
};
use std::{collections::BTreeMap, sync::Mutex};

/// The secret key whose seed consists of this byte.
pub fn key(seed: u8) -> SecretKey {
    SecretKey::from_seed([seed; 32])
}

/// `count` keys from seed `first` on, sorted by address. Certificates need this order.
pub fn keys(first: u8, count: u8) -> Vec<SecretKey> {
    let mut keys: Vec<_> = (first..first + count).map(key).collect();
    keys.sort_by_key(SecretKey::address);
    keys
}

/// A set in which each validator has power 1.
pub fn validator_set(keys: &[SecretKey]) -> ValidatorSet {
    let validator = |key: &SecretKey| Validator::new(key.public_key(), Power(1));
    ValidatorSet::new(keys.iter().map(validator).collect()).unwrap()
}

/// A genesis at time 1 with default parameters. The validators are called node0, node1 and so on, and each has power 1.
pub fn genesis(
    chain_name: &str,
    validators: &[SecretKey],
    accounts: Vec<GenesisAccount>,
) -> Genesis {
    let validator = |(n, key): (usize, &SecretKey)| GenesisValidator {
        name: format!("node{n}"),
        public_key: key.public_key(),
        power: Power(1),
    };
    Genesis {
        protocol_version: PROTOCOL_VERSION,
        chain_name: chain_name.to_owned(),
        time: TimestampMs(1),
        parameters: Parameters::default(),
        validators: validators.iter().enumerate().map(validator).collect(),
        accounts,
        generated: None,
        continues: None,
        members: None,
    }
}

/// The genesis account of a client called alice.
pub fn alice(key: &SecretKey, balance: u64) -> GenesisAccount {
    GenesisAccount {
        name: "alice".to_owned(),
        address: key.address(),
        balance: Amount(balance),
    }
}

/// The header of an empty block without a parent. The first key is the proposer, and all keys are validators with power 1. Each height is one
/// second after the one before.
pub fn signed(
    chain: ChainId,
    key: &SecretKey,
    nonce: u64,
    last_valid: u64,
    operations: Vec<Operation>,
) -> SignedTransaction {
    let transaction = Transaction {
        chain,
        sender: key.public_key(),
        nonce: Nonce(nonce),
        last_valid: Height(last_valid),
        operations,
    };
    transaction.sign(key)
}

pub fn header(chain: ChainId, height: u64, keys: &[SecretKey]) -> Header {
    let validators = validator_set(keys).hash();
    Header {
        protocol_version: PROTOCOL_VERSION,
        chain,
        height: Height(height),
        round: Round(0),
        parent: BlockHash::default(),
        parent_certificate: CertificateHash::default(),
        time: TimestampMs(height * 1_000),
        proposer: keys[0].address(),
        transaction_ids: Default::default(),
        transactions_root: Default::default(),
        state_root: Default::default(),
        validators,
        next_validators: validators,
    }
}

/// The block after `before` with these transactions, signed by `signers`. `executed` is its result.
#[cfg(feature = "execute")]
pub fn committed_block(
    chain: ChainId,
    before: Option<&CommittedBlock>,
    executed: &crate::state::ExecutedBlock,
    transactions: Vec<SignedTransaction>,
    signers: &[SecretKey],
) -> CommittedBlock {
    let (height, sets) = (executed.state.height(), executed.state.validators());
    let header = Header {
        protocol_version: executed.state.protocol_version(),
        chain,
        height,
        round: Round(0),
        parent: before.map(|b| b.block.header.hash()).unwrap_or_default(),
        parent_certificate: before.map(|b| b.certificate.hash()).unwrap_or_default(),
        time: TimestampMs(1_000 + height.0),
        proposer: sets.current.proposer(height, Round(0)).address,
        transaction_ids: executed.transaction_ids(),
        transactions_root: executed.transactions_root(),
        state_root: executed.state.root(),
        validators: sets.current.hash(),
        next_validators: sets.next.hash(),
    };
    CommittedBlock {
        certificate: certify(&header, signers),
        block: UnverifiedBlock {
            parent_certificate: before.map(|b| b.certificate.clone()),
            header,
            transactions,
        },
        outcomes: executed.outcomes.iter().map(|(_, o)| *o).collect(),
    }
}

/// The header with a certificate that `keys` have signed, in the given order.
pub fn certified(header: Header, keys: &[SecretKey]) -> CertifiedHeader {
    CertifiedHeader {
        certificate: certify(&header, keys),
        header,
    }
}

/// A certificate for the header's block in the header's round, with a valid vote of each key in the given order.
pub fn certify(header: &Header, keys: &[SecretKey]) -> Certificate {
    let position = (header.height, header.round);
    Certificate::sign(&header.chain, position, header.hash(), keys)
}

/// A budget of `bytes` whose scratch file is in memory.
pub fn state_memory(bytes: u64) -> StateMemory {
    StateMemory::new(bytes, Box::<ScratchInMemory>::default())
}

#[derive(Default)]
struct ScratchInMemory(Mutex<BTreeMap<u64, Vec<u8>>>);

impl Scratch for ScratchInMemory {
    fn write(&self, bytes: Vec<u8>) -> Extent {
        let mut pieces = self.0.lock().unwrap();
        let extent = Extent {
            offset: pieces.last_key_value().map_or(0, |(last, _)| last + 1),
            len: bytes.len().try_into().unwrap(),
            checksum: 0,
        };
        pieces.insert(extent.offset, bytes);
        extent
    }

    fn read(&self, extent: Extent) -> Vec<u8> {
        self.0.lock().unwrap()[&extent.offset].clone()
    }

    fn reject(&self) -> ! {
        unreachable!("no other process has written here")
    }

    fn free(&self, extent: Extent) {
        self.0.lock().unwrap().remove(&extent.offset).unwrap();
    }
}
