//! Read budget for unauthenticated connections.
//!
//! This module has the per-connection meter and the reader that enforces it; `socket_limits` applies it. Each peer has
//! a small guaranteed allowance. Beyond that it draws on a budget shared by all such peers, and is disconnected when
//! that runs out.

// Reads are metered here because a WebSocket's own limits are fixed once it is open, and must allow a worker's large
// frames.

use std::io::{Error, ErrorKind, Result};
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, ReadBuf};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Bytes drawn from the shared budget at a time.
const DRAW_BYTES: u32 = 16 * 1024;

/// Bytes that metered connections share.
#[derive(Debug, Clone)]
pub(crate) struct SharedReadBudget(Arc<Semaphore>);

impl SharedReadBudget {
    pub(crate) fn new(bytes: usize) -> Self {
        Self(Arc::new(Semaphore::new(bytes)))
    }
}

/// The read budget of one connection; unlimited unless it is metered.
#[derive(Debug, Clone, Default)]
pub(crate) struct ReadBudget(Arc<Reads>);

#[derive(Debug, Default)]
struct Reads {
    meter: Mutex<Option<Meter>>,
    is_active: AtomicBool,
    total: AtomicU64,
}

#[derive(Debug)]
struct Meter {
    /// Remaining bytes; negative if the last read overshot.
    left: i64,
    shared: SharedReadBudget,
    /// The bytes drawn from the shared budget, returned on drop.
    drawn: Option<OwnedSemaphorePermit>,
}

impl ReadBudget {
    /// Limits reads to `own` bytes plus what the shared budget has left.
    pub(crate) fn meter(&self, own: u32, shared: &SharedReadBudget) {
        *self.lock() = Some(Meter {
            left: own.into(),
            shared: shared.clone(),
            drawn: None,
        });
    }

    /// Lifts the limit, and gives back the bytes drawn from the shared budget.
    pub(crate) fn release(&self) {
        *self.lock() = None;
    }

    /// Wraps a reader to enforce this budget.
    pub(crate) const fn reader<R>(self, inner: R) -> MeteredReader<R> {
        MeteredReader {
            inner,
            read_budget: self,
        }
    }

    fn allows_more(&self) -> bool {
        self.lock().as_mut().is_none_or(Meter::allows_more)
    }

    /// Returns whether anything was read since the last call.
    pub(crate) fn take_activity(&self) -> bool {
        self.0.is_active.swap(false, Ordering::Relaxed)
    }

    /// Returns the bytes read so far.
    pub(crate) fn total(&self) -> u64 {
        self.0.total.load(Ordering::Relaxed)
    }

    pub(crate) fn took(&self, bytes: usize) {
        self.0.total.fetch_add(bytes as u64, Ordering::Relaxed);
        self.0.is_active.store(true, Ordering::Relaxed);
        if let Some(meter) = self.lock().as_mut() {
            meter.left = meter.left.saturating_sub_unsigned(bytes as u64);
        }
    }

    fn lock(&self) -> MutexGuard<'_, Option<Meter>> {
        self.0.meter.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Meter {
    fn allows_more(&mut self) -> bool {
        while self.left <= 0 {
            let semaphore = Arc::clone(&self.shared.0);
            let Ok(drawn) = semaphore.try_acquire_many_owned(DRAW_BYTES) else {
                return false;
            };
            self.left += i64::from(DRAW_BYTES);
            match &mut self.drawn {
                Some(before) => before.merge(drawn),
                None => self.drawn = Some(drawn),
            }
        }
        true
    }
}

/// Reads what a connection's [`ReadBudget`] allows, and up to one buffer more.
#[derive(Debug)]
pub(crate) struct MeteredReader<R> {
    inner: R,
    read_budget: ReadBudget,
}

impl<R: AsyncRead + Unpin> AsyncRead for MeteredReader<R> {
    /// Fails with [`ErrorKind::QuotaExceeded`] when the budget is used up.
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<Result<()>> {
        if !self.read_budget.allows_more() {
            return Poll::Ready(Err(Error::from(ErrorKind::QuotaExceeded)));
        }
        let before = buffer.filled().len();
        ready!(Pin::new(&mut self.inner).poll_read(context, buffer))?;
        self.read_budget.took(buffer.filled().len() - before);
        Poll::Ready(Ok(()))
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncReadExt;

    use super::*;

    const OWN: u32 = 4096;
    const BUFFER: usize = 1024;

    /// Returns how many bytes the budget lets through from an endless reader.
    async fn readable(read_budget: &ReadBudget) -> usize {
        let mut reader = read_budget.clone().reader(tokio::io::repeat(0));
        let (mut total, mut buffer) = (0, [0; BUFFER]);
        loop {
            match reader.read(&mut buffer).await {
                Ok(bytes) => total += bytes,
                Err(error) => {
                    assert_eq!(error.kind(), ErrorKind::QuotaExceeded);
                    return total;
                }
            }
        }
    }

    #[tokio::test]
    async fn own_allowance_survives_exhausted_shared_budget() {
        let shared = SharedReadBudget::new(2 * DRAW_BYTES as usize);
        let [greedy, modest] = [(); 2].map(|()| ReadBudget::default());
        greedy.meter(OWN, &shared);
        modest.meter(OWN, &shared);
        assert_eq!(readable(&greedy).await, (OWN + 2 * DRAW_BYTES) as usize);
        assert_eq!(readable(&modest).await, OWN as usize);
    }

    #[tokio::test]
    async fn shared_budget_is_returned_on_release_or_drop() {
        let shared = SharedReadBudget::new(DRAW_BYTES as usize);
        let budgets = [(); 3].map(|()| ReadBudget::default());
        for read_budget in &budgets {
            read_budget.meter(OWN, &shared);
        }
        let [first, second, third] = budgets;
        assert_eq!(readable(&first).await, (OWN + DRAW_BYTES) as usize);
        first.release();
        assert_eq!(readable(&second).await, (OWN + DRAW_BYTES) as usize);
        drop(second);
        assert_eq!(readable(&third).await, (OWN + DRAW_BYTES) as usize);
    }

    #[tokio::test]
    async fn released_connection_has_no_read_limit() {
        let read_budget = ReadBudget::default();
        read_budget.meter(1, &SharedReadBudget::new(0));
        read_budget.release();
        let mut buffer = vec![0; 1 << 20];
        let mut reader = read_budget.reader(tokio::io::repeat(0));
        assert!(reader.read_exact(&mut buffer).await.is_ok());
    }
}
