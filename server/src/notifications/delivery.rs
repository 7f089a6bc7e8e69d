//! The queue of notifications, and the thread that posts them.

use std::sync::mpsc::{self, SyncSender};
use std::thread;
use std::time::Duration;

use sdk::Webhook;
use tokio::sync::oneshot;

/// Further notifications are dropped while this many wait.
const MAX_QUEUED: usize = 32;
/// The pause after each failed attempt but the last.
const BACKOFF: [Duration; 3] = [
    Duration::from_secs(2),
    Duration::from_secs(20),
    Duration::from_secs(120),
];

#[derive(Debug)]
pub(super) struct Outbox {
    queue: SyncSender<String>,
    /// Closes when the thread ends.
    ended: oneshot::Receiver<()>,
}

impl Outbox {
    pub(super) fn open(webhook: Webhook) -> Self {
        let (queue, lines) = mpsc::sync_channel::<String>(MAX_QUEUED);
        let (running, ended) = oneshot::channel();
        // Not a blocking task, for which the runtime would wait at shutdown.
        thread::spawn(move || {
            lines.iter().for_each(|line| deliver(&webhook, &line));
            drop(running);
        });
        Self { queue, ended }
    }

    /// Queues a line without waiting.
    pub(super) fn send(&self, line: String) {
        if self.queue.try_send(line).is_err() {
            tracing::warn!(
                "dropped a notification, because {MAX_QUEUED} are waiting for NOTIFY_URL"
            );
        }
    }

    /// Waits until each queued line is delivered or given up.
    pub(super) async fn close(self) {
        drop(self.queue);
        let _ = self.ended.await;
    }
}

fn deliver(webhook: &Webhook, line: &str) {
    let mut backoff = BACKOFF.into_iter();
    while let Err(error) = webhook.post(line) {
        let Some(pause) = backoff.next().filter(|_| error.is_transient()) else {
            tracing::warn!("cannot send a notification to NOTIFY_URL: {error}");
            return;
        };
        thread::sleep(pause);
    }
}
