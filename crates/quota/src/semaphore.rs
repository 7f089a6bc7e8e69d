//! A semaphore per key, such as an address or an API key.

use std::collections::HashMap;
use std::hash::Hash;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

type Semaphores<K> = Mutex<HashMap<K, Arc<Semaphore>>>;

/// Limits concurrency for each key separately. A key takes memory only while somebody holds or awaits a permit for it.
#[derive(Debug)]
pub struct KeyedSemaphore<K> {
    permits: usize,
    semaphores: Arc<Semaphores<K>>,
}

/// One permit of a [`KeyedSemaphore`], returned on drop.
#[derive(Debug)]
pub struct Permit<K: Eq + Hash> {
    // Field order matters: `_cleanup` can remove the entry only after the permit has been dropped.
    _permit: OwnedSemaphorePermit,
    _cleanup: Cleanup<K>,
}

/// Removes a key's entry on drop, unless others still use it.
#[derive(Debug)]
struct Cleanup<K: Eq + Hash> {
    semaphores: Arc<Semaphores<K>>,
    key: K,
}

/// One permit per key: a keyed mutex.
impl<K: Clone + Eq + Hash> Default for KeyedSemaphore<K> {
    fn default() -> Self {
        Self::new(1)
    }
}

impl<K: Clone + Eq + Hash> KeyedSemaphore<K> {
    /// Creates a semaphore with `permits` permits for each key.
    pub fn new(permits: usize) -> Self {
        Self {
            permits: permits.min(Semaphore::MAX_PERMITS),
            semaphores: Arc::default(),
        }
    }

    /// Waits for a permit, first come first served. Callers bound the queue: each waiter has a connection.
    pub async fn acquire(&self, key: K) -> Permit<K> {
        let (cleanup, semaphore) = self.entry(key);
        let permit = semaphore.acquire_owned().await;
        Permit {
            _permit: permit.expect("the semaphore is never closed"),
            _cleanup: cleanup,
        }
    }

    /// Takes a permit if the key has one left.
    pub fn try_acquire(&self, key: K) -> Option<Permit<K>> {
        let (cleanup, semaphore) = self.entry(key);
        Some(Permit {
            _permit: semaphore.try_acquire_owned().ok()?,
            _cleanup: cleanup,
        })
    }

    /// Whether the key has a permit left.
    pub fn has_capacity(&self, key: K) -> bool {
        let semaphores = lock(&self.semaphores);
        semaphores
            .get(&key)
            .map_or(self.permits, |it| it.available_permits())
            > 0
    }

    fn entry(&self, key: K) -> (Cleanup<K>, Arc<Semaphore>) {
        let create = || Arc::new(Semaphore::new(self.permits));
        let semaphore = Arc::clone(
            lock(&self.semaphores)
                .entry(key.clone())
                .or_insert_with(create),
        );
        let semaphores = Arc::clone(&self.semaphores);
        (Cleanup { semaphores, key }, semaphore)
    }
}

impl<K: Eq + Hash> Drop for Cleanup<K> {
    fn drop(&mut self) {
        let mut semaphores = lock(&self.semaphores);
        if semaphores
            .get(&self.key)
            .is_some_and(|it| Arc::strong_count(it) == 1)
        {
            semaphores.remove(&self.key);
        }
    }
}

fn lock<K>(semaphores: &Semaphores<K>) -> MutexGuard<'_, HashMap<K, Arc<Semaphore>>> {
    semaphores.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[tokio::test]
    async fn a_full_key_does_not_delay_another() {
        let limit = KeyedSemaphore::new(2);
        let (first, _second) = (limit.acquire("ada").await, limit.acquire("ada").await);
        assert!(!limit.has_capacity("ada") && limit.has_capacity("ben"));
        assert!(limit.acquire("ada").now_or_never().is_none());
        assert!(limit.try_acquire("ada").is_none());
        assert!(limit.acquire("ben").now_or_never().is_some());
        drop(first);
        assert!(limit.try_acquire("ada").is_some());
    }

    #[test]
    fn key_is_removed_after_last_permit_or_waiter() {
        let limit = KeyedSemaphore::default();
        let held = limit.try_acquire("ada").unwrap();
        let mut waiter = Box::pin(limit.acquire("ada"));
        assert!((&mut waiter).now_or_never().is_none());
        drop(held);
        assert!(limit.try_acquire("ada").is_none(), "the waiter is next");
        drop(waiter);
        assert!(lock(&limit.semaphores).is_empty());
    }
}
