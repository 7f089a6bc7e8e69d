//! In-memory log of recent events of sharded jobs, for clients that watch shard by shard (`docs/API.md`).
//!
//! Results are kept as the scheduler produced them, one batch per entry, and rendered only when read. The log is
//! bounded per job and in total; gaps in the sequence numbers show what was evicted. The log outlives its job, unlike
//! the job's [`EventNumbers`].

use std::collections::{BTreeMap, HashMap, VecDeque};

use scheduler::{Contribution, Ending, JobOutline, ShardResults};
use shared::ids::{JobId, ShardIndex, WorkerId};
use shared::time::UnixMillis;
use shared::wire::ShardResult;

use crate::dispatch::settings::EventSettings;

/// Memory for the events of all jobs, in bytes.
const MAX_BYTES: usize = 256 * 1024 * 1024;
/// Memory per entry, excluding its results.
const ENTRY_BYTES: usize = 256;
const CONTRIBUTION_BYTES: usize = 96;

/// One event, or those of one batch of shards.
#[derive(Debug, Clone)]
pub(crate) struct LoggedEvents {
    /// Sequence number of the entry's first event.
    pub seq: u64,
    /// Commit time.
    pub at: UnixMillis,
    pub event: JobEvent,
}

#[derive(Debug, Clone)]
pub(crate) enum JobEvent {
    Started,
    /// Shards were completed: one event each.
    Shards(CompletedShards),
    /// The job was paused or resumed when `completed` shards were done.
    Switched {
        is_paused: bool,
        completed: u64,
    },
    Ended(Ending),
}

/// Shards that were completed together.
#[derive(Debug, Clone)]
pub(crate) struct CompletedShards {
    pub results: ShardResults,
    /// Workers and their shard counts, in the same order.
    pub by: Vec<(WorkerId, u64)>,
    /// The job's completed and failed shard counts before this batch.
    pub before: (u64, u64),
}

/// The log entries that hold the events after some sequence number.
#[derive(Debug, Clone)]
pub(crate) struct EventPage {
    /// Oldest first.
    pub entries: Vec<LoggedEvents>,
    /// Sequence number of the oldest retained event.
    pub first_seq: u64,
    pub next_seq: u64,
}

/// Assigns a running job's event numbers, regardless of which events are retained.
#[derive(Debug)]
pub(super) struct EventNumbers {
    job: JobId,
    next_seq: u64,
    completed: u64,
    failed: u64,
}

#[derive(Debug)]
pub(super) struct EventLog {
    settings: EventSettings,
    jobs: HashMap<JobId, Ring>,
    /// Jobs by the time of their last entry.
    order: BTreeMap<u64, JobId>,
    stamp: u64,
    bytes: usize,
}

/// The newest entries of one job, at least one.
#[derive(Debug, Default)]
struct Ring {
    entries: VecDeque<(LoggedEvents, usize)>,
    bytes: usize,
    /// The job's key in `EventLog::order`; 0 before its first entry.
    stamp: u64,
}

impl EventNumbers {
    /// Starts the numbering for a newly loaded job; `None` if it is not sharded and so has no events. A resumed job
    /// starts above every earlier number.
    pub(super) fn of(job: &JobOutline) -> Option<Self> {
        job.reducer.as_ref()?;
        let completed = u64::try_from(job.completed.len()).unwrap_or(u64::MAX);
        Some(Self {
            job: job.job,
            next_seq: if job.reclaim || job.seq > 0 {
                first_seq_after_restart(completed, job.seq)
            } else {
                1
            },
            completed,
            failed: job.failed_shards,
        })
    }

    pub(super) const fn next_seq(&self) -> u64 {
        self.next_seq
    }
}

impl EventLog {
    pub(super) fn new(settings: EventSettings) -> Self {
        Self {
            settings,
            jobs: HashMap::new(),
            order: BTreeMap::new(),
            stamp: 0,
            bytes: 0,
        }
    }

    pub(super) fn started(&mut self, job: &mut EventNumbers, at: UnixMillis) {
        self.push(job, at, JobEvent::Started, 0);
    }

    pub(super) fn contributed(
        &mut self,
        job: &mut EventNumbers,
        at: UnixMillis,
        contributions: &[Contribution],
        results: ShardResults,
    ) {
        if results.is_empty() {
            return;
        }
        let texts: u64 = results.iter().map(|(_, result)| result.row_bytes()).sum();
        let bytes =
            usize::try_from(texts).unwrap_or(usize::MAX) + contributions.len() * CONTRIBUTION_BYTES;
        let before = (job.completed, job.failed);
        job.completed += results.len() as u64;
        job.failed += failures(&results);
        let by = contributions
            .iter()
            .filter(|own| own.completed > 0)
            .map(|own| (own.worker.clone(), own.completed))
            .collect();
        let shards = CompletedShards {
            results,
            by,
            before,
        };
        self.push(job, at, JobEvent::Shards(shards), bytes);
    }

