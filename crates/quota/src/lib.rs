//! Concurrency limits and fair shares, by key. Used by the server and by the blob store.

mod semaphore;
mod shares;

pub use semaphore::{KeyedSemaphore, Permit};
pub use shares::{Claim, FairQuota, QuotaError};
