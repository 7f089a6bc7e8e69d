//! The worker's protocol state machine, shared by browser tabs and the native load generator.
//!
//! This module handles joining and resuming. `session/assignments` verifies assignments, `session/batches`
//! holds attempts until the server disposes of them, and `session/housekeeping` sends credit and heartbeats.
//!
//! The driver owns the socket, timers and executors. It passes events to [`Session::handle`], performs each
//! [`Session::next_action`], calls [`Session::take_run`] whenever a slot is free, and calls again at
//! [`Session::next_deadline`]. Only `take_run` yields work to run.

mod assignments;
mod batches;
mod contents;
mod data_limit;
mod flush;
mod housekeeping;
mod link;
mod types;
mod window;

use std::collections::VecDeque;

use batches::Batches;
use contents::ContentCache;
use flush::Flush;
use link::Link;
use window::Window;

#[cfg(test)]
mod tests;

pub use types::{Action, Entropy, Input, LinkStatus, Notice, SessionConfig, Status, StopReason};

use crate::envelope::{
    EnvelopeError, Identity, KeyRing, LeafJob, NonceCache, Run, StartError, Tries, TrustedClock,
    VerifyingKey,
};
use crate::ids::{AttemptId, Digest32, JobId, Nonce, ShardIndex};
use crate::limits::{BEAT_INTERVAL_MS, MAX_TICKETS_PER_FRAME, NONCE_CACHE_CAPACITY};
use crate::time::{Millis, Reading};
use crate::wire::{
    self, Assign, AttemptRange, ByeReason, Credential, Disposition, Hello, ProtocolVersion,
    Rejected, RejectionReason, ShardResult, SignedLeaf, ToServer, ToWorker, Totals, Welcome,
    WireError, WorkerLimits, WorkerStatus,
};

/// Timeout for the server's response to hello, in milliseconds.
const HELLO_TIMEOUT_MS: u64 = 15_000;
/// Maximum blocked jobs that this device remembers; the oldest is dropped first.
const MAX_REFUSED_JOBS: usize = 64;
/// Maximum size of a frame from the server, in bytes. The server's own limit applies to what it receives; its
/// largest frame is an assignment with inlined contents, about 200 KiB.
const MAX_FRAME_BYTES: usize = 2 * 1024 * 1024;

/// A worker's protocol state. The module documentation explains how to drive it.
#[derive(Debug)]
pub struct Session {
    config: SessionConfig,
    keys: KeyRing,
    link: Link,
    limits: Option<WorkerLimits>,
    clock: TrustedClock,
    seen: NonceCache,
    identity: Option<Identity>,
    batches: Batches,
    contents: ContentCache,
    /// Assignments deferred while the time was unknown, and whether each was tried before.
    parked: VecDeque<(Assign, bool)>,
    /// Revocations received while assignments were deferred, which may apply to them.
    revoked_early: Vec<AttemptRange>,
    refused_jobs: VecDeque<JobId>,
    is_paused: bool,
    credit_sent: u32,
    slots_sent: u16,
    /// Whether the tab was hidden in the last device update sent.
    was_hidden: bool,
    /// The driver's last report; `None` for a driver without executors.
    worker_status: Option<WorkerStatus>,
    status_sent: Option<WorkerStatus>,
    next_beat: Millis,
    /// Time of the last message from the server.
    last_received: Reading,
    flush: Flush,
    /// `None` if results are sent without flow control.
    window: Option<Window>,
    alive_at: Millis,
    /// Moving average of the time that one shard takes a slot, in microseconds.
    shard_us: Option<f64>,
    /// The bytes that the daily data limit leaves; `None` without a limit.
    data_left: Option<u64>,
    /// The bytes by which results may still exceed that limit.
    result_margin: u64,
    /// The size of the last assignment's frame, per attempt, in bytes.
    attempt_bytes: u64,
    disposed: u64,
    counted: Totals,
    refused: u64,
    actions: VecDeque<Action>,
}

impl Session {
    /// Creates a session whose first action is [`Action::Connect`].
    pub fn new(config: SessionConfig, keys: KeyRing) -> Self {
        Self {
            link: Link::new(),
            keys,
            limits: None,
            clock: TrustedClock::default(),
            seen: NonceCache::new(NONCE_CACHE_CAPACITY),
            identity: None,
            batches: Batches::default(),
            contents: ContentCache::default(),
            parked: VecDeque::new(),
            revoked_early: Vec::new(),
            refused_jobs: VecDeque::new(),
            is_paused: false,
            credit_sent: 0,
            slots_sent: 0,
            was_hidden: false,
            worker_status: None,
            status_sent: None,
            next_beat: Millis(0),
            last_received: Reading::default(),
            flush: Flush::default(),
            window: None,
            alive_at: Millis(0),
            shard_us: None,
            data_left: None,
            result_margin: data_limit::RESULT_MARGIN_BYTES,
            attempt_bytes: 0,
            disposed: 0,
            counted: Totals::default(),
            refused: 0,
            actions: VecDeque::from([Action::Connect]),
            config,
        }
    }

