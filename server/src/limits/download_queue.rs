//! Order among the workers that download runtimes, packages and job files.
//!
//! Workers that share a slow link would all finish together. Here the earliest ones go first, and only as many at a
//! time as raise the total throughput, so the first computes while the others download. The server cannot see which
//! workers share a link: it finds their number by doubling and halving it.

use std::collections::{BTreeMap, HashMap};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use axum::body::{Body, Bytes};
use futures_util::{StreamExt, stream};
use shared::ids::WorkerSessionId;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

/// Smaller downloads are not queued.
const MIN_BYTES: u64 = 128 << 10;
/// The most that a download sends before it checks its turn again.
const PIECE_BYTES: usize = 32 << 10;
/// A waiting download sends this much at this interval, so that proxies keep its connection open.
const TRICKLE_BYTES: usize = 1 << 10;
const TRICKLE_INTERVAL: Duration = Duration::from_secs(10);
/// After this long a download no longer waits, so that no worker can keep the others from loading.
const MAX_WAIT: Duration = Duration::from_secs(300);

/// Socket buffers fill or drain for a while after a change, so throughput is measured only afterwards.
const SETTLE: Duration = Duration::from_millis(250);
const MEASURE: Duration = Duration::from_millis(500);
/// The pause after a doubling that gained nothing. Each slows the first workers down.
const HOLD: Duration = Duration::from_secs(3);
/// Twice as many workers are admitted if they raise the throughput by this many percent, and kept for half of it.
const MIN_GAIN_PERCENT: u64 = 30;

/// The limit on sessions whose rank is kept between their downloads.
const MAX_RANKS: usize = 16_384;

#[derive(Debug)]
pub(crate) struct DownloadQueue {
    state: Mutex<State>,
    /// The first rank that has to wait.
    cutoff: watch::Sender<u64>,
    sent_bytes: AtomicU64,
}

#[derive(Debug, Default)]
struct State {
    /// Sessions are numbered by their first download, so a worker that already computes is not put behind new ones.
    ranks: HashMap<WorkerSessionId, u64>,
    next_rank: u64,
    /// The number of open downloads, by rank.
    open: BTreeMap<u64, usize>,
    /// The number of sessions that download at a time. `None` stands for one, while no task adjusts it.
    limit: Option<usize>,
}

impl Default for DownloadQueue {
    fn default() -> Self {
        Self {
            state: Mutex::default(),
            cutoff: watch::Sender::new(u64::MAX),
            sent_bytes: AtomicU64::new(0),
        }
    }
}

impl DownloadQueue {
    /// Wraps a response body of `bytes`, so that it is sent in the session's turn. The result has no size hint.
    pub(crate) fn enqueue(
        self: &Arc<Self>,
        session: WorkerSessionId,
        bytes: u64,
        body: Body,
    ) -> Body {
        if bytes < MIN_BYTES {
            return body;
        }
        let download = (self.open(session), body.into_data_stream(), Bytes::new());
        Body::from_stream(stream::try_unfold(
            download,
            async |(mut download, mut chunks, mut rest)| {
                if rest.is_empty() {
                    let Some(chunk) = chunks.next().await else {
                        return Ok::<_, axum::Error>(None);
                    };
                    rest = chunk?;
                }
                let piece = rest.split_to(download.allowance(rest.len()).await);
                Ok(Some((piece, (download, chunks, rest))))
            },
        ))
    }

