//! API errors: the status, problem type and text of each, in one place.
//!
//! Clients print `error`; the fields of a problem document (RFC 9457) accompany it. Texts that the contract fixes
//! appear verbatim here or in the wrapped error.

use std::borrow::Cow;
use std::time::Duration;

use axum::Json;
use axum::extract::Request;
use axum::http::{HeaderValue, StatusCode, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use http_api::validation::{JobRequestError, ProgramRequestError};
use http_api::{MissingFiles, Problem, ProblemKind};
use serde::Serialize;
use setup::mnemonic::MnemonicError;
use shared::ids::{Digest32, WorkerId};
use store::StoreError;
use store::blobs::{BlobError, Exhausted};
use store::data_dir::is_disk_full;

use crate::auth::invites::InviteError;
use crate::dispatch::Overloaded;
use crate::limits::Exceeded;

/// Every error of the API.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum ApiError {
    MalformedJson(String),
    /// The request is invalid; the text says why.
    BadRequest(String),
    /// The same, with a type on which clients act.
    Refused(ProblemKind, String),
    Job(JobRequestError),
    Program(ProgramRequestError),
    /// The current state does not allow the request; the text says what to do.
    Conflict(&'static str),
    /// The resource no longer exists; the text says what to use instead.
    Gone(Cow<'static, str>),
    /// A job cannot be paused, resumed or cancelled; the text is a code from the contract.
    Control(&'static str),
    /// The request is not a worker's WebSocket handshake.
    NotAWorkerSocket,
    /// A missing or wrong API key.
    UnauthorizedClient,
    /// A wrong API key that looks like a mistyped mnemonic.
    MistypedKey(MnemonicError),
    /// A missing or invalid invite.
    UnauthorizedInvite(InviteError),
    /// A missing or wrong metrics token.
    UnauthorizedMonitor,
    /// A missing or invalid session token.
    UnauthorizedWorker,
    /// The key lacks permission; the text says what is required.
    Forbidden(&'static str),
    /// The request's `Origin` is not allowed.
    ForeignOrigin,
    /// No such route.
    NotFound,
    UnknownJob,
    UnknownSession,
    /// No running job has this content.
    UnknownContent,
    /// The caller has no such file.
    UnknownFile,
    /// The caller has no such dataset.
    UnknownDataset,
    /// A file or dataset is still in use; the text gives details.
    Needed(String),
    /// The request references files that are not stored.
    MissingFiles(Vec<Digest32>),
    /// Likewise, with a text that names them.
    MissingNamedFiles(Vec<Digest32>, String),
    /// The storage quota is reached.
    Exhausted(Exhausted),
    /// An upload would not fit into the storage quota even if nothing else were stored.
    LargerThanQuota(Exhausted),
    /// A request with the same `Idempotency-Key` is in progress.
    InProgress,
    /// The `Idempotency-Key` was used for a different request.
    IdempotencyKeyReused,
    /// No such named key.
    UnknownKey,
    UnknownInvite,
    /// A known worker that is neither connected nor in its grace period.
    WorkerAway(WorkerId),
    UnknownWorker,
    /// One of several workers in a request is unknown.
    UnknownWorkerInList(WorkerId),
    MethodNotAllowed,
    BodyTooLarge {
        /// The limit in bytes.
        max: usize,
    },
    /// A part of the body exceeds its limit; the text says which.
    TooLarge(String),
    /// An unsupported `Content-Encoding`.
    UnknownEncoding,
    BodyTooSlow,
    TooManyRequests {
        /// Delay before a retry.
        retry_after: Duration,
    },
    /// The caller has too many sockets that have not said hello.
    TooManySockets,
    /// A queue or quota is full.
    Overloaded(Overloaded),
    /// The database or the disk cannot be written or read.
    Store(StoreError),
    /// The request line or headers are malformed.
    UnreadableHead,
    HeadTooLarge,
    PathTooLong,
    /// A bug in the server.
    Internal,
}

/// The JSON body of an error response.
#[derive(Debug, Serialize)]
struct ErrorResponse {
    #[serde(flatten)]
    problem: Problem,
    #[serde(flatten)]
    missing: Option<MissingFiles>,
    /// Advice for the user, if there is any.
    #[serde(skip_serializing_if = "Option::is_none")]
    hint: Option<String>,
}

impl ApiError {
    /// The refusal to pause or resume a single run.
    pub(crate) const NOT_SHARDED: Self = Self::Control("not_sharded");

    /// Converts the error to a problem document.
    pub(crate) fn problem(self) -> Problem {
        let (status, kind, title, text) = match self {
            Self::MalformedJson(cause) => (
                StatusCode::BAD_REQUEST,
                "urn:cluster:problem:malformed-json",
                "Malformed JSON",
                format!("Body must be valid JSON: {cause}."),
            ),
            Self::BadRequest(text) => (
                StatusCode::BAD_REQUEST,
                "urn:cluster:problem:bad-request",
                "Bad request",
                text,
            ),
            Self::Refused(kind, text) => (StatusCode::BAD_REQUEST, kind.uri(), "Bad request", text),
            Self::Job(error) => (
                StatusCode::BAD_REQUEST,
                "urn:cluster:problem:invalid-job",
                "Invalid job",
                error.to_string(),
            ),
            Self::Program(error) => (
                StatusCode::BAD_REQUEST,
                "urn:cluster:problem:invalid-job",
                "Invalid job",
                error.to_string(),
            ),
            Self::Conflict(why) => (
                StatusCode::CONFLICT,
                "urn:cluster:problem:conflict",
                "Conflict",
                why.into(),
            ),
            Self::Gone(why) => (
                StatusCode::GONE,
                "urn:cluster:problem:gone",
                "Gone",
                why.into(),
            ),
            Self::Control(why) => (
                StatusCode::BAD_REQUEST,
                "urn:cluster:problem:job-control",
                "Cannot change the state of this job",
                why.into(),
            ),
            Self::NotAWorkerSocket => (
                StatusCode::BAD_REQUEST,
                "urn:cluster:problem:not-a-worker-socket",
                "Not a worker socket",
                format!(
                    "This endpoint requires a WebSocket with the subprotocol {}.",
                    shared::wire::SUBPROTOCOL
                ),
            ),
            Self::UnauthorizedClient | Self::MistypedKey(_) => (
                StatusCode::UNAUTHORIZED,
                "urn:cluster:problem:unauthorized-client",
                "Unauthorized client",
                "Unauthorized client token.".into(),
            ),
            Self::UnauthorizedMonitor => (
                StatusCode::UNAUTHORIZED,
                "urn:cluster:problem:unauthorized-monitor",
                "Unauthorized monitor",
                "Unauthorized metrics token; the operator sets it as METRICS_TOKEN.".into(),
            ),
            Self::UnauthorizedInvite(error) => (
                StatusCode::UNAUTHORIZED,
                "urn:cluster:problem:unauthorized-invite",
                "Unauthorized invite",
                format!("Unauthorized worker invite: {}", error.reason()),
            ),
            Self::UnauthorizedWorker => (
                StatusCode::UNAUTHORIZED,
                "urn:cluster:problem:unauthorized-worker",
                "Unauthorized worker",
                "Unauthorized worker session.".into(),
            ),
            Self::Forbidden(why) => (
                StatusCode::FORBIDDEN,
                "urn:cluster:problem:forbidden",
                "Not allowed by this key",
                why.into(),
            ),
            Self::ForeignOrigin => (
                StatusCode::FORBIDDEN,
                "urn:cluster:problem:foreign-origin",
                "Origin not allowed",
                "This origin is not allowed; the operator can add it to ALLOWED_ORIGINS.".into(),
            ),
            Self::NotFound => (
                StatusCode::NOT_FOUND,
                "urn:cluster:problem:not-found",
                "Not found",
                "Not found.".into(),
            ),
            Self::UnknownJob => (
                StatusCode::NOT_FOUND,
                "urn:cluster:problem:unknown-job",
                "Unknown job",
                "Job not found.".into(),
            ),
            Self::UnknownSession => (
                StatusCode::NOT_FOUND,
                "urn:cluster:problem:not-found",
                "Not found",
                "Session not found.".into(),
            ),
            Self::UnknownContent => (
                StatusCode::NOT_FOUND,
                "urn:cluster:problem:unknown-content",
                "Unknown content",
                "No running job has this content.".into(),
            ),
            Self::UnknownFile => (
                StatusCode::NOT_FOUND,
                "urn:cluster:problem:unknown-file",
                "Unknown file",
                "File not found.".into(),
            ),
            Self::UnknownDataset => (
                StatusCode::NOT_FOUND,
                "urn:cluster:problem:unknown-dataset",
                "Unknown dataset",
                "Dataset not found.".into(),
            ),
            Self::Needed(text) => (
                StatusCode::CONFLICT,
                "urn:cluster:problem:needed",
                "Still in use",
                text,
            ),
            Self::MissingFiles(missing) => {
                let text = format!(
                    "{} of the referenced files are not stored; upload them, then retry.",
                    missing.len()
                );
                return Self::MissingNamedFiles(missing, text).problem();
            }
            Self::MissingNamedFiles(_, text) => (
                StatusCode::CONFLICT,
                "urn:cluster:problem:missing-files",
                "Missing files",
                text,
            ),
            Self::Exhausted(why) | Self::LargerThanQuota(why) => (
                StatusCode::INSUFFICIENT_STORAGE,
                "urn:cluster:problem:insufficient-storage",
                "Insufficient storage",
                match matches!(self, Self::Exhausted(_)) {
                    true => why.to_string(),
                    false => format!("This upload would not fit even if nothing else were stored. {why}"),
                },
            ),
            Self::InProgress => (
                StatusCode::CONFLICT,
                "urn:cluster:problem:under-way",
                "Request in progress",
                "A request with this Idempotency-Key is still in progress; retry in a moment.".into(),
            ),
            Self::IdempotencyKeyReused => (
                StatusCode::UNPROCESSABLE_ENTITY,
                "urn:cluster:problem:other-request",
                "Idempotency key reused",
                "This Idempotency-Key was used for a different request; use a new key for each request."
                    .into(),
            ),
            Self::UnknownKey => (
                StatusCode::NOT_FOUND,
                "urn:cluster:problem:unknown-key",
                "Unknown key",
                "No key has this name.".into(),
            ),
            Self::UnknownInvite => (
                StatusCode::NOT_FOUND,
                "urn:cluster:problem:unknown-invite",
                "Unknown invite",
                "Invite not found.".into(),
            ),
            Self::WorkerAway(worker) => (
                StatusCode::NOT_FOUND,
                "urn:cluster:problem:worker-away",
                "Worker not connected",
                format!(
                    "Worker {worker} is not connected, so it has no session to end. Ban it to keep it from joining."
                ),
            ),
            Self::UnknownWorker => (
                StatusCode::NOT_FOUND,
                "urn:cluster:problem:unknown-worker",
                "Unknown worker",
                "Worker not found.".into(),
            ),
            Self::UnknownWorkerInList(worker) => (
                StatusCode::NOT_FOUND,
                "urn:cluster:problem:unknown-worker",
                "Unknown worker",
                format!("Worker {worker} not found, so nothing was changed."),
            ),
            Self::MethodNotAllowed => (
                StatusCode::METHOD_NOT_ALLOWED,
                "urn:cluster:problem:method-not-allowed",
                "Method not allowed",
                "Method not allowed.".into(),
            ),
            Self::BodyTooLarge { max } => (
                StatusCode::PAYLOAD_TOO_LARGE,
                "urn:cluster:problem:body-too-large",
                "Body too large",
                format!("Body exceeds max size ({max} bytes)."),
            ),
            Self::TooLarge(text) => (
                StatusCode::PAYLOAD_TOO_LARGE,
                "urn:cluster:problem:too-large",
                "Too large",
                text,
            ),
            Self::UnknownEncoding => (
                StatusCode::UNSUPPORTED_MEDIA_TYPE,
                "urn:cluster:problem:unknown-encoding",
                "Unknown encoding",
                "Content-Encoding must be gzip or identity.".into(),
            ),
            Self::BodyTooSlow => (
                StatusCode::REQUEST_TIMEOUT,
                "urn:cluster:problem:body-too-slow",
                "Body too slow",
                "The request body arrived too slowly.".into(),
            ),
            Self::TooManyRequests { .. } => (
                StatusCode::TOO_MANY_REQUESTS,
                "urn:cluster:problem:too-many-requests",
                "Too many requests",
                "Too many requests. Slow down.".into(),
            ),
            Self::TooManySockets => (
                StatusCode::TOO_MANY_REQUESTS,
                "urn:cluster:problem:too-many-sockets",
                "Too many sockets",
                "Too many active connections from this IP.".into(),
            ),
            Self::Overloaded(why) => (
                StatusCode::SERVICE_UNAVAILABLE,
                "urn:cluster:problem:overloaded",
                "Overloaded",
                format!("Try again later: {why}."),
            ),
            Self::Store(error) => (
                StatusCode::SERVICE_UNAVAILABLE,
                "urn:cluster:problem:store-unavailable",
                "Store unavailable",
                format!("The server cannot use its database: {error}."),
            ),
            Self::UnreadableHead => (
                StatusCode::BAD_REQUEST,
                "urn:cluster:problem:unreadable-head",
                "Malformed request",
                "This is not a valid HTTP/1.1 request.".into(),
            ),
            Self::HeadTooLarge => (
                StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE,
                "urn:cluster:problem:head-too-large",
                "Request headers too large",
                "The request has too many headers, or they are too large.".into(),
            ),
            Self::PathTooLong => (
                StatusCode::URI_TOO_LONG,
                "urn:cluster:problem:path-too-long",
                "Path too long",
                "The path of the request is too long.".into(),
            ),
            Self::Internal => (
                StatusCode::INTERNAL_SERVER_ERROR,
                "urn:cluster:problem:internal",
                "Internal error",
                "Internal server error; see the server log.".into(),
            ),
        };
        Problem {
            detail: text.clone(),
            error: text,
            kind: kind.into(),
            title: title.into(),
            status: status.as_u16(),
        }
    }
}

/// A delay after which most transient errors have passed.
const SHORT_PAUSE: Duration = Duration::from_secs(1);

impl ApiError {
    /// Returns the `Retry-After` delay, if a retry may help.
    fn pause(&self) -> Option<Duration> {
        if let Self::TooManyRequests { retry_after } = self {
            return Some(*retry_after);
        }
        if let Self::Exhausted(why) = self {
            return why.may_pass().then_some(SHORT_PAUSE);
        }
        let is_passing = matches!(
            self,
            Self::InProgress | Self::TooManySockets | Self::Overloaded(_) | Self::Store(_)
        );
        is_passing.then_some(SHORT_PAUSE)
    }
}

impl IntoResponse for ApiError {
    fn into_response(self) -> Response {
        let hint = self.hint();
        self.respond(hint)
    }
}

impl ApiError {
    #[expect(clippy::wildcard_enum_match_arm, reason = "few errors have a hint")]
    fn hint(&self) -> Option<String> {
        let hint = match self {
            Self::MistypedKey(slip) => return Some(format!("Invalid key: {slip}")),
            Self::Job(error) => error.hint()?,
            Self::Program(error) => error.hint()?,
            Self::BodyTooLarge { .. } => {
                "The server's UPLOAD_MAX_BYTES limits a file, and its REQUEST_BODY_LIMIT a job's code and args."
            }
            _ if *self == Self::NOT_SHARDED => {
                "A single run cannot be paused. Let it finish, or cancel it and submit it again later."
            }
            _ => return None,
        };
        Some(hint.to_owned())
    }

    /// Builds the response, with advice for the user. Middleware finds the error among its extensions.
    pub(crate) fn respond(self, hint: Option<String>) -> Response {
        let pause = self.pause();
        let missing =
            if let Self::MissingFiles(missing) | Self::MissingNamedFiles(missing, _) = &self {
                let missing = missing.iter().map(Digest32::to_string).collect();
                Some(MissingFiles { missing })
            } else {
                None
            };
        let problem = self.clone().problem();
        let status =
            StatusCode::from_u16(problem.status).expect("the number came from a StatusCode");
        let mut response = (
            status,
            Json(ErrorResponse {
                problem,
                missing,
                hint,
            }),
        )
            .into_response();
        response.extensions_mut().insert(self);
        let headers = response.headers_mut();
        if let Some(pause) = pause {
            headers.insert(header::RETRY_AFTER, whole_seconds(pause).into());
        }
        if status == StatusCode::UNAUTHORIZED {
            // Unlike `Basic`, this scheme makes browsers show no login dialog.
            headers.insert(header::WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"));
        }
        response
    }
}

/// Converts to seconds, rounding up so that clients do not retry too early.
pub(crate) fn whole_seconds(duration: Duration) -> u64 {
    duration.as_secs() + u64::from(duration.subsec_nanos() > 0)
}

/// Uses the problem document media type for clients that accept it.
pub(crate) async fn choose_media_type(request: Request, next: Next) -> Response {
    let wants_problem = request
        .headers()
        .get(header::ACCEPT)
        .and_then(|accept| accept.to_str().ok())
        .is_some_and(|accept| accept.contains("application/problem+json"));
    let mut response = next.run(request).await;
    if wants_problem && response.extensions().get::<ApiError>().is_some() {
        let media_type = HeaderValue::from_static("application/problem+json");
        response
            .headers_mut()
            .insert(header::CONTENT_TYPE, media_type);
    }
    response
}

impl From<JobRequestError> for ApiError {
    fn from(error: JobRequestError) -> Self {
        Self::Job(error)
    }
}

impl From<ProgramRequestError> for ApiError {
    fn from(error: ProgramRequestError) -> Self {
        Self::Program(error)
    }
}

impl From<StoreError> for ApiError {
    fn from(error: StoreError) -> Self {
        Self::Store(error)
    }
}

impl From<BlobError> for ApiError {
    fn from(error: BlobError) -> Self {
        match error {
            BlobError::TooLarge { max } => Self::BodyTooLarge {
                max: usize::try_from(max).unwrap_or(usize::MAX),
            },
            BlobError::Exhausted(why) => Self::Exhausted(why),
            BlobError::LargerThanQuota(why) => Self::LargerThanQuota(why),
            BlobError::Missing(missing) => Self::MissingFiles(missing),
            BlobError::TooManyFiles { max } => Self::BadRequest(format!(
                "The items reference more than {max} files; split them into several datasets."
            )),
            BlobError::Item { number, cause } => Self::BadRequest(format!(
                "Item {number} has \"$file\" but cannot be scanned for files: {cause}. Write very large numbers as strings, and nest less deeply."
            )),
            BlobError::Dataset(error) if error.cause.is_too_large() => {
                Self::TooLarge(error.to_string())
            }
            BlobError::Dataset(error) => Self::BadRequest(error.to_string()),
            BlobError::Store(error) => Self::Store(error),
            BlobError::Io(error) if is_disk_full(&error) => Self::Exhausted(Exhausted::DiskFull),
            BlobError::Io(error) => {
                tracing::error!(%error, "cannot read or write files and datasets");
                Self::Store(StoreError::Disk)
            }
        }
    }
}

impl From<Exceeded> for ApiError {
    fn from(Exceeded { retry_after }: Exceeded) -> Self {
        Self::TooManyRequests { retry_after }
    }
}

impl From<Overloaded> for ApiError {
    fn from(why: Overloaded) -> Self {
        Self::Overloaded(why)
    }
}
