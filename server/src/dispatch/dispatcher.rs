//! The dispatcher loop. Each message, commit outcome or deadline becomes one scheduler step, whose effects are executed
//! before the next.

mod workers;

use std::collections::BTreeSet;
use std::sync::Arc;

use scheduler::{Command, Effect, Event, Scheduler};
use shared::browser::Browser;
use shared::ids::{JobId, WorkerSessionId};
use shared::time::Millis;
use store::Sharing;
use store::clock::Clock;
use store::nodes::{ChangeFeed, SharedJobEnd};
use tokio::sync::{mpsc, watch};

use super::backlog::Backlog;
use super::long_shards::PendingLogs;
use super::moment::Moment;
use super::ready::ReadyJob;
use super::recorder::{RecordedJob, Recorder};
use super::silence::SilenceDetector;
use crate::devices::Devices;
use crate::dispatch::effects::{Commit, EffectRunner};
use crate::dispatch::mailbox::{self, LiveJob, Unsettled};

pub(super) type Message = mailbox::Message<Dispatcher>;

pub(super) struct Dispatcher {
    pub(super) scheduler: Scheduler,
    pub(super) effects: EffectRunner,
    pub(super) clock: Clock,
    pub(super) backlog: watch::Sender<Backlog>,
    pub(super) logs: PendingLogs,
    pub(super) recorder: Recorder,
    pub(super) devices: Arc<Devices>,
    /// The slots of the other nodes at the last poll.
    pub(super) remote_slots: u64,
    /// The newest browser on the other nodes, as last told to the scheduler.
    pub(super) remote_browser: Option<Browser>,
    pub(super) silence: SilenceDetector,
}

