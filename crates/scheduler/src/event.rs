//! The scheduler's inputs (events), outputs (effects) and read-only views.

use std::sync::Arc;

use http_api::{Checked, ShardError, ShardFailure};
use range_set_blaze::RangeSetBlaze;
use shared::browser::{Browser, Incompatibility};
use shared::features::FeatureSet;
use shared::ids::{JobId, Nonce, ShardIndex, WorkerId, WorkerSessionId};
use shared::job::{KnownResult, Policy, Redundancy};
use shared::language::Language;
use shared::plan::Plan;
use shared::reduce::{Reducer, ReducerState};
use shared::time::Millis;
use shared::wire::{
    AttemptRange, Disposed, Held, Misses, Rejected, ResultBatch, ShardResult, ShardUpdate,
};

use crate::group::Group;
use crate::resources::Resources;

/// An input to the scheduler.
#[derive(Debug, Clone)]
pub enum Event {
    /// A job whose row is committed: just submitted, or loaded at start.
    JobReady(Box<JobOutline>),
    /// A worker opened a new session. Attempts held by its previous session are requeued. Produces `Welcome`.
    WorkerJoined {
        session: WorkerSessionId,
        worker: WorkerId,
        device: DeviceIdentity,
        /// Number of shards that the worker can run concurrently, at least 1.
        slots: u16,
        /// Maximum number of attempts that the worker is willing to hold.
        credit: u32,
    },
    /// The session's socket closed; the grace period begins.
    WorkerDetached { session: WorkerSessionId },
    /// A connected worker does not respond to pings. It gets no work, and others get what it holds.
    WorkerSilent { session: WorkerSessionId },
    /// A silent worker responds again. This must precede its messages.
    WorkerResponsive { session: WorkerSessionId },
    /// A worker's heartbeat waits behind results that are still arriving. Renews all its leases.
    WorkerSending { session: WorkerSessionId },
    /// A worker resumed its session, which may be unknown here after a restart. Produces `Welcome`.
    WorkerResumed {
        session: WorkerSessionId,
        worker: WorkerId,
        device: DeviceIdentity,
        slots: u16,
        credit: u32,
        held: Vec<Held>,
    },
    /// Sets whether the worker may vanish through no fault of its shards: its tab is hidden, so the OS may
    /// suspend or kill it, or its device is unresponsive. Initially false.
    WorkerSuspended {
        session: WorkerSessionId,
        is_suspended: bool,
    },
    /// The worker reported its numeric class ([`DeviceIdentity::class`]).
    NumericClassReported {
        session: WorkerSessionId,
        class: u64,
    },
    /// The worker's status changed. Workers need not send it.
    WorkerStatus {
        session: WorkerSessionId,
        status: Box<WorkerStatus>,
    },
    /// The worker leaves permanently.
    WorkerLeft { session: WorkerSessionId },
    /// The session gets no new work, and its unstarted attempts are revoked. Produces `Drained`, now or
    /// later. After a restart this is sent again, right after the session resumes with a credit of 0.
    WorkerDraining { session: WorkerSessionId },
    /// An admin paused the worker. It keeps only the attempts that it has started, and has no credit until the next
    /// [`Self::Credit`].
    WorkerPaused { session: WorkerSessionId },
    /// A ticket whose signature, worker and session were checked: attempts from before a restart.
    TicketProved {
        session: WorkerSessionId,
        nonce: Nonce,
        jobs: Vec<JobAssignment>,
    },
    Results {
        session: WorkerSessionId,
        batches: Vec<ResultBatch>,
    },
    Credit {
        session: WorkerSessionId,
        limit: u32,
    },
    /// The worker changed its number of slots. It keeps the attempts that it holds.
    Slots {
        session: WorkerSessionId,
        slots: u16,
    },
    Beat {
        session: WorkerSessionId,
        held: Vec<Held>,
    },
    /// Progress of a running attempt. Its output is not the scheduler's concern.
    Update {
        session: WorkerSessionId,
        update: ShardUpdate,
    },
    Rejected {
        session: WorkerSessionId,
        rejections: Vec<Rejected>,
    },
    /// The delta is durably stored.
    Committed { job: JobId, seq: u64 },
    /// The commit's outcome is unknown. The delta is persisted again: the store ignores a delta whose seq it
    /// already has and reports it as committed.
    CommitFailed { job: JobId, seq: u64 },
    /// The store rejected the delta permanently: nothing more of the job can be stored, except perhaps its
    /// end without a result. A delta that follows an uncommitted one may be rejected too, and is persisted
    /// again with it. A rejecting store responds exactly once to each `Persist`, in order.
    CommitRejected {
        job: JobId,
        seq: u64,
        /// The reason, shown to the submitter.
        why: String,
    },
    /// The outcome of a [`Claim`], sent with the commit of delta `seq`. May be delivered more than once.
    Granted {
        job: JobId,
        seq: u64,
        granted: Box<Granted>,
    },
    /// The state of a multi-node job on the other nodes at time `seen`. Repeats while other nodes exist.
    JobChange {
        job: JobId,
        elsewhere: Box<RemoteState>,
        seen: Millis,
    },
    /// The newest browser on the other nodes has changed.
    RemoteBrowser(Option<Browser>),
    /// Another node has idle slots for a job. Repeats while it has.
    SpareSlots { job: JobId, spare: SpareSlots },
    /// The store ended a multi-node job: its last shard completed, or another node ended it.
    JobOver {
        job: JobId,
        ending: Ending,
        /// Shards completed.
        completed: u64,
        /// Completed shards that failed.
        failed: u64,
    },
    /// An operator pardoned a device: its strikes are cleared.
    DevicePardoned { profile: Profile },
    /// The owner pauses, resumes or cancels a job. It takes effect once committed.
    Control { job: JobId, command: Command },
    /// The storage quota for program results was reached, or space was freed.
    ResultsFull(QuotaExceeded),
    /// Lists the jobs whose results no client is waiting for at present. Such a job gets lower priority than the other
    /// jobs of the same API key.
    Unfollowed(Vec<JobId>),
    /// Lists the owners whose API keys exist. The jobs of any other owner have no fair share.
    Keys(Vec<Owner>),
    /// The time given by `next_deadline` has arrived.
    Tick,
}

