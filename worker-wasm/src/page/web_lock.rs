//! The lock that keeps the tab awake. `pages/screen.js` keeps the screen on.

use std::cell::RefCell;
use std::rc::Rc;

use js_sys::{Date, Function, Promise};
use wasm_bindgen::prelude::*;
use web_sys::Window;

use super::device::property;

/// A Web Lock that is held while the worker is active, because browsers do not freeze a page that holds one. Its name
/// is a timestamp, so tabs do not compete for it.
#[derive(Default)]
pub(super) struct WebLock {
    release: Rc<RefCell<Option<Function>>>,
}

impl WebLock {
    pub(super) fn hold_while(&self, window: &Window, is_wanted: bool) {
        let release = self.release.take();
        match release {
            Some(release) if !is_wanted => {
                // If this fails, the lock is released when the page closes.
                let _ = release.call0(&JsValue::NULL);
            }
            None if is_wanted => self.take(window),
            kept => *self.release.borrow_mut() = kept,
        }
    }

    fn take(&self, window: &Window) {
        let Some(locks) = property(&window.navigator(), "locks") else {
            return;
        };
        let held = Promise::new(&mut |release, _| {
            self.release.replace(Some(release));
        });
        let hold = Closure::once_into_js(move || held);
        let request = property(&locks, "request").and_then(|it| it.dyn_into::<Function>().ok());
        if let Some(request) = request {
            // If this fails, the browser may freeze the page.
            let _ = request.call2(&locks, &Date::now().into(), &hold);
        }
    }
}
