//! `Idempotency-Key` handling: a repeated request gets the stored response and creates nothing.
//!
//! Only successful responses are replayed. A rejected request created nothing, and may succeed next time.

use std::sync::PoisonError;

use axum::extract::{FromRequest, FromRequestParts, Request};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use serde::Serialize;
use serde_json::Value;
use shared::ids::Digest32;
use store::{IdempotencyKey, IdempotencyRecord, StoredResponse};

use super::body;
use crate::api::extract::Submitter;
use crate::app::App;
use crate::http::problem::ApiError;

const HEADER: &str = "idempotency-key";
const MAX_KEY_BYTES: usize = 255;
/// Header that marks a replayed response.
const REPLAYED: (&str, &str) = ("idempotent-replayed", "true");

/// Held while a request is in progress.
struct InFlight {
    app: App,
    name: IdempotencyKey,
}

impl InFlight {
    fn take(app: &App, name: IdempotencyKey) -> Result<Self, ApiError> {
        let mut taken = app.requests_in_progress.lock();
        let taken = taken.as_mut().map_err(|_| ApiError::Internal)?;
        match taken.insert(name.clone()) {
            true => Ok(Self {
                app: app.clone(),
                name,
            }),
            false => Err(ApiError::InProgress),
        }
    }
}

impl Drop for InFlight {
    fn drop(&mut self) {
        let taken = &self.app.requests_in_progress;
        let mut taken = taken.lock().unwrap_or_else(PoisonError::into_inner);
        taken.remove(&self.name);
    }
}

/// A request that will create something, with its idempotency key if it has one.
pub(super) struct Attempt(Option<Named>);

struct Named {
    in_flight: InFlight,
    query: String,
    earlier: Option<StoredResponse>,
}

impl Attempt {
    /// Looks up the request's key, without reading or waiting for its body.
    pub(super) fn begin(
        app: &App,
        client: &Submitter,
        request: &Request,
    ) -> impl Future<Output = Result<Self, ApiError>> + Send + use<> {
        let name = name_of(client, request);
        let query = request.uri().query().unwrap_or_default().to_owned();
        let app = app.clone();
        async move {
            let Some(name) = name? else {
                return Ok(Self(None));
            };
            let in_flight = InFlight::take(&app, name.clone())?;
            let earlier = app.store.stored_response(name).await?;
            Ok(Self(Some(Named {
                in_flight,
                query,
                earlier,
            })))
        }
    }

    /// Returns whether the request has an idempotency key, so that the body's hash will be needed.
    pub(super) const fn is_named(&self) -> bool {
        self.0.is_some()
    }

    /// Returns the stored response, if any, and fails if it was for a different request. `body` is the hash of the
    /// decoded body.
    pub(super) fn stored_response(
        &self,
        body: Digest32,
    ) -> Result<Option<&StoredResponse>, ApiError> {
        let Some(named) = &self.0 else {
            return Ok(None);
        };
        let Some(earlier) = &named.earlier else {
            return Ok(None);
        };
        if earlier.request != named.request(body) {
            return Err(ApiError::IdempotencyKeyReused);
        }
        Ok(Some(earlier))
    }

    /// Like [`Self::stored_response`], but builds the HTTP response to replay.
    pub(super) fn earlier(&self, body: Digest32) -> Result<Option<Response>, ApiError> {
        let Some(earlier) = self.stored_response(body)? else {
            return Ok(None);
        };
        let status = StatusCode::from_u16(earlier.status).map_err(|_| ApiError::Internal)?;
        let content_type = (header::CONTENT_TYPE, "application/json");
        let response = (status, [content_type], [REPLAYED], earlier.body.clone());
        Ok(Some(response.into_response()))
    }

    /// Builds the idempotency record, to be stored in the same transaction as the created resource.
    pub(super) fn record(
        &self,
        request: Digest32,
        status: StatusCode,
        body: &impl Serialize,
    ) -> Option<IdempotencyRecord> {
        let named = self.0.as_ref()?;
        Some(IdempotencyRecord {
            name: named.in_flight.name.clone(),
            response: StoredResponse {
                request: named.request(request),
                status: status.as_u16(),
                body: serde_json::to_string(body).expect("API types serialise to JSON"),
            },
        })
    }
}

