//! Signed reports, and the records of references. These vectors were computed from the manual
//! without this library, so `TINTYPE_WRITE_VECTORS` leaves them alone.

use super::{bytes, parsed, proven};
use ledger::{
    codec,
    genesis::Genesis,
    hash::ChainId,
    state::{Execution, State},
    transaction::{SignedTransaction, VerifiedTransaction},
};
use serde_json::{Value, json};

fn verified(vector: &Value, chain: &ChainId) -> Option<VerifiedTransaction> {
    let claimed = SignedTransaction::decode(&bytes(&vector["transaction"])).expect("decodes");
    claimed.verify(chain).ok()
}

#[test]
fn reports_match_the_vectors() {
    let text = include_str!("../../../../docs/vectors/reports.json");
    let document: Value = serde_json::from_str(text).unwrap();
    for vector in document["vectors"].as_array().unwrap() {
        let found = verified(vector, &parsed(&document["chain_id"]));
        let found = found.map_or_else(|| json!("invalid"), |report| json!(report.id()));
        assert_eq!(found, vector["result"], "{}", vector["name"]);
    }
}

#[test]
fn records_of_references_match_the_vectors() {
    let text = include_str!("../../../../docs/vectors/references.json");
    let document: Value = serde_json::from_str(text).unwrap();
    let genesis: Genesis = parsed(&document["genesis"]);
    let before = State::genesis(&genesis).unwrap();
    for vector in document["vectors"].as_array().unwrap() {
        let transaction = verified(vector, &genesis.chain_id()).unwrap();
        let mut execution = Execution::new(&before);
        execution.apply(&transaction).unwrap();
        let after = execution.finish().state;
        let place = parsed(&vector["result"]["place"]);
        let proof = codec::encode(&after.tree().prove(&place));
        assert_eq!(proven(after.root(), &place, &proof), vector["result"]);
    }
}
