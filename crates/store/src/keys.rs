//! Named API keys. `CLIENT_API_KEY` is a setting and is not stored.

use shared::api::KeyRole;
use shared::mnemonic::ClientKey;
use shared::time::UnixMillis;

use crate::error::StoreFuture;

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
    pub role: KeyRole,
    pub key: ClientKey,
    pub created_at: UnixMillis,
}
