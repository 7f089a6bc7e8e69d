//! The check for connected workers.

use sdk::Host;
use sdk::views::WorkerListView;

use super::finding::Finding;
use super::key::Accepted;
use crate::commands::doctor::probe::Probe;
use crate::commands::doctor::unexpected;
use crate::terminal::output::counted;

pub(super) fn check(probe: &Probe, host: &Host, key: &Accepted<'_>) -> Finding {
    let list = probe
        .get("/api/workers", &[key.header()])
        .and_then(|response| unexpected::read::<WorkerListView>(&response, host));
    let list = match list {
        Ok(list) => list,
        Err(finding) => return finding,
    };
    match (list.count, counted(list.total_slots, "slot")) {
        (0, _) => Finding::warn(
            "none is connected",
            "with an admin key, `cluster invite --qr` makes a link for devices to join by",
        ),
        (1, slots) => Finding::ok(format!("1 is connected, with {slots}")),
        (count, slots) => Finding::ok(format!("{count} are connected, with {slots}")),
    }
}
