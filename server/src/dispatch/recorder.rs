//! Records the timelines of this node's jobs and of their sessions, and decides when each is due to be stored.

#[cfg(test)]
mod tests;

use std::collections::HashMap;

use http_api::SpanKind;
use scheduler::{Effect, Ending, Scheduler, SlotUse};
use shared::cores::CoreLimit;
use shared::ids::{ClientSessionId, JobId, WorkerId};
use shared::time::Millis;
use store::{TimelineKey, TimelineSubject, random};

use super::moment::Moment;
use crate::devices::Devices;
use crate::timeline::{Load, MAX_BARS, Part};

/// Bars of all timelines in memory, at 96 bytes each, beyond which each timeline gets only an equal share.
const TOTAL_BARS: usize = 500_000;
const MIN_BARS: usize = 48;
/// The time between two writes of a changing timeline, in milliseconds, to which each bar adds one.
const SAVE_MS: u64 = 5_000;
/// A timeline that somebody reads is written at most once in its bars divided by this, in milliseconds.
const BARS_PER_READ_MS: u64 = 10;
/// A session is stored after this long without a job, and leaves memory after the second time.
const SESSION_IDLE_MS: (u64, u64) = (1_000, 600_000);
/// Beyond this many, sessions leave memory as soon as they are idle and stored.
const MAX_LINGERING: usize = 10_000;

/// The timelines to store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Due {
    Scheduled,
    Read(TimelineSubject),
    All,
}

/// A job as the recorder needs it.
#[derive(Debug, Clone, Copy)]
pub(super) struct RecordedJob<'j> {
    pub(super) job: JobId,
    pub(super) name: &'j str,
    pub(super) owner: &'j str,
    pub(super) session: Option<ClientSessionId>,
    pub(super) is_private: bool,
    pub(super) is_calls: bool,
}

/// The name and memory limit of each device.
pub(super) trait DeviceLookup {
    fn name(&self, worker: &WorkerId) -> Option<String>;

    /// Returns the number of slots that fit into the device's memory, if that is its tightest limit.
    fn fitting(&self, worker: &WorkerId) -> Option<u32>;
}

impl DeviceLookup for Devices {
    fn name(&self, worker: &WorkerId) -> Option<String> {
        self.name(worker)
    }

    fn fitting(&self, worker: &WorkerId) -> Option<u32> {
        let cores = self.cores(worker)?;
        matches!(cores.limit, CoreLimit::Memory | CoreLimit::OutOfMemory)
            .then_some(cores.used.into())
    }
}

#[derive(Debug, Default)]
pub(super) struct Recorder {
    jobs: HashMap<JobId, JobRecord>,
    sessions: HashMap<ClientSessionId, Record>,
    running: usize,
    /// Set while the timelines together are too large.
    share: Option<usize>,
    pub(super) has_remote_workers: bool,
}

#[derive(Debug)]
struct JobRecord {
    record: Record,
    /// With the index of the job's name there.
    session: Option<(ClientSessionId, u8)>,
    is_calls: bool,
    is_aborted: bool,
}

#[derive(Debug)]
struct Record {
    key: TimelineKey,
    part: Part,
    load: Load,
    began: Millis,
    changed: Millis,
    saved: Millis,
    is_dirty: bool,
    /// An attempt has ended since the last write. A job that only waits is not written again and again.
    has_news: bool,
}

impl Record {
    fn new(subject: TimelineSubject, job: &RecordedJob<'_>, now: Moment) -> Self {
        Self {
            key: TimelineKey {
                subject,
                part: random::bytes(),
                owner: job.owner.into(),
                is_private: false,
            },
            part: Part::new(now.wall, job.is_calls),
            load: Load::default(),
            began: now.mono,
            changed: now.mono,
            saved: Millis::default(),
            is_dirty: true,
            has_news: false,
        }
    }

    /// Call this before any change of `load`.
    fn advance(&mut self, now: Millis) {
        self.part.extend(now.since(self.began) * 1000, &self.load);
        (self.changed, self.is_dirty) = (now, true);
    }

