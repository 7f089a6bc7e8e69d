//! The form for a job over a dataset: the file, its preview and the program.

use std::sync::Arc;

use http_api::RunEnvelope;
use leptos::ev::{DragEvent, SubmitEvent};
use leptos::prelude::*;
use leptos::task::spawn_local;
use shared::language::Language;

use crate::api::Submission;
use crate::browser;
use crate::components::audience::{audience_fields, audience_notice};
use crate::components::busy::busy_button;
use crate::components::code_field::code_field;
use crate::components::command_form::command_fields;
use crate::components::envelope::{Position, run_view};
use crate::components::field::{Fields, flag, text};
use crate::components::input_form::{FILE, input_fields, take_file};
use crate::components::kept::kept;
use crate::components::reducer_form::reducer_fields;
use crate::components::submission::{over_items, submit};
use crate::components::terminal::equivalent_commands;
use crate::form::{Field, item_example};
use crate::local_run::run_shard;
use crate::store::Store;
use crate::table::Table;

#[component]
pub(crate) fn FileForm(fields: Fields) -> impl IntoView {
    let store = expect_context::<Store>();
    let typed = fields.typed;
    let is_busy = RwSignal::new(false);
    let drop = move |event: DragEvent| {
        event.prevent_default();
        browser::take_dropped(&event, FILE);
        take_file(store, fields);
    };
    let on_submit = move |event: SubmitEvent| {
        event.prevent_default();
        // Enter in a reading option submits the form while the file is read again.
        if typed.table.with_untracked(Option::is_some) {
            submit(Submission::Items, store, fields, is_busy);
        }
    };
    let chosen = move || {
        typed
            .table
            .get()
            .map(|table| chosen(store, fields, &table, is_busy))
    };
    view! {
        <form
            on:submit=on_submit
            on:dragover=move |event: DragEvent| event.prevent_default()
            on:drop=drop
            novalidate
        >
            {input_fields(store, fields).view()}
            {chosen}
        </form>
    }
}

/// Renders the dataset's preview and the fields for the program.
fn chosen(store: Store, fields: Fields, table: &Table, is_busy: RwSignal<bool>) -> AnyView {
    let notes: Vec<AnyView> = table.notes.iter().map(|note| hint(note.clone())).collect();
    let run = RwSignal::new(None::<Arc<RunEnvelope>>);
    let is_trying = RwSignal::new(false);
    let first = table.first.clone();
    let can_try = first.is_some();
    let attempt = move |_| {
        let first = first.clone().filter(|_| !is_trying.get_untracked());
        let Some((item, key)) = first.zip(store.key()) else {
            return;
        };
        let request = match over_items(fields.typed) {
            Ok(request) => request,
            Err(error) => return fields.errors.set_field(error),
        };
        is_trying.set(true);
        fields.errors.clear();
        spawn_local(async move {
            let tried = run_shard(request.into(), 0, Some(&item), &key).await;
            fields.errors.set_general(tried.as_ref().err().cloned());
            run.try_set(tried.ok().map(Arc::new));
            is_trying.try_set(false);
        });
    };
    let language = text(move || Some(fields.typed.field(Field::ItemLanguage).get()));
    Effect::new(move |_| {
        let language = language.get().unwrap_or_default();
        let code = fields.typed.field(Field::ItemCode);
        let example = code.with_untracked(|code| item_example(&language, code));
        if let Some(example) = example {
            code.set(example.to_owned());
        }
    });
    let label = match table.is_directory() {
        true => "Script: gets item, with the name and the file, and index, its number from 0",
        false if table.grid().is_some() => {
            "Script: gets item, with a value of each parameter, and index, its number from 0"
        }
        false => "Script: gets item, a row of the file, and index, its number from 0",
    };
    let is_compiled = flag(move || fields.typed.draft().item_language() == Language::Wasm);
    let is_source = flag(move || is_compiled.with(Option::is_none));
    let is_command = flag(move || fields.typed.draft().is_command());
    let has_no_gpu = flag(move || fields.typed.draft().item_language() != Language::Javascript);
    let is_special = [Field::ItemGpu, Field::ItemMaxFailures, Field::ItemTimeoutMs]
        .iter()
        .any(|&it| !fields.typed.peek()[it].is_empty());
    let (dataset, name) = (table.id.clone(), table.name.clone());
    let request = text(move || fields.typed.draft().over_items(&dataset, &name).ok());
    let commands = equivalent_commands(
        ["item-commands", "map-command", "map-curl"],
        request,
        table.options.clone(),
    );
    view! {
        {notes}
        {preview(table)}
        <div class="row">
            {fields.choice(Field::ItemLanguage, "Language", &[("javascript", "JavaScript"), ("python", "Python"), ("wasm", "Compiled (WebAssembly)")])}
            <div hidden=is_command>{fields.area(Field::ItemArgs, "Args (JSON), the same for all items", "1")}</div>
        </div>
        <div class="code" hidden=is_compiled>
            {code_field(fields, Field::ItemCode, label, "8", language)}
        </div>
        <div hidden=is_source>{command_fields(store, fields)}</div>
        {kept(fields)}
        <div class="row dense">
            {fields.line(Field::ItemName, "Name of the job", "")}
            {reducer_fields(fields, Field::ItemReducer, Submission::Items)}
        </div>
        {audience_fields(fields, Submission::Items)}
        {audience_notice(fields)}
        <div class="actions">
            {busy_button("run-items", "Run on all items", is_busy)}
            <button type="button" id="try-item" hidden=!can_try on:click=attempt>
                "Try the first item here"
            </button>
        </div>
        {fields.general_error()}
        <div id="trial" aria-live="polite">
            {move || if is_trying.get() {
                Some(hint("Running it here …".to_owned()))
            } else {
                run.get().map(|run| run_view(&run, Position::Row))
            }}
        </div>
        <details class="fold" id="item-more" open=is_special>
            <summary prop:textContent="More settings"></summary>
            <div class="row">
                {fields.line(Field::ItemTimeoutMs, "Time limit of an item, ms", "")}
                {fields.line(Field::ItemMaxFailures, "Failed items that end the job", "")}
                <div hidden=has_no_gpu>{fields.gpu(Field::ItemGpu)}</div>
            </div>
        </details>
        {commands.view()}
    }
    .into_any()
}

fn preview(table: &Table) -> AnyView {
    let head = table.columns.iter().map(|(name, kind)| {
        let (name, kind) = (name.clone(), *kind);
        view! { <th scope="col">{name}" "<small prop:textContent=kind></small></th> }.into_any()
    });
    let rows = table.rows.iter().map(|cells| {
        let cells = cells.iter().cloned();
        row(cells
            .map(|cell| view! { <td prop:textContent=cell></td> }.into_any())
            .collect())
    });
    let (head, rows) = (row(head.collect()), rows.collect::<Vec<_>>());
    view! {
        <div class="scroll" tabindex="0" role="region" aria-label="First items">
            <table id="sample">
                <thead>{head}</thead>
                <tbody>{rows}</tbody>
            </table>
        </div>
    }
    .into_any()
}

fn row(cells: Vec<AnyView>) -> AnyView {
    view! { <tr>{cells}</tr> }.into_any()
}

fn hint(text: String) -> AnyView {
    view! { <p class="hint" prop:textContent=text></p> }.into_any()
}
