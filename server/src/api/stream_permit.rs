//! Permits for long-lived responses. Each counts against its key's quota, and ends when that key is revoked.

use std::task::Poll;
use std::time::Duration;

use axum::BoxError;
use axum::body::{Body, Bytes};
use futures_util::{Stream, TryStreamExt, stream};
use tokio::sync::OwnedSemaphorePermit;
use tokio_util::sync::CancellationToken;

/// A permit for one stream, returned on drop.
#[derive(Debug)]
pub(crate) struct StreamPermit {
    pub(crate) _permit: OwnedSemaphorePermit,
    /// Cancelled once the key is removed.
    pub(crate) removal: CancellationToken,
    /// Remaining validity of a rotated key.
    pub(crate) ends_in: Option<Duration>,
}

impl StreamPermit {
    /// Wraps a stream as a response body that aborts if the key is revoked, so that a partial body does not look
    /// complete.
    pub(crate) fn body<E: Into<BoxError> + 'static>(
        self,
        pieces: impl Stream<Item = Result<Bytes, E>> + Send + 'static,
    ) -> Body {
        let mut ended = Box::pin(self.end());
        let mut pieces = Box::pin(pieces.map_err(Into::into));
        let mut is_over = false;
        Body::from_stream(stream::poll_fn(move |context| {
            if is_over {
                return Poll::Ready(None);
            }
            is_over = ended.as_mut().poll(context).is_ready();
            match is_over {
                true => Poll::Ready(Some(Err(BoxError::from("the API key is no longer valid")))),
                false => pieces.as_mut().poll_next(context),
            }
        }))
    }

    /// Holds the permit until the key expires or is revoked.
    async fn end(self) {
        let removed = self.removal.cancelled();
        match self.ends_in {
            Some(time) => drop(tokio::time::timeout(time, removed).await),
            None => removed.await,
        }
    }
}
