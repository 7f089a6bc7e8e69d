//! Logging settings.

use tracing_subscriber::filter::{LevelFilter, Targets};

use crate::settings::{choice, settings, text};

settings! {
    /// Logging settings.
    #[derive(Debug, Clone)]
    pub struct LogSettings: "Log";

    /// Log level: error, warn, info, debug, trace, or a filter such as info,server=debug.
    LOG_LEVEL = "info", text("a level or a filter such as info,server=debug", filter) => filter: String;
    /// Log format.
    LOG_FORMAT = "text", choice(&["text", "json"], |word| Some(word == "json")) => is_json: bool;
}

/// Validates levels and `target=level` pairs. A bare word that is not a level is rejected as a typo: it would enable
/// one target and silence all others.
fn filter(text: &str) -> Option<String> {
    let is_level = |part: &str| !part.is_empty() && part.parse::<LevelFilter>().is_ok();
    let is_meant = |part: &str| part.contains('=') || is_level(part.trim());
    let is_filter = text.split(',').all(is_meant) && text.parse::<Targets>().is_ok();
    is_filter.then(|| text.into())
}
