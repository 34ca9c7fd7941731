//! Submitting transactions in every format, and looking them up until they are in a block.

use super::{TestApi, config, error_code, fake, hex_of, test_api, test_api_of};
use crate::{
    codes,
    handle::Refusal,
    types::{PendingTransactions, TransactionAnswer, TransactionStatusKind},
};
use axum::http::StatusCode;
use base64::Engine;
use ledger::{
    codec,
    genesis::Predecessor,
    hash::{Address, BlockHash, ChainId, StateRoot, TxId},
    state::{Code, Inadmissible},
    transaction::{SignedTransaction, TransactionError},
    units::{Height, Nonce},
};
use std::collections::BTreeSet;

const JSON: &str = "application/json";

async fn submit_one(api: &TestApi, transaction: &SignedTransaction) -> (StatusCode, Vec<u8>) {
    let body = serde_json::to_vec(&hex_of(transaction)).unwrap();
    api.post(JSON, body).await
}

#[tokio::test]
async fn a_transaction_can_be_sent_as_hex_or_base64() {
    let api = test_api();
    let bytes = |nonce| codec::encode(&api.node.transfer(nonce, 1));
    let standard = base64::engine::general_purpose::STANDARD.encode(bytes(1));
    let url = base64::engine::general_purpose::URL_SAFE_NO_PAD.encode(bytes(2));
    let transaction = hex::encode(bytes(3)).to_uppercase();
    let bodies = [
        serde_json::to_vec(&hex::encode(bytes(0))).unwrap(),
        serde_json::to_vec(&standard).unwrap(),
        serde_json::to_vec(&url).unwrap(),
        serde_json::to_vec(&serde_json::json!({ "transaction": transaction })).unwrap(),
    ];
    for (nonce, body) in (0..).zip(bodies) {
        let (status, body) = api.post(JSON, body).await;
        let text = String::from_utf8_lossy(&body);
        assert_eq!(status, StatusCode::OK, "{text}");
        let answer: TransactionAnswer = serde_json::from_slice(&body).unwrap();
        assert_eq!(answer.id, Some(api.node.transfer(nonce, 1).id()));
        assert_eq!(answer.status, TransactionStatusKind::Pending);
    }
}

#[tokio::test]
async fn each_transaction_of_a_list_gets_its_own_answer_in_order() {
    let api = test_api();
    let good: Vec<_> = (0..2).map(|n| api.node.transfer(n, 1)).collect();
    let mut forged = api.node.transfer(2, 1);
    forged.signature.0[0] ^= 1;
    let texts = serde_json::json!([
        hex_of(&good[0]),
        "zz",
        { "transaction": hex_of(&good[1]) },
        hex_of(&forged),
    ]);
    let (status, body) = api.post(JSON, texts.to_string()).await;
    assert_eq!(status, StatusCode::OK);
    let answers: Vec<TransactionAnswer> = serde_json::from_slice(&body).unwrap();
    let codes: Vec<_> = answers.iter().map(|a| a.code.as_deref()).collect();
    assert_eq!(
        codes,
        [None, Some("malformed"), None, Some("invalid_signature")]
    );
    assert_eq!(answers[1].id, None);
    assert_eq!(answers[3].id, Some(forged.id()));
    assert!(answers[3].help.is_some());
}

#[tokio::test]
async fn the_binary_format_is_a_canonical_list() {
    let api = test_api();
    let list: Vec<Vec<u8>> = (0..500)
        .map(|n| codec::encode(&api.node.transfer(n, 1)))
        .collect();
    let (status, body) = api
        .post("application/octet-stream", codec::encode(&list))
        .await;
    assert_eq!(status, StatusCode::OK);
    let answers: Vec<TransactionAnswer> = serde_json::from_slice(&body).unwrap();
    assert_eq!(answers.len(), 500);
    assert!(
        answers
            .iter()
            .all(|a| a.status == TransactionStatusKind::Pending)
    );
}