    /// Returns the index of the job's name.
    fn add_job(&mut self, job: &RecordedJob<'_>, now: Millis) -> u8 {
        self.advance(now);
        if self.load.jobs == 0 {
            self.load.peak_shards = 0;
        }
        self.load.jobs += 1;
        self.key.is_private |= job.is_private;
        self.part.intern(job.name)
    }

    /// `idle_ms` is how long a timeline without a job waits to be stored.
    fn is_due(&self, due: Due, idle_ms: u64, now: Millis) -> bool {
        let (bars, is_idle) = (self.part.bars() as u64, self.load.jobs == 0);
        self.is_dirty
            && match due {
                Due::All => true,
                Due::Read(subject) => {
                    subject == self.key.subject
                        && (is_idle || now.since(self.saved) >= bars / BARS_PER_READ_MS)
                }
                Due::Scheduled
                    if is_idle && now.since(self.changed) >= idle_ms + bars / BARS_PER_READ_MS =>
                {
                    true
                }
                Due::Scheduled => {
                    self.has_news && now.since(self.saved.max(self.began)) >= SAVE_MS + bars
                }
            }
    }

    fn save(&mut self, now: Millis) -> (TimelineKey, Part) {
        (self.saved, self.is_dirty, self.has_news) = (now, false, false);
        self.part.is_running = self.load.jobs > 0;
        (self.key.clone(), self.part.clone())
    }
}

impl Recorder {
    pub(super) fn add_job(&mut self, job: &RecordedJob<'_>, now: Moment) {
        let mut record = Record::new(TimelineSubject::Job(job.job), job, now);
        record.add_job(job, now.mono);
        let session = job.session.map(|id| {
            let new = || Record::new(TimelineSubject::Session(id), job, now);
            (
                id,
                self.sessions
                    .entry(id)
                    .or_insert_with(new)
                    .add_job(job, now.mono),
            )
        });
        self.running += 1;
        self.jobs.insert(
            job.job,
            JobRecord {
                record,
                session,
                is_calls: job.is_calls,
                is_aborted: false,
            },
        );
    }

    /// Returns a job's record and that of its session, each with the index of the job's name.
    fn records(&mut self, job: JobId) -> impl Iterator<Item = (&mut Record, u8)> {
        let own = self.jobs.get_mut(&job);
        let session = own.as_ref().and_then(|it| it.session);
        let session = session.and_then(|(id, name)| Some((self.sessions.get_mut(&id)?, name)));
        own.map(|it| (&mut it.record, 0)).into_iter().chain(session)
    }

    /// Notes the current circumstances of a running job.
    pub(super) fn observe(&mut self, job: JobId, scheduler: &Scheduler, now: Millis) {
        let Some(demand) = scheduler.demand(job) else {
            return;
        };
        let (running, has_remote_workers, mut before) =
            (self.running, self.has_remote_workers, None);
        for (record, _) in self.records(job) {
            record.advance(now);
            let load = &mut record.load;
            let others = load.demand.shards - *before.get_or_insert(load.demand.shards);
            load.demand = demand;
            load.demand.shards += others;
            load.peak_shards = load.peak_shards.max(load.demand.shards);
            (load.has_other_jobs, load.has_remote_workers) =
                (running > load.jobs, has_remote_workers);
        }
    }

    fn end_job(&mut self, job: JobId, is_aborted: bool, now: Millis) {
        let Some(own) = self.jobs.get_mut(&job) else {
            return;
        };
        own.is_aborted = is_aborted;
        let shards = own.record.load.demand.shards;
        self.running -= 1;
        for (record, _) in self.records(job) {
            record.advance(now);
            record.load.jobs -= 1;
            record.load.demand.shards -= shards;
        }
    }

    /// Drops the record of a job that was deleted.
    pub(super) fn forget(&mut self, job: JobId) {
        if self
            .jobs
            .get(&job)
            .is_some_and(|it| it.record.load.jobs == 0)
        {
            self.jobs.remove(&job);
        }
    }