impl Dispatcher {
    pub(super) async fn run(
        mut self,
        resumed: Vec<ReadyJob>,
        mut mailbox: mpsc::Receiver<Message>,
        mut committed: mpsc::UnboundedReceiver<Commit>,
    ) {
        for job in resumed {
            self.add_job(job).await;
        }
        loop {
            let has_busy = self.scheduler.busy_sessions().len() > 0;
            // Connections are not read while results are held back.
            let sweep = self
                .silence
                .next_sweep(has_busy)
                .filter(|_| !self.scheduler.is_congested());
            let wake = sweep
                .into_iter()
                .chain(self.scheduler.next_deadline())
                .min();
            let due = async {
                match wake {
                    Some(at) => tokio::time::sleep_until(self.clock.instant(at)).await,
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                biased;
                Some(commit) = committed.recv() => {
                    for event in outcome(commit) {
                        self.step(event).await;
                    }
                }
                message = mailbox.recv() => match message {
                    Some(message) => self.read(message).await,
                    None => break,
                },
                () = due => match wake == sweep {
                    true => self.sweep().await,
                    false => self.step(Event::Tick).await,
                },
            }
        }
    }

    async fn step(&mut self, event: Event) {
        for session in self.step_once(event).await {
            self.step_once(Event::WorkerLeft { session }).await;
        }
        let backlog = Backlog {
            is_too_large: self.scheduler.is_congested(),
            stuck: self.scheduler.stuck_job(),
        };
        let before = *self.backlog.borrow();
        if backlog != before {
            self.backlog.send_replace(backlog);
            backlog.log_stuck_change(before);
        }
    }

    /// Runs one scheduler step and its effects. Returns the sessions that finished draining.
    async fn step_once(&mut self, event: Event) -> Vec<WorkerSessionId> {
        let mut drained = Vec::new();
        let now = self.clock.mono();
        let effects = self.scheduler.step(now, event);
        self.recorder
            .record(&self.scheduler, &effects, &*self.devices, now);
        self.effects.count_preempted(self.scheduler.slot_uses());
        for effect in effects {
            if let Effect::Drained { session } = &effect {
                drained.push(*session);
            }
            if let Effect::Contributed { job, .. } = &effect {
                self.effects.note_progress(*job, &self.scheduler);
            }
            self.effects.perform(effect).await;
        }
        drained
    }

    async fn read(&mut self, message: Message) {
        match message {
            Message::Query(read) => read(self),
            Message::Submit(job, reply) => {
                let id = job.outline.job;
                self.add_job(*job).await;
                if let Some(view) = self.scheduler.job(id) {
                    let _ = reply.send(view);
                }
            }
            Message::Control(job, command, reply) => {
                self.step(Event::Control { job, command }).await;
                let _ = reply.send(self.scheduler.last_seq(job));
            }
            Message::CancelAll(owner, session, reply) => {
                let mut jobs = self.effects.jobs(owner.as_deref());
                jobs.retain(|job| session.is_none_or(|it| it.script() == job.script()));
                for job in jobs.iter().copied() {
                    let command = Command::Cancel;
                    self.step(Event::Control { job, command }).await;
                }
                let _ = reply.send(jobs);
            }
            Message::Forget(ended, reply) => {
                self.effects.forget(&ended);
                self.recorder.forget(ended.job);
                let _ = reply.send(());
            }
            Message::Recount(ended, reply) => {
                let _ = reply.send(self.effects.recount(&ended));
            }
            Message::DropEvents(job) => self.effects.drop_events(job),
            Message::Brief(session, device, jobs) => self.brief(session, device, jobs),
            Message::RemoteProgress(node, jobs) => self.effects.note_remote_progress(node, jobs),
            Message::SetYielding(jobs) => self.step(Event::Unfollowed(jobs)).await,
            Message::SetKeys(owners) => self.step(Event::Keys(owners)).await,
            Message::Dismiss(target, reply) => {
                let _ = reply.send(self.dismiss(&target).await);
            }
            Message::Drain(session, reply) => {
                self.drain(session).await;
                let _ = reply.send(());
            }
            Message::ApplyPauses => {
                for event in self.effects.apply_pauses() {
                    self.step(event).await;
                }
            }
            Message::EndScript(script) => self.effects.end_script(script),
            Message::ReleaseSession(session, since) => {
                if !self.effects.keeps_socket(session, since) {
                    self.step(Event::WorkerLeft { session }).await;
                }
            }
            Message::SpareSlots(job, spare) => self.step(Event::SpareSlots { job, spare }).await,
            Message::Learn(reputation) => self.scheduler.remember(*reputation),
            Message::Pardon(profile, reply) => {
                self.step(Event::DevicePardoned { profile }).await;
                let _ = reply.send(());
            }
            Message::Join(join, _permit) => self.join(*join).await,
            Message::Report {
                session,
                connection,
                report,
                ..
            } => {
                if self.effects.mark_seen(session, connection) {
                    self.receive(session, report).await;
                }
            }
            Message::Closed {
                session,
                connection,
                is_silent,
            } => {
                if self.effects.detach(session, connection) {
                    if is_silent {
                        self.mark_suspended(session).await;
                    }
                    self.step(Event::WorkerDetached { session }).await;
                }
            }
            Message::Changes(changes, seen, reply) => {
                let _ = reply.send(self.apply_changes(*changes, seen).await);
            }
            Message::Adopt(job) => self.add_job(*job).await,
            Message::End(job, over) => self.step(job_over(job, over)).await,
            Message::RoundTrip {
                session,
                connection,
                ms,
            } => self.effects.note_round_trip(session, connection, ms),
            Message::Leave => {
                for session in self.effects.leave() {
                    self.step(Event::WorkerDraining { session }).await;
                }
            }
            Message::DismissAll => self.effects.dismiss_all(),
            Message::ResultsFull {
                exceeded,
                is_disk_full,
            } => {
                self.effects.is_disk_full = is_disk_full;
                self.step(Event::ResultsFull(exceeded)).await
            }
        }
    }

    async fn apply_changes(&mut self, changes: ChangeFeed, seen: Millis) -> Unsettled {
        let workers = changes.others.iter().map(|node| node.figures.workers);
        self.remote_slots = changes.others.iter().map(|node| node.figures.slots).sum();
        self.recorder.has_remote_workers = self.remote_slots > 0;
        self.effects.note_others(workers.sum(), changes.ended);
        let browsers = changes
            .others
            .iter()
            .filter_map(|node| node.figures.newest_browser);
        let newest = browsers.max_by_key(|it| it.generation());
        if std::mem::replace(&mut self.remote_browser, newest) != newest {
            self.step(Event::RemoteBrowser(newest)).await;
        }
        for (job, mut elsewhere) in changes.changed {
            if let Some((spec, _)) = self.effects.submitted(job)
                && let Some(group) = spec.access().needed_group()
            {
                let nodes = changes.others.iter();
                elsewhere.workers = nodes.filter_map(|it| it.figures.groups.get(group)).sum();
            } else {
                elsewhere.slots = self.remote_slots;
            }
            let elsewhere = Box::new(elsewhere);
            let event = Event::JobChange {
                job,
                elsewhere,
                seen,
            };
            self.step(event).await;
        }
        let is_known = |job: &JobId| self.effects.submitted(*job).is_some();
        let unfinished: BTreeSet<JobId> = changes.unfinished.iter().map(|(job, _)| *job).collect();
        let unknown = changes
            .unfinished
            .into_iter()
            .filter(|(job, is_own)| !is_own && !is_known(job));
        let mut gone = self.effects.jobs(None);
        gone.retain(|job| !changes.others.is_empty() && !unfinished.contains(job));
        let unknown = unknown.map(|(job, _)| job).collect();
        // Their last results are stored, so followers need not wait for the end.
        for job in gone.iter().copied() {
            self.effects.perform(Effect::JobChanged { job }).await;
        }
        Unsettled {
            unknown,
            gone,
            spare: self.scheduler.spare_slots(),
        }
    }

    /// Adds a job unless it is already loaded, as it can be if the change feed reported it first.
    async fn add_job(&mut self, mut job: ReadyJob) {
        if self.effects.submitted(job.outline.job).is_some() {
            return;
        }
        let (id, spec) = (job.outline.job, &job.spec);
        if let Some(share) = &mut job.outline.share
            && spec.access().needed_group().is_none()
        {
            share.elsewhere.slots = self.remote_slots;
        }
        if spec.script().is_some() {
            let recorded = RecordedJob {
                job: id,
                name: spec.program().map_or("script", |it| &it.name),
                owner: &job.owner,
                session: spec.calls_session(&job.owner),
                is_private: spec.access().is_private,
                is_calls: spec.is_calls(),
            };
            self.recorder.add_job(&recorded, Moment::now(&self.clock));
        }
        let outline = self.effects.add_job(job);
        self.step(Event::JobReady(Box::new(outline))).await;
        self.recorder
            .observe(id, &self.scheduler, self.clock.mono());
    }

    pub(super) fn live_job(&self, job: JobId) -> Option<LiveJob> {
        let (spec, owner) = self.effects.submitted(job)?;
        let view = self.scheduler.job(job)?;
        Some(LiveJob {
            spec,
            owner,
            condition: self
                .effects
                .condition(job, &view.progress, &self.scheduler)?,
            view,
            has_workers: self.effects.has_workers(),
            is_disk_full: self.effects.is_disk_full,
            workers: self.effects.contributors(job, &self.scheduler),
            done_shards: self.effects.done_shards(job),
            time_left_ms: self.effects.time_left_ms(job),
        })
    }
}

fn outcome((job, seq, stored): Commit) -> Vec<Event> {
    let Sharing { granted, over } = match stored {
        Ok(sharing) => sharing,
        Err(error) if error.is_rejection() => {
            let why = error.to_string();
            return vec![Event::CommitRejected { job, seq, why }];
        }
        Err(_) => return vec![Event::CommitFailed { job, seq }],
    };
    let mut events = vec![Event::Committed { job, seq }];
    let granted = granted.map(Box::new);
    events.extend(granted.map(|granted| Event::Granted { job, seq, granted }));
    events.extend(over.map(|over| job_over(job, over)));
    events
}

const fn job_over(job: JobId, over: SharedJobEnd) -> Event {
    let SharedJobEnd {
        ending,
        completed,
        failed,
    } = over;
    Event::JobOver {
        job,
        ending,
        completed,
        failed,
    }
}
