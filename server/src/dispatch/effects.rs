//! Execution of the scheduler's effects: assignments go to the signer, frames to connections, and deltas to the
//! database.

mod long_shards;
mod preparation;
mod time_left;

use super::long_shards::CheckpointIndex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use scheduler::{
    Contribution, Delta, Effect, Ending, JobAssignment, JobOutline, Reputation, Scheduler,
    ShardResults, WorkerView,
};
use shared::envelope::{AssignLeaf, Leaf, LeafJob, TimeLeaf};
use shared::group::GroupName;
use shared::ids::{Digest32, JobId, Nonce, WorkerId, WorkerSessionId};
use shared::job::{JobSpec, Runtimes, SharedText};
use shared::limits::INLINE_CONTENT_BYTES;
use shared::wire::{self, ByeReason, DeviceFacts, ProtocolVersion, ToWorker, Totals};
use store::blobs::BlobStore;
use store::blobs::items::Items;
use store::clock::Clock;
use store::{EndedJob, EndedJobs, SessionAction, Sharing, Store, StoreError, StoredJob};
use tokio::sync::{Notify, mpsc};

use super::event_log::{EventLog, EventNumbers, EventPage};
use super::moment::Moment;
use super::preparation::ActivePrograms;
use super::ready::ReadyJob;
use super::running::RunningJobs;
use super::sessions::Sessions;
use super::stats::{ClusterSnapshot, Live, Stats};
use super::watchers::Watch;
use super::worker::{Join, LiveWorker, session_ended};
use crate::auth::admin_actions::{AdminActions, Dismissed};
use crate::devices::Devices;
use crate::dispatch::running::Brief;
use crate::dispatch::settings::EventSettings;
use crate::dispatch::shard_stats::{EndedShardStats, Sample, ShardsSnapshot};
use crate::dispatch::signer::{Assignment, Signer};
use crate::telemetry::metrics::Metrics;

/// The dispatcher's dependencies.
#[derive(Debug)]
pub(crate) struct DispatchParts {
    /// Lifetime of an assignment, in milliseconds.
    pub signed_ttl_ms: u64,
    pub clock: Clock,
    pub store: Arc<dyn Store>,
    pub storage: Arc<BlobStore>,
    pub signer: Signer,
    /// Bans, drains and revocations.
    pub admin_actions: Arc<AdminActions>,
    pub devices: Arc<Devices>,
    /// Limits of the event log.
    pub events: EventSettings,
    /// Retention of finished jobs; `None` keeps them forever.
    pub retention: Option<Duration>,
    pub metrics: Arc<Metrics>,
    /// The stored device reputation.
    pub reputation: Reputation,
    /// Notified when a device is outvoted.
    pub struck: Arc<Notify>,
    /// The runtimes of other languages.
    pub runtimes: Runtimes,
    /// `RESULT_MAX_BYTES`.
    pub max_output_bytes: u64,
}

/// Commit outcome of a delta: job, seq and result.
pub(super) type Commit = (JobId, u64, Result<Sharing, StoreError>);

pub(super) struct EffectRunner {
    parts: DispatchParts,
    commits: mpsc::UnboundedSender<Commit>,
    jobs: RunningJobs,
    programs: ActivePrograms,
    sessions: Sessions,
    stats: Stats,
    event_log: EventLog,
    ended_shard_stats: EndedShardStats,
    checkpoints: CheckpointIndex,
    scripts: time_left::ScriptEstimates,
    /// Workers connected to other nodes.
    workers_elsewhere: u64,
}

impl EffectRunner {
    pub(super) fn new(
        parts: DispatchParts,
        commits: mpsc::UnboundedSender<Commit>,
        ended: EndedJobs,
    ) -> Self {
        Self {
            commits,
            jobs: RunningJobs::with(parts.runtimes, parts.max_output_bytes),
            programs: ActivePrograms::default(),
            sessions: Sessions::default(),
            stats: Stats::open(ended, parts.retention),
            event_log: EventLog::new(parts.events),
            ended_shard_stats: EndedShardStats::default(),
            checkpoints: CheckpointIndex::default(),
            scripts: time_left::ScriptEstimates::new(),
            workers_elsewhere: 0,
            parts,
        }
    }

    pub(super) fn add_job(&mut self, job: ReadyJob) -> JobOutline {
        let items = self.open_items(&job.spec);
        let outline = self.jobs.add(job, items);
        let running = self.jobs.get_mut(outline.job);
        if let Some(events) = running.and_then(|job| job.events.as_mut())
            && !outline.reclaim
        {
            self.event_log.started(events, self.parts.clock.wall());
        }
        outline
    }

