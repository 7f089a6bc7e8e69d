//! A queued write: a function over the transaction, and the channel for its outcome.

use tokio::sync::{OwnedSemaphorePermit, oneshot};

use crate::error::StoreError;

/// A kind of database, by what a change of it is made with.
pub(super) trait Backend: Send + 'static {
    /// The transaction, and what goes with it.
    type WriteContext<'w>;
    type Error;
}

/// A change that waits.
pub(super) trait Change<M: Backend>: Send {
    /// Makes it. Where the transaction comes to nothing because of another change, it is made once more in
    /// the next one.
    fn make(&mut self, writing: &mut M::WriteContext<'_>) -> Result<(), M::Error>;

    /// Tells who waits for it what has become of it.
    fn answer(self: Box<Self>, stored: Result<(), StoreError>);
}

/// Who waits for something that is written.
#[derive(Debug)]
pub(super) struct Reply<T> {
    sender: oneshot::Sender<Result<T, StoreError>>,
    /// Taken until it is answered, whether or not anybody still waits for it.
    _place: Option<OwnedSemaphorePermit>,
}

impl<T> Reply<T> {
    pub(super) const fn new(
        sender: oneshot::Sender<Result<T, StoreError>>,
        place: Option<OwnedSemaphorePermit>,
    ) -> Self {
        Self {
            sender,
            _place: place,
        }
    }

    pub(super) fn send(self, outcome: Result<T, StoreError>) {
        // Who has gone away does not want to know.
        let _ = self.sender.send(outcome);
    }
}

/// A change by a function, whose answer is for who asked once it is stored.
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
    fn make(&mut self, writing: &mut M::WriteContext<'_>) -> Result<(), M::Error> {
        self.made = Some((self.function)(writing)?);
        Ok(())
    }

    fn answer(self: Box<Self>, stored: Result<(), StoreError>) {
        let Self { made, reply, .. } = *self;
        reply.send(stored.and_then(|()| made.ok_or(StoreError::Failed)));
    }
}