/// Numeric ID of the executors that jobs share: one per session and package set, else one per job. File lists
/// have IDs of the same type.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Environment(pub u128);

/// A worker's executors, cached files and limits. The worker is not trusted to report them truthfully.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WorkerStatus {
    /// Environments with a loaded executor, each with its measured start time in milliseconds.
    pub warm: Vec<(Environment, u32)>,
    /// Environments with an executor that is loading.
    pub loading: Vec<Environment>,
    /// Cached file lists.
    pub files: Vec<Environment>,
    /// Jobs whose results are being uploaded.
    pub uploading: Vec<JobId>,
    /// The most memory that one shard may need.
    pub memory_mb: u32,
    pub features: FeatureSet,
    /// Bytes left of today's data limit; `None` without a limit.
    pub data_left: Option<u64>,
}

/// Numeric ID of a worker's network. All workers on one network may belong to one person.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Network(pub u128);

/// Numeric ID of a device: all tabs of one browser profile share it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Profile(pub u128);

/// The properties that decide whether two workers vote independently, and which jobs they may get.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct DeviceIdentity {
    pub profile: Profile,
    pub network: Network,
    /// Numeric class: a hash of everything about the device that can change a program's result, such as its engine, its
    /// rounding and its time zone. Honest workers of one class compute identical results.
    pub class: u64,
    /// The group of the worker's invite. It never changes within a session.
    pub group: Option<Group>,
    /// The browser that the worker claims to have; `None` if it is not a known one.
    pub browser: Option<Browser>,
}

/// The owner of a job.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Owner(pub u64);

impl Owner {
    /// The owner for the client key with this name.
    pub fn named(key: &str) -> Self {
        let digest = shared::ids::Digest32::of(key.as_bytes());
        let first = digest
            .as_bytes()
            .first_chunk()
            .expect("a SHA-256 has 32 bytes");
        Self(u64::from_le_bytes(*first))
    }
}

/// The owners whose results exceed the storage quota.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum QuotaExceeded {
    /// These owners have used their share.
    For(Vec<Owner>),
    /// The total quota is used up, and these owners have also used their share.
    Total(Vec<Owner>),
}

impl QuotaExceeded {
    /// No quota is exceeded.
    pub const NOBODY: Self = Self::For(Vec::new());
}

