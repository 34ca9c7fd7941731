//! The routes of the API, and the OpenAPI document that describes them.

use super::{
    Api,
    access::Authenticated,
    blocks, compression, encoded,
    error::ApiError,
    events, explorer,
    extract::{Call, Path},
    guard, history, key_range, lists, movements, node, nonces, past, pending, pictures, programs,
    query, records, references, snapshots, states, submit, transactions,
    types::{self, paths},
    upgrade,
};
use crate::handle::NodeView;
use axum::{
    Extension, Router,
    extract::State,
    http::{StatusCode, Uri, header},
    middleware::{from_fn, from_fn_with_state},
    response::{IntoResponse, Response},
    routing::{MethodRouter, get, post},
};
use std::sync::Arc;
use utoipa::{
    Modify, OpenApi,
    openapi::security::{HttpAuthScheme, HttpBuilder, SecurityRequirement, SecurityScheme},
};
use utoipa_axum::router::OpenApiRouter;

/// The parts of the OpenAPI document that do not describe a single path.
#[derive(OpenApi)]
#[openapi(
    info(
        title = "Tintype node",
        description = "A P2P BFT ledger node: submit transactions, read the state with proofs, follow blocks and snapshots.",
    ),
    components(schemas(types::ErrorDocument, types::Event, types::DryRun, types::Submission)),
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
                "A token from `tintype token add`, or the file `api-token` in the node's folder. A node may require one for all paths but the probes. It also takes it in the header `Tintype-Token`",
            ))
            .build();
        let components = document.components.get_or_insert_default();
        components.add_security_scheme(API_TOKEN, SecurityScheme::Http(scheme));
        let with_token = SecurityRequirement::new(API_TOKEN, [""; 0]);
        document.security = Some(vec![SecurityRequirement::default(), with_token]);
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

/// Routes each path to its handler, and documents it by the handler's attribute `utoipa::path`.
macro_rules! routes {
    ($($path:expr => $method:ident($($handler:ident)::+),)*) => {{
        #[derive(OpenApi)]
        #[openapi(paths($($($handler)::+),*))]
        struct Paths;
        OpenApiRouter::<Api>::with_openapi(Paths::openapi())$(.route($path, $method($($handler)::+)))*
    }};
}

type Reader = Arc<dyn Fn(&dyn NodeView, &Call) -> Response + Send + Sync>;

/// Answers GET with a handler that runs on a blocking thread, because it may read from disk.
fn read<T: IntoResponse + 'static>(handler: fn(&dyn NodeView, &Call) -> T) -> MethodRouter<Api> {
    route_reader(Arc::new(move |node, call| {
        handler(node, call).into_response()
    }))
}

/// Axum compiles a stack of services for each type of handler, so all readers share this one.
fn route_reader(reader: Reader) -> MethodRouter<Api> {
    get(
        |State(api): State<Api>,
         uri: Uri,
         path: Result<Path, ApiError>,
         token: Option<Extension<Authenticated>>| async move {
            let call = Call {
                api: api.clone(),
                uri,
                path,
                is_authenticated: token.is_some(),
            };
            api.read(move |node| Ok(reader(node, &call))).await
        },
    )
}

