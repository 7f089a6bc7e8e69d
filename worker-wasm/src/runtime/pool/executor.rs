//! The pool's record of one executor: the messages sent to it and the rows still pending.
//!
//! An executor reports in order, at least every [`FLUSH_MS`], so the running shard is in the first unfinished message.

use std::collections::VecDeque;
use std::rc::Rc;

use shared::ids::{AttemptId, JobId};
use shared::limits::REVOKED_GRACE_MS;
use shared::time::Millis;
use shared::wire::ShardResult;

use super::idle_watch::{IdleAction, IdleWatch};
use crate::runtime::report::Outcome;
use crate::runtime::work::{self, COLUMNS, JobPayload, Purpose, Shard, Work};

/// Executors batch their reports, so a shard may have started up to this long after the previous report.
const FLUSH_MS: u64 = 50;
/// Allowance for message and timer latency.
const SLACK_MS: u64 = 20;
/// A deadline that is noticed more than this late means that the device slept.
const ASLEEP_MS: u64 = 1_000;

/// Time limit for loading, in milliseconds, unless the job's own limit is longer. A slow phone takes many seconds.
pub(super) const LOAD_TIMEOUT_MS: u64 = 120_000;

/// The time limit for loading if the job has no time limit.
const LONG_LOAD_TIMEOUT_MS: u64 = 600_000;

/// A warm executor's change of job counts as loading after this time, in milliseconds.
const SLOW_LOAD_MS: u64 = 250;

/// Idle time after which an executor is dropped, in milliseconds: that of a job, and that of a session.
pub(super) const KEEP_IDLE_MS: u64 = 30_000;
pub(super) const KEEP_SESSION_MS: u64 = 600_000;

/// Rows go back once they have waited this long for one shard, in milliseconds. It exceeds `OVERRUN_MS` in `work.js`, so
/// the executor will skip them.
pub(super) const BLOCKED_MS: u64 = 250;

/// Size at which an executor is replaced even on a large device, in MB: half of what WebAssembly can address.
const MAX_GROWTH_MB: u32 = 2_000;

/// Shards after which an executor is replaced.
pub(super) const MAX_ROWS: u64 = 50_000;

/// Jobs after which an executor that cannot report its memory is replaced. This bounds the leaks of a JavaScript
/// session.
const MAX_JOBS: u32 = 500;

/// `MAX_ROWS` and `MAX_JOBS` apply only once an executor has lived this many times as long as it took to load.
const MIN_LIFE_IN_STARTS: u64 = 100;

/// An executor's memory use beyond its runtime's heap.
const OVERHEAD_MB: u32 = 100;

#[derive(Debug)]
enum Stage {
    Starting {
        since: Millis,
    },
    /// The executor is loading a runtime, packages or a module, which counts towards no shard's time limit.
    Loading {
        since: Millis,
    },
    Ready,
}

#[derive(Debug)]
struct Row {
    id: u64,
    attempt: AttemptId,
    shard: u64,
    is_wanted: bool,
}

#[derive(Debug)]
struct Message {
    rows: VecDeque<Row>,
    size: usize,
    is_queued: bool,
}

#[derive(Debug)]
struct Assigned {
    purpose: Purpose,
    payload: Rc<JobPayload>,
    timeout_ms: u64,
}

#[derive(Debug)]
pub(super) struct Executor {
    stage: Stage,
    assigned: Option<Assigned>,
    messages: VecDeque<Message>,
    rows_sent: u64,
    /// The start of the current period of uninterrupted work.
    busy_since: Millis,
    /// When the running message started.
    message_began: Millis,
    /// The last sign of progress: a report, or the beginning of the message.
    progress: Millis,
    spawned_at: Millis,
    /// A program was sent, and the executor has not yet reported it as loaded.
    is_loading: bool,
    /// The time that the first program took to load.
    start_ms: Option<u64>,
    /// The first work and its messages. They wait here during the first load, so that they can still go elsewhere.
    deferred: Option<(Work, Vec<work::Message>)>,
    jobs: u32,
    /// The reported heap size of the language runtime.
    measured_mb: Option<u32>,
    /// A shard has failed here, perhaps because of what an earlier one left behind.
    has_failed: bool,
    /// The executor has announced that its next outcomes are its last.
    is_spent: bool,
    /// It was given a shard to run [alone](super::shortage), and nothing has started since.
    is_alone: bool,
    revoked_at: Option<Millis>,
    idle_watch: IdleWatch,
}

