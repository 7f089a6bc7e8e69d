//! The events check: detects a proxy that buffers server-sent events.

use std::time::Duration;

use super::finding::Finding;
use super::key::Accepted;
use crate::commands::doctor::probe::Probe;

const PATH: &str = "/api/connection/stream";
/// Minimum gap between the two events, which the server sends a second apart. Buffered events arrive together.
const APART: Duration = Duration::from_millis(300);

pub(super) fn check(probe: &Probe, key: &Accepted<'_>) -> Finding {
    match probe.time_between_events(PATH, &[key.header()]) {
        Ok(Some(apart)) if apart >= APART => Finding::ok("they arrive as they happen"),
        Ok(Some(_)) => Finding::warn(
            "they are buffered on the way: pages and commands fall back to polling",
            "turn off response buffering in the proxy (nginx: `proxy_buffering off;`, and no \
             `proxy_ignore_headers X-Accel-Buffering`)",
        ),
        Ok(None) => Finding::warn(
            "the server sends none; pages and commands fall back to polling",
            "install this version on the server, too",
        ),
        Err(finding) => finding,
    }
}
