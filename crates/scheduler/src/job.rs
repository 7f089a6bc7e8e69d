//! A running job: its pending shards, its folded results and its committed state.
//!
//! A job has two states: the working one, into which results are folded on arrival, and the committed one,
//! which is the only one that clients see. The deltas in the `ledger` are the difference.
//!
//! See `job/results` for result handling, `job/delta` for building deltas, and `job/multi_node` for multi-node
//! jobs.

mod compatibility;
mod delta;
mod disputes;
mod early_end;
mod multi_node;
mod results;
mod verifiers;

use std::collections::{BTreeMap, BTreeSet};

use http_api::{Checked, ShardFailure};
use range_set_blaze::RangeSetBlaze;
use shared::ids::{JobId, WorkerId, WorkerSessionId};
use shared::job::Policy;
use shared::plan::Plan;
use shared::reduce::{Reducer, ReducerState};
use shared::time::Millis;
use shared::wire::{Disposition, ResultStatus, ShardResult};

use crate::candidates::{Active, Candidates, Exclusions};
use crate::checks::Checks;
use crate::event::{
    BlockedReason, Command, DeviceIdentity, Environment, JobEnd, JobKind, JobOutline, JobProgress,
    JobView, Owner, QuotaExceeded,
};
use crate::ledger::{Ledger, Pending, Uncommitted, Verdict};
use crate::migrated::MigratedAttempts;
use crate::pending_shards::{Holder, PendingShards};
use crate::queue_position::QueuePosition;
use crate::resources::Resources;
use crate::rounds::Round;
use crate::run_times::RunTimes;
use crate::session::Session;
use crate::speed::Speed;
use crate::start_cost::StartCost;
use crate::trust::Trust;
use crate::usage::UsageKey;
use compatibility::Compatibility;
use delta::Batch;
use multi_node::MultiNode;
use results::given_up;

pub(crate) use compatibility::{FAIR_WAIT_MS, REVIEW_MS};
pub(crate) use results::{Delivery, Reply};

/// A worker gets no more of a job after this many different shards in a row have crashed its executors.
const MAX_CRASHED_SHARDS: usize = 3;
/// Workers enforce the time limit themselves. An attempt is presumed lost once it exceeds both this multiple
/// of the limit and the limit plus `LATE_MS`, which leaves time for suspended tabs.
const LATE_FACTOR: u64 = 2;
const LATE_MS: u64 = 30_000;

/// The time by which the workers would finish all unassigned shards, if each went where it finishes first.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Horizon {
    pub(crate) at: Millis,
    /// The time that the fastest worker needs for one shard of the job, in milliseconds.
    pub(crate) quickest_ms: u64,
    /// The number of unassigned shards when it was computed.
    pub(crate) backlog: u64,
    pub(crate) valid_until: Millis,
}

