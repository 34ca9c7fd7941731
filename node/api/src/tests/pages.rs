//! Lists of large transactions come in pages, or are refused with advice on how to page.

use super::{TestApi, test_api};
use crate::handle::Submitter;
use axum::http::StatusCode;
use ledger::{
    hash::TxId,
    picture::WaitingReport,
    transaction::{IdentifiedTransaction, Operation, SignedTransaction},
    units::Height,
    untrusted::Untrusted,
};
use serde_json::Value;

/// Transactions of 240 kB. Their JSON has ten bytes for each byte of a value.
fn large(api: &TestApi, nonces: std::ops::Range<u64>) -> Vec<SignedTransaction> {
    let put = Operation::Put {
        space: "heavy".into(),
        key: vec![1],
        value: vec![0; 60_000],
        expected: None,
    };
    Vec::from_iter(nonces.map(|nonce| api.node.sign(nonce, vec![put.clone(); 4])))
}

#[tokio::test]
async fn a_block_that_is_too_large_for_one_answer_has_pages() {
    let api = test_api();
    api.node.commit_transactions(large(&api, 0..19));
    let (status, body) = api.get("/v1/blocks/1?details=true").await;
    assert_eq!(status, StatusCode::PAYLOAD_TOO_LARGE);
    assert!(String::from_utf8_lossy(&body).contains("add `from=0`"));
    for (from, count, next) in [(0, 4, Some(4)), (16, 3, None), (19, 0, None)] {
        let path = format!("/v1/blocks/1?details=true&from={from}");
        let page: Value = api.read(&path).await;
        let details = page["transactions_detail"].as_array().unwrap();
        let indexes = details.iter().map(|one| one["index"].as_u64().unwrap());
        assert!(indexes.eq(from..from + count));
        assert_eq!(page["next"].as_u64(), next);
    }
    let (status, _) = api.get("/v1/blocks/1?from=0").await;
    assert_eq!(status, StatusCode::BAD_REQUEST);
}

#[tokio::test]
async fn the_pages_of_a_picture_have_each_transaction_once() {
    let api = test_api();
    let node = &api.node;
    node.commit_transactions(vec![node.sign(0, vec![Operation::TakeSnapshot])]);
    let listed = large(&api, 1..21);
    let mut ids = Vec::from_iter(listed.iter().map(SignedTransaction::id));
    ids.sort_unstable();
    let report = Operation::ReportWaiting(WaitingReport {
        height: Height(1),
        is_last: true,
        from_clients: ids.clone(),
        ..WaitingReport::default()
    });
    node.commit_transactions(vec![node.sign_with(&node.validator, 0, vec![report])]);
    let claims = listed.into_iter().map(Untrusted::new);
    node.submit(claims.map(IdentifiedTransaction::new).collect())
        .await;
    let page = async |after: TxId| {
        let path = format!("/v1/pictures/1/transactions?after={after}");
        let page: api_types::PictureTransactions = api.read(&path).await;
        (page.transactions.len(), page.next)
    };
    assert_eq!(page(TxId::default()).await, (18, Some(ids[17])));
    assert_eq!(page(ids[17]).await, (2, None));
}
