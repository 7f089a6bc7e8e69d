//! Tests of the rows for given responses.

use http_api::{IsoTime, WorkerRow};
use serde_json::{from_value, json};
use shared::handicap::Handicap;
use shared::wire::DeviceFacts;

use super::{Action, Row, absent, nodes, workers};

fn now() -> IsoTime {
    from_value(json!("2027-01-04T03:00:00.000Z")).unwrap()
}

fn texts(row: &Row) -> Vec<&str> {
    row.cells.iter().flatten().map(|it| &*it.text).collect()
}

#[test]
fn away_member_shows_its_last_visit_and_can_be_resumed() {
    let device = json!({
        "workerId": "w", "deviceId": "0", "deviceName": "Moto", "lastSeenAt": "2027-01-01T02:00:00.000Z",
        "browser": "Chromium 95", "contribution": {"shards": 2, "computeSeconds": 90}, "paused": true, "pausedBy": "ada",
    });
    let list = json!({"count": 0, "totalSlots": 0, "workers": [], "away": [device]});
    let rows = absent::away(&from_value(list).unwrap(), now());
    assert_eq!(
        texts(&rows[0]),
        [
            "Moto",
            "w",
            "paused by ada",
            "Chromium 95",
            "3 d ago",
            "1 min 30 s"
        ]
    );
    assert_eq!(rows[0].actions.last(), Some(&Action::Resume));
}

#[test]
fn nodes_are_sorted_numerically_and_silence_overrides_draining() {
    let nodes = [("node-10", 0), ("node-2", 2_001)].map(|(name, silent_ms)| {
        json!({
            "id": "a", "name": name, "url": "", "version": "1", "workers": 0, "slots": 0, "startedAt": now(),
            "silentMs": silent_ms, "draining": true,
        })
    });
    let rows = nodes::rows(&from_value(json!({"nodes": nodes})).unwrap(), now());
    let shown = Vec::from_iter(rows.iter().map(|it| (texts(it)[0], texts(it)[3])));
    assert_eq!(shown, [("node-2", "silent"), ("node-10", "draining")]);
}

#[test]
fn each_kind_of_handicap_is_explained_once() {
    let rows = [
        Handicap::NoJitOverHttp,
        Handicap::NoJit,
        Handicap::NoJitOverHttp,
    ]
    .map(|kind| {
        let mut row = WorkerRow::new("w".parse().unwrap(), 0, 1, 0, 1.0, &DeviceFacts::default());
        row.device.handicaps = vec![kind.into()];
        row
    });
    let notes = workers::handicap_notes(&Vec::from(rows).into());
    let [http, other] = Vec::from_iter(notes.lines()).try_into().unwrap();
    assert!(
        http.starts_with("Each of 2 devices has no JIT") && http.contains("--https"),
        "{http}"
    );
    assert!(
        other.starts_with("One device has no JIT") && other.contains("security mode"),
        "{other}"
    );
    assert_eq!(workers::handicap_notes(&Vec::new().into()), "");
}
