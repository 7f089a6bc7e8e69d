//! The sandbox iframe: creation, replacement and removal. Its port goes to the runtime.

use std::cell::RefCell;
use std::rc::Rc;

use js_sys::Array;
use wasm_bindgen::prelude::*;
use web_sys::{Document, HtmlIFrameElement, MessageChannel, MessagePort};

/// The URL of the frame's page, relative to the base path.
const SANDBOX: &str = "sandbox";

/// The page's only sandbox frame, if there is one.
pub(super) struct SandboxFrame {
    document: Document,
    element: Option<HtmlIFrameElement>,
    loaded: Option<Closure<dyn FnMut()>>,
}

impl SandboxFrame {
    pub(super) const fn new(document: Document) -> Self {
        Self {
            document,
            element: None,
            loaded: None,
        }
    }

    /// Removes the frame, and with it every executor at once.
    pub(super) fn remove(&mut self) {
        self.loaded = None;
        if let Some(element) = self.element.take() {
            element.set_onload(None);
            element.remove();
        }
    }

    /// Replaces the frame with a new one, and calls `opened` with its control port once it has loaded.
    pub(super) fn replace(
        &mut self,
        opened: impl Fn(MessagePort) + 'static,
    ) -> Result<(), JsValue> {
        self.remove();
        let element: HtmlIFrameElement = self.document.create_element("iframe")?.dyn_into()?;
        for (name, value) in [
            ("sandbox", "allow-scripts"),
            ("allow", ""),
            ("referrerpolicy", "no-referrer"),
            ("src", SANDBOX),
            ("title", "Sandbox"),
            ("aria-hidden", "true"),
            ("tabindex", "-1"),
            // The frame shows one pixel: Chromium deprioritises invisible frames, and leaves most of their code to its
            // interpreter.
            ("class", "sandbox"),
        ] {
            element.set_attribute(name, value)?;
        }
        let frame = element.clone();
        let is_open = Rc::new(RefCell::new(false));
        let loaded = Closure::<dyn FnMut()>::new(move || {
            // A second load would mean that the frame has navigated elsewhere, so only the first gets a port.
            if !is_open.replace(true)
                && let Some(port) = open_channel(&frame)
            {
                opened(port);
            }
        });
        element.set_onload(Some(loaded.as_ref().unchecked_ref()));
        let body = self.document.body().ok_or(JsValue::NULL)?;
        body.append_child(&element)?;
        self.element = Some(element);
        self.loaded = Some(loaded);
        Ok(())
    }
}

/// Posts one end of a new channel to the frame, and returns the other. The target is `*` because an opaque origin
/// cannot be named. That is safe: the frame was loaded from this server, under a CSP that forbids navigating elsewhere.
fn open_channel(frame: &HtmlIFrameElement) -> Option<MessagePort> {
    let channel = MessageChannel::new().ok()?;
    frame
        .content_window()?
        .post_message_with_transfer(&JsValue::NULL, "*", &Array::of1(&channel.port2()))
        .ok()?;
    Some(channel.port1())
}
