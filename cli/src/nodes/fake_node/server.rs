//! A minimal HTTP server for fake nodes. The integration tests in `cli/tests` include this file by its path.

use serde_json::{Value, json};
use std::{
    io::{BufRead, BufReader, Write},
    net::TcpListener,
};

/// Answers each request with the status and document that `answer` returns for its target. Returns the server's URL.
pub fn serve(answer: impl Fn(&str) -> (u16, Value) + Send + 'static) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    std::thread::spawn(move || {
        for stream in listener.incoming() {
            let mut stream = stream.unwrap();
            let mut request = String::new();
            let mut reader = BufReader::new(&stream);
            while reader.read_line(&mut request).unwrap() > 2 {}
            let (status, document) = answer(request.split(' ').nth(1).unwrap_or_default());
            let body = document.to_string();
            let head = format!(
                "HTTP/1.1 {status} -\r\nContent-Type: application/json\r\nConnection: close\r\nContent-Length: {}\r\n\r\n",
                body.len()
            );
            let _ = stream.write_all([head, body].concat().as_bytes());
        }
    });
    url
}

/// The `/v1/status` document of a node at `height`.
pub fn status(name: &str, height: u64, ready: bool, spaces: &[&str]) -> Value {
    let hash = "00".repeat(32);
    json!({
        "name": name, "version": "0", "public_key": hash, "chain_id": hash, "chain_name": "c",
        "validator": true, "voting": true, "ready": ready, "height": height, "block_hash": null,
        "block_time": null, "state_root": hash, "last_block_transactions": 0,
        "earliest_block": null, "peers": 0, "p2p": [], "mempool": 0, "snapshot": null,
        "sync": null, "alarm": null, "stands_still_seconds": null, "spaces": spaces,
        "problem_details": [],
    })
}
