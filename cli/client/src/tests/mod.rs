//! Tests of the client against scripted nodes on loopback.

mod broken_responses;
mod following;
mod reading;
mod sending;
mod slow_links;

use crate::Client;
use serde_json::{Value, json};
use std::{
    io::{BufRead, BufReader, Read, Write},
    net::TcpListener,
};

/// The whole HTTP response. An empty one closes the connection.
type Response = String;

/// Starts a node that calls `answer` with the target and the body of each request.
fn node(mut answer: impl FnMut(&str, &str) -> Response + Send + 'static) -> Client {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    std::thread::spawn(move || {
        for stream in listener.incoming() {
            let mut reader = BufReader::new(stream.unwrap());
            let mut head = String::new();
            while reader.read_line(&mut head).unwrap_or(0) > 2 {}
            let length = head
                .lines()
                .find_map(|line| line.strip_prefix("content-length: "));
            let mut body = vec![0; length.map_or(0, |length| length.parse().unwrap())];
            if let (Ok(()), Some(target)) = (reader.read_exact(&mut body), head.split(' ').nth(1)) {
                let response = answer(target, &String::from_utf8_lossy(&body));
                let _ = reader.get_mut().write_all(response.as_bytes());
            }
        }
    });
    Client::new("node0", &address)
}

fn page(status: u16, body: &str) -> Response {
    let length = body.len();
    format!("HTTP/1.1 {status} -\r\nConnection: close\r\nContent-Length: {length}\r\n\r\n{body}")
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
    json!({
        "name": "n", "version": "0", "public_key": hash(0), "chain_id": hash(1), "chain_name": "c",
        "validator": true, "voting": true, "ready": true, "height": height,
        "block_hash": hash(block), "block_time": time, "last_block_transactions": 0, "peers": 0,
        "p2p": [], "mempool": 0, "problem_details": [],
    })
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
