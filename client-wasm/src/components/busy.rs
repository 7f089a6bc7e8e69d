//! A submit button that shows a request in progress.
//!
//! It is never `disabled`, because that would take the keyboard focus away from it.

use leptos::prelude::*;

use crate::components::field::truth;

/// Renders a button that is `aria-disabled` while busy. The caller must ignore presses during that time.
pub(crate) fn busy_button(
    id: &'static str,
    label: &'static str,
    is_busy: RwSignal<bool>,
) -> AnyView {
    view! {
        <button id=id type="submit" class="primary" aria-disabled=truth(move || is_busy.get())>
            {label}
        </button>
    }
    .into_any()
}