    pub(super) fn forget(&mut self, ended: &StoredJob) {
        self.ended_shard_stats.forget(ended.job);
        if let Some(outcome) = &ended.outcome {
            let plan = ended.spec.plan();
            let completed = ended.progress.completed;
            self.stats
                .jobs
                .forget(ended.job, outcome.ending(), plan, completed);
        }
    }

    pub(super) fn drop_events(&mut self, job: JobId) {
        self.event_log.remove(job);
    }

    fn open_items(&self, spec: &JobSpec) -> Option<Arc<Items>> {
        if let Some(items) = &spec.program()?.inline_items {
            return Some(Arc::new(Items::inline(items)));
        }
        let dataset = spec.program()?.data?.dataset;
        let opened = self.parts.storage.items(dataset);
        opened
            .inspect_err(|error| tracing::error!(%dataset, %error, "cannot read a dataset"))
            .ok()
    }

    pub(super) fn events(&self, job: JobId, after: u64, limit: usize) -> Option<EventPage> {
        let running = self.jobs.get(job).and_then(|job| job.events.as_ref());
        let next_seq = running.map(EventNumbers::next_seq);
        self.event_log.page(job, next_seq, after, limit)
    }

    /// Returns a job's shard progress and statistics.
    pub(super) fn shards(&self, job: JobId, scheduler: &Scheduler) -> ShardsSnapshot {
        let running = self.jobs.get(job);
        let shard_stats = running.and_then(|running| running.shard_stats.as_ref());
        match shard_stats
            .and_then(|shard_stats| shard_stats.running(job, scheduler, self.parts.clock.wall()))
        {
            Some(shards) => ShardsSnapshot::Running(Box::new(shards)),
            None => ShardsSnapshot::Ended(self.ended_shard_stats.view(job).map(Box::new)),
        }
    }

    /// Returns how many workers have contributed to a running sharded job.
    pub(super) fn contributors(&self, job: JobId) -> Option<u64> {
        Some(self.jobs.get(job)?.shard_stats.as_ref()?.worker_count())
    }

    /// Samples a job's progress history, if a sample is due. Called when results were stored.
    pub(super) fn note_progress(&mut self, job: JobId, scheduler: &Scheduler) {
        let now = self.parts.clock.wall();
        let Some(running) = self.jobs.get_mut(job) else {
            return;
        };
        let shard_stats = running
            .shard_stats
            .as_mut()
            .filter(|it| it.wants_sample(now));
        if let Some((shard_stats, view)) = shard_stats.zip(scheduler.job(job)) {
            let completed = view.progress.completed;
            let sample = Sample::of(running.spec.reducer(), &view.reducer_state, completed);
            shard_stats.note(now, sample);
        }
    }

    /// Records the final reducer state in the shard statistics, if this is the job's last delta.
    fn note_end(&mut self, delta: &Delta) {
        let running = self.jobs.get_mut(delta.job);
        let running = running.filter(|_| delta.end.is_some());
        if let Some(running) = running
            && let Some(shard_stats) = &mut running.shard_stats
            && let Some(state) = &delta.reducer_state
        {
            shard_stats.note_end(running.spec.reducer(), state);
        }
    }

    /// Returns a running job's specification, and the name of the key that submitted it.
    pub(super) fn submitted(&self, job: JobId) -> Option<(Arc<JobSpec>, Arc<str>)> {
        let running = self.jobs.get(job)?;
        Some((Arc::clone(&running.spec), Arc::clone(&running.owner)))
    }

    /// Returns the code or args with this hash, if `may_see` accepts one of the jobs that use them.
    pub(super) fn content(
        &self,
        hash: Digest32,
        may_see: impl FnMut(JobId) -> bool,
    ) -> Option<SharedText> {
        let is_seen = self.jobs.with_content(hash).any(may_see);
        self.jobs.content(hash).filter(|_| is_seen).cloned()
    }

    pub(super) fn jobs(&self, owner: Option<&str>) -> Vec<JobId> {
        self.jobs.ids(owner)
    }

    pub(super) fn watch(&mut self, job: JobId) -> Option<Watch> {
        self.jobs.watch(job)
    }

    pub(super) fn unfollowed(&mut self, time: Duration) -> Vec<JobId> {
        self.jobs.unfollowed(time)
    }

    pub(super) fn worker_rows(&self, views: &[WorkerView]) -> Vec<LiveWorker> {
        let is_draining = |session| self.is_draining(session);
        self.sessions
            .rows(views, self.parts.clock.mono(), is_draining, |job| {
                self.jobs.get(job)?.private_to()
            })
    }

