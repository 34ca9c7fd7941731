//! Pages of other origins: which ones may use the API, and what they can never do.

use super::{TOKEN, TestApi, config, test_api, test_api_with};
use crate::ApiConfig;
use axum::{
    body::Body,
    http::{Method, Request, Response, StatusCode},
};

const LISTED: &str = "http://localhost:3000";

async fn send(
    api: &TestApi,
    method: Method,
    path: &str,
    headers: &[(&str, &str)],
) -> Response<Body> {
    let mut request = Request::builder().method(method).uri(path);
    for (name, value) in headers {
        request = request.header(*name, *value);
    }
    api.call(request.header("host", "127.0.0.1:26001")).await
}

fn header<'a>(response: &'a Response<Body>, name: &str) -> &'a str {
    let value = response.headers().get(name);
    value.map_or("", |value| value.to_str().unwrap())
}

#[tokio::test]
async fn a_listed_page_can_read_answers_and_errors() {
    let api = test_api();
    for (path, status) in [("/v1/status", 200), ("/v1/blocks/99", 404)] {
        let response = send(&api, Method::GET, path, &[("origin", LISTED)]).await;
        assert_eq!(response.status().as_u16(), status);
        assert_eq!(header(&response, "access-control-allow-origin"), LISTED);
        assert_eq!(header(&response, "vary"), "origin");
    }
    let without = send(&api, Method::GET, "/v1/status", &[]).await;
    assert_eq!(header(&without, "access-control-allow-origin"), "");
    assert_eq!(
        header(&without, "vary"),
        "origin",
        "caches must not mix them up"
    );
}

#[tokio::test]
async fn browsers_are_told_what_a_listed_page_may_send() {
    let api = test_api();
    let asks = [
        ("origin", LISTED),
        ("access-control-request-method", "POST"),
        (
            "access-control-request-headers",
            "authorization, content-type",
        ),
        ("access-control-request-private-network", "true"),
    ];
    let response = send(&api, Method::OPTIONS, "/v1/transactions", &asks).await;
    assert_eq!(response.status(), StatusCode::OK);
    assert_eq!(header(&response, "access-control-allow-origin"), LISTED);
    assert_eq!(
        header(&response, "access-control-allow-methods"),
        "GET,POST"
    );
    let headers = header(&response, "access-control-allow-headers");
    assert!(headers.contains("content-type") && headers.contains("tintype-token"));
    assert_eq!(
        header(&response, "access-control-allow-private-network"),
        "true"
    );
}

#[tokio::test]
async fn other_pages_and_the_token_stay_out() {
    let api = test_api();
    for origin in ["http://localhost:3001", "https://localhost:3000", "null"] {
        let response = send(&api, Method::GET, "/v1/status", &[("origin", origin)]).await;
        assert_eq!(response.status(), StatusCode::FORBIDDEN, "{origin}");
        assert_eq!(header(&response, "access-control-allow-origin"), "");
    }
    let token = format!("Bearer {TOKEN}");
    let headers = [("origin", LISTED), ("authorization", token.as_str())];
    let response = send(&api, Method::POST, "/v1/snapshots", &headers).await;
    assert_eq!(response.status(), StatusCode::FORBIDDEN);
}

#[tokio::test]
async fn a_star_allows_all_pages_except_those_without_an_origin() {
    let allow_origins = vec!["*".to_owned()];
    let api = test_api_with(
        ApiConfig {
            allow_origins,
            ..config()
        },
        true,
    );
    for (origin, status) in [("https://any.example", 200), ("null", 403)] {
        let response = send(&api, Method::GET, "/v1/status", &[("origin", origin)]).await;
        assert_eq!(response.status().as_u16(), status, "{origin}");
    }
}

#[tokio::test]
async fn the_own_page_works_behind_a_proxy_and_listed_hosts_open_nothing_else() {
    let api = test_api();
    for (origin, site, status) in [
        ("https://unlisted.example", "same-origin", 200),
        ("https://unlisted.example", "cross-site", 403),
        ("https://node.example:8443", "same-site", 403),
        ("null", "same-origin", 403),
    ] {
        let headers = [("origin", origin), ("sec-fetch-site", site)];
        let response = send(&api, Method::GET, "/v1/status", &headers).await;
        assert_eq!(response.status().as_u16(), status, "{origin} {site}");
        assert_eq!(header(&response, "access-control-allow-origin"), "");
    }
}
