//! Execution of the scheduler's effects: assignments go to the signer, frames to connections, and deltas to the
//! database.

mod connections;
mod long_shards;
mod preparation;
mod statistics;
mod time_left;
mod views;

use std::sync::Arc;
use std::time::{Duration, Instant};

use scheduler::{Delta, Effect, JobAssignment, JobOutline, Reputation};
use shared::envelope::{AssignLeaf, Leaf, LeafJob, TimeLeaf};
use shared::ids::{JobId, Nonce, WorkerSessionId};
use shared::job::{JobSpec, Runtimes};
use shared::limits::INLINE_CONTENT_BYTES;
use shared::wire::{self, ByeReason, ProtocolVersion, ToWorker};
use store::blobs::BlobStore;
use store::blobs::items::Items;
use store::clock::Clock;
use store::{EndedJobs, Sharing, Store, StoreError};
use tokio::sync::{Notify, mpsc};

use super::event_log::EventLog;
use super::long_shards::CheckpointIndex;
use super::moment::Moment;
use super::preparation::ActivePrograms;
use super::ready::ReadyJob;
use super::running::RunningJobs;
use super::sessions::Sessions;
use super::settings::EventSettings;
use super::shard_stats::EndedShardStats;
use super::signer::{Assignment, Signer};
use super::stats::Stats;
use super::worker::session_ended;
use crate::auth::admin_actions::AdminActions;
use crate::auth::client_keys::ClientKeys;
use crate::devices::Devices;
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
    pub keys: Arc<ClientKeys>,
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
    /// Whether jobs that wait for storage do so because of the disk.
    pub(super) is_disk_full: bool,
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
            is_disk_full: false,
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

    /// Adds their items to newly selected results, before these are stored.
    fn attach_items(&mut self, delta: &Delta) {
        if let Some(state) = &delta.reducer_state
            && let Some(job) = self.jobs.get_mut(delta.job)
            && let Some(items) = &job.items
            && let Some(max_bytes) = job.spec.reducer().and_then(|it| it.max_selected_bytes())
        {
            for kept in state.selected() {
                kept.attach_item(|| {
                    let mut text = Vec::new();
                    let read = items.read_into(kept.shard()..kept.shard() + 1, &mut text);
                    read.inspect_err(|error| tracing::error!(%error, "cannot read an item"))
                        .ok()?;
                    String::from_utf8(text)
                        .ok()
                        .filter(|it| it.len() <= max_bytes)
                });
            }
        }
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

    fn now(&self) -> Moment {
        Moment::now(&self.parts.clock)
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
                self.note_delta(&delta);
                self.attach_items(&delta);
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
            Effect::Drained { session } => self.drained(session),
        }
    }

    /// Closes the connection of a draining session that has nothing left to do.
    fn drained(&self, session: WorkerSessionId) {
        let outbox = self.sessions.outbox(session);
        if self.sessions.is_leaving() {
            // The session continues on another node.
            if let Some(outbox) = outbox {
                outbox.finish(async {}, ByeReason::ShuttingDown);
            }
            return;
        }
        let stored = self.parts.admin_actions.drained(session);
        match outbox {
            // The worker hears of the end only when a restart can no longer undo it.
            Some(outbox) => outbox.finish(stored, session_ended()),
            None => drop(tokio::spawn(stored)),
        }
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
