//! The signing thread, which signs all queued leaves as one Merkle tree.
//!
//! The next tree fills while one signature is computed, so batches grow with the load. Large assignments also wait
//! briefly for others ([`BatchHeuristic`]). This module batches leaves and puts them into frames; `scheduler` makes the
//! assignments and `secrets::signing_key` the signature.
//!
//! Any frame that must not overtake a leaf on its way to the same worker also goes through here.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

use shared::envelope::{Leaf, Task};
use shared::ids::{Digest32, WorkerSessionId};
use shared::limits::MAX_LEAVES_PER_TREE;
use shared::wire::{Assign, ByeReason, SignedLeaf, ToWorker};
use store::blobs::slices::{Slice, Slices};
use tokio::sync::mpsc;

use crate::dispatch::outbox::Outbox;
use crate::secrets::signing_key::SigningKey;

/// Queue length in leaves of at most 24 KiB. A full queue blocks the sender, which applies backpressure to the
/// scheduler instead of filling memory.
const QUEUE: usize = 256;

const _: () = assert!(QUEUE <= MAX_LEAVES_PER_TREE);

/// Maximum bytes of items sent inline with an assignment. Larger ones are fetched separately, so that they do not block
/// other frames on a slow link.
const INLINE_ITEMS_BYTES: usize = 256 * 1024;

/// Shard count of a large assignment. It keeps its worker busy for long, and the worker usually has another one to
/// finish first.
const LARGE_SHARDS: usize = 512;
/// Large assignments that share a signature if they arrive in time. One signature costs as much as the results of a
/// thousand shards.
const LARGE_BATCH: usize = 4;
const BATCH_WAIT: Duration = Duration::from_millis(20);
const PAUSE: Duration = Duration::from_millis(1);

/// An entry in the ordered queue to a worker.
#[derive(Debug)]
enum Item {
    Time(Leaf),
    Assign(Assignment),
    Plain(Vec<u8>),
}

/// An assignment to sign, with its inline content.
#[derive(Debug)]
pub(crate) struct Assignment {
    pub(crate) leaf: Leaf,
    /// Code and args.
    pub(crate) contents: Vec<String>,
    /// The items of each job in the leaf that has any, with the job's index in the leaf.
    pub(crate) items: Vec<(usize, Slice)>,
}

impl Item {
    /// Returns the recipient if this is a large assignment.
    fn of_large(&self) -> Option<WorkerSessionId> {
        let Self::Assign(Assignment {
            leaf: Leaf::Assign(leaf),
            ..
        }) = self
        else {
            return None;
        };
        let shards: usize = leaf.jobs.iter().map(|job| job.shards.len()).sum();
        (shards >= LARGE_SHARDS).then_some(leaf.session)
    }
}

/// Decides whether to wait for more large assignments: one or two workers would only wait for themselves.
#[derive(Debug, Default)]
struct BatchHeuristic {
    /// Recipients of the most recent large assignments.
    recent: VecDeque<WorkerSessionId>,
}

impl BatchHeuristic {
    /// Extends a batch of large assignments with the items that arrive within `BATCH_WAIT`.
    fn wait_for(
        &mut self,
        batch: &mut Vec<(Outbox, Item)>,
        waiting: &mut mpsc::Receiver<(Outbox, Item)>,
    ) {
        let until = Instant::now() + BATCH_WAIT;
        // Wait for at most one per worker, so that each has another assignment to work on meanwhile.
        let wanted = match self.recent.iter().collect::<BTreeSet<_>>().len() {
            ..=2 => 0,
            workers => workers.min(LARGE_BATCH),
        };
        let is_large = |(_, item): &(Outbox, Item)| item.of_large().is_some();
        while batch.len() < wanted && batch.iter().all(is_large) && Instant::now() < until {
            std::thread::sleep(PAUSE);
            let free = QUEUE - batch.len();
            batch.extend(std::iter::from_fn(|| waiting.try_recv().ok()).take(free));
        }
        self.recent
            .extend(batch.iter().filter_map(|(_, item)| item.of_large()));
        self.recent
            .drain(..self.recent.len().saturating_sub(2 * LARGE_BATCH));
    }
}

/// A handle to the signing thread, which ends when the last handle is gone.
#[derive(Debug, Clone)]
pub(crate) struct Signer {
    queue: mpsc::Sender<(Outbox, Item)>,
}