/// Parses the `Idempotency-Key` header, if any, and scopes it to the client and route.
fn name_of(client: &Submitter, request: &Request) -> Result<Option<IdempotencyKey>, ApiError> {
    let Some(key) = request.headers().get(HEADER) else {
        return Ok(None);
    };
    let key = key.to_str().ok().map(str::trim);
    // The IETF draft sends the key as a quoted string; most clients send it bare.
    let key = key.map(|key| {
        key.strip_prefix('"')
            .and_then(|it| it.strip_suffix('"'))
            .unwrap_or(key)
    });
    let key = key.filter(|key| (1..=MAX_KEY_BYTES).contains(&key.len()));
    let key = key.ok_or_else(|| {
        ApiError::BadRequest(format!(
            "Idempotency-Key must be 1 to {MAX_KEY_BYTES} printable ASCII characters."
        ))
    })?;
    Ok(Some(IdempotencyKey {
        owner: client.owner(),
        route: format!("{} {}", request.method(), request.uri().path()),
        key: key.to_owned(),
    }))
}

impl Named {
    /// Hashes the query together with the body's hash, to detect a key that is reused for another request.
    fn request(&self, body: Digest32) -> Digest32 {
        Digest32::of(format!("{}\n{body}", self.query).as_bytes())
    }
}

/// A new JSON submission. For a repeated one, the extractor replays the response.
pub(crate) struct Submission {
    pub(super) body: Value,
    /// The body before it was parsed.
    pub(super) bytes: Vec<u8>,
    pub(super) origin: Origin,
}

/// The submitter of a request, and its idempotency key.
pub(crate) struct Origin {
    pub(super) client: Submitter,
    /// Whether the client will acknowledge the job's results.
    pub(super) acknowledges: bool,
    request: Digest32,
    attempt: Attempt,
}

impl Origin {
    /// `request` is the hash of the body.
    pub(super) const fn new(client: Submitter, request: Digest32, attempt: Attempt) -> Self {
        Self {
            client,
            acknowledges: false,
            request,
            attempt,
        }
    }

    /// Builds the idempotency record, if the request has a key.
    pub(super) fn record(
        &self,
        status: StatusCode,
        body: &impl Serialize,
    ) -> Option<IdempotencyRecord> {
        self.attempt.record(self.request, status, body)
    }
}

/// A submission that creates nothing: it was rejected, or repeats an earlier one.
pub(crate) enum Settled {
    Rejected(ApiError),
    Replayed(Response),
}

impl From<ApiError> for Settled {
    fn from(error: ApiError) -> Self {
        Self::Rejected(error)
    }
}

impl IntoResponse for Settled {
    fn into_response(self) -> Response {
        match self {
            Self::Rejected(error) => error.into_response(),
            Self::Replayed(response) => response,
        }
    }
}

impl FromRequest<App> for Submission {
    type Rejection = Settled;

    async fn from_request(request: Request, app: &App) -> Result<Self, Settled> {
        let (mut parts, body) = request.into_parts();
        let client = Submitter::from_request_parts(&mut parts, app).await?;
        let request = Request::from_parts(parts, body);
        let attempt = Attempt::begin(app, &client, &request).await?;
        let kind = body::Kind::of(request.headers());
        let bytes = body::read(request, app.max_body_bytes).await?;
        let hash = match attempt.is_named() {
            true => Digest32::of(&bytes),
            false => Digest32::from_bytes([0; 32]),
        };
        if let Some(response) = attempt.earlier(hash)? {
            return Err(Settled::Replayed(response));
        }
        Ok(Self {
            body: body::parse(kind, &bytes)?,
            bytes,
            origin: Origin {
                acknowledges: false,
                client,
                request: hash,
                attempt,
            },
        })
    }
}