#[derive(Debug)]
pub(crate) struct Job {
    pub(crate) id: JobId,
    pub(crate) kind: JobKind,
    pub(crate) pending_shards: PendingShards,
    pub(crate) ledger: Ledger,
    pub(crate) migrated: MigratedAttempts,
    /// Mean slot time of a shard across all workers. It includes waiting behind other jobs' shards.
    pub(crate) speed: Speed,
    /// Mean run time of a shard, as workers report it.
    pub(crate) run_speed: Speed,
    /// Run times of completed shards.
    run_times: RunTimes,
    /// Sessions that were given attempts of this job.
    pub(crate) members: BTreeSet<WorkerSessionId>,
    pub(crate) owner: Owner,
    /// Position among its owner's jobs that have work.
    pub(crate) queue_entry: QueuePosition,
    /// A job is *long* if other owners have jobs too, and its shards do not free their slots soon enough for those: they
    /// take `preempt_after_ms` on average, or one that is unfinished was preempted.
    pub(crate) is_long: bool,
    /// [`Job::long_shards`] as the fair queue has last seen it.
    pub(crate) counted_shards: u64,
    /// Set while the job has no slot because other owners hold them.
    pub(crate) wait_for_keys: Option<BlockedReason>,
    /// The time of its last result, checkpoint or rise in progress, or else of its arrival.
    pub(crate) advanced_at: Millis,
    has_advanced: bool,
    /// Scan cursor for workers that are free for a suspect shard.
    pub(crate) free_round: Round<(u64, WorkerSessionId)>,
    pub(crate) horizon: Option<Horizon>,
    pub(crate) exclusions: Exclusions,
    pub(crate) environment: Environment,
    pub(crate) files: Option<Environment>,
    pub(crate) start: StartCost,
    /// `None` if results are accepted unchecked.
    checks: Option<Box<Checks>>,
    /// For each worker, the shards that crashed its executors since its last returned value.
    crashed_shards: BTreeMap<WorkerId, Vec<u64>>,
    /// The first devices that reported a compile error, and one from each further network.
    uncompiled: Vec<DeviceIdentity>,
    /// The first compile error reported.
    compile_error: Option<Box<(ShardFailure, String)>>,
    compatibility: Compatibility,
    /// Some device has returned a value, whether or not that counts.
    has_returned: bool,
    plan: Plan,
    reducer: Option<Reducer>,
    policy: Policy,
    timeout_ms: u64,
    pub(crate) max_held: u32,
    /// The storage quota is reached, so nothing is assigned.
    pub(crate) is_over_quota: bool,
    completed: RangeSetBlaze<u64>,
    completed_count: u64,
    failed_shards: u64,
    reducer_state: ReducerState,
    /// Shards ever granted to this node, minus those that it released.
    granted: u64,
    /// The highest high-water mark in any delta.
    reserved: u64,
    /// `None` unless the job is multi-node.
    shared: Option<Box<MultiNode>>,
    /// The next delta releases this node's share.
    is_leaving: bool,
    was_started: bool,
    is_paused: bool,
    /// The last delta is in flight: nothing more is assigned or folded.
    is_ending: bool,
    /// The job is ending because the store rejected its results.
    is_given_up: bool,
    batch: Batch,
    shown: Shown,
}

/// The committed state.
#[derive(Debug)]
struct Shown {
    seq: u64,
    completed: u64,
    failed: u64,
    is_paused: bool,
    reducer_state: ReducerState,
}

impl Job {
    pub(crate) fn new(outline: JobOutline, now: Millis) -> Self {
        let total = outline.plan.total_shards();
        let high_water = outline.high_water.min(total);
        let (pending_shards, shared, completed_count, granted) = match &outline.share {
            Some(share) => {
                let open = u64::try_from(share.open.len()).unwrap_or(u64::MAX);
                let shared = Box::new(MultiNode::new(&outline, share));
                let pending_shards = multi_node::pending_shards(&outline, share);
                (
                    pending_shards,
                    Some(shared),
                    share.completed,
                    share.completed + open,
                )
            }
            None => {
                let completed = u64::try_from(outline.completed.len()).unwrap_or(u64::MAX);
                let is_resumed = outline.reclaim || completed > 0;
                let pending_shards =
                    own_pending_shards(total, high_water, is_resumed, &outline.completed);
                (pending_shards, None, completed, high_water)
            }
        };
        Self {
            id: outline.job,
            kind: outline.kind,
            pending_shards,
            ledger: Ledger::new(outline.seq),
            migrated: MigratedAttempts::default(),
            speed: Speed::default(),
            run_speed: Speed::default(),
            run_times: RunTimes::default(),
            members: BTreeSet::new(),
            owner: outline.owner,
            queue_entry: QueuePosition::default(),
            is_long: false,
            counted_shards: 0,
            wait_for_keys: None,
            advanced_at: now,
            has_advanced: completed_count > 0,
            free_round: Round::default(),
            horizon: None,
            exclusions: Exclusions::new(
                Resources {
                    group: outline.group,
                    memory_mb: outline.memory_mb,
                    features: outline.features,
                    language: outline.language,
                },
                outline.verifiers,
            ),
            environment: outline.environment,
            files: outline.files,
            start: StartCost::estimated(outline.start_ms),
            checks: Checks::new(
                outline.redundancy,
                &outline.known,
                outline.language,
                outline.verifiers,
            ),
            crashed_shards: BTreeMap::new(),
            uncompiled: Vec::new(),
            compile_error: None,
            compatibility: Compatibility::default(),
            has_returned: false,
            plan: outline.plan,
            reducer: outline.reducer,
            policy: outline.policy,
            timeout_ms: outline.timeout_ms,
            max_held: outline.max_held,
            is_over_quota: false,
            completed_count,
            failed_shards: outline.failed_shards,
            shown: Shown {
                seq: outline.seq,
                completed: completed_count,
                failed: outline.failed_shards,
                is_paused: outline.is_paused,
                reducer_state: outline.reducer_state.clone(),
            },
            completed: outline.completed,
            reducer_state: outline.reducer_state,
            granted,
            reserved: high_water,
            shared,
            is_leaving: false,
            was_started: completed_count > 0,
            is_paused: outline.is_paused,
            is_ending: false,
            is_given_up: false,
            batch: Batch::default(),
        }
    }