impl Signer {
    /// Starts the thread. It registers the items that workers must fetch with `slices`.
    pub(crate) fn start(key: Arc<SigningKey>, slices: Arc<Slices>) -> Self {
        let (queue, mut waiting) = mpsc::channel(QUEUE);
        std::thread::Builder::new()
            .name("signer".into())
            .spawn(move || {
                let mut batch = Vec::with_capacity(QUEUE);
                let mut heuristic = BatchHeuristic::default();
                while waiting.blocking_recv_many(&mut batch, QUEUE) > 0 {
                    heuristic.wait_for(&mut batch, &mut waiting);
                    let batch = std::mem::take(&mut batch).into_iter();
                    let with_items =
                        batch.filter_map(|(to, item)| Some((to, with_items(item, &slices)?)));
                    send_signed(&key, with_items.collect());
                }
            })
            .expect("a thread can be started");
        Self { queue }
    }

    /// Signs and sends a time leaf.
    pub(crate) async fn time(&self, outbox: Outbox, leaf: Leaf) {
        self.enqueue(outbox, Item::Time(leaf)).await;
    }

    /// Signs and sends an assignment with its inline content.
    pub(crate) async fn assign(&self, outbox: Outbox, assignment: Assignment) {
        self.enqueue(outbox, Item::Assign(assignment)).await;
    }

    /// Sends a frame after every leaf before it.
    pub(crate) async fn after_leaves(&self, outbox: Outbox, frame: Vec<u8>) {
        self.enqueue(outbox, Item::Plain(frame)).await;
    }

    async fn enqueue(&self, outbox: Outbox, item: Item) {
        let sent = self.queue.send((outbox, item)).await;
        sent.expect("the signing thread lives as long as its handles");
    }
}

/// Reads an assignment's items and attaches them. Returns `None` if they cannot be read: the worker never receives
/// these shards, and they are reassigned when its lease ends.
fn with_items(item: Item, slices: &Slices) -> Option<Item> {
    let Item::Assign(mut assignment) = item else {
        return Some(item);
    };
    for (index, slice) in std::mem::take(&mut assignment.items) {
        let text = match slice.read() {
            Ok(text) => text,
            Err(error) => {
                tracing::error!(%error, "cannot read the items of an assignment");
                return None;
            }
        };
        let hash = Digest32::of(text.as_bytes());
        let Leaf::Assign(leaf) = &mut assignment.leaf else {
            continue;
        };
        if let Some(Task::Program(task)) = leaf.jobs.get_mut(index).map(|job| &mut job.task) {
            task.items = Some(hash);
        }
        if text.len() <= INLINE_ITEMS_BYTES {
            assignment.contents.push(text);
        } else {
            slices.keep(leaf.session, hash, slice);
        }
    }
    Some(Item::Assign(assignment))
}

fn send_signed(key: &SigningKey, batch: Vec<(Outbox, Item)>) {
    let leaves: Vec<Leaf> = batch
        .iter()
        .filter_map(|(_, item)| match item {
            Item::Time(leaf) | Item::Assign(Assignment { leaf, .. }) => Some(leaf.clone()),
            Item::Plain(_) => None,
        })
        .collect();
    let signed = if leaves.is_empty() {
        Ok(Vec::new())
    } else {
        key.seal(&leaves)
    };
    match signed {
        Ok(signed) => deliver(batch, signed.into_iter()),
        Err(error) => {
            tracing::error!(leaves = leaves.len(), "{error}");
            for (outbox, _) in batch {
                outbox.dismiss(ByeReason::ShuttingDown);
            }
        }
    }
}

fn deliver(batch: Vec<(Outbox, Item)>, mut signed: impl Iterator<Item = SignedLeaf>) {
    let mut next = || Box::new(signed.next().expect("a signed leaf for each leaf"));
    for (outbox, item) in batch {
        match item {
            Item::Time(_) => outbox.send(&ToWorker::Time(next())),
            Item::Assign(assignment) => outbox.send(&ToWorker::Assign(Box::new(Assign {
                signed: *next(),
                contents: assignment.contents,
            }))),
            Item::Plain(frame) => outbox.send_encoded(frame),
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;
    use crate::dispatch::outbox::outbox;

    #[tokio::test]
    async fn full_signer_queue_blocks_the_sender() {
        let (queue, mut waiting) = mpsc::channel(QUEUE);
        let signer = Signer { queue };
        let (outbox, _outgoing) = outbox();
        let send = || signer.after_leaves(outbox.clone(), Vec::new());
        for _ in 0..QUEUE {
            send().await;
        }
        assert_eq!(send().now_or_never(), None);
        waiting.recv().await;
        send().await;
    }
}
