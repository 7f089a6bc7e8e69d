//! Idempotency records: responses that are replayed for a repeated `Idempotency-Key`. Each is stored in the transaction
//! of the change that it reports.

use shared::ids::Digest32;

use crate::error::StoreFuture;

/// How long a response is replayed, in running time.
pub const KEPT_MS: u64 = 24 * 3600 * 1000;
/// The limit on records per API key. The oldest are deleted first.
pub const MAX_KEPT: u64 = 100_000;

pub trait IdempotencyStore {
    /// Returns the response stored for this idempotency key within the last [`KEPT_MS`].
    fn stored_response(&self, name: IdempotencyKey) -> StoreFuture<Option<StoredResponse>>;

    /// Deletes the idempotency records that are older than [`KEPT_MS`], so that they no longer count against storage
    /// quotas.
    fn expire_responses(&self) -> StoreFuture<()>;
}

/// The lookup key of an idempotency record.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct IdempotencyKey {
    /// The name of the caller's API key.
    pub owner: String,
    /// Method and path.
    pub route: String,
    /// The value of the `Idempotency-Key` header.
    pub key: String,
}

/// A response, with the digest of the request that produced it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredResponse {
    /// SHA-256 of the request.
    pub request: Digest32,
    pub status: u16,
    /// JSON.
    pub body: String,
}

/// A response to store, with its lookup key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IdempotencyRecord {
    pub name: IdempotencyKey,
    pub response: StoredResponse,
}