    /// See [`Job::progress`] for the parameters.
    pub(crate) fn view(&self, active: &Active, loading: usize) -> JobView {
        JobView {
            stored_seq: self.shown.seq,
            progress: self.progress(active, loading),
            reducer_state: match &self.shared {
                Some(shared) => {
                    shared.whole_state(self.reducer.as_ref(), &self.shown.reducer_state)
                }
                None => self.shown.reducer_state.clone(),
            },
            incompatible: self.incompatibilities(),
            is_stalled: false,
            abandoned_load: self.compatibility.abandoned_load.clone(),
            open_error: self.compatibility.open_error.clone(),
            checked: self.checked().map(|mut checked| {
                let elsewhere = self.shared.as_ref().map(|shared| shared.elsewhere());
                if let Some(others) = elsewhere.and_then(|it| it.checked.clone()) {
                    checked.merge(others);
                }
                Box::new(checked)
            }),
        }
    }

    /// This node's cross-check statistics; `None` if the job is not checked.
    fn checked(&self) -> Option<Checked> {
        let own = self.checks.as_ref()?.view();
        Some(match &self.shared {
            Some(shared) => shared.whole_checked(own),
            None => own,
        })
    }

    /// `active` are the workers that may be given work, and `loading` is [`JobProgress::loading`].
    pub(crate) fn progress(&self, active: &Active, loading: usize) -> JobProgress {
        let elsewhere = self.shared.as_ref().map(|shared| shared.elsewhere());
        let (completed, failed, open) =
            elsewhere.map_or((0, 0, 0), |it| (it.completed, it.failed, it.open));
        JobProgress {
            total: self.plan.total_shards(),
            completed: self.shown.completed + completed,
            failed: self.shown.failed + failed,
            in_flight: self.pending_shards.in_flight() + open,
            waiting: self.pending_shards.remaining() + self.pending_shards.unchecked(),
            withheld: self.pending_shards.withheld(),
            is_paused: self.shown.is_paused,
            started: self.was_started || completed + open > 0,
            loading,
            blocked_reason: self
                .blocked_reason(active, loading)
                .or(self.wait_for_keys.filter(|_| self.is_open())),
        }
    }

    fn blocked_reason(&self, active: &Active, loading: usize) -> Option<BlockedReason> {
        if self.ledger.is_stuck() {
            return Some(BlockedReason::Store);
        }
        if self.is_over_quota && !self.is_ending {
            return Some(BlockedReason::StorageQuota);
        }
        let has_remote = self
            .shared
            .as_ref()
            .is_some_and(|it| it.elsewhere().workers > 0);
        // Reported even while other devices compute, since none of their results can count.
        if self.is_open() && self.lacks_verifiers(active) {
            return (!has_remote).then_some(BlockedReason::Verifiers);
        }
        // Reported even while devices compute other shards, which may take hours.
        if self.is_open() && self.is_deadlocked(active) {
            return Some(BlockedReason::Disagreement);
        }
        let is_held_up = self.is_open() && self.pending_shards.in_flight() == 0;
        if !is_held_up {
            let is_quiet = self.is_open() && loading == 0 && self.is_held_by_failure();
            return is_quiet.then_some(BlockedReason::Attempt);
        }
        let candidates = self.candidates(active);
        if candidates.lack_group() {
            (!has_remote).then_some(BlockedReason::Group)
        } else if active.is_empty() {
            let devices = self
                .missing_devices(candidates, false)
                .map(BlockedReason::Devices);
            // Only the number of other nodes' workers is known, so a multi-node job does not report these reasons.
            let reason = candidates.unfit().unwrap_or(BlockedReason::NoWorkers);
            devices.or((!self.is_multi_node()).then_some(reason))
        } else if self.pending_shards.has_queued_opinions() {
            Some(BlockedReason::Browser)
        } else if !candidates.has_other(&[]) {
            match candidates.unfit() {
                _ if !self.exclusions.rescuers.is_empty()
                    && self.compatibility.records.has_unable() =>
                {
                    Some(BlockedReason::Browser)
                }
                Some(unfit) => (!has_remote).then_some(unfit),
                None => Some(BlockedReason::Rejections),
            }
        } else if self.pending_shards.is_lost_on_all(candidates) {
            Some(BlockedReason::Losses)
        } else if self.exclusions.verifiers.is_some() {
            None
        } else {
            let is_stuck = self.pending_shards.lacks_devices(candidates);
            self.missing_devices(candidates, is_stuck)
                .map(BlockedReason::Devices)
        }
    }

