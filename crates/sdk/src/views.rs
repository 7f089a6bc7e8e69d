//! Views: the fields of a response that a caller shows.
//!
//! A type of `http_api` fails to parse if any part of it is unknown, such as a language, a kind of job or a
//! WebAssembly feature of a later release. A view skips those parts, so listing and watching also work with a later server.

use std::collections::BTreeMap;
use std::fmt;

use http_api::{
    BannedWorker, ControlState, DeviceContribution, ExecutionModel, IsoTime, JobCondition,
    JobStatus, NetworkLinks, RunStats, ScriptError, ShardCounts, WorkerActivity, WorkerCondition,
};
use serde::de::{DeserializeOwned, Error};
use serde::{Deserialize, Deserializer};
use serde_json::Value;
use serde_json::value::RawValue;
use shared::group::GroupName;
use shared::ids::WorkerId;

/// A parsed response together with its JSON, which keeps the server's field order and unknown fields.
#[derive(Debug, Clone)]
pub struct WithJson<T> {
    pub parsed: T,
    pub json: Value,
}

impl<'de, T: DeserializeOwned> Deserialize<'de> for WithJson<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let json = Value::deserialize(deserializer)?;
        let parsed = T::deserialize(&json).map_err(D::Error::custom)?;
        Ok(Self { parsed, json })
    }
}

/// A view of `AddCreated` and `JobCreated`.
#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct CreatedView {
    pub job_id: String,
    pub note: Option<String>,
}

/// A view of `JobState`, without the result.
#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct JobView {
    #[serde(default)]
    pub job_id: String,
    pub status: JobStatus,
    #[serde(default)]
    pub control_state: ControlState,
    pub execution_model: Option<ExecutionModel>,
    #[serde(default)]
    pub task: TaskSummary,
    pub error: Option<String>,
    pub failure: Option<http_api::ShardFailure>,
    #[serde(default)]
    pub notes: Vec<String>,
    #[serde(default)]
    pub condition: JobCondition,
    pub waiting: Option<String>,
    pub loading: Option<u64>,
    pub progress: Option<f64>,
    pub time_left_ms: Option<u64>,
    pub key: Option<String>,
    pub created_at: Option<IsoTime>,
    #[serde(default)]
    pub failures: u64,
}

impl JobView {
    /// Returns the state that lists show, such as `waiting` or `nothing found`.
    pub fn word(&self) -> &'static str {
        let plain = self.status.word(self.control_state);
        self.condition.word().unwrap_or(plain)
    }
}

#[derive(Debug, Clone, Default, Deserialize)]
pub struct TaskSummary {
    pub name: Option<String>,
    pub shards: Option<ShardCounts>,
    pub reducer: Option<http_api::ReducerView>,
    #[serde(rename = "onShardError")]
    pub on_shard_error: Option<shared::job::OnShardError>,
    /// The id of the job's dataset.
    pub items: Option<String>,
}

/// A job's state together with its JSON. That stays text, because a [`Value`] cannot hold a result's infinities.
#[derive(Debug, Clone)]
pub struct JobWithResult {
    pub parsed: JobView,
    pub json: Box<RawValue>,
}

impl<'de> Deserialize<'de> for JobWithResult {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let json = Box::<RawValue>::deserialize(deserializer)?;
        let parsed = serde_json::from_str(json.get()).map_err(D::Error::custom)?;
        Ok(Self { parsed, json })
    }
}

impl JobWithResult {
    /// Returns the job's result, or null. It may be large, so the view holds no copy.
    pub fn result(&self) -> &RawValue {
        field(self.json.get(), "result").unwrap_or(RawValue::NULL)
    }

    /// Returns the aggregate of a sharded job that is done.
    pub fn aggregate(&self) -> Option<&RawValue> {
        field(self.result().get(), "aggregate")
    }
}

/// Returns one field of a JSON object, without parsing the values of the others.
pub fn field<'j>(object: &'j str, name: &str) -> Option<&'j RawValue> {
    let mut fields: BTreeMap<String, &RawValue> = serde_json::from_str(object).ok()?;
    fields.remove(name)
}

