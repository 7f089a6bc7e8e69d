//! The estimate of when a shard will finish on a worker, from its link, its loading, its queue and its pace.
//!
//! Placement and queue depth compare it with a job's *horizon*; `balance` compares it between workers. This is
//! earliest-finish-time scheduling. All times are milliseconds from now.

use shared::ids::{JobId, WorkerSessionId};
use shared::limits::BATCH_TARGET_MS;
use shared::time::Millis;
use shared::wire::FULL_PROGRESS;

use super::Scheduler;
use super::eligibility::{Capacity, Placement};
use crate::event::JobKind;
use crate::job::{Horizon, Job};
use crate::session::{Run, Session};

/// Estimates that differ by less than this share of a run time count as equal.
pub(super) const MARGIN: f64 = 0.15;
/// The same in milliseconds, for the jitter of timers and links.
pub(super) const MARGIN_MS: f64 = 10.0;

/// A job with more unassigned shards than this for each slot has no horizon yet.
const MAX_ROUNDS: u64 = 32;
/// Workers from which the horizon of a larger fleet is extrapolated. Session IDs are random, so the first are a sample.
pub(super) const MAX_SAMPLE: usize = 128;
/// A shard that is far later than predicted is assumed to need this multiple of its elapsed time to finish.
///
/// The factor is high enough that the shard is duplicated even on an idle worker that seems slow. That worker has
/// nothing else to do, and may have become faster.
const OVERDUE_REST: f64 = 3.0;
/// A worker that seems slow gets shards to measure its speed again only if the job's unassigned shards would take
/// longer than this many shard run times of the fastest worker.
///
/// Once such a shard has run for this many typical run times, its worker is taken to be still slow.
const RETEST_ROUNDS: f64 = 1.5;
/// A shard whose reported progress has risen within this many milliseconds is not treated as late, unless its worker
/// has had it for longer than the absolute limit in `hold_limit.rs`.
const PROGRESS_GRACE_MS: u64 = 60_000;

#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Phase {
    /// The attempt waits for a slot or for its executor to start.
    Waiting,
    /// The attempt runs, and is expected to take this multiple of a mean shard.
    Running { size: f64 },
    /// The attempt has run much longer than predicted, or its worker has had it for longer than `hold_limit.rs` allows.
    Overdue,
}

/// The forecast for a held attempt.
#[derive(Debug, Clone, Copy)]
pub(super) struct Outlook {
    pub(super) run: Run,
    pub(super) phase: Phase,
    /// The predicted time until the attempt finishes, in milliseconds. It is infinite if the worker has stopped
    /// responding, or its heartbeats no longer list the attempt.
    pub(super) finish_ms: f64,
}

/// The times from which a worker's slots are free, in ascending order.
#[derive(Debug, Clone)]
pub(super) struct FreeSlots(Vec<f64>);

impl FreeSlots {
    /// Returns when a shard would finish that cannot start before `ready_ms`.
    pub(super) fn finish_ms(&self, ready_ms: f64, run_ms: f64) -> f64 {
        self.0[0].max(ready_ms) + run_ms
    }

    pub(super) fn occupy_until(&mut self, finish_ms: f64) {
        let earlier = self.0[1..].partition_point(|it| *it <= finish_ms);
        self.0.copy_within(1..=earlier, 0);
        self.0[earlier] = finish_ms;
    }

    fn shards_by(&self, until_ms: f64, ready_ms: f64, run_ms: f64) -> u64 {
        let fit = |free_ms: &f64| ((until_ms - free_ms.max(ready_ms)) / run_ms) as u32;
        self.0.iter().map(fit).map(u64::from).sum()
    }
}

impl Scheduler {
    pub(super) fn run_ms(&self, session: &Session, job: &Job) -> f64 {
        self.model.run_ms(job.environment, &session.pace)
    }

    /// Returns a worker's capacity for a job, if it would be given the job's shards once it has a slot for them.
    pub(super) fn capacity_now(&self, session: &Session, job: &Job) -> Option<Capacity> {
        let affinity = &self.queues.affinity;
        let capacity = self.eligibility(session, job, Placement::Now).ok();
        capacity.filter(|_| !affinity.defers(&session.status, job.environment))
    }

