//! The notices about options that are copied from an earlier job and have no form field.

use leptos::prelude::*;

use crate::components::field::{Fields, flag, text};
use crate::form::{Draft, Field};

/// Restrictions have a button of their own, so that leaving out a file cannot send a group's data to every device.
pub(crate) fn kept(fields: Fields) -> AnyView {
    let files = notice(fields, Draft::kept, "Leave out", |it| it.split_kept().0);
    let restrictions = notice(fields, Draft::restrictions, "Remove restrictions", |it| {
        it.split_kept().1
    });
    (files, restrictions).into_any()
}

/// Renders a notice, which is hidden without a description. Its button keeps only the `remaining` fields.
fn notice(
    fields: Fields,
    describe: fn(&Draft) -> String,
    button: &'static str,
    remaining: fn(&Draft) -> String,
) -> AnyView {
    let typed = fields.typed;
    let description = text(move || Some(describe(&typed.draft())));
    let is_nothing = flag(move || {
        description.with(|description| description.as_ref().is_none_or(String::is_empty))
    });
    let leave_out = move |_| typed.field(Field::Kept).set(remaining(&typed.peek()));
    view! {
        <p class="hint kept" hidden=is_nothing>
            "Copied from the earlier job: "
            <span prop:textContent=description></span>
            ". "
            <button type="button" on:click=leave_out>{button}</button>
        </p>
    }
    .into_any()
}