    /// Sequence number of the last delta, committed or not; 0 for none.
    pub(crate) const fn last_seq(&self) -> u64 {
        self.ledger.next_seq() - 1
    }

    pub(crate) const fn is_ending(&self) -> bool {
        self.is_ending
    }

    pub(crate) const fn is_given_up(&self) -> bool {
        self.is_given_up
    }

    pub(crate) fn has_work(&self) -> bool {
        self.is_open() && self.pending_shards.has_work()
    }

    /// Whether the job has suspect shards to assign, which must run alone.
    pub(crate) fn has_suspects(&self) -> bool {
        self.is_open() && self.pending_shards.has_suspects()
    }

    /// Excludes the worker from this job, in later sessions too.
    pub(crate) fn refused_by(&mut self, worker: &WorkerId) {
        self.exclusions.add_refuser(worker);
    }

    /// Schedules a check of each device's last results, once nothing else is left to assign.
    pub(crate) fn close_checks(&mut self) {
        let is_due = !self.is_ending && self.pending_shards.is_exhausted();
        if let Some(checks) = self.checks.as_mut().filter(|_| is_due) {
            for (shard, device) in checks.close() {
                self.pending_shards.ask_after_all(shard, device);
            }
        }
    }

    /// See [`Checks::strike`].
    pub(crate) fn strike(&mut self, trust: &mut Trust) -> Vec<(WorkerId, u32)> {
        let is_over = self.is_ending;
        let checks = self.checks.as_mut();
        checks.map_or_else(Vec::new, |checks| checks.strike(is_over, trust))
    }

    /// Whether the job's results are cross-checked.
    pub(crate) const fn is_checked(&self) -> bool {
        self.checks.is_some()
    }

    /// Stops holding a session's results for a vote. Returns their dispositions.
    pub(crate) fn let_go(&mut self, session: WorkerSessionId) -> Vec<Verdict> {
        let sources = self.checks.as_mut().map(|it| it.let_go(Some(session)));
        let sources = sources.unwrap_or_default().into_iter();
        sources.map(|it| Verdict::stale(&it)).collect()
    }

    /// The active workers that are eligible for this job.
    pub(crate) const fn candidates<'a>(&'a self, active: &'a Active) -> Candidates<'a> {
        Candidates::new(active, &self.exclusions)
    }

    /// Whether the shard's result is stored.
    pub(crate) fn has_committed(&self, shard: u64) -> bool {
        self.completed.contains(shard)
    }

    pub(crate) const fn needs_gpu(&self) -> bool {
        self.exclusions.required.features.has_gpu()
    }

    /// Returns the job's environment if starting an executor for it is costly.
    pub(crate) fn costly_environment(&self) -> Option<Environment> {
        self.start.is_costly().then_some(self.environment)
    }

    /// Whether the worker must finish a costly start before it can run the job.
    pub(crate) fn needs_start_on(&self, session: &Session) -> bool {
        self.start.is_costly() && session.status.lacks(self.environment)
    }

    /// Returns how long the worker must load before it can run the job.
    pub(crate) fn start_ms_on(&self, session: &Session) -> f64 {
        match self.needs_start_on(session) {
            true => self.start.ms() as f64,
            false => 0.0,
        }
    }

    pub(crate) const fn usage_key(&self) -> UsageKey {
        UsageKey {
            owner: self.owner,
            environment: self.environment,
            weight: self.weight(),
        }
    }

    /// Returns the mean run time of a shard in milliseconds; `None` before the first result.
    pub(crate) fn shard_ms(&self) -> Option<u64> {
        self.run_speed.shard_us().map(|us| us / 1000)
    }

    /// Records a result, a checkpoint or a rise in progress.
    pub(crate) const fn note_advance(&mut self, now: Millis) {
        self.advanced_at = now;
        self.has_advanced = true;
    }

    /// Whether the job has been preempted, and has never had a result, a checkpoint or progress.
    pub(crate) fn is_unproductive(&self) -> bool {
        !self.has_advanced && self.pending_shards.has_preempted_shards()
    }