#[tokio::test]
async fn transactions_without_a_block_are_listed() {
    let api = test_api();
    let sent: Vec<_> = (0..3).map(|n| api.node.transfer(n, 1)).collect();
    for transaction in &sent {
        assert_eq!(submit_one(&api, transaction).await.0, StatusCode::OK);
    }
    let list = async |query: &str| -> Vec<Option<TxId>> {
        let path = format!("/v1/transactions{query}");
        let answer: PendingTransactions = api.read(&path).await;
        assert_eq!(answer.total, 3);
        assert!(answer.transactions.iter().all(|t| t.content.is_some()));
        answer.transactions.iter().map(|t| t.id).collect()
    };
    let ids: Vec<_> = sent.iter().map(|t| Some(t.id())).collect();
    assert_eq!(list("").await, ids);
    assert_eq!(list("?limit=1").await, ids[..1]);
    assert_eq!(list(&format!("?after={}", sent[0].id())).await, ids[1..]);
    let committed = TxId::default();
    assert_eq!(list(&format!("?after={committed}")).await, ids);
    for (limit, next) in [(2, ids[1]), (3, None)] {
        let path = format!("/v1/transactions?limit={limit}");
        assert_eq!(api.read::<PendingTransactions>(&path).await.next, next);
    }
    let sender = sent[0].transaction.sender.address();
    assert_eq!(list(&format!("?account={sender}")).await, ids);
    let stranger = Address([9; 32]);
    assert_eq!(list(&format!("?account={stranger}")).await, []);
    assert_eq!(
        api.get("/v1/transactions?limit=0").await.0,
        StatusCode::BAD_REQUEST
    );
}

#[tokio::test]
async fn a_transaction_can_be_followed_to_its_block() {
    let api = test_api();
    let good = api.node.transfer(0, 1);
    let too_much = api.node.transfer(1, 2_000_000);
    for transaction in [&good, &too_much] {
        assert_eq!(submit_one(&api, transaction).await.0, StatusCode::OK);
    }
    let path = format!("/v1/transactions/{:.12}", good.id());
    let pending: TransactionAnswer = api.read(&path).await;
    assert_eq!(pending.status, TransactionStatusKind::Pending);
    assert_eq!(pending.elapsed_ms, None);

    let node = api.node.clone();
    let commit = tokio::spawn(async move {
        node.wait_for_waiting_client().await;
        node.commit()
    });
    let path = format!("/v1/transactions/{}?wait=10", good.id());
    let answer: TransactionAnswer = api.read(&path).await;
    let header = commit.await.unwrap().block.header;
    assert_eq!(answer.status, TransactionStatusKind::Committed);
    assert_eq!((answer.code, answer.index), (None, Some(0)));
    assert_eq!(answer.block_hash, Some(header.hash()));
    assert_eq!(answer.state_root, Some(header.state_root));
    assert!(answer.elapsed_ms.is_some_and(|ms| ms < 5_000));

    let path = format!("/v1/transactions/{}", too_much.id());
    let answer: TransactionAnswer = api.read(&path).await;
    assert_eq!(answer.status, TransactionStatusKind::Failed);
    assert_eq!(answer.code.as_deref(), Some("insufficient_balance"));
    assert!(answer.message.contains("999999"), "{}", answer.message);
}

/// A client that lost its connection sends again, and learns what happened to its transaction.
#[tokio::test]
async fn a_transaction_that_is_committed_during_its_lookup_is_not_called_pending() {
    for query in ["", "?wait=0"] {
        let api = test_api();
        let transaction = api.node.transfer(0, 5);
        assert_eq!(submit_one(&api, &transaction).await.0, StatusCode::OK);
        api.node.inner().commits_meanwhile = true;
        let path = format!("/v1/transactions/{}{query}", transaction.id());
        let answer: TransactionAnswer = api.read(&path).await;
        assert_eq!(answer.status, TransactionStatusKind::Committed, "{path}");
    }
}

