//! The routes of the API, and the OpenAPI document that describes them.

use super::{
    Api, blocks, encoded, error::ApiError, events, explorer, guard, history, key_range, lists,
    node, outcomes, pending, pictures, programs, query, records, snapshots, states, transactions,
    types, upgrade,
};
use axum::{
    Extension, Router,
    http::{StatusCode, header},
    middleware::{from_fn, from_fn_with_state},
    response::IntoResponse,
    routing::get,
};
use std::sync::Arc;
use utoipa::{
    Modify, OpenApi,
    openapi::security::{HttpAuthScheme, HttpBuilder, SecurityScheme},
};
use utoipa_axum::{router::OpenApiRouter, routes};

/// The parts of the OpenAPI document that do not describe a single path.
#[derive(OpenApi)]
#[openapi(
    info(
        title = "Tintype node",
        description = "A P2P BFT ledger node: submit transactions, read the state with proofs, follow blocks and snapshots.",
    ),
    components(schemas(types::ErrorDocument, types::Event, types::DryRun, types::Receipt, types::Submission)),
    modifiers(&ApiToken),
    tags(
        (name = "node", description = "The node itself"),
        (name = "transactions", description = "Submit transactions and look them up"),
        (name = "state", description = "Accounts, spaces, records, validators and parameters, with proofs"),
        (name = "chain", description = "Blocks and state roots"),
        (name = "snapshots", description = "Snapshots on the node's disk"),
    )
)]
struct Description;

/// The name of the security scheme for requests that change the node.
const API_TOKEN: &str = "api_token";

struct ApiToken;

impl Modify for ApiToken {
    fn modify(&self, document: &mut utoipa::openapi::OpenApi) {
        let scheme = HttpBuilder::new()
            .scheme(HttpAuthScheme::Bearer)
            .description(Some(
                "The content of the file `api-token` in the node's folder",
            ))
            .build();
        let components = document.components.get_or_insert_default();
        components.add_security_scheme(API_TOKEN, SecurityScheme::Http(scheme));
    }
}

/// Gives each operation a name of its own, such as `get_accounts_address`. Generated clients name their functions after it.
fn name_operations(document: &mut utoipa::openapi::OpenApi) {
    for (path, item) in &mut document.paths.paths {
        let words = path.split(|c: char| !c.is_ascii_alphanumeric());
        let words: Vec<&str> = words.filter(|word| !matches!(*word, "" | "v1")).collect();
        for (method, operation) in [("get", &mut item.get), ("post", &mut item.post)] {
            if let Some(operation) = operation {
                operation.operation_id = Some(format!("{method}_{}", words.join("_")));
            }
        }
    }
}

fn reading_routes() -> OpenApiRouter<Api> {
    OpenApiRouter::new()
        .routes(routes!(openapi))
        .routes(routes!(node::status))
        .routes(routes!(node::genesis))
        .routes(routes!(node::network))
        .routes(routes!(node::charts))
        .routes(routes!(node::outages))
        .routes(routes!(lists::accounts))
        .routes(routes!(query::account))
        .routes(routes!(history::account))
        .routes(routes!(lists::spaces))
        .routes(routes!(query::space))
        .routes(routes!(records::list))
        .routes(routes!(key_range::list))
        .routes(routes!(query::record))
        .routes(routes!(programs::query))
        .routes(routes!(history::space))
        .routes(routes!(history::record))
        .routes(routes!(query::validators))
        .routes(routes!(query::parameters))
        .routes(routes!(upgrade::show))
        .routes(routes!(blocks::block))
        .routes(routes!(blocks::light))
        .routes(routes!(blocks::root))
        .routes(routes!(snapshots::show))
        .routes(routes!(pictures::list))
        .routes(routes!(pictures::show))
        .routes(routes!(pictures::transactions))
        .routes(routes!(encoded::bodies))
        .routes(routes!(encoded::blocks))
        .routes(routes!(super::past::heights))
        .routes(routes!(snapshots::chunk))
        .routes(routes!(pending::list))
        .routes(routes!(states::parts))
        .routes(routes!(states::entries))
}

