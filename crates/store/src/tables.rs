//! Implements the store traits whose SQL is the same in SQLite and PostgreSQL, once for every [`SqlStore`].
//!
//! Only some of the queries for jobs are shared. SQLite serves one server node and PostgreSQL several, so they keep
//! shards in different tables.

mod admin_actions;
mod backend;
mod blob_index;
pub(crate) mod blob_refs;
mod checkpoints;
mod datasets;
pub(crate) mod deletion;
mod devices;
mod files;
pub(crate) mod idempotency;
mod invites;
pub(crate) mod job_inputs;
mod job_list;
pub(crate) mod jobs;
mod keys;
pub(crate) mod list_columns;
mod logs;
pub(crate) mod programs;
pub(crate) mod receipts;
mod refusals;
mod reputation;
pub(crate) mod reuse;
mod scripts;
pub(crate) mod sweep;
mod timelines;
mod unused_blobs;
mod verdicts;
mod worker_ids;
mod workers;

pub(crate) use crate::tables::worker_ids::WorkerIds;
pub(crate) use backend::{ADMIN_ACTIONS, DeleteRows, INVITES, KEYS, SqlStore, Tx};
pub(crate) use blob_index::all_blobs;
