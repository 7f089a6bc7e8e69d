//! Reaching the database. Not here: whose it is (`hold`), what is in it (`schema`).

use std::future::poll_fn;
use std::sync::Arc;
use std::time::Duration;

use tokio::runtime::{Builder, Runtime};
use tokio::sync::Notify;
use tokio_postgres::{AsyncMessage, Config};

use super::errors::{OpenError, PostgresError};
use super::session::Session;
use super::tls::{self, Connector};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a server may be silent before its connection counts as lost.
const SILENCE: Duration = Duration::from_secs(30);
/// Before each session. A machine that is gone loses its connections, and with them the lock, within half a minute.
/// Statements that take longer have met a lock or a disk that hangs; results of jobs are never acknowledged before they
/// are on the disk.
const MANNERS: &str = "
    SET search_path = cluster;
    SET tcp_keepalives_idle = 10;
    SET tcp_keepalives_interval = 5;
    SET tcp_keepalives_count = 4;
    SET statement_timeout = '30s';
    SET lock_timeout = '10s';
    SELECT set_config('synchronous_commit', 'on', false) WHERE current_setting('synchronous_commit') = 'off'";

/// Where the database is.
#[derive(Debug, Clone)]
pub(super) struct Database {
    config: Arc<Config>,
    connector: Connector,
    runtime: Arc<Background>,
    doorbell: Arc<Notify>,
}

/// Connections go on while the threads that use them are blocked, whatever the server's own tasks do.
#[derive(Debug)]
pub(crate) struct Background(Option<Runtime>);

impl Background {
    pub(super) fn block_on<F: Future>(&self, work: F) -> F::Output {
        self.runtime().block_on(work)
    }

    fn runtime(&self) -> &Runtime {
        self.0.as_ref().expect("it is there until the end")
    }
}

impl Drop for Background {
    /// A runtime must not be waited for where tasks run.
    fn drop(&mut self) {
        if let Some(runtime) = self.0.take() {
            runtime.shutdown_background();
        }
    }
}

impl Database {
    /// Not connected yet. The database calls its connections `name`.
    pub(super) fn new(url: &str, name: &str) -> Result<Self, OpenError> {
        let (url, connector) = tls::of_address(url);
        // What the parser says has no part of the address in it.
        let parsed = url.parse::<Config>();
        let mut config = parsed.map_err(|error| OpenError::Address(error.to_string()))?;
        config
            .application_name(name)
            .connect_timeout(CONNECT_TIMEOUT)
            .tcp_user_timeout(SILENCE)
            .keepalives_idle(SILENCE);
        let runtime = Builder::new_multi_thread()
            .worker_threads(1)
            .thread_name("postgres")
            .enable_all()
            .build()
            .map_err(|error| OpenError::Database(error.to_string()))?;
        Ok(Self {
            config: Arc::new(config),
            connector,
            runtime: Arc::new(Background(Some(runtime))),
            doorbell: Arc::default(),
        })
    }

    /// Rings when a connection is notified of something.
    pub(super) fn doorbell(&self) -> Arc<Notify> {
        Arc::clone(&self.doorbell)
    }

    /// A new connection.
    pub(super) fn connect(&self) -> Result<Session, PostgresError> {
        let connected = self.config.connect(self.connector.0.clone());
        let (client, mut connection) = self.runtime.block_on(connected)?;
        let doorbell = self.doorbell();
        self.runtime.runtime().spawn(async move {
            while let Some(message) = poll_fn(|context| connection.poll_message(context)).await {
                match message {
                    Ok(AsyncMessage::Notification(_)) => doorbell.notify_one(),
                    Ok(_) => {}
                    Err(error) => {
                        return tracing::debug!(%error, "a connection to the database ended");
                    }
                }
            }
        });
        let mut session = Session::new(client, Arc::clone(&self.runtime));
        session.run(MANNERS)?;
        Ok(session)
    }
}
