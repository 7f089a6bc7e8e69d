//! Per-session state that the scheduler does not hold: the connection and the device.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use http_api::WorkerCondition;
use scheduler::{Event, WorkerView};
use shared::group::GroupName;
use shared::ids::{Digest32, JobId, Nonce, WorkerId, WorkerSessionId};
use shared::pause::PauseCause;
use shared::time::Millis;
use shared::wire::{
    AdminPause, ByeReason, DeviceFacts, ToWorker, Welcome, WorkerLimits, WorkerStatus,
};

use super::preparation::Preparation;
use super::silence::Signs;
use super::worker::{Join, LiveWorker};
use crate::auth::admin_actions::{AdminActions, Dismissed};
use crate::dispatch::outbox::Outbox;
use crate::limits::ReadBudget;
use crate::limits::sockets::MAX_KNOWN_CONTENTS;

#[derive(Debug, Default)]
pub(super) struct Sessions {
    known: BTreeMap<WorkerSessionId, Session>,
    /// The server is stopping: new connections are closed at once.
    is_closing: bool,
    /// This node is draining: idle sessions move to other nodes.
    is_leaving: bool,
}

#[derive(Debug)]
struct Session {
    worker: WorkerId,
    /// Id of the invite with which the worker first joined.
    invite: String,
    group: Option<GroupName>,
    /// Digest of the device's secret.
    secret: Digest32,
    device: Arc<DeviceFacts>,
    last_seen: Millis,
    pause: Option<AdminPause>,
    /// These two are from the worker's latest status.
    own_pause: Option<PauseCause>,
    is_dormant: bool,
    /// The worker's latest credit, which reflects the volunteer's limits. The scheduler gets 0 instead during `pause`.
    credit: u32,
    /// `None` while the worker is disconnected.
    socket: Option<Socket>,
}

#[derive(Debug)]
struct Socket {
    connection: u64,
    outbox: Outbox,
    reads: ReadBudget,
    silence_ms: u64,
    greeting: Option<Greeting>,
    /// Round-trip time of the last ping, in milliseconds.
    round_trip_ms: Option<u32>,
    known_contents: BTreeSet<Digest32>,
    preparation: Preparation,
}

/// The contents of the welcome message.
#[derive(Debug)]
struct Greeting {
    token: String,
    limits: WorkerLimits,
    challenge: Nonce,
}

impl Session {
    /// Drops the message unless the worker has been welcomed, because nothing may precede a welcome.
    fn send(&self, message: &ToWorker) {
        if let Some(socket) = self.socket.as_ref().filter(|it| it.greeting.is_none()) {
            socket.outbox.send(message);
        }
    }
}

impl Sessions {
    /// Attaches a connection after its hello. Closes the session's earlier connection, and returns whether there was
    /// one.
    pub(super) fn attach(&mut self, join: Join, pause: Option<AdminPause>, now: Millis) -> bool {
        if self.is_closing {
            join.outbox.dismiss(ByeReason::ShuttingDown);
        }
        let socket = Socket {
            connection: join.connection,
            outbox: join.outbox,
            reads: join.reads,
            silence_ms: join.silence_ms,
            greeting: Some(Greeting {
                token: join.token,
                limits: join.limits,
                challenge: join.challenge,
            }),
            round_trip_ms: None,
            known_contents: BTreeSet::new(),
            preparation: match join.resumes || pause.is_some() {
                true => Preparation::Over,
                false => Preparation::Undecided,
            },
        };
        let session = Session {
            worker: join.worker,
            invite: join.invite,
            group: join.group,
            secret: join.secret,
            device: join.device,
            last_seen: now,
            pause,
            own_pause: None,
            is_dormant: false,
            credit: join.credit,
            socket: Some(socket),
        };
        let before = self.known.insert(join.session, session);
        let replaced = before.and_then(|session| session.socket);
        if let Some(socket) = &replaced {
            socket.outbox.dismiss(ByeReason::Replaced);
        }
        replaced.is_some()
    }

    /// Marks the session as seen. Returns false if this connection has been replaced.
    pub(super) fn mark_seen(
        &mut self,
        session: WorkerSessionId,
        connection: u64,
        now: Millis,
    ) -> bool {
        let own = self.known.get_mut(&session).filter(|session| {
            session
                .socket
                .as_ref()
                .is_some_and(|socket| socket.connection == connection)
        });
        own.map(|session| session.last_seen = now).is_some()
    }

    /// Records the device properties of a session, and returns its worker.
    pub(super) fn note_device(
        &mut self,
        session: WorkerSessionId,
        device: &Arc<DeviceFacts>,
    ) -> Option<&WorkerId> {
        let session = self.known.get_mut(&session)?;
        session.device = Arc::clone(device);
        Some(&session.worker)
    }

    pub(super) fn note_status(&mut self, session: WorkerSessionId, status: &WorkerStatus) {
        if let Some(known) = self.known.get_mut(&session) {
            (known.own_pause, known.is_dormant) = (status.pause, status.is_dormant);
        }
    }

