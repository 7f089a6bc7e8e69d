//! Coordination between the nodes that share a PostgreSQL database.

pub(crate) mod learnt;
pub(crate) mod merge;
pub(crate) mod reputation;
pub(crate) mod rpc;
