//! Report of a run: as text, as `--json`, and in `deploy-status.txt`.
//!
//! Reports must not contain secrets, because they get pasted into tickets.

use std::fmt::Write as _;

use serde::Serialize;

/// Steps and their outcome, the newest last.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Report {
    #[serde(skip)]
    is_live: bool,
    /// The action: `install`, `rollback` or `uninstall`.
    order: &'static str,
    is_dry_run: bool,
    steps: Vec<Step>,
    /// The changes that remain on the machine.
    changes: Vec<String>,
    /// The changes that could not be rolled back after a failure.
    left_behind: Vec<String>,
    /// The cluster's URL, once known.
    pub(crate) url: Option<String>,
}

#[derive(Debug, Serialize)]
struct Step {
    name: &'static str,
    outcome: Outcome,
    text: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
enum Outcome {
    Ok,
    Note,
    Failed,
}

impl Outcome {
    const fn word(self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::Note => "note",
            Self::Failed => "FAILED",
        }
    }
}

impl Report {
    /// Creates an empty report. A live one prints each step as it ends.
    pub(crate) const fn new(order: &'static str, is_dry_run: bool, is_live: bool) -> Self {
        Self {
            is_live,
            order,
            is_dry_run,
            steps: Vec::new(),
            changes: Vec::new(),
            left_behind: Vec::new(),
            url: None,
        }
    }

    /// Records a successful step.
    pub(crate) fn done(&mut self, name: &'static str, text: impl Into<String>) {
        self.add(name, Outcome::Ok, text.into());
    }

    /// Records a note for the operator.
    pub(crate) fn note(&mut self, name: &'static str, text: impl Into<String>) {
        self.add(name, Outcome::Note, text.into());
    }

    /// Records a failed step.
    pub(crate) fn failed(&mut self, name: &'static str, text: impl Into<String>) {
        self.add(name, Outcome::Failed, text.into());
    }

    /// Records the journal's outcome: the changes, or those that could not be rolled back.
    pub(crate) fn close(&mut self, changes: &[String], left_behind: Vec<String>) {
        self.changes = changes.to_vec();
        self.left_behind = left_behind;
    }

    pub(crate) fn is_success(&self) -> bool {
        self.steps
            .iter()
            .all(|step| step.outcome != Outcome::Failed)
    }

    pub(crate) fn to_text(&self) -> String {
        let steps: String = self.steps.iter().map(Step::to_text).collect();
        steps + &self.end()
    }

    /// Returns the text that follows the steps: the changes and the URL.
    pub(crate) fn end(&self) -> String {
        let mut text = String::new();
        let title = if self.is_dry_run {
            "Would be changed"
        } else {
            "Changed"
        };
        list(&mut text, title, &self.changes);
        list(&mut text, "Could not be rolled back", &self.left_behind);
        if let Some(url) = self
            .url
            .as_ref()
            .filter(|_| self.is_success() && !self.is_dry_run)
        {
            let _ = writeln!(text, "\nThe cluster is at {url}");
        }
        text
    }

    pub(crate) fn to_json(&self) -> String {
        let mut value = serde_json::to_value(self).expect("a report always serializes");
        value["ok"] = self.is_success().into();
        format!("{value:#}\n")
    }

    fn add(&mut self, name: &'static str, outcome: Outcome, text: String) {
        let step = Step {
            name,
            outcome,
            text,
        };
        if self.is_live {
            crate::print_output(&step.to_text());
        }
        self.steps.push(step);
    }
}

impl Step {
    /// Formats the step with outcome and name in columns, and indents continuation lines.
    fn to_text(&self) -> String {
        let indented = self
            .text
            .trim_end()
            .replace('\n', "\n                       ");
        format!("{:<8}{:<15}{indented}\n", self.outcome.word(), self.name)
    }
}

fn list(text: &mut String, title: &str, lines: &[String]) {
    if lines.is_empty() {
        return;
    }
    let _ = writeln!(text, "\n{title}:");
    for line in lines {
        let _ = writeln!(text, "  {}", line.replace('\n', "\n    "));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn report_lists_steps_changes_and_rollback_failures() {
        let mut report = Report::new("install", false, false);
        report.done("user", "cluster is there");
        report.failed("proxy", "`nginx -t` ended with exit status: 1\n  no good");
        report.close(&["wrote a".into()], vec!["cannot remove b".into()]);
        report.url = Some("https://a.example/x".into());
        assert_eq!(
            report.to_text(),
            "ok      user           cluster is there\n\
             FAILED  proxy          `nginx -t` ended with exit status: 1\n                         no good\n\
             \nChanged:\n  wrote a\n\nCould not be rolled back:\n  cannot remove b\n"
        );
        let json: serde_json::Value = serde_json::from_str(&report.to_json()).unwrap();
        assert_eq!(
            (&json["ok"], &json["steps"][1]["outcome"]),
            (&false.into(), &"failed".into())
        );
    }
}
