//! Connections to PostgreSQL and their session settings.

use std::future::poll_fn;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Notify;
use tokio_postgres::{AsyncMessage, Config};
use tokio_postgres_rustls::MakeRustlsConnect;

use super::address::Address;
use super::connection::{Background, PgConnection};
use super::errors::{OpenError, PostgresError};
use crate::error::StoreError;
use crate::pool::Connector;

/// Rounds of the pooler check. Other clients of a busy pool can hide the pooler from a single round.
const POOLER_PROBES: usize = 3;
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// The time without a response from PostgreSQL after which a connection counts as lost.
const SILENCE: Duration = Duration::from_secs(30);
/// Statements run on each new connection. Keepalives release a dead machine's connections and locks within 30 s. The
/// timeouts end statements that are stuck on a lock or a hung disk. Synchronous commit ensures that no result is
/// acknowledged before it is on disk.
const SESSION_SETTINGS: &str = "
    SET search_path = cluster;
    SET tcp_keepalives_idle = 10;
    SET tcp_keepalives_interval = 5;
    SET tcp_keepalives_count = 4;
    SET statement_timeout = '30s';
    SET lock_timeout = '10s';
    SELECT set_config('synchronous_commit', 'on', false) WHERE current_setting('synchronous_commit') = 'off'";

/// The parameters for connecting to the database.
#[derive(Debug, Clone)]
pub(super) struct Database {
    config: Arc<Config>,
    tls: rustls::ClientConfig,
    runtime: Arc<Background>,
    doorbell: Arc<Notify>,
}

impl Database {
    /// Parses `url` without connecting. `name` becomes the `application_name` of each connection.
    pub(super) fn new(url: &str, name: &str) -> Result<Self, OpenError> {
        let address = Address::parse(url, |name| std::env::var(name).ok());
        let Address { mut config, tls } = address.map_err(OpenError::Address)?;
        let tls = tls
            .client_config()
            .map_err(|error| OpenError::Database(error.to_string()))?;
        let runtime =
            Background::start().map_err(|error| OpenError::Database(error.to_string()))?;
        config
            .application_name(name)
            .connect_timeout(CONNECT_TIMEOUT)
            .tcp_user_timeout(SILENCE)
            .keepalives_idle(SILENCE);
        Ok(Self {
            config: Arc::new(config),
            tls,
            runtime: Arc::new(runtime),
            doorbell: Arc::default(),
        })
    }

    /// Returns the signal that is raised when any connection receives a `NOTIFY`.
    pub(super) fn doorbell(&self) -> Arc<Notify> {
        Arc::clone(&self.doorbell)
    }

    /// Connects, after making sure that no pooler shares server connections between clients. Settings, prepared
    /// statements and `LISTEN` would then get lost at unpredictable times.
    pub(super) fn connect_checked(&self) -> Result<PgConnection, OpenError> {
        let sessions = [self.connect_bare()?, self.connect_bare()?];
        let mut backends = [None, None];
        // A pooler that reuses its newest connection gives both the same backend; one that rotates changes it.
        for index in [0, 0, 1, 1].repeat(POOLER_PROBES) {
            let backend = sessions[index].backend_pid()?;
            if *backends[index].get_or_insert_with(|| backend.clone()) != backend
                || backends[0] == backends[1]
            {
                return Err(OpenError::Pooler);
            }
        }
        let [mut connection, _] = sessions;
        connection.run(SESSION_SETTINGS)?;
        Ok(connection)
    }

    /// Connects to the first listed host that accepts writes.
    pub(super) fn connect(&self) -> Result<PgConnection, PostgresError> {
        let mut connection = self.connect_bare()?;
        connection.run(SESSION_SETTINGS)?;
        Ok(connection)
    }

    fn connect_bare(&self) -> Result<PgConnection, PostgresError> {
        let connected = self
            .config
            .connect(MakeRustlsConnect::new(self.tls.clone()));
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
        Ok(PgConnection::new(client, Arc::clone(&self.runtime)))
    }
}

impl Connector for Database {
    type Connection = PgConnection;
    type Error = PostgresError;

    fn open(&self) -> Result<PgConnection, StoreError> {
        self.connect().map_err(|error| self.report(&error))
    }

    fn is_usable(connection: &PgConnection) -> bool {
        !connection.is_closed()
    }

    fn classify(&self, error: &PostgresError) -> StoreError {
        error.kind()
    }
}