    /// Returns the number of its shards that count towards its owner's ceiling.
    pub(crate) const fn long_shards(&self) -> u64 {
        match self.is_long && self.is_open() {
            true => self.pending_shards.in_flight(),
            false => 0,
        }
    }

    pub(crate) const fn has_time_limit(&self) -> bool {
        self.timeout_ms > 0
    }

    /// Returns the job's weight in the fair queue.
    pub(crate) const fn weight(&self) -> u64 {
        self.policy.priority.weight() as u64
    }

    /// Whether the storage quota blocks the job. Results that scripts collect have their own limit, so scripts are
    /// blocked only by their owner's share.
    pub(crate) fn is_held_back_by(&self, quota_exceeded: &QuotaExceeded) -> bool {
        let has_none = match quota_exceeded {
            QuotaExceeded::For(owners) => owners.contains(&self.owner),
            QuotaExceeded::Total(owners) => {
                self.kind == JobKind::Program || owners.contains(&self.owner)
            }
        };
        has_none && self.reducer.as_ref().is_some_and(Reducer::keeps_rows)
    }

    pub(crate) const fn is_open(&self) -> bool {
        !self.is_ending && !self.is_held_back()
    }

    pub(crate) const fn is_held_back(&self) -> bool {
        self.is_paused || self.is_over_quota
    }

    pub(crate) const fn sends_items(&self) -> bool {
        self.max_held < u32::MAX
    }

    /// Whether shards may be copied for being slow.
    pub(crate) const fn may_copy(&self) -> bool {
        self.policy.speculation
    }

    /// Run time after which an attempt is late, in milliseconds; `None` without a time limit.
    pub(crate) fn late_ms(&self) -> Option<u64> {
        let limit_ms = Some(self.timeout_ms).filter(|ms| *ms > 0 && !self.is_ending)?;
        let factor = limit_ms.saturating_mul(LATE_FACTOR);
        Some(factor.max(limit_ms.saturating_add(LATE_MS)))
    }

    /// Applies the owner's command, unless the job is already ending. O(1) in the number of shards.
    pub(crate) fn control(&mut self, command: Command) {
        if self.is_ending {
            return;
        }
        match command {
            Command::Pause => self.switch(true),
            Command::Resume => self.switch(false),
            Command::Cancel => self.end(JobEnd::Cancelled),
            Command::Abandon => self.end(JobEnd::Abandoned),
        }
    }

    fn switch(&mut self, is_paused: bool) {
        if self.is_paused != is_paused {
            self.is_paused = is_paused;
            self.batch.is_switched = true;
        }
    }

    pub(crate) const fn mark_started(&mut self) {
        self.was_started = true;
    }

    /// Ends a job whose shards are all completed but whose end was not stored.
    pub(crate) fn end_if_complete(&mut self) {
        let is_whole = self.completed_count == self.plan.total_shards();
        if is_whole && !self.is_ending && self.reducer.is_some() && !self.is_multi_node() {
            self.end(JobEnd::Reduced);
        }
    }

    /// Records that a worker was lost while running the shard, and fails the job once that can hardly be
    /// chance. `add` jobs run no code and are never blamed.
    pub(crate) fn lose(
        &mut self,
        shard: u64,
        by: Holder,
        (session, active): (&Session, &Active),
        now: Millis,
    ) {
        let candidates = Candidates::new(active, &self.exclusions);
        let mut lost = session.as_lost();
        // Otherwise enough devices outside the group could end the job by closing their tabs.
        lost.blamed_in
            .take_if(|_| self.exclusions.needs_verifier(session.device));
        let is_deadly = match self.kind {
            JobKind::Add => return self.pending_shards.take_back(shard, by),
            JobKind::RunJs | JobKind::Program => {
                self.pending_shards.lose(shard, by, (lost, candidates), now)
            }
        };
        if !is_deadly || self.is_ending {
            return;
        }
        let cause = "worker lost while running it";
        match self.plan {
            Plan::Single => self.end(JobEnd::Failed(cause.into())),
            Plan::Sharded(_) => {
                let result = ShardResult::failed(ResultStatus::ExecutorFailed, 0, cause.into());
                self.end_for(ShardFailure::of(shard, &result), given_up(shard, cause));
            }
        }
    }

