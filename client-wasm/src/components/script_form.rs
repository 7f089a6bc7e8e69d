//! The form for a program.

use leptos::ev::{KeyboardEvent, SubmitEvent};
use leptos::prelude::*;
use leptos::task::spawn_local;
use shared::language::Language;

use crate::api::Submission;
use crate::browser;
use crate::components::audience::{audience_fields, audience_notice};
use crate::components::busy::busy_button;
use crate::components::code_field::code_field;
use crate::components::command_form::program_file;
use crate::components::elements::{el, fold};
use crate::components::field::{Fields, after_typing, flag, text};
use crate::components::gallery::Gallery;
use crate::components::kept::kept;
use crate::components::reducer_form::reducer_fields;
use crate::components::submission::submit;
use crate::components::terminal::equivalent_commands;
use crate::components::trial::trial;
use crate::form::{Draft, Field};
use crate::format;
use crate::jobs;
use crate::store::Store;

const MEANINGS: [&str; 8] = [
    "Units are the size of the work, in whatever the program counts: samples, numbers, tiles. Each shard gets its share as units and offset: \
     in the second argument of a JavaScript module, or as arguments in Python.",
    "Added up, averaged: the sum or mean of the named fields over all shards. Counted: the number of shards.",
    "Collected: each shard's result is kept, in the order of the shards. Tiles of a picture become one.",
    "Ranked: the whole results with the greatest or least value of a field are kept.",
    "Searched for a hit: the job ends at the first result that is neither null nor false.",
    "The least or greatest number: only that value of the field is kept.",
    "A histogram: how often the field lies in each of some equal parts of a range.",
    "With both unit fields empty the program runs once, on one device.",
];

#[component]
pub(crate) fn ScriptFormView(fields: Fields, gallery: Gallery) -> impl IntoView {
    let store = expect_context::<Store>();
    let typed = fields.typed;
    let is_busy = RwSignal::new(false);
    let plan = text(move || Some(plan(&typed.draft())));
    let send = move || submit(Submission::Script, store, fields, is_busy);
    let on_submit = move |event: SubmitEvent| {
        event.prevent_default();
        send();
    };
    let on_key = move |event: KeyboardEvent| {
        let is_meant = event.ctrl_key() || event.meta_key();
        if event.key() != "Enter" || !(is_meant || browser::is_in_line(&event)) {
            return;
        }
        // Plain Enter in an input must not submit a half-written program; Ctrl+Enter or Cmd+Enter does.
        event.prevent_default();
        if is_meant {
            send();
        }
    };
    after_typing(typed.field(Field::Args), move || {
        if let Err(error) = typed.peek().args(Field::Args) {
            fields.errors.set_field(error);
        }
    });
    let [try_button, tried] = trial(store, fields);
    let request = text(move || {
        let draft = typed.draft();
        Some(draft.to_json(&draft.program().ok()?))
    });
    let commands =
        equivalent_commands(["commands", "run-command", "run-curl"], request, Vec::new());
    let meanings = fold("details#explained.fold", "What do units and results mean?")
        .child(el("ul.hint").children(MEANINGS.map(|it| el("li").text(it)).into()));
    let language = text(move || Some(typed.field(Field::Language).get()));
    let is_compiled = flag(move || typed.draft().language() == Language::Wasm);
    let hint = text(move || Some(hint(typed.draft().language()).to_owned()));
    view! {
        <form on:submit=on_submit on:keydown=on_key novalidate>
            <div class="row dense" id="kind">
                <div on:change=move |_| spawn_local(gallery.offer_starter())>
                    {fields.choice(Field::Language, "Language", &[
                        ("javascript", "JavaScript"),
                        ("python", "Python"),
                        ("wasm", "Compiled (WebAssembly)"),
                    ])}
                </div>
                {fields.line(Field::Name, "Name of the job", "")}
                {fields.line(Field::TimeoutMs, "Time limit, ms (0 = none)", "")}
                <div class="told-below">{fields.area(Field::Args, "Args (JSON)", "1")}</div>
            </div>
            // Above the editor, the Run bar cannot hide these from a user who replaces an example's program.
            <div class="row dense">
                {fields.line(Field::TotalUnits, "Total units", "")}
                {fields.line(Field::UnitsPerShard, "Units per shard", "")}
                {reducer_fields(fields, Field::Reducer, Submission::Script)}
            </div>
            <div class="code" hidden=is_compiled>
                {code_field(fields, Field::Code, "Program", "14", language)}
            </div>
            <div class="row" id="compiled" hidden=flag(move || is_compiled.with(Option::is_none))>
                {fields.line(Field::Program, "Compiled program: a stored file", "")}
                {program_file(store, fields, Field::Program, "program-file")}
            </div>
            <p class="hint" id="code-hint" prop:textContent=hint></p>
            {kept(fields)}
            {audience_fields(fields, Submission::Script)}
            <div class="actions" id="run">
                {audience_notice(fields)}
                {busy_button("submit", "Run", is_busy)}
                <span class="hint keys" prop:textContent="or Ctrl+Enter"></span>
                {try_button.view()}
                <p class="hint" id="plan" prop:textContent=plan></p>
                {fields.general_error()}
            </div>
            {tried.view()}
            {more(fields)}
            {commands.view()}
            {meanings.view()}
        </form>
    }
}

