//! Node heartbeat, and polling for other nodes' changes.
//!
//! Each node polls several times a second and refreshes its in-memory jobs, admin actions, keys, invites and files, so
//! a change made at one node soon applies at all. `store` records the changes, and `scheduler` decides which node owns
//! a job's shards.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;
use std::time::Duration;

use scheduler::{Ending, SpareSlots};
use setup::secrets::{CLIENT_KEY, INVITE_SECRET, PUBLIC_KEY, Secrets};
use shared::ids::{Digest32, JobId};
use store::nodes::{CommonSetting, Mark, NodeFigures, SharedJobEnd};
use store::{Outcome, Store, StoreError, StoredJob};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::app::App;
use crate::config::Config;
use crate::dispatch::Unsettled;
use crate::secrets::previous_key::PreviousKey;

/// Polling interval: a change at another node applies here within twice this time.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// The interval for a few seconds after a job has ended. A script's next job follows at once, and each poll delays both
/// its start on other nodes and its last results.
const QUICK_INTERVAL: Duration = Duration::from_millis(25);
const QUICK_PERIOD: Duration = Duration::from_secs(5);
/// A quick poll waits at least this many times as long as the previous one took.
const QUICK_BACKOFF: u32 = 4;
/// Heartbeat interval of a node that writes nothing else.
const BEAT_INTERVAL: Duration = Duration::from_secs(1);
/// Interval for rescanning files and datasets without a notification, in case one was lost.
const RESCAN_INTERVAL: Duration = Duration::from_secs(60);
/// After a rescan, the next waits this many times as long as it took.
const RESCAN_BACKOFF: u32 = 10;

/// Returns fingerprints of the settings that all nodes must share, which do not reveal the values.
pub(crate) fn common_settings(secrets: &Secrets, config: &Config) -> Vec<CommonSetting> {
    let digest = |text: &str| Digest32::of(text.as_bytes());
    let setting = |name: &str, used, accepted, is_mutual| CommonSetting {
        name: name.into(),
        used: digest(used),
        accepted,
        is_mutual,
    };
    let before = &config.secrets;
    let keys = before.previous_public_key_b64.iter().map(|key| digest(key));
    let invites = before
        .previous_invite_secret
        .iter()
        .map(|it| digest(it.reveal()));
    let clients = before.previous_client_keys.iter().map(PreviousKey::digest);
    vec![
        setting(PUBLIC_KEY, &secrets.public_key_b64, keys.collect(), true),
        setting(
            INVITE_SECRET,
            &secrets.worker_invite_secret,
            invites.collect(),
            true,
        ),
        setting(
            CLIENT_KEY,
            &secrets.client_api_key,
            clients.collect(),
            false,
        ),
        setting("BASE_PATH", &config.edge.base_path, Vec::new(), true),
    ]
}

/// Sends heartbeats during startup and shutdown, so that other nodes do not take over this node's work.
pub(crate) async fn send_heartbeats(store: Arc<dyn Store>) {
    loop {
        let _ = store.beat(NodeFigures::default()).await;
        tokio::time::sleep(BEAT_INTERVAL).await;
    }
}

