//! Answers that may be given again, as rows.

use shared::ids::Digest32;

use super::errors::PostgresError;
use super::handle::{PostgresStore, Writing};
use super::session::{Columns, number};
use crate::error::StoreFuture;
use crate::error::corrupt;
use crate::idempotency::{
    IdempotencyKey, IdempotencyRecord, IdempotencyStore, KEPT_MS, MAX_KEPT, StoredResponse,
};

/// Expired answers that go with each new one, so that they never pile up.
const EXPIRING: i64 = 8;

impl IdempotencyStore for PostgresStore {
    fn answer(&self, name: IdempotencyKey) -> StoreFuture<Option<StoredResponse>> {
        let oldest = number(self.clock.running().0.saturating_sub(KEPT_MS));
        self.read(move |session| {
            let sql = "SELECT request, status, body FROM answers \
                       WHERE owner = $1 AND route = $2 AND key = $3 AND kept_ms > $4";
            let IdempotencyKey { owner, route, key } = &name;
            session.first(sql, &[owner, route, key, &oldest], |row| {
                let status: i32 = row.value("status")?;
                Ok(StoredResponse {
                    request: Digest32::from_bytes(row.id("request")?),
                    status: u16::try_from(status).map_err(corrupt)?,
                    body: String::from_utf8(row.value("body")?).map_err(corrupt)?,
                })
            })
        })
    }
}

/// Stores an answer in the transaction of what it tells of.
pub(super) fn keep(
    writing: &mut Writing<'_>,
    named: &IdempotencyRecord,
) -> Result<(), PostgresError> {
    let (now, IdempotencyRecord { name, answer }) = (writing.running.0, named);
    let session = &mut *writing.session;
    let sql = "DELETE FROM answers WHERE (owner, route, key) IN \
               (SELECT owner, route, key FROM answers WHERE kept_ms <= $1 ORDER BY kept_ms LIMIT $2)";
    session.execute(sql, &[&number(now.saturating_sub(KEPT_MS)), &EXPIRING])?;
    // One of the same name is there only if it has expired.
    let sql = "INSERT INTO answers (owner, route, key, request, status, body, kept_ms) \
               VALUES ($1, $2, $3, $4, $5, $6, $7) ON CONFLICT (owner, route, key) DO UPDATE \
               SET request = $4, status = $5, body = $6, kept_ms = $7";
    session.execute(
        sql,
        &[
            &name.owner,
            &name.route,
            &name.key,
            &answer.request.as_bytes().as_slice(),
            &i32::from(answer.status),
            &answer.body.as_bytes(),
            &number(now),
        ],
    )?;
    // Numbers are taken from one row for all owners: those of one have gaps, so that fewer may be kept.
    let sql = "DELETE FROM answers WHERE owner = $1 AND number <= \
               (SELECT number FROM answers WHERE owner = $1 ORDER BY number DESC OFFSET $2 LIMIT 1)";
    session.execute(sql, &[&name.owner, &number(MAX_KEPT)])?;
    Ok(())
}