/// Whether the running shard has exceeded its time limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Overdue {
    Yes,
    No,
}

#[derive(Debug)]
pub(super) struct Reported {
    pub(super) results: Vec<(AttemptId, ShardResult)>,
    /// The job and its microseconds per shard, if a whole message has finished.
    pub(super) shard_time: Option<(JobId, f64)>,
    /// Whether every reported row was the next pending one.
    pub(super) is_valid: bool,
}

/// The rest of a message that an executor has abandoned.
#[derive(Debug)]
pub(super) struct Skipped {
    pub(super) job: JobId,
    pub(super) attempts: Vec<AttemptId>,
    /// Microseconds per shard of the part that ran.
    pub(super) shard_us: Option<f64>,
}

/// The attempts that were pending when an executor ended.
#[derive(Debug)]
pub(super) struct Unreported {
    /// The running attempt, if it is known for certain and was not revoked.
    pub(super) culprit: Option<AttemptId>,
    pub(super) others: Vec<AttemptId>,
}

impl Executor {
    pub(super) const fn new(now: Millis) -> Self {
        Self {
            stage: Stage::Starting { since: now },
            assigned: None,
            messages: VecDeque::new(),
            rows_sent: 0,
            busy_since: now,
            message_began: now,
            progress: now,
            spawned_at: now,
            is_loading: false,
            start_ms: None,
            deferred: None,
            jobs: 0,
            measured_mb: None,
            has_failed: false,
            is_spent: false,
            is_alone: false,
            revoked_at: None,
            idle_watch: IdleWatch::new(now),
        }
    }

    /// Returns `None` for a spare executor.
    pub(super) fn job(&self) -> Option<JobId> {
        self.purpose().map(|purpose| purpose.job)
    }

    /// Returns `None` for a spare executor.
    pub(super) fn purpose(&self) -> Option<Purpose> {
        self.assigned.as_ref().map(|assigned| assigned.purpose)
    }

    pub(super) const fn busy_since(&self) -> Millis {
        self.busy_since
    }

    pub(super) fn timeout_ms(&self) -> u64 {
        self.assigned
            .as_ref()
            .map_or(0, |assigned| assigned.timeout_ms)
    }

    pub(super) fn is_busy(&self) -> bool {
        self.is_loading || !self.messages.is_empty()
    }

    pub(super) const fn is_starting(&self) -> bool {
        matches!(self.stage, Stage::Starting { .. })
    }

    pub(super) fn outstanding(&self) -> usize {
        self.messages.iter().map(|message| message.rows.len()).sum()
    }

    pub(super) const fn starting_since(&self) -> Option<Millis> {
        match self.stage {
            Stage::Starting { since } => Some(since),
            Stage::Loading { .. } | Stage::Ready => None,
        }
    }

    pub(super) const fn loading_since(&self) -> Option<Millis> {
        match self.stage {
            Stage::Loading { since } => Some(since),
            Stage::Starting { .. } | Stage::Ready => None,
        }
    }

    pub(super) const fn restart_load(&mut self, now: Millis) {
        if let Stage::Loading { since } = &mut self.stage {
            *since = now;
        }
    }

    /// Returns the payload of the most recently assigned job.
    pub(super) fn payload(&self) -> Option<&JobPayload> {
        self.assigned.as_ref().map(|it| &*it.payload)
    }

    /// Returns the environment that the executor has loaded or is loading; `None` for scripts and checks.
    pub(super) fn environment(&self) -> Option<u128> {
        let assigned = self
            .assigned
            .as_ref()
            .filter(|it| it.payload.is_program && !it.purpose.checks);
        assigned.map(|it| it.purpose.environment())
    }

