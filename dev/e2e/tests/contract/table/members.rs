//! Section 10: paused devices, members that are away, and refusals.

use serde_json::json;

use super::shapes::{with, worker_list, worker_row};
use super::states::join;
use crate::response::Expect;
use crate::row::{Act, Stage, get, post, row, step};

pub(crate) fn stage() -> Stage {
    let selected = |paused| {
        Expect::json(
            200,
            json!({"ok": true, "paused": paused, "workers": ["device-a"]}),
        )
    };
    let paused = with(worker_row("device-a", 1, 0), json!({"+paused": true}));
    let refusal = post(
        "/api/refusals",
        &json!({"reason": "webassembly-off", "detail": "Lockdown Mode"}),
    )
    .anonymous()
    .header("authorization", "Bearer {token}")
    .header("user-agent", "AppleWebKit/605.1.15 Version/16.1");
    let absent = json!({
        "+away": [{
            "workerId": "device-a", "deviceId": "<like [0-9a-f]+>", "lastSeenAt": "<time>",
            "contribution": {"shards": 0, "computeSeconds": 0}, "paused": true,
        }],
        "+dismissed": [],
        "+refusals": [{
            "reason": "webassembly-off", "detail": "Lockdown Mode", "browser": "Safari 16", "count": 2, "refusedAt": "<time>",
        }],
    });
    let mut rows = Vec::from(join(1));
    rows.extend([
        row(
            "10",
            "an admin pauses a device",
            post("/api/workers/pause", &json!({"workers": ["device-a"]})),
            selected(true),
        ),
        row(
            "10",
            "it stays connected",
            get("/api/workers"),
            Expect::json(200, worker_list(&[paused])),
        ),
        step("it leaves", Act::Leave("device-a")),
        step(
            "a browser is refused twice",
            Act::Repeat(Box::new(refusal), 2),
        ),
        row(
            "10",
            "both are listed on request",
            get("/api/workers?all=1"),
            Expect::json(200, with(worker_list(&[]), absent)),
        )
        .until("/count", 0),
        row(
            "10",
            "an absent member is resumed",
            post("/api/workers/resume", &json!({"all": true})),
            selected(false),
        ),
    ]);
    Stage {
        name: "members",
        settings: Vec::new(),
        rows,
    }
}