/// Drains this node: workers move to other nodes with their running shards, and new ones are turned away. Returns when
/// all have left.
pub(crate) async fn leave(app: &App) {
    tracing::info!("draining: workers finish their running shards, then move to other nodes");
    app.gateway.leave();
    app.dispatch.leave().await;
    while app.dispatch.capacity().await.is_ok_and(|it| it.workers > 0) {
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Syncs with the other nodes until dropped. Cancels `leave` when this node is asked to drain.
pub(crate) async fn follow(app: App, url: String, leave: CancellationToken) {
    let mut follower = Follower {
        app: app.clone(),
        url,
        leave,
        mark: Mark::default(),
        numbers: None,
        gone: BTreeMap::new(),
        quick_until: Instant::now(),
        beaten: None,
        announced: BTreeMap::new(),
    };
    let polls = async {
        loop {
            let began = Instant::now();
            if let Err(error) = follower.poll().await {
                tracing::debug!(%error, "cannot poll for other nodes' changes");
            }
            let pause = match began < follower.quick_until {
                true => (QUICK_BACKOFF * began.elapsed()).clamp(QUICK_INTERVAL, POLL_INTERVAL),
                false => POLL_INTERVAL,
            };
            tokio::time::sleep(pause).await;
        }
    };
    // Message handling starts first, because the first heartbeat makes other nodes expect responses.
    tokio::join!(
        super::rpc_handler::handle_messages(app.clone()),
        polls,
        sync_storage(&app)
    );
}

/// Tracks the files and datasets of all nodes.
async fn sync_storage(app: &App) {
    loop {
        let began = Instant::now();
        if let Err(error) = app.storage.take_stock().await {
            tracing::debug!(%error, "cannot account for the uploads of other nodes");
        }
        tokio::time::sleep(
            POLL_INTERVAL
                .max(RESCAN_BACKOFF * began.elapsed())
                .min(RESCAN_INTERVAL),
        )
        .await;
        tokio::select! {
            () = app.storage.changed() => app.node_client.broadcast_storage_change().await,
            () = app.node_client.storage_changed() => {}
            () = tokio::time::sleep(RESCAN_INTERVAL) => {}
        }
    }
}

struct Follower {
    app: App,
    url: String,
    leave: CancellationToken,
    mark: Mark,
    /// Versions of the admin actions, keys and invites that this node has loaded.
    numbers: Option<[u64; 3]>,
    /// Jobs that have ended, although this node has not received their end, and when that was first seen.
    gone: BTreeMap<JobId, Instant>,
    quick_until: Instant,
    beaten: Option<Instant>,
    /// Jobs for which idle slots were announced within the last polling interval.
    announced: BTreeMap<JobId, Instant>,
}

impl Follower {
    async fn poll(&mut self) -> Result<(), StoreError> {
        if self.beaten.is_none_or(|at| at.elapsed() >= BEAT_INTERVAL) {
            self.beaten = Some(Instant::now());
            self.beat().await?;
        }
        let seen = self.app.clock.mono();
        let changes = self.app.store.change_feed(self.mark).await?;
        self.app.node_client.note(changes.others.clone());
        let failed = self.app.limits.take_failed();
        self.app.node_client.broadcast_failures(failed).await;
        if !changes.others.is_empty() && !changes.ended.is_empty() {
            self.quick_until = Instant::now() + QUICK_PERIOD;
        }
        if changes.is_draining {
            self.leave.cancel();
        }
        let (mark, numbers) = (
            changes.mark,
            [changes.admin_actions, changes.keys, changes.invites],
        );
        self.bring_up_to_date(numbers).await?;
        let Ok(unsettled) = self.app.dispatch.apply_changes(changes, seen).await else {
            return Ok(());
        };
        self.announce(&unsettled.spare).await;
        self.settle(unsettled).await?;
        self.mark = mark;
        Ok(())
    }

    async fn announce(&mut self, spare: &[(JobId, SpareSlots)]) {
        self.announced.retain(|_, at| at.elapsed() < POLL_INTERVAL);
        for &(job, spare) in spare {
            if let Entry::Vacant(entry) = self.announced.entry(job) {
                entry.insert(Instant::now());
                self.app.node_client.broadcast_spare_slots(job, spare).await;
            }
        }
    }

    async fn beat(&self) -> Result<(), StoreError> {
        let dispatch = &self.app.dispatch;
        let Ok((capacity, groups, newest_browser)) = tokio::try_join!(
            dispatch.capacity(),
            dispatch.groups(),
            dispatch.newest_browser()
        ) else {
            return Ok(());
        };
        let figures = NodeFigures {
            url: self.url.clone(),
            version: env!("CARGO_PKG_VERSION").into(),
            workers: capacity.workers,
            slots: capacity.slots,
            groups,
            newest_browser,
            responds: true,
        };
        self.app.store.beat(figures).await
    }

    /// Reloads the admin actions, keys and invites whose version has changed.
    async fn bring_up_to_date(&mut self, numbers: [u64; 3]) -> Result<(), StoreError> {
        let app = &self.app;
        // The first poll reloads everything, because the state loaded at startup may be outdated.
        let known = self.numbers.map_or([None; 3], |known| known.map(Some));
        let [admin_actions, keys, invites] =
            [0, 1, 2].map(|subject| known[subject] != Some(numbers[subject]));
        if admin_actions {
            let changes = app.admin_actions.reload().await?;
            app.dispatch.apply_pauses().await;
            for target in changes.dismissed {
                let _ = app.dispatch.dismiss(target).await;
            }
            for session in changes.draining {
                let _ = app.dispatch.drain(session).await;
            }
        }
        if keys {
            let _alone = app.client_keys.changes.lock().await;
            crate::api::keys::reload(app).await?;
        }
        if invites {
            app.invites.reload().await?;
        }
        self.numbers = Some(numbers);
        Ok(())
    }

    /// Adopts jobs submitted to other nodes, and ends local jobs that finished elsewhere.
    async fn settle(&mut self, unsettled: Unsettled) -> Result<(), StoreError> {
        let app = &self.app;
        for job in unsettled.unknown {
            if let Some(job) = app.store.unfinished_job(job).await? {
                app.storage.bring_items(&job.stored.spec).await;
                let _ = app.dispatch.adopt(job).await;
            }
        }
        // Wait a while: this node may have just ended the job itself, with its commit reply still to come.
        let since = |job| {
            (
                job,
                self.gone.get(&job).copied().unwrap_or_else(Instant::now),
            )
        };
        self.gone = unsettled.gone.into_iter().map(since).collect();
        for (job, _) in self
            .gone
            .iter()
            .filter(|(_, it)| it.elapsed() >= POLL_INTERVAL)
        {
            let stored = app.store.job(*job).await?;
            if let Some(over) = over(stored.as_ref()) {
                let _ = app.dispatch.end(*job, over).await;
            }
        }
        Ok(())
    }
}

/// Returns a job's ending, or `None` if it is unfinished. A deleted job counts as cancelled.
fn over(stored: Option<&StoredJob>) -> Option<SharedJobEnd> {
    let removed = SharedJobEnd {
        ending: Ending::Cancelled,
        completed: 0,
        failed: 0,
    };
    let Some(stored) = stored else {
        return Some(removed);
    };
    Some(SharedJobEnd {
        ending: stored.outcome.as_ref().map(Outcome::ending)?,
        completed: stored.progress.completed,
        failed: stored.progress.failed_shards,
    })
}
