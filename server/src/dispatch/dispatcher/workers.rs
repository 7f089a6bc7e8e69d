//! Handles workers in the dispatcher task: when they join, send messages, stop responding, or are removed by an admin.

use scheduler::Event;
use shared::ids::{JobId, WorkerSessionId};
use shared::wire::{Briefing, DeviceRecord, JobNote, ToWorker};

use super::Dispatcher;
use crate::auth::admin_actions::Dismissed;
use crate::dispatch::silence::Signs;
use crate::dispatch::worker::{Join, Report};

impl Dispatcher {
    pub(super) async fn receive(&mut self, session: WorkerSessionId, mut report: Report) {
        if self.silence.note_message(session) {
            self.step(Event::WorkerResponsive { session }).await;
        }
        if let Report::Status(status) = &report {
            self.effects.note_status(session, status);
        }
        let prepared = self.effects.prepare(session, &mut report, &self.scheduler);
        if let Some(status) = prepared.await {
            self.step(status.into_event(session)).await;
        }
        if let Report::Device(device) = &report {
            self.effects.note_device(session, device);
        }
        if let Report::Slots(slots) = &report {
            self.effects.note_slots(session, *slots);
        }
        if let Report::Credit(credit) = &mut report {
            *credit = self.effects.note_credit(session, *credit);
        }
        let logs_notes = |job| {
            self.effects.submitted(job).is_some_and(|(spec, _)| {
                let is_reduced = spec.reducer().is_some_and(|it| !it.keeps_rows());
                is_reduced && spec.program().is_some()
            })
        };
        self.logs
            .add_report(&self.scheduler, session, &report, logs_notes);
        self.step(report.into_event(session)).await;
    }

    /// Sends a worker the name and work totals of its device, and a description of each job in `jobs` of which it was
    /// given shards.
    pub(super) fn brief(&self, session: WorkerSessionId, device: DeviceRecord, jobs: Vec<JobId>) {
        let given = jobs
            .into_iter()
            .filter(|it| self.scheduler.was_given(session, *it));
        let jobs = given.filter_map(|it| self.job_note(it)).collect();
        let briefing = ToWorker::Briefing(Box::new(Briefing { device, jobs }));
        self.effects.sessions().send(session, &briefing);
    }

    fn job_note(&self, job: JobId) -> Option<JobNote> {
        let live = self.live_job(job)?;
        let shards = &live.view.progress;
        let counted = (shards.total > 1).then(|| shards.completed as f64 / shards.total as f64);
        Some(JobNote {
            job,
            purpose: live.spec.script()?.purpose.clone(),
            percent: live.progress().or(counted).map(|it| (it * 100.0) as u8),
        })
    }

    /// Ends sessions, and returns how many were connected.
    pub(super) async fn dismiss(&mut self, target: &Dismissed) -> u64 {
        let mut connected = 0;
        for (session, was_connected) in self.effects.dismiss(target) {
            connected += u64::from(was_connected);
            self.step(Event::WorkerLeft { session }).await;
        }
        connected
    }

    pub(super) async fn join(&mut self, join: Join) {
        if let Some(reason) = self.effects.rejection_reason(&join) {
            join.outbox.dismiss(reason);
            return;
        }
        let session = join.session;
        if self.effects.is_draining(session) {
            let nothing = Join { credit: 0, ..join };
            self.admit(nothing).await;
            self.drain(session).await;
        } else {
            self.admit(join).await;
        }
    }

    /// Carries out an admin's drain, and tells the worker.
    pub(super) async fn drain(&mut self, session: WorkerSessionId) {
        self.effects.sessions().send(session, &ToWorker::Draining);
        self.step(Event::WorkerDraining { session }).await;
    }

    async fn admit(&mut self, join: Join) {
        let (session, is_hidden) = (join.session, join.device.is_hidden());
        let pause = self.effects.pause_of(&join);
        let is_paused = pause.is_some();
        let credit = if is_paused { 0 } else { join.credit };
        let event = if join.resumes {
            Event::WorkerResumed {
                session,
                worker: join.worker.clone(),
                device: join.device(),
                slots: join.slots,
                credit,
                held: join.held.clone(),
            }
        } else {
            Event::WorkerJoined {
                session,
                worker: join.worker.clone(),
                device: join.device(),
                slots: join.slots,
                credit,
            }
        };
        self.silence.note_message(session);
        self.effects.attach(join, pause);
        self.step(event).await;
        if is_paused {
            self.step(Event::WorkerPaused { session }).await;
        }
        if is_hidden {
            self.mark_suspended(session).await;
        }
    }

    /// Marks a worker as suspended, so that losing it is not blamed on its shards.
    pub(super) async fn mark_suspended(&mut self, session: WorkerSessionId) {
        let is_suspended = true;
        let event = Event::WorkerSuspended {
            session,
            is_suspended,
        };
        self.step(event).await;
    }

    pub(super) async fn sweep(&mut self) {
        let (scheduler, sessions) = (&self.scheduler, self.effects.sessions());
        let signs = |session| {
            Some(Signs {
                is_transferring: scheduler.is_transferring(session),
                ..sessions.take_signs(session)?
            })
        };
        let (pings, events) =
            self.silence
                .sweep(self.clock.mono(), scheduler.busy_sessions(), signs);
        for outbox in pings.into_iter().filter_map(|it| sessions.outbox(it)) {
            outbox.ping();
        }
        for event in events {
            self.step(event).await;
        }
    }
}
