//! The state of the tracked job, from submission to result.

use std::sync::Arc;

use http_api::throughput::{Estimate, PARTS, Throughput};
use http_api::{
    ControlState, JobCondition, JobOutcome, JobState, JobStatus, Members, ReducedResult,
    ResultLine, RunJsTask, ShardCounts, TaskView, WaitReason, unit_name,
};
use shared::ids::JobId;
use shared::job::OnShardError;
use shared::time::{Millis, UnixMillis};

use super::Outcome;
use crate::results::Pair;

#[derive(Debug, Clone)]
pub struct FollowedJob {
    pub id: JobId,
    /// The server's note about the job's plan.
    pub note: Option<String>,
    /// The job's state without its result; `None` until the first response.
    pub state: Option<JobState>,
    pub link: Link,
    /// The result, once the job is done and it has been fetched.
    pub outcome: Option<Arc<Outcome>>,
    /// The error that ended the updates, if any.
    pub lost: Option<String>,
    fields: Members,
    throughput: Throughput,
    /// The rate of the progress that shards report, where the whole job is [`PARTS`].
    reported: Throughput,
    submitted_at: Option<UnixMillis>,
    /// Whether the page saw the job unfinished. Only then is the time of the final update the job's end time.
    is_end_seen: bool,
    ended_at: Option<UnixMillis>,
    /// The server's measure of a finished job, which replaces the page's own.
    took_ms: Option<u64>,
    /// The time with and without a device that worked on the job, according to its latest timeline.
    worked_ms: u64,
    waited_ms: u64,
}

/// The state of the connection that delivers a job's updates.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Link {
    /// No update has arrived yet.
    #[default]
    Opening,
    /// The event stream is open.
    Live,
    /// The page polls every few seconds, because streaming does not work.
    Polling,
    /// The server is unreachable, and the page is retrying.
    Broken,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum JobAction {
    Pause,
    Resume,
    /// Cancel the job.
    Cancel,
    /// Run the failed shards again, and any that a cancellation has cut off.
    Retry,
}

/// The data that remains to be fetched for a job.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Awaited {
    /// Updates of its state.
    Changes,
    /// Its result.
    Outcome,
}

#[derive(Debug, Clone)]
pub enum JobEvent {
    /// All fields of the job's state.
    Snapshot(Members),
    /// Only the fields that changed.
    Changed(Members),
    /// The connection's state changed.
    Linked(Link),
    /// The server reported the time from submission until now, or until the end.
    Timed { elapsed_ms: u64 },
    /// The timeline says for how long devices have worked on the job, and for how long none has.
    Measured { worked_ms: u64, waited_ms: u64 },
    /// The result was fetched.
    Ended(Arc<Outcome>),
    /// Updates have ended with this error.
    Lost(String),
}

impl FollowedJob {
    pub(super) fn submitted(id: JobId, note: Option<String>, at: UnixMillis) -> Self {
        Self {
            note,
            is_end_seen: true,
            submitted_at: Some(at),
            ..Self::found(id)
        }
    }

    /// Creates the record of an earlier job, of which only the id is known.
    pub(super) fn found(id: JobId) -> Self {
        Self {
            id,
            note: None,
            state: None,
            link: Link::default(),
            outcome: None,
            lost: None,
            fields: Members::default(),
            throughput: Throughput::default(),
            reported: Throughput::default(),
            submitted_at: None,
            is_end_seen: false,
            ended_at: None,
            took_ms: None,
            worked_ms: 0,
            waited_ms: 0,
        }
    }