    /// Records the scheduler's last step.
    pub(super) fn record(
        &mut self,
        scheduler: &Scheduler,
        effects: &[Effect],
        devices: &impl DeviceLookup,
        now: Millis,
    ) {
        for effect in effects {
            if let Effect::JobChanged { job } = effect {
                self.observe(*job, scheduler, now);
            } else if let Effect::JobEnded { job, ending, .. } = effect {
                self.end_job(*job, *ending != Ending::Done, now);
            }
        }
        let max_bars = self.share.unwrap_or(MAX_BARS);
        for uses in scheduler
            .slot_uses()
            .chunk_by(|a, b| a.job == b.job && a.worker == b.worker)
        {
            let (job, fitting) = (uses[0].job, devices.fitting(&uses[0].worker));
            let is_aborted = self.jobs.get(&job).is_some_and(|it| it.is_aborted);
            self.observe(job, scheduler, now);
            for (record, name) in self.records(job) {
                (record.is_dirty, record.has_news) = (true, true);
                let known = record.part.device_count();
                for used in uses {
                    // No device is to blame for the attempts that their job's cancellation or failure stops.
                    let stopped = is_aborted.then(|| SlotUse {
                        kind: SpanKind::Computing,
                        ..used.clone()
                    });
                    record
                        .part
                        .add(stopped.as_ref().unwrap_or(used), name, fitting, max_bars);
                }
                // The device may have left before the part is stored.
                if record.part.device_count() > known {
                    record
                        .part
                        .name_device(&uses[0].worker, devices.name(&uses[0].worker));
                }
            }
        }
    }

    /// Returns copies of the timelines that are due, with their running attempts.
    pub(super) fn take(
        &mut self,
        due: Due,
        scheduler: &Scheduler,
        devices: &impl DeviceLookup,
        now: Millis,
    ) -> Vec<(TimelineKey, Part)> {
        let running = self.jobs.iter().filter(|(_, it)| it.record.load.jobs > 0);
        let running: Vec<_> = running.map(|(job, it)| (*job, it.session)).collect();
        for (job, _) in &running {
            self.observe(*job, scheduler, now);
        }
        // Clients delete most jobs of calls within seconds, and those are never written.
        let jobs = self
            .jobs
            .values_mut()
            .map(|it| (&mut it.record, u64::from(it.is_calls) * SAVE_MS));
        let sessions = self.sessions.values_mut().map(|it| (it, SESSION_IDLE_MS.0));
        let (mut taken, mut bars, mut large) = (HashMap::new(), 0, 0);
        for (record, idle_ms) in jobs.chain(sessions) {
            record.part.shrink(self.share.unwrap_or(MAX_BARS));
            bars += record.part.bars();
            large += usize::from(record.part.bars() > MIN_BARS);
            if record.is_due(due, idle_ms, now) {
                taken.insert(record.key.subject, record.save(now));
            }
        }
        self.share =
            (bars > TOTAL_BARS).then(|| (TOTAL_BARS / large.max(1)).clamp(MIN_BARS, MAX_BARS));
        for (job, session) in running {
            let session = session.map(|(id, name)| (TimelineSubject::Session(id), name));
            for (subject, name) in session.into_iter().chain([(TimelineSubject::Job(job), 0)]) {
                if let Some((_, part)) = taken.get_mut(&subject) {
                    for used in scheduler.open_slot_uses(job, now) {
                        part.add(&used, name, devices.fitting(&used.worker), MAX_BARS);
                    }
                }
            }
        }
        let is_needed = |it: &Record| it.is_dirty || it.load.jobs > 0;
        let linger_ms = if self.sessions.len() < MAX_LINGERING {
            SESSION_IDLE_MS.1
        } else {
            0
        };
        self.jobs.retain(|_, it| is_needed(&it.record));
        self.sessions
            .retain(|_, it| is_needed(it) || now.since(it.changed) < linger_ms);
        taken.into_values().collect()
    }
}
