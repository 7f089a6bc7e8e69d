//! Store traits whose SQL is the same in both databases, implemented once for every [`SqlStore`].
//!
//! Jobs are not among them: SQLite serves one node and PostgreSQL many, so they keep shards in different tables.

mod admin_actions;
mod backend;
mod blob_index;
mod datasets;
mod files;
pub(crate) mod idempotency;
mod invites;
mod keys;
mod names;
pub(crate) mod needs;
mod reputation;
mod workers;

pub(crate) use backend::{INVITES, KEYS, ORDERS, SqlStore, Tx};
pub(crate) use blob_index::all_blobs;
pub(crate) use names::Names;
