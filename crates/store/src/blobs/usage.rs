//! Blob usage per key, so that one key cannot take the whole quota.
//!
//! A key's usage is loaded at its first upload, then tracked here and corrected by `inventory`. A file that several
//! keys uploaded counts for each of them.

use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use quota::Claim;
use tokio::sync::{OnceCell, OwnedMutexGuard};

use crate::blobs::directory::in_blocks;
use crate::{OwnedBlob, Stored};

/// The usage of each key that has uploaded something while it shared the quota with other keys.
#[derive(Debug, Default)]
pub(super) struct UsageByKey(Mutex<HashMap<String, Arc<KeyUsage>>>);

#[derive(Debug, Default)]
pub(super) struct KeyUsage {
    held: Mutex<Held>,
    pub(super) listed: OnceCell<()>,
    /// A lock held while one of the key's uploads is parsed, or queued for parsing.
    parse_lock: Arc<tokio::sync::Mutex<()>>,
}

#[derive(Debug, Default)]
pub(super) struct Held {
    stored: HashMap<Stored, u64>,
    /// The total of `stored` and of uploads in progress.
    pub(super) bytes: u64,
}

/// The key that an upload is charged to. The default charges no key, which suits a server with only one.
#[derive(Debug, Clone, Default)]
pub struct Account {
    pub(super) claim: Claim,
    pub(super) key_usage: Option<Arc<KeyUsage>>,
    /// The blob is a copy from another node, which has already checked it against the quota.
    pub(super) is_for_copy: bool,
}

impl UsageByKey {
    pub(super) fn of(&self, key: &str) -> Arc<KeyUsage> {
        Arc::clone(lock(&self.0).entry(key.into()).or_default())
    }

    /// Returns the bytes of each key whose usage is loaded.
    pub(super) fn totals(&self) -> BTreeMap<String, u64> {
        let keys = lock(&self.0);
        keys.iter()
            .map(|(key, usage)| (key.clone(), usage.held().bytes))
            .collect()
    }

    /// Charges a blob of `bytes` to `owner`.
    pub(super) fn add(&self, owner: &str, stored: Stored, bytes: u64) {
        if let Some(key_usage) = lock(&self.0).get(owner) {
            key_usage.held().add(stored, bytes);
        }
    }

    /// Stops charging a blob to `owner`.
    pub(super) fn remove(&self, owner: &str, stored: Stored) {
        if let Some(key_usage) = lock(&self.0).get(owner) {
            key_usage.held().remove(&[stored]);
        }
    }

    /// Resets each key's usage to that in `inventory`.
    pub(super) fn replace(&self, inventory: &[OwnedBlob]) {
        for (key, key_usage) in lock(&self.0).iter() {
            key_usage.held().replace(owned(inventory, key));
        }
    }

    /// Stops charging deleted blobs to any key.
    pub(super) fn remove_all(&self, removed: &[Stored]) {
        lock(&self.0).retain(|_, key_usage| {
            let is_used = Arc::strong_count(key_usage) > 1;
            let mut held = key_usage.held();
            held.remove(removed);
            is_used || held.bytes > 0
        });
    }
}

impl KeyUsage {
    pub(super) fn held(&self) -> MutexGuard<'_, Held> {
        lock(&self.held)
    }
}

impl Held {
    pub(super) fn add(&mut self, stored: Stored, bytes: u64) {
        self.bytes += bytes;
        self.bytes -= self.stored.insert(stored, bytes).unwrap_or_default();
    }

    pub(super) fn replace(&mut self, all: impl IntoIterator<Item = (Stored, u64)>) {
        self.bytes -= self.stored.drain().map(|(_, bytes)| bytes).sum::<u64>();
        for (stored, bytes) in all {
            self.add(stored, bytes);
        }
    }

    pub(super) fn remove(&mut self, removed: &[Stored]) {
        for stored in removed {
            self.bytes -= self.stored.remove(stored).unwrap_or_default();
        }
    }
}

impl Account {
    /// Returns the account for copies of blobs that another node received.
    pub(super) fn for_copy() -> Self {
        Self {
            is_for_copy: true,
            ..Self::default()
        }
    }

    /// Waits until no other upload of this key is being parsed, so that each key has at most one in the shared queue.
    pub(super) async fn lock_parsing(&self) -> Option<OwnedMutexGuard<()>> {
        Some(
            Arc::clone(&self.key_usage.as_ref()?.parse_lock)
                .lock_owned()
                .await,
        )
    }
}

pub(super) fn owned(inventory: &[OwnedBlob], key: &str) -> impl Iterator<Item = (Stored, u64)> {
    let own = inventory
        .iter()
        .filter(move |it| it.owner.as_deref() == Some(key));
    own.map(on_disk)
}

/// Returns a blob with its disk usage in bytes.
pub(super) const fn on_disk(blob: &OwnedBlob) -> (Stored, u64) {
    let bytes = match blob.stored {
        Stored::File(_) => in_blocks(blob.bytes),
        Stored::Dataset(_) => blob.bytes,
    };
    (blob.stored, bytes)
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[tokio::test]
    async fn each_key_parses_one_upload_at_a_time() {
        let [ada, ben] = [(); 2].map(|()| Account {
            key_usage: Some(Arc::default()),
            ..Account::default()
        });
        let first = ada.lock_parsing().await;
        assert!(ada.lock_parsing().now_or_never().is_none());
        assert!(ben.lock_parsing().now_or_never().is_some());
        drop(first);
        assert!(ada.lock_parsing().now_or_never().is_some());
    }
}