    pub(super) fn switched(&mut self, job: &mut EventNumbers, at: UnixMillis, is_paused: bool) {
        let event = JobEvent::Switched {
            is_paused,
            completed: job.completed,
        };
        self.push(job, at, event, 0);
    }

    pub(super) fn ended(&mut self, job: &mut EventNumbers, at: UnixMillis, ending: Ending) {
        self.push(job, at, JobEvent::Ended(ending), 0);
    }

    /// Returns about `limit` retained events after `after`, or `None` for a finished job without retained events.
    /// `next_seq` is given only for a running job.
    pub(super) fn page(
        &self,
        job: JobId,
        next_seq: Option<u64>,
        after: u64,
        limit: usize,
    ) -> Option<EventPage> {
        let ring = self.jobs.get(&job);
        let next_seq = next_seq.or_else(|| ring?.next_seq())?;
        let entries = ring.into_iter().flat_map(|ring| &ring.entries);
        let mut entries = entries.map(|(entry, _)| entry).peekable();
        let kept = self.settings.max_count as u64;
        let oldest = entries.peek().map_or(next_seq, |entry| entry.seq);
        let first_seq = oldest.max(next_seq.saturating_sub(kept));
        let from = first_seq.max(after.saturating_add(1));
        let to = from.saturating_add(limit as u64);
        Some(EventPage {
            entries: entries
                .filter(|entry| entry.next_seq() > from && entry.seq < to)
                .cloned()
                .collect(),
            first_seq,
            next_seq,
        })
    }

    fn push(&mut self, job: &mut EventNumbers, at: UnixMillis, event: JobEvent, bytes: usize) {
        let ring = self.jobs.entry(job.job).or_default();
        // A reopened job continues after the events of its earlier run.
        let seq = ring.next_seq().unwrap_or_default().max(job.next_seq);
        let entry = LoggedEvents { seq, at, event };
        job.next_seq = entry.next_seq();
        let before = ring.bytes;
        let bytes = bytes + ENTRY_BYTES;
        ring.entries.push_back((entry, bytes));
        ring.bytes += bytes;
        ring.trim(&self.settings);
        self.bytes = self.bytes + ring.bytes - before;
        self.order.remove(&ring.stamp);
        self.stamp += 1;
        ring.stamp = self.stamp;
        self.order.insert(self.stamp, job.job);
        self.forget_oldest();
    }

    /// Evicts the logs of the least recently active jobs while the total exceeds `MAX_BYTES`.
    fn forget_oldest(&mut self) {
        while self.bytes > MAX_BYTES
            && self.order.len() > 1
            && let Some((_, job)) = self.order.pop_first()
        {
            self.remove(job);
        }
    }

    pub(super) fn remove(&mut self, job: JobId) {
        if let Some(ring) = self.jobs.remove(&job) {
            self.order.remove(&ring.stamp);
            self.bytes -= ring.bytes;
        }
    }
}

impl LoggedEvents {
    /// Returns the number of events in this entry.
    pub(crate) fn count(&self) -> u64 {
        match &self.event {
            JobEvent::Shards(shards) => shards.results.len() as u64,
            JobEvent::Started | JobEvent::Switched { .. } | JobEvent::Ended(_) => 1,
        }
    }

    fn next_seq(&self) -> u64 {
        self.seq + self.count()
    }

    /// Returns the job's failed shard count before the given event of this entry.
    pub(crate) fn failed_before(&self, index: u64) -> u64 {
        match &self.event {
            JobEvent::Shards(shards) => {
                let index = usize::try_from(index).unwrap_or(usize::MAX);
                let earlier = shards.results.get(..index).unwrap_or(&shards.results);
                shards.before.1 + failures(earlier)
            }
            JobEvent::Started | JobEvent::Switched { .. } | JobEvent::Ended(_) => 0,
        }
    }
}

/// Returns a sequence number above all that the job used before a restart: its start was one event, each completed
/// shard was one, and each pause or resume had its own delta.
pub(crate) const fn first_seq_after_restart(completed: u64, delta_seq: u64) -> u64 {
    completed.saturating_add(delta_seq).saturating_add(2)
}

/// Counts the failed results.
fn failures(results: &[(ShardIndex, ShardResult)]) -> u64 {
    let failed = results.iter().filter(|(_, result)| !result.has_returned());
    failed.count() as u64
}

impl Ring {
    fn next_seq(&self) -> Option<u64> {
        self.entries.back().map(|(entry, _)| entry.next_seq())
    }

    /// Drops old entries that lie entirely beyond the count or byte limit, but never the newest.
    fn trim(&mut self, settings: &EventSettings) {
        while self.entries.len() > 1
            && let Some(next_seq) = self.next_seq()
            && let Some((oldest, bytes)) = self.entries.front()
        {
            let kept = next_seq - oldest.next_seq();
            if kept < settings.max_count as u64 && self.bytes <= settings.max_bytes {
                return;
            }
            self.bytes -= bytes;
            self.entries.pop_front();
        }
    }
}

