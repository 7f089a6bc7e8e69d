//! A started server: its background tasks, and the order in which it shuts down.

mod abandoned_calls;
pub(crate) mod banner;
#[cfg(unix)]
pub(crate) mod core_dumps;
mod expired_jobs;
pub mod health_check;
mod long_shards;
pub(crate) mod node_sync;
pub(crate) mod result_quota;
pub(crate) mod rpc_handler;
mod startup;
pub mod stop_requests;
mod supervisor;
#[cfg(target_os = "linux")]
pub(crate) mod systemd;
mod timelines;

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use sdk::supervision::CertificateFile;
use setup::secrets::Secrets;
use tokio::net::TcpListener;
use tokio::task::{JoinHandle, JoinSet};
use tokio_util::sync::CancellationToken;

use crate::api::jobs::logs;
use crate::api::router::router;
use crate::api::timelines::save as save_timelines;
use crate::app::App;
use crate::auth::invites::InviteTerms;
use crate::cluster::reputation::ReputationKeeper;
use crate::config::Config;
use crate::dispatch::Due;
use crate::http::listener;
use crate::net::reach;
use crate::notifications::Notifier;
use crate::notifications::settings::NotificationSettings;
use crate::tls::CertificateSource;
pub use startup::StartError;

/// Time for closing worker connections at shutdown, in addition to the grace period for requests.
const SOCKETS_GRACE: Duration = Duration::from_secs(3);

/// Replaces each grace period if other nodes have taken over this node's work.
const LOST_GRACE: Duration = Duration::from_millis(300);

/// Time for the database to flush pending writes on a slow disk.
#[cfg(target_os = "linux")]
const STORE_GRACE: Duration = Duration::from_secs(30);

/// The reason why a server stopped.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ended {
    /// The server was asked to stop.
    Stopped,
    /// The node timed out and others took over its work, so it must restart.
    Lost,
}

/// A started server: jobs are loaded, and connections wait to be accepted.
#[derive(Debug)]
pub struct Server {
    app: App,
    /// The main listener, and optionally one that redirects to HTTPS.
    listeners: Vec<TcpListener>,
    address: SocketAddr,
    certificate: Option<CertificateSource>,
    rules: listener::Rules,
    dispatch_task: JoinHandle<()>,
    reputation: ReputationKeeper,
    shutdown_grace: Duration,
    notifications: NotificationSettings,
}

impl Server {
    /// Returns the listening URL, with the base path and without a trailing slash.
    pub fn url(&self) -> String {
        self.app.url_at(self.address)
    }

    /// As [`Self::url`], for a browser on this machine.
    pub fn local_url(&self) -> String {
        let by_address = || {
            format!(
                "http://{}{}",
                reach::local(self.address),
                self.app.base_path
            )
        };
        self.app.domain_url().unwrap_or_else(by_address)
    }

    /// As [`Self::url`], for other devices, the likeliest first. Empty if none is known, or a domain serves all.
    pub fn network_urls(&self) -> Vec<String> {
        if let Some(url) = self.app.public_url() {
            return vec![url];
        }
        if self.app.domain_url().is_some() {
            return Vec::new();
        }
        let addresses = reach::in_network(self.address).into_iter();
        addresses.map(|it| self.app.url_at(it)).collect()
    }

    /// Returns the address with a fingerprint at which holders of keys reach this server from other machines.
    pub fn pinned_url(&self) -> Option<String> {
        let base = self.network_urls().into_iter().next();
        let base = base.filter(|_| self.app.public_url().is_none())?;
        self.app.pinned_url(&base)
    }

    /// Returns the self-signed certificate at the address of invites, if the server makes its own.
    pub fn self_signed_certificate(&self) -> Option<CertificateFile> {
        let Some(CertificateSource::SelfSigned(issued)) = &self.certificate else {
            return None;
        };
        Some(CertificateFile {
            fingerprint: issued.fingerprint(),
            path: issued.path.display().to_string(),
        })
    }

    /// Issues the server's first invite, and returns its shortest link. Returns `None` if any invite was issued before,
    /// because a new one would replace it.
    pub async fn first_invite_url(&self) -> anyhow::Result<Option<String>> {
        let app = &self.app;
        if app.invites.any_issued() {
            return Ok(None);
        }
        let now = app.clock.wall();
        let terms = InviteTerms {
            ttl_sec: app.invite_ttl_sec,
            ..InviteTerms::default()
        };
        let issued = app.invites.issue(now, terms).await?;
        let base = self.network_urls().into_iter().next();
        let base = base.unwrap_or_else(|| self.local_url());
        Ok(Some(issued.urls(&base).shortest().to_owned()))
    }

    /// Takes requests from the parent process on standard input, and cancels `stop` when that closes.
    pub fn attend_supervisor(&self, stop: CancellationToken) {
        supervisor::attend(&self.app, stop);
    }

