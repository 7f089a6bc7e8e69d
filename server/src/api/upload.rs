//! Streaming uploads: bodies too large for memory are decoded and written as they arrive.

use std::io::{self, Write};
use std::pin::pin;

use axum::body::{BodyDataStream, Bytes};
use axum::extract::Request;
use axum::http::HeaderMap;
use flate2::write::MultiGzDecoder;
use futures_util::{Stream, StreamExt};
use store::blobs::{BlobError, Receive};
use tokio::time::{timeout, timeout_at};

use super::body::{Encoding, announced, asks_first, not_gzip};
use crate::http::problem::ApiError;
use crate::limits::input::{BODY_TIMEOUT, UPLOAD_DISCARD_TIME};
use crate::limits::progress::Deadline;

/// Minimum bytes per write, except for the last.
const BATCH_BYTES: usize = 1 << 20;
/// Shorter chunks are copied, because each would keep its whole read buffer alive, even for a single byte.
const SHORT_BYTES: usize = 16 * 1024;

/// Writes a body to `target`, and returns `target`.
pub(super) async fn receive<R: Receive>(request: Request, target: R) -> Result<R, ApiError> {
    let expected = announced(request.headers());
    match Decoder::start(request.headers(), target, expected).await {
        Ok(decoder) => decode(request, decoder).await,
        Err(error) => reject(request, error),
    }
}

/// Writes a body through a decoder, and returns its target.
pub(super) async fn decode<R: Receive>(
    request: Request,
    decoder: Decoder<R>,
) -> Result<R, ApiError> {
    let mut chunks = request.into_body().into_data_stream();
    match write_all(&mut chunks, decoder).await {
        Ok((decoder, Ok(()))) => decoder.finish().await,
        Ok((_, Err(broken))) => Err(broken),
        Err(error) => {
            discard(chunks);
            Err(error)
        }
    }
}

/// Rejects an authenticated request whose body has not been read.
pub(super) fn reject<T>(request: Request, error: ApiError) -> Result<T, ApiError> {
    if !asks_first(request.headers()) {
        discard(request.into_body().into_data_stream());
    }
    Err(error)
}

/// Reads the rest of a body while the response goes out. Most clients read nothing before they have sent everything,
/// and would take a reset for an outage and try again.
pub(super) fn discard(mut chunks: BodyDataStream) {
    let read_all = async move { while let Some(Ok(_)) = chunks.next().await {} };
    tokio::spawn(timeout(UPLOAD_DISCARD_TIME, read_all));
}

/// Whether a body has arrived whole, or why it has broken off.
type BodyEnd = Result<(), ApiError>;

/// Writes everything that arrives, also of a body that breaks off. Fails if it cannot be decoded or stored.
pub(super) async fn write_all<R: Receive>(
    chunks: impl Stream<Item = Result<Bytes, axum::Error>>,
    mut decoder: Decoder<R>,
) -> Result<(Decoder<R>, BodyEnd), ApiError> {
    let mut chunks = pin!(chunks);
    let mut deadline = Deadline::new(BODY_TIMEOUT);
    loop {
        let (batch, end) = next_batch(&mut chunks, &mut deadline).await;
        if !batch.is_empty() {
            decoder = decoder.then(move |it| it.write(&batch)).await?;
        }
        if let Some(end) = end {
            return Ok((decoder, end));
        }
    }
}

/// Reads chunks until they total at least [`BATCH_BYTES`], or the body ends.
async fn next_batch(
    chunks: &mut (impl Stream<Item = Result<Bytes, axum::Error>> + Unpin),
    deadline: &mut Deadline,
) -> (Vec<Bytes>, Option<BodyEnd>) {
    let (mut batch, mut short, mut bytes) = (Vec::new(), Vec::new(), 0);
    let end = loop {
        let chunk = match timeout_at(deadline.at, chunks.next()).await {
            Ok(Some(Ok(chunk))) => chunk,
            Ok(Some(Err(_))) => break Some(Err(ApiError::BadRequest("Body ended early.".into()))),
            Ok(None) => break Some(Ok(())),
            Err(_) => break Some(Err(ApiError::BodyTooSlow)),
        };
        deadline.advance(chunk.len() as u64);
        bytes += chunk.len();
        if chunk.len() < SHORT_BYTES {
            short.extend_from_slice(&chunk);
        } else {
            batch.extend([std::mem::take(&mut short).into(), chunk]);
        }
        if bytes >= BATCH_BYTES {
            break None;
        }
    };
    batch.push(short.into());
    batch.retain(|chunk: &Bytes| !chunk.is_empty());
    (batch, end)
}

