//! Counters of completed work, by kind.

use http_api::{TaskBrief, WorkCounts, WorkerMetrics, WorkerTotals};
use scheduler::Contribution;
use shared::plan::Plan;

/// Work counters, with the run time in microseconds so that rounding errors do not add up.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Work {
    counts: WorkCounts,
    run_us: u64,
}

impl Work {
    pub(super) fn add(&mut self, task: TaskBrief, plan: Plan, contribution: &Contribution) {
        let counts = &mut self.counts;
        let (completed, failed) = (contribution.completed, contribution.failed);
        counts.completed_jobs += completed;
        match task {
            TaskBrief::Add { .. } => counts.completed_add_jobs += completed,
            TaskBrief::RunJs { .. } => counts.completed_run_js_jobs += completed,
        }
        match plan {
            // A single run never counts as failed: even an error is its result.
            Plan::Single => {}
            Plan::Sharded(_) => {
                counts.completed_shards += completed;
                counts.failed_shards += failed;
                counts.failed_jobs += failed;
            }
        }
        counts.contributed_units = counts.contributed_units.saturating_add(contribution.units);
        self.run_us = self.run_us.saturating_add(contribution.run_us);
    }

    pub(super) const fn shown(&self) -> WorkCounts {
        let mut counts = self.counts;
        counts.total_duration_ms = self.run_us / 1000;
        counts
    }

    pub(super) fn mean_ms(&self) -> f64 {
        let runs = self.counts.completed_jobs.max(1);
        self.run_us as f64 / 1000.0 / runs as f64
    }

    /// Combines these counters with the connection and slot totals of `workers`.
    pub(super) fn totals(&self, workers: &[WorkerMetrics]) -> WorkerTotals {
        let counts = self.shown();
        let connected = || workers.iter().filter(|row| row.connected);
        let slots = |of: fn(&WorkerMetrics) -> u16| connected().map(|row| u64::from(of(row))).sum();
        let paused = || connected().filter(|row| row.condition.pause_description().is_some());
        let unused = |row: &WorkerMetrics| u64::from(row.available_slots.min(row.max_slots));
        WorkerTotals {
            workers_tracked: workers.len(),
            workers_connected: connected().count(),
            workers_paused: paused().count(),
            slots: slots(|row| row.max_slots),
            slots_busy: slots(|row| row.max_slots - row.available_slots.min(row.max_slots)),
            slots_paused: paused().map(unused).sum(),
            completed_jobs: counts.completed_jobs,
            completed_shards: counts.completed_shards,
            failed_jobs: counts.failed_jobs,
            failed_shards: counts.failed_shards,
            contributed_units: counts.contributed_units,
            total_duration_ms: counts.total_duration_ms,
        }
    }
}
