//! Application state shared by all request handlers.

pub(crate) mod feeds;
pub(crate) mod settings;
pub(crate) mod updates;

use std::collections::{BTreeMap, HashSet};
use std::net::SocketAddr;
use std::ops::Deref;
use std::sync::{Arc, LazyLock, Mutex};
use std::time::Duration;

use axum::body::Bytes;
use axum::extract::FromRef;
use axum::http::HeaderMap;
use http_api::self_signed::FINGERPRINT_MARK;
use scheduler::SchedulerConfig;
use setup::mnemonic::ClientKey;
use shared::ids::{Digest32, JobId};
use store::blobs::BlobStore;
use store::blobs::slices::Slices;
use store::clock::Clock;
use store::{IdempotencyKey, Store, TimelineKey};
use tokio::sync::{Semaphore, broadcast};

use crate::app::feeds::Feeds;
use crate::app::settings::JobSettings;
use crate::auth::admin_actions::AdminActions;
use crate::auth::client_keys::ClientKeys;
use crate::auth::invites::Invites;
use crate::auth::session_token::SessionTokens;
use crate::cluster::rpc::NodeClient;
use crate::devices::Devices;
use crate::dispatch::Dispatch;
use crate::gateway::Gateway;
use crate::http::pages::Pages;
use crate::limits::{DownloadQueue, Limits, Streams};
use crate::net::hsts::Hsts;
use crate::net::https_site::HttpsSite;
use crate::net::proxy;
use crate::net::proxy::{Authority, Caller, ProxyTrust};
use crate::net::public_address::PublicAddress;
use crate::net::reach;
use crate::packages::Packages;
use crate::telemetry::metrics::Metrics;

/// Memory for the checkpoints in transfer, in bytes.
pub(crate) const CHECKPOINT_MEMORY_BYTES: usize = 128 << 20;

/// Handles and settings that requests need; cheap to clone.
#[derive(Debug, Clone)]
pub(crate) struct App(Arc<AppParts>);

/// The contents of an [`App`].
#[derive(Debug)]
pub(crate) struct AppParts {
    /// Prefix of every path; empty or `/…`.
    pub base_path: String,
    /// `Strict-Transport-Security`.
    pub hsts: Hsts,
    /// The proxies whose headers are trusted.
    pub trust_proxy: ProxyTrust,
    pub public_address: PublicAddress,
    pub max_body_bytes: usize,
    /// Per-address rate limits.
    pub limits: Limits,
    pub jobs: JobSettings,
    /// How long a finished job is kept; `None` keeps it forever.
    pub job_retention: Option<Duration>,
    pub scheduler: SchedulerConfig,
    /// Lifetime of an assignment, in seconds.
    pub signed_job_ttl_sec: u64,
    pub signing_key: PublicKey,
    /// Default lifetime of an invite, in seconds.
    pub invite_ttl_sec: u64,
    pub clock: Clock,
    pub client_keys: Arc<ClientKeys>,
    /// Idempotency keys of the requests in progress.
    pub requests_in_progress: Mutex<HashSet<IdempotencyKey>>,
    /// Held while the output of shards is being stored.
    pub log_writes: tokio::sync::Mutex<()>,
    /// The encoded timelines that are being stored, or whose write has failed.
    pub unsaved_timelines: tokio::sync::Mutex<BTreeMap<TimelineKey, Vec<u8>>>,
    /// One permit for each byte of the checkpoints in transfer.
    pub checkpoint_memory: Arc<Semaphore>,
    /// The listening address.
    pub listener: SocketAddr,
    /// Set if the listener speaks only HTTPS to other machines.
    pub https: Option<HttpsSite>,
    /// The SHA-256 of the pinned certificate, if the listener has a self-signed one. Without `https`, it speaks plain
    /// HTTP too.
    pub fingerprint: Option<Digest32>,
    pub invites: Arc<Invites>,
    /// Bans, drains and revocations.
    pub admin_actions: Arc<AdminActions>,
    pub devices: Arc<Devices>,
    pub tokens: Arc<SessionTokens>,
    pub store: Arc<dyn Store>,
    /// Files and datasets.
    pub storage: Arc<BlobStore>,
    /// Dataset items that workers have to download.
    pub slices: Arc<Slices>,
    pub downloads: Arc<DownloadQueue>,
    /// Handle to the dispatcher, which owns the running jobs.
    pub dispatch: Dispatch,
    /// Limits on open streaming responses.
    pub streams: Streams,
    /// The change feeds that streams subscribe to.
    pub feeds: Feeds,
    /// Announces each job that a client asks for after it has ended.
    pub seen_jobs: broadcast::Sender<JobId>,
    /// RPC client for the other nodes.
    pub node_client: Arc<NodeClient>,
    /// The transport for worker connections.
    pub gateway: Arc<Gateway>,
    pub metrics: Arc<Metrics>,
    /// Path of the metrics endpoint, under the base path.
    pub metrics_path: String,
    /// Bearer token for the metrics endpoint.
    pub metrics_token: Option<ClientKey>,
    pub pages: Arc<Pages>,
    /// Rendered on the first request for it.
    pub api_docs: LazyLock<ApiDocs, Box<dyn FnOnce() -> ApiDocs + Send>>,
    pub packages: Packages,
}

