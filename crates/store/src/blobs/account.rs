//! Lookup of a key's quota account, which loads its usage on first use.

use std::collections::HashMap;

use quota::Claim;
use shared::api::KeyStorage;

use super::error::BlobError;
use super::handle::BlobStore;
use super::usage::{Account, on_disk, owned};
use crate::{StoreError, key_name};

impl BlobStore {
    /// Returns the quota account that a key's upload is charged to.
    pub async fn account(&self, claim: Claim) -> Result<Account, BlobError> {
        if !claim.is_contended {
            return Ok(Account::default());
        }
        let key_usage = self.usage.of(&claim.key);
        let list = async || {
            // The lock prevents a deletion between listing the blobs and recording their sizes.
            let _no_deletions = self.changes.read().await;
            let inventory = self.store.inventory().await?;
            let mut held = key_usage.held();
            for (stored, bytes) in owned(&inventory, &claim.key) {
                held.add(stored, bytes);
            }
            Ok::<_, BlobError>(())
        };
        key_usage.listed.get_or_try_init(list).await?;
        Ok(Account {
            claim,
            key_usage: Some(key_usage),
            is_for_copy: false,
        })
    }

    /// Measures each claim's usage and quota. O(n) in the stored blobs.
    pub async fn storage_of(&self, claims: &[Claim]) -> Result<Vec<KeyStorage>, StoreError> {
        let database = self.measure_results().await?;
        let inventory = self.store.inventory().await?;
        let mut blobs = HashMap::new();
        for blob in &inventory {
            *blobs.entry(blob.owner.as_deref()).or_insert(0) += on_disk(blob).1;
        }
        let measure = |claim: &Claim| {
            let key = claim.key.as_str();
            let used_bytes = database.of_key(key) + blobs.get(&Some(key)).unwrap_or(&0);
            KeyStorage {
                name: key_name(key),
                used_bytes,
                quota_bytes: claim.most_of(used_bytes + database.free.unwrap_or_default()),
            }
        };
        Ok(claims.iter().map(measure).collect())
    }
}
