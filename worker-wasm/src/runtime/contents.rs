//! Downloads of content that an assignment refers to by hash: long strings and stored files.

use std::rc::Rc;

use js_sys::{ArrayBuffer, Promise, Reflect, Uint8Array};
use sha2::{Digest, Sha256};
use shared::ids::Digest32;
use wasm_bindgen::prelude::*;
use wasm_bindgen_futures::{JsFuture, spawn_local};
use web_sys::{Blob, DedicatedWorkerGlobalScope, Request, Response};

use super::event::{Emit, Event, File};
use crate::bearer::request;

/// Bytes that are hashed at a time: the runtime has more to do, and its memory never shrinks.
const PIECE_BYTES: f64 = 1_048_576.0;

/// What the server calls the runtimes of other languages, and nothing else.
const BUNDLE_TYPE: &str = "application/x-pack";

#[wasm_bindgen]
extern "C" {
    /// In the script that has started this program.
    fn unpack(packed: &Blob, hash: &str) -> Promise;
}

/// In which a content is wanted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Form {
    Text,
    /// A file that the browser may keep elsewhere than in memory.
    Blob,
    /// A file of which each executor gets a copy.
    Buffer,
}

/// Gets a content and emits what came of it. The session checks a text against its hash; a file is checked here.
pub(super) fn fetch(
    scope: &DedicatedWorkerGlobalScope,
    url: &str,
    token: Option<&str>,
    hash: Digest32,
    form: Form,
    emit: &Emit,
) {
    let is_file = form != Form::Text;
    let url = format!("{url}{hash}");
    let request = request(&url, token.unwrap_or_default());
    let scope = scope.clone();
    let emit = Rc::clone(emit);
    spawn_local(async move {
        let got = match request {
            Ok(request) => answer(&scope, &request, is_file).await.ok(),
            Err(_) => None,
        };
        emit(if is_file {
            let mut file: Option<Blob> = got.map(JsCast::unchecked_into);
            let bytes = if is_cached(&scope, &url) {
                0
            } else {
                file.as_ref().map_or(0.0, Blob::size) as usize
            };
            let is_right = if let Some(packed) = file.take_if(|file| file.type_() == BUNDLE_TYPE) {
                // That checks the hash, too.
                let unpacked = JsFuture::from(unpack(&packed, &hash.to_string())).await;
                file = unpacked.ok().map(JsCast::unchecked_into);
                file.is_some()
            } else if let Some(file) = &file {
                digest(file).await.is_ok_and(|it| it == hash)
            } else {
                false
            };
            let file = match file.filter(|_| is_right) {
                Some(file) => for_executors(file, form).await.ok(),
                None => None,
            };
            Event::FetchedFile { hash, file, bytes }
        } else {
            let text = got.and_then(|text| text.as_string());
            Event::Fetched { hash, text }
        });
    });
}

async fn for_executors(blob: Blob, form: Form) -> Result<File, JsValue> {
    let bytes = blob.size() as u64;
    let content = match form == Form::Buffer {
        true => JsFuture::from(blob.array_buffer()).await?,
        false => blob.into(),
    };
    Ok(File { content, bytes })
}

/// Whether the browser had it, so that no line has carried it.
fn is_cached(scope: &DedicatedWorkerGlobalScope, url: &str) -> bool {
    let entries = scope.performance().map(|it| it.get_entries_by_name(url));
    let entry = entries.and_then(|entries| entries.iter().last());
    let size = entry.and_then(|it| Reflect::get(&it, &"transferSize".into()).ok());
    size.and_then(|size| size.as_f64()) == Some(0.0)
}

/// The body of the answer, as a blob or a text.
async fn answer(
    scope: &DedicatedWorkerGlobalScope,
    request: &Request,
    is_file: bool,
) -> Result<JsValue, JsValue> {
    let response: Response = JsFuture::from(scope.fetch_with_request(request))
        .await?
        .unchecked_into();
    if !response.ok() {
        return Err(JsValue::NULL);
    }
    let body = if is_file {
        response.blob()
    } else {
        response.text()
    };
    JsFuture::from(body?).await
}

async fn digest(file: &Blob) -> Result<Digest32, JsValue> {
    let mut hasher = Sha256::new();
    let mut at = 0.0;
    while at < file.size() {
        let piece = file.slice_with_f64_and_f64(at, at + PIECE_BYTES)?;
        let buffer: ArrayBuffer = JsFuture::from(piece.array_buffer()).await?.unchecked_into();
        hasher.update(Uint8Array::new(&buffer).to_vec());
        at += PIECE_BYTES;
    }
    Ok(Digest32::from_bytes(hasher.finalize().into()))
}
