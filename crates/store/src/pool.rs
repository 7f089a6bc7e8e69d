//! A pool of blocking connections for read-only queries.

// This one pool serves both databases. The manager trait and error mapping of deadpool or r2d2 would be as long.

use std::fmt::{Debug, Display};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::Semaphore;

use crate::error::{StoreError, StoreFuture};

const MAX_CONNECTIONS: usize = 4;

/// A source of connections to one database.
pub(crate) trait Connector: Debug + Send + Sync + 'static {
    type Connection: Debug + Send;
    type Error: Display;

    fn open(&self) -> Result<Self::Connection, StoreError>;

    fn is_usable(_: &Self::Connection) -> bool {
        true
    }

    fn classify(&self, error: &Self::Error) -> StoreError;

    /// Logs and classifies an error.
    fn report(&self, error: &Self::Error) -> StoreError {
        let kind = self.classify(error);
        tracing::error!(%error, "a query failed: {kind}");
        kind
    }
}

#[derive(Debug)]
pub(crate) struct Pool<C: Connector> {
    idle: Mutex<Vec<C::Connection>>,
    /// Dropped after the connections: SQLite's connector holds the file open, and closing that releases their locks.
    connector: C,
    permits: Arc<Semaphore>,
}

impl<C: Connector> Pool<C> {
    pub(crate) fn new(connector: C) -> Arc<Self> {
        Arc::new(Self {
            idle: Mutex::default(),
            connector,
            permits: Arc::new(Semaphore::new(MAX_CONNECTIONS)),
        })
    }

    /// Runs a query on a blocking thread. A connection that fails is not reused.
    pub(crate) fn read<T: Send + 'static>(
        self: &Arc<Self>,
        query: impl FnOnce(&mut C::Connection) -> Result<T, C::Error> + Send + 'static,
    ) -> StoreFuture<T> {
        let pool = Arc::clone(self);
        Box::pin(async move {
            let permit = Arc::clone(&pool.permits).acquire_owned().await;
            let task = tokio::task::spawn_blocking(move || {
                let _permit = permit;
                let idle = pool.idle().pop().filter(C::is_usable);
                let mut connection = idle.map_or_else(|| pool.connector.open(), Ok)?;
                let value =
                    query(&mut connection).map_err(|error| pool.connector.report(&error))?;
                pool.idle().push(connection);
                Ok(value)
            });
            task.await.unwrap_or(Err(StoreError::Failed))
        })
    }

    fn idle(&self) -> MutexGuard<'_, Vec<C::Connection>> {
        self.idle.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
