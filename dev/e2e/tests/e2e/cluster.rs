//! A per-test server with its data, and a browser for the volunteers.

use std::fs::File;
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::{Context, Result};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64URL;
use hmac::{Hmac, KeyInit, Mac};
use serde_json::{Value, json};
use setup::secrets::Secrets;
use sha2::Sha256;
use shared::envelope::vectors::KEYS_JSON;
use shared::ids::Digest32;
use tempfile::TempDir;
use testkit::{ApiClient, Browser, BrowserKind, ServerProcess, ServerSetup, WorkerTab, artifacts};

/// The client key of every test server: 32 bytes as base64url.
pub(crate) const KEY: &str = "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8";

/// The timeout for a test job, generous for busy machines.
pub(crate) const JOB_LIMIT: Duration = Duration::from_secs(180);

/// The invite secret for tests that sign their own invites.
pub(crate) const INVITE_SECRET: &str = "a secret that signs the invites of this test";

/// Chromium's console messages about an unreachable server.
pub(crate) const AWAY: &[&str] = &[
    "ERR_CONNECTION_REFUSED",
    "ERR_CONNECTION_RESET",
    "ERR_EMPTY_RESPONSE",
    "ERR_SOCKET_NOT_CONNECTED",
    "WebSocket connection to",
];

const LOOPBACK: &str = "127.0.0.1";

/// A server and a browser, both killed on drop.
pub(crate) struct Cluster {
    pub(crate) server: ServerProcess,
    pub(crate) browser: Browser,
    /// The host name in the invites of [`Self::invite_url`].
    host: &'static str,
    /// Declared last, so that it is removed after the server has exited.
    data: TempDir,
}

impl Cluster {
    /// Starts a server with default settings, and Chromium.
    pub(crate) async fn start() -> Result<Self> {
        Self::start_with(|setup| setup).await
    }

    /// Starts a server with custom settings, and Chromium.
    pub(crate) async fn start_with(
        change: impl FnOnce(ServerSetup) -> ServerSetup,
    ) -> Result<Self> {
        Self::start_in(BrowserKind::Chromium, change).await
    }

    /// Starts a server with custom settings, and a browser of this kind.
    pub(crate) async fn start_in(
        kind: BrowserKind,
        change: impl FnOnce(ServerSetup) -> ServerSetup,
    ) -> Result<Self> {
        let data = TempDir::with_prefix("cluster-test-")?;
        let server = change(setup(&data)?).start()?;
        Ok(Self {
            server,
            browser: Browser::launch(kind).await?,
            host: LOOPBACK,
            data,
        })
    }

    /// Lets devices join by a name that the browser resolves to loopback, but treats like an address on a LAN: over plain
    /// HTTP, it is no secure context.
    pub(crate) const fn at_insecure_origin(mut self) -> Self {
        self.host = "lan.test";
        self
    }

    pub(crate) fn invite_url(&self) -> Result<String> {
        Ok(self.api().invite_url()?.replace(LOOPBACK, self.host))
    }

    /// Returns the server's data directory.
    pub(crate) fn data(&self) -> &Path {
        self.data.path()
    }

    pub(crate) fn api(&self) -> ApiClient {
        self.server.api()
    }

    /// Creates an invite, opens it as a new device and presses Start.
    pub(crate) async fn join(&self) -> Result<WorkerTab> {
        let invite = self.invite_url()?;
        WorkerTab::join(&self.browser, &invite).await
    }

    /// Joins two devices with the same invite.
    pub(crate) async fn join_two(&self) -> Result<[WorkerTab; 2]> {
        let invite = self.invite_url()?;
        let tabs = [
            WorkerTab::join(&self.browser, &invite).await?,
            WorkerTab::join(&self.browser, &invite).await?,
        ];
        self.api().joined(2, Duration::from_secs(30)).await?;
        Ok(tabs)
    }

    /// Closes the browser gracefully.
    pub(crate) async fn close(self) -> Result<()> {
        self.browser.close().await
    }
}

/// Configures a server with its data in `data`. Unless that has secrets already, the server gets the signing key of
/// the test vectors, because generating an RSA key is the slowest part of its start.
pub(crate) fn setup(data: &TempDir) -> Result<ServerSetup> {
    let path = data.path().join("secrets.env");
    if !path.exists() {
        let keys: Value = serde_json::from_str(KEYS_JSON)?;
        let secrets = Secrets {
            client_api_key: KEY.into(),
            // An invite of one test server must not be valid on another.
            worker_invite_secret: Digest32::of(path.as_os_str().as_encoded_bytes()).to_string(),
            private_key_b64: text(&keys["signer"], "pkcs8")?.into(),
            public_key_b64: text(&keys["signer"], "spki")?.into(),
        };
        let mut options = File::options();
        let mut file = options
            .write(true)
            .create_new(true)
            .mode(0o600)
            .open(path)?;
        file.write_all(secrets.to_lines().as_bytes())?;
    }
    setup_with_own_key(data)
}

/// Configures a server that generates its secrets at its first start. It logs at trace level, so that the leak scanner
/// sees every message.
pub(crate) fn setup_with_own_key(data: &TempDir) -> Result<ServerSetup> {
    let program = artifacts::program("cluster-server")?;
    Ok(ServerSetup::new(program, data.path(), KEY)?.env("LOG_LEVEL", "trace"))
}

/// Decodes the claims of an invite token.
pub(crate) fn claims(token: &str) -> Result<Value> {
    let payload = token.split('.').nth(1).context("a payload")?;
    Ok(serde_json::from_slice(&BASE64URL.decode(payload)?)?)
}

/// Re-signs an invite with [`INVITE_SECRET`] so that it expires `seconds` from now.
pub(crate) fn invite_that_ends_in(token: &str, seconds: i64) -> Result<String> {
    let mut claims = claims(token)?;
    let now = SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs();
    claims["exp"] = now.saturating_add_signed(seconds).into();
    let payload = BASE64URL.encode(claims.to_string());
    let mut mac = Hmac::<Sha256>::new_from_slice(INVITE_SECRET.as_bytes())?;
    mac.update(payload.as_bytes());
    let mac = BASE64URL.encode(mac.finalize().into_bytes());
    Ok(format!("v1.{payload}.{mac}"))
}

/// Returns the request body for a single run of `code`.
pub(crate) fn single(code: &str) -> Value {
    json!({"code": code})
}

/// Returns the request body for a sharded run of `code` that sums `hits` and `samples`.
pub(crate) fn sharded(code: &str, units: u64, units_per_shard: u64) -> Value {
    json!({
        "code": code,
        "executionModel": "sharded", "allowDowngrade": false,
        "shardConfig": {"totalUnits": units, "unitsPerShard": units_per_shard},
        "reducer": {"type": "sum", "fields": ["hits", "samples"]},
    })
}

/// Reads `examples/pi-sharded.js`.
pub(crate) fn pi_script() -> Result<String> {
    let path = artifacts::root().join("examples/pi-sharded.js");
    Ok(std::fs::read_to_string(path)?)
}

/// Returns a required string field of a response.
pub(crate) fn text<'a>(response: &'a Value, name: &str) -> Result<&'a str> {
    let text = response[name].as_str();
    text.with_context(|| format!("no {name} in {response}"))
}
