//! Named API keys. `CLIENT_API_KEY` is a setting and is not stored.

use shared::api::KeyRole;
use shared::mnemonic::ClientKey;
use shared::time::UnixMillis;

use crate::error::StoreFuture;
use crate::random;

/// No name contains it.
const SUFFIX_SEPARATOR: char = '#';

/// A unique owner for a new key, so that it inherits nothing from a revoked key of the same name.
pub fn new_owner(name: &str) -> String {
    let suffix = u64::from_le_bytes(random::bytes());
    format!("{name}{SUFFIX_SEPARATOR}{suffix:016x}")
}

/// The name of an owner's key; `None` for `CLIENT_API_KEY`.
pub fn key_name(owner: &str) -> Option<String> {
    let name = owner.split(SUFFIX_SEPARATOR).next()?;
    (!name.is_empty()).then(|| name.to_owned())
}

/// What a store does for keys.
pub trait KeyStore {
    /// All keys, in order of their names.
    fn keys(&self) -> StoreFuture<Vec<StoredKey>>;

    /// Stores a key, unless one of that name is there; whether it did.
    fn add_key(&self, key: StoredKey) -> StoreFuture<bool>;

    /// Forgets a key; whether it was there. What was made with it stays.
    fn remove_key(&self, name: String) -> StoreFuture<bool>;
}

/// A key, of which only digests are kept.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredKey {
    pub name: String,
    /// The owner of the key's jobs, files and sessions: from [`new_owner`], or for keys of earlier releases the name.
    pub owner: String,
    pub role: KeyRole,
    pub key: ClientKey,
    pub created_at: UnixMillis,
}
