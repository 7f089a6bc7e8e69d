//! RPC between nodes, for state that only one node has, such as its workers and their activity.
//!
//! Requests and responses are messages in the shared database, so nodes need no direct connection. A node that does not
//! respond is left out. `server::rpc_handler` handles requests and `merge` combines responses. State that every node
//! must see reliably goes through `server::node_sync` instead.

use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use scheduler::SpareSlots;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::value::{RawValue, to_raw_value};
use shared::ids::{Digest32, JobId, WorkerId, WorkerSessionId};
use shared::job::Capacity;
use store::nodes::{Node, NodeId};
use store::{Store, TimelineSubject, Viewer};
use tokio::sync::{Notify, Semaphore, mpsc};

use crate::cluster::reputation_update::ReputationUpdate;
use crate::dispatch::CheckpointRequest;
use crate::limits::Failed;

/// Timeout for a response: enough for one poll at each end.
const RESPONSE_TIMEOUT: Duration = Duration::from_millis(1_500);

/// A node that has been silent for this many milliseconds has missed a heartbeat and is not waited for.
const MAX_SILENT_MS: u64 = 2_000;

/// Maximum concurrent requests; further ones queue.
const MAX_OPEN: usize = 256;

/// The RPC requests, with their response types. A node ignores requests that it does not know.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum RpcRequest {
    /// Response: `Vec<WorkerRow>`.
    Workers(Viewer),
    /// Response: `ClusterMetrics`, with at most this many workers and no jobs.
    Cluster(usize, Viewer),
    /// Response: `BTreeMap<String, u64>`, the slots that each owner's shards hold on the responding node.
    HeldSlots,
    /// Response: `JobShards`.
    Shards(JobId),
    /// Response: `WorkerLocation`.
    Session(WorkerId),
    /// Response: `bool`, whether a worker is connected under this id.
    IsTaken(WorkerId),
    /// Response: none, once the node has reloaded the name of this worker's device.
    Renamed(WorkerId),
    /// Response: `Content`, if this session may fetch it.
    Content(WorkerSessionId, Digest32),
    /// Response: `bool`, whether this session may upload result files of the job.
    MayUpload(WorkerSessionId, JobId),
    /// Response: `CheckpointGrant`, if the session holds the shard on the responding node.
    Checkpoint(CheckpointRequest),
    /// Asks a node for the jobs of function calls whose results no client has waited for on that node for this long.
    /// The response is a `Vec<JobId>`.
    Unfollowed(Duration),
    /// Response: none, once the node has stored its part of this timeline.
    SaveTimeline(TimelineSubject),
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum Message {
    RpcRequest(u64, Box<RawValue>),
    #[serde(rename = "answer")]
    Response(u64, Box<RawValue>),
    #[serde(rename = "learnt")]
    ReputationUpdate(ReputationUpdate),
    /// A session has resumed at the sending node.
    Arrived(WorkerSessionId),
    /// Failed guesses of API keys and invite links at the sending node.
    Failed(Vec<Failed>),
    /// Files or datasets were added or removed through the sender.
    Stored,
    /// For each job, the sum of the fractions that its shards at the sender have reported.
    Progress(Vec<(JobId, f64)>),
    SpareSlots(JobId, #[serde(with = "SpareSlotsFormat")] SpareSlots),
}

#[derive(Serialize, Deserialize)]
#[serde(remote = "SpareSlots", rename_all = "camelCase")]
struct SpareSlotsFormat {
    slots: u32,
    finish_ms: u64,
    is_measured: bool,
}

/// RPC client and broadcaster for the other nodes.
#[derive(Debug)]
pub(crate) struct NodeClient {
    store: Arc<dyn Store>,
    known: Mutex<Vec<Node>>,
    open: Mutex<HashMap<u64, mpsc::UnboundedSender<Box<RawValue>>>>,
    numbers: AtomicU64,
    permits: Semaphore,
    stored: Notify,
}

/// A pending request, which collects responses until it is dropped.
struct Open<'p> {
    node_client: &'p NodeClient,
    number: u64,
}

impl Drop for Open<'_> {
    fn drop(&mut self) {
        lock(&self.node_client.open).remove(&self.number);
    }
}

impl NodeClient {
    pub(crate) fn new(store: Arc<dyn Store>) -> Self {
        Self {
            store,
            known: Mutex::default(),
            open: Mutex::default(),
            numbers: AtomicU64::new(0),
            permits: Semaphore::new(MAX_OPEN),
            stored: Notify::new(),
        }
    }

    /// Updates the list of other nodes.
    pub(crate) fn note(&self, others: Vec<Node>) {
        *lock(&self.known) = others;
    }

    /// Returns the other nodes as last seen.
    pub(crate) fn known(&self) -> Vec<Node> {
        lock(&self.known).clone()
    }

