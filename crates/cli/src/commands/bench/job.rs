//! A benchmark job, and the `Side` trait that runs it locally or on a cluster.

use serde_json::{Map, Value};

use super::presets::Preset;
use crate::failure::Failure;
use crate::progress::Progress;

/// The size of a job.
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
    /// What its script gets, wherever it runs.
    pub(super) fn args(&self) -> Map<String, Value> {
        let mut args = self.preset.args.clone();
        args.insert("benchmark".into(), self.preset.name.as_str().into());
        args
    }

    /// The sums that the preset names, of all `numbers` that a script gave.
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

/// How a job went.
#[derive(Debug, Clone)]
pub(super) struct Outcome {
    pub(super) seconds: f64,
    pub(super) sums: Map<String, Value>,
}

/// Where jobs can run.
pub(super) trait Side {
    /// `local` or `cluster`.
    fn name(&self) -> &'static str;

    /// What it is, in a line for people.
    fn about(&self) -> String;

    /// How many shards it works on at the same time.
    fn slots(&self) -> u64;

    /// Runs a job to its end.
    fn run(&mut self, job: &Job<'_>, progress: &Progress) -> Result<Outcome, Failure>;

    /// Becomes ready for the next job after one that failed, or says why there need be none.
    fn recover(&mut self) -> Result<(), Failure>;
}
