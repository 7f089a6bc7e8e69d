//! The WebSocket. It emits `Opened`, frames, then `Closed` once, and nothing after it is closed from this side.

use std::rc::Rc;

use js_sys::{ArrayBuffer, Uint8Array};
use shared::wire::SUBPROTOCOL;
use wasm_bindgen::prelude::*;
use web_sys::{BinaryType, MessageEvent, WebSocket};

use super::event::{Emit, Event, SocketEvent};

/// The time after which a WebSocket that has neither opened nor closed counts as closed, in milliseconds. Safari 26 and
/// some filters leave it so. With the backoff and the second try in `pages/detour.js`, the fallback starts within 15 s.
const OPEN_LIMIT_MS: u32 = 8000;

#[wasm_bindgen]
extern "C" {
    #[wasm_bindgen(js_name = setTimeout)]
    fn set_timeout(handler: &Closure<dyn FnMut()>, ms: u32) -> i32;

    #[wasm_bindgen(js_name = clearTimeout)]
    fn clear_timeout(timer: i32);

    /// Defined in the runtime's bootstrap script: an HTTP fallback with a WebSocket's interface, for networks that
    /// block WebSockets.
    fn detour(url: &str, protocol: &str) -> WebSocket;
}

/// An open, or opening, connection.
#[derive(Debug)]
pub(super) struct Socket {
    socket: WebSocket,
    _opened: Closure<dyn FnMut()>,
    _closed: Closure<dyn FnMut()>,
    _message: Closure<dyn FnMut(MessageEvent)>,
    /// The timer of [`OPEN_LIMIT_MS`], and its handler. The fallback has limits of its own.
    open_timer: Option<(i32, Closure<dyn FnMut()>)>,
}

impl Socket {
    /// Starts connecting; `None` if the `WebSocket` constructor throws.
    pub(super) fn open(url: &str, takes_detour: bool, emit: &Emit) -> Option<Self> {
        let socket = match takes_detour {
            true => detour(url, SUBPROTOCOL),
            false => WebSocket::new_with_str(url, SUBPROTOCOL).ok()?,
        };
        socket.set_binary_type(BinaryType::Arraybuffer);
        let opened = plain(emit, || SocketEvent::Opened);
        let closed = plain(emit, || SocketEvent::Closed);
        let open_timer = (!takes_detour).then(|| {
            let (socket, emit) = (socket.clone(), Rc::clone(emit));
            let give_up = Closure::new(move || {
                if socket.ready_state() == WebSocket::CONNECTING {
                    emit(Event::Socket(SocketEvent::Closed));
                }
            });
            (set_timeout(&give_up, OPEN_LIMIT_MS), give_up)
        });
        let emit = Rc::clone(emit);
        let message = Closure::new(move |event: MessageEvent| {
            // A text message becomes an empty frame, which is just as invalid in the protocol.
            let bytes = event.data().dyn_into::<ArrayBuffer>();
            let frame = bytes.map_or_else(|_| Vec::new(), |it| Uint8Array::new(&it).to_vec());
            emit(Event::Socket(SocketEvent::Frame(frame)));
        });
        socket.set_onopen(Some(opened.as_ref().unchecked_ref()));
        socket.set_onclose(Some(closed.as_ref().unchecked_ref()));
        socket.set_onmessage(Some(message.as_ref().unchecked_ref()));
        Some(Self {
            socket,
            _opened: opened,
            _closed: closed,
            _message: message,
            open_timer,
        })
    }

    /// Sends a binary message. One that cannot be sent is lost with the connection.
    pub(super) fn send(&self, frame: &[u8]) {
        let _ = self.socket.send_with_u8_array(frame);
    }
}

impl Drop for Socket {
    fn drop(&mut self) {
        if let Some((timer, _)) = self.open_timer {
            clear_timeout(timer);
        }
        self.socket.set_onopen(None);
        self.socket.set_onclose(None);
        self.socket.set_onmessage(None);
        let _ = self.socket.close();
    }
}

fn plain(emit: &Emit, event: impl Fn() -> SocketEvent + 'static) -> Closure<dyn FnMut()> {
    let emit = Rc::clone(emit);
    Closure::new(move || emit(Event::Socket(event())))
}