    pub(super) fn start_ms(&self) -> u64 {
        self.start_ms.unwrap_or(0)
    }

    /// Whether the executor is loading its first program.
    pub(super) const fn is_cold(&self) -> bool {
        self.is_loading && self.start_ms.is_none()
    }

    /// Whether the executor counts as loading in status reports.
    pub(super) fn is_slow_to_load(&self, now: Millis) -> bool {
        self.is_cold()
            || self
                .loading_since()
                .is_some_and(|since| now.since(since) >= SLOW_LOAD_MS)
    }

    /// Returns the larger of the expected and the measured memory use.
    pub(super) fn memory_mb(&self) -> u32 {
        let measured = self
            .measured_mb
            .map_or(0, |it| it.saturating_add(OVERHEAD_MB));
        self.payload().map_or(0, |it| it.memory_mb.max(measured))
    }

    pub(super) const fn set_measured_memory(&mut self, megabytes: u32) {
        self.measured_mb = Some(megabytes);
    }

    pub(super) const fn is_alone(&self) -> bool {
        self.is_alone
    }

    pub(super) const fn set_alone(&mut self, is_alone: bool) {
        self.is_alone = is_alone;
    }

    pub(super) const fn mark_spent(&mut self) {
        self.is_spent = true;
    }

    pub(super) const fn is_spent(&self) -> bool {
        self.is_spent
    }

    /// Whether the executor should be replaced: it has served for long, or outgrown both its estimate and the pool's
    /// memory.
    pub(super) fn is_worn(&self, now: Millis, pool_mb: u32) -> bool {
        let is_old =
            self.rows_sent >= MAX_ROWS || (self.jobs >= MAX_JOBS && self.measured_mb.is_none());
        let has_paid_off = now.since(self.spawned_at) >= MIN_LIFE_IN_STARTS * self.start_ms();
        let expected_mb = self.payload().map_or(0, |it| it.memory_mb);
        let limit_mb = pool_mb
            .min(MAX_GROWTH_MB)
            .max(expected_mb.saturating_mul(2));
        (is_old && has_paid_off) || self.memory_mb() > limit_mb
    }

    /// Whether a repeated attempt should avoid this executor. A session's is too valuable to drop unless a shard has
    /// failed in it.
    pub(super) fn may_be_spoiled(&self) -> bool {
        let is_shared = self
            .payload()
            .is_some_and(|it| it.environment_digest.is_some());
        !self.is_busy() && self.rows_sent > 0 && (self.has_failed || !is_shared)
    }

    pub(super) fn has_gpu(&self) -> bool {
        self.payload().is_some_and(|it| it.needs_gpu)
    }

    /// Whether the executor may be running WebAssembly.
    pub(super) fn may_be_in_wasm(&self) -> bool {
        self.is_busy() && self.payload().is_some_and(JobPayload::has_wasm)
    }

    /// Returns when the executor became idle; `None` if it is busy or a spare.
    pub(super) fn idle_since(&self) -> Option<Millis> {
        (self.assigned.is_some() && !self.is_busy()).then_some(self.progress)
    }

    /// Returns when an idle executor is dropped. Jobs take turns, so one that was slow to load is kept longer.
    fn expires_at(&self) -> Option<Millis> {
        let keep_ms = match self.payload()?.environment_digest {
            Some(_) => KEEP_SESSION_MS,
            None => (20 * self.start_ms()).clamp(KEEP_IDLE_MS, KEEP_SESSION_MS),
        };
        Some(self.idle_since()?.plus(keep_ms))
    }

    /// When [`Self::check_idle`] is due.
    pub(super) fn idle_deadline(&self) -> Option<Millis> {
        Some(self.expires_at()?.min(self.idle_watch.due()))
    }