    pub(super) fn apply(&mut self, at: UnixMillis, event: JobEvent) {
        match event {
            // A response that arrives after the job's end is stale.
            JobEvent::Snapshot(_) | JobEvent::Changed(_) if self.is_over() => {}
            JobEvent::Snapshot(fields) => {
                self.fields = fields;
                self.read(at);
            }
            JobEvent::Changed(changes) => {
                self.fields.apply(changes);
                self.read(at);
            }
            JobEvent::Linked(link) => {
                if link == Link::Broken {
                    // The missed progress arrives in one jump, which would distort the rate.
                    self.reset_estimate();
                }
                self.link = link;
            }
            JobEvent::Timed { elapsed_ms } => {
                self.submitted_at
                    .get_or_insert(UnixMillis(at.0.saturating_sub(elapsed_ms)));
                self.took_ms = self.is_over().then_some(elapsed_ms);
            }
            JobEvent::Measured {
                worked_ms,
                waited_ms,
            } => (self.worked_ms, self.waited_ms) = (worked_ms, waited_ms),
            JobEvent::Ended(outcome) => self.outcome = Some(outcome),
            JobEvent::Lost(why) => self.lost = Some(why),
        }
    }

    fn read(&mut self, at: UnixMillis) {
        let Some(state) = state_of(&self.fields) else {
            self.lost = Some("The server's response is invalid. Reload the page.".into());
            return;
        };
        if !state.status.is_final() {
            self.is_end_seen = true;
        } else if self.is_end_seen {
            self.ended_at = Some(at);
        }
        let before = self.state.replace(state);
        if before.iter().chain(&self.state).any(is_paused_or_waiting) {
            self.reset_estimate();
        }
        if let Some(shards) = self.shards() {
            self.throughput.record(Millis(at.0), shards.completed);
        }
        if let Some(progress) = self.progress() {
            self.reported
                .record(Millis(at.0), (progress * PARTS as f64) as u64);
        }
    }

    fn reset_estimate(&mut self) {
        self.throughput = Throughput::default();
        self.reported = Throughput::default();
    }

    /// The finished part of the job, from 0 to 1, while a running shard reports progress.
    pub fn progress(&self) -> Option<f64> {
        self.state.as_ref()?.progress
    }

    /// Whether the job is done or has failed.
    pub fn is_over(&self) -> bool {
        self.state
            .as_ref()
            .is_some_and(|state| state.status.is_final())
    }

    pub fn awaited(&self) -> Option<Awaited> {
        if self.lost.is_some() {
            return None;
        }
        match self.state.as_ref().map(|state| state.status) {
            None | Some(JobStatus::Queued | JobStatus::Running) => Some(Awaited::Changes),
            Some(JobStatus::Done) if self.outcome.is_none() && !self.is_calls() => {
                Some(Awaited::Outcome)
            }
            Some(JobStatus::Done | JobStatus::Failed) => None,
        }
    }

    /// Returns `None` for a job without shards.
    pub fn shards(&self) -> Option<ShardCounts> {
        self.task()?.shards
    }

    /// Returns the number of items or shards that failed on every attempt.
    pub fn failures(&self) -> u64 {
        self.shards().map_or(0, |it| it.failed)
    }

    /// Whether the job has ended without the value of an item or shard: it was cancelled or has failed, or some of
    /// those have. A search that ends at its hit lacks nothing.
    pub fn is_partial(&self) -> bool {
        self.has_ended_early() || (self.is_over() && self.failures() > 0)
    }

    /// Whether the job's table or JSON leaves something out. Those of a job that keeps all results list the failed
    /// items with their errors, unless it skips them.
    pub fn lacks_entries(&self) -> bool {
        let skips = self
            .task()
            .is_some_and(|it| it.on_shard_error == Some(OnShardError::Skip));
        self.has_ended_early() || (self.is_partial() && (skips || !self.keeps_results()))
    }

    /// Whether the job was cancelled, and a retry would run its failed and unfinished shards.
    pub fn can_continue(&self) -> bool {
        self.condition().outcome == Some(JobOutcome::Cancelled) && self.keeps_results()
    }

    fn has_ended_early(&self) -> bool {
        self.state
            .as_ref()
            .is_some_and(|it| it.status == JobStatus::Failed)
    }

