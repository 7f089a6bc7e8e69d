//! The pool's record of one executor: the messages sent to it and the rows still pending.
//!
//! An executor reports in order, at least every [`FLUSH_MS`], so the running shard is in the first unfinished message.

use std::collections::VecDeque;
use std::rc::Rc;

use shared::api::Language;
use shared::ids::{AttemptId, JobId};
use shared::time::Millis;
use shared::wire::ShardResult;

use crate::runtime::report::Outcome;
use crate::runtime::work::{self, COLUMNS, Purpose, Shard, Work};

/// A shard may have begun this long after the report before it, in milliseconds: what was finished
/// in between waits for the next report.
const FLUSH_MS: u64 = 50;
/// What messages and timers may take, in milliseconds.
const SLACK_MS: u64 = 20;
/// A deadline that is noticed later than this was slept through, in milliseconds.
const ASLEEP_MS: u64 = 1_000;

#[derive(Debug)]
enum Stage {
    Starting {
        since: Millis,
    },
    /// It prepares what runs the job's language, which is no shard's time.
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
    units: u64,
    is_wanted: bool,
}

#[derive(Debug)]
struct Message {
    rows: VecDeque<Row>,
    size: usize,
}

#[derive(Debug)]
struct Assigned {
    purpose: Purpose,
    language: Language,
    /// Whether WebAssembly may run: what runs the language is such, or the code names it.
    has_wasm: bool,
    is_single: bool,
    timeout_ms: u64,
}

/// See the module.
#[derive(Debug)]
pub(super) struct Executor {
    stage: Stage,
    assigned: Option<Assigned>,
    messages: VecDeque<Message>,
    rows_sent: u64,
    /// Since when it has had work without a break.
    busy_since: Millis,
    /// When the message that runs was begun.
    message_began: Millis,
    /// The last sign of progress: a report, or the beginning of the message.
    progress: Millis,
}

/// Whether the shard that runs has had its time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Overdue {
    Yes,
    No,
}

/// What a report contained.
#[derive(Debug)]
pub(super) struct Reported {
    pub(super) results: Vec<(AttemptId, ShardResult)>,
    /// Units of those that returned.
    pub(super) units: u64,
    /// Microseconds a shard, where a whole message came to its end.
    pub(super) batch_sizer: Option<(JobId, f64)>,
    /// Whether only rows were answered that were pending.
    pub(super) is_honest: bool,
}

