//! Lookup of a key's quota account, which loads its usage on first use.

use std::collections::BTreeMap;

use http_api::KeyStorage;
use quota::Claim;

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

    /// Measures each claim's usage and quota, and then the usage of every other owner, whose key was revoked. O(n) in the
    /// stored blobs.
    pub async fn storage_of(&self, claims: &[Claim]) -> Result<Vec<KeyStorage>, StoreError> {
        let database = self.measure_results().await?;
        let inventory = self.store.inventory().await?;
        let owners = database.by_key.iter();
        let mut usage = BTreeMap::from_iter(owners.map(|(owner, bytes)| (&**owner, *bytes)));
        for blob in &inventory {
            if let Some(owner) = &blob.owner {
                *usage.entry(owner).or_default() += on_disk(blob).1;
            }
        }
        let mut rows = Vec::new();
        for claim in claims {
            let used_bytes = usage.remove(claim.key.as_str()).unwrap_or_default();
            rows.push(KeyStorage {
                name: key_name(&claim.key),
                used_bytes,
                quota_bytes: claim.most_of(used_bytes + database.free.unwrap_or_default()),
                revoked: false,
            });
        }
        let revoked = usage.into_iter().filter(|(_, used_bytes)| *used_bytes > 0);
        rows.extend(revoked.map(|(owner, used_bytes)| KeyStorage {
            name: key_name(owner),
            used_bytes,
            quota_bytes: 0,
            revoked: true,
        }));
        Ok(rows)
    }
}