/// The API reference, as an OpenAPI document and as HTML.
#[derive(Debug)]
pub(crate) struct ApiDocs {
    pub json: Bytes,
    /// Has a placeholder in place of the server's URL.
    pub html: String,
}

/// The key that assignments are signed with, as it is published.
#[derive(Debug, Clone)]
pub(crate) struct PublicKey {
    /// SPKI DER in base64.
    pub spki_b64: String,
    /// SHA-256 of the SPKI.
    pub kid: Digest32,
    /// The previous key, which endorses this one after a rotation.
    pub previous_spki_b64: Option<String>,
}

impl App {
    pub(crate) fn new(parts: AppParts) -> Self {
        Self(Arc::new(parts))
    }
}

impl AppParts {
    /// Returns the base URL as the request's sender sees it, without a trailing slash.
    pub(crate) fn url_for(&self, headers: &HeaderMap, caller: Caller) -> String {
        let scheme = proxy::scheme(headers, caller);
        let authority = Authority::of(headers, caller);
        format!("{scheme}://{}{}", authority.as_str(), self.base_path)
    }

    /// As [`Self::url_for`], but the public address if there is one, and with the domain in place of a host that the
    /// certificate does not cover.
    pub(crate) fn invite_base(&self, headers: &HeaderMap, caller: Caller) -> String {
        let asked = Authority::of(headers, caller);
        let is_covered = |site: &HttpsSite| site.serves(reach::host_of(&asked));
        let other = self
            .domain_url()
            .filter(|_| !self.https.iter().all(is_covered));
        let fixed = self.public_url().or(other);
        fixed.unwrap_or_else(|| self.url_for(headers, caller))
    }

    /// Returns the base URLs for other devices on this machine's networks, the likeliest first. There are none if
    /// [`Self::invite_base`] works for them.
    pub(crate) fn network_urls(
        &self,
        headers: &HeaderMap,
        caller: Caller,
    ) -> impl Iterator<Item = String> {
        let addresses = match self.public_url().or(self.domain_url()) {
            Some(_) => Vec::new(),
            None => {
                reach::beyond_this_computer(self.listener, &Authority::of(headers, caller), caller)
            }
        };
        addresses.into_iter().map(|address| self.url_at(address))
    }

    /// Whether the links for this request's sender lead to the listener's self-signed certificate if they are https. A
    /// proxy has a certificate of its own, or none.
    pub(crate) fn is_self_signed_for(&self, headers: &HeaderMap, caller: Caller) -> bool {
        let is_proxied = caller.is_proxied || !proxy::forwarding_headers(headers).is_empty();
        self.fingerprint.is_some() && self.public_url().is_none() && !is_proxied
    }

    /// Returns a base URL of the listener with https and the fingerprint, as holders of keys get it.
    pub(crate) fn pinned_url(&self, base: &str) -> Option<String> {
        let (base, fingerprint) = (reach::with_scheme("https", base), self.fingerprint?);
        Some(format!("{base}{FINGERPRINT_MARK}{fingerprint}"))
    }

    /// Returns the base URL at the public address, if there is one.
    pub(crate) fn public_url(&self) -> Option<String> {
        Some(self.public_address.origin()? + &self.base_path)
    }

    /// Returns the base URL at one of the listener's addresses.
    pub(crate) fn url_at(&self, address: SocketAddr) -> String {
        let scheme = if self.https.is_some() {
            "https"
        } else {
            "http"
        };
        format!("{scheme}://{address}{}", self.base_path)
    }

    /// Returns the base URL with the first domain of `TLS_DOMAIN`, if that is set.
    pub(crate) fn domain_url(&self) -> Option<String> {
        Some(self.https.as_ref()?.origin()? + &self.base_path)
    }
}

impl FromRef<App> for Arc<Gateway> {
    fn from_ref(app: &App) -> Self {
        Self::clone(&app.gateway)
    }
}

impl FromRef<App> for Arc<Pages> {
    fn from_ref(app: &App) -> Self {
        Self::clone(&app.pages)
    }
}

impl Deref for App {
    type Target = AppParts;

    fn deref(&self) -> &AppParts {
        &self.0
    }
}
