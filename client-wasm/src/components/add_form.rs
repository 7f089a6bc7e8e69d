//! The form for an `add` job.

use leptos::ev::SubmitEvent;
use leptos::prelude::*;

use crate::api::Submission;
use crate::components::busy::busy_button;
use crate::components::field::Fields;
use crate::components::submission::submit;
use crate::form::Field;
use crate::store::Store;

#[component]
pub(crate) fn AddForm() -> impl IntoView {
    let store = expect_context::<Store>();
    let is_busy = RwSignal::new(false);
    let fields = Fields::new(Submission::Add, "add-error");
    let send = move |event: SubmitEvent| {
        event.prevent_default();
        submit(Submission::Add, store, fields, is_busy);
    };
    view! {
        <form on:submit=send novalidate>
            <div class="row">
                {fields.line(Field::FirstOperand, "First number", "")}
                {fields.line(Field::SecondOperand, "Second number", "")}
            </div>
            <div class="actions">{busy_button("submit-add", "Add", is_busy)}</div>
            {fields.general_error()}
        </form>
    }
}
