//! The interface for nodes that share a database: membership, the change feed and messages.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use scheduler::RemoteState;
use serde::{Deserialize, Serialize};
use shared::browser::Browser;
use shared::group::GroupName;
use shared::ids::{Digest32, JobId};
use shared::time::UnixMillis;
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

pub use super::jobs::SharedJobEnd;
use super::jobs::{EndedJob, UnfinishedJob};
use crate::error::StoreFuture;

/// Coordination of nodes that share a database. With SQLite every method is a no-op.
pub trait NodeStore {
    /// Returns whether other nodes may work on the same jobs.
    fn may_be_shared(&self) -> bool;

    /// Stores this node's heartbeat and statistics, and releases the shards of nodes whose lease has expired.
    fn beat(&self, figures: NodeFigures) -> StoreFuture<()>;

    /// Returns the live nodes, this one first.
    fn nodes(&self) -> StoreFuture<Vec<Node>>;

    /// Returns the changes since the poll that returned the mark `since`.
    fn change_feed(&self, since: Mark) -> StoreFuture<ChangeFeed>;

    /// Returns a job with this node's part of it, or `None` once it has ended.
    fn unfinished_job(&self, job: JobId) -> StoreFuture<Option<UnfinishedJob>>;

    /// Compares settings with those of the other nodes. Returns the name of the first incompatible one.
    fn agree(&self, settings: Vec<CommonSetting>) -> StoreFuture<Option<String>>;

    /// Sends a message to one node, or to all if `to` is `None`. It is kept for a few seconds.
    fn send_message(&self, to: Option<NodeId>, body: Vec<u8>) -> StoreFuture<()>;

    /// Returns the cursor for the next poll, and the messages for this node since the cursor `since`.
    fn messages(&self, since: MessageCursor) -> StoreFuture<(MessageCursor, Vec<NodeMessage>)>;

    /// Returns a hint that is notified when messages arrive. Notifications can be lost.
    fn doorbell(&self) -> Arc<Notify>;

    /// Returns a token that is cancelled once other nodes have taken over this node's shards. From then on its writes
    /// fail, and it must restart.
    fn lost(&self) -> CancellationToken;
}

/// The digest of a setting that must be compatible on all nodes. The value itself may be secret.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct CommonSetting {
    pub name: String,
    pub used: Digest32,
    /// Digests of other values that are accepted during a rotation.
    pub accepted: Vec<Digest32>,
    /// Both nodes must accept each other's value, because workers carry what it signs between them. Otherwise one
    /// direction is enough.
    pub is_mutual: bool,
}

impl CommonSetting {
    /// Returns whether nodes with these two values may run side by side.
    pub fn fits(&self, other: &Self) -> bool {
        let accepts =
            |one: &Self, other: &Self| one.used == other.used || one.accepted.contains(&other.used);
        match self.is_mutual || other.is_mutual {
            true => accepts(self, other) && accepts(other, self),
            false => accepts(self, other) || accepts(other, self),
        }
    }
}

/// A message from another node.
#[derive(Debug)]
pub struct NodeMessage {
    pub from: NodeId,
    pub body: Vec<u8>,
}

/// The position up to which messages have been read. The default is for the first poll.
#[derive(Debug, Clone, Default)]
pub struct MessageCursor(pub Option<String>);

/// The statistics that a node publishes to the others.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct NodeFigures {
    /// The address on which the node listens.
    pub url: String,
    /// The version of the server program.
    pub version: String,
    pub workers: u64,
    pub slots: u64,
    /// Connected workers of each group.
    pub groups: BTreeMap<GroupName, u64>,
    /// The newest browser that its workers claim to have.
    pub newest_browser: Option<Browser>,
    /// Whether the node responds to messages from other nodes.
    #[serde(rename = "answers")]
    pub responds: bool,
}

/// A live node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Node {
    pub id: NodeId,
    /// The host name of the node's machine.
    pub name: String,
    pub figures: NodeFigures,
    /// The node's start time.
    pub since: UnixMillis,
    /// The time since the node's last heartbeat.
    pub silent_ms: u64,
    /// The node is handing its work to the others before it exits.
    pub is_draining: bool,
}

/// The id of one run of a server. Each start gets a new one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct NodeId(pub [u8; 16]);

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

/// A position in the change feed. The default is the beginning.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Mark(pub u64);

/// The changes since the previous poll. Some may have been reported before.
#[derive(Debug, Default)]
pub struct ChangeFeed {
    pub mark: Mark,
    /// The other live nodes.
    pub others: Vec<Node>,
    /// This node has been asked to hand its work to the others and exit.
    pub is_draining: bool,
    /// Every unfinished job, and whether this node ever had a part of it.
    pub unfinished: Vec<(JobId, bool)>,
    /// Jobs that ended recently.
    pub ended: Vec<EndedJob>,
    /// The progress on other nodes of each unfinished job that has changed.
    pub changed: Vec<(JobId, RemoteState)>,
    /// A counter that increases with each admin action. `keys` and `invites` count their changes likewise.
    pub admin_actions: u64,
    pub keys: u64,
    pub invites: u64,
}
