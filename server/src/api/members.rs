//! The stored devices, and those among them that are away.

use std::collections::HashSet;

use http_api::{AwayDevice, IsoTime, WorkerRow};
use store::{DeviceScope, ListedDevice, StoreError};

use crate::app::App;
use crate::devices::device_id;

const MAX_AWAY: usize = 1_000;

/// Returns up to `limit` devices that have no worker in `connected`, the most recently seen first.
pub(super) async fn absent(
    app: &App,
    scope: DeviceScope,
    connected: &[WorkerRow],
    limit: usize,
) -> Result<Vec<ListedDevice>, StoreError> {
    app.devices.save_visits().await;
    let present: HashSet<&String> = connected
        .iter()
        .filter_map(|it| it.device.device_id.as_ref())
        .collect();
    let mut devices = app
        .store
        .list_devices(scope, limit.saturating_add(present.len()))
        .await?;
    devices.retain(|it| !present.contains(&device_id(it.secret)));
    devices.truncate(limit);
    Ok(devices)
}

pub(super) async fn away(
    app: &App,
    scope: DeviceScope,
    connected: &[WorkerRow],
) -> Result<Vec<AwayDevice>, StoreError> {
    let devices = absent(app, scope, connected, MAX_AWAY).await?;
    let row = |device: ListedDevice| {
        let (pause, visit) = (app.admin_actions.pause_of(device.secret), device.last_visit);
        AwayDevice {
            worker_id: visit.worker,
            device_id: device_id(device.secret),
            device_name: device.record.name.or(visit.name),
            last_seen_at: IsoTime(visit.seen),
            browser: visit.browser,
            group: visit.group,
            contribution: device.record.totals.into(),
            paused: pause.is_some(),
            paused_by: pause.and_then(|it| it.by),
        }
    };
    Ok(devices.into_iter().map(row).collect())
}
