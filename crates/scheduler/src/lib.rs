//! The scheduler, which assigns shards to workers and decides which results count.
//!
//! It is a state machine without I/O, clock or randomness: `Scheduler::step` takes an event and returns
//! effects. The server's dispatch task owns it and performs the effects, with the sockets, signatures and
//! storage that they need.
//!
//! Two rules shape the design. *Commit before effect*: a result is folded on arrival, but nobody is told
//! until the store has committed it. *First result wins*: a worker may return an attempt's result, however
//! late, until some result of that shard is accepted.

mod affinity;
mod assignment_batch;
mod browsers;
mod candidates;
mod checks;
mod config;
mod estimate;
mod event;
mod fair_queue;
mod fair_shares;
mod group;
mod job;
mod ledger;
mod migrated;
#[cfg(test)]
mod model;
mod nonces;
mod outbox;
mod pace;
mod pending_shards;
mod queue_position;
mod refusal;
mod resources;
mod retries;
mod rounds;
mod run_times;
mod scheduler;
mod session;
mod speed;
mod start_cost;
mod status;
mod timers;
mod trust;
mod usage;
mod watched;

pub use config::SchedulerConfig;
pub use event::{
    BlockedReason, Claim, Command, Contribution, Delta, DeviceIdentity, Effect, Ending,
    Environment, Event, Granted, HeldShard, JobAssignment, JobEnd, JobKind, JobOutline,
    JobProgress, JobView, Network, NodeShards, Owner, Profile, QuotaExceeded, RemoteState,
    RunningShard, ShardResults, ShardVotes, SpareSlots, WorkerStatus, WorkerView,
};
pub use group::Group;
pub use resources::Resources;
pub use scheduler::{CheckpointAccess, Demand, Scheduler};
pub use session::SlotUse;
pub use trust::{Reputation, Strikes, TrustEvidence, TrustScope};
