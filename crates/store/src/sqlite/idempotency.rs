//! Answers that may be given again, as rows.

use rusqlite::{OptionalExtension, params};
use shared::ids::Digest32;

use super::handle::SqliteStore;
use super::writing::Writing;
use crate::error::StoreFuture;
use crate::idempotency::{
    IdempotencyKey, IdempotencyRecord, IdempotencyStore, KEPT_MS, MAX_KEPT, StoredResponse,
};

/// Expired answers that go with each new one, so that they never pile up.
const EXPIRING: u64 = 8;
/// A longer answer counts for several: the disk is that of all keys.
const USUAL_BYTES: u64 = 1024;

impl IdempotencyStore for SqliteStore {
    fn answer(&self, name: IdempotencyKey) -> StoreFuture<Option<StoredResponse>> {
        let oldest = self.clock.running().0.saturating_sub(KEPT_MS);
        self.read(move |connection| {
            let sql = "SELECT request, status, body FROM answers \
                       WHERE owner = ?1 AND route = ?2 AND key = ?3 AND kept_ms > ?4";
            let mut statement = connection.prepare_cached(sql)?;
            let named = params![name.owner, name.route, name.key, oldest];
            let found = statement.query_row(named, |row| {
                Ok(StoredResponse {
                    request: Digest32::from_bytes(row.get("request")?),
                    status: row.get("status")?,
                    body: row.get("body")?,
                })
            });
            found.optional()
        })
    }
}

/// Stores an answer in the transaction of what it tells of.
pub(super) fn keep(writing: &Writing<'_>, named: &IdempotencyRecord) -> rusqlite::Result<()> {
    let (transaction, IdempotencyRecord { name, answer }) = (writing.transaction, named);
    let now = writing.running.0;
    let sql = "DELETE FROM answers WHERE (owner, number) IN \
               (SELECT owner, number FROM answers WHERE kept_ms <= ?1 ORDER BY kept_ms LIMIT ?2)";
    transaction
        .prepare_cached(sql)?
        .execute(params![now.saturating_sub(KEPT_MS), EXPIRING])?;
    // One of the same name is there only if it has expired.
    let sql = "INSERT INTO answers (owner, number, route, key, request, status, body, kept_ms) VALUES \
               (?1, (SELECT coalesce(max(number), 0) + ?8 FROM answers WHERE owner = ?1), ?2, ?3, ?4, ?5, ?6, ?7) \
               ON CONFLICT (owner, route, key) DO UPDATE \
               SET request = ?4, status = ?5, body = ?6, kept_ms = ?7";
    transaction.prepare_cached(sql)?.execute(params![
        name.owner,
        name.route,
        name.key,
        answer.request.as_bytes(),
        answer.status,
        answer.body,
        now,
        1 + answer.body.len() as u64 / USUAL_BYTES
    ])?;
    let sql = "DELETE FROM answers WHERE owner = ?1 \
               AND number <= (SELECT max(number) FROM answers WHERE owner = ?1) - ?2";
    transaction
        .prepare_cached(sql)?
        .execute(params![name.owner, MAX_KEPT])?;
    Ok(())
}
