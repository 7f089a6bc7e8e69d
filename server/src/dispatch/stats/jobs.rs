//! Job statistics: counts, and the most recently changed jobs.
//!
//! This holds a summary of each recently finished job, and counts of all finished ones. They are loaded from the
//! database at startup and then updated from the scheduler's effects. Running jobs (`running`) are merged in when a
//! snapshot is taken.

use std::collections::VecDeque;

use http_api::{IsoTime, JobCondition, JobCounters, JobMetrics, JobStatus, ShardProgress};
use scheduler::{Ending, JobProgress};
use shared::ids::{JobId, WorkerId};
use shared::plan::Plan;
use shared::time::UnixMillis;
use store::{EndedJob, EndedJobs, Ownership, key_name};

use crate::dispatch::job_status;
use crate::dispatch::running::Brief;

pub(crate) const MAX_LISTED: usize = 160;

#[derive(Debug, Default)]
pub(in crate::dispatch) struct JobStats {
    /// Recently finished jobs, newest first.
    ended: VecDeque<Ended>,
    done: u64,
    failed: u64,
    cancelled: u64,
    /// Completed shards of the jobs that ended.
    ended_shards: u64,
}

#[derive(Debug)]
struct Ended {
    line: JobMetrics,
    ownership: Ownership,
    /// Start of the retention period, on the running-time clock.
    kept_from: UnixMillis,
}

/// Job metrics, as [`JobStats::report`] gathers them.
#[derive(Debug, Default)]
pub(in crate::dispatch) struct JobReport {
    pub(in crate::dispatch) queue_depth: u64,
    pub(in crate::dispatch) active_assignments: u64,
    pub(in crate::dispatch) counters: JobCounters,
    pub(in crate::dispatch) jobs: Vec<JobMetrics>,
}

impl JobStats {
    pub(in crate::dispatch) fn load(ended: EndedJobs) -> Self {
        Self {
            ended: ended.newest.into_iter().map(Ended::from).collect(),
            done: ended.done,
            failed: ended.failed,
            cancelled: ended.cancelled,
            ended_shards: ended.shards,
        }
    }

    /// Records a finished job. `last_worker` returned its last result.
    pub(in crate::dispatch) fn ended(&mut self, job: EndedJob, last_worker: Option<WorkerId>) {
        *self.count_of(job.ending) += 1;
        if let Plan::Sharded(_) = job.plan {
            self.ended_shards = self.ended_shards.saturating_add(job.completed);
        }
        let assigned = whole(job.plan).and(last_worker);
        let mut ended = Ended::from(job);
        ended.line.assigned_worker_id = assigned;
        self.ended.push_front(ended);
        self.ended.truncate(MAX_LISTED);
    }

    /// Records a job that the database reports as finished. If it is listed already, only its outcome is updated.
    pub(in crate::dispatch) fn ended_elsewhere(&mut self, job: EndedJob) {
        match self.ended.iter_mut().find(|it| it.line.job_id == job.job) {
            Some(known) => known.line.condition = line_of_ended(job).condition,
            None => self.ended(job, None),
        }
    }

    pub(in crate::dispatch) fn ownerships(&self) -> impl Iterator<Item = (JobId, Ownership)> {
        let ended = self.ended.iter();
        ended.map(|it| (it.line.job_id, it.ownership.clone()))
    }

    /// Removes a finished job from the counts and the list.
    pub(in crate::dispatch) fn forget(
        &mut self,
        job: JobId,
        ending: Ending,
        plan: Plan,
        completed: u64,
    ) {
        let count = self.count_of(ending);
        *count = count.saturating_sub(1);
        if let Plan::Sharded(_) = plan {
            self.ended_shards = self.ended_shards.saturating_sub(completed);
        }
        self.ended.retain(|ended| ended.line.job_id != job);
    }

    /// Replaces the counts of finished jobs. Returns whether that changed them.
    pub(in crate::dispatch) fn recount(&mut self, ended: &EndedJobs) -> bool {
        let before = (self.done, self.failed, self.cancelled, self.ended_shards);
        let after = (ended.done, ended.failed, ended.cancelled, ended.shards);
        (self.done, self.failed, self.cancelled, self.ended_shards) = after;
        before != after
    }

    /// `before` is on the clock that advances only while the server runs.
    pub(in crate::dispatch) fn remove_ended_before(&mut self, before: UnixMillis) {
        self.ended.retain(|ended| ended.kept_from >= before);
    }

    const fn count_of(&mut self, ending: Ending) -> &mut u64 {
        match ending {
            Ending::Done => &mut self.done,
            Ending::Failed => &mut self.failed,
            Ending::Cancelled => &mut self.cancelled,
        }
    }

