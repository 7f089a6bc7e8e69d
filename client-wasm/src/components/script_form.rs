//! The form for a program.

use leptos::ev::{KeyboardEvent, SubmitEvent};
use leptos::prelude::*;
use shared::api::Language;

use crate::api::Submission;
use crate::browser;
use crate::components::audience::{audience_fields, audience_notice};
use crate::components::busy::busy_button;
use crate::components::code_field::code_field;
use crate::components::field::{Fields, FormErrors, flag, text};
use crate::components::form_exports;
use crate::components::kept::kept;
use crate::components::submission::submit;
use crate::form::{Draft, Field};
use crate::format;
use crate::inputs::Inputs;
use crate::storage;
use crate::store::Store;

#[component]
pub(crate) fn ScriptFormView() -> impl IntoView {
    let store = expect_context::<Store>();
    let typed = expect_context::<Inputs>();
    let is_busy = RwSignal::new(false);
    let plan = text(move || Some(plan(&typed.draft())));
    let fields = Fields {
        typed,
        errors: FormErrors::default(),
        error_id: "form-error",
    };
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
    let keep = move |_| storage::save_draft(&typed.peek());
    form_exports::open(fields);
    let language = text(move || Some(typed.field(Field::Language).get()));
    let is_compiled = flag(move || typed.draft().language() == Language::Wasm);
    let hint = text(move || Some(hint(typed.draft().language()).to_owned()));
    view! {
        <form on:submit=on_submit on:keydown=on_key on:input=keep on:change=keep novalidate>
            <div class="row" id="kind">
                {fields.choice(Field::Language, "Language", &[
                    ("javascript", "JavaScript"),
                    ("python", "Python"),
                    ("wasm", "Compiled (WebAssembly)"),
                ])}
                {fields.line(Field::Name, "Name of the job", "")}
            </div>
            <div class="code" hidden=is_compiled>
                {code_field(fields, Field::Code, "Program", "14", language)}
            </div>
            <div class="row" id="compiled" hidden=flag(move || is_compiled.with(Option::is_none))>
                {fields.line(Field::Program, "Compiled program: a stored file", "")}
            </div>
            <p class="hint" id="code-hint" prop:textContent=hint></p>
            {kept(fields)}
            <div class="row">
                <div class="told-below">{fields.area(Field::Args, "Args (JSON)", "1")}</div>
                {fields.line(Field::TimeoutMs, "Time limit, ms (0 = none)", "")}
            </div>
            <div class="row">
                {fields.line(Field::TotalUnits, "Total units", "")}
                {fields.line(Field::UnitsPerShard, "Units per shard", "")}
                {fields.choice(Field::Reducer, "Results are", &[
                    ("sum", "added up"),
                    ("mean", "averaged"),
                    ("count", "counted"),
                    ("collect", "collected"),
                    ("min", "the least"),
                    ("max", "the greatest"),
                    ("histogram", "a histogram"),
                ])}
                {move || reducer_field(fields)}
            </div>
            <p class="hint" id="plan" prop:textContent=plan></p>
            {audience_fields(fields, Submission::Script)}
            <div class="actions" id="run">
                {audience_notice(fields)}
                {busy_button("submit", "Run", is_busy)}
                <span class="hint keys" prop:textContent="or Ctrl+Enter"></span>
                {fields.general_error()}
            </div>
            <div prop:id="tried" aria-live="polite"></div>
            {more(fields)}
            <div prop:id="commands"></div>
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

/// Renders the inputs for the parameters of the chosen reducer.
fn reducer_field(fields: Fields) -> AnyView {
    match fields.typed.field(Field::Reducer).get().as_str() {
        "collect" | "count" => ().into_any(),
        "mean" => fields.line(Field::SumFields, "Fields to average (* = all)", ""),
        "min" | "max" => fields.line(Field::ExtremeField, "Field to compare", ""),
        "histogram" => vec![
            fields.line(Field::ExtremeField, "Field to count", ""),
            fields.line(Field::From, "From", ""),
            fields.line(Field::To, "To", ""),
            fields.line(Field::Bins, "Bins", ""),
        ]
        .into_any(),
        _ => fields.line(Field::SumFields, "Fields to add (* = all)", ""),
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
        (false, _) => "Runs once, on one device.".to_owned(),
        (true, Some(shards)) => format!("Runs as {}.", format::counted(shards, "shard")),
        (true, None) => "Fill in both unit fields, or neither for a single run.".to_owned(),
    }
}