    pub(super) fn check_idle(&mut self, now: Millis) -> IdleAction {
        match self.expires_at() {
            None => IdleAction::Wait,
            Some(at) if at <= now => IdleAction::Terminate,
            Some(_) => self.idle_watch.tick(now),
        }
    }

    /// Records a pong, and returns whether job code is running although the executor has no work.
    pub(super) fn is_busy_unasked(&mut self, wakeups: u64) -> bool {
        !self.idle_watch.is_idle_after(wakeups) && !self.is_busy()
    }

    /// Handles the report that the executor is hardened, or has loaded its program. Returns the messages that waited
    /// for the load.
    pub(super) fn started(&mut self, now: Millis) -> Vec<work::Message> {
        self.begin_message(now);
        if self.is_starting() {
            self.busy_since = now;
            self.stage = if self.is_loading {
                Stage::Loading { since: now }
            } else {
                Stage::Ready
            };
            return Vec::new();
        }
        if let Some(since) = self.loading_since() {
            self.start_ms.get_or_insert(now.since(since));
        }
        self.stage = Stage::Ready;
        self.is_loading = false;
        self.idle_watch = IdleWatch::new(now);
        self.revoked_at = self.revoked_at.map(|_| now);
        self.deferred
            .take()
            .map_or_else(Vec::new, |(_, messages)| messages)
    }

    /// Queues work and returns the messages to post. Retried shards get a message each, so that another failure
    /// identifies its shard.
    pub(super) fn give(&mut self, now: Millis, work: Work) -> Vec<work::Message> {
        if !self.is_busy() {
            self.busy_since = now;
            self.begin_message(now);
        }
        let mut payload = (self.job() != Some(work.job)).then(|| Rc::clone(&work.payload));
        self.assigned = Some(Assigned {
            purpose: work.purpose(),
            payload: Rc::clone(&work.payload),
            timeout_ms: work.timeout_ms,
        });
        self.jobs += u32::from(payload.is_some());
        if payload.is_some() && work.payload.is_program {
            self.is_loading = true;
            if !self.is_starting() {
                self.stage = Stage::Loading { since: now };
            }
        }
        let first_load = payload.take_if(|_| self.is_cold());
        let is_together = |a: &Shard, b: &Shard| a.number == 1 && b.number == 1;
        let mut first = 0;
        let chunks = work.shards.chunk_by(is_together).map(|shards| {
            let items = work.items_from(first);
            first += shards.len();
            work::Message {
                payload: payload.take(),
                is_queued: !self.messages.is_empty(),
                rows: self.queue_message(shards),
                items,
            }
        });
        let messages = chunks.collect();
        if first_load.is_none() {
            return messages;
        }
        self.deferred = Some((work, messages));
        vec![work::Message {
            payload: first_load,
            ..work::Message::default()
        }]
    }

    /// Gives up the work that waits for this executor's first load, if an executor for `purpose` can run it.
    pub(super) fn take_deferred(&mut self, purpose: Purpose) -> Option<Work> {
        let is_whole = self
            .messages
            .iter()
            .flat_map(|it| &it.rows)
            .all(|row| row.is_wanted);
        let (work, _) = self
            .deferred
            .take_if(|(work, _)| is_whole && work.purpose().shares_with(purpose))?;
        self.messages.clear();
        Some(work)
    }

    /// Decides whether to keep the executor although its running shards were revoked, which saves a session a slow
    /// reload.
    pub(super) fn outlives_revocation(&mut self, now: Millis) -> bool {
        let is_shared = self
            .payload()
            .is_some_and(|it| it.environment_digest.is_some());
        let may_end_soon = now.since(self.progress) < REVOKED_GRACE_MS;
        if !is_shared || !(self.is_loading || may_end_soon || self.start_ms() >= SLOW_LOAD_MS) {
            return false;
        }
        if !self.has_wanted_rows() && self.deferred.take().is_some() {
            self.messages.clear();
        } else {
            self.revoked_at.get_or_insert(now);
        }
        true
    }

