//! The table of idempotency records.

use shared::ids::Digest32;
use shared::time::UnixMillis;

use super::backend::SqlStore;
use crate::error::StoreFuture;
use crate::idempotency::{
    IdempotencyKey, IdempotencyRecord, IdempotencyStore, KEPT_MS, MAX_KEPT, StoredResponse,
};
use crate::sql::{Params, Sql, SqlResult};

/// In SQLite a record counts once more for each multiple of this size.
const USUAL_BYTES: usize = 1024;

impl<S: SqlStore> IdempotencyStore for S {
    fn stored_response(&self, name: IdempotencyKey) -> StoreFuture<Option<StoredResponse>> {
        let oldest = self.running().0.saturating_sub(KEPT_MS);
        self.query(move |db| {
            let sql = "SELECT request, status, body FROM answers \
                       WHERE owner = $1 AND route = $2 AND key = $3 AND kept_ms > $4";
            db.first(
                sql,
                &[&name.owner, &name.route, &name.key, &oldest],
                |row| {
                    Ok(StoredResponse {
                        request: Digest32::from_bytes(row.get("request")?),
                        status: row.get("status")?,
                        body: row.text("body")?.unwrap_or_default(),
                    })
                },
            )
        })
    }

    fn expire_responses(&self) -> StoreFuture<()> {
        self.update(|tx| {
            let oldest = tx.running.0.saturating_sub(KEPT_MS);
            tx.db
                .execute("DELETE FROM answers WHERE kept_ms <= $1", &[&oldest])
                .map(drop)
        })
    }
}

/// Stores a record in the transaction of the change that it reports.
pub(crate) fn keep(
    db: &mut dyn Sql,
    record: &IdempotencyRecord,
    running: UnixMillis,
) -> SqlResult<()> {
    let IdempotencyRecord { name, response } = record;
    // Nodes insert concurrently, so PostgreSQL numbers the rows from a sequence that all owners share.
    let weight = 1 + response.body.len() / USUAL_BYTES;
    let (column, number, oldest) = match db.is_shared() {
        true => (
            "",
            "",
            "(SELECT number FROM answers WHERE owner = $1 ORDER BY number DESC LIMIT 1 OFFSET $2)",
        ),
        false => (
            ", number",
            ", (SELECT coalesce(max(number), 0) + $8 FROM answers WHERE owner = $1)",
            "(SELECT max(number) FROM answers WHERE owner = $1) - $2",
        ),
    };
    // A record with the same key exists only if it has expired.
    let sql = format!(
        "INSERT INTO answers (owner, route, key, request, status, body, kept_ms{column}) \
         VALUES ($1, $2, $3, $4, $5, $6, $7{number}) ON CONFLICT (owner, route, key) \
         DO UPDATE SET request = $4, status = $5, body = $6, kept_ms = $7"
    );
    let request = response.request.as_bytes();
    let values: Params<'_> = &[
        &name.owner,
        &name.route,
        &name.key,
        request,
        &response.status,
        &response.body,
        &running.0,
        &weight,
    ];
    db.execute(
        &sql,
        &values[..values.len() - usize::from(number.is_empty())],
    )?;
    let sql = format!("DELETE FROM answers WHERE owner = $1 AND number <= {oldest}");
    db.execute(&sql, &[&name.owner, &MAX_KEPT]).map(drop)
}
