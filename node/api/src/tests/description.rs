//! `/openapi.json` describes every path.

use super::test_api;
use std::collections::BTreeSet;

/// Whether the description of a parameter says which values are allowed. Keys and positions can be any text.
fn has_limits(parameter: &serde_json::Value) -> bool {
    let name = &parameter["name"];
    let schema = &parameter["schema"];
    let is_any_text = [
        "key",
        "before",
        "arguments",
        "prefix",
        "from_key",
        "to_key",
        "since",
        "until",
    ]
    .iter()
    .any(|any| name == any);
    let limits = ["pattern", "maxLength", "maximum", "minimum"];
    let has_limit = limits.iter().any(|limit| !schema[limit].is_null());
    is_any_text || has_limit || schema["type"].to_string().contains("boolean")
}

/// A new path must be added here, too.
const PATHS: [&str; 49] = [
    "/health",
    "/ready",
    "/caught-up",
    "/metrics",
    "/openapi.json",
    "/v1/status",
    "/v1/genesis",
    "/v1/transactions",
    "/v1/transactions/{id}",
    "/v1/accounts",
    "/v1/accounts/{address}",
    "/v1/accounts/{address}/movements",
    "/v1/accounts/{address}/nonces/{nonce}",
    "/v1/accounts/{address}/references/{text}",
    "/v1/accounts/{address}/transactions",
    "/v1/spaces",
    "/v1/spaces/{space}",
    "/v1/spaces/{space}/range",
    "/v1/programs/{program}/query/{method}",
    "/v1/spaces/{space}/records",
    "/v1/spaces/{space}/records/{key}",
    "/v1/spaces/{space}/records/{key}/transactions",
    "/v1/spaces/{space}/transactions",
    "/v1/states/{height}/entries",
    "/v1/states/{height}/parts",
    "/v1/blocks/{name}",
    "/v1/light/{name}",
    "/v1/validators",
    "/v1/parameters",
    "/v1/log/{height}",
    "/v1/past",
    "/v1/pictures",
    "/v1/pictures/{height}/bodies",
    "/v1/pictures/{height}",
    "/v1/pictures/{height}/transactions",
    "/v1/snapshots",
    "/v1/snapshots/{height}",
    "/v1/snapshots/{height}/chunks/{id}",
    "/v1/roots/{height}",
    "/v1/attestations",
    "/v1/events",
    "/v1/network",
    "/v1/outages",
    "/v1/nodes",
    "/v1/peers",
    "/v1/members",
    "/v1/charts",
    "/v1/upgrade",
    "/v1/unit",
];

#[tokio::test]
async fn the_description_lists_every_path() {
    let expected = BTreeSet::from(PATHS.map(str::to_owned));
    let api = test_api();
    let document: serde_json::Value = api.read("/openapi.json").await;
    let paths = document["paths"].as_object().unwrap();
    assert_eq!(paths.keys().cloned().collect::<BTreeSet<_>>(), expected);
    let mut operations = BTreeSet::new();
    for (path, item) in paths {
        for (method, operation) in item.as_object().unwrap() {
            let id = operation["operationId"].as_str().unwrap();
            assert!(operations.insert(id), "{id} is not unique");
            let summary = operation["summary"].as_str().unwrap_or_default();
            assert!(!summary.is_empty(), "{method} {path} has no summary");
            for parameter in operation["parameters"].as_array().into_iter().flatten() {
                assert!(has_limits(parameter), "{method} {path}: {parameter}");
            }
        }
        let real = path.replace(['{', '}'], "");
        if item["get"].is_object() && path != "/v1/events" {
            let (_, body) = api.get(&real).await;
            let text = String::from_utf8_lossy(&body);
            assert!(!text.contains("there is no path"), "{path}: {text}");
        }
    }
    assert!(document["paths"]["/v1/transactions"]["post"].is_object());
    let chunk = &document["paths"]["/v1/snapshots/{height}/chunks/{id}"]["get"];
    let chunk = &chunk["responses"]["200"]["content"]["application/octet-stream"]["schema"];
    let bytes = chunk["$ref"].as_str().unwrap().replace("#/", "/");
    assert_eq!(document.pointer(&bytes).unwrap()["format"], "binary");
    let take = &document["paths"]["/v1/snapshots"]["post"];
    assert!(take["security"][0]["api_token"].is_array(), "{take}");
}