    pub(super) fn groups(&self) -> BTreeMap<GroupName, u64> {
        self.sessions.groups()
    }

    pub(super) fn snapshot(&mut self, scheduler: &Scheduler) -> Arc<ClusterSnapshot> {
        let now = self.now();
        let live = Live {
            scheduler,
            jobs: &self.jobs,
            sessions: &self.sessions,
            admin_actions: &self.parts.admin_actions,
            has_workers: self.has_workers(),
        };
        self.stats.snapshot(live, now)
    }

    fn now(&self) -> Moment {
        Moment::now(&self.parts.clock)
    }

    pub(super) fn has_workers(&self) -> bool {
        self.sessions.has_sockets() || self.workers_elsewhere > 0
    }

    /// Records the other nodes' worker count, and the jobs that recently ended at any node.
    pub(super) fn note_others(&mut self, workers: u64, ended: Vec<EndedJob>) {
        if (self.workers_elsewhere > 0) != (workers > 0) {
            self.jobs.all_changed();
        }
        self.workers_elsewhere = workers;
        for job in ended {
            if self.jobs.get(job.job).is_none() && !self.stats.jobs.lists(job.job) {
                self.stats.jobs.ended(job, None);
            }
        }
    }

    pub(super) fn attach(&mut self, join: Join) {
        let was_deserted = !self.has_workers();
        let now = self.now();
        let (worker, slots, device) = (join.worker.clone(), join.slots, Arc::clone(&join.device));
        let has_replaced = self.sessions.attach(join, now.mono);
        let workers = &mut self.stats.workers;
        workers.connected(&worker, slots, device, now);
        if has_replaced {
            workers.disconnected(&worker, now);
        }
        if was_deserted {
            self.jobs.all_changed();
        }
    }

    /// Returns the reason to reject an admitted worker: this node is draining, or an admin action came after its
    /// admission.
    pub(super) fn rejection_reason(&self, join: &Join) -> Option<ByeReason> {
        if self.sessions.is_leaving() {
            return Some(ByeReason::ShuttingDown);
        }
        let target = if self.parts.admin_actions.is_banned(join.secret) {
            Dismissed::Profile(join.secret)
        } else if self.parts.admin_actions.is_revoked(&join.invite) {
            Dismissed::Invite(join.invite.clone())
        } else if self.parts.admin_actions.about(join.session) == Some(SessionAction::End) {
            Dismissed::Session(join.session)
        } else {
            return None;
        };
        Some(target.reason())
    }

    pub(super) fn is_draining(&self, session: WorkerSessionId) -> bool {
        self.parts.admin_actions.about(session) == Some(SessionAction::Drain)
    }

    pub(super) fn dismiss(&self, target: &Dismissed) -> Vec<(WorkerSessionId, bool)> {
        self.sessions.dismiss(target)
    }

    pub(super) fn mark_seen(&mut self, session: WorkerSessionId, connection: u64) -> bool {
        self.sessions
            .mark_seen(session, connection, self.parts.clock.mono())
    }

    /// Returns whether a session has a connection, and closes it if it has been silent for `silence`.
    pub(super) fn keeps_socket(&self, session: WorkerSessionId, silence: Duration) -> bool {
        let Some(outbox) = self.sessions.outbox(session) else {
            return false;
        };
        let seen_at = self.sessions.last_seen(session).unwrap_or_default();
        if Duration::from_millis(self.parts.clock.mono().since(seen_at)) >= silence {
            outbox.dismiss(ByeReason::ShuttingDown);
        }
        true
    }

    pub(super) const fn sessions(&self) -> &Sessions {
        &self.sessions
    }

    pub(super) fn note_round_trip(&mut self, session: WorkerSessionId, connection: u64, ms: u32) {
        self.sessions.note_round_trip(session, connection, ms);
    }

    pub(super) fn note_device(&mut self, session: WorkerSessionId, device: &Arc<DeviceFacts>) {
        let now = self.now();
        if let Some(worker) = self.sessions.note_device(session, device) {
            self.stats.workers.note_device(worker, device, now);
        }
    }

    pub(super) fn note_slots(&mut self, session: WorkerSessionId, slots: u16) {
        if let Some(worker) = self.sessions.worker(session) {
            self.stats.workers.note_slots(worker, slots);
        }
    }

