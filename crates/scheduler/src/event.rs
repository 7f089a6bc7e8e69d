//! The scheduler's inputs (events), outputs (effects) and read-only views.

use std::sync::Arc;

use range_set_blaze::RangeSetBlaze;
use shared::api::{Checked, Language};
use shared::ids::{JobId, Nonce, SessionId, ShardIndex, WorkerId};
use shared::job::{KnownResult, Policy, Redundancy};
use shared::plan::Plan;
use shared::reduce::{Reducer, ReducerState};
use shared::time::Millis;
use shared::wire::{AttemptRange, Disposed, Held, Refused, ResultBatch, ShardResult};

/// What happened.
#[derive(Debug, Clone)]
pub enum Event {
    /// A job whose row is committed: just submitted, or loaded at start.
    JobReady(Box<JobOutline>),
    /// A worker said hello with a new session. What an earlier session of the same worker held goes
    /// back. Answered by `Welcome`.
    WorkerJoined {
        session: SessionId,
        worker: WorkerId,
        voter: VoterId,
        /// Shards at the same time, at least 1.
        slots: u16,
        /// Attempts that it is willing to hold.
        credit: u32,
    },
    /// The session's socket is gone; grace begins.
    WorkerDetached {
        session: SessionId,
    },
    /// A worker came back to its session, which may be unknown here after a restart.
    /// Answered by `Welcome`.
    WorkerResumed {
        session: SessionId,
        worker: WorkerId,
        voter: VoterId,
        slots: u16,
        credit: u32,
        held: Vec<Held>,
    },
    /// Whether the worker may vanish at any moment without a shard's doing: nobody looks at its page, which
    /// systems then put to sleep or end, or its device does not answer. Not so until it is told.
    WorkerSuspended {
        session: SessionId,
        is_dozing: bool,
    },
    /// Of which class it is ([`VoterId::class`]), where it has told.
    NumericClassReported {
        session: SessionId,
        class: u64,
    },
    /// The worker leaves for good.
    WorkerLeft {
        session: SessionId,
    },
    /// The session gets nothing more; what it has not begun is taken back. Answered by `Drained`, now
    /// or later. After a restart the session is told so anew, right after it came back with a credit
    /// of 0.
    WorkerDraining {
        session: SessionId,
    },
    /// A ticket whose signature, worker and session were checked: attempts from before a restart.
    TicketProved {
        session: SessionId,
        nonce: Nonce,
        jobs: Vec<JobAssignment>,
    },
    Results {
        session: SessionId,
        batches: Vec<ResultBatch>,
    },
    Credit {
        session: SessionId,
        limit: u32,
    },
    /// The worker runs more or fewer shards at the same time from here on. What it holds it keeps.
    Slots {
        session: SessionId,
        slots: u16,
    },
    Beat {
        session: SessionId,
        held: Vec<Held>,
    },
    Refused {
        session: SessionId,
        refusals: Vec<Refused>,
    },
    /// The delta is stored for good.
    Committed {
        job: JobId,
        seq: u64,
    },
    /// The delta is not known to be stored. It is persisted again: the store ignores a delta whose
    /// seq it already has and reports it as committed.
    CommitFailed {
        job: JobId,
        seq: u64,
    },
    /// The delta is not stored, and trying again cannot change that: nothing of the job can be stored
    /// from here on but, perhaps, its end without a result. A delta that waits for one that is not
    /// stored may be refused, too, and is persisted again with it. A store that refuses answers
    /// each time that a delta is persisted once, and in that order.
    CommitRefused {
        job: JobId,
        seq: u64,
        /// For whoever submitted the job.
        why: String,
    },
    /// What came of a [`Claim`], with the commit of the delta `seq`. May come more than once.
    Granted {
        job: JobId,
        seq: u64,
        granted: Box<Granted>,
    },
    /// How a job that is shared stood at the other servers, at the time `seen`. Comes again and again while there are
    /// others.
    JobChange {
        job: JobId,
        elsewhere: Box<Elsewhere>,
        seen: Millis,
    },
    /// The store has ended a job that is shared: its last shard is completed, or another server has ended it.
    JobOver {
        job: JobId,
        ending: Ending,
        /// Shards completed.
        completed: u64,
        /// Those of them that failed.
        failed: u64,
    },
    /// An operator lets a device in again: what was held against it is forgotten.
    DevicePardoned {
        profile: Profile,
    },
    /// What its owner wants of a job. It holds once it is committed.
    Control {
        job: JobId,
        command: Command,
    },
    /// There is no room for more results of programs, or there is again.
    ResultsFull(QuotaExceeded),
    /// A deadline of `next_deadline` has come.
    Tick,
}

