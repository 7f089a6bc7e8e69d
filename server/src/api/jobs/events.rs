//! Event list of a sharded job (`docs/API.md`).
//!
//! This module parses the query, renders the events that `dispatch/event_log` retains, and reconstructs the few that it
//! can for a job whose log is gone.

use std::collections::HashMap;
use std::str::FromStr;
use std::sync::Arc;

use axum::Json;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, Query, State};
use http_api::{
    ControlState, ExecutionModel, IsoTime, JobStatus, ReducerView, RunEnvelope, ShardConfig,
    ShardContext,
};
use scheduler::Ending;
use serde_json::value::{RawValue, to_raw_value};
use serde_json::{Map, Value, json};
use shared::job::RunJs;
use shared::plan::Sharding;
use shared::time::UnixMillis;
use shared::wire::ShardResult;
use store::StoredJob;

use super::state::{self, Detail};
use super::{collected, lookup};
use crate::api::extract::ApiClient;
use crate::app::App;
use crate::auth::client_keys::ClientKeys;
use crate::dispatch::shard_name::shard_name;
use crate::dispatch::{
    CompletedShards, EventPage, JobEvent, LoggedEvents, first_seq_after_restart,
};
use crate::http::problem::ApiError;

/// Default and maximum page size.
const LIMITS: (usize, usize) = (64, 256);
/// Results above this size are replaced by a preview in events.
const MAX_EVENT_BYTES: usize = 2 * 1024 * 1024;
/// Maximum size of a page; it always contains at least one event.
const MAX_PAGE_BYTES: usize = 4 * 1024 * 1024;
/// Length of the preview that replaces an oversized result.
const PREVIEW_CHARS: usize = 2000;

/// The raw query. Invalid numbers mean the default, and the last of repeated parameters wins.
#[derive(Debug)]
struct EventsQuery(HashMap<String, String>);

impl EventsQuery {
    fn number<N: FromStr>(&self, name: &str) -> Option<N> {
        self.0.get(name).and_then(|text| text.parse().ok())
    }

    fn after(&self) -> u64 {
        self.number("after").unwrap_or(0)
    }

    fn limit(&self) -> usize {
        let limit = self.number("limit");
        limit
            .filter(|limit| *limit > 0)
            .unwrap_or(LIMITS.0)
            .min(LIMITS.1)
    }
}

/// A page of events.
#[derive(Debug, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Events {
    job_id: String,
    status: JobStatus,
    control_state: ControlState,
    execution_model: ExecutionModel,
    shard_config: ShardConfig,
    reducer: Option<ReducerView>,
    #[schemars(with = "Vec<Map<String, Value>>")]
    events: Vec<Event>,
    has_more: bool,
    next_seq: u64,
    first_seq: u64,
    dropped_before_seq: u64,
}

#[derive(Debug, serde::Serialize)]
struct Event {
    #[serde(flatten)]
    fields: Map<String, Value>,
    /// The result stays text, because a [`Value`] cannot hold an infinity or a long integer.
    #[serde(skip_serializing_if = "Option::is_none")]
    result: Option<Box<RawValue>>,
}

impl Event {
    /// Replaces a result that is too large with a preview.
    fn new(mut fields: Map<String, Value>, mut result: Option<Box<RawValue>>) -> Self {
        let text = result.as_deref().map_or("", RawValue::get);
        if text.len() > MAX_EVENT_BYTES {
            fields.insert("payloadTruncated".into(), true.into());
            let preview: String = text.chars().take(PREVIEW_CHARS).collect();
            let preview =
                json!({"truncated": true, "totalSerializedBytes": text.len(), "preview": preview});
            result = Some(to_raw_value(&preview).expect("a value is JSON"));
        }
        Self { fields, result }
    }
}

