//! Named API keys. `CLIENT_API_KEY` is a setting and is not stored.

use http_api::KeyRole;
use setup::mnemonic::ClientKey;
use shared::time::UnixMillis;

use crate::error::StoreFuture;
use crate::random;

/// A character that no key name may contain.
const SUFFIX_SEPARATOR: char = '#';

/// Returns a unique owner for a new key, so that it inherits nothing from a revoked key of the same name.
pub fn new_owner(name: &str) -> String {
    let suffix = u64::from_le_bytes(random::bytes());
    format!("{name}{SUFFIX_SEPARATOR}{suffix:016x}")
}

/// Returns the name of an owner's key, or `None` for `CLIENT_API_KEY`.
pub fn key_name(owner: &str) -> Option<String> {
    let name = owner.split(SUFFIX_SEPARATOR).next()?;
    (!name.is_empty()).then(|| name.to_owned())
}

pub trait KeyStore {
    /// Returns all keys, sorted by name.
    fn keys(&self) -> StoreFuture<Vec<StoredKey>>;

    /// Stores a key. Returns false if its name is taken.
    fn add_key(&self, key: StoredKey) -> StoreFuture<bool>;

    /// Deletes a key, and returns whether it existed. Its jobs, files and datasets remain.
    fn remove_key(&self, name: String) -> StoreFuture<bool>;
}

/// A named API key, of which only digests are stored.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredKey {
    pub name: String,
    /// The owner of the key's jobs, files and sessions: from [`new_owner`], or for keys of earlier releases the name.
    pub owner: String,
    pub role: KeyRole,
    pub key: ClientKey,
    pub created_at: UnixMillis,
}
