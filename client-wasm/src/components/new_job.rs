//! The tabs that choose between the forms for a new job.

use leptos::ev::KeyboardEvent;
use leptos::prelude::*;

use crate::api::Submission;
use crate::browser;
use crate::components::add_form::AddForm;
use crate::components::field::{Fields, flag, text, truth};
use crate::components::file_form::FileForm;
use crate::components::gallery::Gallery;
use crate::components::script_form::ScriptFormView;
use crate::inputs::Inputs;

impl Submission {
    const fn label(self) -> &'static str {
        match self {
            Self::Script => "Script",
            Self::Items => "File or grid",
            Self::Add => "Add two numbers",
        }
    }

    const fn tab_id(self) -> &'static str {
        match self {
            Self::Script => "tab-script",
            Self::Items => "tab-items",
            Self::Add => "tab-add",
        }
    }

    const fn panel_id(self) -> &'static str {
        match self {
            Self::Script => "panel-script",
            Self::Items => "panel-items",
            Self::Add => "panel-add",
        }
    }

    /// Returns the next tab, wrapping around.
    const fn next(self) -> Self {
        match self {
            Self::Script => Self::Items,
            Self::Items => Self::Add,
            Self::Add => Self::Script,
        }
    }
}

#[component]
pub(crate) fn NewJob() -> impl IntoView {
    let kind = expect_context::<Inputs>().kind;
    let script = Fields::new(Submission::Script, "form-error");
    let items = Fields::new(Submission::Items, "file-error");
    let gallery = Gallery::new(script, items);
    let choose = move |chosen: Submission| {
        kind.set(chosen);
        browser::focus(chosen.tab_id());
    };
    let on_key = move |event: KeyboardEvent| {
        let chosen = match event.key().as_str() {
            "ArrowRight" => kind.get_untracked().next(),
            "ArrowLeft" => kind.get_untracked().next().next(),
            "Home" => Submission::Script,
            "End" => Submission::Add,
            _ => return,
        };
        event.prevent_default();
        choose(chosen);
    };
    let tab = move |is: Submission| {
        view! {
            <button
                type="button"
                role="tab"
                id=is.tab_id()
                aria-controls=is.panel_id()
                aria-selected=truth(move || kind.get() == is)
                tabindex=text(move || Some(if kind.get() == is { "0" } else { "-1" }.to_owned()))
                on:click=move |_| choose(is)
                on:keydown=on_key
            >
                {is.label()}
            </button>
        }
        .into_any()
    };
    let panel = move |is: Submission, form: AnyView| {
        view! {
            <div
                role="tabpanel"
                id=is.panel_id()
                aria-labelledby=is.tab_id()
                hidden=flag(move || kind.get() != is)
            >
                {form}
            </div>
        }
        .into_any()
    };
    view! {
        <section id="new" aria-labelledby="new-job">
            <h2 id="new-job" tabindex="-1" prop:textContent="New job"></h2>
            <div class="studio">
                {gallery.view()}
                <div>
                    <div class="tabs" role="tablist" aria-label="Kind of job">
                        {Vec::from(Submission::ALL.map(tab))}
                    </div>
                    {panel(Submission::Script, view! { <ScriptFormView fields=script gallery/> }.into_any())}
                    {panel(Submission::Items, view! { <FileForm fields=items/> }.into_any())}
                    {panel(Submission::Add, view! { <AddForm/> }.into_any())}
                </div>
            </div>
        </section>
    }
}
