//! The executor pool: placement, batching, deadlines, blame for failures, and replacement.
//!
//! Pure: time is an argument, and effects come out of [`Pool::next_command`]. An executor has one [`Purpose`]. An
//! attempt goes to an executor once; one that ends without a report goes back to the server.

mod batch_size;
mod crashes;
mod current;
mod duty_cycle;
mod executor;
mod failure;
mod idle_watch;
mod placement;
mod recent;
mod running_out;
mod shortage;
mod warm;

use std::collections::VecDeque;

use indexmap::IndexMap;
use shared::ids::{AttemptId, JobId, ScriptId};
use shared::language::Language;
use shared::time::Millis;
use shared::wire::{ResultStatus, ShardResult, is_out_of_memory};

use super::report::{ReadyReport, Report};
use super::work::{JobPayload, Message, Purpose, Work};
use batch_size::BatchSizer;
use crashes::Crashes;
use current::{Current, CurrentJobs};
use duty_cycle::DutyCycle;
use executor::{Executor, KEEP_IDLE_MS, Overdue, Skipped, Unreported};
use failure::Failure;
use placement::Placement;
use running_out::RunningOut;
use shortage::Shortage;

/// In Chromium, a terminated busy loop keeps running for this long.
const SPIN_AFTER_KILL_MS: u64 = 2_000;
/// The time limit for an executor or a frame to become ready.
const START_TIMEOUT_MS: u64 = 15_000;
/// Executors in a row that fail to start before the frame is blamed.
const MAX_FAILED_STARTS: u32 = 3;

/// An executor's id in messages to the frame. Ids are never reused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct ExecutorId(pub(crate) u32);

/// An effect that the driver must carry out.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Command {
    Spawn(ExecutorId),
    Kill(ExecutorId),
    Post(ExecutorId, Message),
    /// Ask an idle executor whether job code still runs there.
    Ping(ExecutorId),
    /// Replace the frame, and every executor with it. The driver then calls [`Pool::frame_opened`].
    RebuildFrame,
    /// Results for the session.
    Finished(Vec<(AttemptId, ShardResult)>),
    /// Attempts that lost their executor, and are not blamed for that.
    Interrupted(Vec<AttemptId>),
    /// Attempts that waited behind a slow shard, or lacked memory beside others. Every slot may have some at once, so the
    /// server allows more of these before it pauses the worker.
    Skipped(Vec<AttemptId>),
    /// This job has killed too many executors.
    RefuseJob(JobId),
    /// The runtime of this language cannot start in this browser.
    DropLanguage(Language),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Frame {
    Awaited { since: Millis },
    Open,
    Closed,
}

/// The executors of one tab.
#[derive(Debug)]
pub(crate) struct Pool {
    slots: usize,
    /// Memory for all executors, in MB.
    memory_mb: u32,
    frame: Frame,
    /// Oldest first. Each `BTreeMap` type would add about 2 KB to the compressed page.
    executors: IndexMap<ExecutorId, Executor>,
    next_id: u32,
    /// For each terminated executor, the time until which it may still use a CPU core.
    spinning: Vec<Millis>,
    stops_wasm: bool,
    running_out: Vec<RunningOut>,
    /// The number of executors that were terminated in WebAssembly that the browser cannot stop.
    ended_in_wasm: u16,
    duty_cycle: DutyCycle,
    current: CurrentJobs,
    failed_starts: u32,
    /// When an interpreter was last restarted just to get a fresh one.
    renewed: Option<Millis>,
    /// The duration of the latest interpreter start.
    start_ms: u64,
    /// The time limit of a load that was given up, until another one succeeds.
    abandoned_load_ms: Option<u64>,
    shortages: Vec<Shortage>,
    /// The time until which the programs in `shortages` wait for the memory of terminated executors.
    releasing: Option<Millis>,
    batch_sizers: IndexMap<JobId, BatchSizer>,
    crashes: IndexMap<JobId, Crashes>,
    commands: VecDeque<Command>,
}

impl Pool {
    /// Creates a pool, which takes no work until [`Pool::frame_opened`].
    pub(crate) fn new(slots: u16) -> Self {
        Self {
            slots: usize::from(slots),
            memory_mb: u32::MAX,
            frame: Frame::Closed,
            executors: IndexMap::default(),
            next_id: 1,
            spinning: Vec::new(),
            stops_wasm: true,
            running_out: Vec::new(),
            ended_in_wasm: 0,
            duty_cycle: DutyCycle::default(),
            current: CurrentJobs::default(),
            failed_starts: 0,
            renewed: None,
            start_ms: 0,
            abandoned_load_ms: None,
            shortages: Vec::new(),
            releasing: None,
            batch_sizers: IndexMap::default(),
            crashes: IndexMap::default(),
            commands: VecDeque::new(),
        }
    }

