//! Tells the server which results the journal has, so that it deletes them.
//!
//! Small results stay until they add up or their job needs the space, so the dashboard can show those of a small map.

use std::sync::mpsc::{self, Receiver, RecvTimeoutError, SyncSender};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use http_api::WaitReason;
use sdk::Client;

/// The bytes of results that a job may leave on a server with free space.
const MAX_LEFT_BYTES: usize = 1 << 20;
/// After this time without a result, the job may be waiting for space.
const SILENCE: Duration = Duration::from_secs(3);
/// The least time between two acknowledgements, which keeps them within the rate limit.
const PAUSE: Duration = Duration::from_millis(50);
/// Results that may be taken during one request, before the reader waits.
const QUEUE: usize = 4096;

pub(super) struct Receipts {
    sender: SyncSender<(u64, usize)>,
    thread: JoinHandle<()>,
}

impl Receipts {
    /// `seq` is the position up to which an earlier command has taken the results.
    pub(super) fn start(client: &Client, job: &str, seq: u64) -> Self {
        let (sender, receiver) = mpsc::sync_channel(QUEUE);
        let (client, job) = (client.clone(), job.to_owned());
        let thread = thread::spawn(move || acknowledge(&client, &job, seq, &receiver));
        Self { sender, thread }
    }

    /// Reports that the result in `line`, at position `seq`, is no longer needed.
    pub(super) fn add(&self, seq: u64, line: &[u8]) {
        let names_file = str::from_utf8(line).is_ok_and(|it| it.contains(r#""$file""#));
        let bytes = if names_file {
            MAX_LEFT_BYTES
        } else {
            line.len()
        };
        let _ = self.sender.send((seq, bytes));
    }

    pub(super) fn finish(self) {
        drop(self.sender);
        let _ = self.thread.join();
    }
}

fn acknowledge(client: &Client, job: &str, mut seq: u64, taken: &Receiver<(u64, usize)>) {
    let (mut acknowledged, mut left) = (0, 0_usize);
    let mut limit = MAX_LEFT_BYTES;
    let lacks_space = || {
        let state = client.job_without_result(job);
        state.is_ok_and(|it| it.condition.waits_for == Some(WaitReason::Storage))
    };
    loop {
        match taken.recv_timeout(SILENCE) {
            Ok(first) => {
                for (position, bytes) in [first].into_iter().chain(taken.try_iter().take(QUEUE)) {
                    (seq, left) = (position, left.saturating_add(bytes));
                }
            }
            Err(RecvTimeoutError::Timeout) if seq > acknowledged && lacks_space() => limit = 0,
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => break,
        }
        // A failed request is repeated in the next round.
        if seq > acknowledged && left >= limit && client.acknowledge(job, seq).is_ok() {
            (acknowledged, left) = (seq, 0);
            thread::sleep(PAUSE);
        }
    }
    if acknowledged > 0 {
        let _ = client.acknowledge(job, seq);
    }
}