    /// Limits the results in flight, as a driver with a data limit must.
    #[must_use]
    pub fn with_flow_control(mut self) -> Self {
        self.window = Some(Window::default());
        self
    }

    /// Returns the next action to perform. Call it until it returns `None` after every other call.
    pub fn next_action(&mut self) -> Option<Action> {
        self.actions.pop_front()
    }

    pub fn handle(&mut self, now: Reading, input: Input, entropy: &mut dyn Entropy) {
        match input {
            Input::Opened => self.send_hello(now, entropy),
            Input::Closed => self.disconnected(now, entropy),
            Input::Frame(frame) => self.received(now, &frame, entropy),
            Input::Finished(results) => self.finished(now, results),
            Input::Interrupted(attempts) => {
                self.give_back(&attempts, RejectionReason::Interrupted);
            }
            Input::Skipped(attempts) => self.give_back(&attempts, RejectionReason::ExpiredInQueue),
            Input::Fetched { hash, text } => self.fetched(now, hash, text.as_deref()),
            Input::FetchedFile { hash, bytes } => {
                if let Some(reason) = self.contents.fetched_file(hash, bytes, now.mono) {
                    let withdrawn = self.batches.withdraw_reading(hash);
                    self.refuse(&wire::to_ranges(withdrawn), reason);
                }
            }
            Input::FetchOverLimit(hash) => self.fetch_over_limit(hash),
            Input::RunOverLimit(attempts) => self.results_over_limit(&attempts),
            Input::Status(status) => {
                if self.is_dormant() && !status.is_dormant {
                    self.link.hurry(now.mono);
                }
                self.worker_status = Some(status);
            }
            Input::Update(update) => self.send_joined(&ToServer::Update(update)),
            Input::Brief(request) => self.send_joined(&ToServer::Brief(request)),
            Input::SandboxAlive => self.alive_at = now.mono,
            Input::Slots(slots) => self.config.slots = slots.max(1),
            Input::Device(device) => self.config.device = device,
            Input::Pause => self.pause(),
            Input::Resume => self.is_paused = false,
            Input::StopRunning => self.stop_running(),
            Input::RefuseJob(job) => self.refuse_job(job),
            Input::Leave => self.leave(),
            Input::Tick => {}
        }
        self.housekeeping(now, entropy);
    }

    /// Takes up to `most` attempts of one job for a free slot. They count as running until they are reported as
    /// finished or interrupted, or an [`Action::Stop`] names them.
    pub fn take_run(&mut self, now: Reading, most: usize) -> Option<Run> {
        let time = self.clock.now(now).filter(|_| !self.is_paused)?;
        loop {
            let nonce = self.batches.next_ready(&self.contents)?;
            match self.batches.start(nonce, most, time, &self.contents) {
                Ok(run) => return Some(run),
                Err(StartError::TooLate(_)) => {
                    let late = self.batches.withdraw_waiting(nonce, |_| true);
                    self.refuse(&wire::to_ranges(late), RejectionReason::ExpiredInQueue);
                }
                Err(StartError::Missing(_) | StartError::Empty) => return None,
            }
        }
    }

    /// Returns the job that [`Session::take_run`] would start next, its first shard, and whether its attempts are first tries.
    pub fn next_job(&mut self) -> Option<(&LeafJob, ShardIndex, Tries)> {
        self.batches.next_job(&self.contents)
    }

    /// Returns the number of attempts that wait to start.
    pub const fn queued(&self) -> usize {
        self.batches.counts().queued
    }

    /// Returns whether a queued job lists this file as its own, rather than as an item's.
    pub fn is_job_file(&self, hash: Digest32) -> bool {
        let mut files = self.batches.job_files(self.contents.known());
        files.any(|(_, files)| files.contains(&hash))
    }

    /// Returns the queued jobs whose own files are being downloaded.
    pub fn downloading(&self) -> Vec<&LeafJob> {
        if !self.contents.wants_files() {
            return Vec::new();
        }
        let jobs = self.batches.job_files(self.contents.known());
        let lacking = jobs.filter(|(_, files)| !files.iter().all(|it| self.contents.has_file(*it)));
        lacking.map(|(job, _)| job).collect()
    }

