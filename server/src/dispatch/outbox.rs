//! Send queue of one worker connection, bounded in frames and bytes. A connection that does not drain it is closed.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};

use shared::wire::{self, ByeReason, ToWorker};
use tokio::sync::{Notify, mpsc};

use crate::limits::sockets::{MAX_WAITING_BYTES, MAX_WAITING_FRAMES};

#[derive(Debug)]
enum Waiting {
    Frame(Vec<u8>),
    /// The socket is closed with this reason; nothing follows.
    Bye(ByeReason),
}

/// The sending end of a connection's queue.
#[derive(Debug, Clone)]
pub(crate) struct Outbox {
    frames: mpsc::Sender<Waiting>,
    shared: Arc<Shared>,
}

/// The receiving end, held by the socket's task.
#[derive(Debug)]
pub(crate) struct Outgoing {
    frames: mpsc::Receiver<Waiting>,
    shared: Arc<Shared>,
}

#[derive(Debug, Default)]
struct Shared {
    bytes: AtomicUsize,
    /// A `Bye` is queued behind the frames.
    is_finished: AtomicBool,
    dismissal: OnceLock<ByeReason>,
    dismissed: Notify,
}

pub(crate) fn outbox() -> (Outbox, Outgoing) {
    let (sender, receiver) = mpsc::channel(MAX_WAITING_FRAMES);
    let shared = Arc::<Shared>::default();
    let outbox = Outbox {
        frames: sender,
        shared: Arc::clone(&shared),
    };
    let outgoing = Outgoing {
        frames: receiver,
        shared,
    };
    (outbox, outgoing)
}

impl Outbox {
    /// Queues a message; never waits.
    pub(crate) fn send(&self, message: &ToWorker) {
        self.send_encoded(wire::encode(message));
    }

    /// Queues a ping, for which an empty frame stands.
    pub(crate) fn ping(&self) {
        self.send_encoded(Vec::new());
    }

    /// As [`Self::send`], for a message that is encoded already.
    pub(crate) fn send_encoded(&self, frame: Vec<u8>) {
        let length = frame.len();
        let waiting = self.shared.bytes.fetch_add(length, Ordering::Relaxed);
        let has_capacity = waiting + length <= MAX_WAITING_BYTES || waiting == 0;
        if !has_capacity || self.frames.try_send(Waiting::Frame(frame)).is_err() {
            self.dismiss(ByeReason::TooSlow);
        }
    }

    /// Closes the connection with this reason once `ready` has ended and the queue is flushed. Dismissals are ignored from now on.
    pub(crate) fn finish(
        &self,
        ready: impl Future<Output = ()> + Send + 'static,
        reason: ByeReason,
    ) {
        let place = self.frames.clone().try_reserve_owned().ok();
        match place {
            Some(_) => self.shared.is_finished.store(true, Ordering::Relaxed),
            None => self.dismiss(ByeReason::TooSlow),
        }
        tokio::spawn(async move {
            ready.await;
            if let Some(place) = place {
                place.send(Waiting::Bye(reason));
            }
        });
    }

    /// Closes the connection with this reason; only the first reason counts.
    pub(crate) fn dismiss(&self, reason: ByeReason) {
        let is_finished = self.shared.is_finished.load(Ordering::Relaxed);
        if !is_finished && self.shared.dismissal.set(reason).is_ok() {
            self.shared.dismissed.notify_one();
        }
    }
}

impl Outgoing {
    /// Returns the next frame to send, or the close reason, which takes priority.
    pub(crate) async fn next(&mut self) -> Result<Vec<u8>, ByeReason> {
        tokio::select! {
            biased;
            reason = self.shared.dismissal() => Err(reason),
            next = self.frames.recv() => match next {
                Some(Waiting::Frame(frame)) => {
                    self.shared.bytes.fetch_sub(frame.len(), Ordering::Relaxed);
                    Ok(frame)
                }
                Some(Waiting::Bye(reason)) => Err(reason),
                None => std::future::pending().await,
            }
        }
    }
}

impl Shared {
    async fn dismissal(&self) -> ByeReason {
        loop {
            let notified = self.dismissed.notified();
            if let Some(reason) = self.dismissal.get() {
                return reason.clone();
            }
            notified.await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn frames_come_in_order() {
        let (outbox, mut outgoing) = outbox();
        outbox.send_encoded(vec![1]);
        outbox.send_encoded(vec![2]);
        assert_eq!(outgoing.next().await, Ok(vec![1]));
        assert_eq!(outgoing.next().await, Ok(vec![2]));
    }

    #[tokio::test]
    async fn full_queue_closes_connection_as_too_slow() {
        let (outbox, mut outgoing) = outbox();
        for _ in 0..=MAX_WAITING_FRAMES {
            outbox.send_encoded(vec![0]);
        }
        assert_eq!(outgoing.next().await, Err(ByeReason::TooSlow));
    }

    #[tokio::test]
    async fn bytes_are_bounded_but_one_frame_always_fits() {
        let (outbox, mut outgoing) = outbox();
        outbox.send_encoded(vec![0; MAX_WAITING_BYTES + 1]);
        assert!(outgoing.next().await.is_ok());
        outbox.send_encoded(vec![0; MAX_WAITING_BYTES]);
        outbox.send_encoded(vec![0]);
        assert_eq!(outgoing.next().await, Err(ByeReason::TooSlow));
    }

    #[tokio::test]
    async fn finish_flushes_frames_and_ignores_later_dismissal() {
        let (outbox, mut outgoing) = outbox();
        outbox.send_encoded(vec![1]);
        outbox.finish(async {}, ByeReason::Full);
        outbox.dismiss(ByeReason::Replaced);
        assert_eq!(outgoing.next().await, Ok(vec![1]));
        assert_eq!(outgoing.next().await, Err(ByeReason::Full));
    }

    #[tokio::test]
    async fn first_dismissal_wins_and_overtakes_queued_frames() {
        let (outbox, mut outgoing) = outbox();
        outbox.send_encoded(vec![1]);
        outbox.dismiss(ByeReason::Replaced);
        outbox.dismiss(ByeReason::TooSlow);
        assert_eq!(outgoing.next().await, Err(ByeReason::Replaced));
        assert_eq!(outgoing.next().await, Err(ByeReason::Replaced));
    }
}
