//! Submitted jobs and their state.

use std::fmt;

use serde::de::value::MapAccessDeserializer;
use serde::de::{Error, MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::value::{RawValue, to_raw_value};
use shared::caption::JobPurpose;
use shared::group::GroupName;
use shared::ids::JobId;
use shared::job::{OnShardError, Policy, RunJs, WHEELS};
use shared::language::Language;
use shared::plan::{RandomMode, Sharding};
use shared::task::JobSpec;

use super::submit::ExecutionModel;
use super::{
    Checked, ControlState, IsoTime, JobCondition, JobStatus, ReducedResult, ReducerView,
    RunEnvelope, ShardFailure,
};

/// Response to submitting an `add` job.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct AddCreated {
    /// The job.
    #[serde(with = "super::text")]
    #[cfg_attr(feature = "schema", schemars(with = "String"))]
    pub job_id: JobId,
    /// Queued, or running if a worker was free.
    pub status: JobStatus,
}

/// Response to submitting a script or program.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct JobCreated {
    /// The job.
    #[serde(with = "super::text")]
    #[cfg_attr(feature = "schema", schemars(with = "String"))]
    pub job_id: JobId,
    /// A sharded job is running from the start.
    pub status: JobStatus,
    /// Running.
    pub control_state: ControlState,
    /// The execution model actually used.
    pub execution_model: ExecutionModel,
    /// A notice for the client, such as a downgrade or advice.
    pub note: Option<String>,
}

/// Response to pausing, resuming or cancelling a job.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct Controlled {
    /// Always true.
    pub ok: bool,
    /// The job.
    #[serde(with = "super::text")]
    #[cfg_attr(feature = "schema", schemars(with = "String"))]
    pub job_id: JobId,
    /// The new control state.
    pub control_state: ControlState,
}

/// Response to cancelling all jobs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Stopped {
    /// Always true.
    pub ok: bool,
    /// Number of jobs that were cancelled.
    pub stopped: u64,
}

/// State of a job.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct JobState {
    /// The job.
    #[serde(with = "super::text")]
    #[cfg_attr(feature = "schema", schemars(with = "String"))]
    pub job_id: JobId,
    /// The job's status.
    pub status: JobStatus,
    /// The state that its owner has requested.
    pub control_state: ControlState,
    /// Single or sharded.
    pub execution_model: ExecutionModel,
    /// The job's parameters.
    pub task: TaskView,
    /// Once it is done: an integer for `add`, a [`RunEnvelope`] for a single run, a
    /// [`ReducedResult`] for a sharded one.
    pub result: Option<Box<RawValue>>,
    /// The reason for its failure.
    pub error: Option<String>,
    /// If a shard's failure ended the job, the same reason for people: it begins with the program's own error.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error_message: Option<String>,
    /// The failure of a shard that ended the job, as fields.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<Box<ShardFailure>>,
    /// The reason why the results do not count, in words for people; only if the condition's `verdict` is `rejected`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub doubt: Option<String>,
    /// The reduced result of the shards completed so far; only for an unfinished or failed sharded job, and not with
    /// `collect`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub partial: Option<ReducedResult>,
    /// The job's current activity, or its outcome.
    #[serde(default)]
    pub condition: JobCondition,
    /// The reason why the job is blocked, in words for people.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waiting: Option<String>,
    /// Devices that are loading the job, while none runs it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub loading: Option<u64>,
    /// The finished part of the job, from 0 to 1, with the progress of running shards. Only once one has reported progress.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub progress: Option<f64>,
    /// The estimated time until the job is done, in milliseconds; omitted while that is unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time_left_ms: Option<u64>,
    /// Result verification statistics.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub checks: Option<Box<Checked>>,
    /// Sentences for people about facts that the result does not show: browsers that cannot run the program, and failed
    /// shards in the aggregate.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
    /// Name of the key that submitted it; `None` for `CLIENT_API_KEY`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// For a job of calls with a `session`: the id under which its client may report the script.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub session_id: Option<String>,
    /// Submission time; only in lists.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub created_at: Option<IsoTime>,
    /// Time of the last stored change; only in lists.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub updated_at: Option<IsoTime>,
    /// Number of contributing workers, if known; only in lists.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub workers: Option<u64>,
    /// Items or shards that failed for good, or 1 for a single run that threw; only in lists, and omitted if 0.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub failures: u64,
    /// Whether a search that is done has a hit; only in lists.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub found: Option<bool>,
}