/// Returns the hint below the editor, on how to write a program in `language`.
fn hint(language: Language) -> &'static str {
    match language {
        Language::Javascript => {
            "The body of an async function of args and console, or a module with a default export. \
             Tab indents; Escape, then Tab, leaves the editor."
        }
        Language::Python => {
            "A module with a function run, which gets units, offset and what it names of the args. \
             Tab indents; Escape, then Tab, leaves the editor."
        }
        Language::Wasm => {
            "It reads units, offset and the args from its environment, and prints its result as JSON."
        }
    }
}

/// Renders the "More settings" section, which starts open if one of them is set.
fn more(fields: Fields) -> AnyView {
    let typed = fields.typed;
    let is_single = flag(move || !typed.draft().is_sharded());
    let cannot_be_whole = flag(move || !typed.draft().can_run_whole());
    let has_no_gpu = flag(move || typed.draft().language() != Language::Javascript);
    let has_seed = flag(move || typed.field(Field::Random).with(String::is_empty));
    let open = typed.peek().is_special();
    view! {
        <details class="fold" id="more" open=open>
            <summary prop:textContent="More settings"></summary>
            <div class="row">
                {fields.line(Field::Priority, "Priority, 1 to 100 (empty = 1)", "Priority 2 gets twice the share of priority 1.")}
                {fields.choice(Field::Random, "Random numbers", &[
                    ("", "can be repeated"),
                    ("system", "are the browser's own"),
                ])}
                {move || has_seed.get().map(|_| fields.line(Field::Seed, "Seed (empty = a new one)", "The same seed, the same numbers."))}
                <div hidden=has_no_gpu>{fields.gpu(Field::Gpu)}</div>
            </div>
            <div class="row" hidden=is_single>
                {fields.choice(Field::Redundancy, "Results from untrusted devices", &[
                    ("", "are accepted unchecked"),
                    ("quorum", "all have to be confirmed by a second device"),
                    ("adaptive", "are checked until a device is trusted"),
                ])}
                {fields.choice(Field::OnShardError, "A shard that fails on every attempt", &[
                    ("", "ends the job if its value is needed"),
                    ("skip", "is left out"),
                    ("fail", "ends the job"),
                ])}
                {fields.line(Field::MaxFailures, "Failed shards that end the job", "")}
                {fields.choice(Field::Speculation, "A shard that takes far too long", &[
                    ("", "goes to a second device"),
                    ("no", "stays with its device"),
                ])}
                <div hidden=cannot_be_whole>
                    {fields.choice(Field::AllowDowngrade, "With too few devices for shards", &[
                        ("", "the job waits for more"),
                        ("yes", "it runs as a whole on one"),
                    ])}
                </div>
            </div>
        </details>
    }
    .into_any()
}

fn plan(draft: &Draft) -> String {
    match (draft.is_sharded(), draft.total_shards()) {
        (false, Some(_)) => {
            "Runs once: this program does not use the example's units and fields.".to_owned()
        }
        (false, None) => "Runs once, on one device.".to_owned(),
        (true, Some(shards)) => {
            let reducer = draft
                .reducer(Field::Reducer)
                .map_or_default(|it| jobs::reducer(&it));
            format::joined(&[
                &format!("Runs as {}", format::counted(shards, "shard")),
                &reducer,
            ])
        }
        (true, None) => "Fill in both unit fields, or neither for a single run.".to_owned(),
    }
}
