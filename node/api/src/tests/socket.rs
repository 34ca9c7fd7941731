//! The API over real loopback connections.

use super::{config, fake::FakeNode, local, test_api};
use crate::{guard::STREAMS_MAX, serve, server::CONNECTIONS_MAX, types};
use futures_util::StreamExt;
use std::{
    net::SocketAddr,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
    sync::oneshot,
    task::JoinHandle,
};

struct ServedApi {
    node: Arc<FakeNode>,
    address: SocketAddr,
    stop: oneshot::Sender<()>,
    task: JoinHandle<std::io::Result<()>>,
}

async fn serve_api() -> ServedApi {
    let node = Arc::new(FakeNode::new());
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let (stop, stopped) = oneshot::channel::<()>();
    let shutdown = async {
        let _ = stopped.await;
    };
    let task = tokio::spawn(serve(
        node.clone(),
        listener,
        config(),
        &[],
        Box::pin(shutdown),
    ));
    ServedApi {
        node,
        address,
        stop,
        task,
    }
}

/// Sends bytes, and reads until `wanted` has arrived, the connection ends, or ten seconds pass.
async fn exchange(stream: &mut TcpStream, bytes: &[u8], wanted: &str) -> String {
    // The node may close while it is still being written to.
    let _ = stream.write_all(bytes).await;
    let mut read = Vec::new();
    let end = Instant::now() + Duration::from_secs(10);
    while !String::from_utf8_lossy(&read).contains(wanted) {
        let mut buffer = [0; 4096];
        let left = end.saturating_duration_since(Instant::now());
        match tokio::time::timeout(left, stream.read(&mut buffer)).await {
            Ok(Ok(n)) if n > 0 => read.extend_from_slice(&buffer[..n]),
            _ => break,
        }
    }
    String::from_utf8_lossy(&read).into_owned()
}

#[tokio::test]
async fn requests_follow_each_other_on_one_connection() {
    let api = serve_api().await;
    let mut stream = TcpStream::connect(api.address).await.unwrap();
    for _ in 0..3 {
        let request = b"GET /health HTTP/1.1\r\nhost: localhost\r\n\r\n";
        let answer = exchange(&mut stream, request, "\"ok\"}").await;
        assert!(answer.starts_with("HTTP/1.1 200 OK\r\n"), "{answer}");
        assert!(
            answer.contains("content-type: application/json"),
            "{answer}"
        );
        assert!(
            answer.contains("x-content-type-options: nosniff"),
            "{answer}"
        );
    }
}

/// Regression: 1,100 idle connections of one client made the node unreachable for everybody.
#[tokio::test]
async fn idle_connections_block_nobody() {
    let api = serve_api().await;
    let request = b"GET /health HTTP/1.1\r\nhost: localhost\r\n\r\n";
    let mut idle = Vec::new();
    for _ in 0..2 * CONNECTIONS_MAX {
        idle.push(TcpStream::connect(api.address).await.unwrap());
    }
    let mut stream = TcpStream::connect(api.address).await.unwrap();
    let answer = exchange(&mut stream, request, "\"ok\"}").await;
    assert!(answer.contains("200 OK"), "{answer}");
    assert_eq!(exchange(&mut idle[0], b"", "x").await, "", "it was closed");
}

/// Whatever is sent, the answer is a 4xx or a closed connection, and the node keeps working.
#[tokio::test]
async fn malformed_requests_are_refused_and_the_node_keeps_working() {
    let api = serve_api().await;
    let many_headers = format!("GET /health HTTP/1.1\r\n{}\r\n", "a: b\r\n".repeat(200));
    let long_header = format!("GET /health HTTP/1.1\r\na: {}\r\n\r\n", "b".repeat(100_000));
    let long_path = format!(
        "GET /{} HTTP/1.1\r\nhost: localhost\r\n\r\n",
        "b".repeat(100_000)
    );
    let chunked = format!(
        "POST /v1/transactions HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\n\
         transfer-encoding: chunked\r\n\r\n500000\r\n{}\r\n0\r\n\r\n",
        " ".repeat(0x50_0000)
    );
    let huge = "POST /v1/transactions HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\n\
                content-length: 18446744073709551615\r\n\r\n";
    let twice = "POST /v1/transactions HTTP/1.1\r\nhost: localhost\r\ncontent-length: 1\r\n\
                 content-length: 2\r\n\r\n";
    let cases: [&[u8]; 12] = [
        b"\x00\x01\x02\x03\r\n\r\n",
        b"GET\r\n\r\n",
        b"GET / HTTP/9.9\r\n\r\n",
        b"GET /health HTTP/1.1\r\n\r\n",
        b"GET /health HTTP/1.0\r\n\r\n",
        b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n",
        many_headers.as_bytes(),
        long_header.as_bytes(),
        long_path.as_bytes(),
        chunked.as_bytes(),
        huge.as_bytes(),
        twice.as_bytes(),
    ];
    for case in cases {
        let start = String::from_utf8_lossy(&case[..case.len().min(60)]).into_owned();
        let mut stream = TcpStream::connect(api.address).await.unwrap();
        let answer = exchange(&mut stream, case, "\r\n\r\n").await;
        let refused = answer.starts_with("HTTP/1.1 4") || answer.starts_with("HTTP/1.0 4");
        assert!(answer.is_empty() || refused, "{start:?}: {answer}");
    }
    let mut stream = TcpStream::connect(api.address).await.unwrap();
    let request = b"GET /health HTTP/1.1\r\nhost: localhost\r\n\r\n";
    assert!(
        exchange(&mut stream, request, "\"ok\"}")
            .await
            .contains("200 OK")
    );
}