    /// Records a worker's credit, and returns the credit that the scheduler may use.
    pub(super) fn note_credit(&mut self, session: WorkerSessionId, credit: u32) -> u32 {
        self.known.get_mut(&session).map_or(0, |known| {
            known.credit = credit;
            if known.pause.is_some() { 0 } else { credit }
        })
    }

    /// Updates each session's pause and tells its worker. Returns the changes as events for the scheduler.
    pub(super) fn apply_pauses(&mut self, admin_actions: &AdminActions) -> Vec<Event> {
        let (mut credits, mut revocations) = (Vec::new(), Vec::new());
        for (&session, known) in &mut self.known {
            let pause = admin_actions.pause_of(known.secret);
            if pause == known.pause {
                continue;
            }
            let limit = if pause.is_some() { 0 } else { known.credit };
            credits.push(Event::Credit { session, limit });
            revocations.extend(pause.is_some().then_some(Event::WorkerPaused { session }));
            known.pause = pause;
            known.send(&ToWorker::Pause(known.pause.clone()));
        }
        // All credits go first, or one worker's queued shards would move to another that is about to be paused.
        credits.append(&mut revocations);
        credits
    }

    /// Detaches a closed connection from its session. Returns false if the connection had been replaced.
    pub(super) fn detach(
        &mut self,
        session: WorkerSessionId,
        connection: u64,
        now: Millis,
    ) -> bool {
        let is_own = self.mark_seen(session, connection, now);
        if is_own && let Some(session) = self.known.get_mut(&session) {
            session.socket = None;
        }
        is_own
    }

    /// Ends a session and closes its connection. Returns its worker only if it was still connected: the disconnection of
    /// a detached session has been counted already.
    pub(super) fn end(&mut self, session: WorkerSessionId) -> Option<WorkerId> {
        let ended = self.known.remove(&session)?;
        ended.socket?.outbox.dismiss(ByeReason::Replaced);
        Some(ended.worker)
    }

    /// Closes connections immediately. Returns the sessions, and whether each was connected.
    pub(super) fn dismiss(&self, target: &Dismissed) -> Vec<(WorkerSessionId, bool)> {
        let is_meant = |id: &WorkerSessionId, session: &Session| match target {
            Dismissed::Session(meant) => id == meant,
            Dismissed::Invite(jti) => session.invite == *jti,
            Dismissed::Profile(secret) => session.secret == *secret,
        };
        let meant = self.known.iter().filter(|(id, it)| is_meant(id, it));
        meant
            .map(|(id, session)| {
                if let Some(socket) = &session.socket {
                    socket.outbox.dismiss(target.reason());
                }
                (*id, session.socket.is_some())
            })
            .collect()
    }

    pub(super) fn last_seen(&self, session: WorkerSessionId) -> Option<Millis> {
        self.known.get(&session).map(|session| session.last_seen)
    }

    /// Records a ping's round-trip time, unless the connection has been replaced.
    pub(super) fn note_round_trip(&mut self, session: WorkerSessionId, connection: u64, ms: u32) {
        let session = self.known.get_mut(&session);
        let socket = session.and_then(|session| session.socket.as_mut());
        if let Some(socket) = socket.filter(|socket| socket.connection == connection) {
            socket.round_trip_ms = Some(ms);
        }
    }

    /// Returns the signs of life on a session's connection since the last call.
    pub(super) fn take_signs(&self, session: WorkerSessionId) -> Option<Signs> {
        let socket = self.known.get(&session)?.socket.as_ref()?;
        Some(Signs {
            has_received: socket.reads.take_activity(),
            round_trip_ms: socket.round_trip_ms.unwrap_or(0).into(),
            is_transferring: false,
            min_timeout_ms: socket.silence_ms,
        })
    }

    /// Returns the status of a worker that the scheduler knows.
    pub(super) fn condition(&self, view: &WorkerView, is_draining: bool) -> WorkerCondition {
        let session = self.known.get(&view.session);
        let socket = session.and_then(|session| session.socket.as_ref());
        let pause = session.and_then(|session| session.pause.as_ref());
        WorkerCondition {
            draining: is_draining,
            silent: view.is_silent,
            paused: pause.is_some(),
            paused_by: pause.and_then(|it| it.by.clone()),
            own_pause: session.and_then(|it| it.own_pause),
            group: session.and_then(|it| it.group.clone()),
            current_job_id: view.job,
            round_trip_ms: socket.and_then(|socket| socket.round_trip_ms),
            refuted: view.strikes,
            confirmed: view.confirmed,
        }
    }

    /// Turns away all later workers, and returns the current sessions.
    pub(super) fn leave(&mut self) -> Vec<WorkerSessionId> {
        self.is_leaving = true;
        self.known.keys().copied().collect()
    }

    pub(super) const fn is_leaving(&self) -> bool {
        self.is_leaving
    }

