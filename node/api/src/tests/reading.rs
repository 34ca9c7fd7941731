//! The successful answer of every path, parsed with the types that clients use.

use super::{fake::FakeNode, test_api};
use crate::{error::ApiError, types};
use ::snapshot::state_diff::decode_parts;
use axum::http::StatusCode;
use ledger::{
    block::CertifiedHeader,
    codec,
    genesis::Genesis,
    light::{LightBlock, TrustedHeader},
    state::{
        Code,
        entries::Key,
        tree::{PlaceRange, Proof, RANGE_PROOF_BYTES_MAX, RangeProof, fold},
    },
    transaction::Operation,
    units::{Amount, Height, Nonce, Version},
};
use std::collections::BTreeSet;

/// Creates a space with a text record and a binary record.
fn create_records(node: &FakeNode) {
    let space = || "notes".to_owned();
    let put = |key: &[u8], value: &[u8]| Operation::Put {
        space: space(),
        key: key.to_vec(),
        value: value.to_vec(),
        expected: None,
    };
    let create = Operation::CreateSpace {
        space: space(),
        writers: vec![],
    };
    let operations = vec![
        create,
        put(b"a/b c", "h\u{e4}llo".as_bytes()),
        put(&[0xff, 0], &[0xfe]),
    ];
    node.commit_transactions(vec![node.sign(0, operations)]);
}

/// Verifies the proof of an answer like a client that trusts only the genesis.
fn check_proof(node: &FakeNode, state_proof: &types::StateProof, key: &Key, present: bool) {
    let proof = hex::decode(state_proof.proof.as_ref().unwrap()).unwrap();
    let proof: Proof = codec::decode(&proof, 1 << 20).unwrap();
    let found = proof.verify(state_proof.state_root, &key.place()).unwrap();
    assert_eq!(found.is_some(), present);
    let header = state_proof.header.as_ref().unwrap();
    assert_eq!(
        (header.height, header.state_root),
        (state_proof.height, state_proof.state_root)
    );
    let set = node.genesis.validator_set().unwrap();
    let chain = node.genesis.chain_id();
    let certificate = state_proof.certificate.as_ref().unwrap();
    certificate
        .verify_for(header.height, header.hash(), &chain, &set)
        .unwrap();
}

#[tokio::test]
async fn the_node_reports_its_status() {
    let api = test_api();
    let health: types::Health = api.read("/health").await;
    assert_eq!(health.status, "ok");
    let status: types::Status = api.read("/v1/status").await;
    assert_eq!((status.height, status.block_hash), (Height(0), None));
    let block = api.node.commit_transactions(vec![api.node.transfer(0, 1)]);
    let ready: types::Ready = api.read("/ready").await;
    assert_eq!((ready.ready, ready.height), (true, Height(1)));
    let status: types::Status = api.read("/v1/status").await;
    assert_eq!(status.block_hash, Some(block.block.header.hash()));
    assert_eq!(status.chain_id, api.node.genesis.chain_id());
    let genesis: Genesis = api.read("/v1/genesis").await;
    assert_eq!(genesis.chain_id(), status.chain_id);
    let (code, text) = api.get("/metrics").await;
    assert_eq!(
        (code, text.as_slice()),
        (StatusCode::OK, &b"tintype_height 0\n"[..])
    );
}

#[tokio::test]
async fn a_syncing_node_is_not_ready() {
    let api = test_api();
    api.node.inner().sync = Some(crate::handle::SyncProgress {
        mode: "snapshot".into(),
        height: Height(120),
        chunks_done: 17,
        chunks_total: 40,
        bytes_done: 1,
        bytes_total: 2,
        bytes_per_second: 5,
        seconds_left: Some(1),
        peers: 3,
        ..Default::default()
    });
    let (status, body) = api.get("/ready").await;
    assert_eq!(status, StatusCode::SERVICE_UNAVAILABLE);
    assert_eq!(super::error_code("/ready", &body), "not_ready");
    let text = String::from_utf8_lossy(&body);
    assert!(text.contains("17 of 40"), "{text}");
    let status: types::Status = api.read("/v1/status").await;
    assert_eq!(status.sync.map(|s| s.chunks_total), Some(40));
}

