//! The interface for nodes that share a database: membership, the change feed and messages.

use std::fmt;
use std::sync::Arc;

use scheduler::RemoteState;
use serde::{Deserialize, Serialize};
use shared::ids::{Digest32, JobId};
use shared::time::UnixMillis;
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

pub use super::jobs::SharedJobEnd;
use super::jobs::{EndedJob, UnfinishedJob};
use crate::error::StoreFuture;

/// What a store does for servers that share it. One that belongs to a single server does nothing.
pub trait NodeStore {
    /// Whether other servers may work on the same jobs.
    fn may_be_shared(&self) -> bool;

    /// Says that this server is there and how it is, and has the work of those given back that have not said so for
    /// a while.
    fn beat(&self, figures: NodeFigures) -> StoreFuture<()>;

    /// The servers that are there, this one in front.
    fn nodes(&self) -> StoreFuture<Vec<Node>>;

    /// What has changed since a look, the last of which this is.
    fn news(&self, since: Mark) -> StoreFuture<ChangeFeed>;

    /// A job as this server has it; `None` once it has ended.
    fn unfinished_job(&self, job: JobId) -> StoreFuture<Option<UnfinishedJob>>;

    /// Compares what all servers must be told alike. The name of the first setting that does not fit to the others'.
    fn agree(&self, settings: Vec<CommonSetting>) -> StoreFuture<Option<String>>;

    /// Leaves a letter for another server, or for all, for some seconds.
    fn send_message(&self, to: Option<NodeId>, body: Vec<u8>) -> StoreFuture<()>;

    /// Letters for this server that have come since a look, and the mark of this one.
    fn messages(&self, since: MessageCursor) -> StoreFuture<(MessageCursor, Vec<NodeMessage>)>;

    /// Rings when some have come, as a rule.
    fn doorbell(&self) -> Arc<Notify>;

    /// Cancelled once others have given this server's work back: nothing that it has is stored any more, and it has to
    /// begin anew.
    fn lost(&self) -> CancellationToken;
}

/// What a server was told and the others have to know, without telling it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct CommonSetting {
    pub name: String,
    pub used: Digest32,
    /// Others that are good, too, while one takes the place of another.
    pub accepted: Vec<Digest32>,
    /// Workers carry what it signs from any server to any other. Otherwise it is enough that one is good at both.
    pub is_mutual: bool,
}

impl CommonSetting {
    /// Whether servers that were told these may work side by side.
    pub fn fits(&self, other: &Self) -> bool {
        let accepts =
            |one: &Self, other: &Self| one.used == other.used || one.accepted.contains(&other.used);
        match self.is_mutual || other.is_mutual {
            true => accepts(self, other) && accepts(other, self),
            false => accepts(self, other) || accepts(other, self),
        }
    }
}

/// What another server has written.
#[derive(Debug)]
pub struct NodeMessage {
    pub from: NodeId,
    pub body: Vec<u8>,
}

/// Up to where letters are known; the default is that of a server that has not looked yet.
#[derive(Debug, Clone, Default)]
pub struct MessageCursor(pub Option<String>);

/// How a server is, for the others.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct NodeFigures {
    /// Where it listens.
    pub url: String,
    /// Its program.
    pub version: String,
    pub workers: u64,
    pub slots: u64,
    /// It answers letters.
    pub answers: bool,
}

/// A server that is there.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Node {
    pub id: NodeId,
    /// Of its machine.
    pub name: String,
    pub figures: NodeFigures,
    /// When it started.
    pub since: UnixMillis,
    /// For how long nothing was heard of it, in milliseconds.
    pub silent_ms: u64,
    /// It leaves what it has to the others, and ends.
    pub is_draining: bool,
}

/// A start of a server.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct NodeId(pub [u8; 16]);

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

/// Up to where changes are known; the default is the beginning.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Mark(pub u64);

/// What others may have changed. Some of it may have been told before.
#[derive(Debug, Default)]
pub struct ChangeFeed {
    pub mark: Mark,
    /// The other servers that are there.
    pub others: Vec<Node>,
    /// This one is to leave what it has to the others, and to end.
    pub is_draining: bool,
    /// Every job that has not ended, and whether this server ever had a part of it.
    pub unfinished: Vec<(JobId, bool)>,
    /// Those that have ended of late.
    pub ended: Vec<EndedJob>,
    /// How those of them stand elsewhere that have changed.
    pub changed: Vec<(JobId, RemoteState)>,
    /// Grows with each change of what operators have ordered, and of the keys and invites.
    pub admin_actions: u64,
    pub keys: u64,
    pub invites: u64,
}
