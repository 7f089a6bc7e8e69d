//! Per-worker statistics since the server started, including workers that have left.
//!
//! It counts the results that `scheduler` reports as stored; `sessions` tracks the connections. Connected workers are
//! always kept. Departed ones are kept up to a limit, and those that left first are evicted first.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use http_api::{
    Capabilities, IsoTime, JsNumber, TaskBrief, WorkerCondition, WorkerMetrics, WorkerPresence,
    WorkersMetrics,
};
use scheduler::{Contribution, WorkerView};
use shared::ids::WorkerId;
use shared::plan::Plan;
use shared::time::{Millis, UnixMillis};
use shared::wire::DeviceFacts;

use super::rate::Rate;
use super::work::Work;
use crate::dispatch::moment::Moment;

/// Maximum workers tracked, unless more are connected.
const MAX_WORKERS: usize = 4096;

#[derive(Debug)]
pub(in crate::dispatch) struct WorkerStats {
    most: usize,
    workers: BTreeMap<WorkerId, Worker>,
    /// Offline workers, by last-seen time.
    offline: BTreeSet<(Millis, WorkerId)>,
    total: Work,
}

#[derive(Debug)]
struct Worker {
    sockets: u32,
    /// Meaningful only while the worker is offline.
    last_seen: Millis,
    slots: u16,
    device: Arc<DeviceFacts>,
    device_at: UnixMillis,
    reconnects: u64,
    work: Work,
    rate: Rate,
    first_seen: UnixMillis,
    last_job: Option<UnixMillis>,
}

impl Default for WorkerStats {
    fn default() -> Self {
        Self::with_limit(MAX_WORKERS)
    }
}

impl WorkerStats {
    fn with_limit(most: usize) -> Self {
        Self {
            most,
            workers: BTreeMap::new(),
            offline: BTreeSet::new(),
            total: Work::default(),
        }
    }

    /// Records a new connection of a worker.
    pub(in crate::dispatch) fn connected(
        &mut self,
        worker: &WorkerId,
        slots: u16,
        device: Arc<DeviceFacts>,
        at: Moment,
    ) {
        let is_known = self.workers.contains_key(worker);
        let row = self
            .workers
            .entry(worker.clone())
            .or_insert_with(|| Worker {
                sockets: 0,
                last_seen: at.mono,
                slots,
                device: Arc::clone(&device),
                device_at: at.wall,
                reconnects: 0,
                work: Work::default(),
                rate: Rate::starting(at.mono),
                first_seen: at.wall,
                last_job: None,
            });
        if row.sockets == 0 {
            self.offline.remove(&(row.last_seen, worker.clone()));
        }
        row.sockets += 1;
        row.reconnects += u64::from(is_known);
        (row.slots, row.device, row.device_at) = (slots, device, at.wall);
        self.forget_oldest();
    }

    /// Updates a worker's device properties.
    pub(in crate::dispatch) fn note_device(
        &mut self,
        worker: &WorkerId,
        device: &Arc<DeviceFacts>,
        at: Moment,
    ) {
        if let Some(row) = self.workers.get_mut(worker) {
            (row.device, row.device_at) = (Arc::clone(device), at.wall);
        }
    }

    pub(in crate::dispatch) fn note_slots(&mut self, worker: &WorkerId, slots: u16) {
        if let Some(row) = self.workers.get_mut(worker) {
            row.slots = slots;
        }
    }

    /// Returns a worker's current or last slot count.
    pub(in crate::dispatch) fn slots(&self, worker: &WorkerId) -> u16 {
        self.workers.get(worker).map_or(1, |row| row.slots)
    }

    /// Records that one of a worker's connections closed.
    pub(in crate::dispatch) fn disconnected(&mut self, worker: &WorkerId, at: Moment) {
        let Some(row) = self.workers.get_mut(worker) else {
            return;
        };
        row.sockets = row.sockets.saturating_sub(1);
        if row.sockets == 0 {
            row.last_seen = at.mono;
            self.offline.insert((at.mono, worker.clone()));
            self.forget_oldest();
        }
    }

    fn forget_oldest(&mut self) {
        while self.workers.len() > self.most
            && let Some((_, oldest)) = self.offline.pop_first()
        {
            self.workers.remove(&oldest);
        }
    }

    /// Counts a worker's stored results.
    pub(in crate::dispatch) fn contributed(
        &mut self,
        task: TaskBrief,
        plan: Plan,
        contribution: &Contribution,
        at: Moment,
    ) {
        self.total.add(task, plan, contribution);
        let Some(row) = self.workers.get_mut(&contribution.worker) else {
            return;
        };
        row.work.add(task, plan, contribution);
        row.rate.add(contribution.units, at.mono);
        if contribution.completed > 0 {
            row.last_job = Some(at.wall);
        }
    }