    pub(super) fn detach(&mut self, session: WorkerSessionId, connection: u64) -> bool {
        let now = self.now();
        let is_own = self.sessions.detach(session, connection, now.mono);
        if is_own && let Some(worker) = self.sessions.worker(session) {
            self.stats.workers.disconnected(worker, now);
        }
        if is_own && !self.has_workers() {
            self.jobs.all_changed();
        }
        is_own
    }

    /// Starts draining, and returns the sessions that must move to other nodes.
    pub(super) fn leave(&mut self) -> Vec<WorkerSessionId> {
        self.sessions.leave()
    }

    pub(super) fn dismiss_all(&mut self) {
        self.sessions.dismiss_all();
        self.jobs.close_watches();
    }

    pub(super) async fn perform(&mut self, effect: Effect) {
        match effect {
            Effect::Welcome { session, unknown } => self.welcome(session, unknown).await,
            Effect::Assign {
                session,
                nonce,
                jobs,
            } => self.assign(session, nonce, jobs).await,
            Effect::Persist(delta) => {
                self.note_end(&delta);
                self.persist(delta);
            }
            Effect::Dispose { session, disposed } => {
                if let Some(outbox) = self.sessions.outbox(session) {
                    outbox.send(&ToWorker::Disposed(disposed));
                }
            }
            Effect::Revoke { session, ranges } => {
                if let Some(outbox) = self.sessions.outbox(session) {
                    let frame = wire::encode(&ToWorker::Revoke(ranges));
                    self.parts.signer.after_leaves(outbox.clone(), frame).await;
                }
            }
            Effect::Contributed {
                job,
                contributions,
                results,
            } => self.contributed(job, &contributions, results),
            Effect::JobSwitched { job, is_paused } => {
                let running = self.jobs.get_mut(job);
                if let Some(events) = running.and_then(|job| job.events.as_mut()) {
                    self.event_log
                        .switched(events, self.parts.clock.wall(), is_paused);
                }
            }
            Effect::JobChanged { job } => {
                if let Some(running) = self.jobs.get_mut(job) {
                    running.changed(self.parts.clock.wall());
                }
            }
            Effect::JobEnded {
                job,
                completed,
                failed,
                ending,
            } => self.ended(job, completed, failed, ending),
            Effect::SessionEnded { session } => {
                if let Some(worker) = self.sessions.end(session) {
                    self.stats.workers.disconnected(&worker, self.now());
                    if !self.has_workers() {
                        self.jobs.all_changed();
                    }
                }
            }
            Effect::Struck { worker, strikes } => {
                tracing::warn!(worker.id = %worker, strikes, "a worker was outvoted");
                self.parts.struck.notify_one();
            }
            Effect::Drained { session } => {
                let reason = match self.sessions.is_leaving() {
                    // The session continues on another node.
                    true => ByeReason::ShuttingDown,
                    false => {
                        self.parts.admin_actions.drained(session);
                        session_ended()
                    }
                };
                if let Some(outbox) = self.sessions.outbox(session) {
                    outbox.finish(reason);
                }
            }
        }
    }

    fn contributed(&mut self, id: JobId, contributions: &[Contribution], results: ShardResults) {
        let now = self.now();
        if contributions.iter().any(|it| it.completed > 0) {
            self.programs.note_result(id, &self.jobs, now.mono);
        }
        let Some(job) = self.jobs.get_mut(id) else {
            return;
        };
        let (task, plan) = ((&*job.spec).into(), job.spec.plan());
        for contribution in contributions {
            self.stats
                .workers
                .contributed(task, plan, contribution, now);
            self.stats.activity.add(contribution.completed, now.mono);
            job.contributed(&contribution.worker);
            let shards = contribution.completed;
            if shards > 0 {
                // Whatever a device claims, no shard has run for longer than its job exists.
                let age_us = (now.wall.since(job.created_at) + 1000).saturating_mul(1000);
                let compute_us = contribution.run_us.min(age_us.saturating_mul(shards));
                self.parts
                    .devices
                    .credit(&contribution.worker, Totals { shards, compute_us });
            }
        }
        if let Some(shard_stats) = &mut job.shard_stats {
            let slots = |worker: &WorkerId| self.stats.workers.slots(worker);
            shard_stats.add(contributions, &results, now.mono, slots);
        }
        if let Some(events) = &mut job.events {
            self.event_log
                .contributed(events, now.wall, contributions, results);
        }
    }