pub(super) const fn is_zero(count: &u64) -> bool {
    *count == 0
}

/// Response to `GET /api/jobs`: newest first, without results.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct JobList {
    /// The jobs.
    pub jobs: Vec<JobState>,
    /// Cursor for the next page (`after`); `None` on the last page.
    pub next: Option<String>,
}

/// Returns the word that messages use for a job's shards. Each item of a dataset is one shard.
pub const fn unit_name(has_items: bool) -> &'static str {
    if has_items { "item" } else { "shard" }
}

impl JobState {
    /// See [`unit_name`].
    pub fn unit(&self) -> &'static str {
        unit_name(matches!(&self.task, TaskView::RunJs(task) if task.items.is_some()))
    }

    /// Returns the state that lists show, such as `waiting` or `nothing found`.
    pub fn word(&self) -> &'static str {
        let plain = self.status.word(self.control_state);
        self.condition.word().unwrap_or(plain)
    }

    pub fn is_sharded(&self) -> bool {
        self.execution_model == ExecutionModel::Sharded
    }

    /// Returns the result of a single run that is done.
    pub fn envelope(&self) -> Option<RunEnvelope> {
        serde_json::from_str(self.result.as_ref()?.get()).ok()
    }

    /// Returns the result of a sharded job that is done.
    pub fn reduced(&self) -> Option<ReducedResult> {
        serde_json::from_str(self.result.as_ref()?.get()).ok()
    }
}

impl From<RunEnvelope> for Box<RawValue> {
    fn from(envelope: RunEnvelope) -> Self {
        to_raw_value(&envelope).expect("an envelope has no unserialisable part")
    }
}

impl From<ReducedResult> for Box<RawValue> {
    fn from(result: ReducedResult) -> Self {
        to_raw_value(&result).expect("a reduced result has no unserialisable part")
    }
}

/// The kind and parameters of a job.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(tag = "op", rename_all = "snake_case")]
pub enum TaskView {
    /// Adds two integers.
    Add {
        /// First operand.
        a: i64,
        /// Second operand.
        b: i64,
    },
    /// Runs a script.
    RunJs(Box<RunJsTask>),
}

/// Requires `op` to be the first field, as it is when serialised. A derived implementation would accept any order, but
/// needs a second deserialiser that adds kilobytes to a page's WebAssembly.
impl<'de> Deserialize<'de> for TaskView {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(TaskVisitor)
    }
}

struct TaskVisitor;

impl<'de> Visitor<'de> for TaskVisitor {
    type Value = TaskView;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a task, its op first")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut fields: A) -> Result<TaskView, A::Error> {
        #[derive(Deserialize)]
        #[serde(rename_all = "snake_case")]
        enum Tag {
            Op,
        }
        #[derive(Deserialize)]
        #[serde(rename_all = "snake_case")]
        enum Op {
            Add,
            RunJs,
        }
        #[derive(Deserialize)]
        struct Add {
            a: i64,
            b: i64,
        }
        let op: Option<(Tag, Op)> = fields.next_entry()?;
        let (Tag::Op, op) = op.ok_or_else(|| A::Error::missing_field("op"))?;
        let others = MapAccessDeserializer::new(fields);
        Ok(match op {
            Op::Add => {
                let Add { a, b } = Add::deserialize(others)?;
                TaskView::Add { a, b }
            }
            Op::RunJs => TaskView::RunJs(Box::deserialize(others)?),
        })
    }
}

