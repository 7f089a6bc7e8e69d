//! Uploads that continue after a broken connection, for clients and workers alike. `docs/API.md` has the protocol.
//!
//! An unfinished upload is a draft that this node keeps open. So it holds its quota, and needs no row: a sender whose
//! draft has expired, or has gone with a restart, learns the offset 0.

use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use axum::Json;
use axum::extract::Request;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use futures_util::StreamExt;
use http_api::{UPLOAD_ID, UPLOAD_LENGTH, UPLOAD_OFFSET, UploadOffset};
use shared::ids::WorkerSessionId;
use store::blobs::FileDraft;
use tokio::sync::watch;
use tokio::time::timeout_at;

use super::body::announced;
use super::run_to_completion;
use super::upload::{self, Decoder, discard, reject, write_all};
use crate::http::problem::ApiError;
use crate::limits::input::{
    MAX_UNFINISHED_PER_SENDER, MAX_UNFINISHED_UPLOADS, UNFINISHED_UPLOAD_TIME,
};
use crate::limits::progress::Deadline;

const MAX_ID_BYTES: usize = 64;

/// Only its sender can see or continue an upload.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) enum Sender {
    Key(String),
    Worker(WorkerSessionId),
}

/// The outcome of one request of an upload.
#[expect(clippy::large_enum_variant, reason = "it is matched at once")]
pub(super) enum Received {
    Whole(FileDraft),
    Partly(Offset),
}

/// The response that tells a sender where to continue.
pub(super) struct Offset(u64);