    /// Returns the next command. Drain these after every other call.
    pub(crate) fn next_command(&mut self) -> Option<Command> {
        self.commands.pop_front()
    }

    pub(crate) fn has_commands(&self) -> bool {
        !self.commands.is_empty()
    }

    /// Returns the number of busy executors.
    fn busy(&self) -> usize {
        self.executors.values().filter(|it| it.is_busy()).count()
    }

    pub(crate) fn slots(&self) -> u16 {
        u16::try_from(self.slots).expect("slots come as u16")
    }

    pub(crate) const fn abandoned_load_ms(&self) -> Option<u64> {
        self.abandoned_load_ms
    }

    /// Changes the number of slots. Running shards are not stopped.
    pub(crate) fn set_slots(&mut self, slots: u16) {
        self.slots = usize::from(slots);
    }

    /// Lets slots work for `duty` percent of their time, 1 to 100: after a shard they rest in proportion. A change ends
    /// all current rests.
    pub(crate) fn set_duty(&mut self, duty: u8) {
        self.duty_cycle.set_duty(duty);
    }

    /// Returns the current scripts in order of arrival.
    pub(crate) fn current(&self, now: Millis) -> impl Iterator<Item = &Current> {
        self.current.at(now, |job| self.is_running(job))
    }

    /// Returns the job of each executor that is busy with the script of `job`.
    pub(crate) fn running_in_script(&self, job: JobId) -> impl Iterator<Item = JobId> {
        let busy = self.executors.values().filter(|it| it.is_busy());
        busy.filter_map(Executor::job)
            .filter(move |it| it.script() == job.script())
    }

    /// Returns the payload of a job that is running or ran recently.
    pub(crate) fn payload_of(&self, job: JobId) -> Option<&JobPayload> {
        self.current.payload_of(job)
    }

    /// Terminates the idle executors of the job's script, and drops its payload.
    pub(crate) fn forget_job(&mut self, job: JobId) {
        self.drop_idle(job.script());
        self.current.forget(job);
    }

    /// Terminates the idle executors of a script.
    pub(crate) fn drop_idle(&mut self, script: ScriptId) {
        self.remove_idle(|it| it.script() == script);
    }

    /// Terminates all warm idle executors, because job code may keep running in them after it has returned. The
    /// same goes for executors that have run out for too long.
    pub(crate) fn cool_down(&mut self) {
        self.terminate_running_out(&|it| it.is_overdue);
        self.remove_idle(|_| true);
    }

    fn remove_idle(&mut self, matches: impl Fn(JobId) -> bool) {
        let idle = self.executors.iter();
        let idle = idle.filter(|(_, it)| it.job().is_some_and(&matches) && !it.has_wanted_rows());
        let idle: Vec<ExecutorId> = idle.map(|(id, _)| *id).collect();
        for id in idle {
            // The executor may be loading, or running revoked shards. Neither is reported.
            self.remove(id);
        }
    }

    /// Records that the frame accepts commands.
    pub(crate) fn frame_opened(&mut self, now: Millis) {
        self.frame = Frame::Open;
        self.failed_starts = 0;
        self.keep_spare(now);
    }

    /// Handles a dead frame, which takes all executors with it. A shard is blamed only if nothing else was running.
    pub(crate) fn frame_lost(&mut self, now: Millis) {
        let jobs: Vec<JobId> = self.busy_jobs();
        let is_clear = self.busy() == 1;
        let mut is_blamed = false;
        for executor in std::mem::take(&mut self.executors).into_values() {
            let cause = Failure::Died("the sandbox stopped answering");
            is_blamed |= self.settle(&executor, is_clear.then_some(cause));
        }
        for job in jobs {
            self.note_crash(job, is_blamed);
        }
        self.rebuild_frame(now);
    }

    /// Returns how many of the `queued` attempts to take at once; `None` if no executor is available.
    pub(crate) fn capacity_for(&self, purpose: Purpose, queued: usize) -> Option<usize> {
        self.placement_for(purpose)?;
        let job = purpose.job;
        Some(if self.is_suspect(job) {
            1
        } else {
            self.batch_sizer(job).chunk(queued / self.slots.max(1))
        })
    }

