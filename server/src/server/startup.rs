//! Startup: opens the store, and builds the parts of the server from its configuration.

use std::sync::Arc;

use scheduler::SchedulerConfig;
use setup::mnemonic::ClientKey;
use setup::secrets::Secrets;
use shared::envelope::KeyRing;
use shared::wire::WorkerLimits;
use store::blobs::BlobStore;
use store::blobs::slices::Slices;
use store::clock::Clock;
use store::postgres::PostgresStore;
use store::sqlite::{OpenError, SqliteStore};
use store::{IsHere, Store, StoreError, postgres};
use tokio::net::TcpListener;
use tokio::sync::{Notify, Semaphore, broadcast};
use tokio::task::JoinSet;

use super::{Server, node_sync, supervisor};
use crate::api::openapi;
use crate::app::{App, AppParts, CHECKPOINT_MEMORY_BYTES, PublicKey};
use crate::auth::admin_actions::AdminActions;
use crate::auth::client_keys::ClientKeys;
use crate::auth::invites::{InviteKey, InviteRules, Invites};
use crate::auth::session_token::SessionTokens;
use crate::cluster::reputation::ReputationKeeper;
use crate::cluster::rpc::NodeClient;
use crate::config::Config;
use crate::config::store::StoreSettings;
use crate::devices::Devices;
use crate::dispatch::signer::Signer;
use crate::dispatch::{Dispatch, DispatchParts, MAX_LISTED};
use crate::gateway::{Gateway, GatewayParts, GatewaySettings, Presence};
use crate::http::listener;
use crate::http::pages::Pages;
use crate::limits::Limits;
use crate::net::https_site::HttpsSite;
use crate::net::public_address::PublicAddress;
use crate::packages::{LockError, Packages};
use crate::secrets::settings::SecretSettings;
use crate::secrets::signing_key::{SigningKey, SigningKeyError};
use crate::settings::Secret;
use crate::telemetry::metrics::Metrics;
use crate::tls;

/// A startup failure. The messages say what to do.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    #[error(transparent)]
    SigningKey(#[from] SigningKeyError),
    #[error(
        "JOB_SIGNING_PRIVATE_KEY_B64_PREVIOUS and JOB_SIGNING_PUBLIC_KEY_B64_PREVIOUS are not a key pair; set them to the former values of the two settings without _PREVIOUS, or remove both"
    )]
    PreviousKey,
    #[error(transparent)]
    PackageLock(#[from] LockError),
    /// The SQLite database or the data directory cannot be opened.
    #[error(transparent)]
    Store(#[from] OpenError),
    #[error(transparent)]
    Postgres(#[from] postgres::OpenError),
    /// The database's contents cannot be read.
    #[error(
        "the database cannot be read: {0}; restore a backup, or set DATA_DIR to another directory"
    )]
    Read(#[from] StoreError),
    /// A setting differs from that of the other nodes.
    #[error(
        "{0} differs from that of the other nodes that share the database. Give all nodes the same value, or a database each; rotate a secret in steps, each on all nodes before the next"
    )]
    Disagrees(String),
    /// The certificate files, or the directory for ACME, are unusable.
    #[error("{0:#}")]
    Tls(anyhow::Error),
    /// The listener has no address.
    #[error("cannot listen: {0}")]
    Listener(#[from] std::io::Error),
}

