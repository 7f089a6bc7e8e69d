//! Warm executors: their memory budget, eviction, idle checks, and the move of work from cold ones.

use shared::limits::MAX_STATUS_ENTRIES;
use shared::time::Millis;
use shared::wire::WorkerStatus;

use super::executor::Executor;
use super::idle_watch::IdleAction;
use super::{Command, ExecutorId, Frame, Pool};
use crate::runtime::work::Purpose;

/// Executors that are kept for each slot, memory permitting.
pub(super) const WARM_PER_SLOT: usize = 4;
/// The maximum number of executors (Web Workers) that have a job's code loaded.
///
/// V8 reserves gigabytes of address space for each WebAssembly memory, however small, and Chromium refuses the 126th in
/// a process. The limit is lower than that because the memories of terminated executors are freed with a delay.
pub(super) const MAX_EXECUTORS: usize = 100;

impl Pool {
    /// Sets the memory for all executors together, in MB. One executor runs even if it needs more.
    pub(crate) const fn set_memory(&mut self, megabytes: u32) {
        self.memory_mb = megabytes;
    }

    /// Whether work for `purpose` fits into memory now, if a new executor for it takes `needed_mb`.
    pub(crate) fn has_memory_for(&self, purpose: Purpose, needed_mb: u32) -> bool {
        self.memory_of(Executor::is_busy) == 0
            || self.fits_another(purpose, needed_mb)
            || self.top_up_for(purpose).is_some()
    }

    /// Whether one more executor (a Web Worker that runs job code) that needs `needed_mb` can run beside the busy ones,
    /// within the limits on memory and on the number of executors.
    pub(super) fn fits_another(&self, purpose: Purpose, needed_mb: u32) -> bool {
        self.busy() < MAX_EXECUTORS
            && self.busy_with(purpose) < self.slots_for(purpose)
            && self.memory_of(Executor::is_busy) + u64::from(needed_mb) <= self.memory_mb.into()
    }

    pub(crate) fn used_memory_mb(&self) -> u32 {
        u32::try_from(self.memory_of(|_| true)).unwrap_or(u32::MAX)
    }

    /// The memory that no executor is planned to take, in MB. Those that `are_empty` have not begun to load.
    pub(crate) fn spare_memory_mb(&self, are_empty: impl Fn(ExecutorId) -> bool) -> u32 {
        let executors = self.executors.iter().filter(|(id, _)| !are_empty(**id));
        executors.fold(self.memory_mb, |spare, (_, it)| {
            spare.saturating_sub(it.memory_mb())
        })
    }

    /// How many executors like the busy ones fit into memory; `None` if none is busy.
    pub(crate) fn fitting_executors(&self) -> Option<u16> {
        let fitting = (u64::from(self.memory_mb) * self.busy() as u64)
            .checked_div(self.memory_of(Executor::is_busy))?;
        let busy = self.executors.values().filter(|it| it.is_busy());
        let limits = busy.filter_map(|it| Some(self.slots_for(it.purpose()?)));
        let fitting = fitting.min(limits.max()?.min(MAX_EXECUTORS) as u64);
        Some(u16::try_from(fitting.max(self.busy() as u64)).unwrap_or(u16::MAX))
    }

    /// Returns a worker status with only the warm and loading environments filled in.
    pub(crate) fn status(&self, now: Millis) -> WorkerStatus {
        let mut status = WorkerStatus::default();
        let programs = || {
            self.executors
                .values()
                .filter_map(|it| Some((it.environment()?, it)))
        };
        for (environment, executor) in programs().filter(|(_, it)| !it.is_slow_to_load(now)) {
            if status.warm.len() < MAX_STATUS_ENTRIES
                && status.warm.iter().all(|it| it.0 != environment)
            {
                status.warm.push((environment, executor.start_ms() as u32));
            }
        }
        for (environment, _) in programs().filter(|(_, it)| it.is_slow_to_load(now)) {
            let is_known = status.loading.contains(&environment)
                || status.warm.iter().any(|it| it.0 == environment);
            if !is_known && status.loading.len() < MAX_STATUS_ENTRIES {
                status.loading.push(environment);
            }
        }
        status
    }

    /// Whether an executor is starting a runtime, packages or a module.
    pub(crate) fn is_loading(&self, now: Millis) -> bool {
        self.executors.values().any(|it| it.is_slow_to_load(now))
    }

    /// Removes the longest-idle executors until count and memory are within their limits.
    pub(super) fn evict(&mut self) {
        let max_count = MAX_EXECUTORS.min(WARM_PER_SLOT * self.slots);
        loop {
            let count = self
                .executors
                .values()
                .filter(|it| it.job().is_some())
                .count();
            let is_over_memory = count > 1 && self.memory_of(|_| true) > self.memory_mb.into();
            let idle = self
                .executors
                .iter()
                .filter_map(|(id, it)| Some((it.idle_since()?, *id)));
            match idle.min() {
                Some((_, id)) if is_over_memory || count > max_count => self.remove(id),
                Some(_) | None => return,
            };
        }
    }

    /// Moves one step towards a spare for each slot that a recent job without a session used, since the next such job
    /// will need as many new executors. Waits for other starts, which are more urgent.
    pub(super) fn adjust_spares(&mut self, now: Millis) {
        if self.frame != Frame::Open || self.executors.values().any(Executor::is_starting) {
            return;
        }
        let payloads = self.executors.values().filter_map(Executor::payload);
        let used = payloads
            .filter(|it| it.environment_digest.is_none())
            .count();
        let wanted = used.min(self.slots).max(1);
        let spares = self.executors.iter().filter(|(_, it)| it.job().is_none());
        let spares: Vec<ExecutorId> = spares.map(|(id, _)| *id).collect();
        if spares.len() < wanted {
            self.spawn(now);
        } else if let Some(surplus) = spares.get(wanted) {
            self.remove(*surplus);
        }
    }

    /// Gives an executor that has become idle the work that waits for another one to load.
    pub(super) fn relieve_loading(&mut self, now: Millis, id: ExecutorId, purpose: Purpose) {
        let mut others = self.executors.values_mut();
        if !self.duty_cycle.are_due()
            && let Some(work) = others.find_map(|it| it.take_deferred(purpose))
        {
            self.give_to(now, id, work);
        }
    }

    /// Pings idle executors, and removes those that have expired or do not respond.
    pub(super) fn check_idle(&mut self, now: Millis) {
        let ids: Vec<ExecutorId> = self.executors.keys().copied().collect();
        for id in ids {
            match self.executors.get_mut(&id).map(|it| it.check_idle(now)) {
                Some(IdleAction::Ping) => self.commands.push_back(Command::Ping(id)),
                Some(IdleAction::Terminate) => drop(self.remove(id)),
                Some(IdleAction::Wait) | None => {}
            }
        }
    }

    fn memory_of(&self, filter: impl Fn(&Executor) -> bool) -> u64 {
        let executors = self.executors.values().filter(|it| filter(it));
        executors.map(|it| u64::from(it.memory_mb())).sum()
    }
}
