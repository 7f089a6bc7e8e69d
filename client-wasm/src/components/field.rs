//! Form fields and their validation errors.
//!
//! Views are type-erased (`AnyView`) and dynamic values are a [`Text`], so that all fields share one instantiation.

use leptos::prelude::*;

use crate::form::{Field, FieldError};
use crate::inputs::Inputs;

/// A text that changes; `None` takes the element's text or attribute away.
pub(crate) type Text = Memo<Option<String>>;

/// A text that changes when what `now` reads does.
pub(crate) fn text(now: impl Fn() -> Option<String> + Send + Sync + 'static) -> Text {
    text_of(Box::new(now))
}

/// One memo for all of them.
fn text_of(now: Box<dyn Fn() -> Option<String> + Send + Sync>) -> Text {
    Memo::new(move |_| now())
}

/// An attribute that is there or not.
pub(crate) fn flag(is_there: impl Fn() -> bool + Send + Sync + 'static) -> Text {
    text(move || is_there().then(String::new))
}

/// An `aria-…` attribute that is `true` or `false`.
pub(crate) fn truth(is_true: impl Fn() -> bool + Send + Sync + 'static) -> Text {
    text(move || Some(is_true().to_string()))
}

/// What is wrong with a form: a field of it, or what the server said.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct FormErrors(RwSignal<Option<(Option<Field>, String)>>);

impl FormErrors {
    pub(crate) fn nothing(self) {
        self.0.set(None);
    }

    pub(crate) fn field(self, error: FieldError) {
        self.0.try_set(Some((Some(error.field), error.text)));
    }

    /// A form that is gone has nobody to tell.
    pub(crate) fn refused(self, why: Option<String>) {
        self.0.try_set(why.map(|why| (None, why)));
    }

    /// What to tell where the form is sent.
    pub(crate) fn text(self) -> Text {
        self.text_at(None)
    }

    /// What to tell beside `field`, or of no field in particular.
    fn text_at(self, field: Option<Field>) -> Text {
        text(move || {
            self.0.with(|wrong| {
                let (at, text) = wrong.as_ref()?;
                (*at == field).then(|| text.clone())
            })
        })
    }

    /// Somebody corrects `field`.
    fn corrected(self, field: Field) {
        let at = self.0.with_untracked(|wrong| wrong.as_ref()?.0);
        if at == Some(field) {
            self.nothing();
        }
    }
}

/// The fields of one form.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Fields {
    pub(crate) typed: Inputs,
    pub(crate) wrong: FormErrors,
    /// Id of what tells what is wrong.
    pub(crate) answer: &'static str,
}

impl Fields {
    /// One line of text.
    pub(crate) fn line(self, field: Field, label: &'static str, hint: &'static str) -> AnyView {
        let input = view! {
            <input
                id=field.id()
                class="mono"
                inputmode=if field.is_number() { "numeric" } else { "text" }
                spellcheck="false"
                autocapitalize="off"
                autocomplete="off"
                aria-invalid=self.is_wrong(field)
                aria-describedby=self.description(field)
                on:input=move |_| self.wrong.corrected(field)
                bind:value=self.typed.field(field)
            />
        };
        self.labelled(field, label, hint, input.into_any())
    }

    /// Several lines of text.
    pub(crate) fn area(self, field: Field, label: &'static str, rows: &'static str) -> AnyView {
        let input = view! {
            <textarea
                id=field.id()
                rows=rows
                spellcheck="false"
                autocapitalize="off"
                autocomplete="off"
                aria-invalid=self.is_wrong(field)
                aria-describedby=self.description(field)
                on:input=move |_| self.wrong.corrected(field)
                bind:value=self.typed.field(field)
            ></textarea>
        };
        self.labelled(field, label, "", input.into_any())
    }

    /// One of several values, each with its words.
    pub(crate) fn choice(
        self,
        field: Field,
        label: &'static str,
        values: &'static [(&'static str, &'static str)],
    ) -> AnyView {
        let typed = self.typed.field(field);
        // The element takes its value before it has any options; what was chosen earlier is marked.
        let earlier = typed.get_untracked();
        let options: Vec<AnyView> = values
            .iter()
            .map(|&(value, words)| {
                let is_chosen = value == earlier;
                view! { <option value=value selected=is_chosen prop:textContent=words></option> }
                    .into_any()
            })
            .collect();
        let input = view! {
            <select id=field.id() bind:value=typed>{options}</select>
        };
        self.labelled(field, label, "", input.into_any())
    }

    /// Whether a JavaScript program uses WebGPU.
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
        let wrong = self.wrong.text_at(Some(field));
        let told = move || wrong.get().map(|_| answer(self.answer, wrong));
        let hint = (!hint.is_empty()).then(|| {
            view! { <p class="hint" id=hint_id(field) prop:textContent=hint></p> }.into_any()
        });
        view! {
            <div>
                <label for=field.id() prop:textContent=label></label>
                {hint}
                {told}
                {input}
            </div>
        }
        .into_any()
    }

    fn is_wrong(self, field: Field) -> Text {
        let wrong = self.wrong.text_at(Some(field));
        truth(move || wrong.with(Option::is_some))
    }

    /// Ids of what describes the field: what is wrong, and its hint where it has one.
    fn description(self, field: Field) -> String {
        format!("{} {}", self.answer, hint_id(field))
    }

    /// Below the button, which so never moves: what is wrong with no field in particular.
    pub(crate) fn answer(self) -> AnyView {
        let wrong = self.wrong;
        let is_at_field = flag(move || wrong.0.with(|wrong| matches!(wrong, Some((Some(_), _)))));
        let told = move || {
            let is_elsewhere = is_at_field.with(Option::is_none);
            is_elsewhere.then(|| answer(self.answer, wrong.text()))
        };
        told.into_any()
    }
}

fn hint_id(field: Field) -> String {
    format!("{}-hint", field.id())
}

/// Where a form says what is wrong.
pub(crate) fn answer(id: &'static str, text: Text) -> AnyView {
    view! { <p class="error answer" id=id role="alert" prop:textContent=text></p> }.into_any()
}
