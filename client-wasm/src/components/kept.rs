//! The notice about options that are copied from an earlier job and have no form field.

use leptos::prelude::*;

use crate::components::field::{Fields, flag, text};
use crate::form::Field;

pub(crate) fn kept(fields: Fields) -> AnyView {
    let typed = fields.typed;
    let description = text(move || Some(typed.draft().kept()).filter(|it| !it.is_empty()));
    let leave_out = move |_| typed.field(Field::Kept).set(String::new());
    view! {
        <p class="hint kept" hidden=flag(move || description.with(Option::is_none))>
            "Copied from the earlier job: "
            <span prop:textContent=description></span>
            ". "
            <button type="button" on:click=leave_out>"Leave out"</button>
        </p>
    }
    .into_any()
}
