//! Synchronisation of a node's quota accounting with the blob index that all nodes share.
//!
//! An upload in progress counts only on its own node, so concurrent uploads to several nodes can exceed the quota.

use std::collections::BTreeSet;

use super::error::BlobError;
use super::handle::{BlobStore, blocking};
use super::usage::on_disk;
use crate::{OwnedBlob, Stored};

impl BlobStore {
    /// Waits until this node has added or removed a blob since the previous call returned.
    pub async fn changed(&self) {
        self.changed.notified().await;
    }

    /// Counts the blobs that other nodes have received, and deletes local copies of those that they have removed.
    pub async fn take_stock(&self) -> Result<(), BlobError> {
        if !self.store.may_be_shared() {
            return Ok(());
        }
        let directory = self.directory.clone();
        let listed = blocking(move || Ok(directory.list()?)).await?;
        let here: BTreeSet<Stored> = listed.into_iter().map(|(stored, _)| stored).collect();
        let inventory = self.store.inventory().await?;
        self.usage.replace(&inventory);
        let elsewhere = inventory.iter().filter(|it| !here.contains(&it.stored));
        self.budget.set_remote(elsewhere.map(on_disk));
        let gone = without(here, &inventory);
        if gone.is_empty() {
            return Ok(());
        }
        // A blob's row may not be committed yet, so check again under the lock. If an upload holds the lock, the next
        // call, which that upload triggers, does the cleanup.
        if let Ok(_exclusive) = self.changes.try_write() {
            let gone = without(gone, &self.store.inventory().await?);
            self.remove_bytes(gone.into_iter().collect()).await;
        }
        Ok(())
    }
}

fn without(mut all: BTreeSet<Stored>, inventory: &[OwnedBlob]) -> BTreeSet<Stored> {
    for blob in inventory {
        all.remove(&blob.stored);
    }
    all
}
