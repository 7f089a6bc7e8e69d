//! A tab's console output and uncaught exceptions, independent of the protocol.

use std::sync::{Arc, Mutex, PoisonError};

use serde_json::Value;

/// A console line or uncaught exception from a tab, its workers or its frames.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConsoleLine {
    /// `error`, `warning`, `log`, `info`, `debug`, …; `exception` for uncaught ones where the
    /// browser tells them apart from other errors.
    pub level: String,
    /// The message, with its source URL if known.
    pub text: String,
}

impl ConsoleLine {
    /// Whether it is an error, warning, exception or failed assertion.
    pub fn is_problem(&self) -> bool {
        matches!(
            self.level.as_str(),
            "error" | "warning" | "exception" | "assert"
        )
    }
}

/// A tab's console output. Clones share it.
#[derive(Debug, Clone, Default)]
pub struct Console {
    lines: Arc<Mutex<Vec<ConsoleLine>>>,
}

impl Console {
    pub fn lines(&self) -> Vec<ConsoleLine> {
        self.guard().clone()
    }

    pub(crate) fn push(&self, line: ConsoleLine) {
        self.guard().push(line);
    }

    fn guard(&self) -> std::sync::MutexGuard<'_, Vec<ConsoleLine>> {
        self.lines.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Truncates a URL for display: the `data:` URL of a sandbox worker contains its whole script.
pub(crate) fn address(value: &Value) -> String {
    const SHOWN: usize = 80;
    value
        .as_str()
        .unwrap_or_default()
        .chars()
        .take(SHOWN)
        .collect()
}

/// Returns a JSON string's content, or an empty string for other values.
pub(crate) fn as_text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}
