//! One fixed sample value of each type.

use ledger::{
    block::{Header, UnverifiedBlock},
    certificate::{BlockProposal, Certificate, Vote, VoteKind},
    envelope::{Attestation, AttestedRoot, Envelope},
    genesis::{Genesis, Parameters},
    hash::{
        Address, BlockHash, CertificateHash, ChainId, StateRoot, TransactionIdsHash,
        TransactionsRoot, TxId,
    },
    keys::SecretKey,
    picture::{TxIdPrefix, WaitingReport},
    state::{Execution, Outcome, State},
    test_chain::{self, alice, keys},
    transaction::{Operation, Proposal, SignedTransaction},
    units::{Amount, Height, Power, Round, TimestampMs, Version},
    untrusted::Untrusted,
    validators::{Validator, ValidatorSet},
};

pub use ledger::test_chain::key;

pub const CHAIN: ChainId = ChainId([0xc4; 32]);

pub fn address(n: u8) -> Address {
    key(n).address()
}

/// The keys of four validators, sorted by address.
pub fn voters() -> Vec<SecretKey> {
    keys(1, 4)
}

pub fn validators() -> ValidatorSet {
    let one = |(power, key): (u64, &SecretKey)| Validator::new(key.public_key(), Power(power));
    ValidatorSet::new((1..).zip(&voters()).map(one).collect()).expect("a set")
}

/// One operation of each kind, in the order of their numbers.
pub fn operations() -> Vec<Operation> {
    let space = || "notes".to_owned();
    vec![
        Operation::Transfer {
            to: Address([0xaa; 32]),
            amount: Amount(5),
        },
        Operation::CreateSpace {
            space: space(),
            writers: vec![Address([0xbb; 32])],
        },
        Operation::SetWriters {
            space: space(),
            writers: vec![],
        },
        Operation::Put {
            space: space(),
            key: b"k".to_vec(),
            value: b"value".to_vec(),
            expected: Some(Version(7)),
        },
        Operation::Delete {
            space: space(),
            key: b"k".to_vec(),
            expected: None,
        },
        Operation::Approve {
            proposal: Proposal::Validator {
                public_key: key(9).public_key(),
                power: Power(3),
            },
        },
        Operation::Approve {
            proposal: Proposal::Parameters(Parameters::default()),
        },
        Operation::ReportWaiting(WaitingReport {
            height: Height(100),
            page: 1,
            is_last: true,
            from_clients: vec![TxId([0xcc; 32])],
            from_other_nodes: vec![],
            from_validators: vec![TxIdPrefix([0xdd; 16])],
        }),
        Operation::TakeSnapshot,
        Operation::ActAs {
            account: Address([0xee; 32]),
        },
    ]
}

pub fn transaction(operations: Vec<Operation>) -> SignedTransaction {
    test_chain::signed(CHAIN, &key(1), 258, 1000, operations)
}

pub fn envelope() -> Envelope {
    let transactions = vec![transaction(operations()), transaction(vec![])];
    Envelope::seal(&key(2), &CHAIN, (3, 4), Height(100), transactions)
}

pub fn attestation() -> Attestation {
    let claim = AttestedRoot {
        height: Height(100),
        root: StateRoot([0x55; 32]),
    };
    Attestation::new(&key(2), &CHAIN, claim)
}

pub fn header() -> Header {
    Header {
        protocol_version: 5,
        chain: CHAIN,
        height: Height(258),
        round: Round(2),
        parent: BlockHash([0x11; 32]),
        parent_certificate: CertificateHash([0x22; 32]),
        time: TimestampMs(1_700_000_000_000),
        proposer: address(1),
        transaction_ids: TransactionIdsHash([0x32; 32]),
        transactions_root: TransactionsRoot([0x33; 32]),
        state_root: StateRoot([0x44; 32]),
        validators: validators().hash(),
        next_validators: validators().hash(),
    }
}

/// A certificate by the last `signers` validators. Their powers are 1 to 4, and the last three are a quorum.
pub fn certificate_by(signers: usize, block: BlockHash) -> Certificate {
    Certificate::sign(
        &CHAIN,
        (Height(258), Round(3)),
        block,
        &voters()[4 - signers..],
    )
}

pub fn block() -> UnverifiedBlock {
    UnverifiedBlock {
        header: header(),
        transactions: vec![transaction(operations())],
        parent_certificate: Some(certificate_by(3, BlockHash([0x11; 32]))),
    }
}

pub fn vote(block: Option<BlockHash>) -> Vote {
    Vote {
        kind: VoteKind::Precommit,
        height: Height(258),
        round: Round(3),
        block,
        validator: address(1),
    }
}

pub fn proposal() -> BlockProposal {
    BlockProposal {
        height: Height(258),
        round: Round(3),
        block: BlockHash([0x66; 32]),
        proof_of_lock: Some(Round(1)),
        proposer: address(1),
    }
}

pub fn genesis() -> Genesis {
    let accounts = vec![alice(&key(20), 1_000_000)];
    Genesis {
        protocol_version: 5,
        time: TimestampMs(1_700_000_000_000),
        ..test_chain::genesis("sample", &voters(), accounts)
    }
}

/// Executes the next block, in which each of these accounts sends one operation. Also returns the outcomes.
pub fn next_block(parent: &State, sent: &[(u8, Operation)]) -> (State, Vec<Outcome>) {
    let mut execution = Execution::new(parent);
    let mut outcomes = vec![];
    for (sender, operation) in sent {
        let key = key(*sender);
        let account = parent.account(&key.address()).expect("an account");
        let operations = vec![operation.clone()];
        let signed = test_chain::signed(CHAIN, &key, account.nonce.0, u64::MAX, operations);
        let signed = Untrusted::new(signed);
        let verified = signed.verify(&CHAIN).expect("well signed");
        outcomes.push(execution.apply(&verified).expect("admissible"));
    }
    (execution.finish().state, outcomes)
}