    /// Assigns work to an executor. [`Pool::capacity_for`] and [`Pool::has_memory_for`] must have allowed it.
    pub(crate) fn give(&mut self, now: Millis, work: Work) {
        let purpose = work.purpose();
        let is_memory_full = !self.fits_another(purpose, work.payload.memory_mb);
        let top_up = self.top_up_for(purpose).filter(|_| is_memory_full);
        let id = match top_up
            .map(Placement::Existing)
            .or_else(|| self.placement_for(purpose))
        {
            Some(Placement::Existing(id))
                if work.wants_fresh()
                    && self
                        .executors
                        .get(&id)
                        .is_some_and(Executor::may_be_spoiled)
                    && self.may_renew(now, work.payload.language) =>
            {
                self.remove(id);
                self.spawn(now)
            }
            Some(Placement::Existing(id)) => id,
            Some(Placement::New) | None => self.spawn(now),
        };
        self.give_to(now, id, work);
        self.evict();
        self.keep_spare(now);
    }

    fn give_to(&mut self, now: Millis, id: ExecutorId, work: Work) {
        self.current.note(now, &work);
        let mut shards = work.shards.iter();
        let is_alone = shards.any(|it| self.must_run_alone(work.purpose(), it.shard));
        for (other, executor) in &mut self.executors {
            executor.set_alone(is_alone && *other == id);
        }
        let executor = self.executors.get_mut(&id).expect("chosen or just made");
        let messages = executor.give(now, work);
        self.post(id, messages);
    }

    fn post(&mut self, executor: ExecutorId, messages: Vec<Message>) {
        let posts = messages.into_iter().map(|it| Command::Post(executor, it));
        self.commands.extend(posts);
    }

    /// The shard of an executor's pending row, if that is still wanted.
    pub(crate) fn shard_of(&self, id: ExecutorId, row: u64) -> Option<(JobId, AttemptId, u64)> {
        let executor = self.executors.get(&id)?;
        let (attempt, shard) = executor.shard_of(row)?;
        Some((executor.job()?, attempt, shard))
    }

    /// Whether an executor is busy with a GPU job. A device has one GPU slot.
    pub(crate) fn uses_gpu(&self) -> bool {
        self.executors
            .values()
            .any(|it| it.is_busy() && it.has_gpu())
    }

    /// Terminates the executors that have the GPU, without blaming their shards.
    pub(crate) fn stop_gpu_jobs(&mut self, now: Millis) {
        while let Some((&id, _)) = self.executors.iter().find(|(_, it)| it.has_gpu()) {
            self.terminate(now, id, None);
        }
    }

    /// Returns an executor's payload only while that is the first one it loads, so no job code has run in it.
    pub(crate) fn first_load(&self, id: ExecutorId) -> Option<&JobPayload> {
        self.executors.get(&id).filter(|it| it.is_cold())?.payload()
    }

    /// Restarts the time limit of an executor's load, which has waited for another executor's.
    pub(crate) fn restart_load(&mut self, now: Millis, id: ExecutorId) {
        if let Some(executor) = self.executors.get_mut(&id) {
            executor.restart_load(now);
        }
    }

    /// Handles an executor's report.
    pub(crate) fn reported(&mut self, now: Millis, id: ExecutorId, report: Report) {
        let Some(executor) = self.executors.get_mut(&id) else {
            return self.report_running_out(now, id, report);
        };
        match report {
            Report::Ready(ready) => self.ready(now, id, &ready),
            Report::Pong { wakeups } => {
                if executor.is_busy_unasked(wakeups) {
                    self.remove(id);
                }
            }
            Report::Memory(megabytes) => executor.set_measured_memory(megabytes),
            Report::Unsupported(error) => self.drop_language(now, id, &error),
            Report::Spent => executor.mark_spent(),
            Report::Overrun => self.give_back_skipped(now, id),
            Report::Derived(_)
            | Report::Progress { .. }
            | Report::Output { .. }
            | Report::Checkpoint { .. }
            | Report::Gpu { .. } => {}
            Report::Outcomes(outcomes) => {
                let (job, was_busy) = (executor.job(), executor.is_busy());
                let is_spent = executor.is_spent();
                let failed = outcomes.iter().filter(|it| it.result.is_out_of_memory());
                let failed: Vec<_> = failed.filter_map(|it| executor.shard_of(it.id)).collect();
                let mut reported = executor.take_outcomes(now, outcomes);
                self.give_back_out_of_memory(now, id, &failed, &mut reported.results);
                if let Some((job, per_shard_us)) = reported.shard_time {
                    recent::entry(&mut self.batch_sizers, job).observe(per_shard_us);
                }
                if let Some(job) = job {
                    self.current.touch(now, job);
                }
                if !reported.results.is_empty() {
                    if let Some(crashes) = job.and_then(|job| self.crashes.get_mut(&job)) {
                        crashes.record_results(reported.results.len());
                    }
                    self.commands.push_back(Command::Finished(reported.results));
                }
                if !reported.is_valid {
                    self.died(now, id, "it answered what it was not asked");
                } else if is_spent {
                    self.retire(now, id);
                } else if was_busy {
                    self.note_if_idle(now, id);
                }
            }
        }
    }