#[tokio::test]
async fn an_account_is_read_at_any_kept_height_and_proven() {
    let api = test_api();
    let alice = api.node.alice.address();
    for nonce in 0..3 {
        api.node
            .commit_transactions(vec![api.node.transfer(nonce, 10)]);
    }
    let now: types::Account = api.read(&format!("/v1/accounts/{alice}")).await;
    assert_eq!(
        (now.account.balance, now.account.nonce),
        (Amount(999_970), Nonce(3))
    );
    assert_eq!(
        (now.next_nonce, now.account.name.as_deref()),
        (Nonce(3), Some("alice"))
    );
    assert!(!now.state_proof.verified && now.state_proof.proof.is_none());
    for height in [1, 3] {
        let path = format!("/v1/accounts/{alice:.8}?height={height}&proof=true");
        let then: types::Account = api.read(&path).await;
        assert_eq!(then.account.balance, Amount(1_000_000 - 10 * height));
        check_proof(&api.node, &then.state_proof, &Key::Account(alice), true);
    }
    let path = format!("/v1/accounts/{alice}?height=0&proof=true");
    let first: types::Account = api.read(&path).await;
    assert!(first.state_proof.verified && first.state_proof.header.is_none());
}

#[tokio::test]
async fn a_search_that_loses_blocks_is_repeated_and_ends_as_pruned() {
    use crate::handle::VIEWS_MAX;
    let api = test_api();
    let hash = "ab".repeat(32);
    for (pruned_views, code) in [(VIEWS_MAX - 1, "not_found"), (VIEWS_MAX, "pruned")] {
        for route in ["transactions", "blocks"] {
            for name in [&hash, &hash[..8]] {
                api.node.inner().pruned_views = pruned_views;
                let path = format!("/v1/{route}/{name}");
                assert_eq!(api.refused(&path).await.1, code, "{path}");
            }
        }
    }
}

/// A node that started from a snapshot has no block of the snapshot's height, but the header that came with the snapshot.
#[tokio::test]
async fn the_height_before_a_nodes_first_block_can_be_proven() {
    let api = test_api();
    let alice = api.node.alice.address();
    for nonce in 0..3 {
        api.node
            .commit_transactions(vec![api.node.transfer(nonce, 10)]);
    }
    let second: types::LightBlock = api.read("/v1/light/2").await;
    {
        let mut inner = api.node.inner();
        inner.earliest = Height(3);
        inner.snapshot_header = Some(CertifiedHeader {
            header: second.header.clone(),
            certificate: second.certificate.clone(),
        });
    }
    let path = format!("/v1/accounts/{alice}?height=2&proof=true");
    let then: types::Account = api.read(&path).await;
    assert!(then.state_proof.verified);
    let key = Key::Account(alice);
    check_proof(&api.node, &then.state_proof, &key, true);
    let now: types::LightBlock = api.read("/v1/light/2").await;
    assert_eq!(now, second);
    for path in ["/v1/light/1", "/v1/blocks/2"] {
        let (status, body) = api.get(path).await;
        assert_eq!(status, StatusCode::GONE, "{path}");
        assert_eq!(super::error_code(path, &body), "pruned");
    }
}

#[tokio::test]
async fn a_missing_entry_is_proven_absent() {
    let api = test_api();
    api.node.commit();
    let path = format!("/v1/accounts/{}?proof=true", "ab".repeat(32));
    let (status, body) = api.get(&path).await;
    assert_eq!(status, StatusCode::NOT_FOUND);
    assert_eq!(super::error_code(&path, &body), "not_found");
    let document: types::ErrorDocument = serde_json::from_slice(&body).unwrap();
    let key = Key::Account("ab".repeat(32).parse().unwrap());
    check_proof(&api.node, &document.absence.unwrap(), &key, false);
}

#[tokio::test]
async fn records_of_any_bytes_are_found_by_their_percent_encoded_key() {
    let api = test_api();
    create_records(&api.node);
    let text: types::Record = api
        .read("/v1/spaces/notes/records/a%2Fb%20c?proof=true")
        .await;
    assert_eq!(
        (text.record.key.as_str(), text.record.value.as_deref()),
        ("a/b c", Some("h\u{e4}llo"))
    );
    assert_eq!(
        (text.record.version, text.record.written_at),
        (Version(1), Height(1))
    );
    let key = Key::Record {
        space: "notes".into(),
        key: b"a/b c".to_vec(),
    };
    check_proof(&api.node, &text.state_proof, &key, true);
    let bytes: types::Record = api.read("/v1/spaces/notes/records/%FF%00").await;
    assert_eq!(
        (bytes.record.value, bytes.record.value_hex.as_str()),
        (None, "fe")
    );
    assert_eq!(bytes.record.key_hex, "ff00");
    let space: types::Space = api.read("/v1/spaces/notes").await;
    assert_eq!((space.summary.records, space.summary.changes), (2, 2));
    assert_eq!(space.summary.owner, api.node.alice.address());
    assert!(space.records_root.is_some());
}

