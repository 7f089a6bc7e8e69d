//! Cluster metrics: workers, jobs and throughput.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use shared::ids::{JobId, ShardIndex, WorkerId};
use shared::plan::{ShardUnits, Sharding};
use shared::task::JobSpec;
use shared::wire::DeviceFacts;

use super::{ControlState, ExecutionModel, IsoTime, JobStatus, JsNumber, WorkerCondition};

/// `GET /api/metrics/cluster`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ClusterMetrics {
    /// Time of this snapshot.
    pub now: IsoTime,
    /// Worker metrics.
    pub workers: WorkersMetrics,
    /// Job and queue metrics.
    pub runtime: RuntimeMetrics,
    /// Recent throughput.
    #[serde(default)]
    pub activity: Activity,
    /// The use of the storage quota.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub storage: Option<super::StorageMetrics>,
}

/// Recently completed shards per interval, oldest first.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct Activity {
    /// Length of an interval, in milliseconds.
    pub every_ms: u64,
    /// Shards completed in each interval; the last interval is still open.
    pub completed: Vec<u64>,
}

/// Worker metrics. Also the response to `GET /api/worker/metrics`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct WorkersMetrics {
    /// Time of this snapshot.
    pub now: IsoTime,
    /// The calling worker; null for a client or an unknown worker.
    #[serde(rename = "self")]
    pub own: Option<WorkerMetrics>,
    /// Current and former workers, the largest contributors first.
    pub workers: Vec<WorkerMetrics>,
    /// Totals over all workers, including unlisted ones.
    pub totals: WorkerTotals,
}

/// Connection state of a worker.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum WorkerPresence {
    /// Connected, without an attempt.
    Idle,
    /// Connected, with at least one attempt.
    Busy,
    /// Not connected.
    Offline,
}

/// A worker's statistics since the server started. A run counts once, for the worker whose result was stored.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct WorkerMetrics {
    /// The worker's id.
    pub worker_id: WorkerId,
    /// Whether it is connected.
    pub connected: bool,
    /// Idle, busy or offline.
    pub state: WorkerPresence,
    /// Further status of a connected worker. A worker sees only its own, without its reputation.
    #[serde(flatten)]
    pub condition: WorkerCondition,
    /// Milliseconds since it was last seen.
    pub last_seen_ms: u64,
    /// Assigned attempts without a result yet.
    pub in_flight_count: u32,
    /// Shards that it can run concurrently; for an offline worker, the last value.
    pub max_slots: u16,
    /// Slots without an attempt.
    pub available_slots: u16,
    /// True: every worker takes batches.
    pub supports_assign_batch: bool,
    /// Higher values get more work; 0 for an offline worker.
    pub dispatch_score: JsNumber,
    /// CPU cores that its device can contribute.
    pub resource_score: JsNumber,
    /// Units per second over about the last minute.
    pub throughput_units_per_sec: JsNumber,
    /// Number of reconnects.
    pub reconnects: u64,
    /// The worker's completed work.
    #[serde(flatten)]
    pub work: WorkCounts,
    /// Mean duration of its completed runs, in milliseconds.
    pub avg_duration_ms: JsNumber,
    /// The worker's device; null if unknown or withheld.
    pub capabilities: Option<Capabilities>,
    /// Time at which it first joined.
    pub first_seen_at: IsoTime,
    /// Time of its last stored result.
    pub last_job_at: Option<IsoTime>,
}

/// Counters of completed and failed work.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct WorkCounts {
    /// Runs whose results were stored: additions, single runs, and shards.
    pub completed_jobs: u64,
    /// Of these, additions.
    pub completed_add_jobs: u64,
    /// Of these, script runs, single or sharded.
    pub completed_run_js_jobs: u64,
    /// Of these, shards.
    pub completed_shards: u64,
    /// Failed attempts. A single run that throws is not counted: the error is its result.
    pub failed_jobs: u64,
    /// Of these, shard attempts: those that did not return, retried or not, and those whose result could not be
    /// reduced.
    pub failed_shards: u64,
    /// Units of the completed shards.
    pub contributed_units: u64,
    /// Total duration of the completed runs, in milliseconds.
    pub total_duration_ms: u64,
}

/// All workers together since the server started.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct WorkerTotals {
    /// Workers with statistics.
    pub workers_tracked: usize,
    /// Tracked workers that are connected.
    pub workers_connected: usize,
    /// Connected workers that their volunteer or an admin has paused.
    #[serde(default)]
    pub workers_paused: usize,
    /// Slots of the connected workers.
    #[serde(default)]
    pub slots: u64,
    /// Slots in use.
    #[serde(default)]
    pub slots_busy: u64,
    /// Unused slots of the paused workers.
    #[serde(default)]
    pub slots_paused: u64,
    /// As [`WorkCounts::completed_jobs`].
    pub completed_jobs: u64,
    /// As [`WorkCounts::completed_shards`].
    pub completed_shards: u64,
    /// As [`WorkCounts::failed_jobs`].
    pub failed_jobs: u64,
    /// As [`WorkCounts::failed_shards`].
    pub failed_shards: u64,
    /// As [`WorkCounts::contributed_units`].
    pub contributed_units: u64,
    /// As [`WorkCounts::total_duration_ms`].
    pub total_duration_ms: u64,
}