    /// Gathers the metrics of running and finished jobs. `holder` returns the worker of a single run, and `is_removed`
    /// whether an owner's key is gone.
    pub(in crate::dispatch) fn report<'a>(
        &self,
        running: impl Iterator<Item = (JobId, Brief, JobProgress)>,
        has_workers: bool,
        is_disk_full: bool,
        holder: impl Fn(JobId) -> Option<&'a WorkerId>,
        condition: impl Fn(JobId, &JobProgress) -> Option<JobCondition>,
        is_removed: impl Fn(&str) -> bool,
    ) -> JobReport {
        let mut report = JobReport::default();
        let mut newest = Vec::new();
        let counters = &mut report.counters;
        for (job, brief, progress) in running {
            report.queue_depth += progress.waiting;
            report.active_assignments += progress.in_flight;
            brief.count(&progress, has_workers, counters);
            newest.push((job, brief, progress));
        }
        newest.sort_unstable_by_key(|(job, brief, _)| std::cmp::Reverse((brief.updated_at, *job)));
        newest.truncate(MAX_LISTED);
        counters.done = self.done;
        counters.failed = self.failed + self.cancelled;
        counters.cancelled_parents = self.cancelled;
        counters.visible_jobs += counters.done + counters.failed;
        counters.hidden_jobs = counters.hidden_jobs.saturating_add(self.ended_shards);
        counters.total_jobs = counters.visible_jobs.saturating_add(counters.hidden_jobs);
        let running = newest.into_iter().map(|(job, brief, progress)| {
            let assigned = whole(brief.plan).and_then(|()| holder(job));
            JobMetrics {
                condition: condition(job, &progress).unwrap_or_default(),
                ..brief.line(job, &progress, has_workers, is_disk_full, assigned.cloned())
            }
        });
        let ended = self.ended.iter().map(|ended| {
            let mut line = ended.line.clone();
            line.condition.key_removed = is_removed(&ended.ownership.owner);
            line
        });
        report.jobs = running.chain(ended).collect();
        report
            .jobs
            .sort_by_key(|line| std::cmp::Reverse(line.updated_at));
        report.jobs.truncate(MAX_LISTED);
        report
    }
}

impl Brief {
    fn count(&self, progress: &JobProgress, has_workers: bool, counters: &mut JobCounters) {
        counters.visible_jobs += 1;
        let (status, _) = job_status::of_running(self.plan, progress, has_workers);
        match status {
            JobStatus::Queued => counters.queued += 1,
            JobStatus::Running | JobStatus::Done | JobStatus::Failed => counters.running += 1,
        }
        counters.paused_parents += u64::from(progress.is_paused);
        if let Plan::Sharded(_) = self.plan {
            counters.hidden_jobs = counters.hidden_jobs.saturating_add(progress.total);
            counters.hidden_queued = counters.hidden_queued.saturating_add(progress.waiting);
            counters.hidden_running += progress.in_flight;
        }
    }

    fn line(
        self,
        job: JobId,
        progress: &JobProgress,
        has_workers: bool,
        is_disk_full: bool,
        assigned: Option<WorkerId>,
    ) -> JobMetrics {
        let (status, control_state) = job_status::of_running(self.plan, progress, has_workers);
        JobMetrics {
            job_id: job,
            status,
            control_state,
            task: self.task,
            name: self.name,
            key: key_name(&self.owner),
            execution_model: self.plan.into(),
            assigned_worker_id: assigned,
            created_at: IsoTime(self.created_at),
            updated_at: IsoTime(self.updated_at),
            condition: Default::default(),
            waiting: job_status::waiting_for(
                progress,
                None,
                &self.access,
                has_workers,
                is_disk_full,
            ),
            time_left_ms: self
                .time_left_ms
                .filter(|_| job_status::can_advance(progress, has_workers)),
            threw: false,
            shards: shards(self.plan, progress.completed, progress.failed),
        }
    }
}

impl From<EndedJob> for Ended {
    fn from(job: EndedJob) -> Self {
        Self {
            kept_from: job.kept_from,
            ownership: Ownership {
                owner: job.owner.as_str().into(),
                is_private: job.is_private,
            },
            line: line_of_ended(job),
        }
    }
}

fn line_of_ended(job: EndedJob) -> JobMetrics {
    let (status, control_state) = job_status::of_ended(job.ending);
    let counts = (job.completed, job.failed_shards);
    let condition = JobCondition {
        outcome: Some(job_status::outcome(job.ending, counts, job.has_hit)),
        ..JobCondition::default()
    };
    JobMetrics {
        job_id: job.job,
        status,
        control_state,
        task: job.task,
        name: job.name,
        key: key_name(&job.owner),
        execution_model: job.plan.into(),
        assigned_worker_id: None,
        created_at: IsoTime(job.created_at),
        updated_at: IsoTime(job.ended_at),
        condition,
        waiting: None,
        time_left_ms: None,
        threw: job.plan == Plan::Single && job.failed_shards > 0,
        shards: shards(job.plan, job.completed, job.failed_shards),
    }
}

fn shards(plan: Plan, completed_shards: u64, failed_shards: u64) -> Option<ShardProgress> {
    match plan {
        Plan::Single => None,
        Plan::Sharded(sharding) => Some(ShardProgress {
            total_shards: sharding.total_shards(),
            completed_shards,
            failed_shards,
        }),
    }
}

