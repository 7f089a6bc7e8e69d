//! The view of a run's result: return value, console output and error.

use http_api::RunEnvelope;
use leptos::prelude::*;

use crate::components::elements::{card, el};
use crate::components::figures::{figures, sized};
use crate::format;
use crate::headline;
use crate::json;
use crate::results::NOTHING_RETURNED;
use crate::state::Collected;
use crate::status_text;

const MAX_VALUE_CHARS: usize = 64 * 1024;
/// Characters of a value that are shown in a collapsed row.
const PREVIEW_CHARS: usize = 80;

/// The part of the dashboard that shows a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Position {
    /// As the job's only result.
    Job,
    /// As a row of collected results, or as a trial run.
    Row,
}

pub(crate) fn run_view(run: &RunEnvelope, position: Position) -> AnyView {
    let facts = status_text::run_facts(run);
    let notes: Vec<AnyView> = run.notes.iter().map(|note| hint(note.clone())).collect();
    let outcome = if run.ok {
        value(run, position)
    } else {
        failure(run)
    };
    let console = (!run.logs.is_empty()).then(|| {
        let cut = run
            .dropped_logs_note()
            .map(|note| hint(format!("Note: {note}.")));
        view! {
            <h3 prop:textContent="Console"></h3>
            {block("console", "Console output", run.logs.join("\n"))}
            {cut}
        }
        .into_any()
    });
    view! {
        {outcome}
        {console}
        {notes}
        {hint(facts)}
    }
    .into_any()
}

fn failure(run: &RunEnvelope) -> AnyView {
    let title = format!("The script {}", status_text::exit(run));
    let error = run.error.clone();
    let message = error.as_ref().map(ToString::to_string);
    let stack = error
        .and_then(|error| error.stack)
        .filter(|it| !it.is_empty());
    view! {
        <h3 prop:textContent=title></h3>
        <p class="error run-error" prop:textContent=message></p>
        {stack.map(|stack| block("stack", "Stack trace", stack))}
    }
    .into_any()
}

fn value(run: &RunEnvelope, position: Position) -> AnyView {
    let (text, is_cut) = match &run.return_value {
        Some(value) => json::pretty(value.get(), MAX_VALUE_CHARS),
        None => (run.return_type.clone(), false),
    };
    let cut = is_cut.then(|| {
        hint("Only the beginning is shown. Download the result to see all of it.".to_owned())
    });
    let nothing = status_text::nothing_returned(run).map(|text| hint(text.to_owned()));
    let id = (position == Position::Job).then_some("result");
    let answer = id.and(run.return_value.as_deref());
    let content = match answer.and_then(headline::fields) {
        Some(fields) => figures(&fields).view(),
        None if answer.is_some_and(headline::is_brief) => sized("p", &text).view(),
        None => block("value", "Result", text),
    };
    view! {
        <h3 prop:textContent="Result"></h3>
        <div id=id>{content}</div>
        {cut}
        {nothing}
    }
    .into_any()
}

fn block(class: &'static str, label: &'static str, text: String) -> AnyView {
    view! { <pre class=class tabindex="0" role="group" aria-label=label prop:textContent=text></pre> }.into_any()
}

fn hint(text: String) -> AnyView {
    view! { <p class="hint" prop:textContent=text></p> }.into_any()
}

/// Renders the first results of a job with the `collect` reducer.
pub(crate) fn collected_view(collected: &Collected) -> AnyView {
    let known = collected.rows.len() as u64;
    let all = format::counted(collected.total, "result");
    let summary = if known == collected.total {
        format!("{all}, in the order of the shards.")
    } else {
        format!(
            "The first {} of {all}. The file has all of them.",
            format::grouped(known)
        )
    };
    let lack = (collected.skipped > 0).then(|| {
        let skipped = format::counted(collected.skipped, "failed shard");
        el("p#skipped.error").text(format!("Incomplete: {skipped} left out."))
    });
    let is_empty = known > 0
        && collected
            .rows
            .iter()
            .all(|it| it.ok && it.return_value.is_none());
    let note = is_empty.then(|| hint(NOTHING_RETURNED.to_owned()));
    let rows: Vec<AnyView> = collected.rows.iter().enumerate().map(row).collect();
    card("collected", "Results", None)
        .child(hint(summary))
        .optional(lack)
        .child(note.into_any())
        .child(el("div#result.rows").child(rows.into_any()))
        .view()
}

fn row((at, run): (usize, &RunEnvelope)) -> AnyView {
    let preview = match (&run.error, &run.return_value) {
        (Some(error), _) => json::preview(&error.to_string(), PREVIEW_CHARS),
        (None, Some(value)) => json::preview(value.get(), PREVIEW_CHARS),
        (None, None) => run.return_type.clone(),
    };
    let class = if run.ok { "mono" } else { "mono error" };
    let (shard, run) = (run.shard.unwrap_or(at as u64), run.clone());
    // A row's content is rendered only once the row is opened.
    let opened = RwSignal::new(false);
    let inside = move || opened.get().then(|| run_view(&run, Position::Row));
    view! {
        <details on:toggle=move |_| opened.set(true)>
            <summary>
                <span class="hint" prop:textContent={shard.to_string()}></span>
                <span class=class prop:textContent=preview></span>
            </summary>
            {inside}
        </details>
    }
    .into_any()
}
