//! Server-Sent Events (WHATWG HTML, 9.2) for frequently changing state.
//!
//! Polling ten times a second would hit the rate limit, and so would a classroom polling once a second. All subscribers
//! of a [`Subject`] therefore share one task, which polls and serialises each update once. It starts with the first
//! subscriber and ends with the last. The sources are `metrics`, `jobs/shards` and `jobs/stream`; `app::updates`
//! encodes the events.

mod repeated;

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Bytes;
use axum::http::HeaderMap;
use axum::http::header::{ACCEPT, CACHE_CONTROL, CONTENT_TYPE};
use axum::response::{IntoResponse, Response};
use futures_util::stream;
use tokio::sync::watch;

use crate::api::extract::ApiClient;
use crate::app::App;
use crate::app::updates::Update;
use crate::http::problem::ApiError;

pub(crate) use crate::app::feeds::{Source, Subject};
pub(crate) use crate::app::updates::Snapshot;
pub(crate) use repeated::Repeated;

/// Interval of keep-alive comments, which stop proxies from closing an idle stream.
const KEEP_ALIVE: Duration = Duration::from_secs(15);
const COMMENT: &[u8] = b":\n\n";

/// Whether the client asks for an event stream, as every `EventSource` does.
pub(crate) fn wants_events(headers: &HeaderMap) -> bool {
    let accepted = headers.get(ACCEPT).and_then(|it| it.to_str().ok());
    accepted.is_some_and(|accepted| accepted.contains("text/event-stream"))
}

/// Streams a subject until it is final, the client disconnects or the server stops. `open` is called if it has no
/// subscribers yet.
pub(crate) async fn follow<S: Source>(
    app: &App,
    client: &ApiClient,
    subject: Subject,
    open: impl Future<Output = Result<S, ApiError>> + Send,
) -> Result<Response, ApiError> {
    let permit = client.stream(app)?;
    let update = match app.feeds.join(subject) {
        Some(update) => update,
        None => {
            let mut source = open.await?;
            let seen = source.poll().await?;
            app.feeds.begin(subject, source, seen)
        }
    };
    let follower = Follower {
        update,
        last_sent: None,
    };
    let events = permit.body(stream::unfold(follower, Follower::next));
    let headers = [
        (CONTENT_TYPE.as_str(), "text/event-stream"),
        (CACHE_CONTROL.as_str(), "no-cache"),
        ("x-accel-buffering", "no"),
    ];
    Ok((headers, events).into_response())
}

/// One subscriber's position in a feed.
struct Follower {
    update: watch::Receiver<Arc<Update>>,
    /// The last update sent to the subscriber.
    last_sent: Option<Arc<Update>>,
}

impl Follower {
    async fn next(mut self) -> Option<(Result<Bytes, Infallible>, Self)> {
        loop {
            if self.last_sent.is_some() {
                match tokio::time::timeout(KEEP_ALIVE, self.update.changed()).await {
                    Ok(Ok(())) => {}
                    // The polling task has ended.
                    Ok(Err(_)) => return None,
                    Err(_) => return Some((Ok(Bytes::from_static(COMMENT)), self)),
                }
            }
            let latest = Arc::clone(&self.update.borrow_and_update());
            let event = latest.since(self.last_sent.as_deref());
            self.last_sent = Some(latest);
            if let Some(event) = event {
                return Some((Ok(event), self));
            }
        }
    }
}