/// `GET /api/jobs/<id>/events`
pub(crate) async fn events(
    State(app): State<App>,
    client: ApiClient,
    job: Result<Path<String>, PathRejection>,
    Query(query): Query<HashMap<String, String>>,
) -> Result<Json<Events>, ApiError> {
    let job = lookup::visible_job(&app, &client, job).await?;
    let query = EventsQuery(query);
    let (after, limit) = (query.after(), query.limit());
    // The order matters: if the job ends between two of these reads, the later ones see that.
    let live = app.dispatch.job(job).await?;
    let remembered = app.dispatch.events(job, after, limit).await?;
    let stored = app.store.job(job).await?.ok_or(ApiError::UnknownJob)?;
    let run = stored.spec.script().ok_or_else(not_sharded)?;
    let sharding = run.sharding().ok_or_else(not_sharded)?;
    let state = match &live {
        Some(live) => state::of_live(job, live),
        None => state::of_stored(&stored, &app.client_keys, Detail::WithoutResult),
    };
    let page = remembered.unwrap_or_else(|| forgotten(&stored));
    let renderer = EventRenderer {
        keys: &app.client_keys,
        stored: &stored,
        run,
        sharding,
        collected: collected_by(&app, &stored, run, &page).await?,
    };
    let (events, has_more) = renderer.render(&page, after, limit);
    Ok(Json(Events {
        job_id: job.to_string(),
        status: state.status,
        control_state: state.control_state,
        execution_model: state.execution_model,
        shard_config: sharding.into(),
        reducer: run.reducer.as_ref().map(ReducerView::from),
        events,
        has_more,
        next_seq: page.next_seq,
        first_seq: page.first_seq,
        dropped_before_seq: page.first_seq.saturating_sub(1).saturating_sub(after),
    }))
}

/// Returns the collected results to include in the final event.
async fn collected_by(
    app: &App,
    stored: &StoredJob,
    run: &RunJs,
    page: &EventPage,
) -> Result<Option<String>, ApiError> {
    let is_end = |entry: &LoggedEvents| matches!(entry.event, JobEvent::Ended(Ending::Done));
    if state::collecting(&stored.spec).is_none() || !page.entries.iter().any(is_end) {
        return Ok(None);
    }
    let rows = collected::Rows {
        store: Arc::clone(&app.store),
        job: stored.job,
        run: run.clone(),
    };
    Ok(rows.list(MAX_EVENT_BYTES).await?)
}

fn not_sharded() -> ApiError {
    ApiError::BadRequest("Live events are only available for sharded jobs.".into())
}

/// Reconstructs the start and end events of a job whose event log is no longer in memory.
fn forgotten(stored: &StoredJob) -> EventPage {
    let started = LoggedEvents {
        seq: 1,
        at: stored.created_at,
        event: JobEvent::Started,
    };
    let last = first_seq_after_restart(stored.progress.completed, stored.progress.seq);
    let ended = state::ending(stored).map(|ending| LoggedEvents {
        seq: last,
        at: stored.updated_at,
        event: JobEvent::Ended(ending),
    });
    EventPage {
        next_seq: last + u64::from(ended.is_some()),
        entries: std::iter::once(started).chain(ended).collect(),
        first_seq: 1,
    }
}

/// Renders the events of one job.
struct EventRenderer<'a> {
    keys: &'a ClientKeys,
    stored: &'a StoredJob,
    run: &'a RunJs,
    sharding: Sharding,
    /// The job's collected results as a JSON list; `None` if too large or not included.
    collected: Option<String>,
}