/// A script, without its code and args.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct RunJsTask {
    /// Single or sharded.
    pub execution_model: ExecutionModel,
    /// The state that its owner has requested.
    pub control_state: ControlState,
    /// Time limit of one run in milliseconds; 0 for none.
    pub timeout_ms: u64,
    /// Bytes of code.
    pub code_bytes: usize,
    /// The args are not null.
    pub has_args: bool,
    /// Shard sizes; sharded jobs only.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shard_config: Option<ShardConfig>,
    /// The reducer; sharded jobs only.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reducer: Option<ReducerView>,
    /// Shard progress; sharded jobs only.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shards: Option<ShardCounts>,
    /// Seed of `Math.random`.
    #[serde(with = "super::text")]
    #[cfg_attr(feature = "schema", schemars(with = "String"))]
    pub seed: u64,
    /// The source of `Math.random`.
    pub random: RandomMode,
    /// Whether the program's clocks are deterministic; omitted if false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub deterministic: bool,
    /// Scheduling weight; omitted if 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub priority: Option<u8>,
    /// Policy for failed shards; omitted if they are passed to the reducer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub on_shard_error: Option<OnShardError>,
    /// False if speculative execution of stragglers is off.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub speculation: Option<bool>,
    /// The job fails once this many items or shards have failed for good.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_failures: Option<u64>,
    /// The program's language; only for `POST /api/jobs/run`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub language: Option<Language>,
    /// Display name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The input dataset.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub items: Option<String>,
    /// The Python packages that devices load, with their dependencies. An uploaded wheel is listed by its hash.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub packages: Vec<String>,
    /// The only group whose devices run the job.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<GroupName>,
    /// The group that checks the results.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verify_on: Option<GroupName>,
    /// Whether only its own key and admin keys can see the job; omitted if false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub private: bool,
    /// A description for the volunteers whose devices run the job, up to 200 characters.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub purpose: Option<JobPurpose>,
}

/// The division of a job into shards.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct ShardConfig {
    /// Units in all shards.
    pub total_units: u64,
    /// Units in every shard but perhaps the last.
    pub units_per_shard: u64,
    /// Number of shards.
    pub total_shards: u64,
}

impl From<Sharding> for ShardConfig {
    fn from(sharding: Sharding) -> Self {
        Self {
            total_units: sharding.total_units(),
            units_per_shard: sharding.units_per_shard(),
            total_shards: sharding.total_shards(),
        }
    }
}

/// Shard progress of a job.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ShardCounts {
    /// All shards.
    pub total: u64,
    /// Shards that were reduced, whether or not their run succeeded.
    pub completed: u64,
    /// Shards that were given up.
    pub failed: u64,
}

impl TaskView {
    /// Returns the client view of a job. `completed` and `failed` count its shards.
    pub fn new(spec: &JobSpec, control_state: ControlState, completed: u64, failed: u64) -> Self {
        match spec {
            JobSpec::Add(operands) => Self::Add {
                a: operands.a,
                b: operands.b,
            },
            JobSpec::RunJs(run) => Self::RunJs(Box::new(RunJsTask::new(
                run,
                control_state,
                completed,
                failed,
            ))),
            JobSpec::Program(program) => Self::RunJs(Box::new(RunJsTask {
                language: Some(program.language),
                name: Some(program.name.clone()),
                items: program.data.map(|data| data.dataset.to_string()),
                packages: (program.files.keys())
                    .filter_map(|file| file.strip_circumfix(WHEELS, ".whl"))
                    .map(str::to_owned)
                    .collect(),
                ..RunJsTask::new(&program.run, control_state, completed, failed)
            })),
        }
    }
}

