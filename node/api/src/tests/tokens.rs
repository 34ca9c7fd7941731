//! Which requests need which token.

use super::*;
use api_types::KeyToken;
use ledger::{hash::ChainId, keys::SecretKey, units::TimestampMs};
use node_folder::config::{NodeDir, StoredToken, TokenScope};
use serde_json::Value;

const OPEN: [&str; 4] = ["/health", "/ready", "/caught-up", "/openapi.json"];

struct Closed {
    api: TestApi,
    dir: NodeDir,
    /// With the scopes read, send and admin.
    tokens: Vec<String>,
    _folder: tempfile::TempDir,
}

fn closed() -> Closed {
    let folder = tempfile::tempdir().unwrap();
    let dir = NodeDir::new(folder.path());
    let scopes = [TokenScope::Read, TokenScope::Send, TokenScope::Admin];
    let new = |scope: &TokenScope| StoredToken::new(&scope.to_string(), *scope);
    let (tokens, stored) = scopes.iter().map(new).unzip();
    dir.write_tokens(stored).unwrap();
    let api = test_api_with(
        ApiConfig {
            tokens_file: Some(dir.tokens_file()),
            require_token: true,
            ..config()
        },
        true,
    );
    api.node.commit();
    Closed {
        api,
        dir,
        tokens,
        _folder: folder,
    }
}

fn with(token: &str, method: &str, path: &str) -> Builder {
    let request = local(method, path).extension(client([127, 0, 0, 1]));
    request.header("authorization", format!("Bearer {token}"))
}

#[tokio::test]
async fn every_route_needs_its_scope() {
    let Closed {
        api,
        tokens,
        _folder,
        ..
    } = closed();
    let description: Value = api.read("/openapi.json").await;
    let paths = description["paths"].as_object().unwrap();
    assert!(paths.len() > 40);
    for (template, methods) in paths
        .iter()
        .filter(|(path, _)| !OPEN.contains(&path.as_str()))
    {
        let fill = |part| {
            if str::starts_with(part, '{') {
                "1"
            } else {
                part
            }
        };
        let path = Vec::from_iter(template.split('/').map(fill)).join("/");
        for method in methods
            .as_object()
            .unwrap()
            .keys()
            .map(|m| m.to_uppercase())
        {
            let status = async |request| api.call(request).await.status().as_u16();
            assert_eq!(status(local(&method, &path)).await, 401, "{method} {path}");
            assert_eq!(status(with("wrong", &method, &path)).await, 401, "{path}");
            let needed = match (method.as_str(), path.as_str()) {
                ("GET", _) => 0,
                (_, "/v1/snapshots") => 2,
                _ => 1,
            };
            for (scope, token) in tokens.iter().enumerate() {
                let status = status(with(token, &method, &path)).await;
                assert_eq!(status == 403, scope < needed, "{method} {path} {scope}");
                assert_ne!(status, 401, "{method} {path} {scope}");
            }
        }
    }
}

#[tokio::test]
async fn probes_and_the_page_stay_open_and_say_nothing_of_the_chain() {
    let Closed { api, _folder, .. } = closed();
    for path in ["/health", "/ready", "/caught-up"] {
        let (status, body) = api.get(path).await;
        assert_eq!(status, StatusCode::OK, "{path}");
        assert!(!body.iter().any(u8::is_ascii_digit), "{path}");
    }
    assert_eq!(api.get("/").await.0, StatusCode::OK);
    assert_eq!(api.get("/v2/new").await.0, StatusCode::UNAUTHORIZED);
}

#[tokio::test]
async fn a_token_counts_beside_the_password_of_a_proxy() {
    let Closed {
        api,
        tokens,
        _folder,
        ..
    } = closed();
    let request = local("GET", "/v1/status").header("authorization", "Basic YTpi");
    let response = api.call(request.header("tintype-token", &tokens[0])).await;
    assert_eq!(response.status(), StatusCode::OK);
}

