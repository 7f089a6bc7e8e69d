//! Locks that keep the screen on and the tab awake. The browser releases the screen lock when the page is hidden.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use js_sys::{Date, Function, Promise};
use wasm_bindgen::prelude::*;
use wasm_bindgen_futures::{JsFuture, spawn_local};
use web_sys::{VisibilityState, Window};

use super::device::property;

/// The lock, if it is held.
#[derive(Default)]
pub(super) struct ScreenLock {
    lock: Rc<RefCell<Option<JsValue>>>,
    is_wanted: Rc<Cell<bool>>,
}

/// Whether this browser can keep the screen on.
pub(super) fn is_possible(window: &Window) -> bool {
    property(&window.navigator(), "wakeLock").is_some()
}

impl ScreenLock {
    /// Keeps the screen on if `is_wanted` and the page is visible, else lets it go dark.
    pub(super) fn keep(&self, window: &Window, is_wanted: bool) {
        let is_visible = window
            .document()
            .is_some_and(|it| it.visibility_state() == VisibilityState::Visible);
        self.is_wanted.set(is_wanted);
        let lock = self.lock.take();
        let released = lock.as_ref().and_then(|lock| property(lock, "released"));
        let is_held = released.and_then(|it| it.as_bool()) == Some(false);
        match lock.filter(|_| is_held) {
            Some(lock) if is_wanted => *self.lock.borrow_mut() = Some(lock),
            Some(lock) => release(&lock),
            None if is_wanted && is_visible => self.take(window),
            None => {}
        }
    }

    /// The browser may take its time, and what was wanted may have changed by then.
    fn take(&self, window: &Window) {
        let (held, is_wanted) = (Rc::clone(&self.lock), Rc::clone(&self.is_wanted));
        let promise = property(&window.navigator(), "wakeLock")
            .and_then(|api| call(&api, "request", &"screen".into()));
        spawn_local(async move {
            // Without it the screen goes dark when the system wants it to.
            if let Some(promise) = promise
                && let Ok(lock) = JsFuture::from(promise).await
            {
                let surplus = if is_wanted.get() {
                    held.replace(Some(lock))
                } else {
                    Some(lock)
                };
                if let Some(surplus) = surplus {
                    release(&surplus);
                }
            }
        });
    }
}

/// Browsers put no page to sleep that holds a lock of any name. This one is held by nobody else, and only as
/// long as the page works.
#[derive(Default)]
pub(super) struct WebLock {
    release: Rc<RefCell<Option<Function>>>,
}

impl WebLock {
    pub(super) fn stay(&self, window: &Window, is_wanted: bool) {
        let release = self.release.take();
        match release {
            Some(release) if !is_wanted => {
                // It ends with the page in any case.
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
            // Without it the page sleeps when the browser wants it to.
            let _ = request.call2(&locks, &Date::now().into(), &hold);
        }
    }
}

fn release(lock: &JsValue) {
    // It ends with the page in any case.
    let _ = call(lock, "release", &JsValue::UNDEFINED);
}

fn call(object: &JsValue, name: &str, argument: &JsValue) -> Option<Promise> {
    let function: Function = property(object, name)?.dyn_into().ok()?;
    function.call1(object, argument).ok()?.dyn_into().ok()
}
