//! Lookup of a key's quota account, which loads its usage on first use.

use quota::Claim;

use super::error::BlobError;
use super::handle::BlobStore;
use super::usage::{Account, owned};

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
}