    /// Handles [`Report::Unsupported`]. The failed results only tell the job's author why: the server learns of the
    /// missing language first, and does not count them.
    fn drop_language(&mut self, now: Millis, id: ExecutorId, error: &str) {
        let language = self.first_load(id).map(|it| it.language);
        let Some(language) = language.filter(|it| it.needs_runtime()) else {
            return self.died(now, id, "it reported on a runtime that it was not starting");
        };
        self.commands.push_back(Command::DropLanguage(language));
        if let Some(Unreported { culprit, others }) = self.remove(id).map(|it| it.unreported()) {
            let message = format!("{} does not start: {error}", language.title());
            let result = ShardResult::failed(ResultStatus::ExecutorFailed, 0, message);
            let results = culprit
                .into_iter()
                .chain(others)
                .map(|it| (it, result.clone()));
            self.commands
                .push_back(Command::Finished(results.collect()));
        }
        self.keep_spare(now);
    }

    /// Handles [`Report::Overrun`].
    fn give_back_skipped(&mut self, now: Millis, id: ExecutorId) {
        let executor = self.executors.get_mut(&id);
        let Some(skipped) = executor.and_then(|it| it.skip_message(now)) else {
            return self.died(now, id, "it skipped shards without running one");
        };
        self.give_back(skipped);
        self.note_if_idle(now, id);
    }

    fn give_back(&mut self, skipped: Skipped) {
        if let Some(shard_us) = skipped.shard_us {
            recent::entry(&mut self.batch_sizers, skipped.job).observe(shard_us);
        }
        if !skipped.attempts.is_empty() {
            self.commands.push_back(Command::Skipped(skipped.attempts));
        }
    }

    /// Replaces an executor that has stopped by itself. Its remaining shards have not started, so none is blamed.
    fn retire(&mut self, now: Millis, id: ExecutorId) {
        let Some(executor) = self.remove(id) else {
            return;
        };
        self.duty_cycle.earn(now, executor.busy_since());
        self.settle(&executor, None);
        self.keep_spare(now);
    }

    /// Handles an executor that was busy, and may no longer be.
    fn note_if_idle(&mut self, now: Millis, id: ExecutorId) {
        let Some(executor) = self.executors.get(&id).filter(|it| !it.is_busy()) else {
            return;
        };
        self.duty_cycle.earn(now, executor.busy_since());
        if executor.is_worn(now, self.memory_mb) || self.is_surplus(executor) {
            self.remove(id);
        } else if let Some(purpose) = executor.purpose() {
            self.relieve_loading(now, id, purpose);
            self.evict();
        }
    }

    /// Handles an executor that crashed or violated the protocol.
    pub(crate) fn died(&mut self, now: Millis, id: ExecutorId, reason: &str) {
        let Some(executor) = self.remove(id) else {
            return self.end_running_out(id, false);
        };
        if executor.is_starting() {
            self.failed_starts += 1;
        }
        let job = executor.job().filter(|_| executor.is_busy());
        // A runtime that fails to start says more about the device than about the shard.
        let has_runtime = executor
            .payload()
            .is_some_and(|it| it.language.needs_runtime());
        let is_to_blame = executor.loading_since().is_none() || !has_runtime;
        let is_blamed = self.settle(&executor, is_to_blame.then_some(Failure::Died(reason)));
        if let Some(job) = job {
            self.note_crash(job, is_blamed);
        }
        if self.failed_starts >= MAX_FAILED_STARTS {
            self.frame_lost(now);
        } else {
            self.keep_spare(now);
        }
    }

