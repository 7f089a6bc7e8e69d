//! Timer-driven and change-driven messages: due results, heartbeats and credit.

use super::types::{Action, Entropy};
use super::window::{WINDOW_BYTES, Window};
use super::{MAX_FRAME_BYTES, Session};
use crate::limits::{
    BEAT_INTERVAL_MS, DORMANT_TIME_RESYNC_MS, LONG_SILENCE_MS, MAX_ATTEMPTS_PER_LEAF,
    MAX_SILENCE_MS, MAX_UNDISPOSED_BYTES, MAX_UNDISPOSED_RESULTS, TIME_RESYNC_MS,
};
use crate::time::Reading;
use crate::wire::{self, Held, Stage, ToServer};

/// Number of buffered results that triggers an immediate send.
const FLUSH_ROWS: usize = 512;
/// Heartbeats list running attempts only if the sandbox responded this recently.
const ALIVE_MS: u64 = 15_000;

/// Credit for each slot that suffices until the first results of a new job have raised it.
const AMPLE_PER_SLOT: u64 = 16;

impl Session {
    /// Performs the work that timers or state changes have made due. Runs after every input.
    pub(super) fn housekeeping(&mut self, now: Reading, entropy: &mut dyn Entropy) {
        if let Some(action) = self.link.tick(now.mono) {
            self.actions.push_back(action);
        }
        let files = self.batches.files_ahead(self.contents.known());
        let is_read = |hash| files.contains(&hash);
        while let Some(file) = self.contents.surplus_file(is_read) {
            self.actions.push_back(Action::ForgetFile(file));
        }
        self.contents.want_files(&files, now.mono);
        let due = self.contents.due_fetches(now.mono, self.link.is_joined());
        self.actions.extend(due);
        self.contents
            .shrink(|hash| is_read(hash) || self.batches.needs(hash));
        if !self.link.is_joined() {
            return;
        }
        let silence_ms = now.since(self.last_received);
        if silence_ms >= MAX_SILENCE_MS {
            self.last_received = now;
            self.actions.push_back(Action::Disconnect);
            return;
        }
        let should_probe = silence_ms >= LONG_SILENCE_MS && self.clock.now(now).is_some();
        let max_age_ms = match self.is_dormant() {
            true => DORMANT_TIME_RESYNC_MS,
            false => TIME_RESYNC_MS,
        };
        if should_probe || self.clock.needs_sync(now, max_age_ms) {
            self.sync(now, entropy);
        }
        self.send_status();
        self.flush_if_due(now);
        self.beat_if_due(now);
        self.send_slots();
        self.send_device();
        self.send_credit();
    }

    pub(super) fn sync(&mut self, now: Reading, entropy: &mut dyn Entropy) {
        let challenge = self.request_time(now, entropy);
        self.send(&ToServer::Sync { challenge });
    }

    fn flush_if_due(&mut self, now: Reading) {
        let is_due = self.flush.due().is_some_and(|at| at <= now.mono);
        if !is_due && self.batches.unsent() < FLUSH_ROWS && !self.batches.must_resend() {
            return;
        }
        if !self.is_window_full() {
            self.drop_unaffordable_results();
        }
        let counts = self.batches.counts();
        let is_busy = counts.queued + counts.running > 0;
        self.flush.done(now.mono, is_busy);
        let most = self
            .limits
            .map_or(MAX_FRAME_BYTES, |limits| limits.max_frame_bytes as usize);
        let wanted = match self.window {
            Some(_) => most.min(WINDOW_BYTES as usize),
            None => most,
        };
        while !self.is_window_full()
            && let Some(results) = self.batches.unsent_frame(wanted, most)
        {
            let frame = wire::encode(&ToServer::Results(results));
            let probe = self
                .window
                .as_mut()
                .and_then(|it| it.note_sent(frame.len()));
            self.spend_on_results(frame.len() as u64);
            self.actions.push_back(Action::Send(frame));
            if let Some(number) = probe {
                self.send(&ToServer::Probe(number));
            }
        }
    }

    fn is_window_full(&self) -> bool {
        self.window.as_ref().is_some_and(Window::is_full)
    }

    pub(super) fn echoed(&mut self, now: Reading, number: u64) {
        if self.is_window_full() {
            self.flush.hurry(now.mono);
        }
        if let Some(window) = &mut self.window {
            window.note_echo(number);
        }
    }

    fn beat_if_due(&mut self, now: Reading) {
        if now.mono < self.next_beat {
            return;
        }
        self.next_beat = now.mono.plus(BEAT_INTERVAL_MS);
        if self.is_dormant() {
            return;
        }
        let is_alive = now.mono.since(self.alive_at) <= ALIVE_MS;
        let held: Vec<Held> = self.batches.held(|stage| match stage {
            Stage::Running => is_alive,
            Stage::Queued | Stage::Finished => true,
        });
        self.send(&ToServer::Beat { held });
    }

    pub(super) fn send_status(&mut self) {
        if self.status_sent != self.worker_status
            && let Some(status) = self.worker_status.clone()
        {
            self.status_sent = Some(status.clone());
            self.send(&ToServer::Status(Box::new(status)));
        }
    }

    fn send_slots(&mut self) {
        let slots = self.config.slots;
        if self.slots_sent != slots {
            self.slots_sent = slots;
            self.send(&ToServer::Slots { slots });
        }
    }

    fn send_device(&mut self) {
        let device = &self.config.device;
        if self.was_hidden != device.is_hidden() {
            self.was_hidden = device.is_hidden();
            self.send(&ToServer::Device(Box::new(device.clone())));
        }
    }

    pub(super) fn send_credit(&mut self) {
        let credit = self.credit();
        let (old, new) = (self.credit_sent, credit);
        if (old == 0) != (new == 0) || new > old.saturating_mul(2) || new < old / 2 {
            self.credit_sent = new;
            self.send(&ToServer::Credit { limit: new });
        }
    }

    /// Returns how many attempts this worker is willing to hold: as many as it can start within half of their lifetime,
    /// up to a fixed cap and its data limit, but at least one per slot. Returns 0 while it is paused or has too many
    /// undisposed results.
    pub(super) fn credit(&self) -> u32 {
        let is_full = self.batches.counts().finished >= MAX_UNDISPOSED_RESULTS
            || self.batches.finished_bytes() >= MAX_UNDISPOSED_BYTES;
        if self.is_paused || is_full {
            return 0;
        }
        let slots = u64::from(self.config.slots);
        let by_pace = match (self.shard_us, self.batches.lifetime_ms()) {
            (Some(us), Some(lifetime_ms)) => {
                (lifetime_ms as f64 * 500.0 / us.max(1.0)) as u64 * slots
            }
            // Between jobs, ample credit stays as it is, which saves two frames for each job.
            (Some(_), None) if u64::from(self.credit_sent) >= AMPLE_PER_SLOT * slots => {
                self.credit_sent.into()
            }
            (_, _) => u64::MAX,
        };
        let most = (2 * MAX_ATTEMPTS_PER_LEAF) as u64 + slots;
        let credit = by_pace.min(self.affordable_credit());
        u32::try_from(credit.clamp(slots, most)).expect("most fits u32")
    }
}