impl RunJsTask {
    fn new(run: &RunJs, control_state: ControlState, completed: u64, failed: u64) -> Self {
        let sharding = run.sharding();
        let Policy {
            priority,
            on_shard_error,
            speculation,
            max_failures,
        } = run.policy;
        let defaults = Policy::default();
        let (random, deterministic) = run.random.api_form();
        Self {
            execution_model: run.plan.into(),
            control_state,
            timeout_ms: run.timeout_ms,
            code_bytes: run.code.len(),
            has_args: run.args != "null",
            shard_config: sharding.map(ShardConfig::from),
            reducer: run.reducer.as_ref().map(ReducerView::from),
            shards: sharding.map(|sharding| ShardCounts {
                total: sharding.total_shards(),
                completed,
                failed,
            }),
            seed: run.seed,
            random,
            deterministic,
            priority: (priority != defaults.priority).then(|| priority.weight()),
            on_shard_error: (on_shard_error != defaults.on_shard_error).then_some(on_shard_error),
            speculation: (speculation != defaults.speculation).then_some(speculation),
            max_failures,
            language: None,
            name: None,
            items: None,
            packages: Vec::new(),
            group: run.access.group.clone(),
            verify_on: run.access.verify_on.clone(),
            private: run.access.is_private,
            purpose: run.purpose.clone(),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::validation::{JobLimits, parse_add, parse_run_js};

    fn job_id() -> JobId {
        "0b1e0000-0000-4000-8000-000000000000".parse().unwrap()
    }

    fn spec(body: serde_json::Value) -> JobSpec {
        let limits = JobLimits {
            max_code_bytes: 1000,
            max_args_bytes: 1000,
            default_timeout_ms: 0,
            max_collect_bytes: 1 << 20,
        };
        parse_run_js(&body, &limits, u64::MAX).unwrap()
    }

    fn state(spec: &JobSpec, status: JobStatus) -> JobState {
        JobState {
            job_id: job_id(),
            status,
            control_state: ControlState::Running,
            execution_model: spec.plan().into(),
            task: TaskView::new(spec, ControlState::Running, 4, 1),
            result: None,
            error: None,
            error_message: None,
            failure: None,
            doubt: None,
            partial: None,
            condition: Default::default(),
            waiting: None,
            loading: None,
            progress: None,
            time_left_ms: None,
            checks: None,
            notes: Vec::new(),
            key: None,
            session_id: None,
            created_at: None,
            updated_at: None,
            workers: None,
            failures: 0,
            found: None,
        }
    }

    #[test]
    fn sharded_job_serialises_as_documented() {
        let spec = spec(json!({
            "code": "return 1", "executionModel": "sharded",
            "shardConfig": {"totalUnits": 95, "unitsPerShard": 10},
        }));
        assert_eq!(
            serde_json::to_string(&state(&spec, JobStatus::Running)).unwrap(),
            concat!(
                r#"{"jobId":"0b1e0000-0000-4000-8000-000000000000","status":"running","#,
                r#""controlState":"running","executionModel":"sharded","#,
                r#""task":{"op":"run_js","executionModel":"sharded","controlState":"running","#,
                r#""timeoutMs":0,"codeBytes":8,"hasArgs":true,"#,
                r#""shardConfig":{"totalUnits":95,"unitsPerShard":10,"totalShards":10},"#,
                r#""reducer":{"type":"sum","fields":["hits","samples"]},"#,
                r#""shards":{"total":10,"completed":4,"failed":1},"#,
                r#""seed":"18446744073709551615","random":"seeded"},"#,
                r#""result":null,"error":null,"condition":{"working":false}}"#
            )
        );
    }

    #[test]
    fn a_single_job_has_no_shards() {
        let spec = spec(json!({"code": "return 1", "args": null, "random": "system"}));
        let task = serde_json::to_value(TaskView::new(&spec, ControlState::Running, 0, 0)).unwrap();
        assert_eq!(
            task,
            json!({
                "op": "run_js", "executionModel": "single", "controlState": "running",
                "timeoutMs": 0, "codeBytes": 8, "hasArgs": false,
                "seed": "18446744073709551615", "random": "system",
            })
        );
    }

    #[test]
    fn an_add_job_shows_its_operands() {
        let spec = parse_add(&json!({"a": 2, "b": 40})).unwrap();
        let task = TaskView::new(&spec, ControlState::Running, 0, 0);
        assert_eq!(
            serde_json::to_string(&task).unwrap(),
            r#"{"op":"add","a":2,"b":40}"#
        );
    }

    #[test]
    fn submission_responses_serialise_as_documented() {
        let created = JobCreated {
            job_id: job_id(),
            status: JobStatus::Queued,
            control_state: ControlState::Running,
            execution_model: ExecutionModel::Single,
            note: None,
        };
        assert_eq!(
            serde_json::to_string(&created).unwrap(),
            concat!(
                r#"{"jobId":"0b1e0000-0000-4000-8000-000000000000","status":"queued","#,
                r#""controlState":"running","executionModel":"single","note":null}"#
            )
        );
        let added = AddCreated {
            job_id: job_id(),
            status: JobStatus::Running,
        };
        assert_eq!(
            serde_json::to_string(&added).unwrap(),
            r#"{"jobId":"0b1e0000-0000-4000-8000-000000000000","status":"running"}"#
        );
    }

    #[test]
    fn job_state_round_trips_with_verbatim_result() {
        let spec = spec(json!({"code": "return 1"}));
        let mut done = state(&spec, JobStatus::Done);
        done.result = Some(RawValue::from_string(r#"{"a": 1.0}"#.into()).unwrap());
        done.waiting = Some("no worker".into());
        let text = serde_json::to_string(&done).unwrap();
        assert!(text.contains(
            r#""result":{"a": 1.0},"error":null,"condition":{"working":false},"waiting":"no worker""#
        ));
        let read: JobState = serde_json::from_str(&text).unwrap();
        assert_eq!(serde_json::to_string(&read).unwrap(), text);
        assert!(read.envelope().is_none() && read.reduced().is_none());
    }
}