/// Two pages make up the whole space. Each has a proof that a client can verify from the genesis on, and no page passes for another.
#[tokio::test]
async fn a_space_is_listed_page_by_page_with_proofs() {
    let api = test_api();
    create_records(&api.node);
    let light: types::LightBlock = api.read("/v1/light/latest").await;
    let block = LightBlock {
        header: light.header,
        certificate: light.certificate,
        validators: light.validators,
    };
    let trusted = TrustedHeader::genesis(&api.node.genesis).unwrap();
    let state = trusted.verify(block).unwrap().state().unwrap();
    // Both pages come from the same height, even if a block follows.
    api.node.commit_transactions(vec![api.node.transfer(1, 5)]);
    let path = "/v1/spaces/notes/records?height=1&proof=true&limit=1";
    let first: types::Records = api.read(path).await;
    let after = first.next_after.unwrap();
    let second: types::Records = api.read(&format!("{path}&after={after}")).await;
    assert_eq!(second.next_after, None);
    let proof =
        |page: &types::Records| hex::decode(page.state_proof.proof.as_ref().unwrap()).unwrap();
    let mut keys = BTreeSet::new();
    for (page, from) in [(&first, None), (&second, Some(&after))] {
        assert_eq!(page.state_proof.state_root, state.root());
        let proven = state.records("notes", from, &proof(page)).unwrap();
        let proven = proven.into_value();
        assert_eq!(proven.next_after, page.next_after);
        let rows = proven.records.into_iter();
        let rows = rows.map(|(key, record)| types::SpaceRecord::new(&key, record));
        assert_eq!(rows.collect::<Vec<_>>(), page.records);
        keys.extend(page.records.iter().map(|r| r.key_hex.clone()));
    }
    let all = BTreeSet::from([hex::encode("a/b c"), "ff00".into()]);
    assert_eq!(keys, all);
    assert!(state.records("notes", None, &proof(&second)).is_err());
    let whole: types::Records = api.read("/v1/spaces/notes/records").await;
    assert_eq!((whole.records.len(), whole.state_proof.proof), (2, None));
    assert_eq!(whole.state_proof.height, Height(2));
}

/// The parts hash to the root and lead to all entries, and each range has its proof. `tintype diff` compares two nodes this way.
#[tokio::test]
async fn a_state_is_shown_by_its_parts_and_ranges() {
    let api = test_api();
    create_records(&api.node);
    let page = async |path: String| api.read::<types::StateParts>(&path).await;
    let parts =
        |page: &types::StateParts| decode_parts(&hex::decode(&page.parts_hex).unwrap()).unwrap();
    let all = page("/v1/states/1/parts".into()).await;
    let tops = parts(&all);
    let folded = fold(&tops).unwrap();
    assert_eq!((all.height, folded.root), (Height(1), all.state_root));
    let mut entries = 0;
    for top in &tops {
        let prefix = top.prefix.bits();
        let bits = top.prefix.bit_count();
        let below = page(format!("/v1/states/1/parts?prefix={prefix}&bits={bits}")).await;
        assert_eq!(fold(&parts(&below)).unwrap().root, top.hash.into());
        let range = PlaceRange::from(top.prefix);
        let PlaceRange { from, to } = range;
        let path = format!("/v1/states/1/entries?from={from}&to={to}");
        let shown: types::StateRange = api.read(&path).await;
        let proof = hex::decode(shown.proof).unwrap();
        let proof: RangeProof = codec::decode(&proof, RANGE_PROOF_BYTES_MAX).unwrap();
        let proven = proof.verify(all.state_root, range).unwrap();
        assert_eq!(proven.next, None);
        entries += proven.entries.len() as u64;
    }
    assert_eq!(entries, folded.totals.entries);
    let zeros = "00".repeat(32);
    let nothing = page(format!("/v1/states/1/parts?prefix={zeros}&bits=256")).await;
    assert_eq!(parts(&nothing), []);
}