#[tokio::test]
async fn events_arrive_as_they_happen_and_end_when_the_node_stops() {
    let api = serve_api().await;
    let mut stream = TcpStream::connect(api.address).await.unwrap();
    let request = b"GET /v1/events HTTP/1.1\r\nhost: localhost\r\n\r\n";
    let head = exchange(&mut stream, request, ": open\n\n").await;
    for part in [
        "content-type: text/event-stream",
        "x-accel-buffering: no",
        ": open",
    ] {
        assert!(head.contains(part), "{head}");
    }
    let block = api.node.commit();
    let text = exchange(&mut stream, b"", "\n\n").await;
    assert!(text.contains("event: block"), "{text}");
    let data = text.lines().find_map(|line| line.strip_prefix("data: "));
    let event: types::Event = serde_json::from_str(data.unwrap()).unwrap();
    let types::Event::Block(event) = event else {
        panic!("{event:?}");
    };
    assert_eq!(event.hash, block.block.header.hash());

    let started = Instant::now();
    api.stop.send(()).unwrap();
    api.task.await.unwrap().unwrap();
    let took = started.elapsed();
    assert!(took < Duration::from_secs(3), "stopping took {took:?}");
    assert!(TcpStream::connect(api.address).await.is_err());
}

/// The channel holds 4 events. When 10 arrive while the client does not read, it is told that it missed 6. It gets all blocks all the same.
#[tokio::test]
async fn a_slow_listener_is_told_that_it_lagged() {
    let api = test_api();
    let response = api.call(local("GET", "/v1/events")).await;
    let mut body = response.into_body().into_data_stream();
    for _ in 0..10 {
        api.node.commit();
    }
    let mut read =
        async || String::from_utf8(body.next().await.unwrap().unwrap().to_vec()).unwrap();
    assert_eq!(read().await, ": open\n\n");
    let first = read().await;
    assert!(
        first.contains("event: lagged") && first.contains("\"missed\":6"),
        "{first}"
    );
    for height in 1..=10 {
        let block = read().await;
        assert!(block.contains(&format!("\nid: {height}\n")), "{block}");
    }
}

const EVENTS: &[u8] = b"GET /v1/events HTTP/1.1\r\nhost: localhost\r\n\r\n";

#[tokio::test]
async fn streams_and_other_connections_do_not_evict_each_other() {
    let api = serve_api().await;
    let (mut streams, mut idle) = (Vec::new(), Vec::new());
    for _ in 0..STREAMS_MAX {
        let mut stream = TcpStream::connect(api.address).await.unwrap();
        exchange(&mut stream, EVENTS, ": open").await;
        streams.push(stream);
        idle.push(TcpStream::connect(api.address).await.unwrap());
    }
    api.node.commit();
    for stream in &mut streams {
        assert!(exchange(stream, b"", "id: 1").await.contains("id: 1"));
    }
    let request = b"GET /health HTTP/1.1\r\nhost: localhost\r\n\r\n";
    let answer = exchange(&mut idle.pop().unwrap(), request, "\"ok\"}").await;
    assert!(answer.contains("200 OK"), "{answer}");

    let mut last = TcpStream::connect(api.address).await.unwrap();
    exchange(&mut last, EVENTS, ": open").await;
    let end = streams[0].read_to_end(&mut Vec::new()).await;
    assert!(end.is_ok(), "the oldest is closed");
}
