//! API errors: an HTTP status and an error document.

use super::{
    codes::{self, ErrorCode},
    types::{ErrorBody, ErrorDocument, StateProof, TransactionAnswer, TransactionStatusKind},
};
use crate::handle::{ReadError, Refusal};
use axum::{
    http::{HeaderValue, StatusCode, header},
    response::{IntoResponse, Response},
};
use ledger::{
    program::vm::OutOfMemory,
    state::{ViewError, tree::NotStored},
    units::Height,
};

/// A failed request: the status and the document it is answered with.
#[derive(Clone, Debug)]
pub(super) struct ApiError {
    status: StatusCode,
    document: Box<ErrorDocument>,
}

pub(super) type ApiResult<T> = Result<Json<T>, ApiError>;

/// Unlike axum's, it writes to a `Vec`, as the events and the node's files do. So the code that
/// writes a document is compiled once.
pub(super) struct Json<T>(pub T);

impl<T: serde::Serialize> IntoResponse for Json<T> {
    fn into_response(self) -> Response {
        json_response(serde_json::to_vec(&self.0))
    }
}

fn json_response(text: serde_json::Result<Vec<u8>>) -> Response {
    match text {
        Ok(text) => ([(header::CONTENT_TYPE, "application/json")], text).into_response(),
        Err(_) => StatusCode::INTERNAL_SERVER_ERROR.into_response(),
    }
}

impl ApiError {
    pub(super) fn new(
        status: StatusCode,
        code: &str,
        message: impl Into<String>,
        help: impl Into<String>,
    ) -> Self {
        let error = ErrorBody {
            code: code.to_owned(),
            message: message.into(),
            help: help.into(),
            ..ErrorBody::default()
        };
        Self {
            status,
            document: Box::new(ErrorDocument {
                error,
                absence: None,
            }),
        }
    }

    pub(super) fn bad_request(message: impl Into<String>, help: impl Into<String>) -> Self {
        Self::new(StatusCode::BAD_REQUEST, "bad_request", message, help)
    }

    pub(super) fn not_found(message: impl Into<String>, help: impl Into<String>) -> Self {
        Self::new(StatusCode::NOT_FOUND, "not_found", message, help)
    }

    /// The body, or the list in it, is too large.
    pub(super) fn too_large(message: impl Into<String>) -> Self {
        let help = "split it into several requests";
        Self::new(StatusCode::PAYLOAD_TOO_LARGE, "too_large", message, help)
    }

    /// The caller is not allowed to do this.
    pub(super) fn forbidden(message: impl Into<String>, help: impl Into<String>) -> Self {
        Self::new(StatusCode::FORBIDDEN, "forbidden", message, help)
    }

    /// A limit on concurrent work is reached.
    pub(super) fn busy(message: impl Into<String>) -> Self {
        let help = "try again in a moment";
        Self::new(StatusCode::SERVICE_UNAVAILABLE, "busy", message, help)
    }

    /// The node cannot answer this at the moment.
    pub(super) fn not_ready(message: impl Into<String>) -> Self {
        let help = "wait until /ready returns 200, or use another node";
        Self::new(StatusCode::SERVICE_UNAVAILABLE, "not_ready", message, help)
    }

    pub(super) fn internal(message: impl Into<String>) -> Self {
        let help = "check the node's log and its disk";
        let status = StatusCode::INTERNAL_SERVER_ERROR;
        Self::new(status, "internal", message, help)
    }

    pub(super) fn is_not_found(&self) -> bool {
        self.document.error.code == "not_found"
    }

    pub(super) fn with_help(mut self, help: String) -> Self {
        self.document.error.help = help;
        self
    }

    pub(super) fn with_first_height_searched(mut self, height: Height) -> Self {
        self.document.error.first_height_searched = Some(height);
        self
    }

