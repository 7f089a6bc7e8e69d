//! Queries that run on their own.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::Semaphore;

use super::connect::Database;
use super::errors::PostgresError;
use super::session::Session;
use crate::error::{StoreError, StoreFuture};

/// Queries that run at the same time.
const MAX_READERS: usize = 4;

/// Connections that only read.
#[derive(Debug, Clone)]
pub(super) struct Readers {
    database: Database,
    idle: Arc<Mutex<Vec<Session>>>,
    permits: Arc<Semaphore>,
}

impl Readers {
    pub(super) fn new(database: Database) -> Self {
        Self {
            database,
            idle: Arc::default(),
            permits: Arc::new(Semaphore::new(MAX_READERS)),
        }
    }

    /// Runs a query on a thread that may block.
    pub(super) fn read<T: Send + 'static>(
        &self,
        query: impl FnOnce(&mut Session) -> Result<T, PostgresError> + Send + 'static,
    ) -> StoreFuture<T> {
        let readers = self.clone();
        Box::pin(async move {
            let permit = Arc::clone(&readers.permits).acquire_owned().await;
            let answer = tokio::task::spawn_blocking(move || {
                let _permit = permit;
                readers.run(query).map_err(|error| {
                    let kind = error.kind();
                    tracing::error!(%error, "a query failed: {kind}");
                    kind
                })
            });
            answer.await.unwrap_or(Err(StoreError::Failed))
        })
    }

    fn run<T>(
        &self,
        query: impl FnOnce(&mut Session) -> Result<T, PostgresError>,
    ) -> Result<T, PostgresError> {
        let idle = self.lock().pop().filter(|session| !session.is_closed());
        let mut session = match idle {
            Some(session) => session,
            None => self.database.connect()?,
        };
        let answer = query(&mut session)?;
        self.lock().push(session);
        Ok(answer)
    }

    fn lock(&self) -> MutexGuard<'_, Vec<Session>> {
        self.idle.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
