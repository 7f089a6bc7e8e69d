//! JSON bodies and security headers for hyper's own error responses.
//!
//! A malformed request head never reaches a route: hyper responds with a bare status and closes the connection. Such a
//! response is recognised by being written while no request is pending, and gets an `error` text and the security
//! headers like any other. The connection is then drained briefly; otherwise the peer would see a reset instead of the
//! error.

// This is needed because the API promises a JSON error body for every status.

use std::io::{IoSlice, Result};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::task::{Context, Poll, ready};

use axum::body::{Body, Bytes};
use hyper::body::{Body as HttpBody, Frame, SizeHint};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Sleep, sleep};

use crate::limits::connections::MAX_HEAD_DROPPING;
use crate::limits::input::MAX_DROPPED_BYTES;

/// Tracks whether a connection has a request awaiting its response.
#[derive(Debug, Clone)]
pub(super) struct PendingRequests(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    /// Requests whose response is not complete.
    open: AtomicUsize,
    /// No request is pending, and all responses are sent.
    is_quiet: AtomicBool,
}

impl Default for PendingRequests {
    fn default() -> Self {
        Self(Arc::new(Shared {
            open: AtomicUsize::new(0),
            is_quiet: AtomicBool::new(true),
        }))
    }
}

impl PendingRequests {
    /// Registers a request. Its response is complete when the guard is dropped.
    pub(super) fn begin(&self) -> PendingRequest {
        self.0.open.fetch_add(1, Ordering::Relaxed);
        self.0.is_quiet.store(false, Ordering::Relaxed);
        PendingRequest(self.clone())
    }

    fn flushed(&self) {
        let is_quiet = self.0.open.load(Ordering::Relaxed) == 0;
        self.0.is_quiet.store(is_quiet, Ordering::Relaxed);
    }

    fn is_quiet(&self) -> bool {
        self.0.is_quiet.load(Ordering::Relaxed)
    }
}

/// Guard for one request in progress.
#[derive(Debug)]
pub(super) struct PendingRequest(PendingRequests);

impl PendingRequest {
    /// Keeps the request pending forever, because the connection was upgraded.
    pub(super) fn handed_over(self) -> Self {
        self.0.0.open.fetch_add(1, Ordering::Relaxed);
        self
    }
}

impl Drop for PendingRequest {
    fn drop(&mut self) {
        self.0.0.open.fetch_sub(1, Ordering::Relaxed);
    }
}

/// A response body, complete when it is dropped.
#[derive(Debug)]
pub(super) struct ResponseBody {
    body: Body,
    _guard: PendingRequest,
}

impl ResponseBody {
    pub(super) const fn new(body: Body, guard: PendingRequest) -> Self {
        Self {
            body,
            _guard: guard,
        }
    }
}

impl HttpBody for ResponseBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<std::result::Result<Frame<Bytes>, axum::Error>>> {
        Pin::new(&mut self.body).poll_frame(context)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

/// Builds a full response from the head that hyper wrote.
pub(super) type Rephrase = dyn Fn(&[u8]) -> Vec<u8> + Send + Sync;

/// A socket wrapper that replaces hyper's own responses.
pub(super) struct ErrorRewriter<S> {
    socket: S,
    pending: PendingRequests,
    rephrase: Arc<Rephrase>,
    /// The unsent part of the replacement for hyper's response.
    unsent: Option<Bytes>,
    /// Deadline and bytes discarded so far, while draining input after the error response.
    dropping: Option<(Pin<Box<Sleep>>, usize)>,
}

impl<S: AsyncWrite + Unpin> ErrorRewriter<S> {
    pub(super) fn new(socket: S, pending: PendingRequests, rephrase: Arc<Rephrase>) -> Self {
        Self {
            socket,
            pending,
            rephrase,
            unsent: None,
            dropping: None,
        }
    }

    /// Discards a response that hyper generated itself, and queues the replacement.
    fn replace(&mut self, head: &[u8]) {
        if self.unsent.is_none() {
            self.unsent = Some((self.rephrase)(head).into());
        }
    }

    fn poll_unsent(&mut self, context: &mut Context<'_>) -> Poll<Result<()>> {
        while let Some(unsent) = self.unsent.as_mut().filter(|unsent| !unsent.is_empty()) {
            let sent = ready!(Pin::new(&mut self.socket).poll_write(context, unsent))?;
            if sent == 0 {
                return Poll::Ready(Err(std::io::ErrorKind::WriteZero.into()));
            }
            drop(unsent.split_to(sent));
        }
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncRead + Unpin> ErrorRewriter<S> {
    /// Discards input until the peer closes, or the time or byte limit is reached.
    fn poll_drop_rest(&mut self, context: &mut Context<'_>) -> Poll<()> {
        let (limit, dropped) = self
            .dropping
            .get_or_insert_with(|| (Box::pin(sleep(MAX_HEAD_DROPPING)), 0));
        let mut space = [0; 4096];
        while *dropped < MAX_DROPPED_BYTES && limit.as_mut().poll(context).is_pending() {
            let mut buffer = ReadBuf::new(&mut space);
            match ready!(Pin::new(&mut self.socket).poll_read(context, &mut buffer)) {
                Ok(()) if !buffer.filled().is_empty() => *dropped += buffer.filled().len(),
                Ok(()) | Err(_) => break,
            }
        }
        Poll::Ready(())
    }
}

impl<S: AsyncWrite + AsyncRead + Unpin> AsyncWrite for ErrorRewriter<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<Result<usize>> {
        if self.pending.is_quiet() {
            self.replace(bytes);
            return Poll::Ready(Ok(bytes.len()));
        }
        Pin::new(&mut self.socket).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        parts: &[IoSlice<'_>],
    ) -> Poll<Result<usize>> {
        if self.pending.is_quiet() {
            let head: Vec<u8> = parts.iter().flat_map(|part| part.iter().copied()).collect();
            self.replace(&head);
            return Poll::Ready(Ok(head.len()));
        }
        Pin::new(&mut self.socket).poll_write_vectored(context, parts)
    }

    fn is_write_vectored(&self) -> bool {
        self.socket.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Result<()>> {
        ready!(self.poll_unsent(context))?;
        ready!(Pin::new(&mut self.socket).poll_flush(context))?;
        self.pending.flushed();
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Result<()>> {
        ready!(self.poll_unsent(context))?;
        ready!(Pin::new(&mut self.socket).poll_shutdown(context))?;
        if self.unsent.is_some() {
            ready!(self.poll_drop_rest(context));
        }
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for ErrorRewriter<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<Result<()>> {
        Pin::new(&mut self.socket).poll_read(context, buffer)
    }
}
