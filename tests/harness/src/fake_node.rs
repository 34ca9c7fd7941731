//! A node on loopback that answers what the test tells it to, one request after the other.

use serde_json::{Value, json};
use std::{
    io::{self, BufRead, BufReader, Read, Write},
    net::{TcpListener, TcpStream},
};

/// A request whose head has arrived.
pub struct Request {
    /// The request line and the headers.
    pub head: String,
    /// It is at the start of the body, and closes when the request is dropped.
    pub connection: BufReader<TcpStream>,
}

impl Request {
    fn read(stream: TcpStream) -> io::Result<Self> {
        let (mut head, mut connection) = (String::new(), BufReader::new(stream));
        while connection.read_line(&mut head)? > 2 {}
        Ok(Self { head, connection })
    }

    /// The path with its query.
    pub fn target(&self) -> &str {
        self.head.split(' ').nth(1).unwrap_or_default()
    }

    pub fn body_bytes(&self) -> usize {
        let mut lines = self.head.lines();
        let length = lines.find_map(|line| line.strip_prefix("content-length: "));
        length.map_or(0, |length| length.parse().unwrap())
    }

    pub fn send(&mut self, bytes: impl AsRef<[u8]>) -> io::Result<()> {
        self.connection.get_mut().write_all(bytes.as_ref())
    }
}

/// Leaves the body and the response to `handle`. Returns the node's URL.
pub fn listen(mut handle: impl FnMut(Request) -> io::Result<()> + Send + 'static) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    std::thread::spawn(move || {
        let requests = listener.incoming().flatten().flat_map(Request::read);
        for request in requests.filter(|request| !request.head.is_empty()) {
            // A client may hang up at any time.
            let _ = handle(request);
        }
    });
    url
}

/// `answer` gets the target and the body, and returns the whole response. An empty one hangs up.
pub fn serve(mut answer: impl FnMut(&str, &str) -> String + Send + 'static) -> String {
    listen(move |mut request| {
        let mut body = vec![0; request.body_bytes()];
        request.connection.read_exact(&mut body)?;
        let response = answer(request.target(), &String::from_utf8_lossy(&body));
        request.send(response)
    })
}

/// `answer` gets the target, and returns the status and the document.
pub fn serve_json(answer: impl Fn(&str) -> (u16, Value) + Send + 'static) -> String {
    serve(move |target, _| {
        let (status, document) = answer(target);
        response(status, &document.to_string())
    })
}

pub fn response(status: u16, body: &str) -> String {
    let length = body.len();
    format!("HTTP/1.1 {status} -\r\nConnection: close\r\nContent-Length: {length}\r\n\r\n{body}")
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
