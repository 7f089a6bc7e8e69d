//! Routes that report, list, cancel and delete scripts.

use std::collections::HashMap;

use axum::Json;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, Query, Request, State};
use axum::http::StatusCode;
use http_api::{
    CallCounts, MAX_EXCEPTION_JOBS, MAX_SESSION_ENTRIES, ScriptReport, SessionList, SessionReport,
    SessionReported, SessionStatus, SessionView, Stopped,
};
use shared::ids::ClientSessionId;
use shared::time::UnixMillis;
use store::{ListScope, NewReport, ReportDetail, StoredSession};

use super::extract::{ApiClient, Submitter};
use super::paging::{batch_sizes, page_size};
use super::session_view::{add_conditions, row, view};
use super::{body, jobs, run_to_completion};
use crate::app::App;
use crate::http::problem::ApiError;

const MAX_REPORT_BYTES: usize = 256 << 10;
/// The most sessions that one database query reads.
const MAX_BATCH: usize = 64;
/// The most sessions that one list request scans.
const MAX_SCANNED: usize = 1_000;

type Id = Result<Path<String>, PathRejection>;

/// `POST /api/sessions`
pub(crate) async fn report(
    State(app): State<App>,
    client: Submitter,
    request: Request,
) -> Result<Json<SessionReported>, ApiError> {
    let body = body::read(request, MAX_REPORT_BYTES).await?;
    let mut report: SessionReport =
        serde_json::from_slice(&body).map_err(|it| ApiError::MalformedJson(it.to_string()))?;
    if report.functions.len().max(report.exceptions.len()) > MAX_SESSION_ENTRIES {
        return Err(ApiError::BadRequest(format!(
            "A report may have {MAX_SESSION_ENTRIES} functions and as many exceptions; sum up the others."
        )));
    }
    for exception in &mut report.exceptions {
        exception.jobs.truncate(MAX_EXCEPTION_JOBS);
    }
    let id = ClientSessionId::of(&client.owner(), report.session.as_str());
    let mut calls = CallCounts::default();
    for function in &report.functions {
        calls.add(function.calls);
    }
    let estimate = app
        .dispatch
        .estimate_script(id, report.client.as_str().into(), calls);
    report.time_left_ms = estimate.await.unwrap_or_default();
    if report.ended {
        app.dispatch.end_script(id.script()).await;
    }
    let report = NewReport::new(id, client.owner(), &report);
    let claim = app.client_keys.claim_to_submit(client.owner());
    // Store the progress report in a task that survives a disconnect of the client. Otherwise the storage quota
    // reserved for the report could be released before the write has finished.
    let stored =
        run_to_completion(async move { Ok(app.storage.report_session(report, claim).await?) });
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
    let (limit, has_status) = (page_size(&query)?, status_filter(query.get("status"))?);
    let scope = match query.get("status").map(String::as_str) {
        Some("running" | "unfinished" | "queued" | "paused") => ListScope::Unfinished,
        _ => ListScope::All,
    };
    let text = query
        .get("q")
        .map_or_else(String::new, |it| it.trim().to_lowercase());
    let mut after = query.get("after").map(|it| cursor(it)).transpose()?;
    let mut sessions = Vec::new();
    'batches: for size in batch_sizes(limit, MAX_BATCH, MAX_SCANNED) {
        let batch = app
            .store
            .sessions(client.viewer(), scope, after, size)
            .await?;
        for stored in &batch {
            if sessions.len() == limit {
                break 'batches;
            }
            after = Some((stored.created_at, stored.id));
            let mut row = row(stored);
            row.condition.key_removed = app.client_keys.is_removed(&stored.owner);
            let has_text = |name: &str| name.to_lowercase().contains(&text);
            if has_status(&row)
                && (has_text(&row.name)
                    || row.id.to_string().starts_with(&text)
                    || row.key.as_deref().is_some_and(has_text))
            {
                sessions.push(row);
            }
        }
        if batch.len() < size {
            after = None;
            break;
        }
    }
    add_conditions(&app, &mut sessions).await?;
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
fn status_filter(status: Option<&String>) -> Result<fn(&ScriptReport) -> bool, ApiError> {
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
    let session = app
        .store
        .session(client.viewer(), id_of(id)?, ReportDetail::Whole);
    let session = session.await?.ok_or(ApiError::UnknownSession)?;
    let is_key_removed = app.client_keys.is_removed(&session.owner);
    let mut view = view(session).await?;
    view.row.condition.key_removed = is_key_removed;
    add_conditions(&app, std::slice::from_mut(&mut view.row)).await?;
    Ok(Json(view))
}

/// `POST /api/sessions/<id>/cancel`
pub(crate) async fn cancel(
    State(app): State<App>,
    client: Submitter,
    id: Id,
) -> Result<Json<Stopped>, ApiError> {
    let session = visible(&app, &client, id_of(id)?).await?;
    if row(&session).status != SessionStatus::Done {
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
    let session = visible(&app, &client, id_of(id)?).await?;
    if row(&session).status == SessionStatus::Running {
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

/// Loads the client session `id` with the summaries of its progress reports. Fails if the caller's API key may not see
/// it.
pub(super) async fn visible(
    app: &App,
    client: &ApiClient,
    id: ClientSessionId,
) -> Result<StoredSession, ApiError> {
    app.store
        .session(client.viewer(), id, ReportDetail::Summary)
        .await?
        .ok_or(ApiError::UnknownSession)
}