    pub(super) fn has_wanted_rows(&self) -> bool {
        self.messages
            .iter()
            .flat_map(|it| &it.rows)
            .any(|row| row.is_wanted)
    }

    /// Returns the time by which revoked shards must have ended.
    pub(super) fn grace_deadline(&self) -> Option<Millis> {
        self.revoked_at
            .filter(|_| !self.is_loading)
            .map(|at| at.plus(REVOKED_GRACE_MS + self.start_ms()))
    }

    pub(super) fn load_timeout_ms(&self) -> u64 {
        match (self.has_wanted_rows(), self.timeout_ms()) {
            (false, _) => LOAD_TIMEOUT_MS,
            (true, 0) => LONG_LOAD_TIMEOUT_MS,
            (true, limit_ms) => limit_ms.max(LOAD_TIMEOUT_MS),
        }
    }

    pub(super) fn load_deadline(&self) -> Option<Millis> {
        Some(self.loading_since()?.plus(self.load_timeout_ms()))
    }

    /// The attempt and shard of a pending row that is still wanted.
    pub(super) fn shard_of(&self, row: u64) -> Option<(AttemptId, u64)> {
        let mut rows = self.messages.iter().flat_map(|it| &it.rows);
        rows.find(|it| it.id == row && it.is_wanted)
            .map(|it| (it.attempt, it.shard))
    }

    /// The attempts and shards of all pending rows that are still wanted.
    pub(super) fn wanted_shards(&self) -> Vec<(AttemptId, u64)> {
        let rows = self.messages.iter().flat_map(|it| &it.rows);
        rows.filter(|it| it.is_wanted)
            .map(|it| (it.attempt, it.shard))
            .collect()
    }

    fn queue_message(&mut self, shards: &[Shard]) -> Vec<f64> {
        let mut numbers = Vec::with_capacity(shards.len() * COLUMNS);
        let mut rows = VecDeque::with_capacity(shards.len());
        for shard in shards {
            let id = self.rows_sent;
            self.rows_sent += 1;
            numbers.extend(shard.row(id));
            rows.push_back(Row {
                id,
                attempt: shard.attempt,
                shard: shard.shard,
                is_wanted: true,
            });
        }
        self.messages.push_back(Message {
            size: rows.len(),
            is_queued: !self.messages.is_empty(),
            rows,
        });
        numbers
    }

    /// Accepts outcomes in order, and stops at the first that is not the next pending row.
    pub(super) fn take_outcomes(&mut self, now: Millis, outcomes: Vec<Outcome>) -> Reported {
        let mut reported = Reported {
            results: Vec::with_capacity(outcomes.len()),
            shard_time: None,
            is_valid: true,
        };
        for outcome in outcomes {
            let Some(row) = self.take_row(outcome.id) else {
                reported.is_valid = false;
                break;
            };
            if row.is_wanted {
                self.has_failed |= !outcome.result.has_returned();
                reported.results.push((row.attempt, outcome.result));
            }
            if let Some(size) = self.take_finished_message() {
                let spent_us = now.since(self.message_began) as f64 * 1000.0;
                reported.shard_time = self.job().map(|job| (job, spent_us / size as f64));
                self.message_began = now;
            }
        }
        self.progress = now;
        self.idle_watch = IdleWatch::new(now);
        self.note_next_row(now);
        reported
    }

    /// Starts or ends the grace period, depending on whether what runs next is wanted.
    fn note_next_row(&mut self, now: Millis) {
        self.revoked_at = self
            .is_running_unwanted()
            .then(|| self.revoked_at.unwrap_or(now));
    }

    /// Drops the rest of the running message; `None` if nothing has run before it, so that a job always advances.
    pub(super) fn skip_message(&mut self, now: Millis) -> Option<Skipped> {
        let job = self.job()?;
        let may_skip = |it: &mut Message| it.is_queued || it.rows.len() < it.size;
        let Message { rows, size, .. } = self.messages.pop_front_if(may_skip)?;
        let spent_us = now.since(self.message_began) as f64 * 1000.0;
        self.begin_message(now);
        self.note_next_row(now);
        let wanted = rows.iter().filter(|row| row.is_wanted);
        Some(Skipped {
            job,
            attempts: wanted.map(|row| row.attempt).collect(),
            shard_us: (rows.len() < size).then(|| spent_us / (size - rows.len()) as f64),
        })
    }