#[cfg(test)]
mod tests {
    use shared::wire::ResultStatus;

    use super::*;

    const SETTINGS: EventSettings = EventSettings {
        max_count: 100,
        max_bytes: 1 << 20,
    };

    fn job(number: u8) -> EventNumbers {
        EventNumbers {
            job: JobId::from_random([number; 16]),
            next_seq: 1,
            completed: 0,
            failed: 0,
        }
    }

    fn start(log: &mut EventLog, number: u8) -> EventNumbers {
        let mut job = job(number);
        log.started(&mut job, UnixMillis(0));
        job
    }

    fn shards(log: &mut EventLog, job: &mut EventNumbers, count: u64, text: usize) {
        let result = ShardResult {
            status: ResultStatus::Returned,
            duration_us: 1,
            value: Some("x".repeat(text)),
            details: None,
        };
        let results = (0..count).map(|shard| (ShardIndex(shard), result.clone()));
        let own = Contribution {
            worker: "worker-1".parse().unwrap(),
            completed: count,
            succeeded: count,
            failed: 0,
            units: 0,
            run_us: 0,
        };
        log.contributed(job, UnixMillis(1), &[own], results.collect());
    }

    #[test]
    fn events_are_numbered_without_a_gap_and_the_newest_are_kept() {
        let mut log = EventLog::new(SETTINGS);
        let mut first = start(&mut log, 1);
        for _ in 0..5 {
            shards(&mut log, &mut first, 30, 1);
        }
        log.switched(&mut first, UnixMillis(2), true);
        log.ended(&mut first, UnixMillis(3), Ending::Cancelled);
        let page = |after| log.page(first.job, None, after, 64).unwrap();
        let all = page(0);
        assert_eq!((all.first_seq, all.next_seq), (54, 154));
        assert_eq!(
            all.entries[0].seq, 32,
            "a batch that is kept in part is kept whole"
        );
        let JobEvent::Shards(oldest) = &all.entries[0].event else {
            panic!("shards");
        };
        assert_eq!((oldest.before, oldest.by[0].1), ((30, 0), 30));
        assert!(matches!(
            page(152).entries[..],
            [LoggedEvents {
                seq: 153,
                event: JobEvent::Ended(_),
                ..
            }]
        ));
        assert!(page(153).entries.is_empty());
        assert!(log.page(job(2).job, None, 0, 64).is_none());
    }

    #[test]
    fn reopened_job_continues_its_sequence_numbers() {
        let mut log = EventLog::new(SETTINGS);
        let mut first = start(&mut log, 1);
        shards(&mut log, &mut first, 30, 1);
        log.ended(&mut first, UnixMillis(3), Ending::Done);
        let again = start(&mut log, 1);
        assert_eq!(again.next_seq(), 34);
        assert_eq!(log.page(again.job, None, 0, 64).unwrap().next_seq, 34);
    }

    #[test]
    fn bytes_are_bounded_for_each_job_and_for_all() {
        let mut log = EventLog::new(SETTINGS);
        let mut first = start(&mut log, 1);
        for _ in 0..10 {
            shards(&mut log, &mut first, 1, 400_000);
        }
        assert!(log.bytes <= SETTINGS.max_bytes);
        log.ended(&mut first, UnixMillis(0), Ending::Done);
        let mut jobs: Vec<_> = (2..=255)
            .map(|number| {
                let mut job = start(&mut log, number);
                shards(&mut log, &mut job, 2, 500_000);
                shards(&mut log, &mut job, 2, 500_000);
                job
            })
            .collect();
        shards(&mut log, &mut jobs[0], 2, 500_000);
        for job in &mut jobs[1..=18] {
            shards(&mut log, job, 99, 30_000);
        }
        assert!(log.bytes <= MAX_BYTES);
        assert!(
            log.page(first.job, None, 0, 1).is_none(),
            "the oldest has ended and is forgotten"
        );
        let silent = &jobs[19];
        let page = log.page(silent.job, Some(silent.next_seq()), 0, 100);
        let page = page.unwrap();
        assert_eq!(page.next_seq, 6, "a running job keeps its sequence number");
        assert!(page.entries.is_empty());
    }

    #[test]
    fn sequence_numbers_are_not_reused_after_restart() {
        let mut log = EventLog::new(SETTINGS);
        let mut resumed = EventNumbers {
            next_seq: first_seq_after_restart(7, 3),
            completed: 7,
            ..job(1)
        };
        let silent = log.page(resumed.job, Some(resumed.next_seq()), 0, 64);
        assert_eq!(silent.unwrap().first_seq, 12);
        shards(&mut log, &mut resumed, 2, 1);
        let page = log.page(resumed.job, Some(resumed.next_seq()), 0, 64);
        let page = page.unwrap();
        assert_eq!((page.entries[0].seq, page.next_seq), (12, 14));
    }
}
