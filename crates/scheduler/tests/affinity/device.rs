//! A simulated device with a limited number of executors.

use std::collections::VecDeque;

use scheduler::{Environment, WorkerStatus};
use shared::ids::AttemptId;
use shared::wire::{AttemptRange, Held, Stage};

/// Time for which a terminated executor blocks its slot.
const SPIN_US: u64 = 2_000_000;

/// An attempt as a device sees it.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Task {
    pub(crate) attempt: AttemptId,
    /// Index of its environment.
    pub(crate) job: usize,
    pub(crate) run_us: u64,
    /// A further start time of a new executor, during which the device does not report loading.
    pub(crate) unreported_us: u64,
    pub(crate) start_us: u64,
}

#[derive(Debug)]
struct Executor {
    job: usize,
    start_us: u64,
    is_loading: bool,
    task: Option<Task>,
    /// A revoked attempt still occupies it.
    is_blocked: bool,
    /// The end of its current or last activity.
    until_us: u64,
}

impl Executor {
    const fn is_busy(&self) -> bool {
        self.is_loading || self.is_blocked || self.task.is_some()
    }
}

/// Runs attempts in the order of their arrival, and evicts the least recently used executor when it needs
/// another one.
#[derive(Debug, Default)]
pub(crate) struct Device {
    pub(crate) slots: usize,
    pub(crate) max_executors: usize,
    pub(crate) queue: VecDeque<Task>,
    /// Executors that it has started.
    pub(crate) starts: usize,
    executors: Vec<Executor>,
}

impl Device {
    pub(crate) fn new(slots: usize, max_executors: usize) -> Self {
        Self {
            slots,
            max_executors,
            ..Self::default()
        }
    }

    /// Returns the attempts that have finished, and begins the next ones.
    pub(crate) fn advance(&mut self, now_us: u64) -> Vec<Task> {
        let mut finished = Vec::new();
        for executor in self.executors.iter_mut().filter(|it| it.until_us <= now_us) {
            executor.is_blocked = false;
            if !std::mem::take(&mut executor.is_loading) {
                finished.extend(executor.task.take());
            } else if let Some(task) = executor.task {
                executor.until_us = now_us + task.unreported_us + task.run_us;
            }
        }
        while self.executors.iter().filter(|it| it.is_busy()).count() < self.slots
            && let Some(task) = self.queue.pop_front()
        {
            self.begin(task, now_us);
        }
        finished
    }

    fn begin(&mut self, task: Task, now_us: u64) {
        let mut idle = self.executors.iter_mut().filter(|it| !it.is_busy());
        if let Some(warm) = idle.find(|it| it.job == task.job) {
            (warm.task, warm.until_us) = (Some(task), now_us + task.run_us);
            return;
        }
        if self.executors.len() == self.max_executors {
            self.executors.sort_by_key(|it| (it.is_busy(), it.until_us));
            self.executors.remove(0);
        }
        self.starts += 1;
        self.executors.push(Executor {
            job: task.job,
            start_us: task.start_us,
            is_loading: true,
            is_blocked: false,
            task: Some(task),
            until_us: now_us + task.start_us,
        });
    }

    /// Drops attempts, and returns the slot time that they waste. An executor goes on loading, and a running attempt
    /// blocks it for as long as a restart would take.
    pub(crate) fn revoke(&mut self, range: AttemptRange, now_us: u64) -> u64 {
        let is_revoked = |task: &Task| {
            task.attempt.nonce == range.nonce && range.indices().contains(&task.attempt.index)
        };
        self.queue.retain(|task| !is_revoked(task));
        let mut wasted_us = 0;
        for executor in &mut self.executors {
            if let Some(task) = executor.task.take_if(|task| is_revoked(task))
                && !executor.is_loading
            {
                let began_us = now_us.min(executor.until_us - task.run_us);
                executor.until_us = executor.until_us.min(now_us + SPIN_US + task.start_us);
                executor.is_blocked = true;
                wasted_us += executor.until_us - began_us;
            }
        }
        wasted_us
    }

    pub(crate) fn next_us(&self) -> Option<u64> {
        let busy = self.executors.iter().filter(|it| it.is_busy());
        busy.map(|it| it.until_us).min()
    }

    pub(crate) fn held(&self) -> Vec<Held> {
        let running = self.executors.iter().filter_map(|it| it.task.as_ref());
        let running = running.map(|task| (task, Stage::Running));
        let all = running.chain(self.queue.iter().map(|task| (task, Stage::Queued)));
        all.map(|(task, stage)| Held {
            range: AttemptRange::one(task.attempt),
            stage,
        })
        .collect()
    }

    pub(crate) fn status(&self) -> WorkerStatus {
        let (loading, warm): (Vec<_>, Vec<_>) = self.executors.iter().partition(|it| it.is_loading);
        let environment = |it: &Executor| Environment(it.job as u128);
        let warm = warm
            .into_iter()
            .map(|it| (environment(it), (it.start_us / 1000) as u32));
        WorkerStatus {
            warm: warm.collect(),
            loading: loading.into_iter().map(environment).collect(),
            files: Vec::new(),
            uploading: Vec::new(),
            memory_mb: 4_096,
            features: Default::default(),
            data_left: None,
        }
    }
}