/// A view of `RunEnvelope`.
#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RunView {
    pub ok: bool,
    pub exit_code: u8,
    #[serde(default)]
    pub duration_ms: u64,
    #[serde(default)]
    pub return_value: Box<RawValue>,
    #[serde(default)]
    pub logs: Vec<String>,
    #[serde(default)]
    pub output: OutputView,
    pub error: Option<ScriptError>,
    #[serde(default)]
    pub notes: Vec<String>,
    pub stats: Option<RunStats>,
}

impl RunView {
    /// Returns `None` if a job's `result` is not that of a single run.
    pub fn of(result: &RawValue) -> Option<Self> {
        serde_json::from_str(result.get()).ok()
    }
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct OutputView {
    pub text: String,
    pub truncated: bool,
}

/// A view of `JobList`.
#[derive(Debug, Clone, Deserialize)]
pub struct JobListView {
    pub jobs: Vec<JobView>,
    pub next: Option<String>,
}

/// A view of `ClusterMetrics`, with only its jobs.
#[derive(Debug, Clone, Deserialize)]
pub struct MetricsView {
    pub runtime: RuntimeView,
}

#[derive(Debug, Clone, Deserialize)]
pub struct RuntimeView {
    pub jobs: Vec<JobMetricsView>,
}

#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct JobMetricsView {
    pub job_id: String,
    pub status: JobStatus,
    pub control_state: ControlState,
    #[serde(default)]
    pub condition: JobCondition,
    pub created_at: IsoTime,
    pub updated_at: Option<IsoTime>,
    pub total_shards: Option<u64>,
    pub completed_shards: Option<u64>,
    pub failed_shards: Option<u64>,
    #[serde(default)]
    pub threw: bool,
    pub name: Option<String>,
    pub key: Option<String>,
    pub time_left_ms: Option<u64>,
}

/// A view of `WorkerList`.
#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct WorkerListView {
    pub count: u64,
    pub total_slots: u64,
    pub workers: Vec<WorkerView>,
    #[serde(default)]
    pub banned: Vec<BannedWorker>,
    #[serde(default)]
    pub away: Vec<AwayView>,
    #[serde(default)]
    pub dismissed: Vec<AwayView>,
    #[serde(default)]
    pub refusals: Vec<RefusalView>,
}

#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct AwayView {
    pub worker_id: WorkerId,
    pub device_name: Option<String>,
    pub last_seen_at: IsoTime,
    pub browser: Option<String>,
    #[serde(flatten)]
    pub condition: WorkerCondition,
}

#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RefusalView {
    pub reason: String,
    pub detail: String,
    pub browser: Option<String>,
    pub worker_id: Option<WorkerId>,
    pub group: Option<GroupName>,
    pub count: u64,
    pub refused_at: IsoTime,
}

#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct WorkerView {
    pub worker_id: WorkerId,
    pub state: WorkerActivity,
    #[serde(flatten)]
    pub condition: WorkerCondition,
    pub in_flight_count: u32,
    pub max_slots: u16,
    pub memory_mb: Option<u32>,
    #[serde(default)]
    pub gpu: bool,
    #[serde(default)]
    pub features: Vec<String>,
    #[serde(default)]
    pub data_limit_reached: bool,
    pub device_name: Option<String>,
    pub contribution: Option<DeviceContribution>,
    pub unused_cores: Option<UnusedCoresView>,
    #[serde(default)]
    pub handicaps: Vec<HandicapView>,
    pub browser: Option<String>,
    #[serde(default)]
    pub languages: Vec<String>,
}

#[derive(Debug, Clone, Deserialize)]
pub struct UnusedCoresView {
    pub count: u64,
    pub advice: String,
}

#[derive(Debug, Clone, Deserialize)]
pub struct HandicapView {
    pub kind: String,
    /// Completes "The device …".
    pub problem: String,
    pub remedy: String,
}

