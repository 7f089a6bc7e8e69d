//! Coordination between the nodes that share a PostgreSQL database.

pub(crate) mod merge;
pub(crate) mod reputation;
pub(crate) mod reputation_update;
pub(crate) mod rpc;