/// An owner's command for a job that has not ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Command {
    /// Stop assigning shards. In-flight shards may finish, and may complete the job.
    Pause,
    /// Assign shards again.
    Resume,
    /// End without a result. No further result is folded.
    Cancel,
    /// Cancels the job like `Cancel`, because no client waits for it any more.
    Abandon,
}

/// A job as the scheduler needs it.
#[derive(Debug, Clone)]
pub struct JobOutline {
    pub job: JobId,
    pub owner: Owner,
    pub kind: JobKind,
    /// The language of its program.
    pub language: Language,
    pub plan: Plan,
    /// `None` for single runs and `add`.
    pub reducer: Option<Reducer>,
    pub policy: Policy,
    pub redundancy: Redundancy,
    /// Known-answer results, against which devices are checked.
    pub known: Vec<KnownResult>,
    /// Run time after which a worker aborts a shard, in milliseconds; 0 for no limit.
    pub timeout_ms: u64,
    /// Maximum shards that a worker holds beyond one per slot, which bounds the data sent for them.
    pub max_held: u32,
    pub environment: Environment,
    /// The ID of its file list, if it has files.
    pub files: Option<Environment>,
    /// Estimated time to start an executor, in milliseconds; 0 for plain JavaScript.
    pub start_ms: u64,
    /// Memory that a worker must have for one shard; 0 for no requirement.
    pub memory_mb: u32,
    /// Features that a worker must have.
    pub features: FeatureSet,
    /// The only group whose workers may be given the job.
    pub group: Option<Group>,
    /// The group that does the checks of `redundancy`, and whose results are final.
    pub verifiers: Option<Group>,
    /// Sequence number of the last committed delta; 0 for a new job.
    pub seq: u64,
    pub completed: RangeSetBlaze<u64>,
    /// Completed shards that failed or whose last envelope said `ok: false`.
    pub failed_shards: u64,
    pub reducer_state: ReducerState,
    /// No shard at or above this index was ever assigned.
    pub high_water: u64,
    /// The owner paused the job.
    pub is_paused: bool,
    /// The job was running before this process started. No shard below `high_water` is assigned for
    /// `RECLAIM_SEC`, because a worker may bring it back with its ticket.
    pub reclaim: bool,
    /// Set for a multi-node job. All fields except the plan then describe only this node's part.
    pub share: Option<NodeShards>,
}

/// One node's share of a multi-node job.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct NodeShards {
    /// Incomplete shards that this node owns.
    pub open: RangeSetBlaze<u64>,
    /// Number of shards that this node completed.
    pub completed: u64,
    pub elsewhere: RemoteState,
}

/// A node's quickest idle slots for a job.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SpareSlots {
    pub slots: u32,
    /// The time in which each would finish a shard.
    pub finish_ms: u64,
    /// That time is from this job's results, and not from earlier jobs of its session.
    pub is_measured: bool,
}

/// The state of a job on the other nodes.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct RemoteState {
    /// At least one other node is up.
    pub has_servers: bool,
    /// Workers connected to other nodes; if the job has a group or verifiers, only those.
    pub workers: u64,
    /// The slots of other nodes, for which shards are left; 0 if the job has a group or verifiers.
    pub slots: u64,
    /// Cross-check statistics of the other nodes.
    pub checked: Option<Checked>,
    /// The browsers that cannot run the job there.
    pub incompatible: Vec<Incompatibility>,
    /// Shards that no node owns, without those after a search's hit.
    pub free: u64,
    /// Incomplete shards that other nodes own.
    pub open: u64,
    /// Shards of this node that workers of other nodes hold.
    pub wanted: RangeSetBlaze<u64>,
    /// Shards that other nodes completed.
    pub completed: u64,
    /// Failed shards among `completed`.
    pub failed: u64,
    /// The reducer state of the shards that other nodes completed.
    pub reducer_state: ReducerState,
    /// The owner's latest pause setting.
    pub is_paused: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum JobKind {
    Add,
    RunJs,
    /// A script with data.
    Program,
}

