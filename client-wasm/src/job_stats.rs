//! Progress, rate and timing figures of a job.

use http_api::{JobCondition, ShardCounts};
use shared::time::UnixMillis;

use crate::format;
use crate::state::FollowedJob;

const UNKNOWN: &str = "–";
const TOOK: &str = "Took";
const LEFT: &str = "Time left";
/// Every job waits for a moment, which is not worth a mention.
const MIN_SHOWN_WAIT_MS: u64 = 1_000;

#[derive(Debug, Clone, PartialEq)]
pub struct JobStats {
    /// `None` for a job without shards.
    pub shards: Option<ShardCounts>,
    /// The finished part, from 0 to 1; `None` for a single run that reports no progress.
    pub done: Option<f64>,
    /// Shards per second, minute or hour.
    pub rate: String,
    pub time_label: &'static str,
    /// The remaining or elapsed time, as `time_label` says.
    pub time: String,
}

impl JobStats {
    pub fn of(job: &FollowedJob, now: UnixMillis) -> Self {
        let shards = job.shards();
        let times = job.worked_and_waited_ms(now);
        let (rate, time_label, time) = match (shards, job.is_over()) {
            (Some(_), false) => (rate_so_far(job, now), LEFT, left(job)),
            (Some(shards), true) => (average(shards, times.map(|it| it.0)), TOOK, took(times)),
            (None, false) if job.progress().is_some() => (String::new(), LEFT, left(job)),
            (None, false) => {
                let (label, ms) = timer(job.condition(), times);
                (String::new(), label, ms.map_or_else(unknown, format::clock))
            }
            (None, true) => (String::new(), TOOK, took(times)),
        };
        let counted = shards.map(|it| it.completed as f64 / it.total.max(1) as f64);
        Self {
            shards,
            done: job.progress().or(counted),
            rate,
            time_label,
            time,
        }
    }

    /// Whether the elapsed time is unknown, because the page did not see the job start or end.
    pub fn is_time_unknown(&self) -> bool {
        self.time_label != LEFT && self.time == UNKNOWN
    }
}

/// Returns the label and the time for an unfinished job without shards: how long it has worked, or else waited.
fn timer(condition: JobCondition, times: Option<(u64, u64)>) -> (&'static str, Option<u64>) {
    let (worked, waited) = times.unzip();
    if condition.working {
        ("Running for", worked)
    } else if condition.lacks_device() {
        ("Waiting for a device", waited)
    } else {
        ("Waiting", waited)
    }
}

fn unknown() -> String {
    UNKNOWN.to_owned()
}

fn rate_so_far(job: &FollowedJob, now: UnixMillis) -> String {
    let estimate = job.estimate(now);
    estimate.map_or_else(unknown, |estimate| format::rate(estimate.per_second))
}

fn left(job: &FollowedJob) -> String {
    match job.time_left_ms() {
        Some(ms) => format::about(ms),
        None if job
            .shards()
            .is_some_and(|shards| shards.completed == shards.total) =>
        {
            format::about(0)
        }
        None => "unknown".to_owned(),
    }
}

fn average(shards: ShardCounts, worked_ms: Option<u64>) -> String {
    let worked_ms = worked_ms.filter(|&ms| ms > 0 && shards.completed > 0);
    worked_ms.map_or_else(unknown, |ms| {
        format::rate(shards.completed as f64 * 1000.0 / ms as f64)
    })
}

fn took(times: Option<(u64, u64)>) -> String {
    match times {
        None => unknown(),
        Some((worked, waited @ MIN_SHOWN_WAIT_MS..)) => {
            let [worked, waited] = [worked, waited].map(format::duration);
            format!("{worked}, plus {waited} of waiting")
        }
        Some((worked, waited)) => format::duration(worked + waited),
    }
}

#[cfg(test)]
mod tests {
    use http_api::Members;
    use serde_json::{Value, json};

    use super::*;
    use crate::state::{Event, JobEvent, State};

    const ID: &str = "0b1e0000-0000-4000-8000-000000000001";

