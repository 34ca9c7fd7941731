//! A picture is verified offline, and names the validators that did not report.

use super::{Chain, answers::tree_of};
use crate::{
    codec,
    hash::{Address, TxId},
    keys::SecretKey,
    light::{HeaderPath, LightError, PictureError, PictureRecord, TrustedHeader},
    picture::{Pictures, TxIdPrefix, WaitingReport},
    state::entries::Entry,
    test_chain::{self, certify, key, keys, validator_set},
    transaction::{Operation, SignedTransaction},
    units::Height,
};
use std::collections::BTreeSet;

/// The picture of height 1, certified at height 4. Only the first of two validators has reported.
struct Sample {
    chain: Chain,
    trusted: TrustedHeader,
    record: PictureRecord,
    /// The report lists the first in full, the second by its prefix, and the third not at all.
    waiting: [SignedTransaction; 3],
}

/// `later` are the validators from height 3 on.
fn sample(later: &[SecretKey]) -> Sample {
    let first = keys(1, 2);
    let chain = Chain::new(4, |at| {
        if at < 3 {
            first.clone()
        } else {
            later.to_vec()
        }
    });
    let sign = |key: &SecretKey, operation| {
        let operations = vec![operation];
        test_chain::signed(chain.genesis.chain_id(), key, 0, 100, operations)
    };
    let waiting = [20, 21, 22].map(|seed| sign(&key(seed), Operation::TakeSnapshot));
    let page = WaitingReport {
        height: Height(1),
        is_last: true,
        from_clients: vec![waiting[0].id()],
        from_validators: vec![TxIdPrefix::from(&waiting[1].id())],
        ..WaitingReport::default()
    };
    let report = sign(&first[0], Operation::ReportWaiting(page.clone()));
    let mut pictures = Pictures::first(Height(1), &validator_set(&first));
    let added = pictures
        .newest
        .add(first[0].address(), &page, report.id(), Height(2));
    added.unwrap();
    let tree = tree_of(vec![(Pictures::key(&()), codec::encode(&pictures))]);
    let mut block = chain.last();
    block.header.state_root = tree.root();
    block.certificate = certify(&block.header, later);
    Sample {
        trusted: chain.trusted().verify(chain.at(1)).unwrap(),
        record: PictureRecord {
            block,
            proof: codec::encode(&tree.prove(&Pictures::key(&()).place())),
            picture: pictures.newest,
            reports: vec![report],
            transactions: vec![],
        },
        chain,
        waiting,
    }
}

#[test]
fn a_picture_names_who_did_not_report_and_what_it_lacks() {
    let Sample {
        trusted,
        mut record,
        waiting,
        ..
    } = sample(&keys(1, 2));
    let silent: [Address; 1] = [keys(1, 2)[1].address()];
    assert_eq!(record.missing(), silent);
    let bare = record.clone().verify(&trusted).unwrap();
    assert_eq!(bare.missing(), silent);
    assert_eq!(bare.unknown, BTreeSet::from([waiting[0].id()]));
    let prefix = TxIdPrefix::from(&waiting[1].id());
    assert_eq!(bare.unknown_prefixes, BTreeSet::from([prefix]));

    record.transactions = waiting[..2].to_vec();
    let whole = record.verify(&trusted).unwrap();
    let ids: Vec<TxId> = whole.transactions.iter().map(|t| t.id()).collect();
    assert_eq!(ids, [waiting[0].id(), waiting[1].id()]);
    assert!(whole.unknown.is_empty() && whole.unknown_prefixes.is_empty());
}

#[test]
fn a_picture_that_was_changed_is_refused() {
    let Sample {
        trusted,
        record,
        waiting,
        ..
    } = sample(&keys(1, 2));
    let refused = |words: &str, change: &dyn Fn(&mut PictureRecord)| {
        let mut changed = record.clone();
        change(&mut changed);
        let error = changed.verify(&trusted).unwrap_err().to_string();
        assert!(error.contains(words), "{error}");
    };
    refused("belongs to height 2", &|r| r.picture.height = Height(2));
    refused("its block", &|r| r.block.certificate.signatures.truncate(1));
    refused("its proof", &|r| r.proof.truncate(1));
    refused("does not certify", &|r| r.picture.reports.truncate(1));
    refused("report is missing", &|r| r.reports.clear());
    for added in [vec![&waiting[2]], vec![&waiting[0], &waiting[0]]] {
        refused("listed by no report", &|r| {
            r.transactions.extend(added.iter().copied().cloned());
        });
    }
}

#[test]
fn a_picture_certified_by_new_validators_needs_the_headers_of_the_change() {
    let Sample {
        chain,
        trusted,
        record,
        ..
    } = sample(&keys(50, 2));
    let alone = record.clone().verify(&trusted).unwrap_err();
    let is_too_far = matches!(alone, PictureError::Block(LightError::TooFar { .. }));
    assert!(is_too_far, "{alone}");
    let path: HeaderPath = [2, 3].map(|at| (Height(at), chain.at(at))).into();
    let verified = record.clone().verify_along(&trusted, &path).unwrap();
    assert_eq!(verified.picture, record.picture);
}
