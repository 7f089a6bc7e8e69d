//! The response stream of `POST /api/calls`: results, progress and the end of each followed job.

use std::collections::BTreeMap;
use std::io::Write;
use std::time::Duration;

use axum::body::Bytes;
use futures_util::{Stream, StreamExt, TryStreamExt, stream};
use http_api::CallsProgress;
use serde_json::{Value, json};
use shared::ids::JobId;
use shared::wire::buffers;
use store::{Arrival, Outcome, Receipt, StoreError, Viewer};
use tokio::time::{Instant, sleep, timeout, timeout_at};

use crate::api::jobs::lookup;
use crate::api::jobs::results::lines;
use crate::app::App;
use crate::dispatch::Watch;
use crate::http::problem::ApiError;

/// Most calls are over before their first progress line.
const FIRST_PROGRESS: Duration = Duration::from_millis(50);
const PROGRESS_INTERVAL: Duration = Duration::from_millis(200);

/// A worker's state changes a job's `waiting` without a notification.
const IDLE_PROGRESS_INTERVAL: Duration = Duration::from_secs(1);

/// Interval of the empty lines that keep proxies from closing the connection.
const KEEP_ALIVE: Duration = Duration::from_secs(15);

/// The `waiting` of a paused job, since a progress line has no `controlState`.
const PAUSED: &str = "the job to be resumed, because it is paused";

/// Time that another node's job may need to reach this one.
const ADOPTION: Duration = Duration::from_millis(500);

/// Follows each job after the given `seq`, until all have ended or the server stops.
pub(super) fn follow(
    app: &App,
    viewer: &Viewer,
    jobs: BTreeMap<JobId, u64>,
) -> impl Stream<Item = Result<Bytes, ApiError>> + use<> {
    let followers = jobs.into_iter().map(|(job, after)| {
        let follower = Follower {
            app: app.clone(),
            job,
            after,
            watch: None,
            end: None,
            progress: None,
            progress_due: Instant::now() + FIRST_PROGRESS,
        };
        let viewer = viewer.clone();
        let lines = async move {
            Ok::<_, ApiError>(
                match lookup::is_visible(&follower.app, &viewer, job).await? {
                    true => stream::try_unfold(Some(follower), Follower::next).boxed(),
                    false => {
                        stream::iter([Ok(end_line(job, &json!({"status": "unknown"})).into())])
                            .boxed()
                    }
                },
            )
        };
        stream::once(lines).try_flatten().boxed()
    });
    stream::unfold(stream::select_all(followers), async |mut chunks| {
        let next = timeout(KEEP_ALIVE, chunks.next()).await;
        Some((next.unwrap_or(Some(Ok(Bytes::from_static(b"\n"))))?, chunks))
    })
}

struct Follower {
    app: App,
    job: JobId,
    /// The `seq` of the last result sent.
    after: u64,
    watch: Option<Watch>,
    /// The job's `end` line, which follows the results that are still unsent.
    end: Option<String>,
    /// The last progress sent.
    progress: Option<CallsProgress>,
    progress_due: Instant,
}

impl Follower {
    async fn next(follower: Option<Self>) -> Result<Option<(Bytes, Option<Self>)>, ApiError> {
        let Some(mut this) = follower else {
            return Ok(None);
        };
        loop {
            let is_open = |watch: &Watch| watch.has_changed().is_ok();
            if this.end.is_none() && !this.watch.as_ref().is_some_and(is_open) {
                this.watch = this.app.dispatch.watch(this.job).await?.filter(is_open);
                // Read before the results: whatever is stored after the end is complete.
                if this.watch.is_none() {
                    this.end = this.end_line().await?;
                }
            }
            let chunk = this.results().await?;
            if !chunk.is_empty() {
                return Ok(Some((chunk.into(), Some(this))));
            }
            if let Some(end) = this.end.take() {
                return Ok(Some((end.into(), None)));
            }
            if this.watch.is_none() {
                // The server is stopping, or has not adopted the job yet.
                sleep(ADOPTION).await;
                let watch = this.app.dispatch.watch(this.job).await?;
                if watch.is_none_or(|watch| watch.has_changed().is_err()) {
                    return Ok(None);
                }
            } else if let Some(line) = this.wait().await? {
                return Ok(Some((line.into(), Some(this))));
            }
        }
    }

