//! Per-job shard statistics: positions of completed shards, their workers and run times.
//!
//! Each job has one [`ShardStats`], and each stored result costs a few additions. In large jobs adjacent shards share a
//! cell, so memory does not grow with the job. Progress is in `scheduler`, and results and errors are in `store`.

mod cells;
mod history;
mod presence;

use std::collections::{BTreeMap, VecDeque};

use http_api::{IsoTime, JobShards, ShardCounts, ShardRun, ShardStatistics, ShardWorker};
use range_set_blaze::RangeSetBlaze;
use scheduler::{Contribution, RunningShard, Scheduler, ShardResults};
use shared::ids::{JobId, WorkerId};
use shared::plan::Plan;
use shared::reduce::{Reducer, ReducerState};
use shared::time::{Millis, UnixMillis};
use shared::wire::FULL_PROGRESS;

use cells::Cells;
use history::History;
use presence::{Presence, ReportedResults};

pub(super) use history::Sample;

/// Maximum workers listed per job.
pub(crate) const MAX_WORKERS: usize = 1_000;
/// Buckets of the run time histogram, which double from one millisecond to two years.
const RUN_TIMES: usize = 36;
/// Maximum running shards listed per job.
pub(crate) const MAX_RUNNING: usize = 100;
/// Maximum running jobs, and maximum finished jobs, with statistics; each takes up to a third of a megabyte.
const MAX_RUNNING_JOBS: usize = 500;
const MAX_ENDED: usize = 200;

/// A snapshot of a job's shards.
#[derive(Debug)]
pub(crate) enum ShardsSnapshot {
    Running(Box<JobShards>),
    /// The job is finished, or has no live statistics; `None` if none are retained.
    Ended(Option<Box<ShardStatistics>>),
}

/// The shard statistics of one job.
#[derive(Debug)]
pub(super) struct ShardStats {
    cells: Cells,
    workers: Vec<ShardWorker>,
    /// Parallel to `workers`.
    presences: Vec<Presence>,
    numbers: BTreeMap<WorkerId, u16>,
    run_times: Vec<u64>,
    history: History,
    /// The final sample, once the last delta is being committed.
    end: Option<Sample>,
    created_at: UnixMillis,
}

impl ShardStats {
    /// Creates the statistics for a job that has already `completed` some shards; `None` if it is not sharded, or too
    /// many `others` have statistics.
    pub(super) fn of(
        plan: Plan,
        completed: &RangeSetBlaze<u64>,
        created_at: UnixMillis,
        others: usize,
    ) -> Option<Self> {
        let total = match plan {
            Plan::Sharded(sharding) if others < MAX_RUNNING_JOBS => sharding.total_shards(),
            Plan::Single | Plan::Sharded(_) => return None,
        };
        Some(Self {
            cells: Cells::new(total, completed),
            workers: Vec::new(),
            presences: Vec::new(),
            numbers: BTreeMap::new(),
            run_times: Vec::new(),
            history: History::since(created_at),
            end: None,
            created_at,
        })
    }

    /// Records stored results, ordered by contributor. `slots` returns a worker's slot count.
    pub(super) fn add(
        &mut self,
        contributions: &[Contribution],
        results: &ShardResults,
        now: Millis,
        slots: impl Fn(&WorkerId) -> u16,
    ) {
        let mut results = results.iter();
        for own in contributions {
            let number = self.add_to_row(own);
            let completed = usize::try_from(own.completed).unwrap_or(usize::MAX);
            let mut longest_ms = 0;
            for (shard, result) in results.by_ref().take(completed) {
                let run_ms = result.duration_us / 1_000;
                longest_ms = run_ms.max(longest_ms);
                let has_failed = !result.has_returned();
                self.cells.add(shard.0, run_ms, has_failed, number);
                let doublings = run_ms.bit_width() as usize;
                let doublings = doublings.min(RUN_TIMES - 1);
                if self.run_times.len() <= doublings {
                    self.run_times.resize(doublings + 1, 0);
                }
                self.run_times[doublings] += 1;
            }
            let at = usize::from(number).wrapping_sub(1);
            if let Some((row, presence)) = self.workers.get_mut(at).zip(self.presences.get_mut(at))
                && completed > 0
            {
                let brought = ReportedResults {
                    slots: slots(&own.worker).into(),
                    run_ms: own.run_us / 1_000,
                    longest_ms,
                };
                // Results can arrive closer together than they were computed, so slot time is raised to at least the
                // run time.
                let slot_ms = row.slot_ms.saturating_add(presence.add(now, brought));
                row.slot_ms = slot_ms.max(row.run_ms);
            }
        }
    }

