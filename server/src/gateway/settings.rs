//! Worker settings.

use std::time::Duration;

use shared::limits::{MAX_SAFE_INTEGER, MAX_SLOTS};

use crate::settings::{DAY_MS, int_as, millis, settings, text};

settings! {
    /// Worker connection settings.
    #[derive(Debug, Clone)]
    pub struct WorkerSettings: "Workers";

    /// Additional origins whose pages may open the worker WebSocket, separated by commas.
    ALLOWED_ORIGINS = "", text("a list of origins such as https://pages.example", origins) => allowed_origins: Vec<String>;
    /// Maximum slots per worker; values above 256 count as 256.
    WORKER_MAX_CONCURRENT_JOBS = "8", int_as(1, MAX_SAFE_INTEGER, slots) => max_slots: u16;
    /// Interval between pings to a worker, in milliseconds.
    WS_HEARTBEAT_INTERVAL_MS = "25000", millis(5000, DAY_MS) => ping_interval: Duration;
    /// Timeout for a worker to answer a ping or accept a frame, in milliseconds.
    WS_HEARTBEAT_TIMEOUT_MS = "12000", millis(2000, DAY_MS) => ping_timeout: Duration;
    /// Time for a busy worker to answer a ping before others get its shards, in milliseconds. Slow links get more.
    WORKER_SILENCE_MS = "1500", millis(500, DAY_MS) => silence: Duration;
}

/// Clamps the configured slot count to the protocol's limit.
fn slots(asked: u64) -> Option<u16> {
    Some(u16::try_from(asked).map_or(MAX_SLOTS, |slots| slots.min(MAX_SLOTS)))
}

/// Parses a list of origins, converting them to lower case.
fn origins(text: &str) -> Option<Vec<String>> {
    text.split([',', ' '])
        .filter(|part| !part.is_empty())
        .map(|part| {
            let origin = part.trim_end_matches('/').to_ascii_lowercase();
            let (scheme, authority) = origin.split_once("://")?;
            let is_origin = matches!(scheme, "http" | "https")
                && !authority.is_empty()
                && !authority.contains(['/', '?', '#', '@']);
            is_origin.then_some(origin)
        })
        .collect()
}
