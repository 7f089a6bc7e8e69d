//! The lasting record of each device: its totals, and the name that an admin gave it.

use shared::caption::DeviceName;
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

    /// Deletes the records of devices that have not been seen since this running time.
    fn expire_devices(&self, since: UnixMillis) -> StoreFuture<()>;
}