    /// Returns the number of contributing workers, capped at `MAX_WORKERS`.
    pub(super) fn worker_count(&self) -> u64 {
        self.workers.len() as u64
    }

    /// Adds a contribution to its worker's row, and returns the row's 1-based number, or 0 if the list is full.
    fn add_to_row(&mut self, own: &Contribution) -> u16 {
        let number = match self.numbers.get(&own.worker) {
            Some(number) => *number,
            None if self.workers.len() < MAX_WORKERS => {
                self.workers.push(ShardWorker {
                    worker_id: own.worker.clone(),
                    completed: 0,
                    failed: 0,
                    units: 0,
                    run_ms: 0,
                    slot_ms: 0,
                });
                self.presences.push(Presence::default());
                let number = u16::try_from(self.workers.len()).unwrap_or_default();
                self.numbers.insert(own.worker.clone(), number);
                number
            }
            None => return 0,
        };
        if let Some(row) = self.workers.get_mut(usize::from(number) - 1) {
            row.completed += own.completed;
            row.failed += own.failed;
            row.units = row.units.saturating_add(own.units);
            row.run_ms = row.run_ms.saturating_add(own.run_us / 1_000);
        }
        number
    }

    /// Whether a progress sample is due.
    pub(super) fn wants_sample(&self, now: UnixMillis) -> bool {
        self.history.wants(now)
    }

    pub(super) fn note(&mut self, now: UnixMillis, sample: Sample) {
        self.history.note(now, sample);
    }

    /// Records the reducer state of the job's last delta, which is about to be committed.
    pub(super) fn note_end(&mut self, reducer: Option<&Reducer>, state: &ReducerState) {
        // The completed count is filled in after the commit.
        self.end = Some(Sample::of(reducer, state, 0));
    }

    /// Returns the shard report of a job, or `None` if `scheduler` does not have the job.
    pub(super) fn running(
        &self,
        job: JobId,
        scheduler: &Scheduler,
        now: UnixMillis,
    ) -> Option<JobShards> {
        let progress = scheduler.job(job)?.progress;
        let running = scheduler.running(job, MAX_RUNNING).into_iter();
        Some(JobShards {
            now: IsoTime(now),
            created_at: IsoTime(self.created_at),
            ended_at: None,
            shards: ShardCounts {
                total: progress.total,
                completed: progress.completed,
                failed: progress.failed,
            },
            handed_out: scheduler.handed_out(job)?,
            in_flight: progress.in_flight,
            running: running.map(run).collect(),
            tally: Some(self.view()),
            exceptions: Vec::new(),
        })
    }

    pub(super) fn view(&self) -> ShardStatistics {
        ShardStatistics {
            map: self.cells.view(),
            workers: self.workers.clone(),
            run_times: self.run_times.clone(),
            history: self.history.view(),
            ..ShardStatistics::default()
        }
    }
}

/// Returns the statistics of a job of `total` shards about which nothing is known.
pub(crate) fn no_statistics(total: u64) -> ShardStatistics {
    ShardStatistics {
        map: Cells::new(total, &RangeSetBlaze::new()).view(),
        ..ShardStatistics::default()
    }
}

/// Returns the number of completed shards in each cell, for a job of `total` shards.
pub(crate) fn done_cells(total: u64, completed: &RangeSetBlaze<u64>) -> Vec<u32> {
    Cells::new(total, completed).view().done
}

fn run(running: RunningShard) -> ShardRun {
    ShardRun {
        shard: running.shard.0,
        attempt: running.attempt,
        worker_id: running.worker,
        run_ms: running.run_ms,
        doubled: running.is_speculated,
        progress: running
            .progress
            .map(|it| f64::from(it) / f64::from(FULL_PROGRESS)),
    }
}

/// Statistics of recently finished jobs, so that their owners can see what failed.
#[derive(Debug, Default)]
pub(super) struct EndedShardStats(VecDeque<(JobId, Box<ShardStats>)>);

