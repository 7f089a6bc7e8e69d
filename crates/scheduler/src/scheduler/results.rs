//! Incoming results: acceptance, and the disposition returned for each.

use std::collections::BTreeMap;
use std::iter::Peekable;

use shared::ids::{JobId, Nonce, WorkerSessionId};
use shared::time::Millis;
use shared::wire::{AttemptRange, Disposition, ResultBatch, ResultRow};

use super::Scheduler;
use super::copies::Race;
use super::runs::kind_of_run;
use crate::assignment_batch::{AssignmentBatch, Slot, SlotState, attempt};
use crate::candidates::Active;
use crate::checks::ResultSource;
use crate::job::{Delivery, Job, Reply};
use crate::outbox::{Outbox, continues};
use crate::pace::RunModel;
use crate::pending_shards::Holder;
use crate::session::Session;
use crate::trust::Trust;
use crate::watched::Watched;

/// Size below which the transfer time of results is negligible, in bytes.
const SHORT_BYTES: u64 = 32 * 1024;

/// If such results complete a whole assignment at once, the time was mostly network and server latency. Only
/// the elapsed time divided by this is attributed to the shards, which limits how fast assignments grow until
/// better data arrives.
const ROUND_TRIP_PARTS: u64 = 4;

impl Scheduler {
    pub(super) fn on_results(&mut self, id: WorkerSessionId, result_batches: Vec<ResultBatch>) {
        let Some(session) = self.sessions.change(id) else {
            return;
        };
        let uses = session.result_uses(&result_batches, self.now, |job, attempt, shard| {
            kind_of_run(self.jobs.get(&job), attempt, shard)
        });
        self.slot_uses.extend(uses);
        let mut intake = IncomingResults {
            id,
            now: self.now,
            busy_slots: session.busy_slots(),
            session,
            jobs: &mut self.jobs,
            active: &self.queues.active,
            trust: &mut self.trust,
            outbox: &mut self.outbox,
            stats_by_job: BTreeMap::new(),
            is_round_trip: false,
            races: Vec::new(),
            first_sent: self.now,
        };
        for results in result_batches {
            intake.take_results(results);
        }
        intake.teach(&mut self.model);
        intake.note_throughput();
        for race in intake.races {
            self.note_race(race);
        }
    }
}

/// Totals of one job's results in a message.
#[derive(Debug, Default)]
struct JobResults {
    rows: u64,
    run_us: u64,
    /// Slot time that the server saw the results take.
    observed_ms: u64,
    has_failures: bool,
}

/// State for processing one message of results.
struct IncomingResults<'a> {
    id: WorkerSessionId,
    now: Millis,
    busy_slots: u32,
    session: &'a mut Session,
    jobs: &'a mut Watched<JobId, Job>,
    active: &'a Active,
    trust: &'a mut Trust,
    outbox: &'a mut Outbox,
    stats_by_job: BTreeMap<JobId, JobResults>,
    /// The message is short, and completes everything that an idle worker was given.
    is_round_trip: bool,
    races: Vec<Race>,
    /// The time of the oldest assignment that the message has results of.
    first_sent: Millis,
}