/// The decoder that the body is written through.
pub(super) enum Decoder<R: Receive> {
    Plain(R),
    Gzip(Box<MultiGzDecoder<R>>),
}

impl<R: Receive> Decoder<R> {
    /// Creates the decoder for a body of `bytes`, and reserves quota for it.
    pub(super) async fn start(
        headers: &HeaderMap,
        target: R,
        bytes: Option<u64>,
    ) -> Result<Self, ApiError> {
        let decoder = match Encoding::of(headers)? {
            Encoding::Identity => Self::Plain(target),
            Encoding::Gzip => Self::Gzip(Box::new(MultiGzDecoder::new(target))),
        };
        decoder.then(move |it| it.expect(bytes)).await
    }

    /// Runs `work` on a blocking thread, and returns the decoder.
    async fn then(
        mut self,
        work: impl FnOnce(&mut Self) -> io::Result<()> + Send + 'static,
    ) -> Result<Self, ApiError> {
        let done = tokio::task::spawn_blocking(move || work(&mut self).map(|()| self));
        done.await
            .map_err(|_| ApiError::Internal)?
            .map_err(write_error)
    }

    /// Rejects an upload whose announced size is too large, before its body is read.
    fn expect(&mut self, bytes: Option<u64>) -> io::Result<()> {
        match (self, bytes) {
            (Self::Plain(target), Some(bytes)) => Ok(target.expect(bytes)?),
            // The decoded size is unknown, but gzip adds less than this to what it cannot compress.
            (Self::Gzip(decoder), Some(bytes)) => {
                let least = bytes.saturating_sub(bytes / 64 + 1024);
                Ok(decoder.get_mut().expect(least)?)
            }
            (_, None) => Ok(()),
        }
    }

    fn write(&mut self, batch: &[Bytes]) -> io::Result<()> {
        let mut batch = batch.iter();
        match self {
            Self::Plain(target) => batch.try_for_each(|chunk| target.write_all(chunk)),
            Self::Gzip(decoder) => batch.try_for_each(|chunk| decoder.write_all(chunk)),
        }
    }

    pub(super) async fn finish(self) -> Result<R, ApiError> {
        match self {
            Self::Plain(target) => Ok(target),
            Self::Gzip(decoder) => {
                let done = tokio::task::spawn_blocking(move || decoder.finish());
                done.await
                    .map_err(|_| ApiError::Internal)?
                    .map_err(write_error)
            }
        }
    }
}

/// Converts a write error, distinguishing storage errors from gzip errors.
fn write_error(error: io::Error) -> ApiError {
    match error.downcast::<BlobError>() {
        Ok(error) => error.into(),
        Err(error) => not_gzip(&error),
    }
}

#[cfg(test)]
mod tests {
    use axum::body::Body;
    use futures_util::stream;

    use super::*;

    #[tokio::test]
    async fn short_upload_chunks_are_coalesced() {
        let long = vec![b'x'; SHORT_BYTES];
        let pieces =
            [b"a".as_slice(), b"", b"b", &long, &long, b"c"].map(|it| io::Result::Ok(it.to_vec()));
        let mut chunks = Body::from_stream(stream::iter(pieces)).into_data_stream();
        let (batch, end) = next_batch(&mut chunks, &mut Deadline::new(BODY_TIMEOUT)).await;
        assert_eq!(batch, [b"ab".as_slice(), &long, &long, b"c"]);
        assert_eq!(end, Some(Ok(())));
    }
}