    /// Returns when the next [`Input::Tick`] is due.
    pub fn next_deadline(&self) -> Option<Millis> {
        let beat = self.link.is_joined().then_some(self.next_beat);
        [
            self.link.deadline(),
            self.flush.due(),
            beat,
            self.contents.next_retry(),
        ]
        .into_iter()
        .flatten()
        .min()
    }

    /// Returns the credential for content downloads and uploads; empty before the first welcome.
    pub fn http_token(&self) -> String {
        let token = self.token().unwrap_or_default();
        crate::group::with_proof(token, &self.config.secret)
    }

    /// Returns the session token, which resumes this session.
    pub fn token(&self) -> Option<&str> {
        match &self.config.credential {
            Credential::Session { token, .. } => Some(token),
            Credential::Invite(_) => None,
        }
    }

    /// Returns the key that assignments have to be signed with.
    pub fn signing_key(&self) -> &VerifyingKey {
        self.keys.first()
    }

    /// Returns the server's limits; `None` before the first welcome.
    pub const fn limits(&self) -> Option<WorkerLimits> {
        self.limits
    }

    /// Returns the current status, for display.
    pub fn status(&self, now: Reading) -> Status {
        let counts = self.batches.counts();
        Status {
            link: self.link.status(),
            worker: self.config.worker.clone(),
            is_time_known: self.clock.now(now).is_some(),
            is_paused: self.is_paused,
            queued: counts.queued,
            running: counts.running,
            undisposed: counts.finished,
            disposed: self.disposed,
            counted: self.counted,
            refused: self.refused,
        }
    }

    fn send_hello(&mut self, now: Reading, entropy: &mut dyn Entropy) {
        let challenge = self.request_time(now, entropy);
        self.link.opened(now.mono.plus(HELLO_TIMEOUT_MS));
        // Credit follows the status, or the server would assign work before it knows the device's limits.
        self.credit_sent = if self.worker_status.is_some() {
            0
        } else {
            self.credit()
        };
        self.status_sent = None;
        self.slots_sent = self.config.slots;
        self.was_hidden = self.config.device.is_hidden();
        let hello = Hello {
            version: ProtocolVersion::CURRENT,
            credential: self.config.credential.clone(),
            worker: self.config.worker.clone(),
            secret: self.config.secret.clone(),
            slots: self.config.slots,
            credit: self.credit_sent,
            device: self.config.device.clone(),
            self_test: self.config.self_test.clone(),
            challenge,
            held: self.batches.held(|_| true),
        };
        self.send(&ToServer::Hello(Box::new(hello)));
        if self.config.arithmetic != 0 {
            self.send(&ToServer::Arithmetic(self.config.arithmetic));
        }
        self.send_status();
        self.send_credit();
    }

    fn request_time(&mut self, now: Reading, entropy: &mut dyn Entropy) -> Nonce {
        let challenge = Nonce::from_bytes(entropy.bytes16());
        self.clock.ask(challenge, now);
        challenge
    }

    fn disconnected(&mut self, now: Reading, entropy: &mut dyn Entropy) {
        self.parked.clear();
        self.revoked_early.clear();
        self.flush = Flush::default();
        if let Some(window) = &mut self.window {
            *window = Window::default();
        }
        self.link.closed(now.mono, self.is_dormant(), entropy);
    }

    fn is_dormant(&self) -> bool {
        self.worker_status.as_ref().is_some_and(|it| it.is_dormant)
    }