/// Device properties reported by a worker.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct Capabilities {
    /// Logical CPU cores.
    pub hardware_concurrency: Option<u32>,
    /// GiB of memory.
    #[serde(rename = "deviceMemoryGB")]
    pub device_memory_gb: Option<JsNumber>,
    /// `4g`, `3g`, …
    pub effective_type: Option<String>,
    /// Mbit/s.
    pub downlink_mbps: Option<JsNumber>,
    /// Milliseconds.
    pub rtt_ms: Option<JsNumber>,
    /// The user asked for less data.
    pub save_data: Option<bool>,
    /// The platform name reported by the browser.
    pub platform: Option<String>,
    /// `visible` or `hidden`.
    pub visibility: Option<String>,
    /// 0 to 1.
    pub battery_level: Option<JsNumber>,
    /// Whether it is charging.
    pub charging: Option<bool>,
    /// Time of the report.
    pub updated_at: IsoTime,
}

impl Capabilities {
    /// Converts a device report made at `updated_at`. Returns `None` if the report has none of these properties.
    pub fn new(device: &DeviceFacts, updated_at: IsoTime) -> Option<Self> {
        let known = Self {
            hardware_concurrency: device.hardware_concurrency,
            device_memory_gb: device.device_memory_gb.map(JsNumber),
            effective_type: device.effective_type.clone(),
            downlink_mbps: device.downlink_mbps.map(JsNumber),
            rtt_ms: device.rtt_ms.map(JsNumber),
            save_data: device.save_data,
            platform: device.platform.clone(),
            visibility: device.visibility.clone(),
            battery_level: device.battery_level.map(JsNumber),
            charging: device.charging,
            updated_at,
        };
        let is_silent = DeviceFacts {
            mobile: device.mobile,
            secure_context: device.secure_context,
            ..DeviceFacts::default()
        } == *device;
        (!is_silent).then_some(known)
    }
}

/// Job and queue metrics.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct RuntimeMetrics {
    /// Time of this snapshot.
    pub now: IsoTime,
    /// Runs waiting for a worker.
    pub queue_depth: u64,
    /// Runs assigned to a worker.
    pub active_assignments: u64,
    /// Job and shard counts.
    pub counters: JobCounters,
    /// The most recently changed jobs, newest first.
    pub jobs: Vec<JobMetrics>,
    /// Some of the shards that each worker holds.
    pub active_worker_shard_contexts: BTreeMap<WorkerId, Vec<ActiveShard>>,
}

/// Job and shard counts.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct JobCounters {
    /// Jobs and shards.
    pub total_jobs: u64,
    /// Jobs.
    pub visible_jobs: u64,
    /// Shards: all of unfinished jobs, and the completed ones of finished jobs.
    pub hidden_jobs: u64,
    /// Jobs waiting for a worker.
    pub queued: u64,
    /// Running jobs.
    pub running: u64,
    /// Jobs with a result.
    pub done: u64,
    /// Jobs that ended without a result, including cancelled ones.
    pub failed: u64,
    /// Jobs that their owner paused.
    pub paused_parents: u64,
    /// Jobs that their owner cancelled.
    pub cancelled_parents: u64,
    /// Shards waiting for a worker.
    pub hidden_queued: u64,
    /// Shards assigned to a worker.
    pub hidden_running: u64,
}

/// Summary of a job.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct JobMetrics {
    /// The job.
    #[serde(with = "super::text")]
    #[cfg_attr(feature = "schema", schemars(with = "String"))]
    pub job_id: JobId,
    /// The job's status.
    pub status: JobStatus,
    /// The state that its owner has requested.
    pub control_state: ControlState,
    /// The kind of job.
    #[serde(flatten)]
    pub task: TaskBrief,
    /// Display name; omitted if it has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// Name of the key that submitted it; omitted for `CLIENT_API_KEY`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// Single or sharded.
    pub execution_model: ExecutionModel,
    /// For a single run, its current or last worker; null if unknown.
    pub assigned_worker_id: Option<WorkerId>,
    /// Submission time.
    pub created_at: IsoTime,
    /// Time of the last change.
    pub updated_at: IsoTime,
    /// The job's current activity, or its outcome.
    #[serde(default)]
    pub condition: super::JobCondition,
    /// The reason why the job is blocked, in words for people; omitted if it is not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waiting: Option<String>,
    /// The estimated time until the job is done, in milliseconds; omitted while that is unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time_left_ms: Option<u64>,
    /// Whether the job is a single run that threw; omitted if false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub threw: bool,
    /// Shard progress; sharded jobs only.
    #[serde(flatten)]
    pub shards: Option<ShardProgress>,
}

