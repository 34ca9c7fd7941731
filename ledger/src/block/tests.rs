//! Tests that blocks with wrong outcomes, and headers that do not fit their position in the chain, are refused. Each test injects
//! one fault.

use super::rules::{HeaderContext, HeaderError, TIME_MAX};
use super::*;
use crate::{
    certificate::CertificateError,
    keys::SecretKey,
    outcome::Code,
    test_chain::{self, certify, keys, validator_set},
    transaction::{Operation, Transaction},
    units::{Amount, Nonce, Power},
    validators::ValidatorSet,
};

const CHAIN: ChainId = ChainId([5; 32]);

fn set() -> ValidatorSet {
    validator_set(&keys(1, 4))
}

fn certificate(header: &Header) -> Certificate {
    certify(header, &keys(1, 4))
}

fn header(parent: Option<&Header>) -> Header {
    let height = parent.map_or(Height(1), |p| p.height.next());
    Header {
        parent: parent.map(Header::hash).unwrap_or_default(),
        parent_certificate: parent.map(|p| certificate(p).hash()).unwrap_or_default(),
        proposer: set().proposer(height, Round(0)).address,
        transaction_ids: transaction_ids_hash([]),
        ..test_chain::header(CHAIN, height.0, &keys(1, 4))
    }
}

fn committed(count: u64) -> CommittedBlock {
    let key = SecretKey::from_seed([9; 32]);
    let transactions: Vec<_> = (0..count)
        .map(|n| {
            let (to, amount) = (Address([1; 32]), Amount(n));
            Transaction {
                chain: CHAIN,
                sender: key.public_key(),
                nonce: Nonce(n),
                last_valid: Height(9),
                operations: vec![Operation::Transfer { to, amount }],
            }
            .sign(&key)
        })
        .collect();
    let outcome = |n: u64| Outcome {
        code: if n.is_multiple_of(2) {
            Code::Applied
        } else {
            Code::InsufficientBalance
        },
        found: n,
    };
    let outcomes: Vec<_> = (0..count).map(outcome).collect();
    let leaves = transactions
        .iter()
        .map(SignedTransaction::id)
        .zip(&outcomes);
    let mut header = header(None);
    header.transaction_ids = transaction_ids_hash(leaves.clone().map(|(id, _)| id));
    header.transactions_root = transactions_root(leaves);
    CommittedBlock {
        certificate: certificate(&header),
        block: UnverifiedBlock {
            header,
            transactions,
            parent_certificate: None,
        },
        outcomes,
    }
}

#[test]
fn the_header_proves_the_outcome_codes_only() {
    let good = committed(5);
    let proven = good.verified_outcomes().unwrap();
    assert_eq!(proven.len(), 5);
    assert_eq!(proven[3].1.code, Code::InsufficientBalance);
    let header = CommittedBlock::logged_header(&codec::encode(&good)).unwrap();
    assert_eq!(header, good.block.header);
    let mut other_figure = good.clone();
    other_figure.outcomes[3].found = 77;
    assert_eq!(other_figure.verified_outcomes().unwrap()[3].1.found, 77);
    let mut other_code = good.clone();
    other_code.outcomes[3] = Outcome::APPLIED;
    let error = other_code.verified_outcomes().unwrap_err();
    assert!(matches!(error, BlockError::Outcomes { .. }), "{error}");
    let mut swapped = good.clone();
    swapped.block.transactions.swap(0, 2);
    let error = swapped.verified_outcomes().unwrap_err();
    assert!(matches!(error, BlockError::Outcomes { .. }), "{error}");
    let mut short = good;
    short.outcomes.pop();
    let expected = BlockError::OutcomeCount {
        found: 4,
        expected: 5,
    };
    assert_eq!(short.verified_outcomes(), Err(expected));
}

/// Checks a changed second header, with its parent's certificate, against its position in the chain.
fn check_changed(
    change: impl Fn(&mut Header, &mut Option<Certificate>),
) -> Result<(), HeaderError> {
    let parent = header(None);
    let mut child = header(Some(&parent));
    let mut beside = Some(certificate(&parent));
    change(&mut child, &mut beside);
    let set = set();
    let standing = HeaderContext {
        genesis_time: TimestampMs(0),
        chain: &CHAIN,
        parent: Some(&parent),
        voters: &set,
        parent_voters: &set,
    };
    standing.check(&child, beside.as_ref())
}

#[test]
fn a_header_is_valid_only_at_its_position() {
    assert_eq!(check_changed(|_, _| ()), Ok(()));
    assert_eq!(
        check_changed(|h, _| h.protocol_version = 99),
        Err(HeaderError::Version(99))
    );
    assert_eq!(
        check_changed(|h, _| h.chain = ChainId([6; 32])),
        Err(HeaderError::Chain(ChainId([6; 32])))
    );
    let (found, expected) = (Height(3), Height(2));
    assert_eq!(
        check_changed(|h, _| h.height = found),
        Err(HeaderError::Height { found, expected })
    );
    assert!(matches!(
        check_changed(|h, _| h.parent = BlockHash([1; 32])),
        Err(HeaderError::Parent { .. })
    ));
    let (found, parent) = (TimestampMs(1_000), TimestampMs(1_000));
    assert_eq!(
        check_changed(|h, _| h.time = found),
        Err(HeaderError::Time { found, parent })
    );
    assert_eq!(
        check_changed(|h, _| h.time = TIME_MAX),
        Err(HeaderError::TimeTooFar(TIME_MAX))
    );
    assert!(matches!(
        check_changed(|h, _| h.round = Round(1)),
        Err(HeaderError::Proposer { .. })
    ));
    assert!(matches!(
        check_changed(|h, _| h.validators = ValidatorSetHash::default()),
        Err(HeaderError::Validators { .. })
    ));
}

