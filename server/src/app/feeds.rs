//! Change feeds: one polling task per subject, which broadcasts to its subscribers.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use quota::KeyedSemaphore;
use shared::ids::{Digest32, JobId};
use tokio::sync::watch;

use crate::app::updates::{Snapshot, Update};
use crate::http::problem::ApiError;

type Sender = watch::Sender<Arc<Update>>;
type Receiver = watch::Receiver<Arc<Update>>;

/// The subjects that have subscribers.
#[derive(Debug, Clone, Default)]
pub(crate) struct Feeds {
    senders: Arc<Mutex<HashMap<Subject, Sender>>>,
    /// Lock per subject, for callers that must not open the same feed concurrently.
    pub(crate) opening: Arc<KeyedSemaphore<Subject>>,
}

impl Feeds {
    /// Subscribes to a subject that already has a feed.
    pub(crate) fn join(&self, subject: Subject) -> Option<Receiver> {
        self.lock().get(&subject).map(Sender::subscribe)
    }

    /// Starts polling `source`, with `seen` as the first snapshot. If another caller started first, its feed is used.
    pub(crate) fn begin<S: Source>(&self, subject: Subject, source: S, seen: Snapshot) -> Receiver {
        let is_final = seen.is_final;
        let (sender, update) = watch::channel(Arc::new(Update::first(seen)));
        if is_final {
            return update;
        }
        let mut all = self.lock();
        if let Some(theirs) = all.get(&subject) {
            return theirs.subscribe();
        }
        all.insert(subject, sender.clone());
        let poll = Poller {
            all: self.clone(),
            subject,
            sender,
        };
        tokio::spawn(poll.run(source));
        update
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<Subject, Sender>> {
        // No operation can leave the map inconsistent, so poisoning is harmless.
        self.senders.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Polls one subject for all its subscribers.
struct Poller {
    all: Feeds,
    subject: Subject,
    sender: Sender,
}

impl Poller {
    async fn run(self, mut source: impl Source) {
        loop {
            tokio::select! {
                () = self.sender.closed() => {
                    if self.is_left() {
                        return;
                    }
                    continue;
                }
                is_worth_it = source.wait() => if !is_worth_it {
                    return;
                },
            }
            let Ok(seen) = source.poll().await else {
                return;
            };
            let is_final = seen.is_final;
            let next = self.sender.borrow().next(seen);
            if let Some(next) = next {
                self.sender.send_replace(Arc::new(next));
            }
            if is_final {
                return;
            }
        }
    }

    /// Unregisters the feed if it has no subscribers, and returns whether it did.
    fn is_left(&self) -> bool {
        let mut all = self.all.lock();
        let is_left = self.sender.receiver_count() == 0;
        if is_left {
            all.remove(&self.subject);
        }
        is_left
    }
}

impl Drop for Poller {
    fn drop(&mut self) {
        let mut all = self.all.lock();
        let listed = all.get(&self.subject);
        // A new feed may have replaced this one.
        if listed.is_some_and(|listed| listed.same_channel(&self.sender)) {
            all.remove(&self.subject);
        }
    }
}

/// The subject of a change feed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Subject {
    /// Cluster metrics, with at most this many rows per list, as the key with this hash sees them; `None` for admins.
    Cluster(usize, Option<Digest32>),
    /// A job's state.
    Job(JobId),
    /// A job's shards.
    Shards(JobId),
}

/// A source of snapshots of a subject.
pub(crate) trait Source: Send + 'static {
    fn poll(&mut self) -> impl Future<Output = Result<Snapshot, ApiError>> + Send;

    /// Waits until the next poll is due. Returns false if there will be no more changes. Must be cancel-safe.
    fn wait(&mut self) -> impl Future<Output = bool> + Send;
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU64, Ordering};
    use std::time::Duration;

    use shared::ids::JobId;

    use super::*;
    use crate::http::problem::ApiError;

    /// A source that counts its polls and ends after a given number.
    struct Counted {
        polls: Arc<AtomicU64>,
        most: u64,
    }

    impl Source for Counted {
        async fn poll(&mut self) -> Result<Snapshot, ApiError> {
            let poll = self.polls.fetch_add(1, Ordering::Relaxed) + 1;
            Ok(Snapshot::whole(&poll, poll == self.most))
        }

        async fn wait(&mut self) -> bool {
            tokio::time::sleep(Duration::from_millis(100)).await;
            true
        }
    }

    async fn begin(feeds: &Feeds, polls: &Arc<AtomicU64>, most: u64) -> Receiver {
        let polls = Arc::clone(polls);
        let mut source = Counted { polls, most };
        let seen = source.poll().await.unwrap();
        feeds.begin(subject(), source, seen)
    }

    fn subject() -> Subject {
        Subject::Job(JobId::from_random([1; 16]))
    }

    #[tokio::test(start_paused = true)]
    async fn subscribers_share_one_poller_until_the_last_leaves() {
        let (feeds, polls) = (Feeds::default(), Arc::default());
        let first = begin(&feeds, &polls, u64::MAX).await;
        let others: Vec<_> = (0..50).map(|_| feeds.join(subject()).unwrap()).collect();
        drop(first);
        tokio::time::sleep(Duration::from_millis(1_050)).await;
        assert_eq!(polls.load(Ordering::Relaxed), 11);
        drop(others);
        tokio::time::sleep(Duration::from_secs(9)).await;
        assert_eq!(polls.load(Ordering::Relaxed), 11);
        assert!(feeds.join(subject()).is_none());
        let again = begin(&feeds, &polls, u64::MAX).await;
        assert!(feeds.join(subject()).is_some());
        drop(again);
    }

    #[tokio::test(start_paused = true)]
    async fn final_update_is_sent_and_ends_the_feed() {
        let (feeds, polls) = (Feeds::default(), Arc::default());
        let mut update = begin(&feeds, &polls, 2).await;
        update.changed().await.unwrap();
        let last = update.borrow_and_update().since(None);
        assert_eq!(last.unwrap(), "event: snapshot\ndata: 2\n\n");
        assert!(update.changed().await.is_err());
        assert!(feeds.join(subject()).is_none());
    }
}
