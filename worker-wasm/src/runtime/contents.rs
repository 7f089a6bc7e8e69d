//! Downloads of content that an assignment refers to by hash: long strings and stored files.

use std::rc::Rc;

use js_sys::{Array, ArrayBuffer, Promise, Uint8Array};
use sha2::{Digest, Sha256};
use shared::ids::Digest32;
use wasm_bindgen::prelude::*;
use wasm_bindgen_futures::{JsFuture, spawn_local};
use web_sys::Blob;

use super::account::is_over_limit;
use super::event::{Emit, Event, File};
use super::pool::ExecutorId;
use super::turns::SnapshotKey;

/// Blobs are hashed in chunks of this size, so that the event loop stays responsive and WASM memory, which never
/// shrinks, stays small.
const CHUNK_BYTES: f64 = 1_048_576.0;

/// The browser cannot move a buffer to disk, so it counts this many times towards the cache's size.
const BUFFER_WEIGHT: u64 = 8;

/// The content type of runtime bundles. The server uses it for nothing else.
const BUNDLE_TYPE: &str = "application/x-pack";

#[wasm_bindgen]
extern "C" {
    /// Defined in the runtime's bootstrap script.
    fn unpack(packed: &Blob, hash: &str) -> Promise;

    /// In `pages/file-cache.js`.
    #[wasm_bindgen(js_name = cacheGet)]
    fn cache_get(key: &str) -> Promise;
    #[wasm_bindgen(js_name = cachePut)]
    fn cache_put(key: &str, blob: &Blob);
    #[wasm_bindgen(js_name = snapshotKeys)]
    fn snapshot_keys() -> Promise;
    #[wasm_bindgen(js_name = snapshotGet)]
    fn snapshot_get(key: &str) -> Promise;
    #[wasm_bindgen(js_name = snapshotPut)]
    fn snapshot_put(key: &str, parts: &Array);

    /// In `pages/downloads.js`.
    #[wasm_bindgen(js_name = setDormant)]
    pub(super) fn suspend_downloads(is_dormant: bool);
    #[wasm_bindgen(js_name = nativeDigest)]
    fn native_digest(blob_or_buffer: &JsValue) -> Promise;
    #[wasm_bindgen(js_name = fetchText)]
    fn fetch_text(url: &str, token: &str) -> Promise;
    #[wasm_bindgen(js_name = fetchFile)]
    fn fetch_file(url: &str, token: &str, is_persistent: bool) -> Promise;
}

#[derive(Debug)]
pub(super) struct Download {
    url: String,
    token: String,
    hash: Digest32,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct FileOptions {
    /// Whether executors need the file as a buffer. A blob is better, as the browser may keep it out of memory.
    pub(super) as_buffer: bool,
    /// Whether to cache the file across page loads. The files of items are read only once.
    pub(super) is_persistent: bool,
}

impl Download {
    pub(super) fn new(contents_url: &str, token: String, hash: Digest32) -> Self {
        let url = format!("{contents_url}{hash}");
        Self { url, token, hash }
    }

    /// Emits the text. The session checks it against its hash.
    pub(super) fn text(self, emit: &Emit) {
        let (hash, emit) = (self.hash, Rc::clone(emit));
        spawn_local(async move {
            emit(
                match JsFuture::from(fetch_text(&self.url, &self.token)).await {
                    Err(error) if is_over_limit(&error) => Event::FetchOverLimit(hash),
                    text => {
                        let text = text.ok().and_then(|text| text.as_string());
                        Event::Fetched { hash, text }
                    }
                },
            );
        });
    }

    /// Emits the file, checked against its hash, from the cache if it is there.
    pub(super) fn file(self, options: FileOptions, emit: &Emit) {
        let (hash, emit) = (self.hash, Rc::clone(emit));
        spawn_local(async move {
            emit(match self.get_file(options).await {
                Err(error) if is_over_limit(&error) => Event::FetchOverLimit(hash),
                file => {
                    let file = file.ok().flatten();
                    Event::FetchedFile { hash, file }
                }
            });
        });
    }

    /// Returns `None` if the hash differs.
    async fn get_file(&self, options: FileOptions) -> Result<Option<File>, JsValue> {
        let key = self.hash.to_string();
        if options.is_persistent
            && let Some(blob) = cached(&key).await
            && let Some(file) = self.open(blob, options).await
        {
            return Ok(Some(file));
        }
        let content = fetch_file(&self.url, &self.token, options.is_persistent);
        let blob = match JsFuture::from(content).await?.dyn_into::<Blob>() {
            Ok(blob) => blob,
            Err(buffer) => return self.open_buffer(buffer).await,
        };
        // With less than 4 GB of free disk, Chromium can fail this once. It uses memory for the session's next try.
        let file = self.open(blob.clone(), options).await;
        if options.is_persistent && file.is_some() {
            cache_put(&key, &blob);
        }
        Ok(file)
    }

