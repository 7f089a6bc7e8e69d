//! Names, totals and visits of this node's devices. Totals and visits are collected in memory and stored in batches, so
//! a crash loses the last seconds of them.

use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use http_api::DeviceSummary;
use shared::browser::Browser;
use shared::caption::DeviceName;
use shared::cores::{CoreLimit, CoreUse};
use shared::handicap::Handicap;
use shared::ids::{Digest32, WorkerId};
use shared::time::UnixMillis;
use shared::wire::{DeviceRecord, Totals};
use store::clock::Clock;
use store::{IsHere, Store, StoreError, Visit};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::auth::admin_actions::AdminActions;
use crate::auth::session_token::SessionClaims;
use crate::settings::DAY_MS;

/// The pause for each write, so that a large cluster saves less often instead of delaying the commits of jobs.
const WRITE_INTERVAL: Duration = Duration::from_secs(2);
const WORKERS_PER_WRITE: usize = 500;
/// After a crash, the last visit of a device that was connected is at most this much too early.
const VISIT_INTERVAL: Duration = Duration::from_secs(600);
const EXPIRY_INTERVAL: Duration = Duration::from_secs(3600);
/// A worker's stored last-seen time can be this much too early.
const LAST_SEEN_LAG_MS: u64 = 2 * 3600 * 1000;

#[derive(Debug)]
pub(crate) struct Devices {
    store: Arc<dyn Store>,
    absence_days: u64,
    known: Mutex<Known>,
    /// Held while visits are written, so that they are stored in order.
    saving_visits: tokio::sync::Mutex<()>,
}

#[derive(Debug, Default)]
struct Known {
    workers: HashMap<WorkerId, Worker>,
    /// By the digest of the device's secret. The totals include `unsaved`.
    records: HashMap<Digest32, DeviceRecord>,
    unsaved: HashMap<WorkerId, Totals>,
    unsaved_visits: HashMap<WorkerId, Visit>,
}

#[derive(Debug)]
struct Worker {
    secret: Digest32,
    /// The volunteer's choice, which the page repeats on each connection.
    name: Option<DeviceName>,
    cores: Option<CoreUse>,
    no_jit: Option<Handicap>,
    is_memory_hidden: bool,
    visit: Option<Visit>,
}

impl Worker {
    /// Hidden memory is a handicap only while it costs slots.
    fn handicaps(&self) -> impl Iterator<Item = Handicap> {
        let is_memory_full = self.cores.is_some_and(|it| it.limit == CoreLimit::Memory);
        let memory = (self.is_memory_hidden && is_memory_full).then_some(Handicap::MemoryHidden);
        self.no_jit.into_iter().chain(memory)
    }
}

impl Devices {
    pub(crate) fn new(store: Arc<dyn Store>, absence_days: u64) -> Self {
        Self {
            store,
            absence_days,
            known: Mutex::default(),
            saving_visits: tokio::sync::Mutex::default(),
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
            no_jit: None,
            is_memory_hidden: false,
            visit: None,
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
        if let Some(visit) = worker.visit.as_mut().filter(|it| it.name != worker.name) {
            visit.name.clone_from(&worker.name);
            known
                .unsaved_visits
                .insert(visit.worker.clone(), visit.clone());
        }
        known.records.get(&worker.secret).cloned()
    }

    pub(crate) fn note_handicaps(
        &self,
        worker: &WorkerId,
        no_jit: Option<Handicap>,
        is_memory_hidden: bool,
    ) {
        if let Some(worker) = self.known().workers.get_mut(worker) {
            (worker.no_jit, worker.is_memory_hidden) = (no_jit, is_memory_hidden);
        }
    }

    /// Notes the beginning or the end of a connection.
    pub(crate) fn note_visit(
        &self,
        claims: &SessionClaims,
        browser: Option<Browser>,
        now: UnixMillis,
    ) {
        let known = &mut *self.known();
        let Some(worker) = known.workers.get_mut(&claims.worker) else {
            return;
        };
        let visit = worker.visit.insert(Visit {
            worker: claims.worker.clone(),
            invite: claims.invite.clone(),
            group: claims.group.clone(),
            generation: claims.generation,
            browser,
            name: worker.name.clone(),
            seen: now,
        });
        known
            .unsaved_visits
            .insert(visit.worker.clone(), visit.clone());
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

    /// Returns the handicap of a worker whose browser only interprets.
    pub(crate) fn no_jit(&self, worker: &WorkerId) -> Option<Handicap> {
        self.known().workers.get(worker)?.no_jit
    }

    pub(crate) fn summary(&self, worker: &WorkerId) -> Option<DeviceSummary> {
        let known = self.known();
        let worker = known.workers.get(worker)?;
        let record = known.records.get(&worker.secret)?;
        Some(DeviceSummary {
            device_id: Some(device_id(worker.secret)),
            device_name: record.name.clone().or_else(|| worker.name.clone()),
            contribution: Some(record.totals.into()),
            unused_cores: worker.cores.map(Into::into),
            handicaps: worker.handicaps().map(Into::into).collect(),
        })
    }

    /// Stores totals and visits, and expires records until `stop`, then stores once more.
    pub(crate) async fn maintain(
        self: Arc<Self>,
        clock: Clock,
        is_here: IsHere,
        admin_actions: Arc<AdminActions>,
        stop: CancellationToken,
    ) {
        let (mut next_expiry, mut writes) = (Instant::now(), 1);
        let mut next_visit = Instant::now() + VISIT_INTERVAL;
        loop {
            let pause = tokio::time::sleep(WRITE_INTERVAL * writes);
            let is_over = stop.run_until_cancelled(pause).await.is_none();
            if is_over || Instant::now() >= next_visit {
                next_visit = Instant::now() + VISIT_INTERVAL;
                self.extend_visits(&is_here, clock.wall());
            }
            self.save_visits().await;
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
                let expired = self.store.expire_devices(UnixMillis(since)).await;
                // A pause expires with its device's record.
                if let Err(error) = expired.and(admin_actions.reload_pauses().await) {
                    tracing::debug!(%error, "cannot expire device records");
                }
            }
        }
    }

    fn extend_visits(&self, is_here: &IsHere, now: UnixMillis) {
        let known = &mut *self.known();
        let visits = known
            .workers
            .values_mut()
            .filter_map(|it| it.visit.as_mut());
        for visit in visits.filter(|it| is_here(&it.worker)) {
            visit.seen = now;
            known
                .unsaved_visits
                .insert(visit.worker.clone(), visit.clone());
        }
    }

    /// Stores the visits noted so far. Those that fail, or whose caller gives up, are left for the next call.
    pub(crate) async fn save_visits(&self) {
        let _saving = self.saving_visits.lock().await;
        let mut visits: Vec<Visit> = self.known().unsaved_visits.values().cloned().collect();
        visits.sort_by_key(|it| it.seen);
        for part in visits.chunks(WORKERS_PER_WRITE) {
            if let Err(error) = self.store.record_visits(part.to_vec()).await {
                tracing::debug!(%error, "cannot store the visits of devices; will retry");
                return;
            }
            let unsaved = &mut self.known().unsaved_visits;
            for visit in part {
                if unsaved.get(&visit.worker) == Some(visit) {
                    unsaved.remove(&visit.worker);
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
            ..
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

/// Returns a device's public id. The digest of its secret cannot be that, since it is part of a group member's credential.
pub(crate) fn device_id(secret: Digest32) -> String {
    Digest32::of(secret.as_bytes()).to_string()[..16].into()
}