    /// Forecasts each attempt that a worker holds, in their order of starting.
    pub(super) fn forecast(&self, session: &Session, mut each: impl FnMut(Outlook)) -> FreeSlots {
        let mut free = FreeSlots(vec![0.0; session.slots as usize]);
        for run in self.timed_runs(session) {
            if let Some(job) = self.jobs.get(&run.job) {
                let outlook = self.outlook_of_run(session, job, run);
                free.occupy_until(outlook.finish_ms);
                each(outlook);
            }
        }
        for until in &session.blocked {
            free.occupy_until(free.finish_ms(until.since(self.now) as f64, 0.0));
        }
        let mut last = None;
        for run in session.waiting() {
            if last.is_none_or(|(job, _)| job != run.job) {
                let job = self.jobs.get(&run.job);
                last = job.map(|job| {
                    let times = (job.start_ms_on(session), self.run_ms(session, job));
                    (job.id, (times, self.hold_limit(session, job)))
                });
            }
            if let Some((_, ((start_ms, run_ms), limit))) = last {
                let held_ms = limit.exceeded_ms(run, self.now).unwrap_or(0.0);
                let finish_ms = free.finish_ms(start_ms, run_ms).max(OVERDUE_REST * held_ms);
                free.occupy_until(finish_ms);
                each(Outlook {
                    run,
                    phase: Phase::Waiting,
                    finish_ms,
                });
            }
        }
        free
    }

    pub(super) fn outlook_of_run(&self, session: &Session, job: &Job, run: Run) -> Outlook {
        let workload = self.model.workload(job.environment);
        // A doubt from an earlier job is reason to prefer other workers, but not to copy this one's shards.
        let is_proven = session.is_proven(job.id);
        let run_ms = self
            .model
            .optimistic_ms(job.environment, &session.pace, is_proven);
        // Until a worker has returned a result of this job, assume that it is no faster than a typical worker.
        let typical_ms = self.model.typical_ms(job.environment);
        let usual_ms = run_ms.max(typical_ms);
        let run_ms = if is_proven { run_ms } else { usual_ms };
        let (elapsed_ms, delay_ms) = (run.run_ms as f64, session.latency.delay_ms());
        let start_ms = (session.cold_slots(job.id).min(1) * job.start.unreported_ms()) as f64;
        let is_doubted = self.run_ms(session, job) > 2.0 * run_ms;
        let is_suspect = !is_proven && (is_doubted || session.busy_slots() > 1);
        let overdue_ms = match session.is_connected || !workload.is_measured() {
            true => (workload.overdue_ms(usual_ms, is_suspect) + delay_ms + 2.0 * start_ms)
                .max(BATCH_TARGET_MS as f64),
            false => run_ms,
        };
        let progress = session
            .progress(run.attempt)
            .filter(|(_, at)| self.now.since(*at) <= PROGRESS_GRACE_MS.max(overdue_ms as u64));
        let (phase, finish_ms) = if session.silence.is_some() || self.is_unconfirmed(job, run) {
            (Phase::Running { size: 1.0 }, f64::INFINITY)
        } else if let Some(held_ms) = self.overheld_ms(session, job, run) {
            (Phase::Overdue, OVERDUE_REST * held_ms)
        } else if job.needs_start_on(session) {
            (Phase::Waiting, delay_ms + job.start_ms_on(session) + run_ms)
        } else if progress.is_none() && elapsed_ms > overdue_ms {
            (Phase::Overdue, OVERDUE_REST * elapsed_ms)
        } else {
            let with_size = |total_ms: f64| (total_ms, total_ms / run_ms);
            let (total_ms, size) = match progress {
                Some((done @ 1.., _)) => {
                    with_size(elapsed_ms * f64::from(FULL_PROGRESS) / f64::from(done))
                }
                // No run time is known before a job's first result, so assume that a running shard is about halfway
                // done.
                _ if !workload.is_measured() => {
                    with_size(run_ms.max(2.0 * (elapsed_ms - start_ms)).max(elapsed_ms))
                }
                _ => {
                    let has_shown_speed = is_proven || elapsed_ms > RETEST_ROUNDS * typical_ms;
                    self.model.total_and_size(
                        job.environment,
                        &session.pace,
                        has_shown_speed,
                        elapsed_ms - start_ms,
                    )
                }
            };
            let left_ms = run.starts_in_ms as f64 + (total_ms - elapsed_ms).max(0.0);
            (Phase::Running { size }, left_ms)
        };
        Outlook {
            run,
            phase,
            finish_ms,
        }
    }