    /// Adds the other nodes' worker capacity to this node's.
    pub(crate) fn with_capacity(&self, own: Capacity) -> Capacity {
        lock(&self.known).iter().fold(own, |sum, node| Capacity {
            workers: sum.workers + node.figures.workers,
            slots: sum.slots + node.figures.slots,
        })
    }

    /// Sends a request to all other nodes and collects the non-empty responses. Returns immediately if there are no
    /// other nodes.
    pub(crate) async fn ask<T: DeserializeOwned>(&self, request: &RpcRequest) -> Vec<T> {
        let responses = self.collect(request).await;
        let read = |response: &RawValue| {
            serde_json::from_str::<Option<T>>(response.get())
                .ok()
                .flatten()
        };
        responses
            .iter()
            .filter_map(|response| read(response))
            .collect()
    }

    /// Broadcasts this node's reputation changes.
    pub(crate) async fn broadcast_reputation(&self, reputation: ReputationUpdate) {
        self.broadcast(&Message::ReputationUpdate(reputation)).await;
    }

    /// Broadcasts the failed guesses at this node.
    pub(crate) async fn broadcast_failures(&self, failed: Vec<Failed>) {
        if !failed.is_empty() {
            self.broadcast(&Message::Failed(failed)).await;
        }
    }

    /// Broadcasts the progress that this node's workers have reported.
    pub(crate) async fn broadcast_progress(&self, jobs: Vec<(JobId, f64)>) {
        if !jobs.is_empty() {
            self.broadcast(&Message::Progress(jobs)).await;
        }
    }

    pub(crate) async fn broadcast_spare_slots(&self, job: JobId, spare: SpareSlots) {
        self.broadcast(&Message::SpareSlots(job, spare)).await;
    }

    /// Broadcasts that files or datasets were added or removed.
    pub(crate) async fn broadcast_storage_change(&self) {
        self.broadcast(&Message::Stored).await;
    }

    /// Waits until another node has added or removed files or datasets since the last call.
    pub(crate) async fn storage_changed(&self) {
        self.stored.notified().await;
    }

    /// Wakes [`Self::storage_changed`].
    pub(crate) fn note_stored(&self) {
        self.stored.notify_one();
    }

    /// Responds to another node's request; `None` if this node has nothing to report.
    pub(crate) async fn respond(&self, to: NodeId, number: u64, response: Option<Box<RawValue>>) {
        let message = Message::Response(number, response.unwrap_or_else(|| to_json(&())));
        self.send(Some(to), &message).await;
    }

    /// Hands a response to the request that waits for it, if any still does.
    pub(crate) fn deliver(&self, number: u64, response: Box<RawValue>) {
        if let Some(caller) = lock(&self.open).get(&number) {
            let _ = caller.send(response);
        }
    }

    async fn broadcast(&self, message: &Message) {
        if self.listeners() > 0 {
            self.send(None, message).await;
        }
    }

    /// Broadcasts that a session has resumed at this node, so that no other waits for it.
    pub(crate) fn broadcast_arrival(self: &Arc<Self>, session: WorkerSessionId) {
        if self.listeners() > 0 {
            let node_client = Arc::clone(self);
            tokio::spawn(async move { node_client.send(None, &Message::Arrived(session)).await });
        }
    }

    async fn collect(&self, request: &RpcRequest) -> Vec<Box<RawValue>> {
        let (expected, mut responses) = (self.listeners(), Vec::new());
        if expected == 0 {
            return responses;
        }
        let asked = async {
            let _permit = self.permits.acquire().await;
            let number = self.numbers.fetch_add(1, Ordering::Relaxed);
            let (sender, mut receiver) = mpsc::unbounded_channel();
            lock(&self.open).insert(number, sender);
            let _open = Open {
                node_client: self,
                number,
            };
            self.send(None, &Message::RpcRequest(number, to_json(request)))
                .await;
            while responses.len() < expected
                && let Some(response) = receiver.recv().await
            {
                responses.push(response);
            }
        };
        let _ = tokio::time::timeout(RESPONSE_TIMEOUT, asked).await;
        responses
    }

    /// Returns the number of nodes expected to respond.
    fn listeners(&self) -> usize {
        let listens = |node: &&Node| node.figures.responds && node.silent_ms < MAX_SILENT_MS;
        lock(&self.known).iter().filter(listens).count()
    }

    /// Sends a message to one node, or to all. Errors are only logged: the request then gets no response.
    async fn send(&self, to: Option<NodeId>, message: &Message) {
        let body = to_json(message).get().as_bytes().to_vec();
        if let Err(error) = self.store.send_message(to, body).await {
            tracing::debug!(%error, "cannot send a message to other nodes");
        }
    }
}

pub(crate) fn to_json(value: &impl Serialize) -> Box<RawValue> {
    to_raw_value(value).expect("RPC messages serialise to JSON")
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
