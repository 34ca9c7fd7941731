//! The verdicts are those of `docs/vectors/verdicts.json`, which the explorer also follows.

use super::verdict::RootEvidence;
use serde_json::{Value, json};

#[test]
fn the_verdicts_are_those_of_the_vectors() {
    let text = include_str!("../../../../docs/vectors/verdicts.json");
    let file: Value = serde_json::from_str(text).unwrap();
    let vectors = file["vectors"].as_array().unwrap();
    assert!(!vectors.is_empty());
    for vector in vectors {
        let evidence: RootEvidence = serde_json::from_str(&vector.to_string()).unwrap();
        assert_eq!(
            json!(evidence.verdicts()),
            vector["result"],
            "{}",
            vector["name"]
        );
    }
}