    async fn open_buffer(&self, content: JsValue) -> Result<Option<File>, JsValue> {
        let bytes = Uint8Array::new(&content);
        let hash = match native(&content).await? {
            Some(hash) => hash,
            None => Digest32::of(&bytes.to_vec()),
        };
        Ok((hash == self.hash).then(|| File {
            content,
            bytes: u64::from(bytes.length()) * BUFFER_WEIGHT,
            derived: None,
        }))
    }

    /// Verifies a blob and prepares it for executors; `None` if its hash differs.
    async fn open(&self, mut blob: Blob, options: FileOptions) -> Option<File> {
        if blob.type_() == BUNDLE_TYPE {
            // `unpack` verifies the hash too.
            let unpacked = JsFuture::from(unpack(&blob, &self.hash.to_string())).await;
            blob = unpacked.ok()?.unchecked_into();
        } else if digest(&blob).await.ok()? != self.hash {
            return None;
        }
        let mut derived = None;
        if options.is_persistent
            && let Some(blob) = cached(&derived_key(self.hash)).await
        {
            derived = for_executors(blob, options.as_buffer).await;
        }
        Some(File {
            bytes: blob.size() as u64,
            content: for_executors(blob, options.as_buffer).await?,
            derived,
        })
    }
}

/// Caches what a runtime has derived from a file, and returns it in the form that executors get.
pub(super) fn store_derived(hash: Digest32, buffer: ArrayBuffer, as_buffer: bool) -> JsValue {
    let Ok(blob) = Blob::new_with_buffer_source_sequence(&Array::of1(&buffer)) else {
        return buffer.into();
    };
    cache_put(&derived_key(hash), &blob);
    if as_buffer {
        buffer.into()
    } else {
        blob.into()
    }
}

pub(super) fn store_snapshot(key: &SnapshotKey, parts: &[Blob]) {
    let parts: Array = parts.iter().collect();
    snapshot_put(&key.to_string(), &parts);
}

/// Emits for an executor the device's best snapshot. `whole` is the key that covers all of its job's wheels.
pub(super) fn find_snapshot(id: ExecutorId, whole: SnapshotKey, as_buffer: bool, emit: &Emit) {
    let emit = Rc::clone(emit);
    spawn_local(async move {
        let mut stored = Vec::new();
        if whole.has_uploads()
            && let Ok(keys) = JsFuture::from(snapshot_keys()).await
        {
            stored.extend(Array::from(&keys).iter().filter_map(|it| it.as_string()));
        }
        let mut found = None;
        for key in whole.candidates(&stored) {
            if let Some(snapshot) = stored_snapshot(&key, as_buffer).await {
                found = Some((key, snapshot));
                break;
            }
        }
        emit(Event::SnapshotFound { id, found });
    });
}

async fn stored_snapshot(key: &SnapshotKey, as_buffer: bool) -> Option<JsValue> {
    let found = JsFuture::from(snapshot_get(&key.to_string())).await.ok()?;
    for_executors(found.dyn_into().ok()?, as_buffer).await
}

fn derived_key(hash: Digest32) -> String {
    format!("{hash}:derived")
}

async fn cached(key: &str) -> Option<Blob> {
    JsFuture::from(cache_get(key)).await.ok()?.dyn_into().ok()
}

async fn for_executors(blob: Blob, as_buffer: bool) -> Option<JsValue> {
    match as_buffer {
        true => JsFuture::from(blob.array_buffer()).await.ok(),
        false => Some(blob.into()),
    }
}

/// The SHA-256 of a blob or buffer, if the browser can compute it.
async fn native(content: &JsValue) -> Result<Option<Digest32>, JsValue> {
    let digest = JsFuture::from(native_digest(content)).await?;
    Ok(digest.dyn_into::<Uint8Array>().ok().map(|digest| {
        let mut bytes = [0; 32];
        digest.copy_to(&mut bytes);
        Digest32::from_bytes(bytes)
    }))
}

pub(super) async fn digest(file: &Blob) -> Result<Digest32, JsValue> {
    if let Some(digest) = native(file).await? {
        return Ok(digest);
    }
    let mut hasher = Sha256::new();
    let mut at = 0.0;
    while at < file.size() {
        let chunk = file.slice_with_f64_and_f64(at, at + CHUNK_BYTES)?;
        let buffer: ArrayBuffer = JsFuture::from(chunk.array_buffer()).await?.unchecked_into();
        hasher.update(Uint8Array::new(&buffer).to_vec());
        at += CHUNK_BYTES;
    }
    Ok(Digest32::from_bytes(hasher.finalize().into()))
}