/// Returns `Some` for a single run, and `None` for a sharded job.
const fn whole(plan: Plan) -> Option<()> {
    match plan {
        Plan::Single => Some(()),
        Plan::Sharded(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use http_api::TaskBrief;
    use shared::plan::Sharding;

    use super::*;

    fn job(number: u64) -> JobId {
        let mut bytes = [0; 16];
        bytes[..8].copy_from_slice(&number.to_be_bytes());
        JobId::from_random(bytes)
    }

    fn brief(plan: Plan, updated_at: u64) -> Brief {
        Brief {
            owner: "".into(),
            access: Default::default(),
            name: None,
            task: TaskBrief::RunJs { timeout_ms: 0 },
            plan,
            created_at: UnixMillis(1),
            updated_at: UnixMillis(updated_at),
            time_left_ms: None,
        }
    }

    fn done(number: u64, plan: Plan, at: u64) -> EndedJob {
        EndedJob {
            owner: String::new(),
            is_private: false,
            job: job(number),
            created_at: UnixMillis(1),
            ended_at: UnixMillis(at),
            kept_from: UnixMillis(at),
            name: None,
            task: TaskBrief::RunJs { timeout_ms: 0 },
            plan,
            completed: plan.total_shards(),
            failed_shards: 0,
            has_hit: None,
            ending: Ending::Done,
        }
    }

    fn sharded(shards: u64) -> Plan {
        Plan::Sharded(Sharding::new(shards, 1).unwrap())
    }

    fn progress(total: u64, completed: u64, in_flight: u64) -> JobProgress {
        JobProgress {
            total,
            completed,
            failed: 0,
            in_flight,
            waiting: total - completed - in_flight,
            withheld: 0,
            loading: 0,
            blocked_reason: None,
            is_paused: false,
            started: in_flight > 0 || completed > 0,
        }
    }

    #[test]
    fn running_and_ended_jobs_and_their_shards_are_counted() {
        let mut stats = JobStats::load(EndedJobs {
            done: 5,
            failed: 2,
            cancelled: 1,
            shards: 100,
            newest: Vec::new(),
        });
        stats.ended(done(3, sharded(7), 4), None);
        let paused = JobProgress {
            is_paused: true,
            ..progress(10, 4, 2)
        };
        let running = [
            (job(1), brief(sharded(10), 1), paused),
            (job(2), brief(Plan::Single, 2), progress(1, 0, 0)),
        ];
        let report = stats.report(
            running.into_iter(),
            true,
            false,
            |_| None,
            |_, _| None,
            |_| false,
        );
        let counters = JobCounters {
            total_jobs: 11 + 117,
            visible_jobs: 11,
            hidden_jobs: 100 + 7 + 10,
            queued: 1,
            running: 1,
            done: 6,
            failed: 3,
            paused_parents: 1,
            cancelled_parents: 1,
            hidden_queued: 4,
            hidden_running: 2,
        };
        assert_eq!(report.counters, counters);
        assert_eq!((report.queue_depth, report.active_assignments), (5, 2));
    }

    #[test]
    fn newest_running_and_finished_jobs_are_listed() {
        let mut stats = JobStats::default();
        let all = 3 * MAX_LISTED as u64;
        for number in (0..all).filter(|number| number % 2 == 0) {
            stats.ended(done(number, sharded(1), number), None);
        }
        let running = (0..all).filter(|number| number % 2 == 1);
        let running =
            running.map(|number| (job(number), brief(sharded(1), number), progress(1, 0, 1)));
        let report = stats.report(running, true, false, |_| None, |_, _| None, |_| false);
        let listed: Vec<_> = report.jobs.iter().map(|line| line.job_id).collect();
        let newest: Vec<_> = (all - MAX_LISTED as u64..all).rev().map(job).collect();
        assert_eq!(listed, newest);
    }

    #[test]
    fn single_run_keeps_its_worker_id_after_finishing() {
        let mut stats = JobStats::default();
        let worker: WorkerId = "worker-1".parse().unwrap();
        let running = [(job(1), brief(Plan::Single, 1), progress(1, 0, 1))];
        let report = stats.report(
            running.into_iter(),
            true,
            false,
            |_| Some(&worker),
            |_, _| None,
            |_| false,
        );
        assert_eq!(report.jobs[0].assigned_worker_id, Some(worker.clone()));
        assert_eq!(report.jobs[0].shards, None);
        stats.ended(done(1, Plan::Single, 2), Some(worker.clone()));
        let report = stats.report(
            std::iter::empty(),
            true,
            false,
            |_| None,
            |_, _| None,
            |_| false,
        );
        assert_eq!(report.jobs[0].assigned_worker_id, Some(worker));
        assert_eq!(report.jobs[0].status, JobStatus::Done);
    }

    #[test]
    fn single_run_is_queued_again_without_workers() {
        let stats = JobStats::default();
        let left = JobProgress {
            started: true,
            ..progress(1, 0, 0)
        };
        let status = |has_workers| {
            let running = [(job(1), brief(Plan::Single, 1), left)];
            let report = stats.report(
                running.into_iter(),
                has_workers,
                false,
                |_| None,
                |_, _| None,
                |_| false,
            );
            report.jobs[0].status
        };
        assert_eq!(status(false), JobStatus::Queued);
        assert_eq!(status(true), JobStatus::Running, "its result is on its way");
    }
}