impl IncomingResults<'_> {
    fn take_results(&mut self, results: ResultBatch) {
        let nonce = results.nonce;
        let Some(mut batch) = self.session.take_batch(nonce) else {
            return self.dispose_closed(&results);
        };
        self.first_sent = self.first_sent.min(batch.sent);
        self.note_latency(&mut batch, &results);
        let running = self.session.runs_in(nonce, &batch, self.now);
        let mut rows = results.rows.into_iter().peekable();
        while let Some(row) = rows.peek() {
            let Some((job, indices)) = batch.segment(row.index) else {
                let stray = AttemptRange::one(attempt(nonce, row.index));
                self.dispose(stray, Disposition::Rejected);
                rows.next();
                continue;
            };
            let of_job = std::iter::from_fn(|| rows.next_if(|row| indices.contains(&row.index)));
            self.take_rows(&mut batch, nonce, job, of_job);
        }
        for run in running {
            if let Some(stats) = self.stats_by_job.get_mut(&run.job)
                && batch
                    .slot(run.attempt.index)
                    .is_some_and(|it| !it.is_held())
            {
                stats.observed_ms += run.run_ms;
            }
        }
        self.session.put_batch(nonce, batch);
    }

    /// Sends dispositions for a batch that is finished or was never given to this session.
    fn dispose_closed(&mut self, results: &ResultBatch) {
        let closed = self.session.closed(results.nonce);
        for row in &results.rows {
            let range = AttemptRange::one(attempt(results.nonce, row.index));
            let disposition =
                closed.map_or(Disposition::Rejected, |batch| batch.disposition(row.index));
            self.dispose(range, disposition);
        }
    }

    fn take_rows(
        &mut self,
        batch: &mut AssignmentBatch,
        nonce: Nonce,
        job_id: JobId,
        rows: impl Iterator<Item = ResultRow>,
    ) {
        let held_before = batch.held();
        let of_job = self.session.held_of(job_id);
        let mut stats = JobResults::default();
        let mut job = self.jobs.change(job_id);
        let mut rows = rows.peekable();
        loop {
            if let Some(job) = job.as_deref_mut().filter(|job| job.is_checked()) {
                let from = (result_source(self.id, self.session), &mut *self.trust);
                let given = (&mut *batch, nonce);
                take_spared(from, job, given, &mut rows, &mut stats);
            }
            let Some(row) = rows.next() else {
                break;
            };
            let Some(slot) = batch.slot(row.index) else {
                continue;
            };
            let attempt = attempt(nonce, row.index);
            let holder = Holder {
                session: self.id,
                attempt,
            };
            let reply = match (slot.state, &mut job) {
                (SlotState::Received, _) => continue,
                (_, None) => Reply::AtOnce(Disposition::Stale),
                (SlotState::Disposed | SlotState::Over, Some(job)) => {
                    job.dispose_repeated(self.id, attempt, slot)
                }
                (SlotState::Taken, Some(job))
                    if job.migrated.would_keep(slot.shard, holder, &row.result) =>
                {
                    job.migrated.keep(slot.shard, row.result);
                    Reply::Pending
                }
                (SlotState::Held { .. } | SlotState::Taken | SlotState::Late, Some(job)) => {
                    stats.add(row.result.duration_us);
                    stats.has_failures |= !row.result.has_returned();
                    if slot.is_tracked && slot.is_held() && row.result.has_returned() {
                        let observed_ms = self.session.elapsed_ms(attempt, self.now);
                        let reported_ms = row.result.duration_ms().min(self.now.since(batch.sent));
                        let others = job.pending_shards.holders(slot.shard).iter();
                        self.races
                            .extend(others.filter(|it| **it != holder).map(|loser| Race {
                                job: job_id,
                                winner: holder,
                                winner_ms: reported_ms.max(observed_ms) as f64,
                                loser: *loser,
                            }));
                    }
                    let delivery = Delivery {
                        from: result_source(self.id, self.session),
                        attempt,
                        slot,
                        result: row.result,
                        resources: self.session.status.limits().resources,
                        held: of_job + batch.held() - held_before,
                    };
                    job.deliver(delivery, self.active, self.trust)
                }
            };
            match reply {
                Reply::Pending => batch.set(row.index, SlotState::Received),
                Reply::AtOnce(disposition) => {
                    batch.set(row.index, SlotState::after_disposition(disposition));
                    if self.session.is_connected {
                        let range = AttemptRange::one(attempt);
                        self.outbox.dispose(self.id, range, disposition);
                    }
                }
            }
        }
        // A failure that is retried commits nothing, and neither does a vote. But the job may now be blocked.
        let is_idle = |job: &Job| job.pending_shards.in_flight() == 0 && job.has_work();
        if job.is_some_and(|it| it.has_dispute() || (stats.has_failures && is_idle(it))) {
            self.outbox.job_changed(job_id);
        }
        self.note_taken(job_id, held_before - batch.held(), stats);
    }

    fn note_taken(&mut self, job: JobId, no_longer_held: u32, stats: JobResults) {
        if let Some(state) = self.session.jobs.get_mut(&job) {
            state.held -= no_longer_held;
        }
        let sum = self.stats_by_job.entry(job).or_default();
        sum.rows += stats.rows;
        sum.has_failures |= stats.has_failures;
        sum.run_us = sum.run_us.saturating_add(stats.run_us);
    }

    fn dispose(&mut self, range: AttemptRange, disposition: Disposition) {
        if self.session.is_connected {
            self.outbox.dispose(self.id, range, disposition);
        }
    }

    /// Measures latency from the first result of a batch that was sent to an idle worker.
    fn note_latency(&mut self, batch: &mut AssignmentBatch, results: &ResultBatch) {
        let Some(row) = results.rows.first() else {
            return;
        };
        let has_loaded = self.session.status.last_loading(self.now) >= Some(batch.sent);
        if std::mem::take(&mut batch.measures_latency) && !has_loaded {
            let run_ms = row.result.duration_us / 1000;
            let ms = self.now.since(batch.sent).saturating_sub(run_ms);
            self.session.latency.note(ms);
            let bytes: u64 = results.rows.iter().map(|row| row.result.row_bytes()).sum();
            self.is_round_trip = results.rows.len() == batch.len() as usize && bytes <= SHORT_BYTES;
        }
    }

    /// Gives the model the observed run times, which include transfers but not loading. A reported time can only raise
    /// them, and only to the time since the assignment. Failing fast does not count as being fast.
    fn teach(&mut self, model: &mut RunModel) {
        let last_loading = self.session.status.last_loading(self.now);
        let since_loading_ms = self.now.since(last_loading.unwrap_or_default());
        for (id, stats) in &self.stats_by_job {
            let is_telling = stats.rows > 0 && !stats.has_failures;
            let Some(job) = self.jobs.get_mut_unmarked(*id).filter(|_| is_telling) else {
                continue;
            };
            let slots = stats.rows.min(self.session.slots.into());
            // Results that overtake the running attempts have taken at least the time since the previous ones.
            let gap_ms = self.now.since(self.session.busy_since);
            let gap_ms = gap_ms.saturating_sub(self.session.latency.delay_ms() as u64);
            let observed_ms = stats.observed_ms.max(gap_ms).min(slots * since_loading_ms);
            let possible_ms = slots * (self.now.since(self.first_sent) + 1);
            let reported_ms = (stats.run_us as f64 / 1000.0).min(possible_ms as f64);
            let mut excess_ms = observed_ms.saturating_sub(reported_ms as u64);
            let starts = self.session.cold_slots(*id).min(slots);
            if let Some(each_ms) = excess_ms.checked_div(starts) {
                excess_ms -= starts * job.start.note_unreported(each_ms);
            }
            let run_ms = (reported_ms + excess_ms as f64) / stats.rows as f64;
            let pace = &mut self.session.pace;
            model.note_results(
                job.environment,
                pace,
                (stats.rows, run_ms, reported_ms / stats.rows as f64),
                self.now,
            );
        }
    }

    /// Updates the shard run time from the reported time or the observed throughput, whichever is slower, so
    /// that protocol overhead counts too. Time spent loading does not.
    fn note_throughput(&mut self) {
        let rows: u64 = self.stats_by_job.values().map(|stats| stats.rows).sum();
        if rows == 0 {
            return;
        }
        self.session.note_results();
        let last_loading = self.session.status.last_loading(self.now);
        let since = self
            .session
            .busy_since
            .max(last_loading.unwrap_or_default());
        let wall_us = self.now.since(since).saturating_mul(1000);
        let by_wall = wall_us.saturating_mul(self.busy_slots.into()) / rows;
        for (id, stats) in &self.stats_by_job {
            let Some(by_run) = stats.run_us.checked_div(stats.rows) else {
                continue;
            };
            let sends_items = self.jobs.get(id).is_some_and(Job::sends_items);
            let shard_us = by_run.max(match self.is_round_trip && !sends_items {
                true => by_wall / ROUND_TRIP_PARTS,
                false => by_wall,
            });
            if let Some(job) = self.jobs.change(*id) {
                job.speed.note(shard_us, stats.rows);
                let possible_us = (self.now.since(self.first_sent) + 1) * 1000;
                job.run_speed.note(by_run.min(possible_us), stats.rows);
                job.note_advance(self.now);
            }
            if let Some(state) = self.session.jobs.get_mut(id) {
                state.results += stats.rows;
                state.unproductive_since = None;
                state.speed.note(shard_us, stats.rows);
            }
        }
        self.session.busy_since = self.now;
    }
}

