//! Routes that report, list, cancel and delete scripts.

use std::collections::HashMap;

use axum::Json;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, Query, Request, State};
use axum::http::StatusCode;
use shared::api::{
    MAX_SESSION_ENTRIES, SessionList, SessionReport, SessionReported, SessionRow, SessionStatus,
    SessionView, Stopped,
};
use shared::ids::ClientSessionId;
use shared::time::UnixMillis;
use store::{NewReport, StoredSession};

use super::extract::{ApiClient, Submitter};
use super::session_view::view;
use super::{body, jobs};
use crate::app::App;
use crate::http::problem::ApiError;

const MAX_REPORT_BYTES: usize = 256 << 10;
/// Sessions loaded at a time, and at most for one request.
const SCANNED: (usize, usize) = (50, 1_000);

type Id = Result<Path<String>, PathRejection>;

/// `POST /api/sessions`
pub(crate) async fn report(
    State(app): State<App>,
    client: Submitter,
    request: Request,
) -> Result<Json<SessionReported>, ApiError> {
    let body = body::read(request, MAX_REPORT_BYTES).await?;
    let report: SessionReport =
        serde_json::from_slice(&body).map_err(|it| ApiError::MalformedJson(it.to_string()))?;
    if report.functions.len().max(report.exceptions.len()) > MAX_SESSION_ENTRIES {
        return Err(ApiError::BadRequest(format!(
            "A report may have {MAX_SESSION_ENTRIES} functions and as many exceptions; sum up the others."
        )));
    }
    let id = ClientSessionId::of(&client.owner(), report.session.as_str());
    let stored = app.store.report_session(NewReport {
        session: id,
        client: report.client.as_str().into(),
        owner: client.owner(),
        is_private: report.private,
        data: serde_json::to_vec(&report).expect("a report serialises to JSON"),
    });
    Ok(Json(SessionReported {
        id,
        cancelled: stored.await?,
    }))
}

/// `GET /api/sessions`
pub(crate) async fn list(
    State(app): State<App>,
    client: ApiClient,
    Query(query): Query<HashMap<String, String>>,
) -> Result<Json<SessionList>, ApiError> {
    let (limit, has_status) = (
        jobs::page_size(&query)?,
        status_filter(query.get("status"))?,
    );
    let text = query
        .get("q")
        .map_or_else(String::new, |it| it.trim().to_lowercase());
    let mut after = query.get("after").map(|it| cursor(it)).transpose()?;
    let mut sessions = Vec::new();
    'pages: for _ in 0..SCANNED.1 / SCANNED.0 {
        let page = app
            .store
            .sessions(client.viewer(), after, SCANNED.0)
            .await?;
        for stored in &page {
            if sessions.len() == limit {
                break 'pages;
            }
            after = Some((stored.created_at, stored.id));
            let row = view(stored).row;
            if has_status(&row)
                && (row.name.to_lowercase().contains(&text)
                    || row.id.to_string().starts_with(&text))
            {
                sessions.push(row);
            }
        }
        if page.len() < SCANNED.0 {
            after = None;
            break;
        }
    }
    let next = after.map(|(at, id)| format!("{}-{id}", at.0));
    Ok(Json(SessionList { sessions, next }))
}

fn cursor(text: &str) -> Result<(UnixMillis, ClientSessionId), ApiError> {
    let parsed = text
        .split_once('-')
        .and_then(|(at, id)| Some((UnixMillis(at.parse().ok()?), id.parse().ok()?)));
    parsed.ok_or_else(|| {
        ApiError::BadRequest("after must be the 'next' value of a previous response.".into())
    })
}

/// Takes the filters of the job list, so that one query serves both.
fn status_filter(status: Option<&String>) -> Result<fn(&SessionRow) -> bool, ApiError> {
    Ok(match status.map_or("", String::as_str) {
        "" => |_| true,
        "running" | "unfinished" => {
            |it| matches!(it.status, SessionStatus::Running | SessionStatus::Idle)
        }
        "done" => |it| it.status == SessionStatus::Done,
        "failed" | "errors" => |it| it.calls.raised > 0 || it.status == SessionStatus::Lost,
        "cancelled" => |it| it.status == SessionStatus::Cancelled,
        "queued" | "paused" => |_| false,
        _ => {
            return Err(ApiError::BadRequest(
                "status must be one of: running, done, failed, cancelled.".into(),
            ));
        }
    })
}

/// `GET /api/sessions/<id>`
pub(crate) async fn show(
    State(app): State<App>,
    client: ApiClient,
    id: Id,
) -> Result<Json<SessionView>, ApiError> {
    Ok(Json(view(&visible(&app, &client, id_of(id)?).await?)))
}

/// `POST /api/sessions/<id>/cancel`
pub(crate) async fn cancel(
    State(app): State<App>,
    client: Submitter,
    id: Id,
) -> Result<Json<Stopped>, ApiError> {
    let session = own(&app, &client, id).await?;
    if view(&session).row.status != SessionStatus::Done {
        app.store.cancel_session(session.id).await?;
    }
    jobs::cancel_all(&app, Some(session.owner), Some(session.id)).await
}

/// `DELETE /api/sessions/<id>`
pub(crate) async fn remove(
    State(app): State<App>,
    client: Submitter,
    id: Id,
) -> Result<StatusCode, ApiError> {
    let session = own(&app, &client, id).await?;
    if view(&session).row.status == SessionStatus::Running {
        return Err(ApiError::Conflict(
            "The script has not ended; cancel it first.",
        ));
    }
    app.store.remove_session(session.id).await?;
    Ok(StatusCode::NO_CONTENT)
}

pub(super) fn id_of(id: Id) -> Result<ClientSessionId, ApiError> {
    id.ok()
        .and_then(|it| it.parse().ok())
        .ok_or(ApiError::UnknownSession)
}

pub(super) async fn visible(
    app: &App,
    client: &ApiClient,
    id: ClientSessionId,
) -> Result<StoredSession, ApiError> {
    app.store
        .session(client.viewer(), id)
        .await?
        .ok_or(ApiError::UnknownSession)
}

async fn own(app: &App, client: &Submitter, id: Id) -> Result<StoredSession, ApiError> {
    let session = visible(app, client, id_of(id)?).await?;
    match client.is_admin() || session.owner == client.owner() {
        true => Ok(session),
        false => Err(ApiError::Forbidden(
            "Another key runs this script; only that key, or one with the role 'admin', may change it.",
        )),
    }
}
