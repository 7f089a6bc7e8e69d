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

/// Changes other than deltas that may wait: more than all sockets that wait for their welcome and all
/// jobs that have a place in the mailbox.
pub(super) const MAX_WAITING: usize = 16_384;

/// What the thread is told.
pub(super) enum Message<M: Backend> {
    Write(Write<M>),
    /// Asks whether anything can be written.
    Probe(Reply<()>),
    /// Answered when everything before it is; the thread ends then.
    Close(Reply<()>),
}

/// What goes into a transaction.
pub(super) enum Write<M: Backend> {
    /// What most of all writes are, and no [`Change`]: the deltas of a job that wait together are one
    /// update of its row, so that thousands a second cost little more than one. A function can only
    /// write what is its own.
    Delta {
        delta: Box<Delta>,
        done: Done,
    },
    Change(Box<dyn Change<M>>),
}

impl<M: Backend> Write<M> {
    /// Tells who waits for it what has become of it.
    pub(super) fn answer(self, stored: Result<Sharing, StoreError>) {
        match self {
            Self::Delta { done, .. } => done(stored),
            Self::Change(change) => change.answer(stored.map(|_| ())),
        }
    }
}

impl<M: Backend> Message<M> {
    /// Whether it only tells how far a job is that servers share: workers keep their results until it is stored, and go on.
    pub(super) fn is_progress(&self) -> bool {
        let Self::Write(Write::Delta { delta, .. }) = self else {
            return false;
        };
        let claim = delta.claim.as_ref();
        let asks = claim.is_none_or(|claim| claim.asks() || claim.is_switched);
        !asks && delta.end.is_none()
    }

    /// The end came before it.
    pub(super) fn refuse(self) {
        match self {
            Self::Write(write) => write.answer(Err(StoreError::Closed)),
            Self::Probe(reply) | Self::Close(reply) => reply.send(Err(StoreError::Closed)),
        }
    }
}

/// The sending end.
#[derive(Debug)]
pub(super) struct Queue<M: Backend> {
    sender: mpsc::Sender<Message<M>>,
    room: Arc<Semaphore>,
}

impl<M: Backend> Clone for Queue<M> {
    fn clone(&self) -> Self {
        Self {
            sender: self.sender.clone(),
            room: Arc::clone(&self.room),
        }
    }
}

impl<M: Backend> Queue<M> {
    pub(super) fn new() -> (Self, mpsc::Receiver<Message<M>>) {
        let (sender, messages) = mpsc::channel();
        let room = Arc::new(Semaphore::new(MAX_WAITING));
        (Self { sender, room }, messages)
    }

    /// Queues a change, or fails with [`StoreError::Busy`] where [`MAX_WAITING`] wait already. The function
    /// may be called more than once, and what it does counts once.
    pub(super) fn write<T: Send + 'static>(
        &self,
        change: impl Fn(&mut M::WriteContext<'_>) -> Result<T, M::Error> + Send + 'static,
    ) -> StoreFuture<T> {
        self.ask(|reply| Message::Write(Write::Change(Box::new(FnChange::new(change, reply)))))
    }

    /// Asks whether anything can be written, in turn with what is.
    pub(super) fn probe(&self) -> StoreFuture<()> {
        self.ask(Message::Probe)
    }

    /// Queues the end, for which there is always room.
    pub(super) fn close(&self) -> StoreFuture<()> {
        self.send(Message::Close, None)
    }

    /// Queues a delta. The scheduler bounds how many wait.
    pub(super) fn persist(&self, delta: Box<Delta>, done: Done) {
        let delta = Message::Write(Write::Delta { delta, done });
        if let Err(mpsc::SendError(message)) = self.sender.send(delta) {
            message.refuse();
        }
    }

    fn ask<T: Send + 'static>(
        &self,
        message: impl FnOnce(Reply<T>) -> Message<M>,
    ) -> StoreFuture<T> {
        match Arc::clone(&self.room).try_acquire_owned() {
            Ok(place) => self.send(message, Some(place)),
            Err(_) => Box::pin(ready(Err(StoreError::Busy))),
        }
    }

    /// It is queued at once, whether or not anybody waits for the answer.
    fn send<T: Send + 'static>(
        &self,
        message: impl FnOnce(Reply<T>) -> Message<M>,
        place: Option<OwnedSemaphorePermit>,
    ) -> StoreFuture<T> {
        let (sender, answer) = oneshot::channel();
        let sent = self.sender.send(message(Reply::new(sender, place)));
        let sent = sent.map_err(|_| StoreError::Closed);
        Box::pin(async move {
            sent?;
            answer.await.unwrap_or(Err(StoreError::Closed))
        })
    }
}
