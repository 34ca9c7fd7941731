//! Opens the API to web pages of other origins (CORS), for apps in the browser.
//!
//! Only origins that the operator lists, or those of the listed nodes, are allowed. `*` allows all pages, except those without an origin
//! (`null`), such as local files and sandboxed frames. No token with the scope `admin` counts from another origin.

use axum::{
    extract::Request,
    http::{HeaderName, Method},
    middleware::Next,
    response::Response,
};
use std::time::Duration;
use tower::{Layer, ServiceExt};
use tower_http::cors::{AllowOrigin, CorsLayer};

const HEADERS: [&str; 4] = [
    "authorization",
    "content-type",
    "last-event-id",
    "tintype-token",
];
const PREFLIGHT_AGE_MAX: Duration = Duration::from_secs(600);

pub(super) fn is_listed(list: &[String], origin: &str) -> bool {
    let is_same = |listed: &String| listed == "*" || listed.eq_ignore_ascii_case(origin);
    origin != "null" && list.iter().any(is_same)
}

/// Answers a page whose origin the caller has allowed, and lets the page read the response.
pub(super) async fn answer_allowed(request: Request, next: Next) -> Response {
    let cors = CorsLayer::new()
        .allow_origin(AllowOrigin::mirror_request())
        .allow_methods([Method::GET, Method::POST])
        .allow_headers(HEADERS.map(HeaderName::from_static))
        .allow_private_network(true)
        .max_age(PREFLIGHT_AGE_MAX)
        // The caller sets `Vary` on all responses.
        .vary([]);
    let Ok(response) = cors.layer(next).oneshot(request).await;
    response
}
