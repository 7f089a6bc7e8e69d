//! Merging of several nodes' metrics into one view.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use http_api::{
    ClusterMetrics, JobShards, JsNumber, ShardMap, ShardStatistics, WorkCounts, WorkerMetrics,
    WorkerTotals,
};
use shared::ids::WorkerId;

use crate::dispatch::{MAX_LISTED_WORKERS, MAX_RUNNING, contribution_rank};

/// Adds the workers of other nodes, listing at most `limit`. Every node already knows all jobs.
pub(crate) fn add_clusters(own: &mut ClusterMetrics, others: Vec<ClusterMetrics>, limit: usize) {
    let mut rows = std::mem::take(&mut own.workers.workers);
    for other in others {
        add_totals(&mut own.workers.totals, &other.workers.totals);
        rows.extend(other.workers.workers);
        // Each node's series starts at its own startup and ends now, so align them at the end.
        let (mut sum, mut spans) = (
            std::mem::take(&mut own.activity.completed),
            other.activity.completed,
        );
        if sum.len() < spans.len() {
            std::mem::swap(&mut sum, &mut spans);
        }
        for (sum, span) in sum.iter_mut().rev().zip(spans.iter().rev()) {
            *sum += span;
        }
        own.activity.completed = sum;
    }
    let mut workers: BTreeMap<WorkerId, WorkerMetrics> = BTreeMap::new();
    for row in rows {
        match workers.entry(row.worker_id.clone()) {
            Entry::Vacant(entry) => drop(entry.insert(row)),
            Entry::Occupied(mut known) => {
                own.workers.totals.workers_tracked -= 1;
                add_worker(known.get_mut(), row);
            }
        }
    }
    own.workers.workers = workers.into_values().collect();
    own.workers.workers.sort_by_key(contribution_rank);
    own.workers.workers.truncate(limit);
}

const fn add_totals(sum: &mut WorkerTotals, other: &WorkerTotals) {
    sum.workers_tracked += other.workers_tracked;
    sum.workers_connected += other.workers_connected;
    sum.workers_paused += other.workers_paused;
    sum.slots += other.slots;
    sum.slots_busy += other.slots_busy;
    sum.slots_paused += other.slots_paused;
    sum.completed_jobs += other.completed_jobs;
    sum.completed_shards += other.completed_shards;
    sum.failed_jobs += other.failed_jobs;
    sum.failed_shards += other.failed_shards;
    sum.contributed_units = sum
        .contributed_units
        .saturating_add(other.contributed_units);
    sum.total_duration_ms += other.total_duration_ms;
}

/// Merges two nodes' rows of one worker: the status comes from the node that saw it last, and the work is summed.
fn add_worker(sum: &mut WorkerMetrics, mut other: WorkerMetrics) {
    if (!other.connected, other.last_seen_ms) < (!sum.connected, sum.last_seen_ms) {
        std::mem::swap(sum, &mut other);
    }
    let (one, two) = (sum.work, other.work);
    sum.work = WorkCounts {
        completed_jobs: one.completed_jobs + two.completed_jobs,
        completed_add_jobs: one.completed_add_jobs + two.completed_add_jobs,
        completed_run_js_jobs: one.completed_run_js_jobs + two.completed_run_js_jobs,
        completed_shards: one.completed_shards + two.completed_shards,
        failed_jobs: one.failed_jobs + two.failed_jobs,
        failed_shards: one.failed_shards + two.failed_shards,
        contributed_units: one.contributed_units.saturating_add(two.contributed_units),
        total_duration_ms: one.total_duration_ms + two.total_duration_ms,
    };
    sum.avg_duration_ms =
        JsNumber(sum.work.total_duration_ms as f64 / sum.work.completed_jobs.max(1) as f64);
    sum.throughput_units_per_sec.0 += other.throughput_units_per_sec.0;
    sum.reconnects += other.reconnects + 1;
    sum.first_seen_at.0 = sum.first_seen_at.0.min(other.first_seen_at.0);
    sum.last_job_at = sum.last_job_at.or(other.last_job_at);
}

/// Adds another node's shard statistics. Shards completed before either node loaded the job are in the cells of both,
/// and those of a departed node are in neither, so the database decides how many are `done`.
pub(crate) fn add_shards(own: &mut JobShards, other: JobShards) {
    own.handed_out = own.handed_out.max(other.handed_out);
    if own.ended_at.is_none() {
        own.running.extend(other.running);
        own.running
            .sort_by_key(|it| (std::cmp::Reverse(it.run_ms), it.shard));
        own.running.truncate(MAX_RUNNING);
    }
    match (&mut own.tally, other.tally) {
        (Some(sum), Some(other)) => add_statistics(sum, other),
        (none @ None, other) => *none = other,
        (Some(_), None) => {}
    }
}

fn add_statistics(sum: &mut ShardStatistics, other: ShardStatistics) {
    // Maps the other node's 1-based worker numbers to those of the merged list; 0 (no worker) stays 0.
    let mut numbers = vec![0];
    for worker in other.workers {
        let number = match sum
            .workers
            .iter()
            .position(|it| it.worker_id == worker.worker_id)
        {
            Some(number) => {
                let known = &mut sum.workers[number];
                known.completed += worker.completed;
                known.failed += worker.failed;
                known.units = known.units.saturating_add(worker.units);
                known.run_ms = known.run_ms.saturating_add(worker.run_ms);
                known.slot_ms = known.slot_ms.saturating_add(worker.slot_ms);
                number + 1
            }
            None if sum.workers.len() < MAX_LISTED_WORKERS => {
                sum.workers.push(worker);
                sum.workers.len()
            }
            None => 0,
        };
        numbers.push(u16::try_from(number).unwrap_or_default());
    }
    add_map(&mut sum.map, &other.map, &numbers);
    combine(&mut sum.run_times, &other.run_times, |one, two| one + two);
    // Every node samples the whole job's progress when its own workers report, so keep the longer history.
    if other.history.points.len() > sum.history.points.len() {
        sum.history = other.history;
    }
}

fn add_map(sum: &mut ShardMap, other: &ShardMap, numbers: &[u16]) {
    combine(&mut sum.done, &other.done, u32::max);
    combine(&mut sum.failed, &other.failed, u32::saturating_add);
    combine(&mut sum.run_ms, &other.run_ms, |one, two| {
        match one.min(two) {
            0 => one.max(two),
            _ => one.midpoint(two),
        }
    });
    combine(&mut sum.worker, &other.worker, |one, two| {
        let two = numbers.get(usize::from(two)).copied();
        one.max(two.unwrap_or_default())
    });
}

/// Combines two lists element by element. Their lengths can differ, because trailing zeros are omitted.
fn combine<T: Copy + Default>(sum: &mut Vec<T>, other: &[T], both: impl Fn(T, T) -> T) {
    sum.resize(sum.len().max(other.len()), T::default());
    for (sum, other) in sum.iter_mut().zip(other) {
        *sum = both(*sum, *other);
    }
}