    /// Lists all workers, the largest contributors first. The two closures look up a session's last-seen time and
    /// status.
    pub(in crate::dispatch) fn report(
        &self,
        views: &[WorkerView],
        last_seen: impl Fn(&WorkerView) -> Option<Millis>,
        condition: impl Fn(&WorkerView) -> WorkerCondition,
        at: Moment,
    ) -> WorkersMetrics {
        let views: BTreeMap<&WorkerId, &WorkerView> =
            views.iter().map(|view| (&view.worker, view)).collect();
        let mut workers: Vec<WorkerMetrics> = self
            .workers
            .iter()
            .map(|(id, row)| {
                let view = views.get(id).copied();
                let seen_at = view.and_then(&last_seen).unwrap_or(row.last_seen);
                WorkerMetrics {
                    condition: view.map_or_default(&condition),
                    ..row.metrics(id, view, seen_at, at)
                }
            })
            .collect();
        workers.sort_by_key(contribution_rank);
        WorkersMetrics {
            now: IsoTime(at.wall),
            own: None,
            totals: self.total.totals(&workers),
            workers,
        }
    }
}

/// Sort key that puts the largest contributors first.
pub(crate) const fn contribution_rank(row: &WorkerMetrics) -> Reverse<(u64, u64, u64)> {
    let work = &row.work;
    Reverse((
        work.completed_shards,
        work.contributed_units,
        work.completed_jobs,
    ))
}

impl Worker {
    fn metrics(
        &self,
        id: &WorkerId,
        view: Option<&WorkerView>,
        last_seen: Millis,
        at: Moment,
    ) -> WorkerMetrics {
        let connected = self.sockets > 0;
        let slots = view.map_or(self.slots, |view| view.slots);
        let in_flight = view.map_or(0, |view| view.in_flight);
        let free = u32::from(slots).saturating_sub(in_flight);
        let available = if connected {
            u16::try_from(free).unwrap_or(u16::MAX)
        } else {
            0
        };
        let work = self.work.shown();
        WorkerMetrics {
            worker_id: id.clone(),
            connected,
            state: match (connected, in_flight) {
                (false, _) => WorkerPresence::Offline,
                (true, 0) => WorkerPresence::Idle,
                (true, _) => WorkerPresence::Busy,
            },
            condition: WorkerCondition::default(),
            last_seen_ms: at.mono.since(last_seen),
            in_flight_count: in_flight,
            max_slots: slots,
            available_slots: available,
            supports_assign_batch: true,
            dispatch_score: JsNumber(if connected { f64::from(slots) } else { 0.0 }),
            resource_score: JsNumber(resource_score(&self.device, slots)),
            throughput_units_per_sec: JsNumber(self.rate.per_sec(at.mono)),
            reconnects: self.reconnects,
            avg_duration_ms: JsNumber(self.work.mean_ms()),
            work,
            capabilities: Capabilities::new(&self.device, IsoTime(self.device_at)),
            first_seen_at: IsoTime(self.first_seen),
            last_job_at: self.last_job.map(IsoTime),
        }
    }
}

/// Returns a device's CPU cores, capped at one per GiB of memory if that is known.
fn resource_score(device: &DeviceFacts, slots: u16) -> f64 {
    let cores = device
        .hardware_concurrency
        .map_or(f64::from(slots), f64::from);
    device
        .device_memory_gb
        .map_or(cores, |memory| cores.min(memory))
}

#[cfg(test)]
mod tests {
    use http_api::WorkCounts;
    use shared::plan::Sharding;

    use super::*;

    const RUN: TaskBrief = TaskBrief::RunJs { timeout_ms: 0 };

    fn sharded() -> Plan {
        Plan::Sharded(Sharding::new(100, 10).unwrap())
    }

    fn worker(number: u64) -> WorkerId {
        format!("worker-{number}").parse().unwrap()
    }

    fn at(ms: u64) -> Moment {
        Moment {
            mono: Millis(ms),
            wall: UnixMillis(1_767_225_600_000 + ms),
            running: UnixMillis(ms),
        }
    }

    fn connect(stats: &mut WorkerStats, number: u64, ms: u64) {
        stats.connected(&worker(number), 4, Arc::default(), at(ms));
    }

    fn did(number: u64, completed: u64, failed: u64) -> Contribution {
        Contribution {
            worker: worker(number),
            completed,
            succeeded: completed,
            failed,
            units: completed * 10,
            run_us: completed * 2_500,
        }
    }

