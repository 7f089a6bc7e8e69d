//! Server-Sent Events stream of a job's state.
//!
//! The first event is a snapshot, and each later one has the changed fields. Results can be large and are never
//! included: clients fetch the job once it has ended.

use std::time::Duration;

use axum::extract::rejection::PathRejection;
use axum::extract::{Path, State};
use axum::response::Response;
use shared::ids::JobId;
use tokio::time::{Instant, timeout_at};

use super::lookup;
use crate::api::extract::ApiClient;
use crate::api::follow::{Snapshot, Source, Subject, follow};
use crate::app::App;
use crate::dispatch::Watch;
use crate::http::problem::ApiError;

/// Minimum interval between updates, as faster ones are not noticeable. The end is sent immediately.
const PACE: Duration = Duration::from_millis(200);

/// `GET /api/jobs/<id>/stream`
pub(crate) async fn stream(
    State(app): State<App>,
    client: ApiClient,
    job: Result<Path<String>, PathRejection>,
) -> Result<Response, ApiError> {
    let job = lookup::visible_job(&app, &client, job).await?;
    let open = async {
        // Subscribe before the first read, so that no change is missed.
        let watch = app.dispatch.watch(job).await?;
        Ok(Changes {
            app: app.clone(),
            job,
            has_ended: watch.is_none(),
            watch,
            has_changed: false,
            paced: Instant::now(),
        })
    };
    follow(&app, &client, Subject::Job(job), open).await
}

/// A source that reads a job whenever it changes.
struct Changes {
    app: App,
    job: JobId,
    /// `None` if the job had already ended.
    watch: Option<Watch>,
    /// The job has changed since the last poll.
    has_changed: bool,
    /// The job has ended, or the server stops.
    has_ended: bool,
    /// The earliest time of the next poll.
    paced: Instant,
}

impl Source for Changes {
    async fn poll(&mut self) -> Result<Snapshot, ApiError> {
        self.has_changed = false;
        self.paced = Instant::now() + PACE;
        let state = lookup::progress(&self.app, self.job).await?;
        let is_final = state.status.is_final() || self.has_ended;
        Ok(Snapshot::by_field(&state, is_final))
    }

    async fn wait(&mut self) -> bool {
        let Some(watch) = &mut self.watch else {
            return false;
        };
        if !self.has_changed && !self.has_ended {
            self.has_ended = watch.changed().await.is_err();
            self.has_changed = true;
        }
        // Coalesce changes that follow closely, but send the job's end without delay.
        while !self.has_ended && Instant::now() < self.paced {
            match timeout_at(self.paced, watch.changed()).await {
                Ok(changed) => self.has_ended = changed.is_err(),
                Err(_) => break,
            }
        }
        true
    }
}
