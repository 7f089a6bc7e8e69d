//! The notice about options that are copied from an earlier job and have no form field.

use leptos::prelude::*;

use crate::components::field::{Fields, flag, text};
use crate::form::Field;

/// Renders the notice, which is hidden if no files or packages were copied.
pub(crate) fn kept(fields: Fields) -> AnyView {
    let typed = fields.typed;
    let description = text(move || Some(typed.draft().kept()));
    let is_nothing = flag(move || {
        description.with(|description| description.as_ref().is_none_or(String::is_empty))
    });
    let leave_out = move |_| typed.field(Field::Kept).set(String::new());
    view! {
        <p class="hint kept" hidden=is_nothing>
            "Copied from the earlier job: "
            <span prop:textContent=description></span>
            ". "
            <button type="button" on:click=leave_out>"Leave out"</button>
        </p>
    }
    .into_any()
}
