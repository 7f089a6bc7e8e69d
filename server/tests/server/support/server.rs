//! A server inside the test's process.

use std::path::Path;

use server::Server;
use server::config::{Config, Given, settings};
use server::secrets::ServerSecrets;
use setup::secrets::Secrets;
use tempfile::TempDir;
use tokio::net::TcpListener;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use super::{Client, Worker};

pub(crate) const KEY: &str = "0123456789abcdef0123456789abcdef";

/// A server on a free port of the loopback address.
#[derive(Debug)]
pub(crate) struct TestServer {
    pub(crate) client: Client,
    pub(crate) url: String,
    pub(crate) directory: TempDir,
    stop: CancellationToken,
    running: JoinHandle<anyhow::Result<()>>,
}

/// Scripted workers answer pings only while a test waits for their messages.
pub(super) const NEVER_SILENT: (&str, &str) = ("WORKER_SILENCE_MS", "3600000");

/// Writes the signing key from `testdata/keys.json` into a new data directory. Generating a key would take most of a
/// test's time.
fn provide_secrets(data_dir: &Path) {
    let directory = store::data_dir::DataDir(data_dir);
    if directory.secrets().exists() {
        return;
    }
    let keys = include_str!("../../../../shared/testdata/keys.json");
    let keys: serde_json::Value = serde_json::from_str(keys).unwrap();
    let half = |name: &str| keys["signer"][name].as_str().unwrap().to_owned();
    let secrets = Secrets {
        client_api_key: KEY.into(),
        worker_invite_secret: format!("{:064x}", getrandom::u64().unwrap()),
        private_key_b64: half("pkcs8"),
        public_key_b64: half("spki"),
    };
    directory.write_secrets(&secrets.to_lines()).unwrap();
}

impl TestServer {
    pub(crate) async fn start() -> Self {
        Self::with(&[]).await
    }

    /// Starts a server with these settings.
    pub(crate) async fn with(values: &[(&str, &str)]) -> Self {
        Self::on(tempfile::tempdir().unwrap(), values).await
    }

    /// Starts a server on a data directory that may have been used before.
    pub(crate) async fn on(directory: TempDir, values: &[(&str, &str)]) -> Self {
        let mut given = Given::default();
        let own = [
            ("DATA_DIR", directory.path().to_str().unwrap()),
            ("CLIENT_API_KEY", KEY),
            ("SHUTDOWN_GRACE_SEC", "1"),
        ];
        let defaults = [("PYTHON_PACKAGES_URL", "off"), NEVER_SILENT];
        for (name, text) in own.iter().chain(values).chain(&defaults) {
            let setting = settings().find(|setting| setting.name == *name);
            given.add(setting.expect("a known setting"), text);
        }
        let config = Config::new(&given).unwrap();
        provide_secrets(&config.store.data_dir);
        let secrets = ServerSecrets::complete(&config.secrets, &config.store.data_dir)
            .unwrap()
            .secrets;
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let server = Server::start(config, &secrets, listener).await.unwrap();
        let url = server.url();
        let stop = CancellationToken::new();
        let stopped = stop.clone();
        Self {
            client: Client::new(&url, KEY),
            url,
            directory,
            running: tokio::spawn(async move { server.run(stopped).await.map(|_| ()) }),
            stop,
        }
    }

    /// Joins a worker with a new invite.
    pub(crate) async fn worker(&self) -> Worker {
        Worker::join(&self.url, &self.client.invite().await).await
    }

    /// Stops the server gracefully, and returns its data directory.
    pub(crate) async fn stop(self) -> TempDir {
        self.stop.cancel();
        self.running.await.unwrap().unwrap();
        self.directory
    }
}
