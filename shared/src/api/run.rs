//! The body of `POST /api/jobs/run`: a program with its data.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::ReducerView;
use super::submit::Args;
use crate::plan::RandomMode;
use crate::spec::language::Language;
use crate::spec::policy::{OnShardError, Priority};

/// How much of what devices return is confirmed by others.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum RedundancyName {
    /// Nothing: the first answer counts.
    #[default]
    None,
    /// Every shard.
    Quorum,
    /// All of devices that have not proved themselves, and a sample of the others'.
    Adaptive,
}

/// A result as `GET /api/jobs/{id}/results` has it in a row.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct KnownRow {
    /// Number of the item or shard, from 0.
    pub index: u64,
    /// What the program returns for it.
    pub value: serde_json::Value,
}

/// The packages that a server has for Python programs: `GET /api/packages`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct PackageList {
    /// In the order of their names.
    pub packages: Vec<PackageView>,
}

/// A package of a [`PackageList`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct PackageView {
    /// As a job asks for it.
    pub name: String,
    /// As its wheel says.
    pub version: String,
}

/// The body of `POST /api/jobs/run`; what is `None` is left out. One of `code` and `program` is there.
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
    /// What the program gets beside its item.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub args: Option<Args>,
    /// Stored files by the names under which job code sees them.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub files: BTreeMap<String, String>,
    /// Packages for Python: names of those that the server has, or hashes of stored wheels.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub packages: Vec<String>,
    /// A data set: one shard an item.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub items: Option<String>,
    /// Instead of `items`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub units: Option<u64>,
    /// Defaults to a thousandth of them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub units_per_shard: Option<u64>,
    /// Time limit of one run in milliseconds; 0 for none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub timeout_ms: Option<u64>,
    /// How results are folded.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reducer: Option<ReducerView>,
    /// Seed of `Math.random`, in decimal digits.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub seed: Option<String>,
    /// Whether the seed is used.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub random: Option<RandomMode>,
    /// Whether clocks, too, follow from what the program does.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deterministic: Option<bool>,
    /// Weight beside other jobs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub priority: Option<Priority>,
    /// What becomes of an item or shard that failed on every try.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub on_shard_error: Option<OnShardError>,
    /// Whether stragglers get a second worker.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub speculation: Option<bool>,
    /// How much of what devices return is confirmed by others.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub redundancy: Option<RedundancyName>,
    /// Equal answers that a shard needs with `quorum`, 2 to 5; 2 unless said.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub quorum: Option<u8>,
    /// The share of answers of trusted devices that is checked with `adaptive`; 0.01 unless said.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub check_rate: Option<f64>,
    /// Relative difference up to which two numbers count as equal, such as 1e-9.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tolerance: Option<f64>,
    /// Results that you have computed yourself, up to 100. Where results are compared, those of the same shards are held
    /// to them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub known_results: Vec<KnownRow>,
    /// Shown everywhere.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
}
