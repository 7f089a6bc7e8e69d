//! The body of `POST /api/jobs/run`: a program with its data.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use shared::caption::JobPurpose;
use shared::features::Feature;
use shared::group::GroupName;
use shared::job::{OnShardError, Priority};
use shared::language::Language;
use shared::plan::RandomMode;

use super::ReducerView;
use super::command::CommandFields;
use super::submit::Args;

/// The share of results that other devices verify.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum RedundancyName {
    /// None: the first result counts.
    #[default]
    None,
    /// Every shard.
    Quorum,
    /// All results of unproven devices, and a sample of the rest.
    Adaptive,
}

/// A known result, in the format of a line of `GET /api/jobs/{id}/results`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct KnownRow {
    /// Number of the item or shard, from 0.
    pub index: u64,
    /// The expected return value.
    pub value: serde_json::Value,
}

/// Results of an earlier job that a new one takes over instead of computing them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Reuse {
    /// The id of the earlier job.
    pub job: String,
    /// The hash of a stored JSON file with a list of `[EARLIER_INDEX, INDEX, COUNT]`, sorted by `INDEX`. A fourth number
    /// selects one of `otherJobs`, counted from 1.
    pub ranges: String,
    /// The ids of up to 31 further jobs.
    #[serde(rename = "otherJobs", default, skip_serializing_if = "Vec::is_empty")]
    pub other_jobs: Vec<String>,
}

impl Reuse {
    pub const MAX_OTHER_JOBS: usize = 31;
}

/// The packages that a server has for Python programs: `GET /api/packages`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct PackageList {
    /// Sorted by name.
    pub packages: Vec<PackageView>,
}

/// A package of a [`PackageList`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct PackageView {
    /// The name to use in a job.
    pub name: String,
    /// The version from its wheel.
    pub version: String,
    /// The top-level modules that it provides.
    #[serde(default)]
    pub imports: Vec<String>,
}

/// A job's requirements of a device.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct Requires {
    /// Memory for one shard, in MB. By default it is estimated from packages and files.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub memory_mb: Option<u32>,
    /// WebGPU, on devices whose volunteers have switched it on. For JavaScript only.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub gpu: bool,
    /// WebAssembly features.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub features: Vec<Feature>,
    /// Leaves out the group `local`, which is the browser that `cluster up` starts on the server's machine.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub other_machine: bool,
    /// The only group whose devices run the job, which is then private.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<GroupName>,
}

/// The body of `POST /api/jobs/run`. One of `code` and `program` is required.
#[derive(Debug, Clone, Default, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct RunRequest {
    /// Defaults to JavaScript.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub language: Option<Language>,
    /// The program as text.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub code: Option<String>,
    /// The hash of a stored file with the program.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub program: Option<String>,
    /// Arguments passed to the program along with its item.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub args: Option<Args>,
    /// Stored files by the names under which job code sees them.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub files: BTreeMap<String, String>,
    /// Packages for Python: names of those that the server has, or hashes of stored wheels.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub packages: Vec<String>,
    /// For WASI programs.
    #[serde(flatten)]
    pub command: CommandFields,
    /// The input dataset, with one shard per item.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub items: Option<String>,
    /// Instead of `items`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub units: Option<u64>,
    /// Defaults to a thousandth of `units`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub units_per_shard: Option<u64>,
    /// Time limit of one run in milliseconds; 0 for none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub timeout_ms: Option<u64>,
    /// The reducer that combines the results.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reducer: Option<ReducerView>,
    /// Seed of `Math.random`, in decimal digits.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub seed: Option<String>,
    /// Whether the seed is used.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub random: Option<RandomMode>,
    /// Whether the program's clocks are deterministic too.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deterministic: Option<bool>,
    /// The IANA name of the program's time zone; defaults to each device's own.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time_zone: Option<String>,
    /// The default locale of a JavaScript program, as a BCP 47 tag; defaults to `en-US`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub locale: Option<String>,
    /// Whether random numbers follow from the item instead of its index.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub seed_by_item: Option<bool>,
    /// Results to take over from an earlier job.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reuse: Option<Reuse>,
    /// Scheduling weight relative to other jobs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub priority: Option<Priority>,
    /// Policy for an item or shard that fails on every attempt.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub on_shard_error: Option<OnShardError>,
    /// Whether stragglers get a second worker.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub speculation: Option<bool>,
    /// The job fails once this many items or shards have failed for good.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_failures: Option<u64>,
    /// The share of results that other devices verify.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub redundancy: Option<RedundancyName>,
    /// Matching results that a shard needs with `quorum`, 2 to 5; defaults to 2.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub quorum: Option<u8>,
    /// Share of trusted devices' results that `adaptive` verifies; defaults to 0.01.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub check_rate: Option<f64>,
    /// Relative difference up to which two numbers count as equal, such as 1e-9.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tolerance: Option<f64>,
    /// Up to 100 results that you have computed yourself. If results are compared, those of the same shards must match
    /// them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub known_results: Vec<KnownRow>,
    /// Jobs with the same key, session, language and packages may share executors. 1 to 64 characters of
    /// `A-Z a-z 0-9 . _ -`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub session: Option<String>,
    /// The minimum that a device must offer.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub requires: Option<Requires>,
    /// The group that checks other devices' results, and whose own are final. `redundancy` then defaults to `adaptive`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub verify_on: Option<GroupName>,
    /// Only this key and admin keys can see the job.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub private: Option<bool>,
    /// A description for the volunteers whose devices run the job, up to 200 characters.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub purpose: Option<JobPurpose>,
    /// Display name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
}