/// A view of `InviteCreated`.
#[derive(Clone, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct InviteView {
    #[serde(flatten)]
    pub links: NetworkLinks,
    pub phrase_code: Option<String>,
    pub expires_at: Option<IsoTime>,
    pub ttl_sec: Option<u64>,
    pub max_uses: Option<u32>,
    pub group: Option<GroupName>,
    pub network: Option<NetworkLinks>,
    #[serde(default)]
    pub other_networks: Vec<NetworkLinks>,
}

/// Omits the links and the phrase, which are credentials.
impl fmt::Debug for InviteView {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("InviteView").finish_non_exhaustive()
    }
}

/// A view of the response to `GET /api/jobs/:id/events`.
#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct EventPage {
    pub events: Vec<EventView>,
    pub has_more: bool,
}

#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct EventView {
    pub seq: u64,
    pub shard_index: Option<u64>,
    pub worker_id: Option<String>,
    /// Only a `shard_failed` event has an error.
    pub error: Option<String>,
    #[serde(default)]
    pub result: Box<RawValue>,
}

#[cfg(test)]
mod tests {
    use http_api::{JobState, WorkerList, WorkerRow};
    use serde::Serialize;
    use serde_json::json;
    use shared::wire::DeviceFacts;

    use super::*;

    fn view<V: DeserializeOwned>(sent: &impl Serialize) -> V {
        serde_json::from_str(&serde_json::to_string(sent).unwrap()).unwrap()
    }

    #[test]
    fn job_view_reads_a_job_state_and_keeps_its_json() {
        let state = r#"{"jobId": "0b1e0000-0000-4000-8000-000000000000", "status": "done",
            "controlState": "paused", "executionModel": "sharded",
            "task": {"op": "run_js", "executionModel": "sharded", "controlState": "paused", "timeoutMs": 0,
                "codeBytes": 1, "hasArgs": false, "seed": "1", "random": "seeded", "name": "f.js",
                "shards": {"total": 3, "completed": 2, "failed": 1}},
            "result": {"aggregate": 1e999}, "error": "e", "waiting": "w", "loading": 4, "progress": 0.5, "key": "k",
            "createdAt": "2026-01-01T00:00:00.000Z"}"#;
        let state: JobState = serde_json::from_str(state).unwrap();
        let read: JobWithResult = view(&state);
        assert_eq!(read.aggregate().map(RawValue::get), Some("1e999"));
        assert!(RunView::of(read.result()).is_none());
        let job = read.parsed;
        assert_eq!(job.job_id, state.job_id.to_string());
        assert_eq!(job.control_state, ControlState::Paused);
        assert_eq!(job.execution_model, Some(ExecutionModel::Sharded));
        assert_eq!(job.task.shards.map(|it| it.failed), Some(1));
        assert_eq!(
            [job.task.name, job.error, job.waiting, job.key].map(Option::unwrap),
            ["f.js", "e", "w", "k"]
        );
        assert_eq!((job.loading, job.progress), (Some(4), Some(0.5)));
        assert_eq!(job.created_at.unwrap(), state.created_at.unwrap());
    }

    #[test]
    fn worker_view_reads_a_worker_list_with_unknown_features() {
        let mut row = WorkerRow::new("w".parse().unwrap(), 0, 4, 3, 1.0, &DeviceFacts::default());
        (row.memory_mb, row.gpu, row.data_limit_reached) = (Some(512), true, true);
        row.condition.draining = true;
        let mut sent = serde_json::to_value(WorkerList::from(vec![row])).unwrap();
        sent["workers"][0]["features"] = json!(["of-a-later-release"]);
        let list = view::<WithJson<WorkerListView>>(&sent).parsed;
        let worker = &list.workers[0];
        assert_eq!((list.count, list.total_slots), (1, 4));
        assert_eq!((worker.in_flight_count, worker.memory_mb), (3, Some(512)));
        assert!(worker.gpu && worker.data_limit_reached && worker.condition.draining);
        assert_eq!(worker.features, ["of-a-later-release"]);
    }
}
