//! The writer thread's queue.
//!
//! The scheduler bounds its deltas, and a semaphore bounds everything else. A write stays queued when its caller gives
//! up, so without the bound a hung disk would exhaust memory.

use std::future::ready;
use std::sync::{Arc, mpsc};

use scheduler::Delta;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};

use super::change::{Backend, Change, FnChange, Reply};
use super::jobs::{Done, Sharing};
use crate::error::{StoreError, StoreFuture};

/// The limit on queued writes other than deltas. It exceeds the number of sockets that can await their welcome plus the
/// jobs that fit in the dispatcher's mailbox.
pub(super) const MAX_WAITING: usize = 16_384;

/// A request to the writer thread.
pub(super) enum Message<M: Backend> {
    Write(Write<M>),
    /// A check whether the database is writable.
    Probe(Reply<()>),
    /// A request to end the thread, acknowledged after all earlier messages.
    Close(Reply<()>),
}

/// One write in a transaction.
pub(super) enum Write<M: Backend> {
    /// The most frequent write. It is not a [`Change`], so that a job's queued deltas can be merged into one update of
    /// its row; opaque functions cannot be merged.
    Delta {
        delta: Box<Delta>,
        done: Done,
    },
    Change(Box<dyn Change<M>>),
}

impl<M: Backend> Write<M> {
    /// Sends the outcome to the caller.
    pub(super) fn respond(self, stored: Result<Sharing, StoreError>) {
        match self {
            Self::Delta { done, .. } => done(stored),
            Self::Change(change) => change.respond(stored.map(|_| ())),
        }
    }
}

impl<M: Backend> Message<M> {
    /// Returns whether this only records progress of a job shared between nodes. Such a write can wait, because workers
    /// keep their results until it is stored and continue meanwhile.
    pub(super) fn is_progress(&self) -> bool {
        let Self::Write(Write::Delta { delta, .. }) = self else {
            return false;
        };
        let claim = delta.claim.as_ref();
        let asks = claim.is_none_or(|claim| claim.asks() || claim.is_switched);
        !asks && delta.end.is_none()
    }

    /// Fails the message with [`StoreError::Closed`].
    pub(super) fn reject(self) {
        match self {
            Self::Write(write) => write.respond(Err(StoreError::Closed)),
            Self::Probe(reply) | Self::Close(reply) => reply.send(Err(StoreError::Closed)),
        }
    }
}

/// The sending end of the writer's queue.
#[derive(Debug)]
pub(super) struct Queue<M: Backend> {
    sender: mpsc::Sender<Message<M>>,
    permits: Arc<Semaphore>,
}

impl<M: Backend> Clone for Queue<M> {
    fn clone(&self) -> Self {
        Self {
            sender: self.sender.clone(),
            permits: Arc::clone(&self.permits),
        }
    }
}

impl<M: Backend> Queue<M> {
    pub(super) fn new() -> (Self, mpsc::Receiver<Message<M>>) {
        let (sender, messages) = mpsc::channel();
        let permits = Arc::new(Semaphore::new(MAX_WAITING));
        (Self { sender, permits }, messages)
    }

    /// Queues a change, or fails with [`StoreError::Busy`] if [`MAX_WAITING`] are queued. The function may be called
    /// more than once, but only one call is committed.
    pub(super) fn write<T: Send + 'static>(
        &self,
        change: impl Fn(&mut M::WriteContext<'_>) -> Result<T, M::Error> + Send + 'static,
    ) -> StoreFuture<T> {
        self.ask(|reply| Message::Write(Write::Change(Box::new(FnChange::new(change, reply)))))
    }

    /// Queues a check whether the database is writable.
    pub(super) fn probe(&self) -> StoreFuture<()> {
        self.ask(Message::Probe)
    }

    /// Queues the shutdown, which is exempt from the queue's limit.
    pub(super) fn close(&self) -> StoreFuture<()> {
        self.send(Message::Close, None)
    }

    /// Queues a delta. The scheduler bounds how many wait.
    pub(super) fn persist(&self, delta: Box<Delta>, done: Done) {
        let delta = Message::Write(Write::Delta { delta, done });
        if let Err(mpsc::SendError(message)) = self.sender.send(delta) {
            message.reject();
        }
    }

    fn ask<T: Send + 'static>(
        &self,
        message: impl FnOnce(Reply<T>) -> Message<M>,
    ) -> StoreFuture<T> {
        match Arc::clone(&self.permits).try_acquire_owned() {
            Ok(permit) => self.send(message, Some(permit)),
            Err(_) => Box::pin(ready(Err(StoreError::Busy))),
        }
    }

    /// Queues a message immediately, even if the returned future is never polled.
    fn send<T: Send + 'static>(
        &self,
        message: impl FnOnce(Reply<T>) -> Message<M>,
        permit: Option<OwnedSemaphorePermit>,
    ) -> StoreFuture<T> {
        let (sender, receiver) = oneshot::channel();
        let sent = self.sender.send(message(Reply::new(sender, permit)));
        let sent = sent.map_err(|_| StoreError::Closed);
        Box::pin(async move {
            sent?;
            receiver.await.unwrap_or(Err(StoreError::Closed))
        })
    }
}