/// An output of the scheduler. The caller performs effects in order.
#[derive(Debug, Clone, PartialEq)]
pub enum Effect {
    /// Respond to the session's hello.
    Welcome {
        session: WorkerSessionId,
        /// Assignment batches whose tickets the worker must send.
        unknown: Vec<Nonce>,
    },
    /// Sign and send. Attempts are numbered through all jobs in this order.
    Assign {
        session: WorkerSessionId,
        nonce: Nonce,
        jobs: Vec<JobAssignment>,
    },
    /// Commit the delta, then report `Committed`, `CommitFailed` or `CommitRejected`. A job's deltas come in
    /// seq order.
    Persist(Box<Delta>),
    /// Send the worker the dispositions of its results. A shard failure that will be retried changes nothing
    /// durable (a restart forgets it), so it is `Stale` at once.
    Dispose {
        session: WorkerSessionId,
        disposed: Vec<Disposed>,
    },
    /// Tell the worker to stop these attempts.
    Revoke {
        session: WorkerSessionId,
        ranges: Vec<AttemptRange>,
    },
    /// Per-worker contributions to a job: each committed result once, and failures that will be retried. A
    /// commit is never reported if the process dies before it is acknowledged.
    Contributed {
        job: JobId,
        contributions: Vec<Contribution>,
        /// The committed results of a sharded job, in the order of the contributions: one per completed
        /// shard.
        results: ShardResults,
    },
    /// A pause or resume was committed.
    JobSwitched { job: JobId, is_paused: bool },
    /// The view from `Scheduler::job` changed, after a commit or an assignment.
    JobChanged { job: JobId },
    /// The job's end is stored; the scheduler has forgotten the job.
    JobEnded {
        job: JobId,
        /// Shards completed.
        completed: u64,
        /// Completed shards that failed.
        failed: u64,
        ending: Ending,
    },
    /// The session ended: its grace period expired, the worker left, or it opened another session.
    SessionEnded { session: WorkerSessionId },
    /// A worker was outvoted in a job that was not itself at fault. The reputation changes
    /// ([`crate::Scheduler::take_reputation`]) should be stored soon.
    Struck {
        worker: WorkerId,
        /// Jobs in which its device was outvoted, including this one.
        strikes: u32,
    },
    /// A draining session holds no attempts, and all its results have a disposition. `WorkerLeft` follows.
    Drained { session: WorkerSessionId },
}

/// Shards of one job in an assignment, each with its attempt number from 1.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JobAssignment {
    pub job: JobId,
    pub shards: Vec<(ShardIndex, u32)>,
}

/// Shards with their results. Clones share the allocation.
pub type ShardResults = Arc<[(ShardIndex, ShardResult)]>;

/// The changes of one commit. `seq` makes applying it idempotent.
#[derive(Debug, Clone, PartialEq)]
pub struct Delta {
    pub job: JobId,
    /// Counts from 1, without a gap.
    pub seq: u64,
    /// Shards that this delta completes.
    pub completed: RangeSetBlaze<u64>,
    /// Completed shards that failed and were left out of the reduction.
    pub skipped: RangeSetBlaze<u64>,
    /// Results of the completed shards, if the reducer keeps them: one row per shard, unordered.
    pub rows: ShardResults,
    /// The errors of the completed shards that failed, which the store adds to the job's.
    pub errors: Vec<ShardError>,
    /// What shards have lacked, which the store adds to the job's record. Successive equal records are listed once.
    pub misses: Vec<(u64, Misses)>,
    /// The failure of a shard, if that is why this delta ends the job.
    pub failure: Option<Box<ShardFailure>>,
    /// The job's total of failed shards after this delta.
    pub failed_shards: u64,
    /// The reducer state after this delta; `None` if unchanged.
    pub reducer_state: Option<ReducerState>,
    /// Shards below this index may be assigned once this delta is committed.
    pub high_water: u64,
    /// Whether the job is paused after this delta.
    pub is_paused: bool,
    /// Cross-check statistics: set in the last delta of a checked job, or in every delta if the job is
    /// multi-node.
    pub checked: Option<Box<Checked>>,
    /// The browsers that cannot run the job. Set in the same deltas as `checked`.
    pub incompatible: Vec<Incompatibility>,
    /// The shard claim of a multi-node job. If set, `high_water` is meaningless.
    pub claim: Option<Claim>,
    /// Set by the last delta of a job.
    pub end: Option<JobEnd>,
}

/// Shards with their encoded votes, which are opaque outside the scheduler.
pub type ShardVotes = Vec<(u64, Vec<u8>)>;

