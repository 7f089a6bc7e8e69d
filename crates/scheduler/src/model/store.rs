//! A simulated store with slow, failed and indeterminate commits, and the reference it is compared with.

use std::collections::{BTreeMap, VecDeque};

use range_set_blaze::RangeSetBlaze;
use shared::ids::JobId;
use shared::job::OnShardError;
use shared::reduce::ReducerState;

use super::jobs::{Nature, Spec};
use super::rng::Rng;
use crate::{Delta, Event, JobEnd, JobOutline, SchedulerConfig};

/// The error text of a job whose delta was rejected.
const GIVEN_UP: &str = "The server could not store what the job had computed: refused.";

/// A job's row, and what a naive program would have computed.
#[derive(Debug)]
pub(super) struct Row {
    pub(super) spec: Spec,
    pub(super) seq: u64,
    pub(super) completed: RangeSetBlaze<u64>,
    pub(super) high_water: u64,
    pub(super) end: Option<JobEnd>,
    /// The owner has sent a cancellation.
    pub(super) is_cancelled: bool,
    pub(super) rejection: Option<Rejection>,
    is_paused: bool,
    failed_shards: u64,
    pub(super) reducer_state: ReducerState,
    naive_hits: u64,
    naive_failed: u64,
    naive_skipped: u64,
}

/// The deltas of a job that the store rejects.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Rejection {
    /// All except an end without a result.
    Results,
    /// All, until the store is repaired.
    Everything,
    /// None any more: the store was repaired.
    Mended,
}

#[derive(Debug, Default)]
pub(super) struct Store {
    pub(super) rows: BTreeMap<JobId, Row>,
    /// Deltas that are not processed yet.
    queue: VecDeque<Delta>,
    /// Responses on their way to the scheduler.
    responses: VecDeque<Event>,
}

impl Store {
    pub(super) fn insert(&mut self, spec: Spec, config: &SchedulerConfig) {
        let outline = spec.outline(config);
        self.rows.insert(
            spec.job,
            Row {
                seq: 0,
                completed: RangeSetBlaze::new(),
                high_water: outline.high_water,
                end: None,
                is_cancelled: false,
                rejection: None,
                is_paused: false,
                failed_shards: 0,
                reducer_state: ReducerState::default(),
                naive_hits: 0,
                naive_failed: 0,
                naive_skipped: 0,
                spec,
            },
        );
    }

    pub(super) fn cancel(&mut self, job: JobId) {
        let row = self.rows.get_mut(&job).expect("a known job");
        row.is_cancelled = true;
    }

    /// Makes the store reject the job's deltas from now on.
    pub(super) fn begin_to_refuse(&mut self, job: JobId, rejection: Rejection) {
        let row = self.rows.get_mut(&job).expect("a known job");
        row.rejection = Some(rejection);
    }

    /// Repairs the jobs of which every delta was rejected.
    pub(super) fn mend(&mut self) {
        for rejection in self
            .rows
            .values_mut()
            .filter_map(|row| row.rejection.as_mut())
        {
            if *rejection == Rejection::Everything {
                *rejection = Rejection::Mended;
            }
        }
    }

    pub(super) fn persist(&mut self, delta: Delta) {
        self.queue.push_back(delta);
    }

    pub(super) fn is_busy(&self) -> bool {
        !self.queue.is_empty() || !self.responses.is_empty()
    }

    pub(super) fn unfinished(&self) -> Vec<JobId> {
        let running = self.rows.values().filter(|row| row.end.is_none());
        running.map(|row| row.spec.job).collect()
    }

    /// Processes one delta, reporting a failed commit in `mishaps` percent of all cases.
    pub(super) fn work(&mut self, rng: &mut Rng, mishaps: u64) {
        let Some(delta) = self.queue.pop_front() else {
            return;
        };
        let (job, seq) = (delta.job, delta.seq);
        let row = self
            .rows
            .get_mut(&job)
            .expect("only known jobs have deltas");
        if row.refuses(&delta) {
            let why = "refused".into();
            let refused = Event::CommitRejected { job, seq, why };
            return self.responses.push_back(refused);
        }
        let is_mishap = rng.percent(mishaps);
        let is_applied = (!is_mishap || rng.percent(50)) && row.apply(delta);
        if is_applied && !is_mishap {
            self.responses.push_back(Event::Committed { job, seq });
        } else {
            self.responses.push_back(Event::CommitFailed { job, seq });
        }
    }

    /// Returns the next response. With `has_mischief`, responses are reordered and may be repeated.
    pub(super) fn response(&mut self, rng: &mut Rng, has_mischief: bool) -> Option<Event> {
        if self.responses.is_empty() {
            return None;
        }
        if !has_mischief {
            return self.responses.pop_front();
        }
        let place = rng.below(self.responses.len() as u64) as usize;
        let response = self.responses.remove(place)?;
        if rng.percent(5) {
            self.responses.push_back(response.clone());
        }
        Some(response)
    }

    /// Simulates a server crash: a prefix of the queued deltas is stored, the rest is lost.
    pub(super) fn crash(&mut self, rng: &mut Rng) {
        let survivors = rng.below(self.queue.len() as u64 + 1);
        for delta in self.queue.drain(..).take(survivors as usize) {
            let row = self.rows.get_mut(&delta.job).expect("a known job");
            if !row.refuses(&delta) {
                row.apply(delta);
            }
        }
        self.responses.clear();
    }