impl Server {
    /// Checks the keys, opens the database and resumes unfinished jobs.
    pub async fn start(
        config: Config,
        secrets: &Secrets,
        listener: TcpListener,
    ) -> Result<Self, StartError> {
        let key = SigningKey::from_base64(&secrets.private_key_b64, &secrets.public_key_b64)?;
        let key = Arc::new(key);
        let previous = previous_key(&config.secrets, &key).map_err(|_| StartError::PreviousKey)?;
        let (previous, announcement) = previous.unzip();
        let previous = previous.map(|key| key.public().clone());
        let packages = Packages::new(&config.packages, &config.store.data_dir)?;
        let address = listener.local_addr()?;
        let tls = tls::open(&config.tls, &config.store.data_dir, address);
        let (acceptor, certificate) = tls.map_err(StartError::Tls)?.unzip();
        let fingerprint = acceptor.as_ref().and_then(tls::Acceptor::fingerprint);
        let presence = Presence::default();
        let (store, clock) = open_store(&config.store, presence.is_here()).await?;
        let mut starting = JoinSet::new();
        starting.spawn(node_sync::send_heartbeats(Arc::clone(&store)));
        let common = node_sync::common_settings(secrets, &config);
        if let Some(setting) = store.agree(common).await? {
            return Err(StartError::Disagrees(setting));
        }
        let unfinished = store.unfinished_jobs().await?;
        let ended = store.ended_jobs(MAX_LISTED).await?;
        let storage = BlobStore::open(
            &config.store.data_dir,
            config.storage.into(),
            Arc::clone(&store),
            clock,
            store.inventory().await?,
        );
        let storage = Arc::new(storage.map_err(OpenError::from)?);
        for job in &unfinished {
            storage.bring_items(&job.stored.spec).await;
        }
        let mut listeners = vec![listener];
        if let Some(port) = config.tls.redirect_port(address.port()) {
            match TcpListener::bind((address.ip(), port)).await {
                Ok(listener) => listeners.push(listener),
                Err(error) => tracing::warn!(
                    "cannot listen on port {port} to redirect HTTP to HTTPS: {error}. HTTPS works without it; set TLS_REDIRECT_PORT to another port or to off"
                ),
            }
        }
        tracing::info!(
            jobs = unfinished.len(),
            body.max_bytes = config.max_body_bytes(),
            frame.max_bytes = config.max_frame_bytes(),
            "starting"
        );
        let scheduler = SchedulerConfig {
            reclaim_ms: config.dispatch.reclaim_ms,
            preempt_after_ms: config.dispatch.preempt_after_ms,
            ..SchedulerConfig::default()
        };
        let metrics = Arc::new(Metrics::default());
        let slices = Arc::<Slices>::default();
        let signer = Signer::start(Arc::clone(&key), Arc::clone(&slices));
        let admin_actions = Arc::new(AdminActions::load(Arc::clone(&store), clock).await?);
        let devices = Arc::new(Devices::new(
            Arc::clone(&store),
            config.invites.absence_days,
        ));
        let client_keys = Arc::new(ClientKeys::new(
            &secrets.client_api_key,
            config.secrets.previous_client_keys.clone(),
            store.keys().await?,
        ));
        let struck = Arc::<Notify>::default();
        let pages = Pages::new(config.pages.clone(), config.edge.base_path.clone());
        let (dispatch, dispatch_task) = Dispatch::start(
            scheduler,
            DispatchParts {
                signed_ttl_ms: config.dispatch.signed_job_ttl_ms,
                clock,
                store: Arc::clone(&store),
                storage: Arc::clone(&storage),
                signer: signer.clone(),
                admin_actions: Arc::clone(&admin_actions),
                devices: Arc::clone(&devices),
                keys: Arc::clone(&client_keys),
                events: config.events,
                retention: config.store.retention,
                metrics: Arc::clone(&metrics),
                reputation: store.reputation().await?,
                struck: Arc::clone(&struck),
                runtimes: pages.runtimes(),
                max_output_bytes: config.jobs.max_output_bytes,
            },
            (unfinished, ended),
        );
        let node_client = Arc::new(NodeClient::new(Arc::clone(&store)));
        let reputation = ReputationKeeper {
            store: Arc::clone(&store),
            admin_actions: Arc::clone(&admin_actions),
            dispatch: dispatch.clone(),
            node_client: Arc::clone(&node_client),
            struck,
        };
        let previous_secret = config.secrets.previous_invite_secret.as_ref();
        let previous_secret = previous_secret.map(Secret::reveal);
        let invites = Invites::load(
            Arc::clone(&store),
            Arc::clone(&admin_actions),
            InviteKey::new(&secrets.worker_invite_secret, previous_secret),
            key.kid(),
            invite_rules(&config),
        );
        let invites = Arc::new(invites.await?);
        let tokens = Arc::new(SessionTokens::new(
            &secrets.worker_invite_secret,
            previous_secret,
            config.invites.absence_days,
        ));
        let parts = GatewayParts {
            clock,
            store: Arc::clone(&store),
            invites: Arc::clone(&invites),
            admin_actions: Arc::clone(&admin_actions),
            devices: Arc::clone(&devices),
            tokens: Arc::clone(&tokens),
            dispatch: dispatch.clone(),
            signer,
            metrics: Arc::clone(&metrics),
            keys: KeyRing::new(key.public().clone()).and(previous.clone()),
            announcement,
            node_client: Arc::clone(&node_client),
            presence,
        };
        let gateway = Gateway::new(gateway_settings(&config), parts);
        let shutdown_grace = config.edge.shutdown_grace;
        let public_address = PublicAddress::new(config.edge.public_url.clone());
        let rules = listener::Rules::new(
            config.edge.trust_proxy.clone(),
            public_address.clone(),
            config.edge.base_path.clone(),
            config.edge.hsts.clone(),
            acceptor,
        );
        let metrics_token = config.monitor.token.as_ref();
        let metrics_token = metrics_token.map(|token| ClientKey::new(token.reveal()));
        let max_body_bytes = config.max_body_bytes();
        let app = App::new(AppParts {
            limits: Limits::new(
                &config.edge.base_path.to_ascii_lowercase(),
                config.limits.api_rate(),
            ),
            downloads: Arc::default(),
            hsts: config.edge.hsts,
            trust_proxy: config.edge.trust_proxy,
            public_address,
            max_body_bytes,
            jobs: config.jobs,
            job_retention: config.store.retention,
            scheduler,
            signed_job_ttl_sec: config.dispatch.signed_job_ttl_ms / 1000,
            signing_key: PublicKey {
                spki_b64: key.public().to_spki_b64(),
                kid: key.kid(),
                previous_spki_b64: previous.map(|key| key.to_spki_b64()),
            },
            invite_ttl_sec: config.invites.ttl_sec,
            clock,
            client_keys,
            log_writes: Default::default(),
            unsaved_timelines: Default::default(),
            checkpoint_memory: Arc::new(Semaphore::new(CHECKPOINT_MEMORY_BYTES)),
            requests_in_progress: Default::default(),
            invites,
            listener: address,
            https: config.tls.is_on().then(|| HttpsSite {
                domains: config.tls.domains,
                port: address.port(),
                is_self_signed: config.tls.is_self_signed,
            }),
            fingerprint,
            admin_actions,
            devices,
            tokens,
            store,
            storage,
            slices,
            dispatch,
            streams: Default::default(),
            feeds: Default::default(),
            seen_jobs: broadcast::Sender::new(supervisor::MAX_PENDING_EVENTS),
            node_client,
            gateway: Arc::new(gateway),
            metrics,
            metrics_path: config.monitor.path,
            metrics_token,
            pages: Arc::new(pages),
            packages,
            api_docs: {
                let base_path = config.edge.base_path.clone();
                std::sync::LazyLock::new(Box::new(move || openapi::render(&base_path)))
            },
            base_path: config.edge.base_path,
        });
        crate::api::keys::reload(&app).await?;
        Ok(Self {
            app,
            listeners,
            address,
            certificate,
            rules,
            dispatch_task,
            reputation,
            shutdown_grace,
            notifications: config.notifications,
        })
    }
}