#[tokio::test]
async fn blocks_have_three_names() {
    let api = test_api();
    let transaction = api.node.transfer(0, 5);
    let made = api.node.commit_transactions(vec![transaction.clone()]);
    let hash = made.block.header.hash();
    let mut found = Vec::<types::Block>::new();
    let names = [
        "1".to_owned(),
        "latest".to_owned(),
        hash.to_string(),
        format!("{hash:.8}").to_uppercase(),
    ];
    for name in names {
        found.push(api.read(&format!("/v1/blocks/{name}")).await);
    }
    for block in &found {
        assert_eq!((block.hash, block.header.hash()), (hash, hash));
        assert_eq!(block.transactions, [transaction.id()]);
        assert_eq!(block.outcomes, Some(vec![Code::Applied]));
        assert_eq!(block.certificate, made.certificate);
    }
    let root: types::Root = api.read("/v1/roots/1").await;
    assert_eq!(
        (root.root, root.name.as_str()),
        (found[0].state_root, "node0")
    );
}

#[tokio::test]
async fn validators_are_named_and_proven() {
    let api = test_api();
    api.node.commit();
    let found: types::Validators = api.read("/v1/validators?proof=true").await;
    assert_eq!(found.validators.len(), 1);
    assert_eq!(found.validators[0].name.as_deref(), Some("node0"));
    check_proof(&api.node, &found.state_proof, &Key::Validators, true);
}

#[tokio::test]
async fn parameters_are_read_and_proven() {
    let api = test_api();
    api.node.commit();
    let found: types::ChainParameters = api.read("/v1/parameters?proof=true").await;
    let expected = crate::handle::Backend::genesis(&*api.node).parameters;
    assert_eq!(found.parameters, expected);
    check_proof(&api.node, &found.state_proof, &Key::Parameters, true);
}

#[tokio::test]
async fn snapshots_are_taken_listed_and_shown() {
    let api = test_api();
    api.node.commit();
    let (status, body) = api.take_snapshot().await;
    assert_eq!(status, StatusCode::OK);
    let taken: types::Snapshot = serde_json::from_slice(&body).unwrap();
    let list: types::Snapshots = api.read("/v1/snapshots").await;
    assert_eq!(list.snapshots, std::slice::from_ref(&taken));
    let shown: types::SnapshotDetail = api.read("/v1/snapshots/1").await;
    assert_eq!(
        (shown.snapshot, shown.manifest_hex.as_str()),
        (taken, "cafe")
    );
    let chunk = |first: &str| format!("/v1/snapshots/1/chunks/{first}{}", "0".repeat(62));
    let (status, body) = api.get(&chunk("07")).await;
    assert_eq!((status, body), (StatusCode::OK, vec![1, 2, 3]));
    assert_eq!(api.refused(&chunk("08")).await, (404, "not_found".into()));
    let short = "/v1/snapshots/1/chunks/0707".to_owned();
    assert_eq!(api.refused(&short).await, (400, "bad_request".into()));
}

#[test]
fn every_reason_for_missing_data_has_a_status() {
    use crate::handle::ReadError;
    use axum::response::IntoResponse;
    let earliest = Height(5);
    let asked = Height(9);
    let latest = Height(7);
    let reasons = [
        (ReadError::Unknown("it".into()), 404),
        (ReadError::Pruned { earliest }, 410),
        (ReadError::StateGone { earliest }, 410),
        (ReadError::Future { asked, latest }, 404),
        (ReadError::Ambiguous("abcdef01".into()), 400),
        (ReadError::Busy("disk".into()), 503),
        (ReadError::Failed("disk".into()), 500),
    ];
    for (reason, status) in reasons {
        let answer = ApiError::from(reason.clone()).into_response();
        assert_eq!(answer.status().as_u16(), status, "{reason}");
    }
}

/// Missing blocks can be fetched later, missing states cannot. So the advice differs.
#[test]
fn the_error_for_a_missing_state_does_not_suggest_backfill() {
    use crate::handle::ReadError;
    let earliest = Height(90);
    let error_text = |why: ReadError| format!("{:?}", ApiError::from(why));
    assert!(error_text(ReadError::Pruned { earliest }).contains("sync.backfill"));
    let state_gone = error_text(ReadError::StateGone { earliest });
    assert!(
        !state_gone.contains("backfill") && state_gone.contains("state"),
        "{state_gone}"
    );
}
