//! A fake node for tests. It answers what the test tells it to.

mod server;

use client::Client;
use serde_json::{Value, json};
pub use server::status;

/// Starts a fake node that returns `answer(path)`, or 404 if that is `None`.
pub fn node(name: &str, answer: impl Fn(&str) -> Option<Value> + Send + 'static) -> Client {
    let url = server::serve(move |path| match answer(path) {
        Some(answer) => (200, answer),
        None => {
            let error = json!({"code": "pruned", "message": "it is gone", "help": ""});
            (404, json!({"error": error}))
        }
    });
    Client::new(name, &url)
}