#[tokio::test]
async fn a_transaction_sent_twice_is_answered_with_its_status() {
    let api = test_api();
    let transaction = api.node.transfer(0, 1);
    for expected in [
        TransactionStatusKind::Pending,
        TransactionStatusKind::Pending,
        TransactionStatusKind::Committed,
    ] {
        if expected == TransactionStatusKind::Committed {
            api.node.commit();
        }
        let (status, body) = submit_one(&api, &transaction).await;
        let text = String::from_utf8_lossy(&body);
        assert_eq!(status, StatusCode::OK, "{text}");
        let answer: TransactionAnswer = serde_json::from_slice(&body).unwrap();
        assert_eq!(answer.status, expected);
    }
    let (status, body) = submit_one(&api, &api.node.transfer(0, 2)).await;
    assert_eq!(status, StatusCode::CONFLICT);
    assert_eq!(error_code("used nonce", &body), "stale_nonce");
}

#[tokio::test]
async fn a_dropped_transaction_has_a_reason_and_an_unknown_one_is_not_found() {
    let api = test_api();
    let transaction = api.node.transfer(0, 1);
    let pending = 5;
    let inner = || api.node.inner();
    inner()
        .dropped
        .insert(transaction.id(), Refusal::PoolFull { pending });
    let path = format!("/v1/transactions/{}", transaction.id());
    let answer: TransactionAnswer = api.read(&path).await;
    assert_eq!(answer.code.as_deref(), Some("pool_full"));
    let nonce = transaction.transaction.nonce;
    let by = TxId([9; 32]);
    let next = nonce.next();
    let lost = Refusal::NonceUsed { nonce, by, next };
    inner().dropped.insert(transaction.id(), lost);
    let answer: TransactionAnswer = api.read(&path).await;
    assert_eq!(answer.replaced_by, Some(by));
    // It may be committed, so the answer must not say that it failed.
    let unknown = Refusal::NonceUsedElsewhere { nonce };
    inner().dropped.insert(transaction.id(), unknown);
    assert_eq!(api.refused(&path).await, (404, "not_found".into()));
    let path = format!("/v1/transactions/{}?wait=0", "cd".repeat(32));
    assert_eq!(api.refused(&path).await, (404, "not_found".into()));
}

/// All refusals, with the status and the error code of each answer.
fn all_refusals() -> Vec<(Refusal, u16, &'static str)> {
    let nonce = Nonce(3);
    let next = Nonce(4);
    let by = TxId([9; 32]);
    let pending = 9;
    let of_the_mempool = [
        (Refusal::NonceTaken { nonce, next, by }, 409, "nonce_taken"),
        (Refusal::NonceUsed { nonce, by, next }, 409, "stale_nonce"),
        (Refusal::NonceUsedElsewhere { nonce }, 404, "not_found"),
        (Refusal::Evicted, 429, "evicted"),
        (Refusal::PoolFull { pending }, 429, "pool_full"),
        (Refusal::SenderFull { pending }, 429, "sender_full"),
        (Refusal::NotReady("x".into()), 503, "not_ready"),
        (Refusal::NotStored("x".into()), 503, "not_stored"),
        (Refusal::FollowsSpaces, 421, "not_followed"),
    ];
    let inadmissible = reasons_against_inclusion().into_iter();
    let inadmissible = inadmissible.map(|(e, status, code)| (e.into(), status, code));
    let invalid = transaction_errors().into_iter();
    let invalid = invalid.map(|(e, status, code)| (e.into(), status, code));
    let all = of_the_mempool.into_iter().chain(inadmissible);
    all.chain(invalid).collect()
}

