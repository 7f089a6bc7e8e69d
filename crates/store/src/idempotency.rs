//! Idempotency records: responses that are replayed for a repeated `Idempotency-Key`. Each is stored in the transaction
//! of the change that it reports.

use shared::ids::Digest32;

use crate::error::StoreFuture;

/// How long an answer is given again, by the running time, in milliseconds.
pub const KEPT_MS: u64 = 24 * 3600 * 1000;
/// Answers that are kept for one caller; the oldest go.
pub const MAX_KEPT: u64 = 100_000;

/// What a store does for requests that come again.
pub trait IdempotencyStore {
    /// The answer that a request with this name was given within [`KEPT_MS`].
    fn answer(&self, name: IdempotencyKey) -> StoreFuture<Option<StoredResponse>>;
}

/// What an answer is found by.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct IdempotencyKey {
    /// Who asked: the name of a key.
    pub owner: String,
    /// Method and path.
    pub route: String,
    /// The `Idempotency-Key`.
    pub key: String,
}

/// An answer, and what it answered.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredResponse {
    /// SHA-256 of what was asked.
    pub request: Digest32,
    pub status: u16,
    /// JSON.
    pub body: String,
}

/// An answer on its way into the store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IdempotencyRecord {
    pub name: IdempotencyKey,
    pub answer: StoredResponse,
}
