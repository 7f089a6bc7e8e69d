//! Worker lifecycle: join, disconnect, resume and leave.

use std::collections::BTreeSet;

use shared::ids::{AttemptId, JobId, WorkerId, WorkerSessionId};
use shared::limits::RESUME_GRACE_MS;
use shared::wire::Held;

use super::Scheduler;
use crate::assignment_batch::attempt;
use crate::event::DeviceIdentity;
use crate::pending_shards::Holder;
use crate::session::Session;
use crate::timers::Timer;

/// Time that a worker gets to reconnect before idle ones take over its shards, in milliseconds.
const RECONNECT_MS: u64 = 2_000;

/// How a session ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SessionEnd {
    /// The worker left cleanly.
    Orderly,
    /// The worker vanished, or came back without its state. Its running shards may be the cause.
    Vanished,
}

impl Scheduler {
    pub(super) fn on_joined(
        &mut self,
        id: WorkerSessionId,
        worker: WorkerId,
        device: DeviceIdentity,
        slots: u16,
        credit: u32,
    ) {
        self.discard_session(id, SessionEnd::Orderly);
        self.open_session(id, worker, device, slots, credit);
        self.outbox.welcome(id, Vec::new());
    }

    pub(super) fn on_resumed(
        &mut self,
        id: WorkerSessionId,
        worker: WorkerId,
        device: DeviceIdentity,
        slots: u16,
        credit: u32,
        held: &[Held],
    ) {
        self.forgive(&worker);
        match self.sessions.change(id) {
            Some(session) if session.worker == worker && session.device.group == device.group => {
                session.is_connected = true;
                session.is_suspended = false;
                session.device = device;
                session.set_slots(slots);
                session.limit = credit;
                session.busy_since = self.now;
                self.timers.cancel(Timer::Grace(id));
                self.timers.cancel(Timer::Silence(id));
                self.end_silence(id);
                self.forget_migrated(id, true);
                self.take_back_unlisted(id, held);
                self.renew(id, held);
            }
            Some(_) | None => {
                self.discard_session(id, SessionEnd::Orderly);
                self.open_session(id, worker, device, slots, credit);
            }
        }
        let unknown = self.expect_tickets(id, held);
        self.outbox.welcome(id, unknown);
        self.revoke_unknown(id, held);
    }

    /// Starts the grace period. If too many sessions are in it, the oldest ends; that worker can still
    /// restore its attempts with tickets.
    pub(super) fn on_detached(&mut self, id: WorkerSessionId) {
        if let Some(session) = self.sessions.change(id)
            && session.is_connected
        {
            session.is_connected = false;
            self.timers
                .set(Timer::Silence(id), self.now.plus(RECONNECT_MS));
            self.timers
                .set(Timer::Grace(id), self.now.plus(RESUME_GRACE_MS));
            if self.queues.away.len() >= self.config.max_away
                && let Some((_, first)) = self.queues.away.first().copied()
            {
                self.end_session(first, SessionEnd::Orderly);
            }
        }
    }

    pub(super) fn on_credit(&mut self, id: WorkerSessionId, limit: u32) {
        if let Some(session) = self.sessions.change(id) {
            session.limit = limit;
        }
    }

    pub(super) fn on_slots(&mut self, id: WorkerSessionId, slots: u16) {
        if let Some(session) = self.sessions.change(id) {
            session.set_slots(slots);
        }
    }

    /// Stops assigning to a worker, and revokes the attempts that it has not started.
    pub(super) fn on_draining(&mut self, id: WorkerSessionId) {
        let Some(session) = self.sessions.change(id) else {
            return;
        };
        session.is_draining = true;
        let running = session.running();
        let jobs: Vec<JobId> = session.jobs.keys().copied().collect();
        for job in jobs {
            let verdicts = self.jobs.get_mut_unmarked(job).map(|job| job.let_go(id));
            self.send_dispositions(&verdicts.unwrap_or_default());
        }
        self.revoke_except(id, &running);
    }

    pub(super) fn on_paused(&mut self, id: WorkerSessionId) {
        if let Some(session) = self.sessions.change(id) {
            session.limit = 0;
            let running = session.running();
            self.revoke_except(id, &running);
        }
    }

    fn revoke_except(&mut self, id: WorkerSessionId, running: &BTreeSet<AttemptId>) {
        let held = self.held_by(id);
        for holder in held.into_iter().filter(|it| !running.contains(&it.attempt)) {
            self.take_back(holder);
            self.revoke(holder);
        }
    }

    /// Requeues a session's attempts, removes it and emits `SessionEnded`.
    pub(super) fn end_session(&mut self, id: WorkerSessionId, session_end: SessionEnd) {
        if self.discard_session(id, session_end) {
            self.outbox.end_session(id);
        }
    }

    fn open_session(
        &mut self,
        id: WorkerSessionId,
        worker: WorkerId,
        device: DeviceIdentity,
        slots: u16,
        credit: u32,
    ) {
        if let Some(old) = self.workers.insert(worker.clone(), id) {
            self.end_session(old, SessionEnd::Vanished);
            self.workers.insert(worker.clone(), id);
        }
        let session = Session::new(worker, device, slots, credit, self.now);
        self.sessions.insert(id, session);
    }

    /// Requeues a session's attempts and removes it. Returns whether it existed.
    fn discard_session(&mut self, id: WorkerSessionId, session_end: SessionEnd) -> bool {
        let running = match (session_end, self.sessions.get(&id)) {
            (SessionEnd::Vanished, Some(session)) => session.running(),
            (SessionEnd::Orderly, _) | (_, None) => BTreeSet::new(),
        };
        self.forget_migrated(id, false);
        self.lift_data_limit(id);
        let held: Vec<Holder> = self.held_by(id);
        for holder in held {
            self.take_from_lost(holder, running.contains(&holder.attempt));
        }
        let Some(mut session) = self.sessions.remove(id) else {
            return false;
        };
        session.start_next(self.now);
        session.take_stopped(true, self.now, &mut self.slot_uses);
        for job in session.jobs.keys() {
            if let Some(job) = self.jobs.change(*job) {
                job.members.remove(&id);
            }
        }
        for timer in [Timer::Silence, Timer::Grace, Timer::Lease, Timer::Pause] {
            self.timers.cancel(timer(id));
        }
        self.workers.remove(&session.worker);
        self.queues.remove_session(id, &session);
        true
    }

    pub(super) fn held_by(&self, id: WorkerSessionId) -> Vec<Holder> {
        let Some(session) = self.sessions.get(&id) else {
            return Vec::new();
        };
        let mut held = Vec::new();
        for (nonce, batch) in &session.batches {
            for (index, slot) in batch.slots() {
                if slot.is_held() {
                    held.push(Holder {
                        session: id,
                        attempt: attempt(*nonce, index),
                    });
                }
            }
        }
        held
    }
}
