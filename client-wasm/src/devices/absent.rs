//! The tables of devices that are not connected: members that are away, refused browsers, and dismissed or banned devices.

use http_api::{AwayDevice, BannedWorker, IsoTime, Refusal, WorkerList};

use super::row::{Action, Row, age, by_admin, device_row, hint, or_dash, piece, plain};
use crate::format::{duration, grouped};

pub const AWAY_HEADS: &[&str] = &["Device", "Browser", "Last visit", "Computed", ""];
pub const REFUSAL_HEADS: &[&str] = &["Browser", "Reason", "Attempts", "Last attempt"];
pub const BAN_HEADS: &[&str] = &["Device", "Banned", ""];

pub fn away(list: &WorkerList, now: IsoTime) -> Vec<Row> {
    last_visits(list.away.as_deref(), now)
}

pub fn dismissed(list: &WorkerList, now: IsoTime) -> Vec<Row> {
    last_visits(list.dismissed.as_deref(), now)
}

fn last_visits(devices: Option<&[AwayDevice]>, now: IsoTime) -> Vec<Row> {
    let row = |device: &AwayDevice| {
        let details = hint(&[
            device.group.as_ref().map(|it| format!("group {it}")),
            device
                .paused
                .then(|| format!("paused {}", by_admin(device.paused_by.as_ref()))),
        ]);
        let mut row = device_row(
            &device.worker_id,
            device.device_name.as_ref(),
            vec![details],
        );
        row.cells.extend([
            or_dash(device.browser.map(String::from)),
            plain(age(device.last_seen_at, now)),
            plain(duration(
                (1000.0 * device.contribution.compute_seconds.0) as u64,
            )),
        ]);
        row.actions = vec![
            Action::Ban,
            Action::Rename,
            Action::toggle_pause(device.paused),
        ];
        row
    };
    devices.unwrap_or_default().iter().map(row).collect()
}

pub fn refusals(list: &WorkerList, now: IsoTime) -> Vec<Row> {
    let row = |(position, refusal): (usize, &Refusal)| {
        let browser = refusal
            .browser
            .map_or("Unknown browser".into(), String::from);
        let details = hint(&[
            refusal.worker_id.as_ref().map(ToString::to_string),
            refusal.group.as_ref().map(|it| format!("group {it}")),
        ]);
        let cells = vec![
            vec![piece("span.device-name", browser), details],
            vec![
                piece("span", refusal.reason.explanation()),
                piece("bdi.hint.wraps", refusal.detail.as_str()),
            ],
            plain(grouped(refusal.count)),
            plain(age(refusal.refused_at, now)),
        ];
        Row {
            key: position.to_string(),
            cells,
            ..Row::default()
        }
    };
    list.refusals
        .iter()
        .flatten()
        .enumerate()
        .map(row)
        .collect()
}

pub fn bans(list: &WorkerList, now: IsoTime) -> Vec<Row> {
    let row = |device: &BannedWorker| {
        let mut row = device_row(&device.worker_id, device.device_name.as_ref(), Vec::new());
        row.cells.push(plain(age(device.banned_at, now)));
        row.actions.push(Action::Unban);
        row
    };
    list.banned.iter().map(row).collect()
}
