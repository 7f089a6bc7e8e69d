//! The script submission request, shared by all clients and the server. An add job is sent as its
//! [`Operands`](shared::job::Operands).
//!
//! Optional fields are `Option`s and are omitted when `None`. This module defines only names and shapes; validation and
//! defaults are in `job`.

use std::fmt;

use serde::{Deserialize, Serialize, Serializer};
use serde_json::Value;
use serde_json::value::{RawValue, to_raw_value};
use shared::caption::JobPurpose;
use shared::group::GroupName;
use shared::job::{Access, OnShardError, Priority};
use shared::plan::{Plan, RandomMode, Sharding};

use super::ReducerView;

/// The body of `POST /api/jobs/run-js`. `R` is the reducer, either as requested or as parsed by the server.
///
/// ```
/// # use http_api::{ReducerView, RunJsRequest};
/// # use shared::plan::{Plan, Sharding};
/// let request = RunJsRequest {
///     plan: Some(Plan::Sharded(Sharding::new(95, 10)?)),
///     reducer: Some(ReducerView::new("collect")),
///     ..RunJsRequest::new("return args.x * __BRAIN__.offset")
/// };
/// # Ok::<_, shared::plan::PlanError>(())
/// ```
#[derive(Debug, Clone, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct RunJsRequest<R = ReducerView> {
    /// The body of an async function of `args` and `console`.
    pub code: String,
    /// Arguments passed to the script.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub args: Option<Args>,
    /// Time limit of one run in milliseconds; 0 for none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub timeout_ms: Option<u64>,
    /// Single or sharded: the fields `executionModel` and `shardConfig`.
    #[serde(flatten, serialize_with = "plan_members")]
    #[cfg_attr(feature = "schema", schemars(with = "PlanMembers"))]
    pub plan: Option<Plan>,
    /// The reducer that combines the shards' results.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reducer: Option<R>,
    /// If false, a sharded job waits when there are too few slots, instead of becoming a single run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub allow_downgrade: Option<bool>,
    /// Seed of `Math.random`.
    #[serde(
        skip_serializing_if = "Option::is_none",
        serialize_with = "decimal_text"
    )]
    #[cfg_attr(feature = "schema", schemars(with = "Option<String>"))]
    pub seed: Option<u64>,
    /// Whether the seed is used.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub random: Option<RandomMode>,
    /// Scheduling weight relative to other jobs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub priority: Option<Priority>,
    /// Policy for a shard that fails on every attempt.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub on_shard_error: Option<OnShardError>,
    /// Whether a shard that takes far longer than the others gets a second worker.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub speculation: Option<bool>,
    /// The job fails once this many items or shards have failed for good.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_failures: Option<u64>,
    /// A description for the volunteers whose devices run the job, up to 200 characters.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub purpose: Option<JobPurpose>,
    /// The fields `requires.group` and `private`.
    #[serde(flatten, serialize_with = "access_fields")]
    #[cfg_attr(feature = "schema", schemars(with = "AccessFields"))]
    pub access: Access,
}

impl RunJsRequest {
    /// Creates a request with no optional fields.
    pub fn new(code: impl Into<String>) -> Self {
        Self {
            code: code.into(),
            args: None,
            timeout_ms: None,
            plan: None,
            reducer: None,
            allow_downgrade: None,
            seed: None,
            random: None,
            priority: None,
            on_shard_error: None,
            speculation: None,
            max_failures: None,
            access: Access::default(),
            purpose: None,
        }
    }
}

/// One JSON value, kept as text so that numbers keep all their digits.
#[derive(Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(transparent)]
pub struct Args(Box<RawValue>);

impl Args {
    /// Checks that `text` is one JSON value, and keeps it verbatim apart from surrounding whitespace.
    pub fn from_text(text: &str) -> serde_json::Result<Self> {
        serde_json::from_str(text).map(Self)
    }

    pub fn text(&self) -> &str {
        self.0.get()
    }
}

impl From<&Value> for Args {
    fn from(value: &Value) -> Self {
        Self(to_raw_value(value).expect("a JSON value can be written"))
    }
}

impl From<Value> for Args {
    fn from(value: Value) -> Self {
        Self::from(&value)
    }
}

impl From<Args> for String {
    fn from(Args(json): Args) -> Self {
        Box::<str>::from(json).into_string()
    }
}

impl fmt::Debug for Args {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "[{} bytes]", self.text().len())
    }
}

/// The execution model of a job.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum ExecutionModel {
    /// One run on one worker.
    Single,
    /// In shards.
    Sharded,
}

impl From<Plan> for ExecutionModel {
    fn from(plan: Plan) -> Self {
        match plan {
            Plan::Single => Self::Single,
            Plan::Sharded(_) => Self::Sharded,
        }
    }
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
struct PlanMembers {
    #[serde(skip_serializing_if = "Option::is_none")]
    execution_model: Option<ExecutionModel>,
    #[serde(skip_serializing_if = "Option::is_none")]
    shard_config: Option<Sharding>,
}

fn plan_members<S: Serializer>(plan: &Option<Plan>, serializer: S) -> Result<S::Ok, S::Error> {
    let members = plan.map(|plan| PlanMembers {
        execution_model: Some(plan.into()),
        shard_config: plan.sharding(),
    });
    members.serialize(serializer)
}

#[derive(Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
struct AccessFields {
    #[serde(skip_serializing_if = "Option::is_none")]
    requires: Option<RequiredGroup>,
    /// Only this key and admin keys can see the job.
    #[serde(skip_serializing_if = "Option::is_none")]
    private: Option<bool>,
}

#[derive(Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
struct RequiredGroup {
    /// The only group whose devices run the job, which is then private.
    group: GroupName,
}

fn access_fields<S: Serializer>(access: &Access, serializer: S) -> Result<S::Ok, S::Error> {
    let fields = AccessFields {
        requires: access.group.clone().map(|group| RequiredGroup { group }),
        private: access.is_private.then_some(true),
    };
    fields.serialize(serializer)
}

/// Serialises a seed as a string, because JavaScript rounds JSON numbers above 2^53.
fn decimal_text<S: Serializer>(number: &Option<u64>, serializer: S) -> Result<S::Ok, S::Error> {
    number
        .map(|number| number.to_string())
        .serialize(serializer)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unset_fields_are_omitted() {
        let request = serde_json::to_string(&RunJsRequest::new("return 1")).unwrap();
        assert_eq!(request, r#"{"code":"return 1"}"#);
    }

    #[test]
    fn args_keep_their_digits() {
        let args = Args::from_text(" {\"b\": 1.0, \"a\": 123456789012345678901} ").unwrap();
        assert_eq!(args.text(), r#"{"b": 1.0, "a": 123456789012345678901}"#);
        Args::from_text("{} {}").unwrap_err();
    }
}
