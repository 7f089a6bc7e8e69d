//! The status and the [`JobCondition`] of a job. Every view gets them from here.
//!
//! `waiting_text` puts the reason for waiting into words.

#[cfg(test)]
mod tests;
mod waiting_text;

use http_api::{
    ControlState, JobCondition, JobOutcome, JobStatus, Questions, VerdictState, WaitReason,
};
use scheduler::{BlockedReason, Ending, JobProgress};
use shared::language::Language;
use shared::plan::Plan;
use store::StoredJob;

pub(crate) use waiting_text::waiting_for;

/// Returns the status of an unfinished job. It counts as running while its result awaits a commit, as long as there is
/// a worker.
pub(crate) const fn of_running(
    plan: Plan,
    progress: &JobProgress,
    has_workers: bool,
) -> (JobStatus, ControlState) {
    let is_abandoned = progress.in_flight == 0 && !has_workers;
    let status = JobStatus::unfinished(plan, progress.started && !is_abandoned);
    (status, control_state(progress.is_paused))
}

pub(crate) const fn of_ended(ending: Ending) -> (JobStatus, ControlState) {
    match ending {
        Ending::Done => (JobStatus::Done, ControlState::Running),
        Ending::Failed => (JobStatus::Failed, ControlState::Running),
        Ending::Cancelled => (JobStatus::Failed, ControlState::Cancelled),
    }
}

pub(crate) const fn control_state(is_paused: bool) -> ControlState {
    if is_paused {
        ControlState::Paused
    } else {
        ControlState::Running
    }
}

/// The facts about an unfinished job that its [`JobProgress`] lacks.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Circumstances {
    /// At least one worker is connected, to any node.
    pub(super) has_workers: bool,
    /// One of its shards runs, as opposed to waiting on a worker behind other jobs.
    pub(super) has_slot: bool,
    /// A result has just arrived, so a lack of slots is only the gap between two shards.
    pub(super) has_fresh_result: bool,
    pub(super) is_stalled: bool,
    pub(super) is_load_abandoned: bool,
    pub(super) preempted: u64,
    pub(super) is_key_removed: bool,
}

pub(super) fn condition(progress: &JobProgress, facts: Circumstances) -> JobCondition {
    let blocker = Blocker::of(progress, facts.has_workers);
    let awaits_commit = progress.in_flight + progress.waiting == 0;
    let working = match blocker {
        Some(Blocker::Loading(_)) => true,
        Some(Blocker::NoDevice | Blocker::Scheduler(BlockedReason::OtherKeys { .. })) => false,
        Some(Blocker::Withheld | Blocker::Scheduler(_)) => facts.has_slot,
        None if progress.is_paused => facts.has_slot,
        None => facts.has_slot || facts.has_fresh_result || awaits_commit,
    };
    let waits_for = match blocker {
        _ if progress.is_paused => Some(WaitReason::Resume),
        Some(blocker) => Some(blocker.reason()),
        None => (!working).then_some(WaitReason::Slot),
    };
    JobCondition {
        working,
        waits_for,
        preempted: facts.preempted,
        stalled: facts.is_stalled,
        load_abandoned: facts.is_load_abandoned,
        key_removed: facts.is_key_removed,
        outcome: None,
        verdict: None,
    }
}

/// Returns the condition of a job that is not in the scheduler: it has ended, or this node has not loaded it yet.
pub(crate) fn condition_of_stored(stored: &StoredJob, is_key_removed: bool) -> JobCondition {
    let outcome = outcome_of_stored(stored);
    let reason = match stored.progress.is_paused {
        true => WaitReason::Resume,
        false => WaitReason::Slot,
    };
    JobCondition {
        waits_for: outcome.is_none().then_some(reason),
        key_removed: is_key_removed,
        outcome,
        verdict: verdict(stored),
        ..JobCondition::default()
    }
}

/// Returns `None` for an unfinished job.
pub(crate) fn outcome_of_stored(stored: &StoredJob) -> Option<JobOutcome> {
    let ending = stored.outcome.as_ref()?.ending();
    let failed_commands = stored.record.misses.failed_commands;
    let failed = stored.progress.failed_shards + failed_commands;
    let plain = outcome(
        ending,
        (stored.progress.completed, failed),
        stored.has_hit(),
    );
    let has_results = !matches!(plain, JobOutcome::Error | JobOutcome::Cancelled);
    Some(
        match has_results && failed_commands == 0 && doubt(stored).is_some() {
            true => JobOutcome::Doubted,
            false => plain,
        },
    )
}

/// Returns the questions that a job's record raises about its submitter's machine.
pub(crate) fn questions(stored: &StoredJob) -> Questions {
    let misses = &stored.record.misses;
    let Some(program) = stored.spec.program() else {
        return Questions::of(misses, Language::Javascript);
    };
    // A Python function is `job.py` on a device, so a name that it derives from `__file__` begins with `job`.
    let stem = program.name.strip_suffix(".py").unwrap_or("*");
    let rests = misses
        .paths
        .iter()
        .filter_map(|it| it.strip_prefix("./job"));
    let derived = rests
        .filter(|rest| program.language == Language::Python && rest.starts_with(['.', '_', '-']))
        .map(|rest| format!("{stem}{rest}"));
    let mut misses = misses.clone();
    misses.paths.extend(derived);
    Questions::of(&misses, program.language)
}

