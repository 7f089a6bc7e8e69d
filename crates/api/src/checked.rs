//! Result verification statistics.

use serde::{Deserialize, Serialize};
use shared::ids::WorkerId;

use super::JsNumber;

/// Result verification statistics; present only for jobs whose results are compared.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase", default)]
pub struct Checked {
    /// Shards whose results were compared.
    pub checked: u64,
    /// Compared shards on which devices of the same numeric class disagreed.
    pub differing: u64,
    /// An example of two differing results.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub difference: Option<String>,
    /// An example of two differing results from devices whose browsers, CPUs or settings differ. These earn no strike.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub browser_difference: Option<String>,
    /// Results that were outvoted by devices of the same numeric class.
    pub refuted: u64,
    /// Workers that returned outvoted results.
    #[cfg_attr(feature = "schema", schemars(with = "Vec<String>"))]
    pub refuted_workers: Vec<WorkerId>,
    /// Other results of those workers that were discarded as a consequence.
    pub undone: u64,
    /// Shards with a result that awaits confirmation.
    pub waiting: u64,
    /// Compared shards whose devices shared a network, and so may all belong to one person.
    pub in_one_network: u64,
    /// The program is not reproducible, so verification has stopped.
    pub is_unrepeatable: bool,
    /// Estimate of undetected wrong results, based on the outvoted ones; only for reproducible programs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub wrong: Option<WrongResults>,
}

/// Estimated number of wrong results.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct WrongResults {
    /// Expected value.
    pub expected: JsNumber,
    /// Upper bound at 95 % confidence.
    pub at_most: JsNumber,
}

impl WrongResults {
    /// Rounds both numbers to hundredths, the limit of the estimate's precision.
    pub fn about(expected: f64, at_most: f64) -> Self {
        let [expected, at_most] =
            [expected, at_most].map(|it| JsNumber((it * 100.0).round() / 100.0));
        Self { expected, at_most }
    }
}

impl Checked {
    /// The advice for a [`Self::browser_difference`].
    pub const REMEDY: &str = "for the last digits of numbers, use Math.pow instead of **, or set or raise `tolerance` (as in --tolerance 1e-9); for numbers and dates that were formatted as text, return the plain values; for local times, set `timeZone`; for a NaN, whose sign depends on the processor (ARM or x86), neither print that sign nor return its raw bytes; or use devices with the same browser and processor";

    /// Returns the note of a job whose checks have stopped, because its program is not reproducible.
    pub fn stop_note(&self) -> Option<String> {
        let difference = self.difference.as_deref().unwrap_or_default();
        self.is_unrepeatable.then(|| format!(
            "the program returns a different result each time, such as {difference}; its results were not checked any further"
        ))
    }

    /// Adds the statistics of other checks of the same job.
    pub fn merge(&mut self, other: Self) {
        self.checked += other.checked;
        self.differing += other.differing;
        self.difference = self.difference.take().or(other.difference);
        self.browser_difference = self.browser_difference.take().or(other.browser_difference);
        self.refuted += other.refuted;
        for worker in other.refuted_workers {
            if !self.refuted_workers.contains(&worker) {
                self.refuted_workers.push(worker);
            }
        }
        self.undone += other.undone;
        self.waiting += other.waiting;
        self.in_one_network += other.in_one_network;
        self.is_unrepeatable |= other.is_unrepeatable;
        self.wrong = match (self.wrong, other.wrong) {
            (Some(own), Some(other)) => Some(WrongResults::about(
                own.expected.0 + other.expected.0,
                own.at_most.0 + other.at_most.0,
            )),
            (own, other) => own.or(other),
        };
    }
}
