//! Logging: one line per event on standard error, as text or JSON.
//!
//! Events of other libraries below `info` are never logged, whatever `LOG_LEVEL` says. The WebSocket library would log
//! whole frames, including invites, session tokens and results.

pub(crate) mod settings;

use std::io::IsTerminal;

use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;

use settings::LogSettings;

/// The crates whose log events are known to contain no secrets.
const OURS: [&str; 5] = ["server", "cluster_server", "scheduler", "shared", "store"];

/// Starts logging for the whole process. To be called once, before anything is logged.
pub fn start(log: &LogSettings) {
    let filter = filter(&log.filter);
    let lines = tracing_subscriber::fmt::layer().with_writer(std::io::stderr);
    let registry = tracing_subscriber::registry().with(filter).with(ceiling());
    if log.is_json {
        registry.with(lines.json()).init();
    } else {
        registry
            .with(lines.with_ansi(std::io::stderr().is_terminal()))
            .init();
    }
}

/// Parses `LOG_LEVEL`. A level for `server` also covers the store, as operators expect of `server=debug`.
fn filter(text: &str) -> Targets {
    let filter: Targets = text.parse().unwrap_or_default();
    let level_of = |name| filter.iter().find(|(target, _)| *target == name);
    match ["store", "server::store", "server"]
        .into_iter()
        .find_map(level_of)
    {
        Some((_, level)) => filter.with_target("store", level),
        None => filter,
    }
}

/// Returns the most verbose level allowed for each crate.
fn ceiling() -> Targets {
    let ours = OURS.map(|name| (name, LevelFilter::TRACE));
    Targets::new()
        .with_targets(ours)
        .with_default(LevelFilter::INFO)
}

#[cfg(test)]
mod tests {
    use tracing::Level;

    use super::*;

    #[test]
    fn a_level_for_the_server_covers_the_store() {
        let logs = |text| filter(text).would_enable("store::sqlite", &Level::DEBUG);
        assert!(logs("info,server=debug") && logs("warn,server::store=debug"));
        assert!(!logs("info") && !logs("server=debug,store=info"));
    }

    #[test]
    fn library_logs_are_capped_at_info() {
        let ceiling = ceiling();
        for ours in ["server::app", "cluster_server", "scheduler", "shared::job"] {
            assert!(ceiling.would_enable(ours, &Level::TRACE), "{ours}");
        }
        for library in ["tungstenite::protocol", "hyper", "axum::rejection", "tower"] {
            assert!(ceiling.would_enable(library, &Level::INFO), "{library}");
            assert!(!ceiling.would_enable(library, &Level::DEBUG), "{library}");
        }
    }
}
