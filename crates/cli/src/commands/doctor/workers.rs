//! The check for connected workers.

use sdk::Host;
use serde_json::Value;

use super::finding::Finding;
use super::key::Accepted;
use crate::commands::doctor::probe::Probe;
use crate::commands::doctor::unexpected;

pub(super) fn check(probe: &Probe, host: &Host, key: &Accepted<'_>) -> Finding {
    let list = probe
        .get("/api/workers", &[key.header()])
        .and_then(|response| unexpected::read::<Value>(&response, host));
    let list = match list {
        Ok(list) => list,
        Err(finding) => return finding,
    };
    let number = |name: &str| list[name].as_u64().unwrap_or(0);
    match (
        number("count"),
        crate::terminal::output::counted(number("totalSlots"), "slot"),
    ) {
        (0, _) => Finding::warn(
            "none is connected",
            "`cluster invite --qr` makes a link for devices to join by",
        ),
        (1, slots) => Finding::ok(format!("1 is connected, with {slots}")),
        (count, slots) => Finding::ok(format!("{count} are connected, with {slots}")),
    }
}