    /// Returns when the rows behind the running one have waited too long; `None` if there are none.
    pub(super) fn blocked_deadline(&self) -> Option<Millis> {
        let mut behind = self.messages.iter().flat_map(|it| &it.rows).skip(1);
        let is_blocking = matches!(self.stage, Stage::Ready) && behind.any(|row| row.is_wanted);
        is_blocking.then(|| self.progress.plus(BLOCKED_MS))
    }

    /// Gives up the rows behind the running one, if they have waited too long.
    pub(super) fn release_blocked(&mut self, now: Millis) -> Option<Skipped> {
        self.blocked_deadline().filter(|at| *at <= now)?;
        let behind = self.messages.iter_mut().flat_map(|it| &mut it.rows).skip(1);
        let released =
            behind.filter_map(|row| std::mem::take(&mut row.is_wanted).then_some(row.attempt));
        Some(Skipped {
            attempts: released.collect(),
            job: self.job()?,
            shard_us: Some(now.since(self.progress) as f64 * 1000.0),
        })
    }

    fn take_row(&mut self, id: u64) -> Option<Row> {
        let rows = &mut self.messages.front_mut()?.rows;
        if rows.front()?.id != id {
            return None;
        }
        rows.pop_front()
    }

    fn take_finished_message(&mut self) -> Option<usize> {
        self.messages
            .pop_front_if(|message| message.rows.is_empty())
            .map(|message| message.size)
    }

    const fn begin_message(&mut self, now: Millis) {
        self.message_began = now;
        self.progress = now;
    }

    /// Returns the time by which the running shard must be reported.
    pub(super) fn deadline(&self) -> Option<Millis> {
        let message = self
            .messages
            .front()
            .filter(|_| matches!(self.stage, Stage::Ready))?;
        let limit = Some(self.timeout_ms()).filter(|ms| *ms > 0)?;
        let unseen = if message.size > 1 { FLUSH_MS } else { 0 };
        Some(self.progress.plus(limit).plus(unseen).plus(SLACK_MS))
    }

    /// Compares the deadline with `now`. If it is noticed very late, the device slept, and the shard's time limit
    /// restarts.
    pub(super) fn check_deadline(&mut self, now: Millis) -> Overdue {
        match self.deadline() {
            Some(deadline) if now.since(deadline) > ASLEEP_MS => {
                self.progress = now;
                Overdue::No
            }
            Some(deadline) if deadline <= now => Overdue::Yes,
            Some(_) | None => Overdue::No,
        }
    }

    /// Marks `attempts` as revoked. Returns whether any of them was pending here.
    pub(super) fn forget(&mut self, attempts: &[AttemptId]) -> bool {
        let mut is_hit = false;
        for row in self.messages.iter_mut().flat_map(|it| &mut it.rows) {
            if row.is_wanted && attempts.contains(&row.attempt) {
                row.is_wanted = false;
                is_hit = true;
            }
        }
        is_hit
    }

    /// Whether every row of the running message was revoked.
    pub(super) fn is_running_unwanted(&self) -> bool {
        let front = self.messages.front();
        front.is_some_and(|message| message.rows.iter().all(|row| !row.is_wanted))
    }

    pub(super) fn unreported(&self) -> Unreported {
        let is_certain = self
            .messages
            .front()
            .is_some_and(|message| message.rows.len() == 1);
        let mut wanted = self
            .messages
            .iter()
            .flat_map(|message| &message.rows)
            .map(|row| row.is_wanted.then_some(row.attempt));
        let culprit = if is_certain {
            wanted.next().flatten()
        } else {
            None
        };
        Unreported {
            culprit,
            others: wanted.flatten().collect(),
        }
    }
}