    /// The refusal of a single transaction is an error of the request.
    pub(super) fn of_refused(status: StatusCode, answer: TransactionAnswer) -> Self {
        let (code, help) = (answer.code.unwrap_or_default(), answer.help);
        let mut refusal = Self::new(status, &code, answer.message, help.unwrap_or_default());
        let error = &mut refusal.document.error;
        (error.repeated, error.first) = (answer.repeated, answer.first);
        // The transaction may be committed in spite of this error.
        if answer.status == TransactionStatusKind::Unknown {
            (error.id, error.last_valid) = (answer.id, answer.facts.last_valid);
            error.status = Some(answer.status);
        }
        refusal
    }

    /// Adds a proof that the requested entry does not exist.
    pub(super) fn with_absence(mut self, state_proof: StateProof) -> Self {
        self.document.absence = Some(Box::new(state_proof));
        self
    }
}

impl From<ReadError> for ApiError {
    fn from(why: ReadError) -> Self {
        let message = why.to_string();
        let (status, code, help) = match why {
            ReadError::Unknown(_) => {
                let help = "check the name, or ask a node that has caught up";
                (StatusCode::NOT_FOUND, "not_found", help)
            }
            ReadError::Pruned { .. } => {
                let help = "ask for a later height, or use a node that keeps more; unless `sync.backfill` is false, a node fetches the blocks that its limits allow from its peers";
                (StatusCode::GONE, "pruned", help)
            }
            ReadError::StateGone { .. } => {
                let help = "ask for a later height, or that of a snapshot; this node keeps only these states, even where it has older blocks and roots";
                (StatusCode::GONE, "pruned", help)
            }
            ReadError::Future { .. } => {
                let help = "ask for a lower height, or wait until the chain reaches it";
                (StatusCode::NOT_FOUND, "future_height", help)
            }
            ReadError::Ambiguous(_) => {
                let help = "give more digits, or all 64";
                (StatusCode::BAD_REQUEST, "ambiguous", help)
            }
            ReadError::FollowsSpaces => {
                let help = "use a node that follows the whole chain";
                (StatusCode::MISDIRECTED_REQUEST, "not_followed", help)
            }
            ReadError::NotReady(_) => return Self::not_ready(message),
            ReadError::Busy(_) => return Self::busy(message),
            ReadError::Failed(_) => return Self::internal(message),
        };
        Self::new(status, code, message, help)
    }
}

impl From<OutOfMemory> for ApiError {
    fn from(why: OutOfMemory) -> Self {
        let help = "try again in a moment, or use another node";
        Self::busy(format!("on this node, {why}")).with_help(help.into())
    }
}

impl From<NotStored> for ApiError {
    fn from(NotStored(_): NotStored) -> Self {
        let message = "this node follows only some spaces, and has no proof for this answer";
        let help = "use a node that follows the whole chain; /v1/status shows the spaces of this one. For a space without records, list its records instead";
        Self::new(
            StatusCode::MISDIRECTED_REQUEST,
            "not_followed",
            message,
            help,
        )
    }
}

impl From<ViewError> for ApiError {
    fn from(error: ViewError) -> Self {
        match error {
            ViewError::NotStored(part) => part.into(),
            ViewError::Unreadable(entry) => (&Refusal::Inadmissible(entry.into())).into(),
        }
    }
}

impl From<&Refusal> for ApiError {
    fn from(refusal: &Refusal) -> Self {
        let ErrorCode { status, code, help } = codes::refusal(refusal);
        Self::new(status, code, refusal.to_string(), help)
    }
}

impl IntoResponse for ApiError {
    fn into_response(self) -> Response {
        let can_retry = matches!(
            self.status,
            StatusCode::SERVICE_UNAVAILABLE | StatusCode::TOO_MANY_REQUESTS
        );
        let mut response = (self.status, Json(self.document)).into_response();
        let headers = response.headers_mut();
        if can_retry {
            headers.insert(header::RETRY_AFTER, HeaderValue::from_static("1"));
        }
        if self.status == StatusCode::UNAUTHORIZED {
            headers.insert(header::WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"));
        }
        response
    }
}
