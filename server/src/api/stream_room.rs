//! Answers that go on for long: each takes room of its key, and ends with that key.

use std::future::ready;

use axum::BoxError;
use axum::body::{Body, Bytes};
use futures_util::{Stream, StreamExt, TryStreamExt, stream};
use tokio::sync::OwnedSemaphorePermit;
use tokio_util::sync::CancellationToken;

/// Room for one, until it is dropped.
#[derive(Debug)]
pub(crate) struct StreamRoom {
    pub(crate) _permit: OwnedSemaphorePermit,
    /// Cancelled once the key is removed.
    pub(crate) removal: CancellationToken,
}

impl StreamRoom {
    /// The answer. Without its key it breaks off: half of it must not look whole.
    pub(crate) fn body<E: Into<BoxError> + 'static>(
        self,
        pieces: impl Stream<Item = Result<Bytes, E>> + Send + 'static,
    ) -> Body {
        let pieces = pieces.map_err(Into::into);
        let pieces = pieces.take_until(self.removal.clone().cancelled_owned());
        let end = stream::once(async move {
            let room = self;
            room.removal
                .is_cancelled()
                .then(|| Err("the key was removed".into()))
        });
        Body::from_stream(pieces.chain(end.filter_map(ready::<Option<Result<Bytes, BoxError>>>)))
    }
}
