//! Route for a job's status and result.

use std::sync::Arc;

use axum::Json;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, Query, State};
use axum::response::{IntoResponse, Response};

use super::collected;
use super::lookup::{Found, find, visible_job};
use super::state::{self, Detail};
use crate::api::extract::ApiClient;
use crate::app::App;
use crate::http::problem::ApiError;

/// `GET /api/jobs/<id>`. `?result=none` omits the result; other parameters are ignored.
pub(crate) async fn show(
    State(app): State<App>,
    client: ApiClient,
    job: Result<Path<String>, PathRejection>,
    Query(query): Query<Vec<(String, String)>>,
) -> Result<Response, ApiError> {
    let job = visible_job(&app, &client, job).await?;
    let without_result = ("result".to_owned(), "none".to_owned());
    let detail = if query.contains(&without_result) {
        Detail::WithoutResult
    } else {
        Detail::Whole
    };
    let stored = match find(&app, job).await? {
        Found::Live(live) => return Ok(Json(state::of_live(job, &live)).into_response()),
        Found::Stored(stored) => stored,
    };
    let state = state::of_stored(&stored, &app.client_keys, detail);
    Ok(
        match state::collecting(&stored.spec).filter(|_| state.result.is_some()) {
            Some(run) => {
                let rows = collected::Rows {
                    store: Arc::clone(&app.store),
                    job,
                    run: run.clone(),
                };
                collected::respond(&state, rows, client.stream(&app)?)
            }
            None => Json(state).into_response(),
        },
    )
}