/// Builds the router. Each handler's attribute `utoipa::path` defines its path and its documentation.
pub(super) fn router(api: Api) -> Router {
    let probes = OpenApiRouter::new()
        .routes(routes!(node::health))
        .routes(routes!(node::ready))
        .routes(routes!(super::caught_up::caught_up))
        .routes(routes!(node::metrics))
        .route_layer(from_fn_with_state(api.clone(), guard::limit_probes));
    // A body may arrive slowly, and must not count as a request in progress until it is complete.
    let submit = OpenApiRouter::new()
        .routes(routes!(transactions::submit))
        .routes(routes!(upgrade::approve))
        .route_layer(from_fn(guard::limit_time));
    let limited =
        reading_routes().route_layer(from_fn_with_state(api.clone(), guard::limit_requests));
    let page = Router::new()
        .route("/", get(explorer::file))
        .route("/explorer/{*file}", get(explorer::file))
        .route("/client/{*file}", get(explorer::file))
        .route_layer(from_fn_with_state(api.clone(), guard::limit_requests));
    // These handlers have limits of their own, because their requests can last long.
    let long_lived = OpenApiRouter::new()
        .routes(routes!(transactions::lookup))
        .routes(routes!(snapshots::list, snapshots::take))
        .routes(routes!(events::events));
    let (router, mut description) = OpenApiRouter::with_openapi(Description::openapi())
        .merge(probes)
        .merge(submit)
        .merge(limited)
        .merge(long_lived)
        .split_for_parts();
    name_operations(&mut description);
    outcomes::describe_added_fields(&mut description);
    router
        .merge(page)
        .fallback(unknown_path)
        .method_not_allowed_fallback(wrong_method)
        .layer(Extension(Arc::new(description)))
        .layer(from_fn(error_documents))
        .layer(from_fn_with_state(api.clone(), super::abandoned::refuse))
        .layer(from_fn_with_state(
            api.clone(),
            guard::check_host_and_origin,
        ))
        .with_state(api)
}

async fn unknown_path(uri: axum::http::Uri) -> ApiError {
    let path = super::extract::shortened(uri.path());
    ApiError::not_found(
        format!("there is no path {path}"),
        "see /openapi.json for the paths",
    )
}

async fn wrong_method(method: axum::http::Method, uri: axum::http::Uri) -> ApiError {
    let path = super::extract::shortened(uri.path());
    ApiError::new(
        StatusCode::METHOD_NOT_ALLOWED,
        "method_not_allowed",
        format!("{path} does not support {method}"),
        "see /openapi.json for the methods of each path",
    )
}

/// Replaces plain-text errors that axum generates with error documents.
async fn error_documents(
    request: axum::extract::Request,
    next: axum::middleware::Next,
) -> axum::response::Response {
    let response = next.run(request).await;
    let status = response.status();
    let is_text = |value: &axum::http::HeaderValue| !value.as_bytes().starts_with(b"application/");
    let is_from_axum = response
        .headers()
        .get(header::CONTENT_TYPE)
        .is_none_or(is_text);
    if !(status.is_client_error() || status.is_server_error()) || !is_from_axum {
        return response;
    }
    let reason = status.canonical_reason().unwrap_or("the request failed");
    let help = "see /openapi.json for the parameters of this path";
    ApiError::new(status, "bad_request", reason, help).into_response()
}

#[utoipa::path(get, path = "/openapi.json", tag = "node", summary = "Describe this API", responses(
    (status = 200, description = "This document"),
))]
async fn openapi(
    Extension(description): Extension<Arc<utoipa::openapi::OpenApi>>,
) -> Result<impl IntoResponse, ApiError> {
    let text = description
        .to_json()
        .map_err(|e| ApiError::internal(format!("failed to generate the API description: {e}")))?;
    Ok(([(header::CONTENT_TYPE, "application/json")], text))
}
