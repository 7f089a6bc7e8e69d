//! Recovery from failed allocations.
//!
//! Executors share the device's memory, and in a 32-bit browser also its address space. A shard that runs out of memory
//! beside others therefore goes back to the server without a failure. When it returns, it runs *alone*: without any other
//! executor that has a job. Only a failure there counts, so job code that fakes the error gains one attempt.

use shared::envelope::Tries;
use shared::ids::{AttemptId, JobId};
use shared::time::Millis;
use shared::wire::ShardResult;

use super::executor::Executor;
use super::{Command, ExecutorId, Pool};
use crate::runtime::work::Purpose;

/// The time in milliseconds that the browser is given to free the memory of terminated executors.
pub(super) const RELEASE_MS: u64 = 3_000;
/// The returned values after which a program gets one more slot again. Each further shortage doubles the number.
pub(super) const VALUES_PER_SLOT: u64 = 16;
/// After this many shards in a row have run out of memory alone, a program is too large for the device. Its failures then
/// count at once, so that it stops displacing other programs.
pub(super) const MAX_FAILURES_ALONE: u32 = 8;
/// The number of programs, and of each program's shards, that are remembered.
const MAX_PROGRAMS: usize = 16;
const MAX_SHARDS: usize = 256;

/// A program that has run out of memory on this device.
#[derive(Debug)]
pub(super) struct Shortage {
    /// The jobs of a session have one environment, and so share a record.
    environment: u128,
    /// The number of executors that may run the program at once.
    slots: usize,
    /// How often `slots` was lowered.
    reductions: u32,
    /// Returned values since `slots` last changed.
    values: u64,
    failures_alone: u32,
    /// The shards that run alone when they return.
    shards: Vec<(JobId, u64)>,
}

impl Shortage {
    fn note_value(&mut self) {
        self.failures_alone = 0;
        self.values += 1;
        if self.values >= VALUES_PER_SLOT << self.reductions.saturating_sub(1).min(32) {
            (self.slots, self.values) = (self.slots.saturating_add(1), 0);
        }
    }

    /// Undoes a reduction, since other executors were not the cause.
    fn note_failure_alone(&mut self) {
        self.slots = self.slots.saturating_mul(2);
        self.reductions = self.reductions.saturating_sub(1);
        self.failures_alone += 1;
    }

    const fn is_hopeless(&self) -> bool {
        self.failures_alone >= MAX_FAILURES_ALONE
    }
}

impl Pool {
    fn shortage(&self, purpose: Purpose) -> Option<&Shortage> {
        let environment = purpose.environment();
        let mut shortages = self.shortages.iter();
        shortages.find(|it| it.environment == environment)
    }

    fn shortage_mut(&mut self, purpose: Purpose) -> Option<&mut Shortage> {
        let environment = purpose.environment();
        let mut shortages = self.shortages.iter_mut();
        shortages.find(|it| it.environment == environment)
    }

    /// Returns the number of executors to which failed allocations limit a program.
    pub(super) fn slots_for(&self, purpose: Purpose) -> usize {
        self.shortage(purpose).map_or(usize::MAX, |it| it.slots)
    }

    /// Returns the number of executors that are busy with a program.
    pub(super) fn busy_with(&self, purpose: Purpose) -> usize {
        let is_same = |other: Purpose| other.environment() == purpose.environment();
        let executors = self.executors.values().filter(|it| it.is_busy());
        executors
            .filter(|it| it.purpose().is_some_and(is_same))
            .count()
    }

    /// Whether an executor's program has more executors than it may use. Idle ones keep the memory of their last shard.
    pub(super) fn is_surplus(&self, executor: &Executor) -> bool {
        executor.purpose().is_some_and(|purpose| {
            let alike = self.executors.values().filter_map(Executor::purpose);
            alike.filter(|it| it.shares_with(purpose)).count() > self.slots_for(purpose)
        })
    }

    pub(super) fn must_run_alone(&self, purpose: Purpose, shard: u64) -> bool {
        let shortage = self.shortage(purpose).filter(|it| !it.is_hopeless());
        shortage.is_some_and(|it| it.shards.contains(&(purpose.job, shard)))
    }

