//! Names and totals of this node's devices. Totals are counted in memory and stored in batches, so a crash loses the
//! last seconds of them.

use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use shared::api::DeviceSummary;
use shared::caption::DeviceName;
use shared::cores::CoreUse;
use shared::ids::{Digest32, WorkerId};
use shared::time::UnixMillis;
use shared::wire::{DeviceRecord, Totals};
use store::clock::Clock;
use store::{IsHere, Store, StoreError};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::settings::DAY_MS;

/// The pause for each write, so that a large cluster saves less often instead of delaying the commits of jobs.
const WRITE_INTERVAL: Duration = Duration::from_secs(2);
const WORKERS_PER_WRITE: usize = 500;
const EXPIRY_INTERVAL: Duration = Duration::from_secs(3600);
/// A worker's stored last-seen time can be this much too early.
const LAST_SEEN_LAG_MS: u64 = 2 * 3600 * 1000;

#[derive(Debug)]
pub(crate) struct Devices {
    store: Arc<dyn Store>,
    absence_days: u64,
    known: Mutex<Known>,
}

#[derive(Debug, Default)]
struct Known {
    workers: HashMap<WorkerId, Worker>,
    /// By the digest of the device's secret. The totals include `unsaved`.
    records: HashMap<Digest32, DeviceRecord>,
    unsaved: HashMap<WorkerId, Totals>,
}

#[derive(Debug)]
struct Worker {
    secret: Digest32,
    /// The volunteer's choice, which the page repeats on each connection.
    name: Option<DeviceName>,
    cores: Option<CoreUse>,
    is_introduced: bool,
}

impl Devices {
    pub(crate) fn new(store: Arc<dyn Store>, absence_days: u64) -> Self {
        Self {
            store,
            absence_days,
            known: Mutex::default(),
        }
    }

    /// Reads the record of a worker's device, and keeps it while the worker is connected.
    pub(crate) async fn load(&self, worker: &WorkerId) -> Result<DeviceRecord, StoreError> {
        let Some((secret, stored)) = self.store.device(worker.clone()).await? else {
            return Ok(DeviceRecord::default());
        };
        let mut known = self.known();
        let new = Worker {
            secret,
            name: None,
            cores: None,
            is_introduced: false,
        };
        known.workers.entry(worker.clone()).or_insert(new);
        let record = known.records.entry(secret).or_default();
        record.name = stored.name;
        record.totals.catch_up(stored.totals);
        Ok(record.clone())
    }

    /// Notes what a worker says about itself, and returns its device's record.
    pub(crate) fn introduce(
        &self,
        worker: &WorkerId,
        name: Option<DeviceName>,
        cores: Option<CoreUse>,
    ) -> Option<DeviceRecord> {
        let known = &mut *self.known();
        let worker = known.workers.get_mut(worker)?;
        (worker.name, worker.cores) = (name.and_then(DeviceName::unless_blank), cores);
        worker.is_introduced = true;
        known.records.get(&worker.secret).cloned()
    }

    /// False for a page of an earlier release, which cannot decode one.
    pub(crate) fn takes_briefings(&self, worker: &WorkerId) -> bool {
        self.known()
            .workers
            .get(worker)
            .is_some_and(|it| it.is_introduced)
    }

    pub(crate) fn credit(&self, worker: &WorkerId, more: Totals) {
        let known = &mut *self.known();
        known.unsaved.entry(worker.clone()).or_default().add(more);
        if let Some(worker) = known.workers.get(worker) {
            known
                .records
                .entry(worker.secret)
                .or_default()
                .totals
                .add(more);
        }
    }

    pub(crate) fn name(&self, worker: &WorkerId) -> Option<String> {
        let known = self.known();
        let worker = known.workers.get(worker)?;
        let chosen = known.records.get(&worker.secret)?.name.as_ref();
        Some(chosen.or(worker.name.as_ref())?.as_str().into())
    }

    pub(crate) fn cores(&self, worker: &WorkerId) -> Option<CoreUse> {
        self.known().workers.get(worker)?.cores
    }

    pub(crate) fn summary(&self, worker: &WorkerId) -> Option<DeviceSummary> {
        let known = self.known();
        let worker = known.workers.get(worker)?;
        let record = known.records.get(&worker.secret)?;
        Some(DeviceSummary {
            // The digest itself is part of a group member's credential.
            device_id: Some(Digest32::of(worker.secret.as_bytes()).to_string()[..16].into()),
            device_name: record.name.clone().or_else(|| worker.name.clone()),
            contribution: Some(record.totals.into()),
            unused_cores: worker.cores.map(Into::into),
        })
    }

    /// Stores totals and expires records until `stop`, then stores once more.
    pub(crate) async fn maintain(
        self: Arc<Self>,
        clock: Clock,
        is_here: IsHere,
        stop: CancellationToken,
    ) {
        let (mut next_expiry, mut writes) = (Instant::now(), 1);
        loop {
            let pause = tokio::time::sleep(WRITE_INTERVAL * writes);
            let is_over = stop.run_until_cancelled(pause).await.is_none();
            writes = self.save().await.max(1);
            if is_over {
                return;
            }
            self.forget_departed(&is_here);
            if Instant::now() >= next_expiry {
                next_expiry = Instant::now() + EXPIRY_INTERVAL;
                let since = clock
                    .running()
                    .0
                    .saturating_sub(self.absence_days * DAY_MS + LAST_SEEN_LAG_MS);
                if let Err(error) = self.store.expire_devices(UnixMillis(since)).await {
                    tracing::debug!(%error, "cannot expire device records");
                }
            }
        }
    }

    /// Returns the number of writes.
    async fn save(&self) -> u32 {
        let unsaved: Vec<_> = self.known().unsaved.drain().collect();
        for part in unsaved.chunks(WORKERS_PER_WRITE) {
            if let Err(error) = self.store.add_totals(part.to_vec()).await {
                tracing::debug!(%error, "cannot store device totals; will retry");
                let mut known = self.known();
                for (worker, totals) in part {
                    known
                        .unsaved
                        .entry(worker.clone())
                        .or_default()
                        .add(*totals);
                }
            }
        }
        unsaved.len().div_ceil(WORKERS_PER_WRITE) as u32
    }

    fn forget_departed(&self, is_here: &IsHere) {
        let Known {
            workers,
            records,
            unsaved,
        } = &mut *self.known();
        let before = workers.len();
        workers.retain(|id, _| is_here(id) || unsaved.contains_key(id));
        if workers.len() < before {
            let secrets: HashSet<Digest32> = workers.values().map(|it| it.secret).collect();
            records.retain(|secret, _| secrets.contains(secret));
        }
    }

    fn known(&self) -> MutexGuard<'_, Known> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
