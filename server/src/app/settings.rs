//! Settings for job limits and the metrics endpoint.

use std::time::Duration;

use http_api::validation::JobLimits;
use shared::job::FanOut;
use shared::limits::MAX_SAFE_INTEGER;

use crate::settings::{
    MIB, Reader, Secret, choice, header_secret, int, int_as, normal_path, secret, settings, size,
    text,
};

/// Lower bound of the result limit: a run's envelope gets nine tenths of the limit, and needs 4,096 bytes.
const MIN_RESULT_BYTES: usize = (4096 * 10usize).div_ceil(9);

settings! {
    /// Job limits.
    #[derive(Debug, Clone, Copy)]
    pub struct JobSettings: "Jobs";

    /// Maximum size of a job's code, in bytes.
    CUSTOM_JOB_MAX_CODE_BYTES = "32768", int(1024, MIB) => max_code_bytes: usize;
    /// Maximum size of a job's args as JSON, in bytes.
    CUSTOM_JOB_MAX_ARGS_BYTES = "32768", int(1024, MIB) => max_args_bytes: usize;
    /// Maximum size of the JSON of one result, in bytes; programs store larger results as files.
    CUSTOM_JOB_MAX_RESULT_BYTES = "1048576", int_as(1024, MIB, result_bytes) => max_result_bytes: usize;
    /// Maximum size of one result of a program, including the parts that are stored as files, in bytes.
    RESULT_MAX_BYTES = "256mb", size(MIB, 1024 * MIB) => max_output_bytes: u64;
    /// Function calls that no client has waited for during this time are cancelled, in seconds.
    CALLS_ABANDONED_SEC = "86400", int_as(1, 30 * 24 * 3600, |it| Some(Duration::from_secs(it))) => calls_abandoned: Duration;
    /// Maximum total size of the results that a job with the reducer collect may store, in bytes.
    JOB_MAX_COLLECT_BYTES = "1gb", size(MIB, MIB * MIB) => max_collect_bytes: u64;
    /// Result verification for jobs outside groups that do not request it: off, recommend (adds a note once anyone can
    /// join over the internet) or require (uses adaptive redundancy, and adds a note to a job that cannot be checked).
    JOB_REDUNDANCY = "recommend", choice(&["off", "recommend", "require"], checking) => checking: Checking;
    /// Shortest recommended timeout, in milliseconds; only reported to clients, not enforced.
    CUSTOM_JOB_MIN_TIMEOUT_MS = "0", int(0, MAX_SAFE_INTEGER) => min_timeout_ms: u64;
    /// Longest recommended timeout, in milliseconds; only reported to clients, not enforced.
    CUSTOM_JOB_MAX_TIMEOUT_MS = "9007199254740991", int(0, MAX_SAFE_INTEGER) => max_timeout_ms: u64;
    /// Timeout for jobs that do not set one, in milliseconds; 0 for none.
    CUSTOM_JOB_DEFAULT_TIMEOUT_MS = "0", int(0, MAX_SAFE_INTEGER) => default_timeout_ms: u64;
    /// Recommended minimum of units per shard; not enforced.
    SHARD_MIN_UNITS = "1", int(1, MAX_SAFE_INTEGER) => min_units: u64;
    /// Recommended maximum of a job's shards per worker or slot; not enforced.
    SHARD_MAX_PER_WORKER = "200", int(1, MAX_SAFE_INTEGER) => max_shards_per_worker: u64;
    /// Recommended maximum of shards per job; not enforced.
    SHARD_ABSOLUTE_MAX = "9007199254740991", int(100, MAX_SAFE_INTEGER) => max_shards: u64;
}

/// Verification policy for jobs outside groups that do not request it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Checking {
    Off,
    Recommend,
    Require,
}

fn checking(word: &str) -> Option<Checking> {
    match word {
        "off" => Some(Checking::Off),
        "recommend" => Some(Checking::Recommend),
        "require" => Some(Checking::Require),
        _ => None,
    }
}

fn result_bytes(bytes: u64) -> Option<usize> {
    let bytes = usize::try_from(bytes).ok()?;
    Some(bytes.max(MIN_RESULT_BYTES))
}

impl JobSettings {
    /// Reports contradictory bounds, and clamps the default between them.
    pub(crate) fn check(&mut self, reader: &mut Reader<'_>) {
        let (min, max) = (self.min_timeout_ms, self.max_timeout_ms);
        if min > max {
            let expected = format!("at most CUSTOM_JOB_MAX_TIMEOUT_MS, which is {max}");
            reader.reject(&CUSTOM_JOB_MIN_TIMEOUT_MS.setting, expected);
        }
        if self.default_timeout_ms > 0 {
            self.default_timeout_ms = self.default_timeout_ms.max(min).min(max);
        }
    }

    pub(crate) const fn limits(&self) -> JobLimits {
        JobLimits {
            max_code_bytes: self.max_code_bytes,
            max_args_bytes: self.max_args_bytes,
            default_timeout_ms: self.default_timeout_ms,
            max_collect_bytes: self.max_collect_bytes,
        }
    }

    /// Returns the limits behind the recommended number of shards.
    pub(crate) const fn fan_out(&self) -> FanOut {
        FanOut {
            min_units: self.min_units,
            max_per_worker: self.max_shards_per_worker,
            absolute_max: self.max_shards,
        }
    }
}

settings! {
    /// Path and token of the metrics endpoint.
    #[derive(Debug, Clone)]
    pub struct MonitorSettings: "Monitoring";

    /// Path of the Prometheus metrics endpoint, under BASE_PATH.
    METRICS_PATH = "/metrics/prometheus", text("a path in the format of BASE_PATH, below /metrics or not used by another route", metrics_path) => path: String;
    /// Bearer token for the metrics endpoint; without one, only direct requests from this machine may read it, and none if its proxy is trusted.
    METRICS_TOKEN = "", secret("empty, or at least 16 bytes of printable ASCII", header_secret) => token: Option<Secret>;
}

/// First path segments that other routes use.
const TAKEN: [&str; 14] = [
    "api",
    "assets",
    "client",
    "health",
    "healthz",
    "j",
    "licences",
    "p",
    "parallel-guide",
    "raytrace-viewer",
    "readyz",
    "sandbox",
    "worker",
    "ws",
];

fn metrics_path(text: &str) -> Option<String> {
    let path = normal_path(text)?.to_ascii_lowercase();
    let first = path.split('/').nth(1)?;
    let is_free = !TAKEN.contains(&first) && path != "/metrics";
    (is_free && !path.ends_with(".html")).then_some(path)
}
