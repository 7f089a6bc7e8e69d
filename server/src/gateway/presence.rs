//! Registry of connected worker ids, so that two tabs never share one.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use shared::ids::{WorkerId, WorkerSessionId};
use store::IsHere;
use tokio::sync::Notify;

/// Time to wait for the old connection of a reloaded page to close.
const RELOAD_WAIT: Duration = Duration::from_millis(500);

/// The worker ids that have a live socket.
#[derive(Debug, Clone, Default)]
pub(crate) struct Presence {
    shared: Arc<Shared>,
}

#[derive(Debug, Default)]
struct Shared {
    live: Mutex<HashMap<WorkerId, Live>>,
    freed: Notify,
}

#[derive(Debug, Clone, Copy)]
struct Live {
    session: WorkerSessionId,
    connection: u64,
}

/// Holds a worker id until dropped.
#[derive(Debug)]
pub(super) struct Claim {
    shared: Arc<Shared>,
    worker: WorkerId,
    connection: u64,
}

impl Presence {
    /// Returns a predicate for whether a worker is connected at the time of each call.
    pub(crate) fn is_here(&self) -> IsHere {
        let shared = Arc::clone(&self.shared);
        Arc::new(move |worker| shared.lock().contains_key(worker))
    }

    pub(super) fn workers(&self) -> Vec<WorkerId> {
        self.shared.lock().keys().cloned().collect()
    }

    /// Claims a worker id for a connection, replacing any connection of the same session. Returns `None` if another
    /// session still holds the id after `RELOAD_WAIT`.
    pub(super) async fn claim(
        &self,
        worker: &WorkerId,
        session: WorkerSessionId,
        connection: u64,
    ) -> Option<Claim> {
        self.retry_on_release(|| self.try_claim(worker, session, connection))
            .await
    }

    /// Returns whether a connection holds this id, and still does after `RELOAD_WAIT`.
    pub(crate) async fn is_taken(&self, worker: &WorkerId) -> bool {
        let is_free = || (!self.shared.lock().contains_key(worker)).then_some(());
        self.retry_on_release(is_free).await.is_none()
    }

    /// Retries `attempt` whenever an id is released, for up to `RELOAD_WAIT`.
    async fn retry_on_release<T>(&self, attempt: impl Fn() -> Option<T>) -> Option<T> {
        let done = async {
            loop {
                let freed = self.shared.freed.notified();
                tokio::pin!(freed);
                freed.as_mut().enable();
                if let Some(done) = attempt() {
                    return done;
                }
                freed.await;
            }
        };
        tokio::time::timeout(RELOAD_WAIT, done).await.ok()
    }

    fn try_claim(
        &self,
        worker: &WorkerId,
        session: WorkerSessionId,
        connection: u64,
    ) -> Option<Claim> {
        let mut live = self.shared.lock();
        if live.get(worker).is_some_and(|live| live.session != session) {
            return None;
        }
        Some(self.insert(&mut live, worker, session, connection))
    }

    /// Claims `worker` for a connection, displacing its current holder.
    pub(super) fn take_over(
        &self,
        worker: &WorkerId,
        session: WorkerSessionId,
        connection: u64,
    ) -> Claim {
        let mut live = self.shared.lock();
        self.insert(&mut live, worker, session, connection)
    }

    fn insert(
        &self,
        live: &mut HashMap<WorkerId, Live>,
        worker: &WorkerId,
        session: WorkerSessionId,
        connection: u64,
    ) -> Claim {
        let entry = Live {
            session,
            connection,
        };
        live.insert(worker.clone(), entry);
        Claim {
            shared: Arc::clone(&self.shared),
            worker: worker.clone(),
            connection,
        }
    }
}

impl Drop for Claim {
    fn drop(&mut self) {
        let mut live = self.shared.lock();
        if live
            .get(&self.worker)
            .is_some_and(|live| live.connection == self.connection)
        {
            live.remove(&self.worker);
            drop(live);
            self.shared.freed.notify_waiters();
        }
    }
}

impl Shared {
    fn lock(&self) -> MutexGuard<'_, HashMap<WorkerId, Live>> {
        self.live.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn worker() -> WorkerId {
        "worker-ab12cd".parse().unwrap()
    }

    const FIRST: WorkerSessionId = WorkerSessionId::from_bytes([1; 16]);
    const SECOND: WorkerSessionId = WorkerSessionId::from_bytes([2; 16]);

    #[tokio::test(start_paused = true)]
    async fn an_id_has_one_live_session() {
        let presence = Presence::default();
        let held = presence.claim(&worker(), FIRST, 1).await;
        assert!(held.is_some());
        assert!(presence.claim(&worker(), SECOND, 2).await.is_none());
    }

    #[tokio::test(start_paused = true)]
    async fn a_reloaded_page_gets_its_id_when_the_old_socket_ends() {
        let presence = Presence::default();
        let held = presence.claim(&worker(), FIRST, 1).await;
        let reloaded = tokio::spawn({
            let presence = presence.clone();
            async move { presence.claim(&worker(), SECOND, 2).await }
        });
        tokio::task::yield_now().await;
        drop(held);
        assert!(reloaded.await.unwrap().is_some());
    }

    #[tokio::test(start_paused = true)]
    async fn a_replaced_socket_does_not_free_its_successors_id() {
        let presence = Presence::default();
        let old = presence.claim(&worker(), FIRST, 1).await;
        let resumed = presence.claim(&worker(), FIRST, 2).await;
        drop(old);
        assert!(presence.claim(&worker(), SECOND, 3).await.is_none());
        drop(resumed);
        assert!(presence.claim(&worker(), SECOND, 4).await.is_some());
    }
}