    /// Returns how many more shards a worker would finish before the others have finished all `backlog` unassigned ones.
    /// The worker's own loading does not count, or it would never get warm for the short jobs of a session.
    pub(super) fn useful_shards(
        &mut self,
        id: WorkerSessionId,
        job_id: JobId,
        backlog: u64,
    ) -> u32 {
        let (session, job) = (&self.sessions[&id], &self.jobs[&job_id]);
        // Retries and checks are for particular devices, and speed must not decide who checks a result.
        let is_unlimited = job.is_checked()
            || job.pending_shards.has_failed_shards()
            || job.kind == JobKind::Add
            || backlog > MAX_ROUNDS * self.queues.slots_for(job)
            || self.model.is_tiny(job.environment)
            || (session.is_idle() && !session.pace.is_measured());
        if is_unlimited {
            return u32::MAX;
        }
        let horizon_ms = self.horizon_ms(job_id, backlog);
        let (session, job) = (&self.sessions[&id], &self.jobs[&job_id]);
        let run_ms = self.run_ms(session, job);
        let typical_ms = self.model.typical_ms(job.environment);
        let delay_ms = session.latency.delay_ms();
        let until_ms = horizon_ms + MARGIN * run_ms.min(typical_ms) + MARGIN_MS;
        let useful = self
            .forecast(session, drop)
            .shards_by(until_ms, delay_ms, run_ms);
        // A worker that gets nothing can never show that it is faster. A copy makes up for a failed retest.
        let best_ms = self
            .model
            .optimistic_ms(job.environment, &session.pace, false);
        let quickest_ms = job.horizon.map_or(0, |horizon| horizon.quickest_ms) as f64;
        let may_retest = job.may_copy() && RETEST_ROUNDS * typical_ms.min(quickest_ms) < horizon_ms;
        let retests = session.slots * u32::from(may_retest && delay_ms + best_ms <= until_ms);
        let useful = u32::try_from(useful).unwrap_or(u32::MAX);
        useful.max(retests.saturating_sub(session.held()))
    }

    pub(super) fn horizon_ms(&mut self, id: JobId, backlog: u64) -> f64 {
        let job = &self.jobs[&id];
        // Assignments follow the horizon, and so do not move it.
        let is_valid = |it: &Horizon| {
            self.now <= it.valid_until && (it.backlog / 2..=it.backlog).contains(&backlog)
        };
        let horizon = job.horizon.filter(is_valid);
        let horizon = horizon.unwrap_or_else(|| self.find_horizon(job, backlog));
        if let Some(job) = self.jobs.get_mut_unmarked(id) {
            job.horizon = Some(horizon);
        }
        horizon.at.since(self.now) as f64
    }

    fn find_horizon(&self, job: &Job, backlog: u64) -> Horizon {
        let is_available =
            |it: &&Session| it.offers_all_slots() && self.capacity_now(it, job).is_some();
        let sample = self.sessions.values().filter(is_available).take(MAX_SAMPLE);
        let mut cost = 0;
        let workers: Vec<(FreeSlots, f64, f64)> = sample
            .map(|it| {
                cost += u64::from(it.slots + it.held());
                let ready_ms = it.latency.delay_ms() + job.start_ms_on(it);
                (self.forecast(it, drop), ready_ms, self.run_ms(it, job))
            })
            .collect();
        let mut needed = backlog;
        if workers.len() == MAX_SAMPLE {
            let slots: usize = workers.iter().map(|(free, ..)| free.0.len()).sum();
            needed = (backlog * slots as u64).div_ceil(self.queues.slots_for(job).max(1));
        }
        let is_enough = |ms: u64| {
            let by = |(free, ready_ms, run_ms): &(FreeSlots, f64, f64)| {
                free.shards_by(ms as f64, *ready_ms, *run_ms)
            };
            workers.iter().map(by).sum::<u64>() >= needed
        };
        let alone = workers
            .iter()
            .map(|(free, ready_ms, run_ms)| free.finish_ms(*ready_ms, needed as f64 * run_ms));
        let (mut early, mut late) = (0, alone.fold(f64::INFINITY, f64::min).ceil() as u64);
        while late - early > 1 + late / 256 {
            let middle = early.midpoint(late);
            *(if is_enough(middle) {
                &mut late
            } else {
                &mut early
            }) = middle;
        }
        let run_times = workers.iter().map(|(.., run_ms)| *run_ms as u64);
        Horizon {
            at: self.now.plus(late),
            quickest_ms: run_times.min().unwrap_or(0),
            backlog,
            valid_until: rested_at(
                self.now,
                cost,
                self.model.typical_ms(job.environment) as u64,
            ),
        }
    }
}

/// Returns the time after which a forecast over `span_ms` is out of date even if no worker reports anything.
pub(super) fn review_ms(span_ms: u64) -> u64 {
    (span_ms / 32).clamp(20, 10_000)
}

/// Returns the time before which a forecast of `attempts` is not repeated. Forecasts then take a few per cent of a CPU
/// core at most, and less where shards take many seconds (`span_ms`).
pub(super) fn rested_at(now: Millis, attempts: u64, span_ms: u64) -> Millis {
    let scaled_ms = attempts.saturating_mul(span_ms) / 32_000;
    now.plus(scaled_ms.min(review_ms(span_ms)).max(attempts / 64))
}
