//! A button that copies the text of another element.

use leptos::prelude::*;
use leptos::task::spawn_local;

use crate::components::elements::{Element, el};
use crate::components::field::text;
use crate::lazy::call_lazy;

/// Renders the button for the element `id`. Screen readers announce it with `subject`.
pub(crate) fn copy_button(id: &'static str, subject: &str) -> Element {
    let label = RwSignal::new("Copy");
    let copy = move || async move {
        let is_copied = call_lazy("copyOrSelect", &[id.into()])
            .await
            .is_some_and(|it| it.is_truthy());
        label.try_set(if is_copied { "Copied" } else { "Press Ctrl+C" });
    };
    el(&format!("button#copy-{id}"))
        .set("type", "button")
        .on("click", move |_| spawn_local(copy()))
        .on("blur", move |_| _ = label.try_set("Copy"))
        .child(
            el("span")
                .set("aria-live", "polite")
                .live_text(text(move || Some(label.get().into()))),
        )
        .child(el("span.visually-hidden").text(format!(" {subject}")))
}