/// The kind of a job, without its code and args.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(tag = "op", rename_all = "snake_case")]
pub enum TaskBrief {
    /// Adds two integers.
    Add {
        /// First operand.
        a: i64,
        /// Second operand.
        b: i64,
    },
    /// Runs a script.
    #[serde(rename_all = "camelCase")]
    RunJs {
        /// Time limit of one run in milliseconds; 0 for none.
        timeout_ms: u64,
    },
}

impl From<&JobSpec> for TaskBrief {
    fn from(spec: &JobSpec) -> Self {
        match spec {
            JobSpec::Add(operands) => Self::Add {
                a: operands.a,
                b: operands.b,
            },
            JobSpec::RunJs(_) | JobSpec::Program(_) => Self::RunJs {
                timeout_ms: spec.timeout_ms(),
            },
        }
    }
}

/// Shard progress of a job.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct ShardProgress {
    /// All shards.
    pub total_shards: u64,
    /// Shards that were reduced, whether or not their run succeeded.
    pub completed_shards: u64,
    /// Of these, those that did not return.
    pub failed_shards: u64,
}

/// A shard assigned to a worker.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct ActiveShard {
    /// A name for the shard.
    pub job_id: String,
    /// The shard's job.
    #[serde(with = "super::text")]
    #[cfg_attr(feature = "schema", schemars(with = "String"))]
    pub parent_job_id: JobId,
    /// Shard index, from 0.
    pub shard_index: u64,
    /// Shards of the job.
    pub total_shards: u64,
    /// Attempt number, from 1.
    pub attempt: u32,
    /// The context passed to its script.
    pub context: ShardContext,
}

/// The position of a shard in its job.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct ShardContext {
    /// The job.
    #[serde(with = "super::text")]
    #[cfg_attr(feature = "schema", schemars(with = "String"))]
    pub parent_job_id: JobId,
    /// Shard index, from 0.
    pub shard_id: u64,
    /// Shards of the job.
    pub total_shards: u64,
    /// Units of this shard.
    pub units: u64,
    /// Units of the job.
    pub total_units: u64,
    /// Units before this shard.
    pub offset: u64,
}

impl ShardContext {
    /// Returns `None` if the job has no such shard.
    pub fn new(job: JobId, sharding: Sharding, shard: ShardIndex) -> Option<Self> {
        let ShardUnits { units, offset } = sharding.units_of(shard)?;
        Some(Self {
            parent_job_id: job,
            shard_id: shard.0,
            total_shards: sharding.total_shards(),
            units,
            total_units: sharding.total_units(),
            offset,
        })
    }
}

#[cfg(test)]
mod tests {
    use shared::time::UnixMillis;

    use super::*;

    const NOW: IsoTime = IsoTime(UnixMillis(1_767_225_600_000));

    fn job(task: TaskBrief, shards: Option<ShardProgress>) -> JobMetrics {
        JobMetrics {
            name: None,
            key: None,
            job_id: "0b1e0000-0000-4000-8000-000000000000".parse().unwrap(),
            status: JobStatus::Running,
            control_state: ControlState::Running,
            task,
            execution_model: ExecutionModel::Single,
            assigned_worker_id: None,
            created_at: NOW,
            updated_at: NOW,
            condition: Default::default(),
            waiting: None,
            time_left_ms: None,
            threw: false,
            shards,
        }
    }

    #[test]
    fn job_metrics_round_trip_for_each_kind() {
        let shards = ShardProgress {
            total_shards: 10,
            completed_shards: 4,
            failed_shards: 1,
        };
        for (job, rest) in [
            (
                job(TaskBrief::Add { a: 2, b: 40 }, None),
                r#""op":"add","a":2,"b":40"#,
            ),
            (
                job(TaskBrief::RunJs { timeout_ms: 7 }, Some(shards)),
                r#""totalShards":10,"completedShards":4,"failedShards":1}"#,
            ),
        ] {
            let text = serde_json::to_string(&job).unwrap();
            assert!(text.contains(rest), "{text}");
            assert_eq!(serde_json::from_str::<JobMetrics>(&text).unwrap(), job);
        }
    }

    #[test]
    fn empty_device_report_has_no_capabilities() {
        let silent = DeviceFacts {
            secure_context: true,
            ..DeviceFacts::default()
        };
        assert_eq!(Capabilities::new(&silent, NOW), None);
        let known = DeviceFacts {
            save_data: Some(false),
            ..silent
        };
        let text = serde_json::to_string(&Capabilities::new(&known, NOW)).unwrap();
        assert_eq!(
            text,
            concat!(
                r#"{"hardwareConcurrency":null,"deviceMemoryGB":null,"effectiveType":null,"#,
                r#""downlinkMbps":null,"rttMs":null,"saveData":false,"platform":null,"#,
                r#""visibility":null,"batteryLevel":null,"charging":null,"#,
                r#""updatedAt":"2026-01-01T00:00:00.000Z"}"#
            )
        );
    }
}
