//! Translation of the page's messages. The English text is the key into `pages/text-*.json`.

/// Returns `text` in the volunteer's language. It must be a literal, where `pages/language.test.mjs` finds it.
#[cfg(target_family = "wasm")]
pub(super) fn tr(text: &'static str) -> &'static str {
    use std::cell::RefCell;
    use wasm_bindgen::prelude::*;

    #[wasm_bindgen]
    extern "C" {
        /// Defined in `pages/language.js`.
        #[wasm_bindgen(js_name = translationOf)]
        fn translation_of(text: &str) -> Option<String>;
    }
    thread_local! {
        /// Each translation is leaked once, so the catalogues bound the memory.
        static KNOWN: RefCell<Vec<&'static str>> = const { RefCell::new(Vec::new()) };
    }

    let Some(translation) = translation_of(text) else {
        return text;
    };
    KNOWN.with_borrow_mut(|known| {
        let found = known.iter().copied().find(|it| *it == translation);
        found.unwrap_or_else(|| {
            let leaked = &*translation.leak();
            known.push(leaked);
            leaked
        })
    })
}

#[cfg(not(target_family = "wasm"))]
pub(super) fn tr(text: &'static str) -> &'static str {
    text
}

/// Replaces each `{}` with the next of `values`.
pub(super) fn fill(template: &str, values: &[&dyn std::fmt::Display]) -> String {
    let mut values = values.iter();
    let mut text = String::new();
    for part in template.split("{}") {
        text += part;
        if let Some(value) = values.next() {
            text += &value.to_string();
        }
    }
    text
}
