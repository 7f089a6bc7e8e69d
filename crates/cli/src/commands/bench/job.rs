//! A benchmark job, and the `Side` trait that runs it locally or on a cluster.

use serde_json::{Map, Value};

use super::presets::Preset;
use crate::terminal::failure::Failure;
use crate::terminal::progress::Progress;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Size {
    pub(super) units: u64,
    pub(super) units_per_shard: u64,
}

/// One benchmark at one size.
#[derive(Debug)]
pub(super) struct Job<'a> {
    pub(super) code: &'a str,
    pub(super) preset: &'a Preset,
    pub(super) size: Size,
}

impl Job<'_> {
    /// Returns the script's `args`, which are the same on both sides.
    pub(super) fn args(&self) -> Map<String, Value> {
        let mut args = self.preset.args.clone();
        args.insert("benchmark".into(), self.preset.name.as_str().into());
        args
    }

    /// Picks the preset's sum fields from the `numbers` that a script returned.
    pub(super) fn sums(&self, numbers: &Value) -> Result<Map<String, Value>, Failure> {
        let fields = &self.preset.sum_fields;
        let mut sums = Map::new();
        if fields.iter().any(|field| field == "*") {
            let all = numbers.as_object().into_iter().flatten();
            let all = all.filter(|(_, value)| value.is_number());
            sums.extend(all.map(|(field, value)| (field.clone(), value.clone())));
        }
        for field in fields.iter().filter(|field| *field != "*") {
            let number = Some(&numbers[field]).filter(|value| value.is_number());
            let number = number.ok_or_else(|| {
                let name = &self.preset.name;
                Failure::message(format!("{name}: the script returned no number '{field}'"))
            })?;
            sums.insert(field.clone(), number.clone());
        }
        Ok(sums)
    }
}

/// The duration and sums of one finished job.
#[derive(Debug, Clone)]
pub(super) struct Outcome {
    pub(super) seconds: f64,
    pub(super) sums: Map<String, Value>,
}

/// One side of the comparison: this machine or a cluster.
pub(super) trait Side {
    /// Returns `local` or `cluster`.
    fn name(&self) -> &'static str;

    /// Returns a one-line description for the report.
    fn about(&self) -> String;

    /// Returns the number of shards that run in parallel.
    fn slots(&self) -> u64;

    /// Runs a job and waits for it to finish.
    fn run(&mut self, job: &Job<'_>, progress: &Progress) -> Result<Outcome, Failure>;

    /// Prepares for the next job after a failed one. Fails if this side cannot continue.
    fn recover(&mut self) -> Result<(), Failure>;
}
