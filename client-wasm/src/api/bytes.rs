//! A reader for the chunks of a response body.

use js_sys::Uint8Array;
use wasm_bindgen::{JsCast, JsValue};
use wasm_bindgen_futures::JsFuture;
use web_sys::{ReadableStreamDefaultReader, ReadableStreamReadResult, Response};

#[derive(Debug)]
pub(crate) struct Bytes {
    reader: ReadableStreamDefaultReader,
}

impl Bytes {
    /// Returns `None` if the response has no body, or another reader has locked it.
    pub(super) fn of(response: &Response) -> Option<Self> {
        let stream = response.body().filter(|stream| !stream.locked())?;
        let reader = stream.get_reader().dyn_into().ok()?;
        Some(Self { reader })
    }

    /// Reads the next chunk; `None` at the end. Fails if the connection breaks or the request is aborted.
    pub(crate) async fn next(&self) -> Result<Option<Vec<u8>>, JsValue> {
        let read = JsFuture::from(self.reader.read()).await?;
        let read: ReadableStreamReadResult = read.unchecked_into();
        if read.get_done().unwrap_or(true) {
            return Ok(None);
        }
        let chunk: Uint8Array = read.get_value().unchecked_into();
        Ok(Some(chunk.to_vec()))
    }

    pub(crate) fn cancel(&self) {
        // A failed cancellation is harmless: nothing reads the body any more.
        let _ = self.reader.cancel();
    }
}
