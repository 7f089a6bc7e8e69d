//! A timeline in the Trace Event format: a process for each device, and a thread for each slot.

use http_api::{SpanKind, Timeline};
use serde_json::{Value, json};

/// Returns the JSON text, which is built event by event because a tree of them would take twenty times the memory.
pub(crate) fn trace(timeline: &Timeline) -> String {
    let mut events = Vec::new();
    let mut add = |event: Value| events.push(event.to_string());
    let us = |ms: f64| (ms * 1000.0).round() as u64;
    // As in Linux, Perfetto wants the ids of threads to differ from those of other processes and their threads.
    let mut tid = timeline.devices.len();
    for (pid, device) in (1..).zip(&timeline.devices) {
        add(
            json!({"ph": "M", "name": "process_name", "pid": pid, "tid": pid, "args": {"name": device.label()}}),
        );
        for (slot, spans) in (1..).zip(&device.slots) {
            tid += 1;
            add(
                json!({"ph": "M", "name": "thread_name", "pid": pid, "tid": tid, "args": {"name": format!("slot {slot}")}}),
            );
            for span in spans {
                let job = timeline
                    .names
                    .get(usize::from(span.name))
                    .filter(|_| span.kind == SpanKind::Computing);
                add(json!({
                    "ph": "X", "name": job.map_or(span.use_name(), String::as_str), "cat": span.kind,
                    "ts": us(span.at), "dur": us(span.ms), "pid": pid, "tid": tid,
                    "args": {"shard": span.shard, "attempts": span.attempts},
                }));
            }
        }
    }
    let other = json!({"startedAt": timeline.started_at, "verdict": timeline.verdict.text, "note": timeline.note});
    format!(
        r#"{{"displayTimeUnit":"ms","otherData":{other},"traceEvents":[{}]}}"#,
        events.join(",")
    )
}
