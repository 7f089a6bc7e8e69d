//! Notes about devices that give the cluster far less than they could, each kind once.

use std::collections::BTreeSet;
use std::time::Duration;

use sdk::Client;
use sdk::views::WorkerView;

use crate::terminal::{interrupt, output};

const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// Runs until an interrupt.
pub(super) fn report(client: &Client) {
    let mut reported = BTreeSet::new();
    while !interrupt::is_requested() {
        // A server that is too busy to respond is asked again.
        if let Ok(list) = client.workers() {
            for note in new_notes(&list.parsed.workers, &mut reported) {
                output::err(&output::one_line(&note));
            }
        }
        interrupt::sleep(POLL_INTERVAL);
    }
}

/// Returns a note for each kind of handicap that is not yet in `reported`, and adds it there.
fn new_notes(workers: &[WorkerView], reported: &mut BTreeSet<String>) -> Vec<String> {
    let mut notes = Vec::new();
    for worker in workers {
        for handicap in &worker.handicaps {
            if reported.insert(handicap.kind.clone()) {
                let device = match &worker.device_name {
                    Some(name) => format!("\"{name}\""),
                    None => worker.worker_id.to_string(),
                };
                notes.push(format!(
                    "Note: the device {device} {}; {}. `cluster workers` marks all such devices.",
                    handicap.problem, handicap.remedy
                ));
            }
        }
    }
    notes
}

#[cfg(test)]
mod tests {
    use http_api::DeviceHandicap;
    use serde_json::{from_value, json};
    use shared::handicap::Handicap;

    use super::*;

    fn worker(id: &str, handicap: Handicap) -> WorkerView {
        let handicaps = [DeviceHandicap::from(handicap)];
        let row = json!({"workerId": id, "state": "idle", "inFlightCount": 0, "maxSlots": 1, "handicaps": handicaps});
        from_value(row).unwrap()
    }

    #[test]
    fn each_kind_is_reported_once() {
        let mut reported = BTreeSet::new();
        let mut room = Vec::from(["a", "b"].map(|id| worker(id, Handicap::NoJitOverHttp)));
        let [first] = new_notes(&room, &mut reported).try_into().unwrap();
        assert!(
            first.starts_with("Note: the device a has no JIT") && first.contains("--https"),
            "{first}"
        );
        room.push(worker("c", Handicap::MemoryHidden));
        let [second] = new_notes(&room, &mut reported).try_into().unwrap();
        assert!(
            second.starts_with("Note: the device c leaves cores unused"),
            "{second}"
        );
        assert!(new_notes(&room, &mut reported).is_empty());
    }
}