/// Why a valid transaction cannot be in the next block.
fn reasons_against_inclusion() -> [(Inadmissible, u16, &'static str); 5] {
    let found = Nonce(3);
    let expected = Nonce(4);
    let last_valid = Height(3);
    let height = Height(4);
    let unknown_sender = Inadmissible::UnknownSender(Address([1; 32]));
    let stale_nonce = Inadmissible::StaleNonce { found, expected };
    let future_nonce = Inadmissible::FutureNonce { found, expected };
    let expired = Inadmissible::Expired { last_valid, height };
    let limits = Inadmissible::Limits(TransactionError::InvalidSignature);
    [
        (unknown_sender, 409, "unknown_account"),
        (stale_nonce, 409, "stale_nonce"),
        (future_nonce, 409, "future_nonce"),
        (expired, 409, "expired"),
        (limits, 400, "invalid_signature"),
    ]
}

/// Why a transaction is invalid in every state.
fn transaction_errors() -> [(TransactionError, u16, &'static str); 6] {
    let too_large = TransactionError::TooLarge { found: 2, max: 1 };
    let wrong_chain = TransactionError::WrongChain {
        found: ChainId::default(),
        expected: ChainId::default(),
    };
    let operation_count = TransactionError::OperationCount { found: 0, max: 1 };
    let out_of_bounds = TransactionError::OutOfBounds {
        index: 0,
        what: "the key",
        found: 0,
        min: 1,
        max: 2,
    };
    let malformed = TransactionError::Malformed("x".into());
    [
        (too_large, 413, "too_large"),
        (wrong_chain, 409, "wrong_chain"),
        (operation_count, 400, "operation_count"),
        (out_of_bounds, 400, "out_of_bounds"),
        (TransactionError::InvalidSignature, 400, "invalid_signature"),
        (malformed, 400, "malformed"),
    ]
}

#[tokio::test]
async fn every_refusal_has_its_status_and_code() {
    let api = test_api();
    for (refusal, status, code) in all_refusals() {
        api.node.inner().refuse = Some(refusal.clone());
        let (found, body) = submit_one(&api, &api.node.transfer(0, 1)).await;
        assert_eq!(found.as_u16(), status, "{refusal}");
        assert_eq!(error_code(code, &body), code, "{refusal}");
    }
}

/// After a restore, clients may still use the id of the old chain.
#[tokio::test]
async fn clients_of_the_old_chain_learn_which_one_continues_it() {
    let mut node = fake::FakeNode::new();
    let old = node.transfer(0, 1);
    node.genesis.continues = Some(Predecessor {
        chain_id: old.transaction.chain,
        height: Height(70),
        block: BlockHash::default(),
        state_root: StateRoot::default(),
        impersonator: None,
    });
    let api = test_api_of(node, config(), true);
    let (status, alone) = submit_one(&api, &old).await;
    assert_eq!(status, StatusCode::CONFLICT);
    let list = serde_json::to_vec(&[hex_of(&old)]).unwrap();
    let (_, in_list) = api.post(JSON, list).await;
    let (_, lookup) = api.get(&format!("/v1/transactions/{}", old.id())).await;
    for answer in [alone, in_list, lookup] {
        let text = String::from_utf8(answer).unwrap();
        assert!(text.contains("after height 70"), "{text}");
    }
}

#[test]
fn every_outcome_except_applied_has_its_own_code() {
    let all = (0..).map_while(Code::from_number);
    let mut seen = BTreeSet::new();
    let mut count = 0;
    for code in all.skip(1) {
        let (name, help) = codes::outcome(code.into()).unwrap();
        assert!(seen.insert(name) && !help.is_empty());
        let wire = serde_json::to_value(code).unwrap();
        assert_eq!(wire, name, "the code as the ledger writes it");
        assert!(!fake::outcome(code).message().is_empty());
        count += 1;
    }
    assert_eq!((count, codes::outcome(Code::Applied.into())), (15, None));
    // The usual cause is an invalid key.
    let (_, help) = codes::outcome(Code::UnsoundChange.into()).unwrap();
    assert!(help.contains("public key"), "{help}");
}

#[tokio::test]
async fn a_node_that_started_from_a_snapshot_says_where_its_blocks_begin() {
    let api = test_api();
    for (earliest, expected) in [(1, false), (230, true)] {
        api.node.inner().earliest = Height(earliest);
        for name in ["0123456789".to_owned(), "ab".repeat(32)] {
            let (status, body) = api.get(&format!("/v1/transactions/{name}")).await;
            assert_eq!(status, StatusCode::NOT_FOUND);
            assert_eq!(error_code(&name, &body), "not_found");
            let text = String::from_utf8_lossy(&body);
            let is_explained =
                text.contains("begin at height 230") && text.contains("another node");
            assert_eq!(is_explained, expected, "{text}");
        }
    }
}
