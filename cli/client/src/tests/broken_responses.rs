//! A response that breaks off counts as lost, wherever it ends.

use super::*;
use crate::{ErrorKind, http::PostFailure};
use std::{sync::mpsc, time::Duration};

/// A node that gives the responses that are put into the channel, in order.
fn queued_node() -> (Client, mpsc::Sender<Response>) {
    let (queue, responses) = mpsc::channel();
    (
        node(move |_, _| responses.try_recv().unwrap_or_default()),
        queue,
    )
}

/// This answer with a length, in chunks, and ended only by the connection. Each is cut off at every
/// byte up to the end of its content.
fn broken_off(status: u16, body: &str) -> Vec<Response> {
    let head =
        format!("HTTP/1.1 {status} -\r\nContent-Type: application/json\r\nConnection: close");
    let (length, (first, second)) = (body.len(), body.split_at(body.len() / 2));
    let chunk = |text: &str| format!("{:x}\r\n{text}", text.len());
    let chunks = [chunk(first), chunk(second)].join("\r\n");
    let whole = [
        format!("{head}\r\nContent-Length: {length}\r\n\r\n{body}"),
        format!("{head}\r\nTransfer-Encoding: chunked\r\n\r\n{chunks}"),
        format!("{head}\r\n\r\n{body}"),
    ];
    let cuts = |text: &String| Vec::from_iter((0..text.len()).map(|end| text[..end].to_owned()));
    whole.iter().flat_map(cuts).collect()
}

fn all_cuts() -> Vec<Response> {
    let answer = broken_off(200, r#"{"height": 12, "a": [{}]}"#);
    [answer, broken_off(409, &error("expired").to_string())].concat()
}

#[test]
fn a_read_is_repeated_once_and_then_unreachable() {
    let (client, queue) = queued_node();
    for cut in all_cuts() {
        for response in [cut.clone(), page(200, "7"), cut.clone(), cut.clone()] {
            queue.send(response).unwrap();
        }
        assert_eq!(client.get::<Value>("/x").ok(), Some(json!(7)), "{cut:?}");
        let error = client.get::<Value>("/x").unwrap_err();
        let found = (error.kind, &*error.code);
        assert_eq!(found, (ErrorKind::Unreachable, "unreachable"), "{cut:?}");
    }
}

#[test]
fn a_post_may_have_had_its_effect() {
    let (client, queue) = queued_node();
    for cut in all_cuts() {
        queue.send(cut.clone()).unwrap();
        let sent = client.try_post::<_, Value>("/x", &(), Duration::from_secs(60));
        let is_lost =
            matches!(sent, Err(PostFailure::Unclear(error)) if error.code == "unreachable");
        assert!(is_lost, "{cut:?}");
    }
}

#[test]
fn a_whole_answer_needs_no_length() {
    let client = node(|_, _| "HTTP/1.0 200 OK\r\n\r\n[7]".into());
    assert_eq!(client.get::<Value>("/x").unwrap(), json!([7]));
}