#[test]
fn the_parent_certificate_must_be_the_named_one_and_valid() {
    let other = Err(HeaderError::OtherParentCertificate);
    assert_eq!(check_changed(|_, c| *c = None), other);
    let shorten = |c: &mut Option<Certificate>, to| {
        if let Some(c) = c {
            c.signatures.truncate(to);
        }
    };
    assert_eq!(check_changed(|_, c| shorten(c, 3)), other);
    let (signed, total) = (Power(2), Power(4));
    let two_sign = check_changed(|h, c| {
        shorten(c, 2);
        h.parent_certificate = c.as_ref().map(Certificate::hash).unwrap_or_default();
    });
    let expected = CertificateError::NoQuorum { signed, total };
    assert_eq!(two_sign, Err(HeaderError::ParentCertificate(expected)));
}

#[test]
fn a_body_that_the_header_does_not_name_is_refused() {
    let check_changed = |block: &CommittedBlock| Untrusted::new(block.clone()).verify_body();
    let good = committed(3);
    assert_eq!(check_changed(&good), Ok(good.clone()));
    let mut fewer = good.clone();
    fewer.block.transactions.pop();
    assert_eq!(check_changed(&fewer), Err(HeaderError::OtherTransactions));
    let mut swapped = good.clone();
    swapped.block.transactions.swap(0, 1);
    assert_eq!(check_changed(&swapped), Err(HeaderError::OtherTransactions));
    let mut with_certificate = good.clone();
    with_certificate.block.parent_certificate = Some(certificate(&good.block.header));
    assert_eq!(
        check_changed(&with_certificate),
        Err(HeaderError::OtherParentCertificate)
    );
}

#[test]
fn only_the_first_block_must_be_later_than_the_genesis() {
    let (set, first) = (set(), header(None));
    let check = |header: &Header, parent: Option<&Header>, genesis_time| {
        let context = HeaderContext {
            chain: &CHAIN,
            genesis_time: TimestampMs(genesis_time),
            parent,
            voters: &set,
            parent_voters: &set,
        };
        context.check(header, parent.map(certificate).as_ref())
    };
    assert_eq!(check(&first, None, 999), Ok(()));
    let (found, genesis) = (first.time, TimestampMs(1_000));
    let too_early = HeaderError::BeforeGenesis { found, genesis };
    assert_eq!(check(&first, None, 1_000), Err(too_early));
    assert_eq!(check(&header(Some(&first)), Some(&first), 9_000), Ok(()));
    let before_the_rule = Header {
        protocol_version: 5,
        ..first
    };
    assert_eq!(check(&before_the_rule, None, 1_000), Ok(()));
}

#[test]
fn the_first_block_and_no_other_lacks_a_parent_certificate() {
    let (first, refused) = (header(None), Err(HeaderError::OtherParentCertificate));
    let beside = certificate(&first);
    let first_naming_one = Header {
        parent_certificate: beside.hash(),
        ..first
    };
    let second_naming_none = Header {
        parent_certificate: CertificateHash::default(),
        ..header(Some(&first))
    };
    assert_eq!(first.check_parent_certificate(None), Ok(()));
    for header in [first_naming_one, second_naming_none] {
        assert_eq!(header.check_parent_certificate(None), refused);
        assert_eq!(header.check_parent_certificate(Some(&beside)), refused);
    }
}

#[test]
fn a_block_is_decoded_and_named_by_its_header() {
    let good = committed(2);
    let decoded = CommittedBlock::decode(&codec::encode(&good)).unwrap();
    let unverified = decoded.verify_body().unwrap().block;
    let mut block = unverified.verify_transactions(&CHAIN).unwrap();
    assert_eq!(block.hash(), good.block.header.hash());
    block.header.time.0 += 1;
    assert_ne!(block.hash(), good.block.header.hash());
}

#[test]
fn the_root_of_no_transactions_is_the_hash_of_zeros() {
    let zeros = crate::hash::Hasher::new(Domain::TransactionInner).chain([0; 8 + 32]);
    assert_eq!(transactions_root([]), zeros.finish().into());
}

#[test]
fn hashing_by_levels_gives_the_tree_of_rfc_6962() {
    use crate::hash::{Domain, Hash, hash};
    fn defined(leaves: &[Hash]) -> Hash {
        if let [leaf] = leaves {
            return *leaf;
        }
        let (left, right) = leaves.split_at(leaves.len().next_power_of_two() / 2);
        let children = [defined(left).0, defined(right).0];
        hash(Domain::TransactionInner, children.as_flattened())
    }
    for count in 1..=140 {
        let ids = (0..count).map(|number| TxId([number; 32]));
        let leaf = |id: TxId| hash(Domain::TransactionLeaf, &[&id.0[..], &[0, 0]].concat());
        let top = defined(&Vec::from_iter(ids.clone().map(leaf)));
        let counted = [&u64::from(count).to_be_bytes()[..], &top.0].concat();
        assert_eq!(
            transactions_root(ids.map(|id| (id, &Outcome::APPLIED))),
            hash(Domain::TransactionInner, &counted).into(),
            "{count}"
        );
    }
}
