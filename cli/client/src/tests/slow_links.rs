//! A transfer ends when it is too slow, and not after a fixed time.

use crate::{Client, ErrorKind, bulk};
use harness::fake_node;
use std::{io::Read, time::Duration};

const PATIENCE: Duration = Duration::from_secs(1);
const STEP: Duration = Duration::from_millis(50);
const STEPS: usize = 30;

/// A node that reads 8 kB of a body in each step. It answers `start`, and then `spaces` in each step.
fn slow_node(start: &'static str, spaces: usize) -> Client {
    let url = fake_node::listen(move |mut request| {
        for part in vec![0; request.body_bytes()].chunks_mut(8000) {
            std::thread::sleep(STEP);
            request.connection.read_exact(part)?;
        }
        request.send(start)?;
        for _ in 0..STEPS * usize::from(spaces > 0) {
            std::thread::sleep(STEP);
            request.send(vec![b' '; spaces])?;
        }
        request.send("\r\n\r\n[]")
    });
    Client::new("node0", &url)
}

const HEAD: &str = "HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n";

#[test]
fn a_download_may_take_long_if_it_advances() {
    let (_, body) = slow_node(HEAD, 8000).download("/x", PATIENCE).unwrap();
    assert!(body.ends_with(b"[]"));
}

#[test]
fn an_upload_may_take_long_if_it_advances() {
    let transaction = vec![0; STEPS * 4000];
    bulk::submit(&slow_node(HEAD, 0), &[&transaction], PATIENCE).unwrap();
}

#[test]
fn a_node_that_trickles_is_given_up() {
    for start in ["HTTP/1.1 200 OK\r\nServer: ", HEAD] {
        let error = slow_node(start, 1).download("/x", STEP * 4).unwrap_err();
        assert_eq!(error.kind, ErrorKind::Unreachable);
    }
}

#[test]
fn an_explicit_timeout_ends_a_download_that_advances() {
    assert!(slow_node(HEAD, 8000).fetch("/x", PATIENCE).is_err());
}