    fn open(self: &Arc<Self>, session: WorkerSessionId) -> Download {
        let rank = self.change(|state| {
            if state.ranks.len() >= MAX_RANKS {
                state.ranks.retain(|_, rank| state.open.contains_key(rank));
            }
            let rank = *state.ranks.entry(session).or_insert(state.next_rank);
            state.next_rank += 1;
            *state.open.entry(rank).or_default() += 1;
            if state.open.len() > 1 && state.limit.is_none() {
                state.limit = Some(1);
                tokio::spawn(Arc::clone(self).adjust_limit());
            }
            rank
        });
        Download {
            queue: Arc::clone(self),
            rank,
            cutoff: self.cutoff.subscribe(),
            waits_until: Instant::now() + MAX_WAIT,
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Changes the state, and wakes the downloads whose turn has come.
    fn change<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        let mut state = self.state();
        let changed = change(&mut state);
        let waiting = state.open.keys().nth(state.limit.unwrap_or(1));
        let cutoff = waiting.copied().unwrap_or(u64::MAX);
        self.cutoff
            .send_if_modified(|it| std::mem::replace(it, cutoff) != cutoff);
        changed
    }

    /// Runs while several sessions download.
    async fn adjust_limit(self: Arc<Self>) {
        let mut limit = 1;
        loop {
            let mut sent = self.measure(limit).await;
            while self.state().open.len() > limit {
                let with_more = self.measure(2 * limit).await;
                // Equal if the admitted workers read nothing.
                if 100 * with_more < (100 + MIN_GAIN_PERCENT) * sent {
                    break;
                }
                (limit, sent) = (2 * limit, with_more);
            }
            if limit > 1
                && (100 + MIN_GAIN_PERCENT / 2) * self.measure(limit / 2).await > 100 * sent
            {
                limit /= 2;
            }
            self.change(|state| state.limit = Some(limit));
            sleep(HOLD).await;
            let is_over = self.change(|state| {
                state.limit = state.limit.filter(|_| state.open.len() > 1);
                state.limit.is_none()
            });
            if is_over {
                return;
            }
        }
    }

    /// Sets the limit, and returns the bytes that are then sent in [`MEASURE`].
    async fn measure(&self, limit: usize) -> u64 {
        self.change(|state| state.limit = Some(limit));
        sleep(SETTLE).await;
        self.sent_bytes.store(0, Ordering::Relaxed);
        sleep(MEASURE).await;
        self.sent_bytes.load(Ordering::Relaxed)
    }
}

/// An open download, which leaves the queue on drop.
struct Download {
    queue: Arc<DownloadQueue>,
    rank: u64,
    cutoff: watch::Receiver<u64>,
    waits_until: Instant,
}

impl Download {
    /// Waits until it may send, and returns how many of `bytes`.
    async fn allowance(&mut self, bytes: usize) -> usize {
        let is_overdue = Instant::now() >= self.waits_until;
        let turn = self.cutoff.wait_for(|it| is_overdue || self.rank < *it);
        if timeout(TRICKLE_INTERVAL, turn).await.is_err() {
            return bytes.min(TRICKLE_BYTES);
        }
        let bytes = bytes.min(PIECE_BYTES);
        let sent = &self.queue.sent_bytes;
        sent.fetch_add(bytes as u64, Ordering::Relaxed);
        bytes
    }
}

impl Drop for Download {
    fn drop(&mut self) {
        self.queue.change(|state| {
            if let Some(count) = state.open.remove(&self.rank).filter(|it| *it > 1) {
                state.open.insert(self.rank, count - 1);
            }
        });
    }
}

#[cfg(test)]
mod tests {
    use futures_util::future::join_all;

    use super::*;

    const MB: usize = 1_000_000;
    /// A runtime and three wheels.
    const FILES: [usize; 4] = [8 * MB, 3 * MB, 14 * MB, 5 * MB];
    static CONTENT: [u8; 14 * MB] = [0; _];

    /// A simulated link, on which pieces take turns.
    struct Link {
        bytes_per_second: usize,
        busy: tokio::sync::Mutex<()>,
    }

    impl Link {
        fn new(mbit_per_second: usize) -> Self {
            Self {
                bytes_per_second: mbit_per_second * MB / 8,
                busy: tokio::sync::Mutex::default(),
            }
        }
    }

    fn request(queue: &Arc<DownloadQueue>, worker: u8, bytes: usize) -> Body {
        let session = WorkerSessionId::from_bytes([worker; 16]);
        queue.enqueue(session, bytes as u64, Body::from(&CONTENT[..bytes]))
    }

