//! Durable state: the database (SQLite or PostgreSQL) and the blob store.
//!
//! [`Store`] is the database's interface, with one trait per subject. `tables` implements the traits whose SQL both
//! databases share, `sqlite` and `postgres` the rest. A write that was acknowledged survives a crash at any instant.

mod admin_actions;
mod archive;
mod blob_index;
pub mod blobs;
mod change;
mod checkpoints;
pub mod clock;
mod clock_state;
#[cfg(test)]
mod contract;
pub mod data_dir;
mod devices;
mod error;
mod findings;
pub mod idempotency;
pub mod invite_state;
mod invites;
mod job_list;
mod jobs;
mod keys;
mod logs;
mod merged_deltas;
pub mod migration;
pub mod nodes;
mod outcomes;
mod platform;
mod pool;
pub mod postgres;
mod queue;
pub mod random;
mod ranges;
mod receipts;
mod records;
mod refusals;
mod reputation;
mod reuse;
mod scripts;
mod sql;
pub mod sqlite;
mod sweeper;
mod tables;
mod timelines;
mod verdicts;
mod viewer;
mod workers;
mod write_health;
mod writer;

pub use crate::blob_index::{
    BlobChunk, NewDataset, NewFile, OwnedBlob, Page, Removability, Removal, Stored, StoredDataset,
};
pub use crate::error::StoreError;
pub use admin_actions::{MAX_ADMIN_ACTIONS, Profile, SessionAction, StoredAdminActions};
pub use archive::{JobRemoval, Reopening};
pub use checkpoints::{CheckpointKey, ListedCheckpoint};
pub use devices::{DeviceScope, ListedDevice, Visit};
pub use idempotency::{IdempotencyKey, IdempotencyRecord, StoredResponse};
pub use invites::{InviteLink, InviteRecord, InviteToken, ListedInvite, NewInvite};
pub use job_list::{JobHeader, ListScope};
pub use jobs::{
    Arrival, EndedJob, EndedJobs, NewJob, Outcome, OwnPart, Progress, Sharing, StoredJob,
    UnfinishedJob,
};
pub use keys::{StoredKey, key_name, new_owner};
pub use logs::{MAX_JOB_LOG_LINES, NewLines};
pub use ranges::between as shards_between;
pub use receipts::Receipt;
pub use refusals::NewRefusal;
pub use reuse::{ReusedRange, ReusedResults, Reusing};
pub use scripts::{NewReport, ReportDetail, SCRIPT_IDLE_MS, StoredReport, StoredSession};
pub use timelines::{MAX_TIMELINE_PARTS, TimelineKey, TimelineSubject};
pub use verdicts::JobRecord;
pub use viewer::{Ownership, Viewer};
pub use workers::{Admission, Entry, EntryInvite, IsHere, nobody};

use crate::blob_index::BlobIndex;
use crate::error::StoreFuture;
use admin_actions::AdminActionStore;
use archive::ArchiveStore;
use checkpoints::CheckpointStore;
use devices::DeviceStore;
use idempotency::IdempotencyStore;
use invites::InviteStore;
use job_list::JobListStore;
use jobs::JobStore;
use keys::KeyStore;
use logs::LogStore;
use nodes::NodeStore;
use receipts::ReceiptStore;
use refusals::RefusalStore;
use reputation::ReputationStore;
use reuse::ReuseStore;
use scripts::ScriptStore;
use timelines::TimelineStore;
use verdicts::VerdictStore;
use workers::WorkerStore;

/// The database. Its methods queue work and return at once; writes fail with [`StoreError::Busy`] if the queue is full.
pub trait Store:
    JobStore
    + JobListStore
    + ArchiveStore
    + ReceiptStore
    + ReuseStore
    + WorkerStore
    + DeviceStore
    + RefusalStore
    + InviteStore
    + AdminActionStore
    + ReputationStore
    + BlobIndex
    + CheckpointStore
    + LogStore
    + VerdictStore
    + TimelineStore
    + ScriptStore
    + KeyStore
    + IdempotencyStore
    + NodeStore
    + Send
    + Sync
    + std::fmt::Debug
    + 'static
{
    /// Checks that the database is writable, by the outcome of a recent write or else by a small test write.
    fn check_writable(&self) -> StoreFuture<()>;

    /// Commits the queued writes and closes the database. Later writes fail with [`StoreError::Closed`].
    fn close(&self) -> StoreFuture<()>;
}