    /// Revokes attempts. Their executor is terminated if its running message has no other rows, unless a session needs
    /// it.
    pub(crate) fn stop(&mut self, now: Millis, attempts: &[AttemptId]) {
        let mut idle_work = Vec::new();
        for (&id, executor) in &mut self.executors {
            if executor.forget(attempts)
                && executor.is_running_unwanted()
                && !executor.outlives_revocation(now)
            {
                idle_work.push(id);
            }
        }
        for id in idle_work {
            self.terminate(now, id, None);
        }
        self.keep_spare(now);
    }

    /// Handles the deadlines that have passed.
    pub(crate) fn tick(&mut self, now: Millis) {
        self.spinning.retain(|until| *until > now);
        self.releasing.take_if(|until| *until <= now);
        self.check_running_out(now);
        self.duty_cycle.end(now);
        if self.frame_is_overdue(now) || self.start_is_overdue(now) {
            self.frame_lost(now);
            return;
        }
        for id in self.overdue(now) {
            self.terminate(now, id, Some(Failure::TimedOut));
        }
        let is_due = |deadline: Option<Millis>| deadline.is_some_and(|at| at <= now);
        let overdue = self.executors.iter().filter_map(|(id, it)| {
            let cause =
                is_due(it.load_deadline()).then(|| Failure::LoadTimedOut(it.load_timeout_ms()));
            (cause.is_some() || is_due(it.grace_deadline())).then_some((*id, cause))
        });
        for (id, cause) in overdue.collect::<Vec<_>>() {
            if let Some(Failure::LoadTimedOut(limit_ms)) = cause {
                self.abandoned_load_ms = Some(limit_ms);
            }
            self.terminate(now, id, cause);
        }
        while let Some(skipped) = self
            .executors
            .values_mut()
            .find_map(|it| it.release_blocked(now))
        {
            self.give_back(skipped);
        }
        self.check_idle(now);
        let over = self.current.idle_since(now, KEEP_IDLE_MS);
        if let Some(job) = over.filter(|job| !self.is_running(*job)) {
            self.current.forget(job);
        }
        self.keep_spare(now);
        self.adjust_spares(now);
    }

    /// When [`Pool::tick`] is due.
    pub(crate) fn next_deadline(&self) -> Option<Millis> {
        let frame = match self.frame {
            Frame::Awaited { since } => Some(since.plus(START_TIMEOUT_MS)),
            Frame::Open | Frame::Closed => None,
        };
        let executors = self.executors.values().filter_map(|executor| {
            [
                executor.deadline(),
                executor
                    .starting_since()
                    .map(|at| at.plus(START_TIMEOUT_MS)),
                executor.load_deadline(),
                executor.grace_deadline(),
                executor.blocked_deadline(),
                executor.idle_deadline(),
            ]
            .into_iter()
            .flatten()
            .min()
        });
        executors
            .chain(frame)
            .chain(self.releasing)
            .chain(self.spinning.iter().copied())
            .chain(self.duty_cycle.ends())
            .min()
    }

    fn ready(&mut self, now: Millis, id: ExecutorId, report: &ReadyReport) {
        let Some(executor) = self.executors.get_mut(&id) else {
            return;
        };
        if let Some(left) = report.left.first() {
            let shards = executor.wanted_shards();
            if is_out_of_memory(left) && self.note_shortage(now, id, &shards) {
                return self.retire(now, id);
            }
            let reason = format!("it could not be prepared: {left}");
            return self.died(now, id, &reason);
        }
        let was_loading = executor.loading_since().is_some();
        let is_interpreter = executor.is_cold()
            && executor
                .payload()
                .is_some_and(|it| it.language.needs_interpreter());
        let messages = executor.started(now);
        if is_interpreter && was_loading {
            self.start_ms = executor.start_ms();
        }
        self.post(id, messages);
        if was_loading {
            self.abandoned_load_ms = None;
            self.note_if_idle(now, id);
        }
        self.failed_starts = 0;
    }

    fn batch_sizer(&self, job: JobId) -> BatchSizer {
        self.batch_sizers.get(&job).copied().unwrap_or_default()
    }

    /// A job that has recently crashed an executor runs one shard at a time and nothing beside it, so that the next
    /// crash leaves no doubt.
    fn is_suspect(&self, job: JobId) -> bool {
        self.crashes.get(&job).is_some_and(Crashes::is_isolated)
    }

