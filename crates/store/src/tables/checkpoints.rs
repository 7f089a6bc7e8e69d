//! The table of checkpoints.

use shared::ids::JobId;

use super::backend::SqlStore;
use crate::checkpoints::{CheckpointKey, CheckpointStore, ListedCheckpoint};
use crate::error::StoreFuture;

impl<S: SqlStore> CheckpointStore for S {
    fn put_checkpoint(&self, key: CheckpointKey, data: Vec<u8>) -> StoreFuture<bool> {
        self.update(move |tx| {
            let sql = "INSERT INTO checkpoints (job, shard, device, owner, data) \
                       SELECT j.id, $2, $3, j.owner, $4 FROM jobs j JOIN job_states s ON s.job = j.id \
                       WHERE j.id = $1 AND s.outcome IS NULL \
                       ON CONFLICT (job, shard, device) DO UPDATE SET data = excluded.data \
                       WHERE checkpoints.data <> excluded.data";
            let changed = tx.db.execute(sql, &[key.job.as_bytes(), &key.shard, &device(key), &data])?;
            Ok(changed > 0)
        })
    }

    fn checkpoint(&self, key: CheckpointKey) -> StoreFuture<Option<Vec<u8>>> {
        self.query(move |db| {
            let sql = "SELECT data FROM checkpoints WHERE job = $1 AND shard = $2 AND device = $3";
            db.first(
                sql,
                &[key.job.as_bytes(), &key.shard, &device(key)],
                |row| row.get("data"),
            )
        })
    }

    fn checkpoint_bytes(&self, key: CheckpointKey) -> StoreFuture<u64> {
        self.query(move |db| {
            let sql = "SELECT CAST(length(data) AS BIGINT) AS bytes FROM checkpoints \
                       WHERE job = $1 AND shard = $2 AND device = $3";
            let bytes = db.first(
                sql,
                &[key.job.as_bytes(), &key.shard, &device(key)],
                |row| row.get("bytes"),
            )?;
            Ok(bytes.unwrap_or(0))
        })
    }

    fn checkpoints(&self) -> StoreFuture<Vec<ListedCheckpoint>> {
        self.query(|db| {
            let sql = "SELECT c.job, c.shard, \
                       (SELECT count(*) FROM job_states s WHERE s.job = c.job AND s.outcome IS NULL) AS running \
                       FROM checkpoints c";
            db.all(sql, &[], |row| {
                Ok(ListedCheckpoint {
                    job: JobId::from_bytes(row.get("job")?),
                    shard: row.get("shard")?,
                    has_job_ended: row.get::<u64>("running")? == 0,
                })
            })
        })
    }

    fn remove_checkpoints(&self, mut shards: Vec<(JobId, u64)>) -> StoreFuture<()> {
        // Nodes that lock rows in the same order cannot deadlock.
        shards.sort_unstable();
        self.update(move |tx| {
            let sql = "DELETE FROM checkpoints WHERE job = $1 AND shard = $2";
            for (job, shard) in &shards {
                tx.db.execute(sql, &[job.as_bytes(), shard])?;
            }
            Ok(())
        })
    }
}

fn device(key: CheckpointKey) -> Vec<u8> {
    key.device
        .map_or_else(Vec::new, |it| it.0.to_le_bytes().into())
}