    pub(super) fn dismiss_all(&mut self) {
        self.is_closing = true;
        for socket in self
            .known
            .values()
            .filter_map(|session| session.socket.as_ref())
        {
            socket.outbox.dismiss(ByeReason::ShuttingDown);
        }
    }

    /// Counts the connected workers of each group.
    pub(super) fn groups(&self) -> BTreeMap<GroupName, u64> {
        let connected = self.known.values().filter(|it| it.socket.is_some());
        let mut counts = BTreeMap::new();
        for group in connected.filter_map(|it| it.group.clone()) {
            *counts.entry(group).or_default() += 1;
        }
        counts
    }

    pub(super) fn has_sockets(&self) -> bool {
        self.known.values().any(|session| session.socket.is_some())
    }

    /// Sends a message to every worker that is not dormant.
    pub(super) fn send_to_active(&self, message: &ToWorker) {
        for session in self.known.values().filter(|it| !it.is_dormant) {
            session.send(message);
        }
    }

    pub(super) fn send(&self, session: WorkerSessionId, message: &ToWorker) {
        if let Some(session) = self.known.get(&session) {
            session.send(message);
        }
    }

    pub(super) fn outbox(&self, session: WorkerSessionId) -> Option<&Outbox> {
        let socket = self.known.get(&session)?.socket.as_ref()?;
        Some(&socket.outbox)
    }

    pub(super) fn worker(&self, session: WorkerSessionId) -> Option<&WorkerId> {
        Some(&self.known.get(&session)?.worker)
    }

    pub(super) fn group(&self, session: WorkerSessionId) -> Option<&GroupName> {
        self.known.get(&session)?.group.as_ref()
    }

    pub(super) fn preparation(&mut self, session: WorkerSessionId) -> Option<&mut Preparation> {
        Some(&mut self.known.get_mut(&session)?.socket.as_mut()?.preparation)
    }

    /// Builds the welcome message, and returns it with the time challenge. Returns `None` if the connection already got
    /// one.
    pub(super) fn welcome(
        &mut self,
        session: WorkerSessionId,
        unknown: Vec<Nonce>,
    ) -> Option<(Welcome, Nonce)> {
        let known = self.known.get_mut(&session)?;
        let greeting = known.socket.as_mut()?.greeting.take()?;
        let welcome = Welcome {
            session,
            worker: known.worker.clone(),
            token: greeting.token,
            unknown,
            limits: greeting.limits,
            pause: known.pause.clone(),
        };
        Some((welcome, greeting.challenge))
    }

    /// Returns whether this content still has to be sent on the session's connection, and marks it as sent.
    pub(super) fn needs_content(&mut self, session: WorkerSessionId, hash: Digest32) -> bool {
        let socket = self
            .known
            .get_mut(&session)
            .and_then(|known| known.socket.as_mut());
        socket.is_some_and(|socket| {
            let known = &mut socket.known_contents;
            let is_new = !known.contains(&hash);
            if is_new && known.len() >= MAX_KNOWN_CONTENTS {
                known.clear();
            }
            is_new && known.insert(hash)
        })
    }

    pub(super) fn rows(
        &self,
        views: &[WorkerView],
        now: Millis,
        is_draining: impl Fn(WorkerSessionId) -> bool,
        ownership: impl Fn(JobId) -> Option<store::Ownership>,
    ) -> Vec<LiveWorker> {
        let mut rows: Vec<LiveWorker> = views
            .iter()
            .filter(|view| view.connected)
            .filter_map(|view| {
                let session = self.known.get(&view.session)?;
                Some(LiveWorker {
                    worker: session.worker.clone(),
                    slots: view.slots,
                    in_flight: view.in_flight,
                    last_seen_ms: now.since(session.last_seen),
                    condition: self.condition(view, is_draining(view.session)),
                    job_ownership: view.job.and_then(&ownership),
                    device: Arc::clone(&session.device),
                    browser: view.browser,
                    resources: view.resources,
                    is_out_of_data: view.is_out_of_data,
                })
            })
            .collect();
        rows.sort_by(|a, b| a.worker.cmp(&b.worker));
        rows
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::dispatch::outbox::outbox;

    #[test]
    fn content_is_sent_once_until_the_cache_overflows() {
        let mut sessions = Sessions::default();
        let session = WorkerSessionId::from_bytes([1; 16]);
        sessions.attach(Join::of_test_worker(1, outbox().0), None, Millis(0));
        let hash = |number: usize| Digest32::of(&number.to_le_bytes());
        for number in 0..MAX_KNOWN_CONTENTS {
            assert!(sessions.needs_content(session, hash(number)));
        }
        assert!(!sessions.needs_content(session, hash(0)));
        assert!(sessions.needs_content(session, hash(MAX_KNOWN_CONTENTS)));
        assert!(
            sessions.needs_content(session, hash(0)),
            "the cache was cleared"
        );
    }
}
