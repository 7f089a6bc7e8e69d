//! Routes for timelines and traces. They are read from the database, after every node has stored its part, so what a
//! client has seen survives a crash.

use std::collections::HashMap;

use axum::extract::rejection::PathRejection;
use axum::extract::{Path, Query, State};
use axum::http::header;
use axum::response::{IntoResponse, Response};
use http_api::Timeline;
use store::{MAX_TIMELINE_PARTS, TimelineSubject};

use super::extract::ApiClient;
use super::jobs::lookup::{self, Found};
use super::{run_to_completion, sessions};
use crate::app::App;
use crate::cluster::rpc::RpcRequest;
use crate::dispatch::{Due, LiveJob, job_status};
use crate::http::problem::ApiError;
use crate::timeline::{self, Part, Present};

/// While the database fails, more bytes of timelines than this are given up.
const MAX_UNSAVED_BYTES: usize = 32 << 20;

type Id = Result<Path<String>, PathRejection>;
type Parameters = Query<HashMap<String, String>>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Format {
    Totals,
    Spans,
    Trace,
}

impl Format {
    fn of(query: &Parameters) -> Result<Self, ApiError> {
        match query.get("spans").map(String::as_str) {
            None | Some("1") => Ok(Self::Spans),
            Some("0") => Ok(Self::Totals),
            Some(_) => Err(ApiError::BadRequest("spans must be 0 or 1.".into())),
        }
    }

    fn write(self, timeline: &Timeline) -> String {
        match self {
            Self::Trace => timeline::trace(timeline),
            Self::Totals | Self::Spans => {
                serde_json::to_string(timeline).expect("a timeline serialises to JSON")
            }
        }
    }
}

/// `GET /api/jobs/<id>/timeline`
pub(crate) async fn of_job(
    State(app): State<App>,
    client: ApiClient,
    id: Id,
    query: Parameters,
) -> Result<Response, ApiError> {
    job(app, &client, id, Format::of(&query)?).await
}

/// `GET /api/jobs/<id>/trace`
pub(crate) async fn job_trace(
    State(app): State<App>,
    client: ApiClient,
    id: Id,
) -> Result<Response, ApiError> {
    job(app, &client, id, Format::Trace).await
}

/// `GET /api/sessions/<id>/timeline`
pub(crate) async fn of_session(
    State(app): State<App>,
    client: ApiClient,
    id: Id,
    query: Parameters,
) -> Result<Response, ApiError> {
    session(app, &client, id, Format::of(&query)?).await
}

/// `GET /api/sessions/<id>/trace`
pub(crate) async fn session_trace(
    State(app): State<App>,
    client: ApiClient,
    id: Id,
) -> Result<Response, ApiError> {
    session(app, &client, id, Format::Trace).await
}

async fn job(app: App, client: &ApiClient, id: Id, format: Format) -> Result<Response, ApiError> {
    let job = lookup::visible_job(&app, client, id).await?;
    let (present, has_items) = match lookup::find(&app, job).await? {
        Found::Live(live) => (present_of(&live), live.spec.has_dataset()),
        Found::Stored(stored) => {
            let condition = job_status::condition_of_stored(&stored, false);
            let hit = || stored.hit().map(|_| Present::Hit);
            (
                Present::of(condition, None).or_else(hit),
                stored.spec.has_dataset(),
            )
        }
    };
    respond(app, TimelineSubject::Job(job), format, present, has_items).await
}

fn present_of(live: &LiveJob) -> Option<Present> {
    let search = live.spec.reducer();
    Present::of(live.condition, live.waiting().as_deref()).or_else(|| {
        match search.and_then(|it| it.hit(&live.view.reducer_state)) {
            Some(_) => Some(Present::Hit),
            None => (live.view.progress.completed == 0).then_some(Present::WithoutResult),
        }
    })
}

async fn session(
    app: App,
    client: &ApiClient,
    id: Id,
    format: Format,
) -> Result<Response, ApiError> {
    let id = sessions::visible(&app, client, sessions::id_of(id)?)
        .await?
        .id;
    let response = respond(
        app.clone(),
        TimelineSubject::Session(id),
        format,
        None,
        false,
    )
    .await?;
    // The parts that were just stored may have the session's first private job.
    sessions::visible(&app, client, id).await?;
    Ok(response)
}

async fn respond(
    app: App,
    subject: TimelineSubject,
    format: Format,
    present: Option<Present>,
    has_items: bool,
) -> Result<Response, ApiError> {
    let request = RpcRequest::SaveTimeline(subject);
    tokio::join!(
        save(&app, Due::Read(subject)),
        app.node_client.ask::<()>(&request)
    )
    .0?;
    let stored = app.store.timeline(subject).await?;
    let text = tokio::task::spawn_blocking(move || {
        let parts = stored.iter().filter_map(|it| Part::decode(it)).collect();
        let merged = Part::merged(parts, matches!(subject, TimelineSubject::Session(_)));
        let mut part = merged.unwrap_or_else(|| Part::new(app.clock.wall(), false));
        part.has_items = has_items;
        part.name_devices(|it| app.devices.name(it));
        part.note_interpreters(|it| app.devices.no_jit(it));
        let mut timeline = timeline::view(&part, format != Format::Totals, present);
        if stored.len() == MAX_TIMELINE_PARTS {
            timeline
                .note
                .get_or_insert_default()
                .insert_str(0, "The oldest periods are left out. ");
        }
        format.write(&timeline)
    });
    let text = text.await.map_err(|_| ApiError::Internal)?;
    Ok(([(header::CONTENT_TYPE, "application/json")], text).into_response())
}

/// Stores this node's timelines that are due, and those of a failed write.
pub(crate) async fn save(app: &App, due: Due) -> Result<(), ApiError> {
    let app = app.clone();
    run_to_completion(async move {
        let mut unsaved = app.unsaved_timelines.lock().await;
        for (key, mut part) in app.dispatch.take_timelines(due).await? {
            part.name_devices(|it| app.devices.name(it));
            unsaved.insert(key, part.encode());
        }
        if unsaved.is_empty() {
            return Ok(());
        }
        let saved = app
            .store
            .save_timelines(unsaved.clone().into_iter().collect())
            .await;
        if saved.is_ok() || unsaved.values().map(Vec::len).sum::<usize>() > MAX_UNSAVED_BYTES {
            unsaved.clear();
        }
        Ok(saved?)
    })
    .await
}
