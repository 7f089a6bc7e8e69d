//! The connections of workers: attaching, rejecting, pausing and dismissing them.

use std::sync::Arc;
use std::time::Duration;

use scheduler::Event;
use shared::ids::WorkerSessionId;
use shared::wire::{AdminPause, ByeReason, DeviceFacts, WorkerStatus};
use store::SessionAction;

use super::EffectRunner;
use crate::auth::admin_actions::Dismissed;
use crate::dispatch::sessions::Sessions;
use crate::dispatch::worker::Join;

impl EffectRunner {
    pub(in crate::dispatch) fn has_workers(&self) -> bool {
        self.sessions.has_sockets() || self.workers_elsewhere > 0
    }

    pub(in crate::dispatch) fn attach(&mut self, join: Join, pause: Option<AdminPause>) {
        let was_deserted = !self.has_workers();
        let now = self.now();
        let (worker, slots, device) = (join.worker.clone(), join.slots, Arc::clone(&join.device));
        let has_replaced = self.sessions.attach(join, pause, now.mono);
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
    pub(in crate::dispatch) fn rejection_reason(&self, join: &Join) -> Option<ByeReason> {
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

    pub(in crate::dispatch) fn is_draining(&self, session: WorkerSessionId) -> bool {
        self.parts.admin_actions.about(session) == Some(SessionAction::Drain)
    }

    pub(in crate::dispatch) fn pause_of(&self, join: &Join) -> Option<AdminPause> {
        self.parts.admin_actions.pause_of(join.secret)
    }

    pub(in crate::dispatch) fn apply_pauses(&mut self) -> Vec<Event> {
        self.sessions.apply_pauses(&self.parts.admin_actions)
    }

    pub(in crate::dispatch) fn note_credit(
        &mut self,
        session: WorkerSessionId,
        credit: u32,
    ) -> u32 {
        self.sessions.note_credit(session, credit)
    }

    pub(in crate::dispatch) fn dismiss(&self, target: &Dismissed) -> Vec<(WorkerSessionId, bool)> {
        self.sessions.dismiss(target)
    }

    pub(in crate::dispatch) fn mark_seen(
        &mut self,
        session: WorkerSessionId,
        connection: u64,
    ) -> bool {
        self.sessions
            .mark_seen(session, connection, self.parts.clock.mono())
    }

    /// Returns whether a session has a connection, and closes it if it has been silent for `silence`.
    pub(in crate::dispatch) fn keeps_socket(
        &self,
        session: WorkerSessionId,
        silence: Duration,
    ) -> bool {
        let Some(outbox) = self.sessions.outbox(session) else {
            return false;
        };
        let seen_at = self.sessions.last_seen(session).unwrap_or_default();
        if Duration::from_millis(self.parts.clock.mono().since(seen_at)) >= silence {
            outbox.dismiss(ByeReason::ShuttingDown);
        }
        true
    }

    pub(in crate::dispatch) const fn sessions(&self) -> &Sessions {
        &self.sessions
    }

    pub(in crate::dispatch) fn note_round_trip(
        &mut self,
        session: WorkerSessionId,
        connection: u64,
        ms: u32,
    ) {
        self.sessions.note_round_trip(session, connection, ms);
    }

    pub(in crate::dispatch) fn note_device(
        &mut self,
        session: WorkerSessionId,
        device: &Arc<DeviceFacts>,
    ) {
        let now = self.now();
        if let Some(worker) = self.sessions.note_device(session, device) {
            self.stats.workers.note_device(worker, device, now);
        }
    }

    pub(in crate::dispatch) fn note_status(
        &mut self,
        session: WorkerSessionId,
        status: &WorkerStatus,
    ) {
        self.sessions.note_status(session, status);
    }

    pub(in crate::dispatch) fn note_slots(&mut self, session: WorkerSessionId, slots: u16) {
        if let Some(worker) = self.sessions.worker(session) {
            self.stats.workers.note_slots(worker, slots);
        }
    }

    pub(in crate::dispatch) fn detach(
        &mut self,
        session: WorkerSessionId,
        connection: u64,
    ) -> bool {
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
    pub(in crate::dispatch) fn leave(&mut self) -> Vec<WorkerSessionId> {
        self.sessions.leave()
    }

    pub(in crate::dispatch) fn dismiss_all(&mut self) {
        self.sessions.dismiss_all();
        self.jobs.close_watches();
    }
}
