//! Form fields and their validation errors.
//!
//! Views are type-erased (`AnyView`) and dynamic values are a [`Text`], so that all fields share one instantiation.

use std::time::Duration;

use leptos::prelude::*;
use leptos::task::spawn_local;

use crate::api::{CallError, Submission};
use crate::form::{Field, FieldError};
use crate::inputs::Inputs;
use crate::store::Store;

const TYPING_PAUSE: Duration = Duration::from_millis(400);

/// A reactive string; `None` removes the element's text or attribute.
pub(crate) type Text = Memo<Option<String>>;

/// Creates a [`Text`] that is recomputed when a signal that `now` reads changes.
pub(crate) fn text(now: impl Fn() -> Option<String> + Send + Sync + 'static) -> Text {
    text_of(Box::new(now))
}

/// Takes a boxed closure, so that `Memo` is instantiated only once.
fn text_of(now: Box<dyn Fn() -> Option<String> + Send + Sync>) -> Text {
    Memo::new(move |_| now())
}

/// Creates a reactive boolean attribute, such as `hidden`.
pub(crate) fn flag(is_there: impl Fn() -> bool + Send + Sync + 'static) -> Text {
    text(move || is_there().then(String::new))
}

/// Creates a reactive `aria-…` attribute with the value `true` or `false`.
pub(crate) fn truth(is_true: impl Fn() -> bool + Send + Sync + 'static) -> Text {
    text(move || Some(is_true().to_string()))
}

/// Creates a view that is rendered again when a signal that `render` reads changes.
pub(crate) fn dynamic(render: impl Fn() -> Option<AnyView> + Send + 'static) -> AnyView {
    let render: Box<dyn Fn() -> Option<AnyView> + Send> = Box::new(render);
    render.into_any()
}

/// Calls `then` after each pause in the changes of `typed`.
pub(crate) fn after_typing(typed: RwSignal<String>, then: impl Fn() + Copy + 'static) {
    Effect::new(move |earlier: Option<()>| {
        typed.track();
        if earlier.is_some()
            && let Ok(timer) = set_timeout_with_handle(then, TYPING_PAUSE)
        {
            on_cleanup(move || timer.clear());
        }
    });
}

/// The current error of a form: a message, and the field that it concerns, if any.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct FormErrors(RwSignal<Option<(Option<Field>, String)>>);

impl FormErrors {
    pub(crate) fn clear(self) {
        self.0.try_set(None);
    }

    pub(crate) fn set_field(self, error: FieldError) {
        self.0.try_set(Some((Some(error.field), error.text)));
    }

    /// Sets or clears an error that concerns no field. Does nothing if the form is no longer shown.
    pub(crate) fn set_general(self, why: Option<String>) {
        self.0.try_set(why.map(|why| (None, why)));
    }

    /// Starts `action` unless an earlier one still runs, and shows its error.
    pub(crate) fn attempt(
        self,
        store: Store,
        is_busy: RwSignal<bool>,
        action: impl Future<Output = Result<(), CallError>> + 'static,
    ) {
        if is_busy.get_untracked() {
            return;
        }
        is_busy.set(true);
        self.clear();
        spawn_local(async move {
            if let Err(error) = action.await {
                self.set_general(store.failed(error));
            }
            is_busy.try_set(false);
        });
    }

    /// Returns the error that concerns no field.
    pub(crate) fn text(self) -> Text {
        self.text_at(None)
    }

    /// Returns the error of `field`, or with `None` the error that concerns no field.
    fn text_at(self, field: Option<Field>) -> Text {
        text(move || {
            self.0.with(|errors| {
                let (at, text) = errors.as_ref()?;
                (*at == field).then(|| text.clone())
            })
        })
    }

    /// Clears the error if it concerns `field`, which the user is editing.
    fn clear_field(self, field: Field) {
        let at = self.0.with_untracked(|errors| errors.as_ref()?.0);
        if at == Some(field) {
            self.clear();
        }
    }
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Fields {
    pub(crate) typed: Inputs,
    pub(crate) errors: FormErrors,
    /// The id of the element that shows the error.
    pub(crate) error_id: &'static str,
}

impl Fields {
    pub(crate) fn new(form: Submission, error_id: &'static str) -> Self {
        Self {
            typed: expect_context::<Inputs>().of(form),
            errors: FormErrors::default(),
            error_id,
        }
    }

