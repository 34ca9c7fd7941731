//! A client of the harness's fake node, for tests.

use client::Client;
use harness::fake_node::serve_json;
pub use harness::fake_node::status;
use serde_json::{Value, json};

/// Starts a fake node that returns `answer(path)`, or 404 if that is `None`.
pub fn node(name: &str, answer: impl Fn(&str) -> Option<Value> + Send + 'static) -> Client {
    let url = serve_json(move |path| match answer(path) {
        Some(answer) => (200, answer),
        None => {
            let error = json!({"code": "pruned", "message": "it is gone", "help": ""});
            (404, json!({"error": error}))
        }
    });
    Client::new(name, &url)
}
