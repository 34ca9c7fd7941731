//! Tests of the client against scripted nodes on loopback.

mod broken_responses;
mod following;
mod reading;
mod sending;
mod slow_links;

use crate::Client;
use harness::fake_node::{self, response as page};
use serde_json::{Value, json};

/// The whole HTTP response. An empty one closes the connection.
type Response = String;

/// Starts a node that calls `answer` with the target and the body of each request.
fn node(answer: impl FnMut(&str, &str) -> Response + Send + 'static) -> Client {
    Client::new("node0", &fake_node::serve(answer))
}

fn ok(document: &Value) -> Response {
    page(200, &document.to_string())
}

fn error(code: &str) -> Value {
    json!({"error": {"code": code, "message": "it failed", "help": ""}})
}

fn hash(byte: u8) -> String {
    hex::encode([byte; 32])
}

/// The status of a node of chain 1 whose head has the hash `block`.
fn status(height: u64, block: u8, time: u64) -> Value {
    let mut status = fake_node::status("n", height, true, &[]);
    status["chain_id"] = hash(1).into();
    status["block_hash"] = hash(block).into();
    status["block_time"] = time.into();
    status
}

fn light(block: u8, time: u64) -> Response {
    ok(&json!({"hash": hash(block), "header": {"time": time}}))
}

fn account(height: u64, nonce: u64) -> Value {
    json!({
        "address": hash(2), "balance": 5, "nonce": nonce, "entries": 0, "deposit": 0,
        "next_nonce": nonce, "height": height, "state_root": hash(3), "verified": true,
    })
}
