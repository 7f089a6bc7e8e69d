//! The table of devices.

use rusqlite::types::Value;
use shared::caption::DeviceName;
use shared::ids::{Digest32, WorkerId};
use shared::time::UnixMillis;
use shared::wire::{DeviceRecord, Totals};

use super::backend::SqlStore;
use crate::devices::{DeviceScope, DeviceStore, ListedDevice, Visit};
use crate::error::StoreFuture;
use crate::sql::{Param, Params, Row, SqlResult, number};
use crate::tables::worker_ids::worker_id;

/// Devices report their own run times. One that overflowed the column would fail the write for all others.
const MAX_COMPUTE_US: u64 = 1 << 61;

/// Holds unless an admin action has ended the membership of the device `d`, whose last worker is `w`.
const IS_MEMBER: &str = "w.banned_ms IS NULL AND NOT EXISTS (SELECT 1 FROM revoked_invites r WHERE r.jti = d.invite) \
    AND NOT EXISTS (SELECT 1 FROM revoked_tokens t WHERE t.worker = w.id AND t.until_ms > d.generation)";

impl<S: SqlStore> DeviceStore for S {
    fn device(&self, worker: WorkerId) -> StoreFuture<Option<(Digest32, DeviceRecord)>> {
        self.query(move |db| {
            let sql = "SELECT secret_digest, name, coalesce(shards, 0) AS shards, coalesce(compute_us, 0) AS compute_us \
                       FROM workers LEFT JOIN devices USING (secret_digest) WHERE id = $1";
            db.first(sql, &[&worker.as_str()], device_record)
        })
    }

    fn add_totals(&self, totals: Vec<(WorkerId, Totals)>) -> StoreFuture<()> {
        let row = |(worker, it): (WorkerId, Totals)| {
            (
                it.shards,
                it.compute_us.min(MAX_COMPUTE_US),
                worker.to_string(),
            )
        };
        let rows: Vec<_> = totals.into_iter().map(row).collect();
        self.update(move |tx| {
            let sql = "INSERT INTO devices (secret_digest, shards, compute_us) \
                       SELECT secret_digest, $1, $2 FROM workers WHERE id = $3 \
                       ON CONFLICT (secret_digest) DO UPDATE SET shards = devices.shards + excluded.shards, \
                       compute_us = devices.compute_us + excluded.compute_us WHERE devices.compute_us < $4";
            let rows: Vec<_> = rows.iter().map(|it| [&it.0 as &dyn Param, &it.1, &it.2, &MAX_COMPUTE_US]).collect();
            let each: Vec<Params<'_>> = rows.iter().map(|it| &it[..]).collect();
            tx.db.execute_each(sql, &each).map(drop)
        })
    }

    fn name_device(&self, worker: WorkerId, name: Option<DeviceName>) -> StoreFuture<bool> {
        self.update(move |tx| {
            let sql = "INSERT INTO devices (secret_digest, name) SELECT secret_digest, $1 FROM workers WHERE id = $2 \
                       ON CONFLICT (secret_digest) DO UPDATE SET name = excluded.name";
            let name = name.as_ref().map(DeviceName::as_str);
            Ok(tx.db.execute(sql, &[&name, &worker.as_str()])? > 0)
        })
    }

    fn record_visits(&self, visits: Vec<Visit>) -> StoreFuture<()> {
        const SQL: &str = "INSERT INTO devices (secret_digest, worker, invite, device_group, browser, own_name, generation, visited_ms) \
            SELECT secret_digest, id, $2, $3, $4, $5, $6, $7 FROM workers WHERE id = $1 \
            ON CONFLICT (secret_digest) DO UPDATE SET worker = excluded.worker, invite = excluded.invite, \
            device_group = excluded.device_group, browser = excluded.browser, own_name = excluded.own_name, \
            generation = excluded.generation, visited_ms = excluded.visited_ms";
        let row = |visit: Visit| -> [Value; 7] {
            [
                visit.worker.to_string().into(),
                visit.invite.into(),
                visit.group.map(String::from).into(),
                visit.browser.map(String::from).into(),
                visit.name.map(|it| it.as_str().to_owned()).into(),
                number(visit.generation.0).into(),
                number(visit.seen.0).into(),
            ]
        };
        let rows: Vec<_> = visits.into_iter().map(row).collect();
        self.update(move |tx| {
            let rows = rows
                .iter()
                .map(|it| it.each_ref().map(|it| it as &dyn Param));
            let rows: Vec<_> = rows.collect();
            let each: Vec<Params<'_>> = rows.iter().map(|it| &it[..]).collect();
            tx.db.execute_each(SQL, &each).map(drop)
        })
    }

    fn list_devices(&self, scope: DeviceScope, limit: usize) -> StoreFuture<Vec<ListedDevice>> {
        let condition = match scope {
            DeviceScope::Members => IS_MEMBER,
            DeviceScope::Dismissed => &format!("w.banned_ms IS NULL AND NOT ({IS_MEMBER})"),
            DeviceScope::Paused => "d.paused_by IS NOT NULL",
        };
        let sql = format!(
            "SELECT d.secret_digest, name, shards, compute_us, id, invite, device_group, generation, browser, own_name, visited_ms \
             FROM devices d JOIN workers w ON w.id = d.worker AND w.secret_digest = d.secret_digest \
             WHERE {condition} ORDER BY visited_ms DESC, id LIMIT $1"
        );
        self.query(move |db| db.all(&sql, &[&limit], listed_device))
    }

    fn expire_devices(&self, since: UnixMillis) -> StoreFuture<()> {
        self.update(move |tx| {
            let sql = "DELETE FROM devices WHERE secret_digest IN (SELECT secret_digest FROM devices \
                       EXCEPT SELECT secret_digest FROM workers WHERE last_seen_ms >= $1 OR banned_ms IS NOT NULL)";
            tx.db.execute(sql, &[&since.0]).map(drop)
        })
    }
}

fn device_record(row: &Row<'_>) -> SqlResult<(Digest32, DeviceRecord)> {
    let name = row.parsed("name")?;
    let totals = Totals {
        shards: row.get("shards")?,
        compute_us: row.get("compute_us")?,
    };
    let secret = Digest32::from_bytes(row.get("secret_digest")?);
    Ok((secret, DeviceRecord { name, totals }))
}

fn listed_device(row: &Row<'_>) -> SqlResult<ListedDevice> {
    let (secret, record) = device_record(row)?;
    let last_visit = Visit {
        worker: worker_id(row)?,
        // A migrated visit has no invite if that had been evicted.
        invite: row.text("invite")?.unwrap_or_default(),
        group: row.parsed("device_group")?,
        generation: row.time("generation")?,
        browser: row.parsed("browser")?,
        name: row.parsed("own_name")?,
        seen: row.time("visited_ms")?,
    };
    Ok(ListedDevice {
        secret,
        record,
        last_visit,
    })
}
