//! Socket wrapper with a write timeout for stalled peers.
//!
//! Reads have no timeout here, because only the reader knows how long to wait.

use std::io::{Error, ErrorKind, IoSlice, Result};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::{Sleep, sleep};

use crate::limits::connections::{MIN_TAKEN_BYTES, STALL_TIMEOUT};

/// A socket with its connection permit.
#[derive(Debug)]
pub(super) struct TimedIo<S> {
    socket: S,
    stall: Option<Stall>,
    _permit: OwnedSemaphorePermit,
}

/// A write that is blocked on the peer.
#[derive(Debug)]
struct Stall {
    /// The deadline.
    limit: Pin<Box<Sleep>>,
    /// Bytes that the peer has read since the stall began.
    taken_bytes: usize,
}

impl<S> TimedIo<S> {
    pub(super) const fn new(socket: S, permit: OwnedSemaphorePermit) -> Self {
        Self {
            socket,
            stall: None,
            _permit: permit,
        }
    }

    fn took(&mut self, bytes: usize) {
        if let Some(stall) = &mut self.stall {
            stall.taken_bytes += bytes;
            if stall.taken_bytes >= MIN_TAKEN_BYTES {
                self.stall = None;
            }
        }
    }

    /// Handles a write that the socket has not accepted yet.
    fn wait(&mut self, context: &mut Context<'_>) -> Poll<Result<usize>> {
        let stall = self.stall.get_or_insert_with(|| Stall {
            limit: Box::pin(sleep(STALL_TIMEOUT)),
            taken_bytes: 0,
        });
        ready!(stall.limit.as_mut().poll(context));
        Poll::Ready(Err(Error::from(ErrorKind::TimedOut)))
    }

    fn settle(
        &mut self,
        written: Poll<Result<usize>>,
        context: &mut Context<'_>,
    ) -> Poll<Result<usize>> {
        match written {
            Poll::Ready(Ok(bytes)) => {
                self.took(bytes);
                Poll::Ready(Ok(bytes))
            }
            Poll::Ready(Err(error)) => Poll::Ready(Err(error)),
            Poll::Pending => self.wait(context),
        }
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for TimedIo<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<Result<usize>> {
        let written = Pin::new(&mut self.socket).poll_write(context, bytes);
        self.settle(written, context)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        parts: &[IoSlice<'_>],
    ) -> Poll<Result<usize>> {
        let written = Pin::new(&mut self.socket).poll_write_vectored(context, parts);
        self.settle(written, context)
    }

    fn is_write_vectored(&self) -> bool {
        self.socket.is_write_vectored()
    }

    /// Ends any stall: callers flush only after all their data was written.
    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Result<()>> {
        self.stall = None;
        Pin::new(&mut self.socket).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Result<()>> {
        Pin::new(&mut self.socket).poll_shutdown(context)
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for TimedIo<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<Result<()>> {
        Pin::new(&mut self.socket).poll_read(context, buffer)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::Duration;

    use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex};
    use tokio::sync::Semaphore;
    use tokio::time::Instant;

    use super::*;

    const BUFFER: usize = 1024;

    fn pair() -> (TimedIo<DuplexStream>, DuplexStream) {
        let permit = Arc::new(Semaphore::new(1)).try_acquire_owned().unwrap();
        let (ours, theirs) = duplex(BUFFER);
        (TimedIo::new(ours, permit), theirs)
    }

    #[tokio::test(start_paused = true)]
    async fn write_times_out_if_peer_never_reads() {
        let (mut ours, _theirs) = pair();
        let start = Instant::now();
        let written = ours.write_all(&[0; 2 * BUFFER]).await;
        assert_eq!(written.unwrap_err().kind(), ErrorKind::TimedOut);
        assert_eq!(start.elapsed().as_secs(), STALL_TIMEOUT.as_secs());
    }

    #[tokio::test(start_paused = true)]
    async fn write_times_out_if_peer_reads_too_slowly() {
        let (mut ours, mut theirs) = pair();
        let trickle = tokio::spawn(async move {
            while theirs.read_u8().await.is_ok() {
                tokio::time::sleep(Duration::from_secs(1)).await;
            }
        });
        let start = Instant::now();
        let written = ours.write_all(&[0; 1024 * BUFFER]).await;
        assert_eq!(written.unwrap_err().kind(), ErrorKind::TimedOut);
        assert_eq!(start.elapsed().as_secs(), STALL_TIMEOUT.as_secs());
        trickle.abort();
    }

    #[tokio::test(start_paused = true)]
    async fn slow_reader_and_idle_gaps_do_not_time_out() {
        let (mut ours, mut theirs) = pair();
        let reader = tokio::spawn(async move {
            let (mut total, mut buffer) = (0, [0; BUFFER]);
            loop {
                match theirs.read(&mut buffer).await.unwrap() {
                    0 => return total,
                    bytes => total += bytes,
                }
                tokio::time::sleep(Duration::from_secs(1)).await;
            }
        });
        for _ in 0..3 {
            ours.write_all(&[0; 64 * BUFFER]).await.unwrap();
            ours.flush().await.unwrap();
            tokio::time::sleep(3 * STALL_TIMEOUT).await;
        }
        drop(ours);
        assert_eq!(reader.await.unwrap(), 3 * 64 * BUFFER);
    }
}