    fn ended(&mut self, id: JobId, completed: u64, failed_shards: u64, ending: Ending) {
        let now = self.now();
        let Some(mut job) = self.jobs.remove(id) else {
            return;
        };
        if matches!(ending, Ending::Cancelled) {
            self.programs.forget(id);
        }
        if let Some(events) = &mut job.events {
            self.event_log.ended(events, now.wall, ending);
        }
        if let Some(shard_stats) = job.shard_stats.take() {
            self.store_contributors(id, shard_stats.worker_count(), job.spec.is_calls());
            self.ended_shard_stats
                .add(id, shard_stats, completed, now.wall);
        }
        let Brief {
            name,
            task,
            plan,
            created_at,
            ..
        } = job.brief();
        let ended = EndedJob {
            job: id,
            created_at,
            ended_at: now.wall,
            kept_from: now.running,
            name,
            private_to: job.private_to().map(|it| it.to_string()),
            task,
            plan,
            completed,
            failed_shards,
            ending,
        };
        self.stats.jobs.ended(ended, job.last_worker);
    }

    /// The count of a call job is deferred, because its client's next job would wait for this commit.
    fn store_contributors(&self, job: JobId, count: u64, is_deferred: bool) {
        let (store, clock) = (Arc::clone(&self.parts.store), self.parts.clock);
        let queued = (!is_deferred).then(|| store.note_workers(job, count));
        tokio::spawn(async move {
            let stored = match queued {
                Some(stored) => stored.await,
                None => {
                    clock.next_tick().await;
                    store.note_workers(job, count).await
                }
            };
            if let Err(error) = stored {
                tracing::debug!(job.id = %job, "cannot store a job's contributors: {error}");
            }
        });
    }

    async fn welcome(&mut self, session: WorkerSessionId, unknown: Vec<Nonce>) {
        let Some((welcome, challenge)) = self.sessions.welcome(session, unknown) else {
            return;
        };
        let Some(outbox) = self.sessions.outbox(session) else {
            return;
        };
        outbox.send(&ToWorker::Welcome(Box::new(welcome)));
        let time = Leaf::Time(TimeLeaf {
            challenge,
            now: self.parts.clock.signing(),
        });
        self.parts.signer.time(outbox.clone(), time).await;
    }

    async fn assign(&mut self, session: WorkerSessionId, nonce: Nonce, jobs: Vec<JobAssignment>) {
        let Some(mut jobs) = self.jobs.leaf_jobs(jobs) else {
            tracing::error!("an assignment refers to an unknown job");
            return;
        };
        self.mark_resumable(&mut jobs);
        let contents = self.inline_contents(session, &jobs);
        self.sign(session, nonce, jobs, contents).await;
    }

    /// Sends a signed assignment, with the items of its running jobs, if the worker is connected.
    async fn sign(
        &self,
        session: WorkerSessionId,
        nonce: Nonce,
        jobs: Vec<LeafJob>,
        contents: Vec<String>,
    ) {
        let (Some(outbox), Some(worker)) = (
            self.sessions.outbox(session).cloned(),
            self.sessions.worker(session).cloned(),
        ) else {
            return;
        };
        let items = self.jobs.slices(&jobs);
        let issued_at = self.parts.clock.signing();
        let leaf = Leaf::Assign(AssignLeaf {
            version: ProtocolVersion::CURRENT,
            worker,
            session,
            nonce,
            issued_at,
            expires_at: issued_at.plus(self.parts.signed_ttl_ms),
            jobs,
        });
        let assignment = Assignment {
            leaf,
            contents,
            items,
        };
        self.parts.signer.assign(outbox, assignment).await;
    }

    /// Returns the code and args that are short enough to inline, and were not yet sent on this connection.
    fn inline_contents(&mut self, session: WorkerSessionId, jobs: &[LeafJob]) -> Vec<String> {
        let mut texts = Vec::new();
        for hash in jobs.iter().flat_map(|job| job.task.content_hashes()) {
            let text = self.jobs.content(hash);
            let short = text.filter(|text| text.len() <= INLINE_CONTENT_BYTES);
            if let Some(text) = short
                && self.sessions.needs_content(session, hash)
            {
                texts.push(text.as_str().to_owned());
            }
        }
        texts
    }

    fn persist(&self, delta: Box<Delta>) {
        let (job, seq) = (delta.job, delta.seq);
        let commits = self.commits.clone();
        let (metrics, began) = (Arc::clone(&self.parts.metrics), Instant::now());
        let done = Box::new(move |stored: Result<Sharing, _>| {
            match &stored {
                Ok(_) => metrics.commit(began.elapsed()),
                Err(error) => {
                    tracing::debug!(job.id = %job, seq, "cannot store a job update: {error}");
                }
            }
            let _ = commits.send((job, seq, stored));
        });
        self.parts.store.persist(delta, done);
    }
}
