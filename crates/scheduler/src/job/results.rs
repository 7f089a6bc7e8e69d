//! Result handling for a job: fold it, retry the shard or end the job, and choose the worker's disposition.

use http_api::{ItemError, ShardError, ShardFailure, Unreduced};
use shared::ids::{AttemptId, ShardIndex, WorkerId, WorkerSessionId};
use shared::job::OnShardError;
use shared::limits::MAX_SHARD_ATTEMPTS;
use shared::plan::Plan;
use shared::reduce::{ReduceError, Reducer};
use shared::wire::{AttemptRange, Disposition, FailureKind, ResultStatus, ShardResult};

use super::{Job, MAX_CRASHED_SHARDS};
use crate::assignment_batch::Slot;
use crate::candidates::{Active, Candidates, Opinions};
use crate::checks::{Confirmed, Decision, ResultSource, UncheckedResults};
use crate::config::MAX_REFUSERS;
use crate::event::{Contribution, DeviceIdentity, JobEnd};
use crate::ledger::Verdict;
use crate::outbox::continues;
use crate::pending_shards::Holder;
use crate::resources::Resources;
use crate::trust::Trust;

/// Failed attempts after which a checked shard's failure is accepted without asking further devices.
const MAX_WITNESSES: usize = 32;

/// The timing of a disposition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reply {
    /// After the commit that it depends on.
    Pending,
    /// At once, as it depends on nothing durable.
    AtOnce(Disposition),
}

/// A result and where it comes from.
#[derive(Debug)]
pub(crate) struct Delivery<'a> {
    pub(crate) from: ResultSource<'a>,
    pub(crate) attempt: AttemptId,
    pub(crate) slot: Slot,
    pub(crate) result: ShardResult,
    /// The memory and features that the worker has reported.
    pub(crate) resources: Resources,
    /// Attempts of the job that the worker holds, including this one.
    pub(crate) held: u32,
}