#[tokio::test]
async fn a_removed_token_loses_its_stream() {
    let Closed {
        api,
        dir,
        tokens,
        _folder,
    } = closed();
    let stream = api.call(with(&tokens[0], "GET", "/v1/events")).await;
    assert_eq!(stream.status(), StatusCode::OK);
    dir.write_tokens(Vec::new()).unwrap();
    to_bytes(stream.into_body(), 1 << 20).await.unwrap();
    let again = api.call(with(&tokens[0], "GET", "/v1/status")).await;
    assert_eq!(again.status(), StatusCode::UNAUTHORIZED);
    let own = api.call(with(TOKEN, "GET", "/v1/status")).await;
    assert_eq!(own.status(), StatusCode::OK);
}

const CHAIN: ChainId = ChainId([5; 32]);

fn node_key(seed: u8) -> SecretKey {
    SecretKey::from_seed([seed; 32])
}

/// Node 1 of a chain with the members 1 and 2.
fn of_member(admit_members: bool) -> TestApi {
    let identity = Some((CHAIN, node_key(1).public_key()));
    let api = test_api_with(
        ApiConfig {
            require_token: true,
            admit_members,
            identity,
            ..config()
        },
        true,
    );
    api.node.inner().members = vec![node_key(1).public_key(), node_key(2).public_key()];
    api.node.commit();
    api
}

fn key_token(sender: u8, receiver: u8, chain: ChainId, off_ms: i64) -> String {
    let time = TimestampMs(crate::access::now().0.saturating_add_signed(off_ms));
    KeyToken::issue(
        &node_key(sender),
        &chain,
        node_key(receiver).public_key(),
        time,
    )
}

#[tokio::test]
async fn a_key_counts_only_for_its_receiver_its_chain_and_its_time() {
    let good = key_token(2, 1, CHAIN, 0);
    let forged = key_token(3, 1, CHAIN, 0).replace(
        &node_key(3).public_key().to_string(),
        &node_key(2).public_key().to_string(),
    );
    for (admits, token, why) in [
        (
            true,
            key_token(3, 1, CHAIN, 0),
            "the remedies of `tintype status`",
        ),
        (true, key_token(2, 3, CHAIN, 0), "for another node"),
        (
            true,
            key_token(2, 1, ChainId([6; 32]), 0),
            "signature is not valid on its chain",
        ),
        (true, forged, "signature is not valid on its chain"),
        (
            true,
            key_token(2, 1, CHAIN, -3_600_000),
            "s behind this node's",
        ),
        (
            true,
            key_token(2, 1, CHAIN, 3_600_000),
            "s ahead of this node's",
        ),
        (false, good.clone(), "admit_members"),
    ] {
        let answer = of_member(admits)
            .call(with(&token, "GET", "/v1/status"))
            .await;
        assert_eq!(answer.status(), StatusCode::UNAUTHORIZED, "{why}");
        let body = to_bytes(answer.into_body(), 1 << 20).await.unwrap();
        assert!(
            String::from_utf8_lossy(&body).contains(why),
            "{why}: {body:?}"
        );
    }
    let api = of_member(true);
    for (method, path, is_refused) in [
        ("GET", "/v1/status", false),
        ("POST", "/v1/transactions", false),
        ("POST", "/v1/snapshots", true),
    ] {
        let status = api.call(with(&good, method, path)).await.status().as_u16();
        assert_eq!(matches!(status, 401 | 403), is_refused, "{path}");
    }
}

#[tokio::test]
async fn a_removed_member_loses_its_stream() {
    let api = of_member(true);
    let token = key_token(2, 1, CHAIN, 0);
    let stream = api.call(with(&token, "GET", "/v1/events")).await;
    assert_eq!(stream.status(), StatusCode::OK);
    api.node.inner().members.pop();
    to_bytes(stream.into_body(), 1 << 20).await.unwrap();
    let again = api.call(with(&token, "GET", "/v1/status")).await;
    assert_eq!(again.status(), StatusCode::UNAUTHORIZED);
}