/// Returns the reason why the results of an ended job do not count. Failed command lines need no submitter's verdict.
pub(crate) fn doubt(stored: &StoredJob) -> Option<String> {
    let given = stored.record.verdict.as_ref();
    let (failed, total) = (
        stored.record.misses.failed_commands,
        stored.progress.completed,
    );
    given.and_then(|it| it.doubt.clone()).or_else(|| {
        (failed > 0 && stored.outcome.is_some())
            .then(|| format!("{failed} of {total} items ended with an exit code of failure"))
    })
}

fn verdict(stored: &StoredJob) -> Option<VerdictState> {
    if stored.outcome.as_ref()?.ending() == Ending::Cancelled {
        return None;
    }
    if doubt(stored).is_some() {
        return Some(VerdictState::Rejected);
    }
    let is_pending = stored.record.verdict.is_none() && !questions(stored).is_empty();
    is_pending.then_some(VerdictState::Pending)
}

/// `completed` includes the `failed` shards. `has_hit` is `None` unless the job is a search.
pub(super) fn outcome(
    ending: Ending,
    (completed, failed): (u64, u64),
    has_hit: Option<bool>,
) -> JobOutcome {
    match (ending, has_hit) {
        (Ending::Cancelled, _) => JobOutcome::Cancelled,
        (Ending::Failed, _) => JobOutcome::Error,
        (Ending::Done, Some(true)) => JobOutcome::Hit,
        (Ending::Done, Some(false)) if failed == 0 => JobOutcome::NoHit,
        (Ending::Done, _) => JobOutcome::of_counts(completed.saturating_sub(failed), failed),
    }
}

/// Combines the conditions of a script's unfinished jobs. While one of them runs, the others merely queue behind it.
pub(super) fn combined(one: JobCondition, other: JobCondition) -> JobCondition {
    let rank = |it: &JobCondition| {
        let is_computed = it.working && it.held_up_by().is_none();
        let is_telling = !matches!(
            it.waits_for,
            None | Some(WaitReason::Slot | WaitReason::Resume)
        );
        (is_computed, it.working, is_telling)
    };
    JobCondition {
        stalled: one.stalled || other.stalled,
        load_abandoned: one.load_abandoned || other.load_abandoned,
        preempted: one.preempted + other.preempted,
        ..std::cmp::max_by_key(one, other, rank)
    }
}

/// Whether the time counts towards a job's speed: it is not paused, blocked or being loaded. Time in which it shares the
/// slots with other jobs does count, since they go on slowing it down.
pub(super) fn can_advance(progress: &JobProgress, has_workers: bool) -> bool {
    !progress.is_paused && Blocker::of(progress, has_workers).is_none()
}

/// Returns the number of devices that are loading a job, if that is all it waits for.
pub(super) fn loading(progress: &JobProgress, has_workers: bool) -> Option<usize> {
    let is_loading = matches!(
        Blocker::of(progress, has_workers),
        Some(Blocker::Loading(_))
    );
    is_loading.then_some(progress.loading)
}

/// The one cause that is reported for a job, of all that may hold it up.
#[derive(Debug, Clone, Copy)]
enum Blocker {
    NoDevice,
    /// Its remaining shards are reserved for the workers from before a restart.
    Withheld,
    /// This many devices load it.
    Loading(usize),
    Scheduler(BlockedReason),
}

impl Blocker {
    fn of(progress: &JobProgress, has_workers: bool) -> Option<Self> {
        use BlockedReason::{Attempt, Browser, Losses, NoWorkers, Rejections};
        // These describe the connected workers, so the lack of workers or a restart explains more.
        let is_secondary = |it| matches!(it, NoWorkers | Rejections | Browser | Attempt | Losses);
        let is_withheld = progress.withheld > 0 && progress.withheld == progress.waiting;
        match progress.blocked_reason {
            Some(reason) if !is_secondary(reason) => Some(Self::Scheduler(reason)),
            _ if !has_workers => Some(Self::NoDevice),
            _ if is_withheld && progress.in_flight == 0 && !progress.is_paused => {
                Some(Self::Withheld)
            }
            Some(reason) => Some(Self::Scheduler(reason)),
            None if progress.loading > 0 && !progress.is_paused => {
                Some(Self::Loading(progress.loading))
            }
            None => None,
        }
    }

    const fn reason(self) -> WaitReason {
        match self {
            Self::NoDevice => WaitReason::Device,
            Self::Withheld => WaitReason::Reconnection,
            Self::Loading(_) => WaitReason::Loading,
            Self::Scheduler(reason) => match reason {
                BlockedReason::NoWorkers => WaitReason::AvailableDevice,
                BlockedReason::Group => WaitReason::Group,
                BlockedReason::Verifiers => WaitReason::Verifiers,
                BlockedReason::Rejections | BlockedReason::Losses => WaitReason::OtherDevice,
                BlockedReason::Unfit { .. } => WaitReason::SuitableDevice,
                BlockedReason::Browser => WaitReason::OtherBrowser,
                BlockedReason::Attempt => WaitReason::Retry,
                BlockedReason::Store => WaitReason::Database,
                BlockedReason::StorageQuota => WaitReason::Storage,
                BlockedReason::Devices(_) => WaitReason::Confirmation,
                BlockedReason::Disagreement => WaitReason::Agreement,
                BlockedReason::OtherKeys { .. } => WaitReason::OtherKeys,
            },
        }
    }
}
