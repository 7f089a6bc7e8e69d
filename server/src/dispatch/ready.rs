//! A stored job on its way to the scheduler.

use scheduler::{Environment, JobKind, JobOutline, NodeShards, Owner, RemoteState};
use shared::ids::JobId;
use shared::job::{JobSpec, Program, environment_id};
use shared::language::Language;
use shared::reduce::ReducerState;
use shared::time::UnixMillis;
use store::{NewJob, OwnPart, UnfinishedJob, shards_between};
use tokio::sync::OwnedSemaphorePermit;

/// Approximate bytes of items prefetched to a worker: enough that it does not wait, but not so many that a slow link is
/// busy with items that others could compute.
const HELD_ITEMS_BYTES: u64 = 2 * 1024 * 1024;

/// A job whose row is stored, ready to run.
#[derive(Debug)]
pub(crate) struct ReadyJob {
    /// The scheduler's view of the job.
    pub(super) outline: JobOutline,
    pub(super) spec: JobSpec,
    /// The name of the key that submitted the job.
    pub(super) owner: String,
    /// Submission time.
    pub(super) created_at: UnixMillis,
    /// Time of the last stored change.
    pub(super) updated_at: UnixMillis,
    /// The job's share of the quota for unfinished jobs, held while it is in memory.
    pub(super) permit: Option<OwnedSemaphorePermit>,
}

impl ReadyJob {
    /// Attaches the permit that counts the job against the quota for unfinished jobs.
    pub(super) fn with_permit(self, permit: OwnedSemaphorePermit) -> Self {
        Self {
            permit: Some(permit),
            ..self
        }
    }

    /// Prepares a newly submitted job. `is_shared` means that other nodes may work on it too.
    pub(crate) fn submitted(job: NewJob, is_shared: bool) -> Self {
        let total = job.spec.plan().total_shards();
        let mark = job.high_water.min(total);
        let share = is_shared.then(|| NodeShards {
            open: shards_between(0, mark),
            completed: 0,
            elsewhere: RemoteState {
                free: total - mark,
                ..RemoteState::default()
            },
        });
        Self {
            outline: JobOutline {
                share,
                ..outline(job.job, &job.owner, &job.spec, job.high_water)
            },
            spec: job.spec,
            owner: job.owner,
            created_at: job.created_at,
            updated_at: job.created_at,
            permit: None,
        }
    }

    /// Prepares a job that ran before this process started.
    pub(super) fn resumed(job: UnfinishedJob) -> Self {
        let UnfinishedJob {
            stored,
            completed,
            own,
        } = job;
        let progress = stored.progress;
        let all = OwnPart {
            seq: progress.seq,
            failed_shards: progress.failed_shards,
            reducer_state: progress.reducer_state,
            share: NodeShards::default(),
        };
        let is_shared = own.is_some();
        let done = own.unwrap_or(all);
        Self {
            outline: JobOutline {
                seq: done.seq,
                completed,
                failed_shards: done.failed_shards,
                reducer_state: done.reducer_state.unwrap_or_default(),
                is_paused: progress.is_paused,
                reclaim: true,
                share: is_shared.then_some(done.share),
                ..outline(stored.job, &stored.owner, &stored.spec, progress.high_water)
            },
            spec: stored.spec,
            owner: stored.owner,
            created_at: stored.created_at,
            updated_at: stored.updated_at,
            permit: None,
        }
    }

    pub(crate) const fn spec(&self) -> &JobSpec {
        &self.spec
    }

    /// Prepares a job submitted to another node; no local worker has any of its shards.
    pub(super) fn adopted(job: UnfinishedJob) -> Self {
        Self::reopened(job)
    }

    /// Prepares a job with completed shards, but none that is assigned: one that is retried, or that reuses results.
    pub(crate) fn reopened(job: UnfinishedJob) -> Self {
        let mut ready = Self::resumed(job);
        ready.outline.reclaim = false;
        ready
    }
}

/// Returns how many of a job's items fit in `HELD_ITEMS_BYTES`. Jobs without items have no such limit.
fn max_held(spec: &JobSpec) -> u32 {
    let totals = spec.program().and_then(Program::item_totals);
    let held = totals.map_or(u64::MAX, |(items, bytes)| {
        let mean_bytes = bytes / items.max(1);
        HELD_ITEMS_BYTES / mean_bytes.max(1)
    });
    u32::try_from(held).unwrap_or(u32::MAX)
}

/// Builds the scheduler's outline of a job without progress.
fn outline(job: JobId, key: &str, spec: &JobSpec, high_water: u64) -> JobOutline {
    let kind = match spec {
        JobSpec::Add(_) => JobKind::Add,
        JobSpec::RunJs(_) => JobKind::RunJs,
        JobSpec::Program(_) => JobKind::Program,
    };
    JobOutline {
        job,
        owner: Owner::named(key),
        kind,
        language: spec
            .program()
            .map_or_else(Language::default, |program| program.language),
        plan: spec.plan(),
        reducer: spec.reducer().cloned(),
        policy: spec.policy(),
        redundancy: spec.redundancy(),
        known: spec.known().to_vec(),
        timeout_ms: spec.timeout_ms(),
        max_held: max_held(spec),
        // Both are refined from the signed task when the job is added.
        environment: Environment(environment_id(job, None)),
        files: None,
        start_ms: spec.program().map_or(0, Program::estimated_start_ms),
        memory_mb: spec.program().and_then(|it| it.memory_mb).unwrap_or(0),
        features: spec.program().map_or_default(|it| it.features),
        group: spec.access().group.as_ref().map(Into::into),
        verifiers: spec.access().verify_on.as_ref().map(Into::into),
        seq: 0,
        completed: Default::default(),
        failed_shards: 0,
        reducer_state: ReducerState::default(),
        high_water,
        is_paused: false,
        reclaim: false,
        share: None,
    }
}
