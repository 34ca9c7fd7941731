//! Tests of single requests, against servers that fail in the ways of a network.

use super::*;

#[test]
fn a_refused_connection_is_unreachable() {
    let error = Client::new("node0", "http://127.0.0.1:1")
        .get::<api_types::Root>("/x")
        .unwrap_err();
    assert_eq!(error.kind, ErrorKind::Unreachable);
    assert!(error.message.contains("node0"), "{error}");
}

#[test]
fn a_read_is_repeated_once_if_the_node_closes_the_connection() {
    let mut answers = ["", "", "", "HTTP/1.1 200 OK\r\nContent-Length: 1\r\n\r\n7"].into_iter();
    let url = harness::fake_node::serve(move |_, _| answers.next().unwrap().into());
    let client = Client::new("n", &url);
    assert_eq!(client.get::<u8>("/x").unwrap_err().code, "unreachable");
    assert_eq!(client.get::<u8>("/x").unwrap(), 7);
}

#[test]
fn nothing_is_sent_if_the_handshake_fails() {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("https://{}", listener.local_addr().unwrap());
    let server = std::thread::spawn(move || drop(listener.accept()));
    let sent = Client::new("n", &url).try_post::<_, ()>("/x", &(), REQUEST_TIMEOUT);
    assert!(matches!(sent, Err(PostFailure::NotSent(_))));
    server.join().unwrap();
}

#[test]
fn an_error_document_keeps_its_code() {
    let client = Client::new("n", "http://127.0.0.1:1");
    let body = br#"{"error": {"code": "pruned", "message": "gone", "help": "later", "x": 1}}"#;
    let error = client.error_from("/v1/blocks/1", 404, body);
    assert_eq!((error.kind, &*error.code), (ErrorKind::Refused, "pruned"));
    assert_eq!(
        client.error_from("/x", 500, b"oops").kind,
        ErrorKind::Failed
    );
}