    /// Frees memory for the attempt that is next in the queue, if that must run alone. Returns the most attempts that may
    /// start with it; `None` while it has to wait.
    pub(crate) fn prepare_for(
        &mut self,
        now: Millis,
        purpose: Purpose,
        (shard, tries): (u64, Tries),
    ) -> Option<usize> {
        let Some(shortage) = self.shortage(purpose) else {
            return Some(usize::MAX);
        };
        // A shard that must run alone may be among the repeated attempts behind this one.
        let has_retries = tries == Tries::Later && !shortage.shards.is_empty();
        let is_alone = self.must_run_alone(purpose, shard);
        if is_alone {
            if self.busy() > 0 {
                return None;
            }
            let is_reusable = |it: &Executor| {
                it.is_alone() && it.purpose().is_some_and(|own| own.shares_with(purpose))
            };
            if self.remove_idle_unless(&is_reusable) {
                self.releasing = Some(now.plus(RELEASE_MS));
            }
        }
        let most = if is_alone || has_retries {
            1
        } else {
            usize::MAX
        };
        self.releasing.is_none().then_some(most)
    }

    /// Terminates the idle executors that have a job, except those to `keep`. Returns whether there were any.
    fn remove_idle_unless(&mut self, keep: &dyn Fn(&Executor) -> bool) -> bool {
        let is_surplus = |it: &Executor| it.idle_since().is_some() && !keep(it);
        let mut has_removed = false;
        while let Some((&id, _)) = self.executors.iter().find(|(_, it)| is_surplus(it)) {
            has_removed = self.remove(id).is_some();
        }
        has_removed
    }

    /// Hands back the attempts among an executor's `results` that have run out of memory beside other executors.
    /// `shards` has the shard of each such attempt.
    pub(super) fn give_back_out_of_memory(
        &mut self,
        now: Millis,
        id: ExecutorId,
        shards: &[(AttemptId, u64)],
        results: &mut Vec<(AttemptId, ShardResult)>,
    ) {
        let purpose = self.executors.get(&id).and_then(Executor::purpose);
        if let Some(shortage) = purpose.and_then(|it| self.shortage_mut(it)) {
            let values = results.iter().filter(|(_, it)| it.has_returned());
            values.for_each(|_| shortage.note_value());
        }
        let is_failed = |attempt: &AttemptId| shards.iter().any(|(it, _)| it == attempt);
        let failed = results
            .iter()
            .map(|(attempt, _)| *attempt)
            .filter(is_failed);
        let failed: Vec<AttemptId> = failed.collect();
        if !failed.is_empty() && self.note_shortage(now, id, shards) {
            results.retain(|(attempt, _)| !is_failed(attempt));
            self.commands.push_back(Command::Skipped(failed));
        }
    }

    /// Records that an executor has run out of memory with `shards`. Returns whether they get another attempt.
    pub(super) fn note_shortage(
        &mut self,
        now: Millis,
        id: ExecutorId,
        shards: &[(AttemptId, u64)],
    ) -> bool {
        let executor = self.executors.get(&id);
        let Some((executor, purpose)) = executor.and_then(|it| Some((it, it.purpose()?))) else {
            return false;
        };
        let is_alone = executor.is_alone();
        let running = self.busy_with(purpose) + usize::from(!executor.is_busy());
        // Executors that started together often fail together, which is one shortage.
        let is_new = self.releasing.is_none();
        if self.shortage(purpose).is_none() {
            if self.shortages.len() == MAX_PROGRAMS {
                self.shortages.remove(0);
            }
            self.shortages.push(Shortage {
                environment: purpose.environment(),
                slots: usize::MAX,
                reductions: 0,
                values: 0,
                failures_alone: 0,
                shards: Vec::new(),
            });
        }
        let Some(shortage) = self.shortage_mut(purpose).filter(|it| !it.is_hopeless()) else {
            return false;
        };
        if is_alone {
            shortage.note_failure_alone();
            return false;
        }
        if is_new && running > 1 {
            shortage.slots = shortage.slots.min(running / 2);
            (shortage.reductions, shortage.values) = (shortage.reductions + 1, 0);
        }
        shortage
            .shards
            .extend(shards.iter().map(|(_, shard)| (purpose.job, *shard)));
        let surplus = shortage.shards.len().saturating_sub(MAX_SHARDS);
        shortage.shards.drain(..surplus);
        self.remove_idle_unless(&|_| false);
        self.releasing = Some(now.plus(RELEASE_MS));
        true
    }
}
