//! State shared by all worker connections, and their shutdown.

use std::ops::Deref;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use shared::envelope::KeyRing;
use shared::wire::WorkerLimits;
use store::Store;
use store::clock::Clock;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::presence::Presence;
use crate::auth::admin_actions::AdminActions;
use crate::auth::invites::Invites;
use crate::auth::session_token::SessionTokens;
use crate::cluster::rpc::NodeClient;
use crate::devices::Devices;
use crate::dispatch::Dispatch;
use crate::dispatch::signer::Signer;
use crate::gateway::frame_stream::Streams;
use crate::limits::{RateLimit, SocketLimits};
use crate::net::proxy::Caller;
use crate::telemetry::metrics::Metrics;

/// Interval at which workers' last-seen times are stored.
const VISIT_INTERVAL: Duration = Duration::from_secs(3600);
/// Workers per write.
const VISITS: usize = 1024;

/// State shared by all worker connections.
#[derive(Debug)]
pub(crate) struct Gateway {
    pub(super) settings: GatewaySettings,
    parts: GatewayParts,
    pub(super) socket_limits: SocketLimits,
    pub(super) streams: Streams,
    next_connection: AtomicU64,
    pub(super) tasks: TaskTracker,
    pub(super) stopping: CancellationToken,
    /// This node is draining, and workers must go to other nodes.
    is_leaving: AtomicBool,
}

impl Deref for Gateway {
    type Target = GatewayParts;

    fn deref(&self) -> &GatewayParts {
        &self.parts
    }
}

#[derive(Debug, Clone)]
pub(crate) struct GatewaySettings {
    /// The limits sent to workers.
    pub limits: WorkerLimits,
    /// Foreign origins that may connect, in lower case.
    pub allowed_origins: Vec<String>,
    /// Maximum connections per address that have not sent a valid hello.
    pub max_greeting_per_address: usize,
    /// Message rate limit per connection.
    pub message_rate: RateLimit,
    /// Time between pings.
    pub ping_interval: Duration,
    /// Timeout for a pong, and for sending a frame.
    pub ping_timeout: Duration,
    /// Shortest timeout for a busy worker's pong.
    pub silence: Duration,
}

/// The gateway's dependencies.
#[derive(Debug)]
pub(crate) struct GatewayParts {
    pub clock: Clock,
    pub store: Arc<dyn Store>,
    pub invites: Arc<Invites>,
    /// Bans, drains and revocations.
    pub admin_actions: Arc<AdminActions>,
    pub devices: Arc<Devices>,
    pub tokens: Arc<SessionTokens>,
    pub dispatch: Dispatch,
    /// Signs time leaves.
    pub signer: Signer,
    pub metrics: Arc<Metrics>,
    /// The server's public keys, for verifying tickets.
    pub keys: KeyRing,
    /// The previous signing key's endorsement of the current one, for workers that know only the previous key.
    pub announcement: Option<String>,
    /// RPC client for the other nodes.
    pub node_client: Arc<NodeClient>,
    /// The connected worker ids.
    pub presence: Presence,
}

impl Gateway {
    pub(crate) fn new(settings: GatewaySettings, parts: GatewayParts) -> Self {
        let socket_limits = SocketLimits::new(settings.max_greeting_per_address);
        Self {
            settings,
            parts,
            socket_limits,
            streams: Streams::default(),
            next_connection: AtomicU64::new(0),
            tasks: TaskTracker::new(),
            stopping: CancellationToken::new(),
            is_leaving: AtomicBool::new(false),
        }
    }

    /// Periodically stores the last-seen time of connected workers, until aborted.
    pub(crate) async fn note_visits(self: Arc<Self>) {
        loop {
            tokio::time::sleep(VISIT_INTERVAL).await;
            for workers in self.presence.workers().chunks(VISITS) {
                if let Err(error) = self.store.note_visits(workers.to_vec()).await {
                    tracing::debug!("cannot record worker presence: {error}");
                }
            }
        }
    }

    /// Closes connections that have not sent a hello, and all later ones.
    pub(crate) fn stop(&self) {
        self.stopping.cancel();
    }

    /// Rejects new connections, so that a load balancer sends them to another node.
    pub(crate) fn leave(&self) {
        self.is_leaving.store(true, Ordering::Relaxed);
    }

    /// Whether this node is draining.
    pub(crate) fn is_leaving(&self) -> bool {
        self.is_leaving.load(Ordering::Relaxed)
    }

    /// Resolves when every socket is closed, and none is opened afterwards.
    pub(crate) async fn closed(&self) {
        self.tasks.close();
        self.tasks.wait().await;
    }

    /// Whether this caller could open a socket.
    pub(crate) fn has_capacity(&self, caller: Caller) -> bool {
        self.socket_limits.has_capacity(caller.address)
    }

    /// Numbers connections, so that a late message about one is not applied to its successor.
    pub(super) fn number(&self) -> u64 {
        self.next_connection.fetch_add(1, Ordering::Relaxed)
    }
}