impl Job {
    /// The sink for a worker's results that may wait unchecked; `None` if each must be delivered.
    pub(crate) fn spare(
        &mut self,
        from: ResultSource<'_>,
        trust: &mut Trust,
    ) -> Option<UncheckedResults<'_>> {
        let checks = self.checks.as_mut().filter(|_| !self.is_ending)?;
        checks.spare(from, trust)
    }

    /// Handles the first result of an attempt that the worker was really given. `active` are the workers that
    /// may be given work.
    pub(crate) fn deliver(
        &mut self,
        delivery: Delivery<'_>,
        active: &Active,
        trust: &mut Trust,
    ) -> Reply {
        let Delivery {
            from,
            attempt,
            slot,
            result,
            resources,
            held,
        } = delivery;
        let ResultSource {
            session, worker, ..
        } = from;
        if self.is_given_up {
            return Reply::AtOnce(Disposition::Stale);
        }
        if self.is_ending {
            return self.defer_disposition(session, attempt, Disposition::Stale);
        }
        if slot.is_tracked && !self.pending_shards.is_open(slot.shard) {
            // The shard is completed, or it was dropped after a search's hit.
            return self.dispose_repeated(session, attempt, slot);
        }
        let by = Holder { session, attempt };
        if self
            .checks
            .as_mut()
            .is_some_and(|it| it.rejects_expelled(from))
        {
            self.refused_by(worker);
            return self.discard(slot, by);
        }
        if !result.has_returned() && !resources.features.runs(self.exclusions.required.language) {
            // The runtime did not start, so the shard was not even tried.
            let records = &mut self.compatibility.records;
            records.note_failure(worker, from.device, &result);
            records.blame(from.device.browser, Some(&result));
            return self.discard(slot, by);
        }
        self.has_returned |= result.has_returned();
        self.compare_browsers(slot.shard, from, &result);
        let is_retried = match self.compile_error(&result) {
            Some(error) => {
                let failure = ShardFailure::of_kind(slot.shard, result.failure_kind());
                !self.believes_compile_error((failure, error), (from, held), active)
            }
            None => self.shall_retry(slot, attempt, &result, from, active),
        };
        self.track_crashes(worker, slot.shard, &result, active);
        let is_final_failure = !is_retried && !result.has_returned();
        let memory = || {
            let earlier = self.pending_shards.memory_record(slot.shard);
            earlier.with(&result, resources.memory_mb)
        };
        let wants_opinion =
            is_final_failure && self.wants_opinion(slot.shard, (from.device, memory()), active);
        if is_retried || wants_opinion {
            let memory = memory();
            if self.pending_shards.fail(
                slot.shard,
                by,
                (worker, from.device),
                self.exclusions.verifiers.is_some(),
            ) {
                self.contribution(worker).failed += 1;
            }
            self.pending_shards.set_memory_record(slot.shard, memory);
            self.compatibility.has_failures = true;
            if wants_opinion || (active.is_mixed() && !self.exclusions.needs_verifier(from.device))
            {
                self.keep_failure(slot.shard, (from, by), result);
            }
            if wants_opinion {
                self.pending_shards.set_awaits_opinion(slot.shard, true);
                self.compatibility.is_waiting = true;
            }
            return Reply::AtOnce(Disposition::Stale);
        }
        let given = (slot.shard, !slot.is_tracked);
        let result = if is_final_failure {
            self.forget_votes(slot.shard);
            self.final_failure(slot.shard, from.device.browser, result)
        } else {
            match self.confirm(given, (from, attempt), result, (active, trust)) {
                Ok(result) => result,
                Err(reply) => return reply,
            }
        };
        self.conclude(slot.shard, (worker, by), result);
        self.defer_disposition(session, attempt, Disposition::Durable)
    }

    /// Requeues a shard as if this attempt had not run.
    fn discard(&mut self, slot: Slot, by: Holder) -> Reply {
        self.pending_shards.track(slot.shard, slot.is_tracked, by);
        self.pending_shards.take_back(slot.shard, by);
        Reply::AtOnce(Disposition::Stale)
    }

    /// Makes `result` the outcome of the shard.
    fn conclude(&mut self, shard: u64, (worker, by): (&WorkerId, Holder), result: ShardResult) {
        let result = self.with_attempts(shard, by.attempt, result, worker);
        let redundant = self.pending_shards.complete(shard, by);
        self.batch.redundant.extend(redundant);
        if let Some(error) = self.compile_error(&result) {
            self.contribution(worker).failed += 1;
            self.note_misses(shard, &result);
            self.end_for(ShardFailure::of_kind(shard, result.failure_kind()), error);
        } else {
            self.fold(worker, shard, result);
        }
    }

    /// Ends a shard's wait for a second opinion with the failure that started it.
    pub(super) fn accept_kept_failure(&mut self, shard: u64) {
        let Some(kept) = self.pending_shards.kept_failure(shard) else {
            return;
        };
        let (worker, by, result) = (kept.worker.clone(), kept.by, kept.result.clone());
        self.forget_votes(shard);
        self.conclude(shard, (&worker, by), result);
        // The attempt was counted when it arrived.
        self.contribution(&worker).failed -= 1;
    }

    /// Drops the votes of a shard that has failed for good.
    fn forget_votes(&mut self, shard: u64) {
        let voters = self.checks.as_mut().map(|checks| checks.forget(shard));
        for voter in voters.unwrap_or_default() {
            self.defer_disposition(voter.session, voter.attempt, Disposition::Duplicate);
        }
    }

    /// Submits a returned value for cross-checking if the job requires it; `Err` while it does not count. `is_plain`
    /// means that no other worker was given the shard.
    fn confirm(
        &mut self,
        (shard, is_plain): (u64, bool),
        (from, attempt): (ResultSource<'_>, AttemptId),
        result: ShardResult,
        (active, trust): (&Active, &mut Trust),
    ) -> Result<ShardResult, Reply> {
        let Some(checks) = &mut self.checks else {
            return Ok(result);
        };
        let by = Holder {
            session: from.session,
            attempt,
        };
        let exclusions = &self.exclusions;
        let candidates = Candidates::new(active, exclusions);
        // A worker that was given the shard before its first vote may not be independent enough to vote now.
        if self
            .pending_shards
            .is_too_near(shard, from.device, candidates)
        {
            self.pending_shards.take_back(shard, by);
            return Err(Reply::AtOnce(Disposition::Stale));
        }
        let has_others = |devices: &[DeviceIdentity]| candidates.has_plenty(devices);
        let asked = (is_plain, has_others);
        let (result, follows) =
            match checks.record_vote(shard, asked, (from, attempt), result, trust) {
                Decision::Ask { is_kept } => {
                    self.pending_shards.ask_others(shard, by, from.device);
                    return Err(match is_kept {
                        true => Reply::Pending,
                        false => self.defer_disposition(by.session, by.attempt, Disposition::Stale),
                    });
                }
                Decision::Repeated => {
                    self.pending_shards.take_back(shard, by);
                    return Err(Reply::AtOnce(Disposition::Stale));
                }
                Decision::Counts(result, follows) | Decision::Hung(result, follows) => {
                    (result, follows)
                }
            };
        let mut follows = *follows;
        // A verifier can outvote its own earlier result, from before it joined the group.
        follows.outvoted_workers.retain(|it| it != from.worker);
        self.follow(follows);
        if self.is_ending {
            return Err(self.defer_disposition(by.session, by.attempt, Disposition::Stale));
        }
        Ok(result)
    }

    /// Applies the side effects of a decided vote.
    pub(super) fn follow(&mut self, follows: Confirmed) {
        let Confirmed {
            accepted,
            dropped,
            outvoted_workers,
            cleared,
            retracted,
            to_settle,
            to_dismiss,
        } = follows;
        for worker in &outvoted_workers {
            self.refused_by(worker);
        }
        for worker in &cleared {
            self.exclusions.remove_refuser(worker);
        }
        for source in to_settle {
            self.defer_disposition(source.session, source.attempt, Disposition::Duplicate);
        }
        for (shard, device) in retracted {
            self.pending_shards.retract(shard, device);
        }
        for source in to_dismiss {
            self.defer_disposition(source.session, source.attempt, Disposition::Stale);
        }
        // `checks` can be moved out for the borrow: handling the released results does not use it.
        let Some(mut checks) = self.checks.take() else {
            return;
        };
        for waited in &dropped {
            checks.take(waited, |worker, session, waiting| {
                self.pending_shards.reject(waiting.shard, worker);
                if let Some(attempt) = waiting.kept {
                    self.defer_disposition(session, attempt, Disposition::Stale);
                }
            });
        }
        for waited in &accepted {
            checks.take(waited, |worker, session, waiting| {
                let disposition = if self.is_ending {
                    Disposition::Stale
                } else {
                    self.pending_shards.accept();
                    self.fold(worker, waiting.shard, waiting.result);
                    Disposition::Durable
                };
                if let Some(attempt) = waiting.kept {
                    self.defer_disposition(session, attempt, disposition);
                }
            });
        }
        self.checks = Some(checks);
    }

    /// Marks results as stale. The worker is told with the next commit, in the same message as its other
    /// dispositions.
    pub(crate) fn dispose_stale(&mut self, session: WorkerSessionId, ranges: Vec<AttemptRange>) {
        let disposition = Disposition::Stale;
        let verdicts = ranges.into_iter().map(|range| Verdict {
            session,
            range,
            disposition,
        });
        self.batch.verdicts.extend(verdicts);
    }

    /// Disposes of a result whose attempt or shard is already settled or over.
    pub(crate) fn dispose_repeated(
        &mut self,
        session: WorkerSessionId,
        attempt: AttemptId,
        slot: Slot,
    ) -> Reply {
        if self.is_given_up {
            Reply::AtOnce(Disposition::Stale)
        } else if self.is_completed(slot.shard) {
            self.defer_disposition(session, attempt, Disposition::Duplicate)
        } else if self.is_ending {
            self.defer_disposition(session, attempt, Disposition::Stale)
        } else {
            Reply::AtOnce(Disposition::Stale)
        }
    }

    pub(super) fn is_completed(&self, shard: u64) -> bool {
        self.completed.contains(shard) || self.batch.completed.contains(&shard)
    }

    fn defer_disposition(
        &mut self,
        session: WorkerSessionId,
        attempt: AttemptId,
        disposition: Disposition,
    ) -> Reply {
        let range = AttemptRange::one(attempt);
        if let Some(last) = self.batch.verdicts.last_mut()
            && last.session == session
            && last.disposition == disposition
            && continues(last.range, range)
        {
            last.range.count += 1;
        } else {
            self.batch.verdicts.push(Verdict {
                session,
                range,
                disposition,
            });
        }
        Reply::Pending
    }

    /// Whether a failed attempt is retried. A shard fails permanently once `MAX_SHARD_ATTEMPTS` workers failed it, or
    /// after that many attempts if no other worker is left. A single run is not retried, except that in a cross-checked
    /// job a failure needs confirmation too.
    fn shall_retry(
        &self,
        slot: Slot,
        attempt: AttemptId,
        result: &ShardResult,
        from: ResultSource<'_>,
        active: &Active,
    ) -> bool {
        if result.has_returned() {
            return false;
        }
        if self.exclusions.needs_verifier(from.device) {
            return true;
        }
        let candidates = self.candidates(active).for_checks();
        let (failures, tried) = self
            .pending_shards
            .failures_with(slot.shard, attempt, from.worker);
        let devices = self.pending_shards.devices(slot.shard);
        let witnesses = [self.pending_shards.witnesses(slot.shard), &[from.device]].concat();
        let is_doubted = self.is_checked()
            && self.exclusions.verifiers.is_none()
            && failures.attempts < MAX_WITNESSES
            && !candidates.believe(&witnesses, devices);
        let is_sharded = matches!(self.plan, Plan::Sharded(_)) && self.reducer.is_some();
        let has_tries = failures.workers < MAX_SHARD_ATTEMPTS
            && (failures.attempts < MAX_SHARD_ATTEMPTS || candidates.has_untried(&tried, devices));
        is_doubted || (is_sharded && has_tries)
    }

    /// Records another device's compile error, and returns whether to accept it. It may come from an old
    /// browser or an attacker who wants to end the job; either way that worker gets no more of the job.
    fn believes_compile_error(
        &mut self,
        error: (ShardFailure, String),
        (ResultSource { worker, device, .. }, held): (ResultSource<'_>, u32),
        active: &Active,
    ) -> bool {
        self.refused_by(worker);
        if self.exclusions.verifiers.is_some() {
            return !self.exclusions.needs_verifier(device);
        }
        self.compile_error.get_or_insert_with(|| Box::new(error));
        let known = &self.uncompiled;
        let is_new = device.is_apart_from(known)
            || (known.len() < MAX_SHARD_ATTEMPTS && device.is_new_to(known));
        if is_new {
            self.uncompiled.push(device);
        }
        // A paused or disconnected device is no candidate, but may still be running the program.
        let is_awaited = self.uncompiled.len() < MAX_SHARD_ATTEMPTS
            && self.pending_shards.in_flight() > u64::from(held);
        !is_awaited && self.candidates(active).believe(&self.uncompiled, &[])
    }

    /// Whether a compile error was reported and no device has yet shown that the program compiles.
    pub(crate) fn may_not_compile(&self) -> bool {
        self.compile_error.is_some() && !self.is_ending && !self.compiles()
    }

    fn compiles(&self) -> bool {
        self.has_returned
            || self.completed_count > self.failed_shards
            || self.pending_shards.unchecked() > 0
    }

    /// Accepts the compile error after all if the remaining devices have left or refuse the job.
    pub(crate) fn reconsider_compile_error(&mut self, active: &Active) {
        let opinions = Opinions {
            failed: &self.uncompiled,
            voted: &[],
            needs_two: true,
            too_little_mb: None,
        };
        if self.may_not_compile()
            && !self.compatibility.is_waiting
            && self.awaited(opinions, active).is_none()
            && !active.is_empty()
            && self.pending_shards.in_flight() == 0
            && self.candidates(active).believe(&self.uncompiled, &[])
            && let Some(error) = self.compile_error.take()
        {
            let (failure, error) = *error;
            self.end_for(failure, error);
        }
    }

    /// Adds the number of attempts to the stored result of a permanently failed shard.
    fn with_attempts(
        &self,
        shard: u64,
        attempt: AttemptId,
        mut result: ShardResult,
        worker: &WorkerId,
    ) -> ShardResult {
        let keeps_rows = self.reducer.as_ref().is_some_and(Reducer::keeps_rows);
        if keeps_rows
            && !result.has_returned()
            && let Some(details) = &mut result.details
        {
            let (failures, _) = self.pending_shards.failures_with(shard, attempt, worker);
            details.attempts = u32::try_from(failures.attempts).unwrap_or(u32::MAX);
        }
        result
    }

    /// Takes the job away from a worker on which it keeps crashing. The last worker keeps it: the items may be to
    /// blame, and then they must fail while the rest finishes.
    fn track_crashes(
        &mut self,
        worker: &WorkerId,
        shard: u64,
        result: &ShardResult,
        active: &Active,
    ) {
        if result.has_returned() {
            self.crashed_shards.remove(worker);
            return;
        }
        // Other results with this status, such as one that is too large, have a run time.
        let has_crashed = result.status == ResultStatus::ExecutorFailed && result.duration_us == 0;
        let is_known = self.crashed_shards.contains_key(worker);
        if !has_crashed || (!is_known && self.crashed_shards.len() == MAX_REFUSERS) {
            return;
        }
        let shards = self.crashed_shards.entry(worker.clone()).or_default();
        if shards.len() < MAX_CRASHED_SHARDS && !shards.contains(&shard) {
            shards.push(shard);
        }
        if shards.len() == MAX_CRASHED_SHARDS
            && self
                .candidates(active)
                .for_checks()
                .has_other(std::slice::from_ref(worker))
        {
            self.refused_by(worker);
        }
    }

    fn fold(&mut self, worker: &WorkerId, shard: u64, mut result: ShardResult) {
        self.note_misses(shard, &result);
        // Most shards repeat what their libraries have lacked, which would multiply the size of the stored results.
        let is_plain = result.has_returned() && result.misses().is_some_and(|it| !it.is_of_command);
        if let Some(details) = &mut result.details
            && is_plain
            && details.notes.is_empty()
        {
            details.misses = None;
        }
        let Some(reducer) = &self.reducer else {
            self.complete(worker, shard, &result);
            return self.end(JobEnd::Single(result));
        };
        if self.hit().is_some_and(|hit| shard > hit) {
            // This result cannot change the answer, so it must not fail the job either.
            self.batch
                .skipped
                .extend((!result.has_returned()).then_some(shard));
            self.complete(worker, shard, &result);
            return self.batch.results.push((ShardIndex(shard), result));
        }
        if !result.has_returned() {
            match self.policy.on_shard_error {
                OnShardError::Fold if !reducer.selects() => {}
                OnShardError::Record if reducer.keeps_rows() => {}
                OnShardError::Fail => return self.fail_for(worker, shard, &result),
                OnShardError::Skip | OnShardError::Record | OnShardError::Fold => {
                    return self.skip(worker, shard, result);
                }
            }
        }
        match reducer.fold(&mut self.reducer_state, shard, &result) {
            Ok(()) => self.complete_shard(worker, shard, result),
            Err(error @ ReduceError::InfiniteScore { .. }) => {
                let message = format!("RangeError: {error}");
                let failed = ShardResult::failed(ResultStatus::Threw, result.duration_us, message);
                self.fold(worker, shard, failed);
            }
            Err(error) => {
                self.contribution(worker).failed += 1;
                let (failure, cause) = why_it_failed(&error, shard, &result);
                self.end_for(failure, format!("reducer_error:{error}{cause}"));
            }
        }
    }

    /// Only a result that counts gets here, so an outvoted device cannot put a job in doubt.
    fn note_misses(&mut self, shard: u64, result: &ShardResult) {
        let last = self.batch.misses.last().map(|(_, misses)| misses);
        if let Some(misses) = result.misses()
            && (misses.failed_commands > 0 || last != Some(misses))
        {
            self.batch.misses.push((shard, misses.clone()));
        }
    }

    /// The compile error in a result, if no shard of the job has returned yet. A single run's result stands
    /// as it is.
    fn compile_error(&self, result: &ShardResult) -> Option<String> {
        if result.has_returned() || self.reducer.is_none() || self.compiles() {
            return None;
        }
        let error = ItemError::of(result).filter(|it| it.failure_kind.fails_everywhere())?;
        Some(error.summary())
    }

    fn complete_shard(&mut self, worker: &WorkerId, shard: u64, result: ShardResult) {
        self.complete(worker, shard, &result);
        if !result.has_returned() {
            self.check_failure_limit(Some((shard, &result)));
        }
        self.batch.results.push((ShardIndex(shard), result));
        self.end_if_complete();
    }

    /// Completes a permanently failed shard without folding its result.
    fn skip(&mut self, worker: &WorkerId, shard: u64, result: ShardResult) {
        self.batch.skipped.push(shard);
        self.complete_shard(worker, shard, result);
    }

    /// Fails the job because a shard failed permanently.
    fn fail_for(&mut self, worker: &WorkerId, shard: u64, result: &ShardResult) {
        self.contribution(worker).failed += 1;
        let cause = result.error_message().unwrap_or("no message");
        self.end_for(ShardFailure::of(shard, result), given_up(shard, cause));
    }

    /// The worker's contribution entry in this batch; a new one if another worker's came last.
    fn contribution(&mut self, worker: &WorkerId) -> &mut Contribution {
        let all = &mut self.batch.contributions;
        if all.last().is_none_or(|last| last.worker != *worker) {
            all.push(Contribution::none(worker.clone()));
        }
        all.last_mut().expect("an entry exists or was just pushed")
    }

    fn complete(&mut self, worker: &WorkerId, shard: u64, result: &ShardResult) {
        let failed = u64::from(!result.has_returned());
        self.batch.completed.push(shard);
        self.completed_count += 1;
        self.failed_shards += failed;
        if failed > 0 && self.reducer.is_some() {
            ShardError::of(shard, result, worker).add_to(&mut self.batch.errors);
        }
        let units = self.units_of(shard);
        let own = self.contribution(worker);
        own.completed += 1;
        own.succeeded += 1 - failed;
        own.failed += failed;
        own.units += units;
        own.run_us = own.run_us.saturating_add(result.duration_us);
        self.run_times.note(result.duration_us);
    }

    fn units_of(&self, shard: u64) -> u64 {
        match self.plan {
            Plan::Single => 0,
            Plan::Sharded(sharding) => sharding
                .units_of(ShardIndex(shard))
                .map_or(0, |units| units.units),
        }
    }
}

/// The contract's error text for a shard that has used up its attempts.
pub(super) fn given_up(shard: u64, cause: &str) -> String {
    format!(
        "Shard {shard} failed after {MAX_SHARD_ATTEMPTS}/{MAX_SHARD_ATTEMPTS} attempts: {cause}"
    )
}

/// Returns the failure behind a reducer error, and the details that the job's `error` appends to it.
fn why_it_failed(error: &ReduceError, shard: u64, result: &ShardResult) -> (ShardFailure, String) {
    if !result.has_returned() {
        let (code, message) = (result.status.exit_code(), message_with_line(result));
        let cause = format!(" Shard {shard} had failed with exit code {code}: {message}");
        let failure = ShardFailure {
            message: Some(message),
            ..ShardFailure::of(shard, result)
        };
        return (failure, cause);
    }
    let kind = match matches!(error, ReduceError::NotNumeric { .. }) {
        true => FailureKind::NotNumeric,
        false => FailureKind::Other,
    };
    let is_bad_value = matches!(
        error,
        ReduceError::NotNumeric { .. }
            | ReduceError::Infinite { .. }
            | ReduceError::Mixed { .. }
            | ReduceError::Value(_)
    );
    let unreduced = is_bad_value.then(|| Unreduced {
        reason: error.to_string(),
        value: result.summary().to_string(),
    });
    let cause = unreduced
        .as_ref()
        .map_or_default(|Unreduced { value, .. }| {
            format!(
                " Shard {shard} returned {value}. The job's `reducer` names the fields that count."
            )
        });
    let failure = ShardFailure {
        unreduced,
        ..ShardFailure::of_kind(shard, kind)
    };
    (failure, cause)
}

fn message_with_line(result: &ShardResult) -> String {
    let message = result.error_message().unwrap_or("no message");
    let line = ItemError::of(result).and_then(|error| error.line);
    let line = line.map_or_else(String::new, |line| format!(" (line {line})"));
    format!("{message}{line}")
}
