//! Exports through which `pages/new-job.js` reads and fills the form for a new job.

use std::cell::Cell;

use leptos::prelude::*;
use wasm_bindgen::prelude::wasm_bindgen;

use crate::components::field::Fields;
use crate::form::{Draft, Field, FieldError};
use crate::storage;

thread_local! {
    static SHOWN: Cell<Option<Fields>> = const { Cell::new(None) };
}

/// Registers the form for the exports below, until the calling view is unmounted.
pub(crate) fn open(fields: Fields) {
    SHOWN.set(Some(fields));
    on_cleanup(|| SHOWN.set(None));
}

/// Fills the form from an example's body of `POST /api/jobs/run`. The user's restrictions stay.
#[wasm_bindgen]
pub fn load_request(request: &str) {
    if let Some(fields) = SHOWN.get() {
        fields.errors.clear();
        let before = fields.typed.peek();
        fields.typed.load_request(request);
        for field in Field::RESTRICTIONS {
            fields.typed.field(field).set(before[field].clone());
        }
        storage::save_draft(&fields.typed.peek());
    }
}

/// Whether `code` is the program that the form starts with.
#[wasm_bindgen]
pub fn is_default_code(code: &str) -> bool {
    Draft::default()[Field::Code] == code
}

/// Drops the input of the form for items, because another one is being uploaded.
#[wasm_bindgen]
pub fn clear_input() {
    if let Some(fields) = SHOWN.get() {
        fields.typed.clear_input();
    }
}

/// Returns the form's contents as a body of `POST /api/jobs/run`. If a field is invalid, returns `None` and, unless
/// `is_quiet`, shows the error.
#[wasm_bindgen]
pub fn current_request(is_quiet: bool) -> Option<String> {
    let fields = SHOWN.get()?;
    let draft = fields.typed.peek();
    match draft.program() {
        Ok(request) => Some(draft.to_json(&request)),
        Err(error) => {
            if !is_quiet {
                fields.errors.set_field(error);
            }
            None
        }
    }
}

/// Shows an error at the args field if it is not valid JSON.
#[wasm_bindgen]
pub fn check_args() {
    if let Some(fields) = SHOWN.get()
        && let Err(error) = fields.typed.peek().args(Field::Args)
    {
        fields.errors.set_field(error);
    }
}

/// Shows an error at the code field. The editor marks the position that `text` names.
#[wasm_bindgen]
pub fn show_code_error(text: String) {
    if let Some(fields) = SHOWN.get() {
        let field = Field::Code;
        fields.errors.set_field(FieldError { field, text });
    }
}