    /// Fails the job because of a shard. `error` is the job's.
    fn end_for(&mut self, failure: ShardFailure, error: String) {
        self.end(JobEnd::Failed(error));
        self.batch.failure = Some(Box::new(failure));
    }

    fn end(&mut self, end: JobEnd) {
        self.batch.failure = None;
        self.batch.end = Some(end);
        self.is_ending = true;
    }

    /// Ends the job because its results cannot be stored, discarding all uncommitted work. Returns the
    /// verdicts that were waiting for it.
    pub(crate) fn give_up(&mut self, why: &str, uncommitted: &mut Uncommitted) -> Vec<Verdict> {
        let (is_cancelled, verdicts) = self.abandon(uncommitted);
        self.is_given_up = true;
        self.end(if is_cancelled {
            JobEnd::Cancelled
        } else {
            JobEnd::Failed(format!(
                "The server could not store what the job had computed: {why}."
            ))
        });
        verdicts
    }

    /// Discards all uncommitted work. Returns whether that included a cancellation, and the waiting verdicts.
    fn abandon(&mut self, uncommitted: &mut Uncommitted) -> (bool, Vec<Verdict>) {
        let abandoned = uncommitted.follow(self.id, &mut self.ledger, Ledger::abandon);
        let is_cancelled = abandoned
            .iter()
            .any(|pending| pending.delta.end == Some(JobEnd::Cancelled));
        self.failed_shards = self.shown.failed;
        self.is_paused = self.shown.is_paused;
        let batch = std::mem::take(&mut self.batch);
        let waiting = abandoned
            .into_iter()
            .flat_map(|pending| pending.consequences.verdicts);
        let verdicts = waiting.chain(batch.verdicts);
        let stale = |verdict| Verdict {
            disposition: Disposition::Stale,
            ..verdict
        };
        (is_cancelled, verdicts.map(stale).collect())
    }

    /// Applies a committed delta to the visible state. Returns whether it paused or resumed the job.
    pub(crate) fn apply(&mut self, settled: &mut Pending, now: Millis) -> bool {
        let delta = &mut settled.delta;
        self.shown.seq = delta.seq;
        self.shown.completed += u64::try_from(delta.completed.len()).unwrap_or(u64::MAX);
        self.shown.failed = delta.failed_shards;
        let is_shared = delta.claim.is_some();
        // In a multi-node job, `is_paused` may be outdated unless this node received the owner's command.
        let is_command = delta.claim.as_ref().is_none_or(|claim| claim.is_switched);
        let is_switched = is_command && self.shown.is_paused != delta.is_paused;
        if is_command {
            self.shown.is_paused = delta.is_paused;
            self.note_switched(delta.seq, now);
        }
        if let Some(state) = delta.reducer_state.take() {
            self.shown.reducer_state = state;
        }
        let mark = delta.high_water.min(self.plan.total_shards());
        if !is_shared && mark > self.granted {
            self.pending_shards.grant(self.granted..mark);
            self.granted = mark;
        }
        is_switched
    }
}

/// Pending shards of a single-node job. Those below `mark` may be assigned; if the job `is_resumed`, an
/// earlier process may already have assigned them.
fn own_pending_shards(
    total: u64,
    mark: u64,
    is_resumed: bool,
    completed: &RangeSetBlaze<u64>,
) -> PendingShards {
    if is_resumed {
        return PendingShards::resumed(total - mark, mark, below(mark) - completed);
    }
    let mut pending_shards = PendingShards::new(total);
    pending_shards.grant(0..mark);
    pending_shards
}

fn below(end: u64) -> RangeSetBlaze<u64> {
    match end.checked_sub(1) {
        Some(last) => RangeSetBlaze::from_iter([0..=last]),
        None => RangeSetBlaze::new(),
    }
}

#[cfg(test)]
impl Job {
    /// Panics if the job's shard counts are inconsistent. `held` are the attempts that workers hold.
    pub(crate) fn check(
        &self,
        held: &std::collections::BTreeMap<u64, Vec<(Holder, crate::assignment_batch::Slot)>>,
    ) {
        let completed = u128::from(self.completed_count);
        assert!(self.completed.len() == completed || self.is_multi_node());
        let is_open = |shard: u64| !self.completed.contains(shard);
        let open = held
            .iter()
            .filter(|(shard, _)| is_open(**shard))
            .map(|(shard, holders)| (*shard, holders.as_slice()));
        self.pending_shards
            .check((self.granted, self.completed_count), open);
    }
}