    /// Renders a single-line text input.
    pub(crate) fn line(self, field: Field, label: &'static str, hint: &'static str) -> AnyView {
        let input = view! {
            <input
                id=field.id()
                class="mono"
                inputmode=if field.is_number() { "numeric" } else { "text" }
                spellcheck="false"
                autocapitalize="off"
                autocomplete="off"
                aria-invalid=self.is_invalid(field)
                aria-describedby=self.description(field)
                on:input=move |_| self.errors.clear_field(field)
                bind:value=self.typed.field(field)
            />
        };
        self.labelled(field, label, hint, input.into_any())
    }

    /// Renders a text area.
    pub(crate) fn area(self, field: Field, label: &'static str, rows: &'static str) -> AnyView {
        let input = view! {
            <textarea
                id=field.id()
                rows=rows
                spellcheck="false"
                autocapitalize="off"
                autocomplete="off"
                aria-invalid=self.is_invalid(field)
                aria-describedby=self.description(field)
                on:input=move |_| self.errors.clear_field(field)
                bind:value=self.typed.field(field)
            ></textarea>
        };
        self.labelled(field, label, "", input.into_any())
    }

    /// Renders a `<select>` from pairs of value and label.
    pub(crate) fn choice(
        self,
        field: Field,
        label: &'static str,
        values: &'static [(&'static str, &'static str)],
    ) -> AnyView {
        let owned = move || {
            values
                .iter()
                .map(|&(value, words)| (value.into(), words.into()))
                .collect()
        };
        self.changing_choice(field, label, Box::new(owned))
    }

    /// Like [`Self::choice`], with options that depend on signals.
    pub(crate) fn changing_choice(
        self,
        field: Field,
        label: &'static str,
        values: Box<dyn Fn() -> Vec<(String, String)> + Send + Sync>,
    ) -> AnyView {
        let typed = self.typed.field(field);
        let options = dynamic(move || {
            let chosen = typed.get();
            // The value is bound before the options exist, so the current option is marked as `selected`.
            let options = values().into_iter().map(|(value, words)| {
                let is_chosen = value == chosen;
                view! { <option value=value prop:selected=is_chosen prop:textContent=words></option> }.into_any()
            });
            Some(options.collect::<Vec<_>>().into_any())
        });
        let input = view! {
            <select id=field.id() on:input=move |_| self.errors.clear_field(field) bind:value=typed>{options}</select>
        };
        self.labelled(field, label, "", input.into_any())
    }

    /// Renders the choice of whether a JavaScript program needs WebGPU.
    pub(crate) fn gpu(self, field: Field) -> AnyView {
        self.choice(field, "Needs a GPU", &[("", "no"), ("yes", "yes")])
    }

    fn labelled(
        self,
        field: Field,
        label: &'static str,
        hint: &'static str,
        input: AnyView,
    ) -> AnyView {
        let error = self.errors.text_at(Some(field));
        let error_view = move || error.get().map(|_| error_message(self.error_id, error));
        let hint = (!hint.is_empty()).then(|| {
            view! { <p class="hint" id=hint_id(field) prop:textContent=hint></p> }.into_any()
        });
        view! {
            <div>
                <label for=field.id() prop:textContent=label></label>
                {hint}
                {error_view}
                {input}
            </div>
        }
        .into_any()
    }

    fn is_invalid(self, field: Field) -> Text {
        let error = self.errors.text_at(Some(field));
        truth(move || error.with(Option::is_some))
    }

    /// Returns the ids for `aria-describedby`: the error and the hint.
    fn description(self, field: Field) -> String {
        format!("{} {}", self.error_id, hint_id(field))
    }

    /// Renders the error that concerns no field. It goes below the submit button, so that the button never moves.
    pub(crate) fn general_error(self) -> AnyView {
        let errors = self.errors;
        let is_at_field =
            flag(move || errors.0.with(|errors| matches!(errors, Some((Some(_), _)))));
        let error_view = move || {
            let is_elsewhere = is_at_field.with(Option::is_none);
            is_elsewhere.then(|| error_message(self.error_id, errors.text()))
        };
        error_view.into_any()
    }
}

fn hint_id(field: Field) -> String {
    format!("{}-hint", field.id())
}

pub(crate) fn error_message(id: &'static str, text: Text) -> AnyView {
    view! { <p class="error answer" id=id role="alert" prop:textContent=text></p> }.into_any()
}
