//! A program reads an address as all other readers do.

use serde_json::Value;
use tintype_sdk::Address;

#[test]
fn addresses_get_the_shared_verdicts() {
    let table = include_str!("../../../../docs/vectors/forms.json");
    let table: Value = serde_json::from_str(table).unwrap();
    for vector in table["addresses"].as_array().unwrap() {
        let read = vector["text"].as_str().unwrap().parse::<Address>();
        let result = read.map_or_else(|_| "invalid".to_owned(), |read| read.to_string());
        assert_eq!(vector["result"], result, "{vector}");
    }
}