    /// Names a download of the job, so that a part cannot pass for the whole, nor a doubted result for a right one.
    pub fn file_name(&self, kind: &str, extension: &str) -> String {
        // An archive has no entry for a failed item.
        let is_partial = self.lacks_entries() || (extension == "zip" && self.is_partial());
        let mark = if is_partial { ".partial" } else { "" };
        let is_doubted = self.state.as_ref().is_some_and(|it| it.doubt.is_some());
        let doubted = if is_doubted { ".doubted" } else { "" };
        format!("{kind}-{}{mark}{doubted}.{extension}", self.id)
    }

    pub fn condition(&self) -> JobCondition {
        self.state.as_ref().map_or_default(|it| it.condition)
    }

    /// Returns the Python packages that devices load for the job.
    pub fn packages(&self) -> &[String] {
        self.task().map_or(&[], |task| &task.packages)
    }

    /// Whether the job is a single run that returned bytes, files or rows.
    pub fn has_single_output(&self) -> bool {
        let Some(Outcome::Run(run)) = self.outcome.as_deref() else {
            return false;
        };
        let value = run.return_value.as_ref();
        value.is_some_and(|value| value.get().starts_with("{\"$"))
    }

    /// Whether the job's name starts with the word "pi", as those of the examples that estimate it do.
    pub fn is_about_pi(&self) -> bool {
        let word = self.name().and_then(|it| it.split([' ', '-', '.']).next());
        matches!(word, Some("Pi" | "pi"))
    }

    /// Returns the server's estimate of the job's remaining time, or `None` while the connection to the server is
    /// broken.
    pub fn time_left_ms(&self) -> Option<u64> {
        self.state
            .as_ref()?
            .time_left_ms
            .filter(|_| self.link != Link::Broken)
    }

    /// Estimates how fast the job progresses. Returns `None` once the job is over, or while the connection to the
    /// server is broken.
    pub fn estimate(&self, now: UnixMillis) -> Option<Estimate> {
        if self.is_over() || self.link == Link::Broken {
            return None;
        }
        let total = self.shards().map_or(1, |shards| shards.total);
        match self
            .progress()
            .and(self.reported.estimate(Millis(now.0), PARTS))
        {
            Some(estimate) => Some(Estimate {
                per_second: estimate.per_second * total as f64 / PARTS as f64,
                ..estimate
            }),
            None => self.throughput.estimate(Millis(now.0), total),
        }
    }

    /// Returns the time from submission to the job's end, or to `now`; `None` while it is unknown.
    pub fn elapsed_ms(&self, now: UnixMillis) -> Option<u64> {
        if self.took_ms.is_some() {
            return self.took_ms;
        }
        let until = if self.is_over() { self.ended_at? } else { now };
        Some(until.since(self.submitted_at?))
    }

    /// Divides [`Self::elapsed_ms`] into the time in which devices worked on the job, and the time in which it waited.
    pub fn worked_and_waited_ms(&self, now: UnixMillis) -> Option<(u64, u64)> {
        let elapsed = self.elapsed_ms(now)?;
        // The time since the timeline was read goes to what the job does now.
        let worked = match self.is_over() || self.condition().working {
            true => elapsed.saturating_sub(self.waited_ms).max(self.worked_ms),
            false => self.worked_ms,
        };
        Some((worked.min(elapsed), elapsed.saturating_sub(worked)))
    }

    /// Whether the job's JSON is offered for download: the job is over, fully fetched, and has no per-item results.
    pub fn has_file(&self) -> bool {
        self.is_over() && self.awaited().is_none() && !self.has_results() && !self.is_calls()
    }

    /// Whether the job has ended with a result, or with the aggregate of some shards.
    pub fn has_answer(&self) -> bool {
        let has_part =
            self.reduced().is_some_and(|it| it.completed_shards > 0) && !self.keeps_results();
        self.has_file() && (self.outcome.is_some() || has_part)
    }

    /// Whether per-item results can be downloaded, which includes those of a cancelled job.
    pub fn has_results(&self) -> bool {
        self.keeps_items() && self.is_over()
    }

    /// Whether the job runs over a dataset and keeps each item's result.
    pub fn keeps_items(&self) -> bool {
        self.has_items() && self.keeps_results()
    }

