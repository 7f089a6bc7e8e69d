//! Validation and submission of the forms.

use leptos::prelude::*;
use leptos::task::spawn_local;
use shared::language::Language;

use crate::api::{self, Submission};
use crate::browser;
use crate::components::field::Fields;
use crate::drafts;
use crate::form::{Field, FieldError, PROGRAMS};
use crate::inputs::Inputs;
use crate::local_run::{
    check_time_zone, compile_error, with_known, with_local_settings, with_packages,
};
use crate::navigation;
use crate::store::Store;

/// Submits the form, unless a field is invalid or a submission is in progress.
pub(crate) fn submit(what: Submission, store: Store, fields: Fields, is_busy: RwSignal<bool>) {
    let errors = fields.errors;
    let (path, body) = match request(what, fields.typed) {
        Ok(request) => request,
        Err(error) => {
            browser::focus(error.field.id());
            return errors.set_field(error);
        }
    };
    errors.clear();
    let Some(key) = store.key().filter(|_| !is_busy.get_untracked()) else {
        return;
    };
    let (route, typed) = (store.peek(|state| state.route), fields.typed.peek());
    let language = match what {
        Submission::Script => Some(typed.language()),
        Submission::Items => Some(typed.item_language()),
        Submission::Add => None,
    };
    // JavaScript is checked for syntax errors in this tab first.
    let code = match what {
        Submission::Script if typed.language() == Language::Javascript => Some(Field::Code),
        Submission::Items if typed.item_language() == Language::Javascript => Some(Field::ItemCode),
        Submission::Script | Submission::Items | Submission::Add => None,
    };
    is_busy.set(true);
    spawn_local(async move {
        if let Some(field) = code
            && let Some(text) = compile_error(&typed[field]).await
        {
            is_busy.try_set(false);
            browser::focus(field.id());
            return errors.set_field(FieldError { field, text });
        }
        if path == PROGRAMS
            && let Err(text) = check_time_zone(&body.as_str().into()).await
        {
            is_busy.try_set(false);
            let kept = typed.kept_without_time_zone();
            fields.typed.field(Field::Kept).try_set(kept);
            let text = format!("{text} If you run the job again, it gets your own time zone.");
            return errors.set_general(Some(text));
        }
        let as_typed = body.clone();
        let body = match what {
            Submission::Script => with_known(body).await,
            Submission::Items | Submission::Add => body,
        };
        let body = match language {
            Some(Language::Python) => with_packages(body, &key).await,
            Some(Language::Javascript | Language::Wasm) | None => body,
        };
        let body = match path {
            PROGRAMS => with_local_settings(body).await,
            _ => body,
        };
        match api::submit(&key, path, &as_typed, &body).await {
            Ok((job, note)) => {
                if what != Submission::Add {
                    drafts::submitted(store, route, job);
                }
                navigation::job_submitted(store, job, note);
            }
            Err(error) => errors.set_general(store.failed(error)),
        }
        is_busy.try_set(false);
    });
}

/// Returns the route and the JSON body of the submission.
fn request(what: Submission, typed: Inputs) -> Result<(&'static str, String), FieldError> {
    match what {
        Submission::Script => typed.peek().submission(),
        Submission::Items => Ok((PROGRAMS, over_items(typed)?)),
        Submission::Add => {
            let addition = serde_json::to_string(&typed.peek().addition()?);
            Ok(("api/jobs", addition.expect("numbers always serialize")))
        }
    }
}

/// Returns the JSON body of a job over the chosen dataset.
pub(crate) fn over_items(typed: Inputs) -> Result<String, FieldError> {
    let table = typed.table.get_untracked();
    let table = table.expect("the form is shown only with a table");
    typed.peek().over_items(&table.id, &table.name)
}