impl EndedShardStats {
    /// Retains the statistics of a job that ended with `completed` shards.
    pub(super) fn add(
        &mut self,
        job: JobId,
        mut stats: Box<ShardStats>,
        completed: u64,
        now: UnixMillis,
    ) {
        if let Some(end) = stats.end.take() {
            stats.note(now, end.with(completed));
        }
        self.forget(job);
        self.0.push_back((job, stats));
        if self.0.len() > MAX_ENDED {
            self.0.pop_front();
        }
    }

    pub(super) fn forget(&mut self, job: JobId) {
        self.0.retain(|(id, _)| *id != job);
    }

    pub(super) fn view(&self, job: JobId) -> Option<ShardStatistics> {
        let found = self.0.iter().find(|(id, _)| *id == job);
        found.map(|(_, stats)| stats.view())
    }
}

#[cfg(test)]
mod tests {
    use shared::ids::ShardIndex;
    use shared::plan::Sharding;
    use shared::wire::{ResultStatus, ShardResult};

    use super::*;

    fn stats(shards: u64) -> ShardStats {
        let plan = Plan::Sharded(Sharding::new(shards, 1).unwrap());
        ShardStats::of(plan, &RangeSetBlaze::new(), UnixMillis(0), 0).unwrap()
    }

    fn returned(ms: u64) -> ShardResult {
        ShardResult {
            status: ResultStatus::Returned,
            duration_us: ms * 1_000,
            value: Some("1".into()),
            details: None,
        }
    }

    fn add<const N: usize>(
        stats: &mut ShardStats,
        contributions: &[Contribution],
        results: [(ShardIndex, ShardResult); N],
    ) {
        stats.add(contributions, &results.into(), Millis(9_000), |_| 1);
    }

    fn by(worker: &str, completed: u64) -> Contribution {
        Contribution {
            worker: worker.parse().unwrap(),
            completed,
            succeeded: completed,
            failed: 0,
            units: completed,
            run_us: completed * 3_000,
        }
    }

    #[test]
    fn results_are_attributed_to_their_workers() {
        let mut stats = stats(10);
        let results = [0, 1, 5].map(|shard| (ShardIndex(shard), returned(3)));
        add(&mut stats, &[by("a", 2), by("b", 1)], results);
        let view = stats.view();
        assert_eq!(view.map.done, [1, 1, 0, 0, 0, 1]);
        assert_eq!(view.map.worker, [1, 1, 0, 0, 0, 2]);
        let rows = view.workers.iter();
        let rows: Vec<_> = rows
            .map(|it| (it.worker_id.as_str(), it.completed))
            .collect();
        assert_eq!(rows, [("a", 2), ("b", 1)]);
        let times: Vec<_> = view
            .workers
            .iter()
            .map(|it| (it.run_ms, it.slot_ms))
            .collect();
        assert_eq!(times, [(6, 6), (3, 3)], "each worker's only slot was busy");
        assert_eq!(view.run_times, [0, 0, 3], "from 2 to 4 ms");
    }

    #[test]
    fn number_of_jobs_with_statistics_is_bounded() {
        let plan = Plan::Sharded(Sharding::new(9, 1).unwrap());
        let of = |others| ShardStats::of(plan, &RangeSetBlaze::new(), UnixMillis(0), others);
        assert!(of(MAX_RUNNING_JOBS - 1).is_some() && of(MAX_RUNNING_JOBS).is_none());
        let job = |number: usize| JobId::from_random([number as u8; 16]);
        let mut ended = EndedShardStats::default();
        for number in 0..=MAX_ENDED {
            ended.add(job(number), Box::new(stats(9)), 9, UnixMillis(1));
        }
        assert!(ended.view(job(0)).is_none() && ended.view(job(1)).is_some());
        ended.forget(job(1));
        assert!(ended.view(job(1)).is_none());
    }

    #[test]
    fn shard_map_stays_small_for_a_billion_shards() {
        let mut stats = stats(1_000_000_000);
        let last = [(ShardIndex(999_999_999), returned(0))];
        add(&mut stats, &[by("a", 1)], last);
        let map = stats.view().map;
        assert!(map.done.len() <= 4_096 && map.worker.is_empty());
        assert_eq!(map.done.last(), Some(&1));
    }
}