    pub fn has_items(&self) -> bool {
        self.task().is_some_and(|task| task.items.is_some())
    }

    /// The word for its shards, which are items in a job over a dataset.
    pub fn unit(&self) -> &'static str {
        unit_name(self.has_items())
    }

    /// Whether the job keeps each shard's result (the `collect` reducer).
    pub fn keeps_results(&self) -> bool {
        self.reducer_name() == Some("collect") && !self.is_calls()
    }

    /// Whether the reducer selects whole results.
    pub fn selects(&self) -> bool {
        matches!(self.reducer_name(), Some("top" | "bottom" | "first"))
    }

    /// Returns the field by which the reducer `top` or `bottom` ranks the results.
    pub fn ranked_field(&self) -> Option<&str> {
        self.task()?
            .reducer
            .as_ref()?
            .text("field")
            .filter(|_| self.selects())
    }

    /// Whether the job has ended with results of several items, which are charted if those form a grid.
    pub fn may_have_chart(&self) -> bool {
        let is_ranked = self.has_items() && matches!(self.reducer_name(), Some("top" | "bottom"));
        self.has_results() || (is_ranked && self.has_file())
    }

    /// Returns the final aggregate, or until then the partial one.
    pub fn reduced(&self) -> Option<&ReducedResult> {
        match self.outcome.as_deref() {
            Some(Outcome::Reduced(result)) => Some(result),
            _ => self.state.as_ref()?.partial.as_ref(),
        }
    }

    /// Returns the selected results so far, best first.
    pub fn selected(&self) -> Vec<Pair> {
        let selected = self
            .reduced()
            .into_iter()
            .flat_map(|it| it.aggregate.selected());
        selected
            .map(|it| {
                (
                    ResultLine {
                        index: Some(it.index),
                        value: Some(it.value.clone()),
                        ..ResultLine::default()
                    },
                    it.item.clone(),
                )
            })
            .collect()
    }

    pub fn reducer_name(&self) -> Option<&str> {
        Some(&self.task()?.reducer.as_ref()?.name)
    }

    /// Whether the job runs a program, as opposed to an addition.
    pub fn is_script(&self) -> bool {
        self.task().is_some()
    }

    /// Whether the job holds a client's function calls, whose program and results only that client can use.
    pub fn is_calls(&self) -> bool {
        self.state
            .as_ref()
            .is_some_and(|it| it.session_id.is_some())
    }

    pub fn name(&self) -> Option<&String> {
        self.task()?.name.as_ref()
    }

    /// Returns `None` for an addition, or before the first response.
    pub fn task(&self) -> Option<&RunJsTask> {
        match &self.state.as_ref()?.task {
            TaskView::Add { .. } => None,
            TaskView::RunJs(task) => Some(task),
        }
    }

    /// Returns the available actions: pause or resume, and stop; once it has ended, retry if results are missing.
    pub fn actions(&self) -> Vec<JobAction> {
        let Some(state) = &self.state else {
            return Vec::new();
        };
        if self.is_over() {
            let has_failures = self.failures() > 0 && !self.is_calls() && !self.has_ended_early();
            return (has_failures || self.can_continue())
                .then_some(JobAction::Retry)
                .into_iter()
                .collect();
        }
        let hold = if state.control_state == ControlState::Paused {
            JobAction::Resume
        } else {
            JobAction::Pause
        };
        let hold = state.is_sharded().then_some(hold);
        hold.into_iter().chain([JobAction::Cancel]).collect()
    }
}

/// Deserializes a job's state from its JSON fields.
pub fn state_of(fields: &Members) -> Option<JobState> {
    serde_json::from_str(&serde_json::to_string(fields).ok()?).ok()
}

