//! Route for the lines that a job's shards have printed.

use std::collections::HashMap;
use std::time::Duration;

use axum::body::Bytes;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, Query, State};
use axum::http::header;
use axum::response::{IntoResponse, Response};
use futures_util::stream;
use shared::ids::JobId;
use store::StoreError;
use tokio::time::{Instant, sleep, timeout};

use super::lookup;
use super::results::{KEEP_ALIVE, flag, number};
use crate::api::extract::ApiClient;
use crate::app::App;
use crate::dispatch::Watch;
use crate::http::problem::ApiError;

/// Time between two database reads for a follower.
const PACE: Duration = Duration::from_millis(500);
/// Time after a job's end within which other nodes have stored its last lines.
const OTHER_NODES: Duration = Duration::from_millis(1_500);

/// `GET /api/jobs/<id>/logs`
pub(crate) async fn logs(
    State(app): State<App>,
    client: ApiClient,
    job: Result<Path<String>, PathRejection>,
    Query(query): Query<HashMap<String, String>>,
) -> Result<Response, ApiError> {
    let job = lookup::visible_job(&app, &client, job).await?;
    let (after, follows) = (number(&query, "after", 0)?, flag(&query, "follow")?);
    lookup::find(&app, job).await?;
    let permit = client.stream(&app)?;
    let watch = match follows {
        true => app.dispatch.watch(job).await?,
        false => None,
    };
    store_pending(&app).await;
    let reader = Reader {
        app,
        job,
        after,
        watch,
        is_first: true,
    };
    let headers = [
        (header::CONTENT_TYPE.as_str(), "application/x-ndjson"),
        ("x-accel-buffering", "no"),
    ];
    Ok((
        headers,
        permit.body(stream::try_unfold(reader, Reader::next)),
    )
        .into_response())
}

/// Stores the lines that the dispatcher has collected. If that fails they are lost, which no result depends on.
pub(crate) async fn store_pending(app: &App) {
    // A reader must also see the lines that another caller is storing.
    let _guard = app.log_writes.lock().await;
    if let Ok(logs) = app.dispatch.take_logs().await
        && !logs.is_empty()
        && let Err(error) = app.store.append_logs(logs).await
    {
        tracing::debug!(%error, "cannot store the output of shards");
    }
}

struct Reader {
    app: App,
    job: JobId,
    after: u64,
    /// `None` if the client does not follow the job, or the job has ended.
    watch: Option<Watch>,
    is_first: bool,
}

impl Reader {
    async fn next(mut self) -> Result<Option<(Bytes, Self)>, StoreError> {
        let began = Instant::now();
        let mut text = Vec::new();
        while text.is_empty() {
            if !std::mem::take(&mut self.is_first) && !self.wait().await {
                return Ok(None);
            }
            for line in self.app.store.logs(self.job, self.after).await? {
                self.after = line.seq;
                serde_json::to_writer(&mut text, &line).expect("a line is serialisable");
                text.push(b'\n');
            }
            if text.is_empty() && began.elapsed() >= KEEP_ALIVE {
                text.push(b'\n');
            }
        }
        Ok(Some((text.into(), self)))
    }

    /// Waits for the next poll. Returns false if the stream should end instead.
    async fn wait(&mut self) -> bool {
        let Some(watch) = &mut self.watch else {
            return false;
        };
        let ended = async { while watch.changed().await.is_ok() {} };
        if timeout(PACE, ended).await.is_ok() {
            self.watch = None;
            store_pending(&self.app).await;
            if !self.app.node_client.known().is_empty() {
                sleep(OTHER_NODES).await;
            }
        }
        true
    }
}