/// From where a worker connects, as a number: workers of one network may all be one person's.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Network(pub u128);

/// Whose worker it is, as a number: all tabs of one browser are one device's.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Profile(pub u128);

/// What tells whether two workers are independent of each other.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct VoterId {
    pub profile: Profile,
    pub network: Network,
    /// Workers of one class calculate alike to the last bit.
    pub class: u64,
}

/// Whose a job is.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Owner(pub u64);

impl Owner {
    /// Who has the key of this name.
    pub fn named(key: &str) -> Self {
        let digest = shared::ids::Digest32::of(key.as_bytes());
        let first = digest
            .as_bytes()
            .first_chunk()
            .expect("a SHA-256 has more bytes");
        Self(u64::from_le_bytes(*first))
    }
}

/// For whose results there is no room.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum QuotaExceeded {
    /// These have had their share.
    For(Vec<Owner>),
    /// It is all taken.
    AtAll,
}

impl QuotaExceeded {
    /// There is room for all.
    pub const NOBODY: Self = Self::For(Vec::new());
}

/// What an owner may tell a job that has not ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Command {
    /// Hand out no shard. Shards that are out may finish, and may finish the job.
    Pause,
    /// Hand out shards again.
    Resume,
    /// End without a result. From here on no result is folded.
    Cancel,
}

/// A job as the scheduler needs it.
#[derive(Debug, Clone)]
pub struct JobOutline {
    pub job: JobId,
    pub owner: Owner,
    pub kind: JobKind,
    /// What its program is written in.
    pub language: Language,
    pub plan: Plan,
    /// `None` for single runs and `add`.
    pub reducer: Option<Reducer>,
    pub policy: Policy,
    pub redundancy: Redundancy,
    /// Results that are known, and that others are held to.
    pub known: Vec<KnownResult>,
    /// Run time after which a worker ends a shard itself, in milliseconds; 0 for none.
    pub timeout_ms: u64,
    /// Shards that a worker holds at most beyond one a slot, so that what is sent for them stays small.
    pub max_held: u32,
    /// Of the last stored delta; 0 for a job just submitted.
    pub seq: u64,
    pub completed: RangeSetBlaze<u64>,
    /// Of the completed ones, those whose last envelope said `ok: false` or that failed.
    pub failed_shards: u64,
    pub reducer_state: ReducerState,
    /// No shard at or above it was ever handed out.
    pub high_water: u64,
    /// No shard is handed out until its owner wants it.
    pub is_paused: bool,
    /// The job was running before this process started: until `RECLAIM_SEC` is over, no shard below
    /// `high_water` is issued, for a worker may bring it with its ticket.
    pub reclaim: bool,
    /// Set where other servers work on it as well. All but the plan then tells of what this one has done of it.
    pub share: Option<Share>,
}

/// What a server has of a job that others work on as well.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Share {
    /// Shards that are its own and not completed.
    pub open: RangeSetBlaze<u64>,
    /// Number of those that it has completed.
    pub completed: u64,
    pub elsewhere: Elsewhere,
}

/// How a job stands at the other servers that work on it.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Elsewhere {
    /// Another server is there at this moment.
    pub has_servers: bool,
    /// Workers that are connected to them.
    pub workers: u64,
    /// What came of their checks.
    pub checked: Option<Checked>,
    /// Shards that no server has.
    pub free: u64,
    /// Shards that others have and that are not completed.
    pub open: u64,
    /// Shards of this server that their workers hold.
    pub wanted: RangeSetBlaze<u64>,
    /// Shards that others have completed.
    pub completed: u64,
    /// Those of them that failed.
    pub failed: u64,
    /// What is folded of them.
    pub reducer_state: ReducerState,
    /// What the owner of the job wanted last.
    pub is_paused: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum JobKind {
    Add,
    RunJs,
    /// A script, too, with data.
    Program,
}