/// The outcome of a [`Claim`].
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Granted {
    /// Shards that this node now owns.
    pub shards: RangeSetBlaze<u64>,
    /// Shards that no node owns or has claimed.
    pub free: u64,
    /// Shards in [`Claim::held`] that other nodes still own.
    pub pending: RangeSetBlaze<u64>,
    /// Votes cast on other nodes for some of `shards`.
    pub shard_votes: ShardVotes,
}

/// A node's request to acquire or release shards of a multi-node job. The response is `Granted`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Claim {
    /// Number of additional shards wanted; the node may get fewer.
    pub wanted: u64,
    /// Shards that the node's workers brought from other nodes. They are claimed too, now or once released.
    pub held: RangeSetBlaze<u64>,
    /// Shards that the node releases, such as those that workers took to another node.
    pub gives: RangeSetBlaze<u64>,
    /// Released shards with their votes, for devices on other nodes to confirm.
    pub shard_votes: ShardVotes,
    /// Whether the node releases all its incomplete shards.
    pub leaves: bool,
    /// This delta's `is_paused` is a command from the owner, not just this node's last known value.
    pub is_switched: bool,
    /// The lowest hit of a search that the node knows of. The store ends the job once no earlier shard is left.
    pub hit: Option<u64>,
}

impl Claim {
    /// Whether the claim changes shard ownership, and so gets a response.
    pub fn asks(&self) -> bool {
        self.wanted > 0 || self.leaves || !self.held.is_empty() || !self.gives.is_empty()
    }
}

/// How a job ended.
#[derive(Debug, Clone, PartialEq)]
pub enum JobEnd {
    /// A single run or `add`: the result itself.
    Single(ShardResult),
    /// A sharded job: the reducer state of the same delta (or the last one that had one).
    Reduced,
    /// A failure, with the error text that clients see.
    Failed(String),
    /// A failure because of `maxFailures`, with the error text. Unlike after other failures, the results are kept.
    FailureLimit(String),
    Cancelled,
    /// Cancelled by the server, because no client waited for the job.
    Abandoned,
}

impl JobEnd {
    /// Returns the end of a job whose `failed` shards have reached its limit. `detail` completes the sentence.
    pub fn at_failure_limit(
        policy: Policy,
        failed: u64,
        detail: impl FnOnce() -> String,
    ) -> Option<Self> {
        let limit = policy.max_failures.filter(|limit| failed >= *limit)?;
        Some(Self::FailureLimit(format!(
            "The failure limit of {limit} was reached{}",
            detail()
        )))
    }
}

/// One worker's contribution to a job. A shard is credited to the worker whose result was folded.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Contribution {
    pub worker: WorkerId,
    /// Shards completed, whatever their envelope says.
    pub completed: u64,
    /// The completed shards that returned.
    pub succeeded: u64,
    /// Attempts that did not return, whether or not another followed.
    pub failed: u64,
    /// Units of the completed shards; 0 for single runs and `add`.
    pub units: u64,
    /// Run time of the completed shards as reported by the worker, in microseconds.
    pub run_us: u64,
}

impl Contribution {
    pub(crate) const fn none(worker: WorkerId) -> Self {
        Self {
            worker,
            completed: 0,
            succeeded: 0,
            failed: 0,
            units: 0,
            run_us: 0,
        }
    }
}

/// The outcome of a job, without its result.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ending {
    /// The job has a result.
    Done,
    /// The job ended with an error.
    Failed,
    /// Cancelled by its owner.
    Cancelled,
}

impl From<&JobEnd> for Ending {
    fn from(end: &JobEnd) -> Self {
        match end {
            JobEnd::Single(_) | JobEnd::Reduced => Self::Done,
            JobEnd::Failed(_) | JobEnd::FailureLimit(_) => Self::Failed,
            JobEnd::Cancelled | JobEnd::Abandoned => Self::Cancelled,
        }
    }
}

/// Committed progress of a running job.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct JobProgress {
    pub total: u64,
    pub completed: u64,
    pub failed: u64,
    /// Shards held by a worker.
    pub in_flight: u64,
    /// Shards that no worker holds and that have no accepted result.
    pub waiting: u64,
    /// Waiting shards reserved for workers from before the restart; 0 once the reclaim period is over.
    pub withheld: u64,
    /// The owner paused the job.
    pub is_paused: bool,
    /// The job runs, or ran, at least one shard.
    pub started: bool,
    /// Devices that load the job's environment; 0 once any device runs the job.
    pub loading: usize,
    /// The reason, if the job cannot progress or no connected worker can be given any of it.
    pub blocked_reason: Option<BlockedReason>,
}

