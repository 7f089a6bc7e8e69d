//! Workers that have stopped responding. Others take over their shards at once, long before a lease ends.
//!
//! Nothing is revoked and nobody is blamed, so a false alarm costs only duplicate work.

use shared::ids::WorkerSessionId;
use shared::wire::{AttemptRange, Held, Stage};

use super::Scheduler;
use crate::pace::Pace;

impl Scheduler {
    /// The workers that hold attempts.
    pub fn busy_sessions(&self) -> impl ExactSizeIterator<Item = WorkerSessionId> {
        self.queues.busy.iter().copied()
    }

    /// Whether a worker has reported a download or an upload, behind which its responses may wait.
    pub fn is_transferring(&self, id: WorkerSessionId) -> bool {
        let session = self.sessions.get(&id);
        session.is_some_and(|it| it.status.is_transferring())
    }

    pub(super) fn on_silent(&mut self, id: WorkerSessionId) {
        let Some(session) = self.sessions.get(&id).filter(|it| it.silence.is_none()) else {
            return;
        };
        // A closed connection may be a crash. Such a worker keeps its attempts, which get copies, so that the end of
        // its grace period can blame them.
        let mut holders = self.held_by(id);
        holders.retain(|_| session.is_connected);
        let running = session.running();
        let taken = holders.iter().map(|it| Held {
            range: AttemptRange::one(it.attempt),
            stage: match running.contains(&it.attempt) {
                true => Stage::Running,
                false => Stage::Queued,
            },
        });
        if let Some(session) = self.sessions.change(id) {
            session.silence = Some(taken.collect());
        }
        for holder in holders {
            self.take_back(holder);
        }
    }

    /// Gives a silent worker back the attempts that are still needed, and revokes the others.
    pub(super) fn on_responsive(&mut self, id: WorkerSessionId) {
        let taken = self.end_silence(id);
        self.renew(id, &taken);
        self.revoke_unknown(id, &taken);
    }

    /// Returns the attempts that were taken from the worker. Races that it lost meanwhile say nothing of its speed.
    pub(super) fn end_silence(&mut self, id: WorkerSessionId) -> Box<[Held]> {
        let Some(session) = self.sessions.change(id).filter(|it| it.silence.is_some()) else {
            return Box::default();
        };
        session.pace = Pace::default();
        session.restart_clocks(self.now);
        session.silence.take().unwrap_or_default()
    }
}