/// What shall happen, in this order.
#[derive(Debug, Clone, PartialEq)]
pub enum Effect {
    /// Answer the session's hello.
    Welcome {
        session: SessionId,
        /// Leaves whose tickets are needed.
        unknown: Vec<Nonce>,
    },
    /// Sign and send. Attempts are numbered through all jobs in this order.
    Assign {
        session: SessionId,
        nonce: Nonce,
        jobs: Vec<JobAssignment>,
    },
    /// Store; answered by `Committed`, `CommitFailed` or `CommitRefused`. Deltas of one job come in order of seq.
    Persist(Box<Delta>),
    /// Tell the worker what became of its results. A shard's failure that will be tried again
    /// changes nothing durable (a restart forgets it): it is `Stale`, at once.
    Dispose {
        session: SessionId,
        disposed: Vec<Disposed>,
    },
    /// Tell the worker to stop these.
    Revoke {
        session: SessionId,
        ranges: Vec<AttemptRange>,
    },
    /// Who did what of a job: of every stored result once, and of failures that will be tried again.
    /// A commit whose answer never came, because the process died before, is told to nobody.
    Contributed {
        job: JobId,
        contributions: Vec<Contribution>,
        /// The stored results of a sharded job, in the order of the contributions: as many for each
        /// as it completed.
        results: ShardResults,
    },
    /// A job was paused or resumed, and that is stored.
    JobSwitched { job: JobId, is_paused: bool },
    /// What `Scheduler::job` says of it has changed (after a commit, or by a hand-out).
    JobChanged { job: JobId },
    /// The job's end is stored; the scheduler has forgotten the job.
    JobEnded {
        job: JobId,
        /// Shards completed.
        completed: u64,
        /// Those of them that failed.
        failed: u64,
        ending: Ending,
    },
    /// The session is over: grace ran out, it left, or the worker began another.
    SessionEnded { session: SessionId },
    /// Others have refuted a worker in a job that was not to blame. What is known of devices
    /// ([`crate::Scheduler::take_reputation`]) is to be stored soon.
    Struck {
        worker: WorkerId,
        /// Jobs in which its device was refuted, this one included.
        strikes: u32,
    },
    /// A session that is draining holds nothing any more, and all its results were disposed of.
    /// `WorkerLeft` follows.
    Drained { session: SessionId },
}

/// Shards of one job in an assignment, each with its attempt number from 1.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JobAssignment {
    pub job: JobId,
    pub shards: Vec<(ShardIndex, u32)>,
}

/// Shards and what came out of them; clones share it.
pub type ShardResults = Arc<[(ShardIndex, ShardResult)]>;

/// What one commit changes. Applying it twice is applying it once: `seq` tells.
#[derive(Debug, Clone, PartialEq)]
pub struct Delta {
    pub job: JobId,
    /// Counts from 1, without a gap.
    pub seq: u64,
    /// Shards that this delta completes.
    pub completed: RangeSetBlaze<u64>,
    /// Those of them that failed and were left out.
    pub skipped: RangeSetBlaze<u64>,
    /// What they returned, where the reducer keeps it: one row a shard, in no order.
    pub rows: ShardResults,
    /// After this delta.
    pub failed_shards: u64,
    /// After this delta; `None` where it did not change.
    pub reducer_state: Option<ReducerState>,
    /// Shards below it may have been handed out once this delta is stored.
    pub high_water: u64,
    /// After this delta.
    pub is_paused: bool,
    /// What came of comparing answers; in the last delta of a job that had some compared, and in each of one that is
    /// shared.
    pub checked: Option<Box<Checked>>,
    /// What it asks for, in a job that is shared. `high_water` says nothing then.
    pub claim: Option<Claim>,
    /// Set by the last delta of a job.
    pub end: Option<JobEnd>,
}

/// Shards, each with the answers that it has, which only a scheduler reads.
pub type ShardVotes = Vec<(u64, Vec<u8>)>;

/// What came of a [`Claim`].
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Granted {
    /// They are this server's from here on.
    pub shards: RangeSetBlaze<u64>,
    /// Shards that no server has or has asked for.
    pub free: u64,
    /// Those of [`Claim::held`] that other servers still have.
    pub pending: RangeSetBlaze<u64>,
    /// What was answered elsewhere to some of `shards`.
    pub shard_votes: ShardVotes,
}