    /// Serves until `stop`, then lets requests finish, disconnects the workers and flushes the write queue. Fails if
    /// the accept loop or the dispatcher ends unexpectedly.
    pub async fn run(self, stop: CancellationToken) -> anyhow::Result<Ended> {
        let url = self.url();
        let Self {
            app,
            listeners,
            certificate,
            rules,
            mut dispatch_task,
            reputation,
            shutdown_grace,
            notifications,
            ..
        } = self;
        let store = Arc::clone(&app.store);
        let jumps = tokio::spawn(app.clock.log_jumps());
        let last_results = CancellationToken::new();
        let reputation = tokio::spawn(reputation.run(last_results.clone()));
        let is_here = app.gateway.presence.is_here();
        let totals = tokio::spawn(Arc::clone(&app.devices).maintain(
            app.clock,
            is_here,
            Arc::clone(&app.admin_actions),
            last_results.clone(),
        ));
        let visits = tokio::spawn(Arc::clone(&app.gateway).note_visits());
        let expiry = tokio::spawn(Arc::clone(&app.storage).keep_removing_expired());
        let abandoned = tokio::spawn(abandoned_calls::watch(app.clone()));
        long_shards::refresh(&app).await;
        let long_shards = tokio::spawn(long_shards::run(app.clone()));
        let timelines = tokio::spawn(timelines::run(app.clone()));
        let expired_jobs = tokio::spawn(expired_jobs::follow(app.clone()));
        let quota_watch = tokio::spawn(result_quota::watch(app.clone()));
        let notifier = Notifier::start(&app, notifications);
        let mut renewal = JoinSet::new();
        if let Some(certificate) = certificate {
            renewal.spawn(certificate.maintain());
        }
        let leave = CancellationToken::new();
        let others = match store.may_be_shared() {
            true => Some(tokio::spawn(node_sync::follow(
                app.clone(),
                url,
                leave.clone(),
            ))),
            false => None,
        };
        let lost = store.lost();
        #[cfg(target_os = "linux")]
        let watchdog = tokio::spawn(systemd::ping_watchdog(app.dispatch.clone()));
        let serving = stop.child_token();
        let mut served = tokio::spawn(listener::serve(
            listeners,
            router(app.clone()),
            rules,
            serving.clone(),
        ));
        #[cfg(target_os = "linux")]
        systemd::ready();
        let left = async {
            leave.cancelled().await;
            node_sync::leave(&app).await;
        };
        tokio::select! {
            biased;
            () = stop.cancelled() => {}
            () = lost.cancelled() => {}
            _ = &mut served => anyhow::bail!("the accept loop has ended; see the log"),
            _ = &mut dispatch_task => anyhow::bail!("the dispatcher task has ended; see the log"),
            () = left => {}
        }
        tracing::info!("stopping");
        serving.cancel();
        #[cfg(target_os = "linux")]
        systemd::stopping(shutdown_grace + STORE_GRACE + 3 * SOCKETS_GRACE);
        #[cfg(target_os = "linux")]
        watchdog.abort();
        if let Some(others) = others {
            others.abort();
            let _ = others.await;
        }
        // Keep sending heartbeats, so that other nodes do not take over while writes are pending.
        let heartbeats = tokio::spawn(node_sync::send_heartbeats(Arc::clone(&store)));
        renewal.abort_all();
        jumps.abort();
        visits.abort();
        abandoned.abort();
        long_shards.abort();
        timelines.abort();
        quota_watch.abort();
        expiry.abort();
        expired_jobs.abort();
        // A lost node can serve no requests, and its workers should move to other nodes quickly.
        let is_lost = lost.is_cancelled();
        let grace = |usual: Duration| if is_lost { LOST_GRACE } else { usual };
        app.gateway.stop();
        app.streams.close();
        app.dispatch.dismiss_all().await;
        let finished = tokio::time::timeout(grace(shutdown_grace), &mut served).await;
        if finished.is_err() {
            tracing::warn!("the grace period is over; aborting the remaining requests");
        }
        served.abort();
        let _ = tokio::time::timeout(grace(SOCKETS_GRACE), app.gateway.closed()).await;
        last_results.cancel();
        let _ = tokio::time::timeout(grace(SOCKETS_GRACE), logs::store_pending(&app)).await;
        let saved = async { tokio::join!(reputation, totals, save_timelines(&app, Due::All)) };
        let _ = tokio::time::timeout(grace(SOCKETS_GRACE), saved).await;
        if let Some(notifier) = notifier {
            notifier.finish(grace(SOCKETS_GRACE)).await;
        }
        drop(app);
        let _ = tokio::time::timeout(grace(SOCKETS_GRACE), dispatch_task).await;
        heartbeats.abort();
        // The task holds the store, and with it the lock on the data directory that the next server needs.
        let _ = heartbeats.await;
        if is_lost {
            return Ok(Ended::Lost);
        }
        store.close().await?;
        Ok(Ended::Stopped)
    }
}

/// Starts a server and runs it to its end.
pub async fn run(
    config: Config,
    secrets: &Secrets,
    listener: TcpListener,
    stop: CancellationToken,
) -> anyhow::Result<()> {
    let server = Server::start(config, secrets, listener).await?;
    server.run(stop).await.map(|_| ())
}
