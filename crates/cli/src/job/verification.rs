//! A one-line summary of redundant execution: how many results were confirmed or outvoted.

use http_api::{Checked, JobState};

use crate::terminal::output;

/// Prints the summary on stderr, if any results were checked.
pub(crate) fn report(state: &JobState) {
    let Some(checked) = state.checks.as_deref().filter(|it| it.checked > 0) else {
        return;
    };
    // If the checks have stopped, the job's notes say so.
    if checked.stop_note().is_none() {
        output::err(&format!("Note: {}", output::one_line(&line(checked))));
    }
}

fn line(checked: &Checked) -> String {
    let found = found(checked);
    match checked.wrong {
        None => found,
        Some(wrong) => format!(
            "{found}; estimated undetected wrong results: {} on average, no more than {} in 19 of 20 jobs",
            wrong.expected.0, wrong.at_most.0
        ),
    }
}

fn found(checked: &Checked) -> String {
    if checked.refuted > 0 {
        let workers: Vec<&str> = checked
            .refuted_workers
            .iter()
            .map(|it| it.as_str())
            .collect();
        return format!(
            "{} results from {} were outvoted by other devices and discarded, along with {} others from the same workers",
            checked.refuted,
            workers.join(", "),
            checked.undone
        );
    }
    if checked.in_one_network > 0 {
        return format!(
            "{} of {} checked results were confirmed only within one network, whose devices may all belong to one person",
            checked.in_one_network, checked.checked
        );
    }
    format!("other devices have confirmed {} results", checked.checked)
}
