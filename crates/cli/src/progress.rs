//! Progress on stderr: a bar on a terminal, otherwise an occasional log line.

use std::fmt::Write;
use std::io::IsTerminal;
use std::sync::{Mutex, OnceLock};
use std::time::{Duration, Instant};

use indicatif::{
    HumanBytes, HumanCount, HumanDuration, ProgressBar, ProgressDrawTarget, ProgressState,
    ProgressStyle,
};
use serde_json::Value;

use crate::output;

/// Time between two lines.
const INTERVAL: Duration = Duration::from_secs(10);

/// Progress of one thing after the other.
#[derive(Debug)]
pub(crate) struct Progress {
    bar: ProgressBar,
    /// What is counted.
    unit: &'static str,
    /// When the last line was written; `None` where there are none.
    last_line: Option<Mutex<Instant>>,
    /// Why the first one failed.
    reason: OnceLock<String>,
}

impl Progress {
    /// Only for people.
    pub(crate) fn new() -> Self {
        let target = match std::io::stderr().is_terminal() {
            true => ProgressDrawTarget::stderr(),
            false => ProgressDrawTarget::hidden(),
        };
        let bar = ProgressBar::with_draw_target(None, target);
        bar.set_style(style("{spinner} {elapsed} {msg}"));
        Self {
            bar,
            unit: "shards",
            last_line: None,
            reason: OnceLock::new(),
        }
    }

    /// Also for logs.
    pub(crate) fn of(unit: &'static str) -> Self {
        let progress = Self::new();
        let last_line = progress.bar.is_hidden().then(|| Mutex::new(Instant::now()));
        Self {
            unit,
            last_line,
            ..progress
        }
    }

    /// Shows the shards of a polled job state.
    pub(crate) fn show(&self, state: &Value) {
        let shards = &state["task"]["shards"];
        match (shards["completed"].as_u64(), shards["total"].as_u64()) {
            (Some(completed), Some(total)) => {
                let failed = shards["failed"].as_u64().unwrap_or_default();
                self.count(completed, total, failed);
            }
            (_, _) => {
                self.bar.set_message(output::one_line(status_text(state)));
                self.bar.tick();
            }
        }
    }

    /// Tells with the failed ones why the first of them is.
    pub(crate) fn explain(&self, reason: String) {
        // What is known already is as good.
        let _ = self.reason.set(reason);
    }

    pub(crate) fn count(&self, completed: u64, total: u64, failed: u64) {
        let unit = self.unit;
        let failed = match failed {
            0 => String::new(),
            failed => {
                let reason = self.reason.get();
                let reason = reason.map_or_else(String::new, |reason| format!(": {reason}"));
                format!(", {} failed{reason}", HumanCount(failed))
            }
        };
        let is_begun = self.bar.length() == Some(total);
        if !is_begun {
            self.bar.set_style(style(&format!(
                "{{elapsed}} {{wide_bar}} {{human_pos}}/{{human_len}} {unit}, {{rate}}/s, {{eta}} left{{msg}}"
            )));
            self.bar.set_length(total);
        }
        self.bar.set_position(completed);
        if !is_begun {
            // What was there before says nothing of the pace.
            self.bar.reset_eta();
        }
        self.bar.set_message(failed.clone());
        self.line(|bar| {
            let (rate, left) = (bar.per_sec(), HumanDuration(bar.eta()));
            let (completed, total) = (HumanCount(completed), HumanCount(total));
            format!("{completed}/{total} {unit}, {rate:.1}/s, {left} left{failed}")
        });
    }

    /// Shows how much was sent; `total` may not be known.
    pub(crate) fn sent(&self, bytes: u64, total: Option<u64>) {
        self.bar.set_style(style(match total {
            Some(_) => {
                "{elapsed} {wide_bar} {bytes}/{total_bytes} sent, {bytes_per_sec}, {eta} left"
            }
            None => "{spinner} {elapsed} {bytes} sent, {bytes_per_sec}",
        }));
        if let Some(total) = total {
            self.bar.set_length(total.max(bytes));
        }
        self.bar.set_position(bytes);
        self.line(|_| match total {
            Some(total) => format!("{}/{} sent", HumanBytes(bytes), HumanBytes(total)),
            None => format!("{} sent", HumanBytes(bytes)),
        });
    }

    /// Writes a line, if it is time for one.
    fn line(&self, text: impl FnOnce(&ProgressBar) -> String) {
        let Some(last) = &self.last_line else { return };
        let mut last = last.lock().unwrap_or_else(|poisoned| poisoned.into_inner());
        if last.elapsed() >= INTERVAL {
            *last = Instant::now();
            output::err(&text(&self.bar));
        }
    }

    /// Says what is going on, and that it is, until something else is said.
    pub(crate) fn say(&self, what: &str) {
        if !self.bar.is_hidden() {
            self.bar.set_message(output::one_line(what));
            self.bar.enable_steady_tick(Duration::from_millis(200));
        }
    }

    /// Runs `print` without the bar in the way.
    pub(crate) fn suspend(&self, print: impl FnOnce()) {
        self.bar.suspend(print);
    }

    pub(crate) fn clear(&self) {
        self.bar.finish_and_clear();
    }
}

/// How a job stands that runs as a whole.
fn status_text(state: &Value) -> &str {
    let status = state["status"].as_str().unwrap_or("");
    match (status, state["controlState"].as_str()) {
        ("queued" | "running", Some("paused")) => "paused",
        ("queued", Some("running")) if state["waiting"].is_null() => {
            "queued: all devices are busy with other jobs"
        }
        (_, _) => status,
    }
}

fn style(template: &str) -> ProgressStyle {
    let style = ProgressStyle::with_template(template).expect("a valid template");
    style.with_key("rate", |state: &ProgressState, text: &mut dyn Write| {
        let _ = write!(text, "{:.1}", state.per_sec());
    })
}
