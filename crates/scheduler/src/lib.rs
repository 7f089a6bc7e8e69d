//! The scheduler: which shard runs where, and whose result counts.
//!
//! Lives here: a state machine without I/O, clock or randomness. `Scheduler::step` takes what
//! happened and returns what shall happen. Not here: sockets, signatures and storage; the server's
//! dispatch task owns the machine and carries the effects out.
//!
//! Two rules carry everything. *Commit before effect*: a result is folded when it comes, but nobody
//! is told before the store has it. *First result wins*: whoever was given an attempt may answer it,
//! however late, until some result of its shard counts.

mod assignment_batch;
mod candidates;
mod checks;
mod config;
mod estimate;
mod event;
mod fair_queue;
mod job;
mod ledger;
mod migrated;
#[cfg(test)]
mod model;
mod nonces;
mod outbox;
mod pending_shards;
mod queue_position;
mod retries;
mod rounds;
mod run_times;
mod scheduler;
mod session;
mod speed;
mod timers;
mod trust;
mod watched;

pub use config::SchedulerConfig;
pub use event::{
    BlockedReason, Claim, Command, Contribution, Delta, Effect, Elsewhere, Ending, Event, Granted,
    HeldShard, JobAssignment, JobEnd, JobKind, JobOutline, JobProgress, JobView, Network, Owner,
    Profile, QuotaExceeded, RunningShard, ShardResults, ShardVotes, Share, VoterId, WorkerView,
};
pub use scheduler::Scheduler;
pub use trust::{Proof, Reputation, Strikes, TrustScope};
