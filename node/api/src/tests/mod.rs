//! Tests of the API with a fake node: real state and real blocks in memory, which grow when a test asks for a block.

mod bad;
mod bounds;
mod compression;
mod description;
mod explorer;
mod fake;
mod forms;
mod history;
mod inclusion;
mod origins;
mod pages;
mod pictures;
mod reading;
mod socket;
mod streams;
mod submitting;
mod tokens;

use super::{
    Api, ApiConfig,
    guard::Limits,
    routes,
    slots::{Client, Connection},
};
use axum::{
    Router,
    body::{Body, to_bytes},
    http::{Request, StatusCode, request::Builder},
    response::Response,
};
use fake::FakeNode;
use ledger::{codec, transaction::SignedTransaction};
use serde::de::DeserializeOwned;
use std::{net::IpAddr, sync::Arc};
use tokio::sync::watch;
use tower::ServiceExt;

const TOKEN: &str = "a-secret";

/// The API of a fake node, called without a network.
struct TestApi {
    node: Arc<FakeNode>,
    router: Router,
    limits: Arc<Limits>,
    close: watch::Sender<bool>,
}

fn config() -> ApiConfig {
    ApiConfig {
        token: Some(TOKEN.into()),
        allowed_hosts: vec!["node.example".into()],
        allow_origins: vec!["http://localhost:3000".into()],
        ..ApiConfig::default()
    }
}

fn test_api() -> TestApi {
    test_api_with(config(), true)
}

fn test_api_with(config: ApiConfig, loopback: bool) -> TestApi {
    test_api_of(FakeNode::new(), config, loopback)
}

fn test_api_of(node: FakeNode, config: ApiConfig, loopback: bool) -> TestApi {
    let node = Arc::new(node);
    let (close, closing) = watch::channel(false);
    let api = Api::new(node.clone(), config, explorer::FILES, loopback, closing);
    let limits = api.limits.clone();
    let router = routes::router(api);
    TestApi {
        node,
        router,
        limits,
        close,
    }
}

fn client(address: [u8; 4]) -> Client {
    Client {
        address: IpAddr::from(address),
        connection: Connection::default(),
    }
}

/// A request to a host that the node answers for.
fn local(method: &str, path: &str) -> Builder {
    let request = Request::builder().method(method).uri(path);
    request.header("host", "localhost")
}

fn hex_of(transaction: &SignedTransaction) -> String {
    hex::encode(codec::encode(transaction))
}

impl TestApi {
    async fn call(&self, request: Builder) -> Response {
        let request = request.body(Body::empty()).unwrap();
        self.router.clone().oneshot(request).await.unwrap()
    }

    async fn take_snapshot(&self) -> (StatusCode, Vec<u8>) {
        let request = local("POST", "/v1/snapshots");
        let request = request.header("authorization", format!("Bearer {TOKEN}"));
        self.send(request.body(Body::empty()).unwrap()).await
    }

    /// Sends a request unchanged, and reads the whole response.
    async fn send(&self, request: Request<Body>) -> (StatusCode, Vec<u8>) {
        let response = self.router.clone().oneshot(request).await.unwrap();
        let status = response.status();
        let body = to_bytes(response.into_body(), 64 << 20).await.unwrap();
        (status, body.to_vec())
    }

    /// Sends a GET request as the client with this address.
    async fn get_from(&self, address: [u8; 4], path: &str) -> Response {
        self.call(local("GET", path).extension(client(address)))
            .await
    }

    async fn get(&self, path: &str) -> (StatusCode, Vec<u8>) {
        let request = Request::get(path).header("host", "127.0.0.1:26001");
        self.send(request.body(Body::empty()).unwrap()).await
    }

    /// Gets a document that must exist.
    async fn read<T: DeserializeOwned>(&self, path: &str) -> T {
        let (status, body) = self.get(path).await;
        let text = String::from_utf8_lossy(&body);
        assert_eq!(status, StatusCode::OK, "GET {path}: {text}");
        serde_json::from_slice(&body).unwrap_or_else(|e| panic!("GET {path}: {e} in {text}"))
    }

    /// Gets a document that must not exist. Returns the status and the error code.
    async fn refused(&self, path: &str) -> (u16, String) {
        let (status, body) = self.get(path).await;
        (status.as_u16(), error_code(path, &body))
    }

    async fn post(&self, kind: &str, body: impl Into<Body>) -> (StatusCode, Vec<u8>) {
        let request = Request::post("/v1/transactions")
            .header("host", "localhost:26001")
            .header("content-type", kind);
        self.send(request.body(body.into()).unwrap()).await
    }
}

/// The code of an error document. Panics if the document is incomplete.
fn error_code(what: &str, body: &[u8]) -> String {
    let text = String::from_utf8_lossy(body);
    let document: super::types::ErrorDocument =
        serde_json::from_slice(body).unwrap_or_else(|e| panic!("{what}: {e} in {text:?}"));
    let error = document.error;
    assert!(
        !error.message.is_empty() && !error.help.is_empty(),
        "{what}: {text}"
    );
    error.code
}