impl IntoResponse for Offset {
    fn into_response(self) -> Response {
        (StatusCode::ACCEPTED, Json(UploadOffset { offset: self.0 })).into_response()
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct Name {
    sender: Sender,
    uri: String,
    id: Vec<u8>,
    /// The size of the whole body, as it is sent.
    length: u64,
}

/// The resumable uploads that have begun on this node.
#[derive(Default)]
pub(super) struct UnfinishedUploads(Mutex<HashMap<Name, Arc<Upload>>>);

struct Upload {
    received: AtomicU64,
    /// Changes with each piece. That ends the request of an earlier one, whose connection may have stalled.
    pieces: watch::Sender<()>,
    /// The draft between two pieces, and its expiry. The request that writes holds the lock.
    draft: tokio::sync::Mutex<Option<(Decoder<FileDraft>, Deadline)>>,
}

impl UnfinishedUploads {
    fn lock(&self) -> MutexGuard<'_, HashMap<Name, Arc<Upload>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn may_keep(&self, sender: &Sender) -> bool {
        let all = self.lock();
        let own = all.keys().filter(|it| it.sender == *sender);
        all.len() <= MAX_UNFINISHED_UPLOADS && own.count() <= MAX_UNFINISHED_PER_SENDER
    }
}

/// Whether a request belongs to a resumable upload.
pub(super) fn is_resumable(headers: &HeaderMap) -> bool {
    headers.contains_key(UPLOAD_ID)
}

/// Whether a request only asks where to continue.
pub(super) fn asks_for_offset(headers: &HeaderMap) -> bool {
    is_resumable(headers) && !headers.contains_key(UPLOAD_OFFSET)
}

/// Receives a file, or a piece of it. `draft` is called with the announced size of the whole when an upload begins.
pub(super) async fn receive<F: Future<Output = Result<FileDraft, ApiError>>>(
    sender: Sender,
    request: Request,
    draft: impl FnOnce(u64) -> F,
) -> Result<Received, ApiError> {
    if !is_resumable(request.headers()) {
        let bytes = announced(request.headers()).unwrap_or(0);
        return match draft(bytes).await {
            Ok(draft) => upload::receive(request, draft).await.map(Received::Whole),
            Err(error) => reject(request, error),
        };
    }
    let Some((name, offset)) = parse(sender, &request) else {
        let text = format!(
            "A resumable upload needs an Upload-Id of 1 to {MAX_ID_BYTES} characters, and its size in Upload-Length. \
             A piece needs Upload-Offset and Content-Length, and must end within that size."
        );
        return reject(request, ApiError::BadRequest(text));
    };
    let uploads = request.extensions().get::<Arc<UnfinishedUploads>>();
    let uploads = Arc::clone(uploads.ok_or(ApiError::Internal)?);
    let known = uploads.lock().get(&name).cloned();
    let upload = match (known, offset) {
        (known, None) => return Ok(partly(known.as_deref())),
        (Some(upload), Some(_)) => upload,
        (None, Some(1..)) => return Ok(partly(None)),
        (None, Some(0)) => {
            let started = match draft(name.length).await {
                Ok(draft) => Decoder::start(request.headers(), draft, Some(name.length)).await,
                Err(error) => Err(error),
            };
            let decoder = match started {
                Ok(decoder) => decoder,
                Err(error) => return reject(request, error),
            };
            let upload = Upload {
                received: AtomicU64::new(0),
                pieces: watch::Sender::new(()),
                draft: Some((decoder, Deadline::new(UNFINISHED_UPLOAD_TIME))).into(),
            };
            let mut all = uploads.lock();
            Arc::clone(all.entry(name.clone()).or_insert(Arc::new(upload)))
        }
    };
    // A closed connection cancels its handler, and what has arrived must be kept.
    run_to_completion(append(uploads, name, upload, offset, request)).await
}

/// Returns the upload's name, and the offset of the piece if the request has one.
fn parse(sender: Sender, request: &Request) -> Option<(Name, Option<u64>)> {
    let headers = request.headers();
    let number = |name| headers.get(name)?.to_str().ok()?.parse::<u64>().ok();
    let id = headers.get(UPLOAD_ID)?.as_bytes();
    let name = Name {
        sender,
        uri: request.uri().to_string(),
        id: (1..=MAX_ID_BYTES)
            .contains(&id.len())
            .then(|| id.to_vec())?,
        length: number(UPLOAD_LENGTH)?,
    };
    if asks_for_offset(headers) {
        return Some((name, None));
    }
    let offset = number(UPLOAD_OFFSET)?;
    let end = offset.checked_add(announced(headers)?)?;
    (end <= name.length).then_some((name, Some(offset)))
}

fn partly(upload: Option<&Upload>) -> Received {
    let received = upload.map_or(0, |it| it.received.load(Ordering::Relaxed));
    Received::Partly(Offset(received))
}

/// Appends a piece if it starts where the draft ends. Any other piece is not read, which closes its connection.
async fn append(
    uploads: Arc<UnfinishedUploads>,
    name: Name,
    upload: Arc<Upload>,
    offset: Option<u64>,
    request: Request,
) -> Result<Received, ApiError> {
    upload.pieces.send_replace(());
    let mut next_piece = upload.pieces.subscribe();
    let mut kept = upload.draft.lock().await;
    let Some((mut decoder, mut expiry)) = kept.take() else {
        return Ok(partly(None));
    };
    let before = upload.received.load(Ordering::Relaxed);
    if offset == Some(before) {
        let mut chunks = request.into_body().into_data_stream();
        let mut replaced = next_piece.clone();
        let counted = (&mut chunks)
            .take_until(replaced.changed())
            .inspect(|chunk| {
                let bytes = chunk.as_ref().map_or(0, |it| it.len() as u64);
                upload.received.fetch_add(bytes, Ordering::Relaxed);
            });
        match write_all(counted, decoder).await {
            Ok((written, _)) => decoder = written,
            Err(error) => {
                uploads.lock().remove(&name);
                discard(chunks);
                return Err(error);
            }
        }
    }
    let received = upload.received.load(Ordering::Relaxed);
    if received == name.length {
        uploads.lock().remove(&name);
        return decoder.finish().await.map(Received::Whole);
    }
    expiry.advance(received - before);
    if !uploads.may_keep(&name.sender) {
        uploads.lock().remove(&name);
        return Ok(partly(None));
    }
    *kept = Some((decoder, expiry));
    drop(kept);
    tokio::spawn(async move {
        if timeout_at(expiry.at, next_piece.changed()).await.is_err()
            && upload.draft.lock().await.take().is_some()
        {
            uploads.lock().remove(&name);
        }
    });
    Ok(Received::Partly(Offset(received)))
}
