//! Exports through which `pages/new-job.js` reads and fills the form for a new job.

use std::cell::Cell;

use leptos::prelude::*;
use wasm_bindgen::prelude::wasm_bindgen;

use crate::components::field::Fields;
use crate::form::{Field, FieldError};

thread_local! {
    static SHOWN: Cell<Option<Fields>> = const { Cell::new(None) };
}

/// The form is shown, for as long as the view that calls this.
pub(crate) fn open(fields: Fields) {
    SHOWN.set(Some(fields));
    on_cleanup(|| SHOWN.set(None));
}

/// Puts a body of `POST /api/jobs/run` into the form that asks for it.
#[wasm_bindgen]
pub fn load_request(request: &str) {
    if let Some(fields) = SHOWN.get() {
        fields.wrong.nothing();
        fields.typed.load_request(request);
    }
}

/// Drops the input of the form for items, because another one is being uploaded.
#[wasm_bindgen]
pub fn clear_input() {
    if let Some(fields) = SHOWN.get() {
        fields.typed.clear_input();
    }
}

/// What the form asks for, as such a body. Nothing where a field is wrong, which is then told beside it, unless
/// `is_quiet`.
#[wasm_bindgen]
pub fn current_request(is_quiet: bool) -> Option<String> {
    let fields = SHOWN.get()?;
    let draft = fields.typed.peek();
    match draft.program() {
        Ok(request) => Some(draft.written(&request)),
        Err(error) => {
            if !is_quiet {
                fields.wrong.field(error);
            }
            None
        }
    }
}

/// Tells beside the args where they are no JSON.
#[wasm_bindgen]
pub fn check_args() {
    if let Some(fields) = SHOWN.get()
        && let Err(error) = fields.typed.peek().args(Field::Args)
    {
        fields.wrong.field(error);
    }
}

/// Tells beside the program what is wrong with it; the editor marks the place that `text` names.
#[wasm_bindgen]
pub fn show_code_error(text: String) {
    if let Some(fields) = SHOWN.get() {
        let field = Field::Code;
        fields.wrong.field(FieldError { field, text });
    }
}