/// Accepts a run of consecutive results that may wait unchecked. A search's hit is always checked.
fn take_spared(
    (from, trust): (ResultSource<'_>, &mut Trust),
    job: &mut Job,
    (batch, nonce): (&mut AssignmentBatch, Nonce),
    rows: &mut Peekable<impl Iterator<Item = ResultRow>>,
    stats: &mut JobResults,
) {
    let search = job.search();
    let next = rows.peek().and_then(|row| batch.slot(row.index));
    let spared = next
        .filter(Slot::is_plain)
        .and_then(|_| job.spare(from, trust));
    let Some(mut spared) = spared else {
        return;
    };
    let (mut shards, mut over) = (0, Vec::new());
    while let Some(row) = rows.peek()
        && let Some(slot) = batch.slot(row.index).filter(Slot::is_plain)
        && row.result.has_returned()
        && !search.as_ref().is_some_and(|it| it.is_hit(&row.result))
        && spared.may_stay_unchecked(slot.shard)
        && let Some(row) = rows.next()
    {
        shards += 1;
        stats.add(row.result.duration_us);
        let attempt = attempt(nonce, row.index);
        batch.set(row.index, SlotState::Received);
        if spared.take(slot.shard, attempt, row.result) {
            continue;
        }
        let range = AttemptRange::one(attempt);
        match over.last_mut().filter(|last| continues(**last, range)) {
            Some(last) => last.count += 1,
            None => over.push(range),
        }
    }
    if shards > 0 {
        job.note_value(from.device.browser);
    }
    job.pending_shards.wait(shards);
    job.dispose_stale(from.session, over);
}

const fn result_source(id: WorkerSessionId, session: &Session) -> ResultSource<'_> {
    ResultSource {
        session: id,
        worker: &session.worker,
        device: session.device,
        may_wait: !session.is_draining,
    }
}

impl JobResults {
    const fn add(&mut self, run_us: u64) {
        self.rows += 1;
        self.run_us = self.run_us.saturating_add(run_us);
    }
}
