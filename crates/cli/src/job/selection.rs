//! The answer of a sweep or search: the results that `top`, `bottom` or `first` has selected.

use http_api::{AggregateView, JobState, TaskView};

/// Whether a reducer of this name selects whole results.
pub(super) fn is_selecting(reducer: &str) -> bool {
    matches!(reducer, "top" | "bottom" | "first")
}

pub(crate) fn selects(state: &JobState) -> bool {
    match &state.task {
        TaskView::RunJs(task) => task
            .reducer
            .as_ref()
            .is_some_and(|it| is_selecting(&it.name)),
        TaskView::Add { .. } => false,
    }
}

/// Returns what an unfinished, cancelled or failed job has selected so far, with the note that says so.
pub(super) fn provisional(state: &JobState) -> Option<(&AggregateView, String)> {
    let partial = state.partial.as_ref();
    let partial = partial.filter(|it| !it.aggregate.selected().is_empty())?;
    let note = format!(
        "Note: these rows are provisional: they are the best of the {} of {} shards that have completed",
        partial.completed_shards, partial.total_shards
    );
    Some((&partial.aggregate, note))
}