/// Attempts that an executor left behind.
#[derive(Debug)]
pub(super) struct Unreported {
    /// The one that ran, where that is certain and it was still wanted.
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
        }
    }

    /// The job it belongs to; `None` for a spare.
    pub(super) fn job(&self) -> Option<JobId> {
        self.purpose().map(|purpose| purpose.job)
    }

    /// What it is for; `None` for a spare.
    pub(super) fn purpose(&self) -> Option<Purpose> {
        self.assigned.as_ref().map(|assigned| assigned.purpose)
    }

    /// The shard that runs; `None` in single runs, too.
    pub(super) fn shard(&self) -> Option<u64> {
        self.assigned.as_ref().filter(|it| !it.is_single)?;
        Some(self.messages.front()?.rows.front()?.shard)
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
        !self.messages.is_empty()
    }

    pub(super) const fn is_starting(&self) -> bool {
        matches!(self.stage, Stage::Starting { .. })
    }

    pub(super) const fn rows_sent(&self) -> u64 {
        self.rows_sent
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

    /// Whether it holds, or will hold, an interpreter.
    pub(super) fn has_interpreter(&self) -> bool {
        let language = self.assigned.as_ref().map(|it| it.language);
        language.is_some_and(Language::needs_interpreter)
    }

    /// Whether WebAssembly may be what it is busy with.
    pub(super) fn may_be_in_wasm(&self) -> bool {
        self.is_busy() && self.assigned.as_ref().is_some_and(|it| it.has_wasm)
    }

    /// Since when it is warm and without work; `None` for spares.
    pub(super) fn idle_since(&self) -> Option<Millis> {
        (self.assigned.is_some() && !self.is_busy()).then_some(self.progress)
    }

    /// It takes work, or runs what it was given.
    pub(super) fn started(&mut self, now: Millis) {
        self.stage = if self.is_starting() && self.must_load() {
            Stage::Loading { since: now }
        } else {
            Stage::Ready
        };
        self.busy_since = now;
        self.begin_message(now);
    }

    fn must_load(&self) -> bool {
        let language = self.assigned.as_ref().map(|it| it.language);
        language.is_some_and(Language::needs_runtime)
    }

    /// Queues work and returns the messages to post. Shards that were tried before go alone, so that
    /// one of them that fails again is known.
    pub(super) fn give(&mut self, now: Millis, work: &Work) -> Vec<work::Message> {
        if !self.is_busy() {
            self.busy_since = now;
            self.begin_message(now);
        }
        let is_single = work.load.parent_job_id.is_none();
        let mut load = self.assigned.is_none().then(|| Rc::clone(&work.load));
        self.assigned = Some(Assigned {
            purpose: work.purpose(),
            language: work.load.language,
            has_wasm: work.load.has_wasm(),
            is_single,
            timeout_ms: work.timeout_ms,
        });
        if load.is_some() && !self.is_starting() && self.must_load() {
            self.stage = Stage::Loading { since: now };
        }
        let is_together = |a: &Shard, b: &Shard| a.number == 1 && b.number == 1;
        let mut first = 0;
        let chunks = work.shards.chunk_by(is_together).map(|shards| {
            let items = work.items_from(first);
            first += shards.len();
            (load.take(), self.queue_message(shards), items)
        });
        chunks.collect()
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
                units: shard.units.max(1),
                is_wanted: true,
            });
        }
        self.messages.push_back(Message {
            size: rows.len(),
            rows,
        });
        numbers
    }

    /// Takes in outcomes up to the first that was not pending.
    pub(super) fn take_outcomes(&mut self, now: Millis, outcomes: Vec<Outcome>) -> Reported {
        let mut reported = Reported {
            results: Vec::with_capacity(outcomes.len()),
            units: 0,
            batch_sizer: None,
            is_honest: true,
        };
        for outcome in outcomes {
            let Some(row) = self.take_row(outcome.id) else {
                reported.is_honest = false;
                break;
            };
            if row.is_wanted {
                if outcome.result.has_returned() {
                    reported.units += row.units;
                }
                reported.results.push((row.attempt, outcome.result));
            }
            if let Some(size) = self.take_finished_message() {
                let spent_us = now.since(self.message_began) as f64 * 1000.0;
                reported.batch_sizer = self.job().map(|job| (job, spent_us / size as f64));
                self.message_began = now;
            }
        }
        self.progress = now;
        reported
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

    /// When the shard that runs must have been reported.
    pub(super) fn deadline(&self) -> Option<Millis> {
        let message = self
            .messages
            .front()
            .filter(|_| matches!(self.stage, Stage::Ready))?;
        let limit = Some(self.timeout_ms()).filter(|ms| *ms > 0)?;
        let unseen = if message.size > 1 { FLUSH_MS } else { 0 };
        Some(self.progress.plus(limit).plus(unseen).plus(SLACK_MS))
    }

    /// Compares the deadline with `now`. One that is noticed far too late was slept through, as the
    /// executor has slept, and begins anew.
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

    /// Results of `attempts` are not wanted any more; whether there were any.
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

    /// Whether nothing in the message that runs is wanted.
    pub(super) fn is_running_unwanted(&self) -> bool {
        let front = self.messages.front();
        front.is_some_and(|message| message.rows.iter().all(|row| !row.is_wanted))
    }

    /// What it has not reported.
    pub(super) fn into_unreported(self) -> Unreported {
        let is_certain = self
            .messages
            .front()
            .is_some_and(|message| message.rows.len() == 1);
        let mut wanted = self
            .messages
            .into_iter()
            .flat_map(|message| message.rows)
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