/// The reason why a job cannot progress.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BlockedReason {
    /// No worker accepts work: there are none, or all are paused or leaving.
    NoWorkers,
    /// No worker of the job's group accepts work, on any node.
    Group,
    /// No worker of the group that checks the results accepts the job, on any node.
    Verifiers,
    /// Every connected worker refuses the job.
    Rejections,
    /// No connected worker can run the job, and at least one because of a limit. Each of the `devices` is
    /// counted under one cause.
    Unfit {
        devices: usize,
        data_limit: usize,
        /// The job's language, and the devices that cannot run it.
        language: (Language, usize),
        /// Devices that offer no GPU.
        gpu: usize,
        /// Devices that lack a WebAssembly feature.
        features: usize,
        memory: usize,
        refused: usize,
    },
    /// The job has failed on the browsers that are free, and waits for another, or for more memory.
    Browser,
    /// A shard has failed, and the worker that is to try it again has delivered nothing for a while.
    Attempt,
    /// The store rejects its results, and its end as well.
    Store,
    /// The storage quota for its results is reached.
    StorageQuota,
    /// Every connected worker was lost while running each remaining shard, some more than once. They retry
    /// with increasing backoff; any other worker gets the shards at once.
    Losses,
    /// Every connected device has already voted on the remaining shards. Holds the number of additional
    /// devices needed, as far as is known.
    Devices(usize),
    /// Every connected device has voted on a shard, and their results differ.
    Disagreement,
    /// Other owners hold the slots that could run the job. Its owner gets one in about this many `seconds`, or for
    /// `None` when one of their shards ends.
    OtherKeys { seconds: Option<u64> },
}

/// An attempt held by a worker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct HeldShard {
    pub job: JobId,
    pub shard: ShardIndex,
    /// Number of the shard's last attempt, from 1.
    pub attempt: u32,
}

/// A shard that a worker runs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RunningShard {
    pub shard: ShardIndex,
    /// Number of the shard's last attempt, from 1.
    pub attempt: u32,
    pub worker: WorkerId,
    /// Lower bound on its run time so far, in milliseconds.
    pub run_ms: u64,
    /// Whether the shard is a straggler that was given a speculative copy.
    pub is_speculated: bool,
    /// The progress that it has reported, up to [`FULL_PROGRESS`](shared::wire::FULL_PROGRESS).
    pub progress: Option<u16>,
}

/// The client-visible state of a job: committed data only.
#[derive(Debug, Clone, PartialEq)]
pub struct JobView {
    /// Sequence number up to which all deltas are committed; 0 for none.
    pub stored_seq: u64,
    pub progress: JobProgress,
    /// The reducer state of the completed shards.
    pub reducer_state: ReducerState,
    /// The browsers that cannot run the job.
    pub incompatible: Vec<Incompatibility>,
    /// A shard has run for minutes without a time limit, and the job has had no result or progress meanwhile.
    pub is_stalled: bool,
    /// The error of the latest device that gave up loading the job. It is untrusted text.
    pub abandoned_load: Option<String>,
    /// The error of a shard that fails unless one more attempt succeeds. It is untrusted text.
    pub open_error: Option<String>,
    /// `None` if the job is not cross-checked.
    pub checked: Option<Box<Checked>>,
}

/// The client-visible state of a worker.
#[derive(Debug, Clone, PartialEq)]
pub struct WorkerView {
    pub session: WorkerSessionId,
    pub worker: WorkerId,
    pub browser: Option<Browser>,
    pub slots: u16,
    /// Attempts assigned and without result.
    pub in_flight: u32,
    /// False during the grace period.
    pub connected: bool,
    pub is_silent: bool,
    /// The job of which it holds the most attempts.
    pub job: Option<JobId>,
    /// Strikes: jobs in which its device was outvoted.
    pub strikes: u32,
    /// Confirmed results of its device since it was last outvoted.
    pub confirmed: u32,
    /// Its memory and features, once it has reported them.
    pub resources: Option<Resources>,
    /// Whether the worker has used up its daily data limit.
    pub is_out_of_data: bool,
}
