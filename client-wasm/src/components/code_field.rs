//! A code field: a text area that becomes an editor once the editor has loaded.

use leptos::prelude::*;

use crate::components::field::{Fields, Text};
use crate::form::Field;
use crate::lazy::spawn_lazy;

/// Renders the field, with syntax highlighting for `language`.
pub(crate) fn code_field(
    fields: Fields,
    field: Field,
    label: &'static str,
    rows: &'static str,
    language: Text,
) -> AnyView {
    Effect::new(move |_| {
        let language = language.get().unwrap_or_default();
        spawn_lazy("edit", vec![field.id().into(), language.into()]);
    });
    fields.area(field, label, rows)
}
