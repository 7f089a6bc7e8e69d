//! A queued write: a function over the transaction, and the channel for its outcome.

use tokio::sync::{OwnedSemaphorePermit, oneshot};

use crate::error::StoreError;

/// The types that distinguish writes to SQLite from writes to PostgreSQL.
pub(super) trait Backend: Send + 'static {
    /// The open transaction and its context.
    type WriteContext<'w>;
    type Error;
}

/// A queued write.
pub(super) trait Change<M: Backend>: Send {
    /// Applies the change. If another change makes the transaction fail, this is called again in the next one.
    fn make(&mut self, context: &mut M::WriteContext<'_>) -> Result<(), M::Error>;

    /// Sends the outcome to the caller.
    fn respond(self: Box<Self>, stored: Result<(), StoreError>);
}

/// The channel on which a caller waits for the outcome of a write.
#[derive(Debug)]
pub(super) struct Reply<T> {
    sender: oneshot::Sender<Result<T, StoreError>>,
    /// The queue permit, held until the reply is sent even if the caller has given up.
    _permit: Option<OwnedSemaphorePermit>,
}

impl<T> Reply<T> {
    pub(super) const fn new(
        sender: oneshot::Sender<Result<T, StoreError>>,
        permit: Option<OwnedSemaphorePermit>,
    ) -> Self {
        Self {
            sender,
            _permit: permit,
        }
    }

    pub(super) fn send(self, outcome: Result<T, StoreError>) {
        // The caller may have stopped waiting.
        let _ = self.sender.send(outcome);
    }
}

/// A change made by a function, whose return value is sent to the caller after the commit.
pub(super) struct FnChange<T, F> {
    function: F,
    made: Option<T>,
    reply: Reply<T>,
}

impl<T, F> FnChange<T, F> {
    pub(super) const fn new(function: F, reply: Reply<T>) -> Self {
        Self {
            function,
            made: None,
            reply,
        }
    }
}

impl<M, T, F> Change<M> for FnChange<T, F>
where
    M: Backend,
    T: Send,
    F: Fn(&mut M::WriteContext<'_>) -> Result<T, M::Error> + Send,
{
    fn make(&mut self, context: &mut M::WriteContext<'_>) -> Result<(), M::Error> {
        self.made = Some((self.function)(context)?);
        Ok(())
    }

    fn respond(self: Box<Self>, stored: Result<(), StoreError>) {
        let Self { made, reply, .. } = *self;
        reply.send(stored.and_then(|()| made.ok_or(StoreError::Failed)));
    }
}