    fn busy_jobs(&self) -> Vec<JobId> {
        let busy = self.executors.values().filter(|it| it.is_busy());
        busy.filter_map(Executor::job)
            .fold(Vec::new(), |mut jobs, job| {
                if !jobs.contains(&job) {
                    jobs.push(job);
                }
                jobs
            })
    }

    fn spawn(&mut self, now: Millis) -> ExecutorId {
        let id = ExecutorId(self.next_id);
        self.next_id += 1;
        self.executors.insert(id, Executor::new(now));
        self.commands.push_back(Command::Spawn(id));
        id
    }

    /// Keeps one executor without a job ready, which saves a new job most of the start-up time.
    fn keep_spare(&mut self, now: Millis) {
        let has_spare = self.executors.values().any(|it| it.job().is_none());
        if self.frame == Frame::Open && !has_spare {
            self.spawn(now);
        }
    }

    fn is_running(&self, job: JobId) -> bool {
        self.running_in_script(job).next().is_some()
    }

    fn frame_is_overdue(&self, now: Millis) -> bool {
        matches!(self.frame, Frame::Awaited { since } if now.since(since) >= START_TIMEOUT_MS)
    }

    fn start_is_overdue(&self, now: Millis) -> bool {
        let mut starts = self.executors.values().filter_map(Executor::starting_since);
        starts.any(|since| now.since(since) >= START_TIMEOUT_MS)
    }

    fn overdue(&mut self, now: Millis) -> Vec<ExecutorId> {
        let checked = self.executors.iter_mut();
        checked
            .filter_map(|(id, it)| match it.check_deadline(now) {
                Overdue::Yes => Some(*id),
                Overdue::No => None,
            })
            .collect()
    }

    /// Kills a busy executor. In Chromium it may keep spinning; once that blocks all slots, the frame is rebuilt to
    /// free them. One that the browser cannot stop [runs out](running_out) instead.
    fn terminate(&mut self, now: Millis, id: ExecutorId, cause: Option<Failure<'_>>) {
        let Some(executor) = self.executors.shift_remove(&id) else {
            return;
        };
        self.duty_cycle.earn(now, executor.busy_since());
        if !self.stops_wasm && executor.may_be_in_wasm() {
            self.settle(&executor, cause);
            return self.let_run_out(now, id, executor, cause.is_some());
        }
        self.commands.push_back(Command::Kill(id));
        self.settle(&executor, cause);
        self.spinning.push(now.plus(SPIN_AFTER_KILL_MS));
        if self.spinning.len() >= self.slots && self.busy() == 0 && self.running_out.is_empty() {
            self.rebuild_frame(now);
        }
    }

    fn remove(&mut self, id: ExecutorId) -> Option<Executor> {
        let executor = self.executors.shift_remove(&id)?;
        self.commands.push_back(Command::Kill(id));
        Some(executor)
    }

    fn rebuild_frame(&mut self, now: Millis) {
        self.terminate_running_out(&|_| true);
        self.executors.clear();
        self.spinning.clear();
        self.failed_starts = 0;
        self.frame = Frame::Awaited { since: now };
        self.commands.push_back(Command::RebuildFrame);
    }

    /// Reports the pending attempts of a dead executor. With a `cause`, a shard that was alone in the running message
    /// is blamed; all others go back without blame. Returns whether a shard was blamed.
    fn settle(&mut self, executor: &Executor, cause: Option<Failure<'_>>) -> bool {
        let timeout_ms = executor.timeout_ms();
        let Unreported {
            mut culprit,
            others: mut blameless,
        } = executor.unreported();
        // A load belongs to no shard, so any of them can tell the server of its failure.
        if matches!(cause, Some(Failure::LoadTimedOut(_)))
            && culprit.is_none()
            && !blameless.is_empty()
        {
            culprit = Some(blameless.remove(0));
        }
        match (cause, culprit) {
            (Some(cause), Some(culprit)) => {
                let result = cause.blamed(timeout_ms);
                self.commands
                    .push_back(Command::Finished(vec![(culprit, result)]));
            }
            (None, Some(culprit)) => blameless.insert(0, culprit),
            (_, None) => {}
        }
        if !blameless.is_empty() {
            self.commands.push_back(Command::Interrupted(blameless));
        }
        cause.is_some() && culprit.is_some()
    }

    fn note_crash(&mut self, job: JobId, is_blamed: bool) {
        if recent::entry(&mut self.crashes, job).record_crash(is_blamed) {
            self.commands.push_back(Command::RefuseJob(job));
        }
    }
}

#[cfg(test)]
mod tests;