    /// Downloads all files at once, and returns the simulated seconds that it took.
    async fn load(queue: &Arc<DownloadQueue>, worker: u8, link: &Link) -> f64 {
        let start = Instant::now();
        let downloads = FILES.map(async |bytes| {
            let mut pieces = request(queue, worker, bytes).into_data_stream();
            let mut received = 0;
            while let Some(piece) = pieces.next().await {
                let length = piece.unwrap().len();
                received += length;
                let _busy = link.busy.lock().await;
                let ms = length * 1000 / link.bytes_per_second;
                sleep(Duration::from_millis(ms as u64)).await;
            }
            assert_eq!(received, bytes);
        });
        join_all(downloads).await;
        start.elapsed().as_secs_f64()
    }

    async fn alone(mbit_per_second: usize) -> f64 {
        load(&Arc::default(), 0, &Link::new(mbit_per_second)).await
    }

    #[tokio::test(start_paused = true)]
    async fn first_worker_on_a_shared_link_is_hardly_delayed() {
        let (alone, queue, link) = (alone(20).await, Arc::default(), Link::new(20));
        let times = join_all((0..30).map(|worker| load(&queue, worker, &link))).await;
        assert!(times[0] < 1.2 * alone, "{times:?}, alone {alone}");
        assert!(times[9] < 11.0 * alone, "{times:?}, alone {alone}");
        assert!(times.iter().all(|it| *it < 31.0 * alone), "{times:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn workers_with_links_of_their_own_download_together() {
        let (alone, queue) = (alone(20).await, Arc::default());
        let loads = (0..30).map(async |worker| load(&queue, worker, &Link::new(20)).await);
        let times = join_all(loads).await;
        assert!(times.iter().all(|it| *it < alone + 6.0), "{times:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn stalled_and_slow_workers_do_not_block_a_fast_one() {
        let (alone, queue) = (alone(100).await, Arc::default());
        let _stalled = [0, 1].map(|worker| request(&queue, worker, MB));
        let links = [Link::new(2), Link::new(100)];
        let (_, fast) = tokio::join!(load(&queue, 2, &links[0]), load(&queue, 3, &links[1]));
        assert!(fast < alone + 3.0, "{fast}, alone {alone}");
    }

    #[tokio::test(start_paused = true)]
    async fn earlier_session_keeps_its_rank() {
        let (queue, link) = (Arc::default(), Link::new(20));
        let alone = load(&queue, 5, &link).await;
        let times = join_all([1, 2, 5].map(|worker| load(&queue, worker, &link))).await;
        assert!(times[2] < 1.2 * alone, "{times:?}, alone {alone}");
    }

    #[tokio::test(start_paused = true)]
    async fn waiting_download_trickles_until_its_wait_ends() {
        let (queue, link) = (Arc::default(), Link::new(20));
        let endless = |worker| {
            let (queue, link) = (&queue, &link);
            async move {
                let _between_loads = request(queue, worker, MB);
                loop {
                    load(queue, worker, link).await;
                }
            }
        };
        let waiting = async {
            sleep(SETTLE).await;
            let mut pieces = request(&queue, 2, MB).into_data_stream();
            let (start, mut last) = (Instant::now(), Instant::now());
            while pieces.next().await.is_some() {
                assert!(last.elapsed() <= TRICKLE_INTERVAL);
                last = Instant::now();
            }
            start.elapsed()
        };
        let waited = tokio::select! {
            waited = waiting => waited,
            _ = join_all([0, 1].map(endless)) => unreachable!(),
        };
        assert!((MAX_WAIT..=MAX_WAIT + TRICKLE_INTERVAL).contains(&waited));
    }

    #[tokio::test(start_paused = true)]
    async fn abandoned_downloads_leave_the_queue() {
        let queue = Arc::default();
        drop([0, 0, 1].map(|worker| request(&queue, worker, MB)));
        sleep(2 * HOLD).await;
        assert!(queue.state().open.is_empty());
        assert_eq!(Arc::strong_count(&queue), 1, "the task has ended");
    }
}
