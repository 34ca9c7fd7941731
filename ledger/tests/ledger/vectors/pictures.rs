//! The vectors of pictures: what waited with four validators, of which one did not report.

use super::{bytes, check, parsed};
use crate::samples::{key, voters};
use ledger::{
    block::CommittedBlock,
    codec,
    genesis::Genesis,
    hash::TxId,
    keys::SecretKey,
    light::{LightBlock, PictureRecord, TrustedHeader},
    picture::{Pictures, TxIdPrefix, WaitingReport},
    state::{Execution, State, entries::Entry},
    test_chain::{self, alice, committed_block, genesis},
    transaction::{Operation, SignedTransaction},
    units::{Amount, Height},
    untrusted::Untrusted,
};
use serde_json::{Value, json};

/// A chain of two blocks. The first is at a snapshot height, and the second has the reports of three validators.
struct Chain {
    genesis: Genesis,
    snapshot: LightBlock,
    record: PictureRecord,
    /// A transaction that others list only by its first bytes.
    unreported: SignedTransaction,
}

fn sign(genesis: &Genesis, key: &SecretKey, nonce: u64, operation: Operation) -> SignedTransaction {
    let operations = vec![operation];
    test_chain::signed(genesis.chain_id(), key, nonce, 100, operations)
}

/// Executes and commits a block with these transactions.
fn next_block(
    genesis: &Genesis,
    (parent, before): (&State, Option<&CommittedBlock>),
    transactions: Vec<SignedTransaction>,
) -> (State, CommittedBlock) {
    let mut execution = Execution::new(parent);
    for transaction in &transactions {
        let verified = Untrusted::new(transaction.clone()).verify(&genesis.chain_id());
        execution.apply(&verified.unwrap()).unwrap();
    }
    let executed = execution.finish();
    let chain = genesis.chain_id();
    let block = committed_block(chain, before, &executed, transactions, &voters());
    (executed.state, block)
}

fn chain() -> Chain {
    let (voters, client) = (voters(), key(20));
    let genesis = Genesis {
        protocol_version: 5,
        ..genesis("vectors", &voters, vec![alice(&client, 1_000)])
    };
    let request = sign(&genesis, &client, 0, Operation::TakeSnapshot);
    let before = State::genesis(&genesis).unwrap();
    let (state, snapshot) = next_block(&genesis, (&before, None), vec![request]);
    assert!(state.is_at_snapshot_height());
    let transfer = |nonce| {
        let to = key(21).address();
        let amount = Amount(nonce);
        sign(&genesis, &client, nonce, Operation::Transfer { to, amount })
    };
    // The last validator has accepted the third one, and does not report.
    let (transactions, unreported) = (vec![transfer(1), transfer(2)], transfer(3));
    let mut ids: Vec<TxId> = transactions.iter().map(SignedTransaction::id).collect();
    ids.sort();
    let mut received = [ids[0], unreported.id()].map(|id| TxIdPrefix::from(&id));
    received.sort();
    let report = || WaitingReport {
        height: state.height(),
        is_last: true,
        ..WaitingReport::default()
    };
    let reports = [
        WaitingReport {
            from_clients: ids.clone(),
            ..report()
        },
        WaitingReport {
            from_validators: received.to_vec(),
            ..report()
        },
        report(),
    ];
    let reports: Vec<SignedTransaction> = reports
        .into_iter()
        .zip(&voters)
        .map(|(report, voter)| sign(&genesis, voter, 0, Operation::ReportWaiting(report)))
        .collect();
    let (state, block) = next_block(&genesis, (&state, Some(&snapshot)), reports.clone());
    let light = |block: CommittedBlock| LightBlock {
        header: block.block.header,
        certificate: block.certificate,
        validators: before.next_validators().clone(),
    };
    let record = PictureRecord {
        block: light(block),
        proof: codec::encode(&state.tree().prove(&Pictures::key(&()).place())),
        picture: state.pictures().unwrap().newest,
        reports,
        transactions,
    };
    Chain {
        snapshot: light(snapshot),
        genesis,
        record,
        unreported,
    }
}

fn pictures() -> Value {
    let chain = chain();
    let (genesis, snapshot) = (&chain.genesis, codec::encode(&chain.snapshot));
    let one = |name: &str, change: &dyn Fn(&mut PictureRecord)| {
        let mut record = chain.record.clone();
        change(&mut record);
        let record = codec::encode(&record);
        let result = verified(genesis, &snapshot, &record);
        json!({"name": name, "picture": hex::encode(record), "result": result})
    };
    let vectors = vec![
        one("two transactions wait with the first validator", &|_| {}),
        one("one of them is known by its id only", &|r| {
            r.transactions.pop();
        }),
        one(
            "a transaction of the validator that did not report is known by its first bytes",
            &|r| r.transactions.push(chain.unreported.clone()),
        ),
        one("invalid: a report is missing", &|r| {
            r.reports.pop();
        }),
        one(
            "invalid: the last validator's report is called complete",
            &|r| {
                r.picture.reports[3].is_complete = true;
            },
        ),
        one("invalid: of another height", &|r| {
            r.picture.height = Height(2);
        }),
        one("invalid: a transaction that nobody reported", &|r| {
            r.transactions.push(r.reports[0].clone());
        }),
        one("invalid: a transaction has another signature", &|r| {
            r.transactions[0].signature.0[0] ^= 1;
        }),
    ];
    json!({"genesis": genesis, "snapshot": hex::encode(snapshot), "vectors": vectors})
}

/// The result of verifying a picture from the genesis, as in the vectors.
fn verified(genesis: &Genesis, snapshot: &[u8], record: &[u8]) -> Value {
    let snapshot = LightBlock::decode(snapshot).unwrap();
    let trusted = TrustedHeader::genesis(genesis).unwrap().verify(snapshot);
    let record: PictureRecord = codec::decode(record, 1 << 20).unwrap();
    let Ok(picture) = record.verify(&trusted.unwrap()) else {
        return json!("invalid");
    };
    let parts = picture.parts.iter().map(|part| {
        json!({
            "node": part.node,
            "is_validator": part.is_validator,
            "is_complete": part.is_complete,
            "from_clients": part.from_clients,
            "from_validators": part.from_validators,
        })
    });
    let transactions = picture.transactions.iter().map(|t| t.id());
    json!({
        "height": picture.picture.height,
        "parts": parts.collect::<Vec<_>>(),
        "transactions": transactions.collect::<Vec<_>>(),
        "unknown": picture.unknown,
    })
}

#[test]
fn pictures_match_the_vectors() {
    check("pictures.json", &pictures(), |document, v| {
        let genesis = parsed(&document["genesis"]);
        verified(
            &genesis,
            &bytes(&document["snapshot"]),
            &bytes(&v["picture"]),
        )
    });
}
