//! The genesis, transactions and blocks of protocol 2. Only the parameters in them differ.

use super::{MIGRATED_PROTOCOL, with_deposit, without_deposit};
use crate::{
    block::{BLOCK_BYTES_MAX, CommittedBlock, Header, UnverifiedBlock, transactions_root},
    certificate::Certificate,
    codec::{self, CodecError},
    genesis::{Genesis, GenesisError},
    hash::{Address, ChainId, Domain, TxId, hash},
    keys::{PublicKey, Signature},
    outcome::Outcome,
    protocol::LEGACY,
    transaction::{Operation, Proposal, SignedTransaction, TRANSACTION_BYTES_MAX, Transaction},
    units::{Amount, Height, Nonce, Power, Version},
};
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// A genesis file of any release.
#[derive(Clone, Debug)]
pub struct StoredGenesis {
    pub chain: ChainId,
    /// With `is_legacy`, it is converted, and does not hash to `chain`.
    pub content: Genesis,
    pub is_legacy: bool,
}

impl StoredGenesis {
    pub fn from_json(bytes: &[u8]) -> Result<Self, GenesisError> {
        match Genesis::from_json(bytes) {
            Err(GenesisError::Version(LEGACY)) => {}
            Err(error) => return Err(error),
            Ok(genesis) => {
                genesis.rules()?;
                return Ok(genesis.into());
            }
        }
        let malformed = |error: serde_json::Error| GenesisError::Malformed(error.to_string());
        let mut document: Value = serde_json::from_slice(bytes).map_err(malformed)?;
        if let Some(Value::Object(parameters)) = document.get_mut("parameters") {
            parameters.insert("entry_deposit".into(), 0.into());
        }
        let mut content: Genesis = serde_json::from_value(document).map_err(malformed)?;
        let mut encoded = codec::encode(&(LEGACY, &content.chain_name, content.time));
        encoded.extend(without_deposit(&content.parameters));
        encoded.extend(codec::encode(&(&content.validators, &content.accounts)));
        if content.generated.is_some() {
            encoded.extend(codec::encode(&content.generated));
        }
        content.protocol_version = MIGRATED_PROTOCOL;
        Ok(Self {
            chain: hash(Domain::Genesis, &encoded).into(),
            content,
            is_legacy: true,
        })
    }
}

impl From<Genesis> for StoredGenesis {
    fn from(content: Genesis) -> Self {
        Self {
            chain: content.chain_id(),
            content,
            is_legacy: false,
        }
    }
}

#[derive(Serialize, Deserialize)]
struct OldBytes(#[serde(with = "codec::bytes")] Vec<u8>);

#[derive(Serialize, Deserialize)]
enum OldProposal {
    Validator(PublicKey, Power),
    Parameters([u64; 2], [u32; 3], [u64; 3]),
}

#[derive(Serialize, Deserialize)]
enum OldOperation {
    Transfer(Address, Amount),
    CreateSpace(String, Vec<Address>),
    SetWriters(String, Vec<Address>),
    Put(String, OldBytes, OldBytes, Option<Version>),
    Delete(String, OldBytes, Option<Version>),
    Approve(OldProposal),
}

type OldTransaction = (
    ChainId,
    PublicKey,
    Nonce,
    Height,
    Vec<OldOperation>,
    Signature,
);
type OldBlock = (
    Header,
    Vec<OldTransaction>,
    Option<Certificate>,
    Certificate,
    Vec<Outcome>,
);

fn convert(old: OldTransaction) -> Result<SignedTransaction, CodecError> {
    let (chain, sender, nonce, last_valid, operations, signature) = old;
    let convert = |old: &OldOperation| match old {
        OldOperation::Approve(OldProposal::Parameters(..)) => with_deposit(&codec::encode(old)),
        _ => codec::decode_first(&codec::encode(old)),
    };
    let operations = operations.iter().map(convert).collect::<Result<_, _>>()?;
    let transaction = Transaction {
        chain,
        sender,
        nonce,
        last_valid,
        operations,
    };
    Ok(SignedTransaction {
        transaction,
        signature,
    })
}

/// Decodes a transaction of protocol 2. Nothing of it is verified.
pub fn decode_transaction(bytes: &[u8]) -> Result<SignedTransaction, CodecError> {
    convert(codec::decode(bytes, TRANSACTION_BYTES_MAX)?)
}

/// The bytes that a transaction had in a block of this protocol.
pub fn encode_transaction(protocol: u32, signed: &SignedTransaction) -> Vec<u8> {
    if protocol != LEGACY {
        return codec::encode(signed);
    }
    let Transaction {
        chain,
        sender,
        nonce,
        last_valid,
        operations,
    } = &signed.transaction;
    let mut bytes = codec::encode(&(chain, sender, nonce, last_valid, operations.len() as u64));
    for operation in operations {
        bytes.extend(match operation {
            Operation::Approve {
                proposal: Proposal::Parameters(_),
            } => without_deposit(operation),
            _ => codec::encode(operation),
        });
    }
    bytes.extend(codec::encode(&signed.signature));
    bytes
}

/// The id that a transaction had in a block of this protocol.
pub fn transaction_id(protocol: u32, signed: &SignedTransaction) -> TxId {
    hash(Domain::TransactionId, &encode_transaction(protocol, signed)).into()
}

/// Decodes a record of a block log. Nothing of it is verified.
pub fn decode_block(payload: &[u8]) -> Result<CommittedBlock, CodecError> {
    if !payload.starts_with(&LEGACY.to_be_bytes()) {
        return CommittedBlock::from_log(payload);
    }
    let (header, transactions, parent_certificate, certificate, outcomes): OldBlock =
        codec::decode_unchecked(payload, BLOCK_BYTES_MAX)?;
    let transactions = transactions
        .into_iter()
        .map(convert)
        .collect::<Result<_, _>>()?;
    let block = UnverifiedBlock {
        header,
        transactions,
        parent_certificate,
    };
    Ok(CommittedBlock {
        block,
        certificate,
        outcomes,
    })
}

/// Whether a block has the transactions and outcomes of its header, and a certificate that names
/// this header. No signature is verified.
pub fn matches_header(committed: &CommittedBlock) -> bool {
    let UnverifiedBlock {
        header,
        transactions,
        ..
    } = &committed.block;
    let ids = transactions
        .iter()
        .map(|signed| transaction_id(header.protocol_version, signed));
    transactions.len() == committed.outcomes.len()
        && transactions_root(ids.zip(&committed.outcomes)) == header.transactions_root
        && committed.certificate.block == header.hash()
}
