//! Elements that scripts fill, because they need browser facilities: pictures and the directory picker.

use leptos::prelude::*;
use wasm_bindgen::JsValue;
use web_sys::{AbortController, HtmlElement};

use crate::browser;
use crate::lazy::spawn_lazy;
use crate::store::Store;

/// A mounted JavaScript view. Dropping it aborts the view and empties its element, which the next part may reuse.
struct Shown {
    root: HtmlElement,
    ends: AbortController,
}

impl Drop for Shown {
    fn drop(&mut self) {
        self.ends.abort();
        self.root.set_text_content(None);
    }
}

/// Mounts the JavaScript view `name`. `about` is its argument, usually a job id.
pub(crate) fn part(name: &'static str, about: String) -> AnyView {
    part_with_id(format!("part-{name}"), name, about)
}

pub(crate) fn part_with_id(id: String, name: &'static str, about: String) -> AnyView {
    let store = expect_context::<Store>();
    let shown = StoredValue::new_local(None);
    let element_id = id.clone();
    Effect::new(move |_| {
        let begun = browser::html_element(&element_id).zip(store.key());
        let begun = begun.and_then(|(root, key)| begin(name, root, &key.0, &about).ok());
        shown.set_value(begun);
    });
    view! { <div class="part" id=id></div> }.into_any()
}

fn begin(name: &str, root: HtmlElement, key: &str, about: &str) -> Result<Shown, JsValue> {
    let ends = AbortController::new()?;
    spawn_lazy(
        "showPart",
        vec![
            name.into(),
            (&root).into(),
            key.into(),
            about.into(),
            ends.signal().into(),
        ],
    );
    Ok(Shown { root, ends })
}
