//! Reports from worker pages that cannot run in their browser, and the list of recent ones.

use axum::extract::{FromRequestParts, State};
use axum::http::request::Parts;
use axum::http::{HeaderMap, StatusCode};
use http_api::Refusal;
use serde_json::Value;
use shared::caption::RefusalDetail;
use shared::group::{GroupName, split_proof};
use shared::ids::WorkerId;
use shared::time::UnixMillis;
use store::{NewRefusal, StoreError, random};

use super::body::JsonBody;
use super::entry;
use super::extract::worker_token;
use crate::app::App;
use crate::auth::invites::{Destination, is_invite, links};
use crate::http::problem::ApiError;
use crate::net::proxy::Caller;
use crate::net::user_agent::claimed_browser;
use crate::settings::DAY_MS;

/// The time for which a refusal is listed.
const RECENT_MS: u64 = 7 * DAY_MS;

/// `POST /api/refusals`
pub(super) async fn report(
    State(app): State<App>,
    reporter: Reporter,
    headers: HeaderMap,
    JsonBody(body): JsonBody,
) -> Result<StatusCode, ApiError> {
    let reason = body["reason"].as_str().unwrap_or_default().parse();
    let reason = reason.map_err(|error| ApiError::BadRequest(format!("reason {error}.")))?;
    let detail = body.get("detail").filter(|it| !it.is_null());
    let detail = detail.map_or(Some(""), Value::as_str);
    let detail = detail.ok_or_else(|| ApiError::BadRequest("detail must be a string.".into()))?;
    let refusal = NewRefusal {
        invite: reporter.invite,
        group: reporter.group,
        worker: reporter.worker,
        browser: claimed_browser(&headers),
        reason,
        detail: RefusalDetail::truncated(detail.to_owned()),
        at: app.clock.wall(),
    };
    app.store.add_refusal(refusal).await?;
    Ok(StatusCode::NO_CONTENT)
}

pub(super) async fn recent(app: &App) -> Result<Vec<Refusal>, StoreError> {
    let since = app.clock.wall().0.saturating_sub(RECENT_MS);
    app.store.refusals(UnixMillis(since)).await
}

/// A member, or the holder of an invite that still admits devices: as its token, its short code or its phrase.
#[derive(Debug)]
pub(super) struct Reporter {
    invite: String,
    group: Option<GroupName>,
    worker: Option<WorkerId>,
}

impl FromRequestParts<App> for Reporter {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, app: &App) -> Result<Self, ApiError> {
        let credential = worker_token(&parts.headers).ok_or(ApiError::UnauthorizedWorker)?;
        // Short codes can be guessed, so failures here share the limit of the links.
        let attempt = app
            .limits
            .attempt_link(Caller::noted(&parts.extensions).address)?;
        let reporter = Self::identify(app, credential).await;
        if !matches!(reporter, Ok(None)) {
            attempt.forgive();
        }
        reporter?.ok_or(ApiError::UnauthorizedWorker)
    }
}

impl Reporter {
    async fn identify(app: &App, credential: &str) -> Result<Option<Self>, StoreError> {
        let (token, secret) = split_proof(credential);
        if is_invite(token) {
            return Ok(Self::invited(app, token).await);
        }
        if let Some(claims) = app.tokens.check(token, secret, app.clock.running()) {
            return Ok(app.admin_actions.allow(&claims).then_some(Self {
                invite: claims.invite,
                group: claims.group,
                worker: Some(claims.worker),
            }));
        }
        let Some(link) = links::typed(token) else {
            return Ok(None);
        };
        Ok(match app.invites.follow(link, app.clock.wall()).await? {
            Destination::Invite(token) => Self::invited(app, &token.0).await,
            Destination::Expired | Destination::Unknown => None,
        })
    }

    async fn invited(app: &App, token: &str) -> Option<Self> {
        // An id that nobody has shows whether the invite has a use left. The check stores nothing.
        let newcomer = format!("{:x}", u64::from_le_bytes(random::bytes()))
            .parse()
            .ok()?;
        let claims = entry::check_invite(app, token, Some(newcomer)).await.ok()?;
        Some(Self {
            invite: claims.jti,
            group: claims.group,
            worker: None,
        })
    }
}