fn reading_routes() -> OpenApiRouter<Api> {
    routes! {
        "/openapi.json" => get(openapi),
        paths::STATUS => read(node::status),
        paths::GENESIS => get(node::genesis),
        paths::NETWORK => read(node::network),
        paths::NODES => read(node::nodes),
        paths::PEERS => read(node::peers),
        paths::MEMBERS => read(node::members),
        paths::CHARTS => read(node::charts),
        paths::OUTAGES => read(node::outages),
        paths::ACCOUNTS => read(lists::accounts),
        paths::ACCOUNT => read(query::account),
        paths::ACCOUNT_HISTORY => read(history::account),
        paths::ACCOUNT_MOVEMENTS => read(movements::of_account),
        paths::REFERENCE => read(references::reference),
        paths::NONCE => read(nonces::lookup),
        paths::UNIT => read(references::unit),
        paths::SPACES => read(lists::spaces),
        paths::SPACE => read(query::space),
        paths::RECORDS => read(records::list),
        paths::RECORD_RANGE => read(key_range::list),
        paths::RECORD => read(query::record),
        paths::PROGRAM_QUERY => get(programs::query),
        paths::SPACE_HISTORY => read(history::space),
        paths::RECORD_HISTORY => read(history::record),
        paths::VALIDATORS => read(query::validators),
        paths::PARAMETERS => read(query::parameters),
        paths::UPGRADE => read(upgrade::show),
        paths::BLOCK => read(blocks::block),
        paths::LIGHT => read(blocks::light),
        paths::ROOT => read(blocks::root),
        paths::ATTESTATIONS => read(blocks::attestations),
        paths::SNAPSHOT => read(snapshots::show),
        paths::PICTURES => read(pictures::list),
        paths::PICTURE => read(pictures::show),
        paths::PICTURE_TRANSACTIONS => get(pictures::transactions),
        paths::PICTURE_BODIES => read(encoded::bodies),
        paths::LOG => read(encoded::blocks),
        paths::PAST => read(past::heights),
        paths::CHUNK => read(snapshots::chunk),
        paths::TRANSACTIONS => get(pending::list),
        paths::STATE_PARTS => read(states::parts),
        paths::STATE_ENTRIES => read(states::entries),
    }
}

pub(super) fn router(api: Api) -> Router {
    let probes = routes! {
        "/health" => get(node::health),
        "/ready" => read(node::ready),
        "/caught-up" => read(node::caught_up),
        "/metrics" => read(node::metrics),
    }
    .route_layer(from_fn_with_state(api.clone(), guard::limit_probes));
    // A body may arrive slowly, and must not count as a request in progress until it is complete.
    let submit = routes! {
        paths::TRANSACTIONS => post(submit::submit),
        paths::UPGRADE => post(upgrade::approve),
    }
    .route_layer(from_fn(guard::limit_time));
    let limited =
        reading_routes().route_layer(from_fn_with_state(api.clone(), guard::limit_requests));
    let page = Router::new()
        .route("/", get(explorer::file))
        .route("/explorer/{*file}", get(explorer::file))
        .route("/client/{*file}", get(explorer::file))
        .route_layer(from_fn_with_state(api.clone(), guard::limit_requests));
    // These handlers have limits of their own, because their requests can last long.
    let long_lived = routes! {
        paths::TRANSACTION => get(transactions::lookup),
        paths::SNAPSHOTS => read(snapshots::list),
        paths::SNAPSHOTS => post(snapshots::take),
        paths::EVENTS => get(events::events),
    };
    let (router, mut description) = OpenApiRouter::with_openapi(Description::openapi())
        .merge(probes)
        .merge(submit)
        .merge(limited)
        .merge(long_lived)
        .split_for_parts();
    name_operations(&mut description);
    router
        .merge(page)
        .fallback(unknown_path)
        .method_not_allowed_fallback(wrong_method)
        .layer(Extension(Arc::new(description)))
        .layer(from_fn(error_documents))
        .layer(from_fn_with_state(api.clone(), compression::compress_large))
        .layer(from_fn_with_state(api.clone(), super::abandoned::refuse))
        .layer(from_fn_with_state(api.clone(), super::access::check_token))
        .layer(from_fn_with_state(
            api.clone(),
            guard::check_host_and_origin,
        ))
        .with_state(api)
}

async fn unknown_path(uri: Uri) -> ApiError {
    let path = super::extract::shortened(uri.path());
    ApiError::not_found(
        format!("there is no path {path}"),
        "see /openapi.json for the paths",
    )
}

async fn wrong_method(method: axum::http::Method, uri: Uri) -> ApiError {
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
) -> Response {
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