    async fn results(&mut self) -> Result<Vec<u8>, ApiError> {
        let mut chunk = Vec::new();
        let arrivals = match self.app.store.arrivals(self.job, self.after).await {
            // The job was deleted, which its `end` line reports.
            Err(StoreError::UnknownJob) => Vec::new(),
            arrivals => arrivals?,
        };
        for Arrival {
            position,
            shard,
            mut result,
        } in arrivals
        {
            let extracted = result.value.as_deref().and_then(buffers::extract);
            let buffers = extracted.map(|(json, buffers)| {
                result.value = Some(json);
                buffers
            });
            lines::write(shard, Some(position), &result, &mut chunk);
            // Remove the closing brace, to append more fields.
            chunk.pop();
            if let Some(buffers) = &buffers {
                let lengths: Vec<_> = buffers.iter().map(Vec::len).collect();
                write!(chunk, r#","buffers":{}"#, json!(lengths))
                    .expect("writing to a Vec cannot fail");
            }
            writeln!(chunk, r#","jobId":"{}"}}"#, self.job).expect("writing to a Vec cannot fail");
            for buffer in buffers.into_iter().flatten() {
                chunk.extend_from_slice(&buffer);
            }
            self.after = position;
        }
        Ok(chunk)
    }

    /// Waits for a change, and returns a progress line if one is due.
    async fn wait(&mut self) -> Result<Option<String>, ApiError> {
        let now = Instant::now();
        let mut wake = self.progress_due;
        if wake <= now {
            let progress = self.read_progress().await?;
            if progress.is_some() && progress != self.progress {
                self.progress_due = now + PROGRESS_INTERVAL;
                self.progress = progress;
                let line = json!({"jobId": self.job.to_string(), "progress": self.progress});
                return Ok(Some(format!("{line}\n")));
            }
            wake = now + IDLE_PROGRESS_INTERVAL;
        }
        if let Some(watch) = &mut self.watch {
            let _ = timeout_at(wake, watch.changed()).await;
        }
        Ok(None)
    }

    async fn read_progress(&self) -> Result<Option<CallsProgress>, ApiError> {
        Ok(self.app.dispatch.job(self.job).await?.map(|live| {
            let progress = &live.view.progress;
            CallsProgress {
                started: progress.total.saturating_sub(progress.waiting),
                completed: progress.completed,
                loading: live.loading(),
                progress: live.progress(),
                condition: live.condition,
                waiting: live
                    .waiting()
                    .or_else(|| progress.is_paused.then(|| PAUSED.to_owned())),
            }
        }))
    }

    /// Builds the job's `end` line, or returns `None` if the job has not ended.
    async fn end_line(&self) -> Result<Option<String>, ApiError> {
        let stored = self.app.store.job(self.job).await?;
        let note = stored
            .as_ref()
            .and_then(|it| it.checked.as_ref()?.stop_note());
        let mut end = match stored.map(|stored| stored.outcome) {
            None => json!({"status": "unknown"}),
            Some(None) => return Ok(None),
            Some(Some(Outcome::Single(_) | Outcome::Reduced)) => {
                match self.app.store.receipt(self.job).await? {
                    Some(Receipt::Expired) => json!({"status": "unknown", "abandoned": true}),
                    Some(Receipt::Through(_)) | None => json!({"status": "done"}),
                }
            }
            Some(Some(Outcome::Failed(error))) => json!({"status": "failed", "error": error}),
            Some(Some(Outcome::Cancelled)) => json!({"status": "cancelled"}),
            Some(Some(Outcome::Abandoned)) => json!({"status": "cancelled", "abandoned": true}),
        };
        if let Some(note) = note {
            end["note"] = note.into();
        }
        Ok(Some(end_line(self.job, &end)))
    }
}

fn end_line(job: JobId, end: &Value) -> String {
    format!("{}\n", json!({"jobId": job.to_string(), "end": end}))
}
