//! Web Storage, with a fallback to memory where it is blocked or full.

use std::cell::RefCell;
use std::collections::BTreeMap;

use wasm_bindgen::JsValue;
use web_sys::Storage;

use crate::page::persisted::KeyValueStore;

pub(super) struct BrowserStorage {
    storage: Option<Storage>,
    memory: RefCell<BTreeMap<String, String>>,
}

impl BrowserStorage {
    /// Wraps the result of `localStorage` or `sessionStorage`, which is an error if storage is blocked.
    pub(super) fn new(storage: Result<Option<Storage>, JsValue>) -> Self {
        Self {
            storage: storage.ok().flatten(),
            memory: RefCell::default(),
        }
    }
}

impl KeyValueStore for BrowserStorage {
    fn get(&self, key: &str) -> Option<String> {
        let kept = self.memory.borrow().get(key).cloned();
        kept.or_else(|| self.storage.as_ref()?.get_item(key).ok()?)
    }

    fn set(&self, key: &str, value: &str) {
        let stored = self.storage.as_ref().map(|it| it.set_item(key, value));
        if !matches!(stored, Some(Ok(()))) {
            self.memory.borrow_mut().insert(key.into(), value.into());
        }
    }
}