impl EventRenderer<'_> {
    /// Renders the events after `after`, and returns whether there are more.
    fn render(&self, page: &EventPage, after: u64, limit: usize) -> (Vec<Event>, bool) {
        let from = page.first_seq.max(after.saturating_add(1));
        let mut events = Vec::new();
        let mut bytes = 0;
        for entry in &page.entries {
            let first = from.saturating_sub(entry.seq).min(entry.count());
            let mut failed = entry.failed_before(first);
            for offset in first..entry.count() {
                if events.len() == limit || (bytes > MAX_PAGE_BYTES && !events.is_empty()) {
                    return (events, true);
                }
                let (event, size) = self.event(entry, offset, &mut failed);
                bytes += size;
                events.push(event);
            }
        }
        let last = events.last().and_then(|event| event.fields["seq"].as_u64());
        let has_more = last.is_some_and(|last| last + 1 < page.next_seq);
        (events, has_more)
    }

    /// Renders an event, and returns its approximate size in bytes. `failed` is the running count of failed shards.
    fn event(&self, entry: &LoggedEvents, offset: u64, failed: &mut u64) -> (Event, usize) {
        let mut event = Map::new();
        event.insert("seq".into(), (entry.seq + offset).into());
        event.insert("ts".into(), iso(entry.at));
        let job = self.stored.job.to_string();
        let total = self.sharding.total_shards();
        let (body, result) = match &entry.event {
            JobEvent::Started => (self.started(), None),
            JobEvent::Shards(shards) => self.shard(shards, offset, failed),
            JobEvent::Switched {
                is_paused,
                completed,
            } => {
                let kind = if *is_paused {
                    "job_paused"
                } else {
                    "job_resumed"
                };
                let body = json!({
                    "type": kind, "jobId": job, "completedShards": completed, "totalShards": total,
                });
                (body, None)
            }
            JobEvent::Ended(ending) => self.ended(*ending),
        };
        if let Value::Object(fields) = body {
            event.extend(fields);
        }
        let size = 512 + result.as_ref().map_or(0, |it| it.get().len());
        (Event::new(event, result), size)
    }

    fn started(&self) -> Value {
        json!({
            "type": "job_started", "jobId": self.stored.job.to_string(),
            "executionModel": "sharded", "totalShards": self.sharding.total_shards(),
            "shardConfig": ShardConfig::from(self.sharding),
            "reducer": self.run.reducer.as_ref().map(ReducerView::from),
            "args": serde_json::from_str::<Value>(&self.run.args).unwrap_or_default(),
        })
    }

    fn shard(
        &self,
        shards: &CompletedShards,
        offset: u64,
        failed: &mut u64,
    ) -> (Value, Option<Box<RawValue>>) {
        let here = usize::try_from(offset).unwrap_or(usize::MAX);
        let Some((index, result)) = shards.results.get(here) else {
            return (Value::Null, None);
        };
        *failed += u64::from(!result.has_returned());
        let job = self.stored.job;
        let mut body = json!({
            "type": "shard_done", "parentJobId": job.to_string(),
            "childJobId": shard_name(job, *index).to_string(), "workerId": worker_of(shards, offset),
            "shardIndex": index.0, "totalShards": self.sharding.total_shards(),
            "completedShards": shards.before.0 + offset + 1,
            "failedShards": *failed,
        });
        if !result.has_returned() {
            body["type"] = "shard_failed".into();
            body["error"] = error_of(result).into();
            return (body, None);
        }
        body["shardContext"] = json!(ShardContext::new(job, self.sharding, *index));
        (body, Some(self.value_of(result)))
    }

    /// Returns the shard's return value, or the whole envelope if there is none.
    fn value_of(&self, result: &ShardResult) -> Box<RawValue> {
        let value = result.value.clone().map(RawValue::from_string);
        match value {
            Some(Ok(value)) => value,
            Some(Err(_)) | None => {
                RunEnvelope::new(result, &self.run.args, self.run.timeout_ms).into()
            }
        }
    }

    fn ended(&self, ending: Ending) -> (Value, Option<Box<RawValue>>) {
        let mut state = state::of_stored(self.stored, self.keys, Detail::Whole);
        let progress = self.stored.shown_progress();
        let mut body = json!({
            "jobId": self.stored.job.to_string(), "completedShards": progress.completed,
            "failedShards": progress.failed_shards, "totalShards": self.sharding.total_shards(),
        });
        let kind = match ending {
            Ending::Done => {
                body["type"] = "job_done".into();
                if state::collecting(&self.stored.spec).is_some() {
                    match &self.collected {
                        Some(list) => {
                            let result = state.result.as_deref();
                            state.result = result.map(|result| collected::filled(result, list));
                        }
                        None => body["payloadTruncated"] = true.into(),
                    }
                }
                return (body, state.result);
            }
            Ending::Failed => "job_failed",
            Ending::Cancelled => "job_cancelled",
        };
        body["type"] = kind.into();
        body["reason"] = state.error.into();
        (body, None)
    }
}

fn worker_of(shards: &CompletedShards, offset: u64) -> Option<&str> {
    let mut end = 0;
    let own = shards.by.iter().find(|(_, count)| {
        end += count;
        offset < end
    });
    own.map(|(worker, _)| worker.as_str())
}

fn error_of(result: &ShardResult) -> String {
    result.error_message().map_or_else(
        || format!("exit code {}", result.status.exit_code()),
        str::to_owned,
    )
}

fn iso(at: UnixMillis) -> Value {
    serde_json::to_value(IsoTime(at)).unwrap_or_default()
}