/// Loads the previous signing key, if one is set, and signs its endorsement of `key`.
fn previous_key(
    settings: &SecretSettings,
    key: &SigningKey,
) -> Result<Option<(SigningKey, String)>, SigningKeyError> {
    let (Some(private), Some(public)) = (
        &settings.previous_private_key_b64,
        &settings.previous_public_key_b64,
    ) else {
        return Ok(None);
    };
    let previous = SigningKey::from_base64(private.reveal(), public)?;
    let announcement = previous.vouch_for(key)?;
    Ok(Some((previous, announcement)))
}

/// Opens the configured database, and returns it with its clock.
async fn open_store(
    settings: &StoreSettings,
    is_here: IsHere,
) -> Result<(Arc<dyn Store>, Clock), StartError> {
    let (data_dir, retention) = (settings.data_dir.clone(), settings.retention);
    let Some(url) = settings.database_url.clone() else {
        let store = SqliteStore::open(&data_dir, retention, is_here)?;
        let clock = store.clock();
        return Ok((Arc::new(store), clock));
    };
    let opened = tokio::task::spawn_blocking(move || {
        PostgresStore::open(url.reveal(), &data_dir, retention, is_here)
    });
    let store = opened.await.map_err(|_| StoreError::Failed)??;
    let clock = store.clock();
    Ok((Arc::new(store), clock))
}

const fn invite_rules(config: &Config) -> InviteRules {
    InviteRules {
        require_latest: config.invites.require_latest,
        code_length: config.invites.code_length,
        phrase_words: config.invites.phrase_words,
        max_kept: config.invites.max_kept,
    }
}

fn gateway_settings(config: &Config) -> GatewaySettings {
    let within_u32 = |bytes: usize| u32::try_from(bytes).unwrap_or(u32::MAX);
    GatewaySettings {
        limits: WorkerLimits {
            max_result_bytes: within_u32(config.jobs.max_result_bytes),
            max_frame_bytes: within_u32(config.max_frame_bytes()),
            max_slots: config.workers.max_slots,
        },
        allowed_origins: config.workers.allowed_origins.clone(),
        max_greeting_per_address: config.limits.greeting_per_address,
        message_rate: config.limits.message_rate(),
        ping_interval: config.workers.ping_interval,
        silence: config.workers.silence,
        ping_timeout: config.workers.ping_timeout,
    }
}