/// What a server asks for of a job that others work on as well. Answered by `Granted`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Claim {
    /// Further shards that it wants; it may get fewer.
    pub wanted: u64,
    /// Shards that its workers have brought along: it wants these as well, now or once others have given them back.
    pub held: RangeSetBlaze<u64>,
    /// Shards that it gives back, such as those that workers have taken elsewhere.
    pub gives: RangeSetBlaze<u64>,
    /// Those of them that it gives back for devices of others to confirm.
    pub shard_votes: ShardVotes,
    /// All that it has not completed is for others.
    pub leaves: bool,
    /// `is_paused` of this delta is its owner's wish, and not only what this server knows.
    pub is_switched: bool,
}

impl Claim {
    /// Whether it changes which shards are the server's, and so is answered.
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
    /// With the error text that clients see.
    Failed(String),
    /// Its owner ended it.
    Cancelled,
}

/// What one worker did for a job. A shard counts for the worker whose result was folded.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Contribution {
    pub worker: WorkerId,
    /// Shards completed, whatever their envelope says.
    pub completed: u64,
    /// Attempts that did not return, whether or not another followed.
    pub failed: u64,
    /// Units of the completed shards; 0 for single runs and `add`.
    pub units: u64,
    /// Run time of the completed shards, as the worker says, in microseconds.
    pub run_us: u64,
}

impl Contribution {
    pub(crate) const fn none(worker: WorkerId) -> Self {
        Self {
            worker,
            completed: 0,
            failed: 0,
            units: 0,
            run_us: 0,
        }
    }
}

/// How a job ended, in a word.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ending {
    /// With a result.
    Done,
    /// Without.
    Failed,
    /// By its owner.
    Cancelled,
}

impl From<&JobEnd> for Ending {
    fn from(end: &JobEnd) -> Self {
        match end {
            JobEnd::Single(_) | JobEnd::Reduced => Self::Done,
            JobEnd::Failed(_) => Self::Failed,
            JobEnd::Cancelled => Self::Cancelled,
        }
    }
}

/// How far a job is that has not ended: only what is committed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct JobProgress {
    pub total: u64,
    pub completed: u64,
    pub failed: u64,
    /// Shards that are with a worker.
    pub in_flight: u64,
    /// Shards that are with nobody and have no result.
    pub waiting: u64,
    /// Those of them that a worker of before the restart may bring back, and that nobody else gets
    /// until it has had time to; 0 once it has.
    pub withheld: u64,
    /// No shard is handed out until its owner wants it.
    pub is_paused: bool,
    /// The job runs, or ran, at least one shard.
    pub started: bool,
    /// Why it cannot go on, or none of the connected workers is given any of it, where that is so.
    pub obstacle: Option<BlockedReason>,
}

/// What keeps a job from going on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BlockedReason {
    /// No worker takes work: if there are any, they pause or are about to leave.
    Absence,
    /// Each of the connected workers refuses it.
    Refusals,
    /// The store refuses what it computes, and its end as well.
    Store,
    /// There is no room for more of its results.
    Room,
    /// Each of them was lost with all that is left of it, some more than once. They are given it again
    /// ever more rarely, any other worker at once.
    Losses,
    /// None of them may answer what is left, as each, or another of its browser, has done so. So many other devices are
    /// missing, as far as is known.
    Voters(usize),
}

/// An attempt that is with a worker.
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
    /// For how long at least, in milliseconds.
    pub run_ms: u64,
    /// It takes so long that a second worker was given it, too.
    pub is_doubled: bool,
}

/// What clients may know of a job: only what is committed.
#[derive(Debug, Clone, PartialEq)]
pub struct JobView {
    /// Of the last delta that is stored, as all before it are; 0 for none.
    pub stored_seq: u64,
    pub progress: JobProgress,
    /// What is folded of the completed ones.
    pub reducer_state: ReducerState,
    /// `None` where nothing is compared.
    pub checked: Option<Box<Checked>>,
}

/// What clients may know of a worker.
#[derive(Debug, Clone, PartialEq)]
pub struct WorkerView {
    pub session: SessionId,
    pub worker: WorkerId,
    pub slots: u16,
    /// Attempts assigned and without result.
    pub in_flight: u32,
    /// False during grace.
    pub connected: bool,
    /// The one of which it holds the most.
    pub job: Option<JobId>,
    /// Jobs in which others have refuted its device, and that count against it.
    pub strikes: u32,
    /// Answers of its device that others have confirmed, since it was last refuted.
    pub confirmed: u32,
}
