//! The part of the `store` check that needs a key: whether the storage quota has room.

use http_api::byte_size::bytes;
use http_api::{AuthCheck, ClusterMetrics};
use sdk::Host;

use super::finding::Finding;
use super::key::Accepted;
use crate::commands::doctor::probe::Probe;
use crate::commands::doctor::unexpected;

/// Returns a warning if the storage is full for this key. Other checks report a server that does not respond.
pub(super) fn check(probe: &Probe, host: &Host, key: &Accepted<'_>) -> Option<Finding> {
    let get = |path| probe.get(path, &[key.header()]).ok();
    let metrics: ClusterMetrics =
        unexpected::read(&get("/api/metrics/cluster?limit=0")?, host).ok()?;
    let holder: AuthCheck = unexpected::read(&get("/api/auth/check")?, host).ok()?;
    let storage = metrics.storage?;
    let (problem, fix) = storage.problem_of(holder.key.as_deref())?;
    let (used, quota) = (bytes(storage.used_bytes), bytes(storage.quota_bytes));
    let seen = format!(
        "{problem}, so uploads and jobs are rejected or wait (all keys use {used} of {quota})"
    );
    Some(Finding::warn(seen, fix))
}
