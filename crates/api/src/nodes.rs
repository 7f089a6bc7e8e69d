//! Types of `/api/nodes`.

use serde::{Deserialize, Serialize};

use super::IsoTime;

/// `GET /api/nodes`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct NodeList {
    /// The nodes, starting with the one that responds.
    pub nodes: Vec<NodeRow>,
}

/// A node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct NodeRow {
    /// The node's id, which changes at every start.
    pub id: String,
    /// Host name.
    pub name: String,
    /// The listening URL; behind a proxy, the public one may differ.
    pub url: String,
    /// Server version.
    pub version: String,
    /// Workers that are connected to it.
    pub workers: u64,
    /// Total slots of those workers.
    pub slots: u64,
    /// Start time.
    pub started_at: IsoTime,
    /// Milliseconds since its last heartbeat; after 5,000, other nodes take over its work.
    pub silent_ms: u64,
    /// Whether the node is handing its workers and shards to other nodes before it exits; omitted if false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub draining: bool,
}
