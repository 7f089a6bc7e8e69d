//! Persistence and replication of device reputation, for restarts and for other nodes.
//!
//! Trust gains are written once a minute; any that are lost must be earned again. Strikes are written immediately, and
//! the last strike bans the device. `scheduler` computes the reputation, and `admin_actions` enforces bans.

// Lost trust only costs a few checks, but a lost strike would free a cheater.

use std::sync::Arc;
use std::time::Duration;

use scheduler::{Reputation, Strikes};
use shared::ids::WorkerId;
use store::Store;
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

use crate::auth::admin_actions::{AdminActions, Dismissed};
use crate::cluster::rpc::NodeClient;
use crate::dispatch::Dispatch;

const INTERVAL: Duration = Duration::from_secs(60);
/// Entries per write, so that job commits never wait more than a few milliseconds.
const MAX_ENTRIES: usize = 1_000;

/// The task that stores and replicates reputation.
#[derive(Debug)]
pub(crate) struct ReputationKeeper {
    pub store: Arc<dyn Store>,
    pub admin_actions: Arc<AdminActions>,
    pub dispatch: Dispatch,
    pub node_client: Arc<NodeClient>,
    /// Notified when a device is outvoted.
    pub struck: Arc<Notify>,
}

impl ReputationKeeper {
    /// Runs until `stop`, then writes once more.
    pub(crate) async fn run(self, stop: CancellationToken) {
        let mut unstored = Reputation::default();
        loop {
            let is_over = tokio::select! {
                () = stop.cancelled() => true,
                () = self.struck.notified() => false,
                () = tokio::time::sleep(INTERVAL) => false,
            };
            if let Ok(changes) = self.dispatch.take_reputation().await {
                let out = changes.strikes.values().filter_map(Strikes::is_out);
                let out: Vec<WorkerId> = out.cloned().collect();
                unstored.update(changes);
                self.write(&mut unstored).await;
                for worker in out {
                    self.ban(worker).await;
                }
            }
            if is_over {
                return;
            }
        }
    }

    /// Stores and broadcasts reputation changes. Any that cannot be stored stay in `unstored` for the next attempt.
    async fn write(&self, unstored: &mut Reputation) {
        while !unstored.is_empty() {
            let part = unstored.split_off(MAX_ENTRIES);
            if let Err(error) = self.store.note_reputation(part.clone()).await {
                tracing::debug!(%error, "cannot store device reputation");
                unstored.update(part);
                return;
            }
            self.node_client.broadcast_reputation(part.into()).await;
        }
    }

    async fn ban(&self, worker: WorkerId) {
        match self.admin_actions.ban(worker.clone()).await {
            Ok(Some(profile)) => {
                tracing::warn!(worker.id = %worker, "worker banned: its results were repeatedly outvoted");
                let _ = self
                    .dispatch
                    .dismiss(Dismissed::Profile(profile.secret))
                    .await;
            }
            Ok(None) => {}
            Err(error) => tracing::warn!(worker.id = %worker, %error, "cannot ban a worker"),
        }
    }
}
