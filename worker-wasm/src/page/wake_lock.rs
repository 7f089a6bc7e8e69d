//! Locks that keep the screen on and the tab awake. The browser releases the screen lock when the page is hidden.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use js_sys::{Date, Function, Promise};
use wasm_bindgen::prelude::*;
use wasm_bindgen_futures::{JsFuture, spawn_local};
use web_sys::{VisibilityState, Window};

use super::device::property;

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
    /// Holds the screen wake lock while `is_wanted` and the page is visible, and otherwise releases it.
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

    /// Requests the lock, and releases it again if it is no longer wanted when the browser grants it.
    fn take(&self, window: &Window) {
        let (held, is_wanted) = (Rc::clone(&self.lock), Rc::clone(&self.is_wanted));
        let promise = property(&window.navigator(), "wakeLock")
            .and_then(|api| call(&api, "request", &"screen".into()));
        spawn_local(async move {
            // If the request fails, the screen just turns off as usual.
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

fn release(lock: &JsValue) {
    // If this fails, the lock is released when the page closes.
    let _ = call(lock, "release", &JsValue::UNDEFINED);
}

fn call(object: &JsValue, name: &str, argument: &JsValue) -> Option<Promise> {
    let function: Function = property(object, name)?.dyn_into().ok()?;
    function.call1(object, argument).ok()?.dyn_into().ok()
}