/// Whether the time must not count towards the job's rate. Taking turns with other jobs does count.
fn is_paused_or_waiting(state: &JobState) -> bool {
    let reason = state.condition.held_up_by();
    reason.is_some_and(|it| it != WaitReason::Slot)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    const ID: &str = "0b1e0000-0000-4000-8000-000000000001";

    fn fields(changes: Value) -> Members {
        let mut fields = Members::of(&json!({
            "jobId": ID, "status": "running", "controlState": "running",
            "executionModel": "sharded", "task": task(0), "result": null, "error": null,
        }));
        fields.apply(Members::of(&changes));
        fields
    }

    fn task(completed: u64) -> Value {
        json!({
            "op": "run_js", "executionModel": "sharded", "controlState": "running",
            "timeoutMs": 0, "codeBytes": 8, "hasArgs": true,
            "shardConfig": {"totalUnits": 10, "unitsPerShard": 1, "totalShards": 10},
            "reducer": {"type": "sum", "fields": ["hits"]},
            "shards": {"total": 10, "completed": completed, "failed": 0},
            "seed": "7", "random": "seeded",
        })
    }

    fn partial(completed: u64) -> Value {
        json!({
            "reducer": {"type": "sum", "fields": ["hits"]}, "aggregate": {"hits": completed * 3},
            "completedShards": completed, "totalShards": 10,
        })
    }

    fn changed(changes: Value) -> JobEvent {
        JobEvent::Changed(Members::of(&changes))
    }

    fn followed(events: impl IntoIterator<Item = (u64, JobEvent)>) -> FollowedJob {
        let mut job = FollowedJob::submitted(ID.parse().unwrap(), None, UnixMillis(0));
        for (at, event) in events {
            job.apply(UnixMillis(at), event);
        }
        job
    }

    fn snapshot(changes: Value) -> JobEvent {
        JobEvent::Snapshot(fields(changes))
    }

    #[test]
    fn job_changes_are_merged_into_the_snapshot() {
        let job = followed([
            (0, snapshot(json!({}))),
            (
                2_000,
                changed(json!({"task": task(4), "partial": partial(4)})),
            ),
        ]);
        let state = job.state.as_ref().unwrap();
        assert_eq!(state.partial.as_ref().unwrap().completed_shards, 4);
        assert_eq!(job.shards().unwrap().completed, 4);
        let estimate = job.estimate(UnixMillis(2_000)).unwrap();
        assert_eq!((estimate.per_second, estimate.left_ms), (2.0, Some(3_000)));
    }

    #[test]
    fn reported_progress_gives_an_estimate_from_where_a_shard_resumed() {
        let mut job = followed([
            (0, snapshot(json!({}))),
            (1_000, changed(json!({"progress": 0.5}))),
        ]);
        assert_eq!(job.estimate(UnixMillis(3_000)), None);
        job.apply(UnixMillis(11_000), changed(json!({"progress": 0.625})));
        let estimate = job.estimate(UnixMillis(11_000)).unwrap();
        assert_eq!(
            (estimate.per_second, estimate.left_ms),
            (0.125, Some(30_000))
        );
        job.apply(UnixMillis(12_000), changed(json!({"progress": 0.0})));
        assert_eq!(job.estimate(UnixMillis(14_000)), None, "it started over");
    }

    #[test]
    fn time_spent_waiting_is_not_counted_as_slowness() {
        let job = followed([
            (
                0,
                snapshot(json!({"waiting": "no worker", "condition": {"waitsFor": "device"}})),
            ),
            (
                600_000,
                changed(json!({"waiting": null, "condition": {"working": true}})),
            ),
            (602_000, changed(json!({"task": task(4)}))),
        ]);
        assert_eq!(job.state.as_ref().unwrap().waiting, None);
        let estimate = job.estimate(UnixMillis(602_000)).unwrap();
        assert_eq!(estimate.per_second, 2.0);
    }

    #[test]
    fn done_job_is_followed_until_its_result_arrives() {
        let mut job = followed([(0, snapshot(json!({})))]);
        assert_eq!(job.awaited(), Some(Awaited::Changes));
        job.apply(UnixMillis(9_000), changed(json!({"status": "done"})));
        assert_eq!(job.awaited(), Some(Awaited::Outcome));
        let outcome = Arc::new(Outcome::Sum("42".into()));
        job.apply(UnixMillis(9_100), JobEvent::Ended(outcome));
        assert_eq!(job.awaited(), None);
        assert_eq!(job.elapsed_ms(UnixMillis(50_000)), Some(9_000));
        assert_eq!(job.estimate(UnixMillis(50_000)), None);
    }

    #[test]
    fn unfinished_jobs_can_stop_and_sharded_ones_can_pause() {
        let actions = |changes| followed([(0, snapshot(changes))]).actions();
        assert_eq!(actions(json!({})), [JobAction::Pause, JobAction::Cancel]);
        assert_eq!(
            actions(json!({"controlState": "paused"})),
            [JobAction::Resume, JobAction::Cancel]
        );
        let single = json!({"executionModel": "single", "task": {"op": "add", "a": 1, "b": 2}});
        assert_eq!(actions(single), [JobAction::Cancel]);
        assert_eq!(actions(json!({"status": "failed"})), []);
        assert_eq!(followed([]).actions(), [], "nothing is known of it");
    }

    #[test]
    fn broken_connection_resets_the_estimate() {
        let mut job = followed([
            (0, snapshot(json!({}))),
            (1_000, changed(json!({"task": task(2)}))),
            (2_000, JobEvent::Linked(Link::Broken)),
        ]);
        assert_eq!(job.estimate(UnixMillis(2_000)), None);
        job.apply(UnixMillis(60_000), snapshot(json!({"task": task(6)})));
        job.apply(UnixMillis(60_000), JobEvent::Linked(Link::Live));
        assert_eq!(
            job.estimate(UnixMillis(62_000)),
            None,
            "missed progress gives no rate"
        );
        job.apply(UnixMillis(62_000), changed(json!({"task": task(8)})));
        let estimate = job.estimate(UnixMillis(62_000)).unwrap();
        assert_eq!(estimate.per_second, 1.0);
    }

    #[test]
    fn a_failed_job_has_no_result_to_wait_for() {
        let failed = json!({"status": "failed", "error": "stopped_by_client"});
        let job = followed([(0, snapshot(failed))]);
        assert_eq!(job.awaited(), None);
    }

    #[test]
    fn dataset_job_offers_item_results_instead_of_job_json() {
        let mut over_items = task(5);
        over_items["items"] = json!("0123456789abcdef0123456789abcdef");
        over_items["reducer"] = json!({"type": "collect"});
        over_items["name"] = json!("a.csv");
        let stopped = |task: Value| {
            let stopped = json!({"status": "failed", "task": task});
            followed([(0, snapshot(stopped))])
        };
        let job = stopped(over_items);
        assert!(job.has_results() && !job.has_file());
        assert_eq!(job.name().unwrap(), "a.csv");
        let other = stopped(task(5));
        assert!(other.has_file() && !other.has_results());
    }

    #[test]
    fn snapshot_after_job_end_is_ignored() {
        let job = followed([
            (0, snapshot(json!({"status": "done"}))),
            (1, snapshot(json!({}))),
        ]);
        assert_eq!(job.state.unwrap().status, JobStatus::Done);
    }

    #[test]
    fn snapshot_after_reconnect_replaces_the_state() {
        let job = followed([
            (
                0,
                snapshot(
                    json!({"partial": partial(3), "waiting": "no worker", "condition": {"waitsFor": "device"}}),
                ),
            ),
            (1, JobEvent::Linked(Link::Broken)),
            (2, snapshot(json!({"task": task(5)}))),
            (2, JobEvent::Linked(Link::Live)),
        ]);
        let state = job.state.as_ref().unwrap();
        assert!(state.partial.is_none() && state.waiting.is_none());
        assert_eq!(job.link, Link::Live);
    }

    #[test]
    fn invalid_job_state_stops_the_updates() {
        let job = followed([(0, changed(json!({"status": "exploded"})))]);
        assert_eq!(job.awaited(), None);
        assert!(job.lost.is_some());
    }
}
