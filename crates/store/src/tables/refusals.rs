//! The table of refusals.

use http_api::{IsoTime, Refusal};
use shared::group::GroupName;
use shared::ids::WorkerId;
use shared::time::UnixMillis;

use super::backend::SqlStore;
use crate::error::StoreFuture;
use crate::refusals::{MAX_REFUSALS, MAX_REFUSALS_PER_INVITE, NewRefusal, RefusalStore};
use crate::sql::{Params, Sql, SqlResult};

const KEY: &str = "invite, worker, browser, reason";

impl<S: SqlStore> RefusalStore for S {
    fn add_refusal(&self, refusal: NewRefusal) -> StoreFuture<()> {
        let sql = format!(
            "INSERT INTO refusals ({KEY}, device_group, detail, refused_ms, reports) VALUES ($1, $2, $3, $4, $5, $6, $7, 1) \
             ON CONFLICT ({KEY}) DO UPDATE SET detail = excluded.detail, refused_ms = excluded.refused_ms, \
             reports = refusals.reports + 1"
        );
        self.update(move |tx| {
            let values: Params<'_> = &[
                &refusal.invite,
                &refusal.worker.as_ref().map_or("", WorkerId::as_str),
                &refusal.browser.map_or_default(String::from),
                &refusal.reason.to_string(),
                &refusal.group.as_ref().map(GroupName::as_str),
                &refusal.detail.as_str(),
                &refusal.at.0,
            ];
            tx.db.execute(&sql, values)?;
            keep_newest(tx.db, "PARTITION BY invite", MAX_REFUSALS_PER_INVITE)?;
            keep_newest(tx.db, "", MAX_REFUSALS)
        })
    }

    fn refusals(&self, since: UnixMillis) -> StoreFuture<Vec<Refusal>> {
        let sql = format!(
            "SELECT {KEY}, device_group, detail, refused_ms, reports FROM refusals \
             WHERE refused_ms >= $1 ORDER BY refused_ms DESC, {KEY}"
        );
        self.query(move |db| {
            db.all(&sql, &[&since.0], |row| {
                Ok(Refusal {
                    reason: row.get::<String>("reason")?.parse()?,
                    detail: row.parsed("detail")?.unwrap_or_default(),
                    browser: row.parsed("browser")?,
                    worker_id: row.parsed("worker")?,
                    group: row.parsed("device_group")?,
                    count: row.get("reports")?,
                    refused_at: IsoTime(row.time("refused_ms")?),
                })
            })
        })
    }
}

fn keep_newest(db: &mut dyn Sql, partition: &str, limit: usize) -> SqlResult<()> {
    let sql = format!(
        "DELETE FROM refusals WHERE ({KEY}) IN (SELECT {KEY} FROM \
         (SELECT *, row_number() OVER ({partition} ORDER BY refused_ms DESC) AS nth FROM refusals) ranked WHERE nth > $1)"
    );
    db.execute(&sql, &[&limit]).map(drop)
}
