//! What came of comparing the answers of devices.

use serde::{Deserialize, Serialize};

use super::JsNumber;
use crate::ids::WorkerId;

/// The checks of a job; only of one whose answers are compared (addition).
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase", default)]
pub struct Checked {
    /// Shards of which answers were compared.
    pub checked: u64,
    /// Those of them on which devices that calculate alike differed.
    pub differing: u64,
    /// Two such answers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub difference: Option<String>,
    /// Answers that others have refuted.
    pub refuted: u64,
    /// Workers that gave some.
    #[cfg_attr(feature = "schema", schemars(with = "Vec<String>"))]
    pub refuted_workers: Vec<WorkerId>,
    /// Other answers of theirs that were dropped for it.
    pub undone: u64,
    /// Shards with an answer that waits for others.
    pub waiting: u64,
    /// Of the compared shards, those whose devices shared a network: they may all be one person's.
    pub in_one_network: u64,
    /// The program gives another result each time, so that its checks have ended.
    pub is_unrepeatable: bool,
    /// Wrong results that may count all the same, judged by those that were refuted; only where the program can be
    /// repeated.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub wrong: Option<WrongResults>,
}

/// How many results may be wrong.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct WrongResults {
    /// On average.
    pub expected: JsNumber,
    /// In 19 of 20 jobs there are no more.
    pub at_most: JsNumber,
}

impl WrongResults {
    /// To hundredths: nobody could tell more.
    pub fn about(expected: f64, at_most: f64) -> Self {
        let [expected, at_most] =
            [expected, at_most].map(|it| JsNumber((it * 100.0).round() / 100.0));
        Self { expected, at_most }
    }
}

impl Checked {
    /// Adds what came of other checks of the same job.
    pub fn merge(&mut self, other: Self) {
        self.checked += other.checked;
        self.differing += other.differing;
        self.difference = self.difference.take().or(other.difference);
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