    /// The unfinished jobs as a server loads them.
    pub(super) fn load(&self) -> Vec<JobOutline> {
        let unfinished = self.rows.values().filter(|row| row.end.is_none());
        unfinished.map(Row::outline).collect()
    }
}

impl Row {
    fn refuses(&self, delta: &Delta) -> bool {
        let is_next = delta.seq == self.seq + 1;
        is_next
            && match self.rejection {
                Some(Rejection::Results) => {
                    !matches!(delta.end, Some(JobEnd::Failed(_) | JobEnd::Cancelled))
                        || !delta.completed.is_empty()
                }
                Some(Rejection::Everything) => true,
                Some(Rejection::Mended) | None => false,
            }
    }

    /// Applies a delta idempotently. Returns false if an earlier one is missing.
    fn apply(&mut self, delta: Delta) -> bool {
        if delta.seq <= self.seq {
            return true;
        }
        if delta.seq != self.seq + 1 {
            return false;
        }
        assert!(self.end.is_none(), "nothing follows the end");
        assert!(
            self.completed.is_disjoint(&delta.completed),
            "I1: {:?} is folded again, after {:?}",
            delta.completed,
            self.completed
        );
        assert!(delta.high_water >= self.high_water, "marks only rise");
        self.check_rows(&delta);
        self.seq = delta.seq;
        for shard in delta.completed.iter() {
            let is_skipped = delta.skipped.contains(shard);
            let may_skip = self.spec.reducer().is_some()
                && (self.spec.policy.on_shard_error == OnShardError::Skip || self.spec.selects());
            assert_eq!(is_skipped, may_skip && self.spec.is_broken(shard));
            if is_skipped {
                self.naive_skipped += 1;
            } else if self.spec.is_broken(shard) {
                self.naive_failed += 1;
            } else {
                self.naive_hits += self.spec.hits(shard);
            }
        }
        self.completed |= delta.completed;
        self.failed_shards = delta.failed_shards;
        self.high_water = delta.high_water;
        self.is_paused = delta.is_paused;
        self.end = delta.end;
        if let Some(state) = delta.reducer_state {
            self.reducer_state = state;
        }
        self.check();
        true
    }

    /// Asserts that there is one row per completed, unskipped shard if results are kept, and none otherwise.
    fn check_rows(&self, delta: &Delta) {
        let shards: Vec<u64> = delta.rows.iter().map(|(shard, _)| shard.0).collect();
        if self.spec.nature == Nature::Collect {
            assert_eq!(
                shards.len() as u128,
                delta.completed.len() - delta.skipped.len(),
                "I1: one row a shard"
            );
            assert!(shards.iter().all(|shard| delta.completed.contains(*shard)));
            for (shard, result) in delta.rows.iter() {
                let expected = self.spec.result(shard.0, self.spec.is_broken(shard.0));
                assert_eq!(*result, expected);
            }
        } else {
            assert!(shards.is_empty(), "nothing is kept that nobody asked for");
        }
    }

    fn check(&self) {
        let completed = u64::try_from(self.completed.len()).unwrap();
        assert!(completed <= self.spec.shards);
        assert!(self.completed.last() < Some(self.high_water));
        let is_sum = matches!(self.spec.nature, Nature::Sharded | Nature::Strict);
        if let Some(reducer) = self.spec.reducer().filter(|_| is_sum) {
            let aggregate = reducer.aggregate(&self.reducer_state);
            let field = |name: &str| {
                let field = aggregate.fields.iter().find(|field| field.name == name);
                field.and_then(|field| field.nearest).unwrap_or(0.0)
            };
            assert_eq!(
                field("hits"),
                self.naive_hits as f64,
                "I3: the sum is naive"
            );
            assert_eq!(field("exitCode"), self.naive_failed as f64);
        }
        if self.spec.selects() {
            self.spec
                .assert_selection(&self.reducer_state, self.completed.iter());
        }
        if let Some(limit) = self.spec.policy.max_failures.filter(|_| is_sum) {
            assert_eq!(
                self.failed_shards >= limit,
                matches!(self.end, Some(JobEnd::FailureLimit(_)))
            );
        }
        if self.spec.reducer().is_some() {
            assert_eq!(self.failed_shards, self.naive_failed + self.naive_skipped);
        }
        if let Some(end) = &self.end {
            let is_cancelled = self.is_cancelled && *end == JobEnd::Cancelled;
            let is_given_up = self.rejection.is_some() && *end == JobEnd::Failed(GIVEN_UP.into());
            let may_end = is_cancelled || is_given_up || self.spec.may_end(end);
            assert!(may_end, "{:?} ended as {end:?}", self.spec);
            let is_failed = matches!(
                end,
                JobEnd::Failed(_) | JobEnd::FailureLimit(_) | JobEnd::Cancelled
            );
            assert!(is_failed || (0..self.spec.needed()).all(|it| self.completed.contains(it)));
        }
    }

    fn outline(&self) -> JobOutline {
        JobOutline {
            seq: self.seq,
            completed: self.completed.clone(),
            failed_shards: self.failed_shards,
            reducer_state: self.reducer_state.clone(),
            high_water: self.high_water,
            is_paused: self.is_paused,
            reclaim: true,
            ..self.spec.outline(&SchedulerConfig::default())
        }
    }
}
