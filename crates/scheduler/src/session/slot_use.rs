//! The time that attempts spend in a worker's slots, for timelines. No decision depends on it.

use http_api::SpanKind;
use shared::ids::{AttemptId, JobId, WorkerId};
use shared::time::Millis;
use shared::wire::ResultBatch;

use super::Session;
use super::runs::Started;
use crate::assignment_batch::attempt;

/// Results below this run time are summed without a look at their attempts, which would cost 5 % of the throughput.
const TINY_US: u64 = 1_000;

/// The loading of an attempt's own executor begins within this many milliseconds of its getting a slot.
const OWN_LOAD_MS: u64 = 2_000;

/// Consecutive attempts of one job in one slot, which end now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SlotUse {
    pub job: JobId,
    pub worker: WorkerId,
    /// The worker's number of slots.
    pub slots: u32,
    pub first_shard: u64,
    pub attempts: u64,
    /// The outcome, to which `run_us` belongs.
    pub kind: SpanKind,
    /// The attempt was stopped to give its slot to another owner.
    pub is_preempted: bool,
    /// The time since the first attempt got the slot, as the server saw it.
    pub elapsed_us: u64,
    /// The part of that time in which the worker was loading an executor.
    pub loading_us: u64,
    /// The reported run time. It exceeds `elapsed_us` after an earlier result was delayed, but never the time since
    /// the assignment.
    pub run_us: u64,
}

impl SlotUse {
    const fn spare_us(&self) -> u64 {
        self.elapsed_us.saturating_sub(self.run_us)
    }
}

impl Session {
    /// Call this before a status in which the worker begins to load. Attempts that have had their slots for a while do
    /// not wait for that executor.
    pub(crate) fn note_loading_begins(&mut self, now: Millis) {
        let loaded_at = self.status.last_loading(now).unwrap_or_default();
        for started in &mut self.started {
            if now.since(started.since) > OWN_LOAD_MS {
                started.loaded_at.get_or_insert(loaded_at);
            }
        }
    }

    /// Describes an attempt without a result.
    fn slot_use(&self, started: &Started, kind: SpanKind, now: Millis) -> SlotUse {
        let own_load = started.loaded_at.filter(|_| !started.has_result);
        let loaded = own_load
            .or(self.status.last_loading(now))
            .unwrap_or_default();
        let [elapsed_us, loading_us] = [now, loaded].map(|it| it.since(started.since) * 1000);
        SlotUse {
            job: started.job,
            worker: self.worker.clone(),
            slots: self.slots,
            first_shard: started.shard,
            attempts: 1,
            kind,
            is_preempted: started.is_preempted,
            elapsed_us,
            loading_us,
            run_us: elapsed_us - loading_us,
        }
    }

    /// Describes the running attempts of a job as if they ended now.
    pub(crate) fn open_uses(
        &self,
        job: JobId,
        now: Millis,
        kind: impl Fn(AttemptId, u64) -> SpanKind,
    ) -> impl Iterator<Item = SlotUse> {
        let open = self
            .started
            .iter()
            .filter(move |it| it.job == job && !it.has_result);
        open.map(move |it| self.slot_use(it, kind(it.attempt, it.shard), now))
    }

    /// Moves the attempts that have lost their slot without a result to `uses`.
    pub(crate) fn take_stopped(&mut self, is_gone: bool, now: Millis, uses: &mut Vec<SlotUse>) {
        let kind = match is_gone || self.silence.is_some() || !self.is_connected {
            true => SpanKind::Lost,
            false => SpanKind::Overtaken,
        };
        for stopped in std::mem::take(&mut self.stopped) {
            uses.push(self.slot_use(&stopped, kind, now));
        }
    }

    /// Describes a message of results before it is accepted. Short attempts start without the server's knowledge, so
    /// they are spread over the slots of those that it knows.
    pub(crate) fn result_uses(
        &mut self,
        message: &[ResultBatch],
        now: Millis,
        kind_of_tracked: impl Fn(JobId, AttemptId, u64) -> SpanKind,
    ) -> Vec<SlotUse> {
        let mut uses: Vec<SlotUse> = Vec::new();
        for results in message {
            let Some(batch) = self.batches.get(&results.nonce) else {
                continue;
            };
            let possible_us = (now.since(batch.sent) + 1) * 1000;
            let own = self
                .started
                .iter()
                .filter(|it| it.attempt.nonce == results.nonce);
            let last_known = own.map(|it| it.attempt.index).max();
            let per_slot = results.rows.len().div_ceil(self.slots as usize);
            let mut rows = &results.rows[..];
            while let Some(row) = rows.split_off_first() {
                let slot = batch
                    .slot(row.index)
                    .filter(|it| it.is_held() || it.is_taken());
                let Some((slot, (job, indices))) = slot.zip(batch.segment(row.index)) else {
                    continue;
                };
                let attempt = attempt(results.nonce, row.index);
                let kind = match row.result.has_returned() {
                    false => SpanKind::Failed,
                    true if slot.is_tracked => kind_of_tracked(job, attempt, slot.shard),
                    true => SpanKind::Computing,
                };
                let (mut attempts, mut run_us) = (1, row.result.duration_us.min(possible_us));
                if kind == SpanKind::Computing && run_us < TINY_US {
                    let tiny = rows.iter().take(per_slot - 1).take_while(|it| {
                        it.result.duration_us < TINY_US
                            && it.result.has_returned()
                            && Some(it.index) > last_known
                            && indices.contains(&it.index)
                    });
                    tiny.for_each(|it| {
                        (attempts, run_us) = (attempts + 1, run_us + it.result.duration_us)
                    });
                    (rows, run_us) = (&rows[attempts as usize - 1..], run_us.min(possible_us));
                }
                let known = self
                    .started
                    .iter_mut()
                    .find(|it| !it.has_result && it.attempt == attempt);
                let known = known.map(|it| {
                    it.has_result = true;
                    *it
                });
                let is_full = uses.len() >= self.slots as usize;
                let recent = uses.iter_mut().rev().take(2 * self.slots as usize);
                let alike = recent.filter(|it| known.is_none() && it.kind == kind && it.job == job);
                let emptiest = alike.min_by_key(|it| it.run_us as i64 - it.elapsed_us as i64);
                if let Some(earlier) = emptiest.filter(|it| is_full || it.spare_us() >= run_us) {
                    earlier.attempts += attempts;
                    earlier.run_us =
                        (earlier.run_us + run_us).min(possible_us.max(earlier.elapsed_us));
                } else {
                    let started =
                        known.unwrap_or_else(|| Started::new(attempt, job, slot.shard, now));
                    uses.push(SlotUse {
                        attempts,
                        run_us,
                        ..self.slot_use(&started, kind, now)
                    });
                }
            }
        }
        for each in &mut uses {
            each.loading_us = each.loading_us.min(each.spare_us());
        }
        uses
    }
}
