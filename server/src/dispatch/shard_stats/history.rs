//! Time series of a job's progress. When it is full, every second point is dropped and the sampling interval doubles.

use http_api::{JsNumber, ShardHistory, ShardPoint};
use shared::reduce::{Reducer, ReducerState};
use shared::time::UnixMillis;

const MAX_POINTS: usize = 200;
/// Time between the first points, in milliseconds.
const FIRST_EVERY_MS: u64 = 250;
/// Maximum fields of the partial result that are sampled.
const MAX_VALUES: usize = 8;

#[derive(Debug)]
pub(super) struct History {
    since: UnixMillis,
    every_ms: u64,
    names: Vec<String>,
    points: Vec<ShardPoint>,
}

/// A job's progress at one moment.
#[derive(Debug)]
pub(in crate::dispatch) struct Sample {
    completed: u64,
    values: Vec<(String, f64)>,
}

impl Sample {
    /// Samples the partial result, if it is numeric.
    pub(in crate::dispatch) fn of(
        reducer: Option<&Reducer>,
        state: &ReducerState,
        completed: u64,
    ) -> Self {
        let reducer = reducer.filter(|it| !it.keeps_rows());
        let aggregate = reducer.map_or_default(|it| it.aggregate(state));
        let pi = aggregate.derived.and_then(|it| it.pi_estimate);
        let pi = pi.map(|pi| ("piEstimate".to_owned(), pi));
        let mut fields = aggregate.fields;
        // The chart opens with the first field. Over plain numbers, `*` also adds up the runs' own, such as their times.
        fields.sort_by_key(|it| it.name != "returnValue");
        let fields = fields.into_iter();
        let fields = fields.map(|it| (it.name, it.nearest.unwrap_or(f64::NAN)));
        Self {
            completed,
            values: pi.into_iter().chain(fields).take(MAX_VALUES).collect(),
        }
    }
}

impl Sample {
    pub(super) fn with(self, completed: u64) -> Self {
        Self { completed, ..self }
    }
}

impl History {
    pub(super) const fn since(since: UnixMillis) -> Self {
        Self {
            since,
            every_ms: FIRST_EVERY_MS,
            names: Vec::new(),
            points: Vec::new(),
        }
    }

    pub(super) fn wants(&self, now: UnixMillis) -> bool {
        let last = self.points.last().map(|it| it.at_ms);
        last.is_none_or(|last| now.since(self.since) >= last + self.every_ms)
    }

    pub(super) fn note(&mut self, now: UnixMillis, sample: Sample) {
        // Fields can appear later: a sum has none before its first shard.
        for (name, _) in &sample.values {
            if !self.names.contains(name) && self.names.len() < MAX_VALUES {
                self.names.push(name.clone());
            }
        }
        let value = |name: &String| {
            let found = sample.values.iter().find(|(it, _)| it == name);
            JsNumber(found.map_or(f64::NAN, |(_, value)| *value))
        };
        self.points.push(ShardPoint {
            at_ms: now.since(self.since),
            completed: sample.completed,
            values: self.names.iter().map(value).collect(),
        });
        if self.points.len() > MAX_POINTS {
            let mut index = 0;
            self.points.retain(|_| {
                index += 1;
                index % 2 == 1
            });
            self.every_ms *= 2;
        }
    }

    pub(super) fn view(&self) -> ShardHistory {
        ShardHistory {
            names: self.names.clone(),
            points: self.points.clone(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_history_is_downsampled() {
        let mut history = History::since(UnixMillis(0));
        for ms in (0..3_600_000).step_by(100) {
            let now = UnixMillis(ms);
            if history.wants(now) {
                let sample = Sample {
                    completed: ms,
                    values: vec![("n".into(), ms as f64)],
                };
                history.note(now, sample);
            }
        }
        let view = history.view();
        assert!((MAX_POINTS / 2..=MAX_POINTS).contains(&view.points.len()));
        assert_eq!(view.points[0].at_ms, 0);
        assert!(view.points.last().unwrap().at_ms > 3_500_000);
        assert_eq!(view.names, ["n"]);
    }
}
