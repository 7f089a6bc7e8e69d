//! The table of devices.

use shared::caption::DeviceName;
use shared::ids::{Digest32, WorkerId};
use shared::time::UnixMillis;
use shared::wire::{DeviceRecord, Totals};

use super::backend::SqlStore;
use crate::devices::DeviceStore;
use crate::error::StoreFuture;
use crate::sql::{Param, Params};

/// Devices report their own run times. One that overflowed the column would fail the write for all others.
const MAX_COMPUTE_US: u64 = 1 << 61;

impl<S: SqlStore> DeviceStore for S {
    fn device(&self, worker: WorkerId) -> StoreFuture<Option<(Digest32, DeviceRecord)>> {
        self.query(move |db| {
            let sql = "SELECT secret_digest, name, coalesce(shards, 0) AS shards, coalesce(compute_us, 0) AS compute_us \
                       FROM workers LEFT JOIN devices USING (secret_digest) WHERE id = $1";
            db.first(sql, &[&worker.as_str()], |row| {
                let name = row.text("name")?.map(DeviceName::try_from).transpose()?;
                let totals = Totals { shards: row.get("shards")?, compute_us: row.get("compute_us")? };
                let secret = Digest32::from_bytes(row.get("secret_digest")?);
                Ok((secret, DeviceRecord { name, totals }))
            })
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

    fn expire_devices(&self, since: UnixMillis) -> StoreFuture<()> {
        self.update(move |tx| {
            let sql = "DELETE FROM devices WHERE secret_digest IN (SELECT secret_digest FROM devices \
                       EXCEPT SELECT secret_digest FROM workers WHERE last_seen_ms >= $1)";
            tx.db.execute(sql, &[&since.0]).map(drop)
        })
    }
}