    fn received(&mut self, now: Reading, frame: &[u8], entropy: &mut dyn Entropy) {
        if !self.link.is_open() {
            return;
        }
        self.last_received = now;
        let message = wire::decode(frame, MAX_FRAME_BYTES);
        match message.and_then(|message| self.check_order(message)) {
            Ok(ToWorker::Welcome(welcome)) => self.welcomed(now, *welcome),
            Ok(ToWorker::Time(signed)) => self.time_received(now, *signed, entropy),
            Ok(ToWorker::Assign(assign)) => {
                let queued = self.queued();
                self.assigned(now, *assign, false, entropy);
                if let Some(bytes) = frame.len().checked_div(self.queued() - queued) {
                    self.attempt_bytes = bytes as u64;
                }
            }
            Ok(ToWorker::Disposed(disposed)) => {
                for entry in disposed {
                    let forgotten = self.batches.forget(entry.range);
                    self.disposed += forgotten.finished as u64;
                    if entry.disposition == Disposition::Durable {
                        self.counted.add(Totals {
                            shards: forgotten.succeeded as u64,
                            compute_us: forgotten.run_us,
                        });
                    }
                }
            }
            Ok(ToWorker::Revoke(ranges)) => self.revoked(&ranges),
            // The error is ignored: a worker that already has the new key cannot verify the announcement.
            Ok(ToWorker::Key(announcement)) => drop(self.keys.accept(&announcement)),
            Ok(ToWorker::Briefing(briefing)) => self.notice(Notice::Briefing(briefing)),
            Ok(ToWorker::Pause(pause)) => self.notice(Notice::Pause(pause)),
            Ok(ToWorker::ScriptEnded(script)) => self.notice(Notice::ScriptEnded(script)),
            Ok(ToWorker::Echo(number)) => self.echoed(now, number),
            Ok(ToWorker::Draining) => self.notice(Notice::Draining),
            Ok(ToWorker::Renewed(renewed)) => {
                self.keep_token(renewed.token);
                self.notice(Notice::Renewed);
            }
            Ok(ToWorker::Bye {
                reason,
                retry_after_ms,
            }) => {
                self.dismissed(now, reason, retry_after_ms);
            }
            Err(error) => {
                self.notice(Notice::BadFrame(error));
                self.actions.push_back(Action::Disconnect);
            }
        }
    }

    /// Checks message order: one welcome per hello, and no work before it.
    fn check_order(&self, message: ToWorker) -> Result<ToWorker, WireError> {
        let is_due = match &message {
            ToWorker::Welcome(_) | ToWorker::Key(_) => !self.link.is_joined(),
            ToWorker::Bye { .. } => true,
            ToWorker::Time(_)
            | ToWorker::Briefing(_)
            | ToWorker::Pause(_)
            | ToWorker::ScriptEnded(_)
            | ToWorker::Echo(_)
            | ToWorker::Draining
            | ToWorker::Assign(_)
            | ToWorker::Disposed(_)
            | ToWorker::Revoke(_)
            | ToWorker::Renewed(_) => self.link.is_joined(),
        };
        is_due.then_some(message).ok_or(WireError::OutOfOrder)
    }

    fn welcomed(&mut self, now: Reading, welcome: Welcome) {
        let identity = Identity {
            worker: welcome.worker.clone(),
            session: welcome.session,
        };
        if self.identity.as_ref() != Some(&identity) {
            self.abandon_everything();
        }
        self.identity = Some(identity);
        self.config.worker = welcome.worker;
        self.keep_token(welcome.token);
        self.limits = Some(welcome.limits);
        self.config.slots = self.config.slots.min(welcome.limits.max_slots.max(1));
        self.link.joined();
        self.next_beat = now.mono.plus(BEAT_INTERVAL_MS);
        self.notice(Notice::Joined);
        self.notice(Notice::Pause(welcome.pause));
        self.send_tickets(&welcome.unknown);
        self.batches.resend_finished();
    }

    /// Stores the session `token` as the credential for later reconnects. If the worker joined with an invite, that
    /// invite is kept as a second credential, to be tried if the server rejects the token.
    fn keep_token(&mut self, token: String) {
        let session = Credential::Session {
            token,
            resume: true,
        };
        if let invite @ Credential::Invite(_) =
            std::mem::replace(&mut self.config.credential, session)
        {
            self.config.fallback = Some(invite);
        }
    }

    fn send_tickets(&mut self, unknown: &[Nonce]) {
        let tickets: Vec<SignedLeaf> = unknown
            .iter()
            .filter_map(|nonce| self.batches.ticket(*nonce))
            .collect();
        for frame in tickets.chunks(MAX_TICKETS_PER_FRAME) {
            self.send(&ToServer::Tickets(frame.to_vec()));
        }
    }

    fn dismissed(&mut self, now: Reading, reason: ByeReason, retry_after_ms: Option<u32>) {
        let has_token = matches!(self.config.credential, Credential::Session { .. });
        match (reason, &mut self.config.fallback) {
            (ByeReason::SessionUnknown, Some(invite @ Credential::Invite(_))) if has_token => {
                self.config.credential = invite.clone();
                self.abandon_everything();
                self.link.retry_at(now.mono);
            }
            (ByeReason::Unauthorized(_), Some(token @ Credential::Session { .. }))
                if !has_token =>
            {
                self.config.credential = token.clone();
                self.config.fallback = None;
                self.link.retry_at(now.mono);
            }
            (reason, _) => {
                match retry_after_ms {
                    Some(ms) => self.link.retry_at(now.mono.plus(u64::from(ms))),
                    None => {
                        self.abandon_everything();
                        self.link.stop(StopReason::Dismissed(reason.clone()));
                    }
                }
                self.notice(Notice::Dismissed(reason));
            }
        }
        self.actions.push_back(Action::Disconnect);
    }

