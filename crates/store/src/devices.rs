//! The lasting record of each device: its totals, its last visit, and the name that an admin gave it.

use shared::browser::Browser;
use shared::caption::DeviceName;
use shared::group::GroupName;
use shared::ids::{Digest32, WorkerId};
use shared::time::UnixMillis;
use shared::wire::{DeviceRecord, Totals};

use crate::error::StoreFuture;

/// A device is addressed by any of its workers.
pub trait DeviceStore {
    /// Returns the digest of the device's secret, and its record; `None` for an unknown worker.
    fn device(&self, worker: WorkerId) -> StoreFuture<Option<(Digest32, DeviceRecord)>>;

    /// Unknown workers are skipped.
    fn add_totals(&self, totals: Vec<(WorkerId, Totals)>) -> StoreFuture<()>;

    /// Returns false for an unknown worker.
    fn name_device(&self, worker: WorkerId, name: Option<DeviceName>) -> StoreFuture<bool>;

    /// Stores each visit as the last of its device, in the given order. Unknown workers are skipped.
    fn record_visits(&self, visits: Vec<Visit>) -> StoreFuture<()>;

    /// Returns up to `limit` devices, the most recently seen first.
    fn list_devices(&self, scope: DeviceScope, limit: usize) -> StoreFuture<Vec<ListedDevice>>;

    /// Deletes the records of devices that have not been seen since this running time. A banned device keeps its
    /// record, so that an admin can still tell which it is.
    fn expire_devices(&self, since: UnixMillis) -> StoreFuture<()>;
}

/// A worker's connection, as the record of its device remembers it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Visit {
    pub worker: WorkerId,
    /// The id of the invite with which the worker first joined.
    pub invite: String,
    pub group: Option<GroupName>,
    /// The generation of its session token.
    pub generation: UnixMillis,
    pub browser: Option<Browser>,
    /// The volunteer's name for the device.
    pub name: Option<DeviceName>,
    /// The last wall time at which the worker was known to be connected.
    pub seen: UnixMillis,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DeviceScope {
    /// The devices that can come back with the session token of their last visit.
    Members,
    /// The devices whose membership an admin has ended without a ban.
    Dismissed,
    /// The paused devices, also those whose membership has ended.
    Paused,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListedDevice {
    /// The digest of the device's secret.
    pub secret: Digest32,
    pub record: DeviceRecord,
    pub last_visit: Visit,
}
