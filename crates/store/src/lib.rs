//! Where jobs, worker identities, invites, what operators order about them, and what is known of people's
//! files are durable: the contract of every store, a file a subject.
//!
//! Lives here: the traits and what goes in and out. Not here: what a job means (`shared::job`), what
//! a delta contains (`scheduler`), and how answers are rendered (`api`). What was reported as stored
//! survives the end of the process at any instant.

mod answer;
mod archive;
pub mod blobs;
mod change;
pub mod clock;
mod codec;
#[cfg(test)]
mod contract;
pub mod data_dir;
mod folds;
pub mod idempotency;
pub mod invite_state;
mod invites;
mod jobs;
mod keys;
pub mod migration;
pub mod nodes;
mod orders;
mod outage;
mod outcomes;
pub mod postgres;
mod queue;
pub mod random;
mod ranges;
mod reputation;
pub mod sqlite;
mod storage;
mod sweeper;
mod times;
mod workers;
mod writer;

pub use answer::StoreError;
pub use archive::{JobRemoval, Reopening};
pub use idempotency::{Answer, AnswerName, NamedAnswer};
pub use invites::{InviteLink, InviteRecord, InviteToken, ListedInvite, NewInvite};
pub use jobs::{
    Arrival, EndedJob, EndedJobs, NewJob, Outcome, OwnPart, Progress, Sharing, StoredJob,
    UnfinishedJob,
};
pub use keys::StoredKey;
pub use orders::{MAX_ORDERS, Profile, SessionOrder, StoredOrders};
pub use ranges::between as shards_between;
pub use storage::{
    BlobPiece, NewDataset, NewFile, Page, Possession, Removal, Standing, Stored, StoredDataset,
};
pub use workers::{Admission, Entry, EntryInvite, IsHere, nobody};

use answer::StoreFuture;
use archive::ArchiveStore;
use idempotency::AnswerStore;
use invites::InviteStore;
use jobs::JobStore;
use keys::KeyStore;
use nodes::NodeStore;
use orders::OrderStore;
use reputation::ReputationStore;
use storage::StorageStore;
use workers::WorkerStore;

/// A durable store. Its methods queue work and return at once; what changes something fails with
/// [`StoreError::Busy`] where too much is queued.
pub trait Store:
    JobStore
    + ArchiveStore
    + WorkerStore
    + InviteStore
    + OrderStore
    + ReputationStore
    + StorageStore
    + KeyStore
    + AnswerStore
    + NodeStore
    + Send
    + Sync
    + std::fmt::Debug
    + 'static
{
    /// Whether changes can be stored at this moment: how the last one fared if that was just now,
    /// else how a small one fares that changes nothing.
    fn check_writable(&self) -> StoreFuture<()>;

    /// Writes what is queued and closes. Everything later fails with [`StoreError::Closed`].
    fn close(&self) -> StoreFuture<()>;
}
