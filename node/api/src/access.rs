//! Decides which requests need a token, and checks it before any handler runs.
//!
//! Changing the node always needs one. Everything else does if the operator says so, or if the
//! chain is private: a request on loopback may have come through a proxy. A path that is not listed
//! here as open is closed, so a new route cannot be forgotten.
//!
//! Validators and members sign a [`KeyToken`] instead. It has the scope `send`.

use super::{
    Api,
    error::ApiError,
    guard::OtherOrigin,
    tls::LacksTls,
    types::{KeyToken, paths},
};
use axum::{
    Json,
    body::Body,
    extract::{Request, State},
    http::{HeaderMap, Method, StatusCode, header},
    middleware::Next,
    response::{IntoResponse, Response},
};
use futures_util::StreamExt;
use ledger::{hash::Hash, units::TimestampMs};
use node_folder::config::{StoredToken, TokenScope, hash_token, read_tokens};
use std::{
    os::unix::fs::MetadataExt,
    path::Path,
    sync::{Mutex, PoisonError},
    time::{Duration, Instant, SystemTime},
};

/// Carries the token if `Authorization` has the password of a proxy.
const TOKEN_HEADER: &str = "tintype-token";
/// How soon a revoked token loses its open streams.
const RECHECK_EVERY: Duration = Duration::from_millis(500);
/// How far the time in a key token may be from this node's. Who overhears one can use it that long.
const KEY_TOKEN_AGE_MS_MAX: u64 = 60_000;

pub(super) fn now() -> TimestampMs {
    let since = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
    TimestampMs(u64::try_from(since.as_millis()).unwrap_or(u64::MAX))
}

/// The inode, the size and the time of change.
type FileStamp = (u64, u64, i64, i64);

/// The tokens of the file, as it was when it was last read.
#[derive(Default)]
pub(super) struct Tokens(Mutex<(Option<FileStamp>, Vec<StoredToken>)>);

impl Tokens {
    /// A file that cannot be read admits nobody.
    fn scope_of(&self, hash: Hash, path: &Path) -> Option<TokenScope> {
        let file = std::fs::metadata(path).ok()?;
        let stamp = Some((file.ino(), file.len(), file.ctime(), file.ctime_nsec()));
        let mut known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if known.0 != stamp {
            let warn = |error: &_| tracing::error!(target: "node::api::access", %error, "no token of this file counts");
            *known = (
                stamp,
                read_tokens(path).inspect_err(warn).unwrap_or_default(),
            );
        }
        let found = known.1.iter().find(|stored| stored.sha256 == hash);
        found.map(|stored| stored.scope)
    }
}

/// What a request has shown. Comparing hashes reveals nothing through its time.
#[derive(Clone, Copy)]
struct Caller {
    token: Option<Hash>,
    /// With the time of its arrival, since a stream outlasts it.
    key: Option<(KeyToken, TimestampMs)>,
    /// Also true if the key token is not valid on this chain.
    claims_key: bool,
    is_other_origin: bool,
}

impl Caller {
    fn of(request: &Request, api: &Api) -> Self {
        let headers = request.headers();
        let token = token_in(headers);
        let identity = api.config.identity;
        let key = || Some((KeyToken::verified(token?, &identity?.0)?, now()));
        Self {
            token: token.map(hash_token),
            key: key(),
            claims_key: token.is_some_and(KeyToken::resembles),
            is_other_origin: request.extensions().get::<OtherOrigin>().is_some(),
        }
    }

    fn scope(&self, api: &Api) -> Option<TokenScope> {
        if let Some(key) = self.key {
            return check_key(api, key).ok().map(|()| TokenScope::Send);
        }
        let hash = self.token?;
        let config = &api.config;
        let own = config.token.as_deref().filter(|own| !own.is_empty());
        if own.map(hash_token) == Some(hash) {
            Some(TokenScope::Admin)
        } else {
            api.tokens.scope_of(hash, config.tokens_file.as_deref()?)
        }
    }

    fn check(&self, api: &Api, needed: TokenScope) -> Result<(), ApiError> {
        let scope = self.scope(api);
        if self.is_other_origin && scope == Some(TokenScope::Admin) {
            return Err(ApiError::forbidden(
                "pages of other origins cannot use the API token, or one with the scope admin",
                "give the page a token with the scope read or send",
            ));
        }
        if scope >= Some(needed) || !api.is_closed() && needed < TokenScope::Admin {
            return Ok(());
        }
        let help = format!(
            "on the node's host, run `tintype token add NAME --scope {needed}`; send the token in the header `Authorization: Bearer TOKEN`, or set TINTYPE_TOKEN"
        );
        let unauthorized =
            |why| ApiError::new(StatusCode::UNAUTHORIZED, "unauthorized", why, &help);
        if let Some(key) = self.key.filter(|_| needed < TokenScope::Admin) {
            return check_key(api, key);
        }
        Err(match (scope, self.token) {
            _ if self.key.is_some() => unauthorized("the key of a node cannot change another node"),
            _ if self.claims_key => ApiError::new(
                StatusCode::UNAUTHORIZED,
                "unauthorized",
                "this node seems to run another chain: the key's signature is not valid on its chain",
                "after a restore, `tintype status` on the requesting host says how to join the new chain",
            ),
            (Some(scope), _) => {
                let why =
                    format!("this token has the scope {scope}, and the request needs {needed}");
                ApiError::forbidden(why, &help)
            }
            _ if api.config.token.is_none() && api.config.tokens_file.is_none() => {
                ApiError::forbidden(
                    "this node has no API token, so it cannot be changed over HTTP",
                    "restart the node: it then writes a token to its folder; send it as a bearer token",
                )
            }
            (None, Some(_)) => unauthorized("this node does not know the token, or it was removed"),
            (None, None) => unauthorized("this request needs a token"),
        })
    }
}

