//! The writer thread: group commit of all queued writes. If the database rejects a batch, it is bisected to isolate the
//! offending write.

use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, Instant};

use super::change::{Backend, Reply};
use super::jobs::Sharing;
use super::queue::{Message, Queue, Write};
use super::sweeper::Sweeper;
use crate::error::StoreError;

/// The limit on writes per transaction.
const MAX_BATCH: usize = 4096;
/// The backoff after a failed transaction, so that an unavailable database is not retried in a tight loop.
const PAUSE_AFTER_FAILURE: Duration = Duration::from_millis(100);

/// The outcome of one write, provided that its transaction commits.
pub(super) type CommitOutcome = Result<Sharing, StoreError>;

/// Starts the writer thread. It ends when the queue is closed or all its senders are dropped.
pub(super) fn start<M: Backend>(transactor: impl Transactor<M> + Send + 'static) -> Queue<M> {
    let (queue, messages) = Queue::new();
    std::thread::Builder::new()
        .name("store".into())
        .spawn(move || transactor.run(&messages))
        .expect("a thread can be started");
    queue
}

/// Collects a batch of queued messages. While it holds only progress deltas, waits until `due` for more.
fn gather<M: Backend>(
    first: Message<M>,
    queue: &mpsc::Receiver<Message<M>>,
    due: Instant,
) -> Vec<Message<M>> {
    let mut messages = vec![first];
    let mut seen = 0;
    loop {
        messages.extend(queue.try_iter().take(MAX_BATCH - messages.len()));
        let may_wait = messages[seen..].iter().all(Message::is_progress);
        seen = messages.len();
        let left = due.saturating_duration_since(Instant::now());
        if !may_wait || seen == MAX_BATCH || left.is_zero() {
            return messages;
        }
        match queue.recv_timeout(left) {
            Ok(next) => messages.push(next),
            Err(_) => return messages,
        }
    }
}

/// The database-specific part of the writer thread.
pub(super) trait Transactor<M: Backend> {
    /// The minimum time between transactions that hold only progress, for databases where each commit slows other
    /// nodes.
    const PACE: Duration = Duration::ZERO;

    fn sweeper(&mut self) -> &mut Sweeper;

    /// Deletes a bounded batch of expired or unreadable rows.
    fn sweep(&mut self);

    /// Saves the clocks if due. Called when the queue has been idle.
    fn rest(&mut self);

    /// Saves the clocks, and closes the database.
    fn finish(self);

    /// Applies `writes` in one transaction, and returns the outcome of each in order. After an error nothing is stored.
    fn try_commit(&mut self, writes: &mut [Write<M>]) -> Result<Vec<CommitOutcome>, StoreError>;

    /// Checks that the database is writable.
    fn probe(&mut self) -> Result<(), StoreError>;

    fn run(mut self, queue: &mpsc::Receiver<Message<M>>)
    where
        Self: Sized,
    {
        let mut last = Instant::now();
        loop {
            let first = match queue.recv_timeout(self.sweeper().wait()) {
                Ok(first) => first,
                Err(RecvTimeoutError::Timeout) => {
                    self.sweep();
                    self.rest();
                    continue;
                }
                Err(RecvTimeoutError::Disconnected) => return,
            };
            let messages = gather(first, queue, last + Self::PACE);
            last = Instant::now();
            if let Some(reply) = self.write_all(messages) {
                self.finish();
                reply.send(Ok(()));
                return;
            }
            if self.sweeper().is_overdue() {
                self.sweep();
            }
        }
    }

    /// Handles a batch. If it contains a close request, fails the messages after that and returns its reply channel.
    fn write_all(&mut self, messages: Vec<Message<M>>) -> Option<Reply<()>> {
        let mut writes = Vec::with_capacity(messages.len());
        let (mut probes, mut close) = (Vec::new(), None);
        let mut messages = messages.into_iter();
        for message in messages.by_ref() {
            match message {
                Message::Write(write) => writes.push(write),
                Message::Probe(reply) => probes.push(reply),
                Message::Close(reply) => {
                    close = Some(reply);
                    break;
                }
            }
        }
        if !writes.is_empty() {
            self.commit(writes);
        }
        for probe in probes {
            probe.send(self.probe());
        }
        messages.for_each(Message::reject);
        close
    }

    /// Commits all writes that the database accepts, and sends each caller its outcome.
    fn commit(&mut self, mut writes: Vec<Write<M>>) {
        match self.try_commit(&mut writes) {
            Ok(outcomes) => writes
                .into_iter()
                .zip(outcomes)
                .for_each(|(write, outcome)| write.respond(outcome)),
            Err(StoreError::Rejected) if writes.len() > 1 => {
                let mut first = writes;
                let second = first.split_off(first.len() / 2);
                self.commit(first);
                self.commit(second);
            }
            Err(StoreError::Rejected) => {
                writes
                    .into_iter()
                    .for_each(|write| write.respond(Err(StoreError::Rejected)));
            }
            Err(error) => {
                writes
                    .into_iter()
                    .for_each(|write| write.respond(Err(error.clone())));
                std::thread::sleep(PAUSE_AFTER_FAILURE);
            }
        }
    }
}
