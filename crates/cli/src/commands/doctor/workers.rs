//! The check for connected workers.

use std::collections::BTreeMap;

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
    finding(&list)
}

fn finding(list: &WorkerListView) -> Finding {
    let mut seen = match (list.count, counted(list.total_slots, "slot")) {
        (0, _) => {
            return Finding::warn(
                "none is connected",
                "with an admin key, `cluster invite --qr` makes a link for devices to join by",
            );
        }
        (1, slots) => format!("1 is connected, with {slots}"),
        (count, slots) => format!("{count} are connected, with {slots}"),
    };
    // Each kind of handicap, with its first worker and the number of further ones.
    let mut kinds = BTreeMap::new();
    for worker in &list.workers {
        for handicap in &worker.handicaps {
            kinds
                .entry(&handicap.kind)
                .and_modify(|(_, _, others)| *others += 1)
                .or_insert((handicap, &worker.worker_id, 0));
        }
    }
    let mut remedies = BTreeMap::new();
    for (handicap, worker, others) in kinds.into_values() {
        seen += &format!("; {worker} {}", handicap.problem);
        if others > 0 {
            seen += &format!(" (like {})", counted(others, "other worker"));
        }
        let workers: &mut Vec<&str> = remedies.entry(&handicap.remedy).or_default();
        workers.push(worker.as_str());
    }
    let remedies = remedies
        .into_iter()
        .map(|(remedy, workers)| format!("for {}, {remedy}", workers.join(" or ")));
    let remedies = Vec::from_iter(remedies);
    match remedies.is_empty() {
        true => Finding::ok(seen),
        false => Finding::warn(seen, remedies.join("; ")),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;

    #[test]
    fn each_kind_of_handicap_is_a_warning_with_its_remedy() {
        let slow = json!([{"kind": "no-jit", "problem": "is slow", "remedy": "speed it up"}]);
        let workers = [("a", json!([])), ("b", slow.clone()), ("c", slow)].map(|(id, handicaps)| {
            json!({"workerId": id, "state": "idle", "inFlightCount": 0, "maxSlots": 1, "handicaps": handicaps})
        });
        let of = |count: usize| {
            let list = json!({"count": count, "totalSlots": count, "workers": workers[..count]});
            finding(&from_value(list).unwrap())
        };
        assert_eq!(of(1), Finding::ok("1 is connected, with 1 slot"));
        let seen = "3 are connected, with 3 slots; b is slow (like 1 other worker)";
        assert_eq!(of(3), Finding::warn(seen, "for b, speed it up"));
    }
}
