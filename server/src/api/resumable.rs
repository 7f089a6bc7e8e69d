//! Uploads that continue after a broken connection, for clients and workers alike. `docs/API.md` has the protocol.
//!
//! An unfinished upload is a draft that this node keeps open. So it holds its quota, and needs no row: a sender whose
//! draft has expired, or has gone with a restart, learns the offset 0. An abandoned draft gives way to its sender's
//! next upload if there is no space for both.

use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use axum::Json;
use axum::extract::Request;
use axum::http::request::Parts;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use futures_util::StreamExt;
use http_api::{UPLOAD_ID, UPLOAD_LENGTH, UPLOAD_OFFSET, UploadOffset};
use shared::ids::WorkerSessionId;
use store::blobs::FileDraft;
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

use super::body::announced;
use super::run_to_completion;
use super::upload::{self, Decoder, discard, reject, write_all};
use crate::dispatch::Overloaded;
use crate::http::problem::ApiError;
use crate::limits::input::{
    ABANDONED_UPLOAD_TIME, MAX_UNFINISHED_PER_SENDER, MAX_UNFINISHED_UPLOADS,
    UNFINISHED_UPLOAD_TIME,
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
    /// The draft between two pieces. The request that writes holds the lock.
    draft: tokio::sync::Mutex<Option<Kept>>,
}

struct Kept {
    decoder: Decoder<FileDraft>,
    expiry: Deadline,
    /// From then on, the draft gives way to another upload.
    abandoned_at: Instant,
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

    /// Deletes the abandoned drafts that give way to an upload of `sender` to `uri`. Returns whether there were any.
    fn make_room(&self, sender: &Sender, uri: &str) -> bool {
        // A worker that has reloaded its page has another session.
        let is_own = |name: &Name| match (sender, &name.sender) {
            (Sender::Worker(_), Sender::Worker(_)) if name.uri == uri => true,
            (sender, earlier) => sender == earlier,
        };
        let mut deleted = Vec::new();
        self.lock().retain(|name, upload| {
            let idle = is_own(name).then(|| upload.draft.try_lock().ok()).flatten();
            let taken = idle.and_then(|mut it| it.take_if(|it| it.abandoned_at <= Instant::now()));
            let stays = taken.is_none();
            deleted.extend(taken);
            stays
        });
        !deleted.is_empty()
    }

    /// Begins the body of a request, for which `draft` reserves space.
    async fn begin<F: Future<Output = Result<FileDraft, ApiError>>>(
        &self,
        sender: &Sender,
        head: &Parts,
        bytes: Option<u64>,
        draft: impl Fn(u64) -> F,
    ) -> Result<Decoder<FileDraft>, ApiError> {
        loop {
            let started = match draft(bytes.unwrap_or(0)).await {
                Ok(draft) => Decoder::start(&head.headers, draft, bytes).await,
                Err(error) => Err(error),
            };
            let lacks_space = matches!(
                started,
                Err(ApiError::Exhausted(_) | ApiError::Overloaded(Overloaded::Results))
            );
            if !lacks_space || !self.make_room(sender, &head.uri.to_string()) {
                return started;
            }
        }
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
    draft: impl Fn(u64) -> F,
) -> Result<Received, ApiError> {
    let uploads = request.extensions().get::<Arc<UnfinishedUploads>>();
    let uploads = Arc::clone(uploads.ok_or(ApiError::Internal)?);
    let (head, body) = request.into_parts();
    let request = Request::from_parts(head.clone(), body);
    if !is_resumable(&head.headers) {
        return match uploads
            .begin(&sender, &head, announced(&head.headers), draft)
            .await
        {
            Ok(decoder) => upload::decode(request, decoder).await.map(Received::Whole),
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
    let known = uploads.lock().get(&name).cloned();
    let upload = match (known, offset) {
        (known, None) => return Ok(partly(known.as_deref())),
        // Two processes may send the same file. The one that is behind must not end the other's request.
        (Some(upload), Some(offset)) if offset != upload.received.load(Ordering::Relaxed) => {
            return Ok(partly(Some(&upload)));
        }
        (Some(upload), Some(_)) => upload,
        (None, Some(1..)) => return Ok(partly(None)),
        (None, Some(0)) => {
            let started = uploads.begin(&name.sender, &head, Some(name.length), draft);
            let decoder = match started.await {
                Ok(decoder) => decoder,
                Err(error) => return reject(request, error),
            };
            let upload = Upload {
                received: AtomicU64::new(0),
                pieces: watch::Sender::new(()),
                draft: Some(Kept {
                    decoder,
                    expiry: Deadline::new(UNFINISHED_UPLOAD_TIME),
                    abandoned_at: Instant::now() + ABANDONED_UPLOAD_TIME,
                })
                .into(),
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
    let Some(Kept {
        mut decoder,
        mut expiry,
        ..
    }) = kept.take()
    else {
        return Ok(partly(None));
    };
    let before = upload.received.load(Ordering::Relaxed);
    let mut pause = ABANDONED_UPLOAD_TIME;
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
            Ok((written, Ok(()))) => decoder = written,
            Ok((written, Err(_))) => (decoder, pause) = (written, Duration::ZERO),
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
    let abandoned_at = Instant::now() + pause;
    *kept = Some(Kept {
        decoder,
        expiry,
        abandoned_at,
    });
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