fn check_key(api: &Api, (token, arrived): (KeyToken, TimestampMs)) -> Result<(), ApiError> {
    let config = &api.config;
    let off_ms = token.time.0.abs_diff(arrived.0);
    let (why, help): (String, String) = if !api.node.is_member(&token.sender) {
        let key = token.sender.to_bech32();
        (
            format!("this node does not know {key} as a validator or a member"),
            // The key may be a retired one, which must not be admitted again.
            "unless this node is only behind, ask its operator for a token, or follow the remedies of `tintype status` on the requesting host".into(),
        )
    } else if config.identity.is_none_or(|(_, own)| own != token.receiver) {
        let help = "check the name and the URL; `tintype status` shows those of the nodes";
        (
            "the request was signed for another node".into(),
            help.into(),
        )
    } else if config.require_token && !config.admit_members {
        let help = "ask its operator for a token, or for `admit_members = true` under [http]";
        (
            "this node has `require_token`, and takes no key in place of a token".into(),
            help.into(),
        )
    } else if off_ms > KEY_TOKEN_AGE_MS_MAX {
        let side = if token.time > arrived {
            "ahead of"
        } else {
            "behind"
        };
        let why = format!(
            "the sender's clock is {} s {side} this node's",
            off_ms / 1000
        );
        (why, "set both clocks, for example with NTP".into())
    } else {
        return Ok(());
    };
    Err(ApiError::new(
        StatusCode::UNAUTHORIZED,
        "unauthorized",
        why,
        &help,
    ))
}

fn token_in(headers: &HeaderMap) -> Option<&str> {
    let only = |name: &str| {
        let mut values = headers.get_all(name).iter();
        values
            .next()
            .filter(|_| values.next().is_none())?
            .to_str()
            .ok()
    };
    let bearer = || {
        let (scheme, token) = only("authorization")?.split_once(' ')?;
        scheme.eq_ignore_ascii_case("bearer").then_some(token)
    };
    only(TOKEN_HEADER).or_else(bearer).map(str::trim)
}

/// The page and the description of the API are the same on every node.
fn is_open(path: &str) -> bool {
    matches!(path, "/" | "/openapi.json" | "/health")
        || path.starts_with("/explorer/")
        || path.starts_with("/client/")
}

/// Marks a request with a valid token or key, whether or not it needs one.
#[derive(Clone, Copy)]
pub(super) struct Authenticated;

pub(super) async fn check_token(
    State(api): State<Api>,
    mut request: Request,
    next: Next,
) -> Response {
    let caller = Caller::of(&request, &api);
    if caller.scope(&api).is_some() {
        request.extensions_mut().insert(Authenticated);
    }
    let path = request.uri().path();
    let needed = match *request.method() {
        Method::POST if path == paths::SNAPSHOTS => TokenScope::Admin,
        Method::GET | Method::HEAD => TokenScope::Read,
        _ => TokenScope::Send,
    };
    let is_probe = matches!(path, "/ready" | "/caught-up");
    if request.extensions().get::<LacksTls>().is_some() && !is_probe && path != "/health" {
        let message = "this node accepts requests from other hosts only over TLS";
        let help = "write https:// instead of http://, with the same port";
        return ApiError::new(StatusCode::FORBIDDEN, "tls_required", message, help).into_response();
    }
    if is_open(path) {
        return next.run(request).await;
    }
    match caller.check(&api, needed) {
        Ok(()) => {}
        Err(_) if is_probe => return only_verdict(next.run(request).await.status()),
        Err(error) => return error.into_response(),
    }
    let begun = Instant::now();
    let response = next.run(request).await;
    let kind = response.headers().get(header::CONTENT_TYPE);
    if kind.is_some_and(|kind| kind == "text/event-stream") {
        let revoked = async move {
            while caller.check(&api, needed).is_ok() {
                tokio::time::sleep(RECHECK_EVERY).await;
            }
        };
        return response.map(|body| Body::from_stream(body.into_data_stream().take_until(revoked)));
    }
    let has_waited = needed == TokenScope::Read && begun.elapsed() > RECHECK_EVERY;
    match has_waited.then(|| caller.check(&api, needed)) {
        Some(Err(error)) => error.into_response(),
        _ => response,
    }
}

/// The answer of a probe without the height and the reasons.
fn only_verdict(status: StatusCode) -> Response {
    if status.is_success() {
        Json(serde_json::json!({"ready": true, "status": "ok"})).into_response()
    } else {
        ApiError::not_ready("this node is not ready; with a token it says why").into_response()
    }
}