    fn report(stats: &WorkerStats, ms: u64) -> WorkersMetrics {
        stats.report(&[], |_| None, |_| WorkerCondition::default(), at(ms))
    }

    #[test]
    fn shards_single_runs_and_additions_are_counted_apart() {
        let mut stats = WorkerStats::default();
        connect(&mut stats, 1, 0);
        stats.contributed(RUN, sharded(), &did(1, 3, 1), at(5));
        stats.contributed(RUN, Plan::Single, &did(1, 1, 1), at(6));
        stats.contributed(
            TaskBrief::Add { a: 1, b: 2 },
            Plan::Single,
            &did(1, 1, 0),
            at(7),
        );
        let report = report(&stats, 10);
        let row = &report.workers[0];
        let counts = WorkCounts {
            completed_jobs: 5,
            completed_add_jobs: 1,
            completed_run_js_jobs: 4,
            completed_shards: 3,
            failed_jobs: 1,
            failed_shards: 1,
            contributed_units: 50,
            total_duration_ms: 12,
        };
        assert_eq!(row.work, counts, "a single run that throws has not failed");
        assert_eq!(row.avg_duration_ms, JsNumber(2.5));
        assert_eq!(row.last_job_at, Some(IsoTime(at(7).wall)));
        assert_eq!(report.totals.completed_jobs, 5);
    }

    #[test]
    fn largest_contributors_are_listed_first() {
        let mut stats = WorkerStats::default();
        for number in 1..=3 {
            connect(&mut stats, number, 0);
        }
        stats.contributed(RUN, sharded(), &did(2, 2, 0), at(1));
        stats.contributed(RUN, sharded(), &did(3, 5, 0), at(1));
        let ids: Vec<_> = report(&stats, 2)
            .workers
            .into_iter()
            .map(|row| row.worker_id)
            .collect();
        assert_eq!(ids, [worker(3), worker(2), worker(1)]);
    }

    #[test]
    fn only_offline_workers_are_evicted_oldest_first() {
        let mut stats = WorkerStats::with_limit(2);
        for number in 1..=3 {
            connect(&mut stats, number, number);
        }
        assert_eq!(report(&stats, 9).workers.len(), 3);
        stats.disconnected(&worker(2), at(10));
        assert_eq!(report(&stats, 11).workers.len(), 2);
        stats.disconnected(&worker(1), at(12));
        connect(&mut stats, 4, 13);
        let ids: Vec<_> = report(&stats, 14)
            .workers
            .into_iter()
            .map(|row| row.worker_id)
            .collect();
        assert_eq!(ids, [worker(3), worker(4)]);
        assert!(stats.offline.is_empty());
    }

    #[test]
    fn totals_include_evicted_workers() {
        let mut stats = WorkerStats::with_limit(0);
        connect(&mut stats, 1, 0);
        stats.contributed(RUN, sharded(), &did(1, 2, 0), at(1));
        stats.disconnected(&worker(1), at(2));
        stats.contributed(RUN, sharded(), &did(1, 1, 0), at(3));
        let report = report(&stats, 4);
        assert_eq!(report.workers, []);
        assert_eq!(report.totals.completed_shards, 3);
    }

    #[test]
    fn worker_goes_offline_with_last_socket_and_keeps_history() {
        let mut stats = WorkerStats::default();
        connect(&mut stats, 1, 0);
        connect(&mut stats, 1, 5);
        stats.disconnected(&worker(1), at(6));
        assert!(report(&stats, 7).workers[0].connected);
        stats.disconnected(&worker(1), at(8));
        let gone = &report(&stats, 20).workers[0];
        assert_eq!(gone.state, WorkerPresence::Offline);
        assert_eq!(
            (gone.last_seen_ms, gone.max_slots, gone.available_slots),
            (12, 4, 0)
        );
        connect(&mut stats, 1, 30);
        let back = &report(&stats, 31).workers[0];
        assert_eq!((back.state, back.reconnects), (WorkerPresence::Idle, 2));
        assert_eq!(back.first_seen_at, IsoTime(at(0).wall));
    }

    #[test]
    fn resource_score_caps_cores_by_memory() {
        let device = |cores, memory| DeviceFacts {
            hardware_concurrency: cores,
            device_memory_gb: memory,
            ..DeviceFacts::default()
        };
        for (cores, memory, score) in [
            (Some(8), Some(4.0), 4.0),
            (Some(4), Some(8.0), 4.0),
            (None, None, 2.0),
        ] {
            assert_eq!(resource_score(&device(cores, memory), 2), score);
        }
    }
}