    fn sharded(completed: u64, status: &str) -> Value {
        json!({
            "jobId": ID, "status": status, "controlState": "running",
            "executionModel": "sharded", "result": null, "error": null,
            "task": {
                "op": "run_js", "executionModel": "sharded", "controlState": "running",
                "timeoutMs": 0, "codeBytes": 8, "hasArgs": true, "reducer": {"type": "collect"},
                "shards": {"total": 600, "completed": completed, "failed": 0},
                "seed": "7", "random": "seeded",
            },
        })
    }

    fn single(status: &str) -> Value {
        json!({
            "jobId": ID, "status": status, "controlState": "running", "executionModel": "single",
            "result": null, "error": null, "task": {"op": "add", "a": 1, "b": 2},
            "condition": {"working": status == "running"},
        })
    }

    fn at(now: u64, first: Event, seen: &[(u64, Value)]) -> (String, &'static str, String) {
        let mut state = State::default();
        state.apply(first);
        for (at, body) in seen {
            state.apply(Event::Job {
                id: ID.parse().unwrap(),
                at: UnixMillis(*at),
                event: JobEvent::Snapshot(Members::of(body)),
            });
        }
        let figures = JobStats::of(state.job.as_ref().unwrap(), UnixMillis(now));
        (figures.rate, figures.time_label, figures.time)
    }

    fn submitted() -> Event {
        Event::JobSubmitted {
            id: ID.parse().unwrap(),
            note: None,
            at: UnixMillis(0),
        }
    }

    fn check(found: (String, &str, String), rate: &str, label: &str, time: &str) {
        assert_eq!(
            (found.0.as_str(), found.1, found.2.as_str()),
            (rate, label, time)
        );
    }

    #[test]
    fn running_job_shows_rate_and_time_left() {
        let mut seen = [(0, sharded(0, "running")), (10_000, sharded(50, "running"))];
        seen[1].1["timeLeftMs"] = 110_000.into();
        check(
            at(500, submitted(), &seen[..1]),
            "–",
            "Time left",
            "unknown",
        );
        check(
            at(10_000, submitted(), &seen),
            "5.0/s",
            "Time left",
            "about 2 min",
        );
    }

    #[test]
    fn finished_job_shows_its_duration() {
        let seen = [(0, sharded(0, "running")), (60_000, sharded(600, "done"))];
        check(
            at(99_000, submitted(), &seen),
            "10.0/s",
            "Took",
            "1 min 0 s",
        );
        let found_again = Event::JobReopened(ID.parse().unwrap());
        check(at(99_000, found_again, &seen[1..]), "–", "Took", "–");
    }

    #[test]
    fn waiting_does_not_count_as_computing() {
        let after_a_wait = |body: Value| {
            let mut state = State::default();
            state.apply(submitted());
            let measured = JobEvent::Measured {
                worked_ms: 5_000,
                waited_ms: 50_000,
            };
            for event in [measured, JobEvent::Snapshot(Members::of(&body))] {
                let (id, at) = (ID.parse().unwrap(), UnixMillis(60_000));
                state.apply(Event::Job { id, at, event });
            }
            let figures = JobStats::of(state.job.as_ref().unwrap(), UnixMillis(60_000));
            (figures.rate, figures.time_label, figures.time)
        };
        check(after_a_wait(single("running")), "", "Running for", "0:10");
        check(after_a_wait(single("queued")), "", "Waiting", "0:55");
        check(
            after_a_wait(sharded(600, "done")),
            "60.0/s",
            "Took",
            "10.0 s, plus 50.0 s of waiting",
        );
    }

    #[test]
    fn unsharded_job_shows_elapsed_time() {
        check(
            at(12_000, submitted(), &[(0, single("running"))]),
            "",
            "Running for",
            "0:12",
        );
        let waits = |changes: Value| {
            let mut body = single("queued");
            body.as_object_mut()
                .unwrap()
                .extend(changes.as_object().unwrap().clone());
            at(12_000, submitted(), &[(0, body)]).1
        };
        assert_eq!(waits(json!({})), "Waiting");
        assert_eq!(
            waits(json!({"waiting": "no worker", "condition": {"waitsFor": "device"}})),
            "Waiting for a device"
        );
        let seen = [(0, single("queued")), (850, single("done"))];
        check(at(12_000, submitted(), &seen), "", "Took", "850 ms");
    }
}