    fn finished(&mut self, now: Reading, results: Vec<(AttemptId, ShardResult)>) {
        let mut longest_us = 0;
        for (attempt, result) in results {
            longest_us = longest_us.max(result.duration_us);
            self.batches.finish(attempt, result);
        }
        if let Some(us) = self.batches.take_pace(now.mono, self.config.slots) {
            self.shard_us = Some(self.shard_us.map_or(us, |old| 0.8 * old + 0.2 * us));
        }
        let counts = self.batches.counts();
        if counts.queued + counts.running == 0 {
            return self.flush.hurry(now.mono);
        }
        let turns = counts.queued / usize::from(self.config.slots.max(1));
        let queued_us = turns as f64 * self.shard_us.unwrap_or_default();
        self.flush.plan(now.mono, longest_us, queued_us as u64);
    }

    fn give_back(&mut self, attempts: &[AttemptId], reason: RejectionReason) {
        let ranges = wire::to_ranges(attempts.iter().copied());
        for range in &ranges {
            self.batches.forget(*range);
        }
        self.refuse(&ranges, reason);
    }

    fn fetched(&mut self, now: Reading, hash: Digest32, text: Option<&str>) {
        let Some(reason) = self.contents.fetched(hash, text, now.mono) else {
            return;
        };
        if reason == RejectionReason::WrongContent {
            self.refused += 1;
            let detail = format!("fetched content does not match its hash {hash}");
            self.notice(Notice::Rejected { reason, detail });
        }
        let withdrawn = self.batches.withdraw_needing(hash);
        self.refuse(&wire::to_ranges(withdrawn), reason);
    }

    /// Sends zero credit first, so that the server does not reassign the returned attempts to this worker.
    fn pause(&mut self) {
        self.is_paused = true;
        if self.link.is_joined() {
            self.send_credit();
        }
        let waiting = self.batches.withdraw_all_waiting();
        self.refuse(&wire::to_ranges(waiting), RejectionReason::Stopped);
    }

    fn stop_running(&mut self) {
        let running = self.batches.running();
        self.give_back(&running, RejectionReason::Stopped);
        self.stop(running);
    }

    fn refuse_job(&mut self, job: JobId) {
        if self.refused_jobs.len() == MAX_REFUSED_JOBS {
            self.refused_jobs.pop_front();
        }
        self.refused_jobs.push_back(job);
        let waiting = self.batches.withdraw_job(job);
        self.refuse(&wire::to_ranges(waiting), RejectionReason::JobRefused);
        let running = self.batches.running_of(job);
        self.give_back(&running, RejectionReason::JobRefused);
        self.stop(running);
    }

    fn leave(&mut self) {
        if self.link.is_joined() {
            self.send(&ToServer::Leave);
        }
        self.abandon_everything();
        self.link.stop(StopReason::Left);
        self.actions.push_back(Action::Disconnect);
    }

    /// Forgets all attempts and results: they belong to a session that is over.
    fn abandon_everything(&mut self) {
        let running = self.batches.running();
        self.batches = Batches::default();
        self.parked.clear();
        self.revoked_early.clear();
        self.flush = Flush::default();
        self.stop(running);
    }

    fn stop(&mut self, attempts: Vec<AttemptId>) {
        if !attempts.is_empty() {
            self.actions.push_back(Action::Stop(attempts));
        }
    }

    fn refuse_envelope(&mut self, error: &EnvelopeError, claimed: Option<AttemptRange>) {
        self.refused += 1;
        self.notice(Notice::Rejected {
            reason: error.reason(),
            detail: error.to_string(),
        });
        self.send_joined(&ToServer::Rejected(vec![Rejected {
            range: claimed,
            reason: error.reason(),
        }]));
    }

    fn refuse(&mut self, ranges: &[AttemptRange], reason: RejectionReason) {
        if ranges.is_empty() {
            return;
        }
        let rejections = ranges
            .iter()
            .map(|range| Rejected {
                range: Some(*range),
                reason,
            })
            .collect();
        self.send_joined(&ToServer::Rejected(rejections));
    }

    fn notice(&mut self, notice: Notice) {
        self.actions.push_back(Action::Notice(notice));
    }

    fn send_joined(&mut self, message: &ToServer) {
        if self.link.is_joined() {
            self.send(message);
        }
    }

    fn send(&mut self, message: &ToServer) {
        self.actions.push_back(Action::Send(wire::encode(message)));
    }
}
