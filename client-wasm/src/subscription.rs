//! The cancellation handle of the task that tracks a job.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use web_sys::{AbortController, AbortSignal};

/// A guard that stops the tracking of a job when it is dropped.
#[derive(Debug)]
pub(crate) struct Subscription(Rc<Control>);

impl Subscription {
    /// Returns the guard, and the handle for the tracking task.
    pub(crate) fn new() -> (Self, Rc<Control>) {
        let control = Rc::new(Control {
            is_wanted: Cell::new(true),
            call: RefCell::default(),
        });
        (Self(Rc::clone(&control)), control)
    }
}

impl Drop for Subscription {
    fn drop(&mut self) {
        self.0.is_wanted.set(false);
        self.0.end_call();
    }
}

/// The cancellation state that the guard shares with the tracking task.
#[derive(Debug)]
pub(crate) struct Control {
    is_wanted: Cell<bool>,
    call: RefCell<Option<AbortController>>,
}

impl Control {
    pub(crate) fn is_wanted(&self) -> bool {
        self.is_wanted.get()
    }

    /// Returns the abort signal for the next request.
    pub(crate) fn begin_call(&self) -> Option<AbortSignal> {
        let controller = AbortController::new().ok()?;
        let signal = controller.signal();
        self.call.replace(Some(controller));
        Some(signal)
    }

    pub(crate) fn end_call(&self) {
        if let Some(call) = self.call.take() {
            call.abort();
        }
    }
}
