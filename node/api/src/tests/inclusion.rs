//! Proofs of transactions, and the lookup by account and nonce.

use super::test_api;
use crate::types::{self, InclusionProof, TransactionProof};
use ledger::{state::Code, test_chain, transaction::Operation, units::Amount};
use serde_json::Value;

#[tokio::test]
async fn a_lookup_a_wait_a_nonce_and_a_history_prove_the_outcome() {
    let api = test_api();
    let amounts = [1, 2, u64::MAX / 2, 4, 5];
    let sent = Vec::from_iter(
        (0..)
            .zip(amounts)
            .map(|(n, amount)| api.node.transfer(n, amount)),
    );
    let header = api.node.commit_transactions(sent.clone()).block.header;
    let alice = api.node.alice.address();
    for (nonce, signed) in sent.iter().enumerate() {
        let id = signed.id();
        for path in [
            format!("/v1/transactions/{id}?proof=true"),
            format!("/v1/transactions/{id}?wait=1&proof=true"),
            format!("/v1/accounts/{alice}/nonces/{nonce}?proof=true"),
        ] {
            let proof: TransactionProof = api.read(&path).await;
            assert_eq!(proof.header, header);
            assert!(proof.inclusion.proves(id, &header), "{path}");
            assert_eq!(proof.inclusion.outcome == Code::Applied, nonce != 2);
        }
        let plain: Value = api.read(&format!("/v1/transactions/{id}")).await;
        assert_eq!((plain.get("inclusion"), plain.get("header")), (None, None));
    }

    let path = format!("/v1/accounts/{alice}/transactions?proof=true");
    let page: Value = api.read(&path).await;
    let history: types::History = serde_json::from_value(page.clone()).unwrap();
    assert_eq!((history.transactions.len(), history.headers.len()), (5, 1));
    for (index, one) in history.transactions.iter().enumerate() {
        let inclusion = page["transactions"][index]["inclusion"].clone();
        let inclusion: InclusionProof = serde_json::from_value(inclusion).unwrap();
        assert!(inclusion.proves(one.id, &history.headers[0].header));
    }
}

/// The oldest nonces lie beyond the walk from the newest block, so the search must bisect.
#[tokio::test]
async fn a_nonce_is_found_among_many_blocks_that_concern_its_account() {
    let api = test_api();
    let (node, alice) = (&api.node, api.node.alice.address());
    let transfer = |key, nonce, to| {
        let operations = vec![Operation::Transfer {
            to,
            amount: Amount(500),
        }];
        test_chain::signed(node.genesis.chain_id(), key, nonce, u64::MAX, operations)
    };
    let mut ids = Vec::new();
    for nonce in 0..600 {
        let sent = transfer(&node.alice, nonce, node.validator.address());
        ids.push(sent.id());
        node.commit_transactions(vec![sent]);
        node.commit_transactions(vec![transfer(&node.validator, nonce, alice)]);
    }
    for nonce in [599, 300, 41, 0] {
        let path = format!("/v1/accounts/{alice}/nonces/{nonce}");
        let found: types::TransactionAnswer = api.read(&path).await;
        assert_eq!(found.id, Some(ids[nonce]));
    }
    let unused = api
        .refused(&format!("/v1/accounts/{alice}/nonces/600"))
        .await;
    assert_eq!(unused, (404, "not_found".to_owned()));
    let malformed = api.refused(&format!("/v1/accounts/{alice}/nonces/x")).await;
    assert_eq!(malformed, (400, "bad_request".to_owned()));
}
