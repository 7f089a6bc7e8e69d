//! One job on [different browsers](crate::browsers): the wait for second opinions, and the lessons of a rescue.

use shared::browser::Incompatibility;
use shared::ids::WorkerId;
use shared::wire::ShardResult;

use super::Job;
use crate::browsers::{BrowserKind, BrowserRecords, Prospect, describe, generation, prefers_later};
use crate::candidates::{Active, Opinions};
use crate::checks::ResultSource;
use crate::config::MAX_REFUSERS;
use crate::event::DeviceIdentity;
use crate::pending_shards::{Holder, KeptFailure, MemoryRecord};

/// The interval of [`Job::review_browsers`], in milliseconds.
pub(crate) const REVIEW_MS: u64 = 1_000;

/// The total time for which a job waits for second opinions of a poor and of a fair [`Prospect`] without a rescue, in
/// milliseconds. A device that never reports looks like one with a long shard, so only time can tell them apart.
const POOR_WAIT_MS: u64 = 5_000;
pub(crate) const FAIR_WAIT_MS: u64 = 600_000;

/// A job reports its wait for a failed shard once no value has come for this many milliseconds, plus this many typical
/// run times.
const QUIET_MS: u64 = 5_000;
const QUIET_RUNS: u64 = 4;

/// Workers that are set aside get another try after this many milliseconds, since the rescue may have been a lie.
const SET_ASIDE_MS: u64 = 15_000;

/// Each rescuing browser can add an attempt to every shard that fails everywhere.
const MAX_RESCUERS: usize = 3;

/// A sharded job may keep many failures, so larger ones lose their console lines.
const MAX_KEPT_BYTES: u64 = 16 * 1024;

#[derive(Debug, Default)]
pub(super) struct Compatibility {
    pub(super) records: BrowserRecords,
    /// A shard may be waiting for a second opinion.
    pub(super) is_waiting: bool,
    /// A shard that has failed may still be open.
    pub(super) has_failures: bool,
    /// The error of a shard that has failed on several devices, or awaits an opinion, as of the last review.
    pub(super) open_error: Option<String>,
    /// The error of the latest device that gave up loading the job.
    pub(super) abandoned_load: Option<String>,
    /// The time spent on waits with a limit since the last rescue, in milliseconds.
    waited_ms: u64,
    /// The time since the first of the workers was set aside, and since the last returned value. Reviews advance them.
    set_aside_ms: u64,
    since_value_ms: u64,
    /// The time for which this node still leaves the job to one with a newer browser, in milliseconds.
    deferral_ms: u64,
}

impl Job {
    /// Returns the browsers that cannot run the job, on any node.
    pub(super) fn incompatibilities(&self) -> Vec<Incompatibility> {
        let mut all = self.compatibility.records.incompatibilities();
        if let Some(shared) = &self.shared {
            Incompatibility::merge(&mut all, &shared.elsewhere().incompatible);
        }
        all
    }

    pub(crate) const fn has_abandoned_load(&self) -> bool {
        self.compatibility.abandoned_load.is_some()
    }

    /// Records that a shard has returned a value on `browser`.
    pub(crate) fn note_value(&mut self, browser: BrowserKind) {
        self.compatibility.since_value_ms = 0;
        for worker in self.compatibility.records.note_value(browser) {
            self.exclusions.set_aside.remove(worker);
        }
    }

    /// Compares an attempt's outcome with those of the same shard on other browsers.
    pub(super) fn compare_browsers(
        &mut self,
        shard: u64,
        from: ResultSource<'_>,
        result: &ShardResult,
    ) {
        let ResultSource { worker, device, .. } = from;
        if result.has_returned() {
            self.note_value(device.browser);
            self.exclusions.set_aside.remove(worker);
            let failed = self.pending_shards.witnesses(shard).to_vec();
            if !failed.is_empty() {
                self.note_rescue(shard, device, &failed);
                self.pending_shards.set_awaits_opinion(shard, false);
            }
            return;
        }
        if result.is_load_timeout() {
            self.compatibility.abandoned_load = Some(describe(result));
        }
        self.compatibility
            .records
            .note_failure(worker, device, result);
        if let Some(voter) = self.pending_shards.devices(shard).first() {
            self.note_rescue(shard, *voter, &[device]);
        }
        self.set_aside_if_unable(worker, device.browser);
    }

    fn note_rescue(&mut self, shard: u64, by: DeviceIdentity, failed: &[DeviceIdentity]) {
        // A shard that both fails and succeeds on one browser says nothing about browsers.
        if self.exclusions.needs_verifier(by) || failed.iter().any(|it| it.browser == by.browser) {
            return;
        }
        self.compatibility.waited_ms = 0;
        let rescuers = &mut self.exclusions.rescuers;
        if rescuers.len() < MAX_RESCUERS && !rescuers.contains(&by.browser) {
            rescuers.push(by.browser);
        }
        let kept = self.pending_shards.kept_failure(shard);
        for device in failed {
            let own = kept.filter(|it| it.browser == device.browser);
            self.compatibility
                .records
                .blame(device.browser, own.map(|it| &it.result));
        }
    }

    /// Spares a worker that has just failed further shards, while other browsers deliver results that count.
    fn set_aside_if_unable(&mut self, worker: &WorkerId, browser: BrowserKind) {
        if self.compatibility.records.is_unable(browser)
            && self.completed_count > self.failed_shards
            && self.compatibility.since_value_ms < SET_ASIDE_MS
            && self.exclusions.set_aside.len() < MAX_REFUSERS
        {
            self.exclusions.set_aside.insert(worker.clone());
        }
    }

    /// Sets aside a worker that does not answer, if the job has another. Returns whether it is set aside.
    pub(crate) fn set_aside_unless_last(&mut self, worker: &WorkerId, active: &Active) -> bool {
        let candidates = self.candidates(active).for_checks();
        let may = candidates.has_other(std::slice::from_ref(worker))
            && self.exclusions.set_aside.len() < MAX_REFUSERS;
        if may {
            self.exclusions.set_aside.insert(worker.clone());
        }
        may
    }

    /// Whether the job delivers nothing while a worker has a shard that has failed on the others.
    pub(super) fn is_held_by_failure(&self) -> bool {
        let run_ms = self.speed.shard_us().unwrap_or(0) / 1000;
        let quiet_ms = QUIET_MS.saturating_add(QUIET_RUNS.saturating_mul(run_ms));
        self.compatibility.open_error.is_some() && self.compatibility.since_value_ms >= quiet_ms
    }

    /// Whether a failure on `device` that would be final needs a second opinion first. `memory` includes that failure.
    pub(super) fn wants_opinion(
        &self,
        shard: u64,
        (device, memory): (DeviceIdentity, MemoryRecord),
        active: &Active,
    ) -> bool {
        let mut failed = self.pending_shards.witnesses(shard).to_vec();
        if !failed.contains(&device) {
            failed.push(device);
        }
        let opinions = Opinions {
            failed: &failed,
            voted: self.pending_shards.devices(shard),
            needs_two: self.reducer.is_some(),
            too_little_mb: memory.too_little_mb(),
        };
        self.awaited(opinions, active).is_some()
    }

    /// Returns the prospect of the best second opinion, if the job still waits for it.
    pub(super) fn awaited(&self, opinions: Opinions<'_>, active: &Active) -> Option<Prospect> {
        let candidates = self.candidates(active).for_checks();
        let Compatibility {
            records, waited_ms, ..
        } = &self.compatibility;
        // The browsers that run the job are awaited even if they have left, or the others would fail all the rest.
        let is_hopeless = candidates
            .failed_browsers(opinions)
            .all(|it| records.has_only_failed(it));
        let rescuers = self.exclusions.rescuers.iter().filter(|_| is_hopeless);
        let prospects = rescuers.filter_map(|it| candidates.prospect_on(*it, opinions));
        let best = prospects
            .chain(candidates.best_prospect(opinions))
            .chain(self.remote_prospect(opinions, active))
            .max()?;
        let limit_ms = match best {
            Prospect::Poor => POOR_WAIT_MS,
            Prospect::Fair => FAIR_WAIT_MS.max(self.timeout_ms),
            Prospect::Good => u64::MAX,
        };
        (*waited_ms < limit_ms).then_some(best)
    }

    /// Whether another node has a newer browser than any here. Shards move only that way, so none goes in circles. A job
    /// with requirements stays, because that browser's device may not meet them.
    fn has_newer_node(&self, active: &Active) -> bool {
        self.is_multi_node()
            && !self.exclusions.required_for_checks().is_demanding()
            && generation(active.remote_browser) > generation(active.newest_browser())
    }

    fn runs_elsewhere(&self) -> bool {
        let elsewhere = self.shared.as_ref().map(|it| it.elsewhere());
        elsewhere.is_some_and(|it| it.completed > it.failed)
    }

    /// Returns the prospect on another node. Moving there is costly, so only a good one counts, and it is lowered until
    /// that node has shown that it takes the job.
    fn remote_prospect(&self, opinions: Opinions<'_>, active: &Active) -> Option<Prospect> {
        let prospect = self
            .candidates(active)
            .prospect_on(active.remote_browser, opinions);
        (prospect == Some(Prospect::Good) && self.has_newer_node(active)).then(|| {
            match self.runs_elsewhere() {
                true => Prospect::Good,
                false => Prospect::Fair,
            }
        })
    }

    /// Whether this node should release its shards, and claim none.
    pub(crate) fn is_left_to_newer_node(&self, active: &Active) -> bool {
        self.has_newer_node(active)
            && (self.compatibility.deferral_ms > 0 || !self.candidates(active).has_other(&[]))
    }

    /// Leaves the job to a node with a newer browser while only that can give a second opinion.
    fn review_deferral(&mut self, active: &Active) {
        let is_remote = |(_, opinions): (u64, Opinions<'_>)| {
            self.remote_prospect(opinions, active).is_some()
                && self.candidates(active).best_prospect(opinions).is_none()
        };
        if self.pending_shards.open_opinions().any(is_remote) {
            self.compatibility.deferral_ms = SET_ASIDE_MS;
        }
        if self.compatibility.deferral_ms == 0 {
            return;
        }
        self.compatibility.deferral_ms -= REVIEW_MS;
        if !self.runs_elsewhere() {
            self.compatibility.waited_ms += REVIEW_MS;
        } else if self.compatibility.records.blame_all_without_value()
            && let Some(shared) = &mut self.shared
        {
            shared.has_unpublished_stats = true;
        }
    }

    /// Keeps the failure of a shard that is tried again.
    pub(super) fn keep_failure(
        &mut self,
        shard: u64,
        (from, by): (ResultSource<'_>, Holder),
        mut result: ShardResult,
    ) {
        let is_sharded = self.reducer.is_some();
        if is_sharded
            && result.row_bytes() > MAX_KEPT_BYTES
            && let Some(details) = &mut result.details
        {
            let dropped = std::mem::take(&mut details.logs).len() as u32;
            details.dropped_logs = details.dropped_logs.saturating_add(dropped);
        }
        let failure = KeptFailure {
            result,
            worker: from.worker.clone(),
            browser: from.device.browser,
            by,
            needs_two: is_sharded,
        };
        self.pending_shards.keep_failure(shard, failure);
    }

    /// Returns the `last` failure of a shard, unless it would hide a more relevant one from another browser.
    pub(super) fn final_failure(
        &self,
        shard: u64,
        browser: BrowserKind,
        mut last: ShardResult,
    ) -> ShardResult {
        let Some(kept) = self.pending_shards.kept_failure(shard) else {
            return last;
        };
        let mut earlier = kept.result.clone();
        match prefers_later((kept.browser, &mut earlier), (browser, &mut last)) {
            true => last,
            false => earlier,
        }
    }

    pub(crate) fn needs_review(&self) -> bool {
        self.is_open()
            && (self.needs_browser_review() || self.awaits_devices() || self.has_excused())
    }

    pub(crate) fn needs_browser_review(&self) -> bool {
        self.compatibility.is_waiting
            || self.compatibility.deferral_ms > 0
            || !self.exclusions.set_aside.is_empty()
    }

    /// Whether a shard may be waiting for the devices that have not run it yet.
    pub(crate) fn awaits_devices(&self) -> bool {
        self.compatibility.has_failures || self.has_dispute()
    }

    /// Gives workers that were set aside another try, and accepts the failures for which no second opinion is coming.
    pub(crate) fn review_browsers(&mut self, active: &Active) {
        self.review_deferral(active);
        let state = &mut self.compatibility;
        state.since_value_ms += REVIEW_MS;
        state.set_aside_ms += REVIEW_MS;
        if state.set_aside_ms >= SET_ASIDE_MS || self.exclusions.set_aside.is_empty() {
            state.set_aside_ms = 0;
            self.exclusions.set_aside.clear();
        }
        let open = self.pending_shards.open_opinions();
        let open: Vec<_> = open
            .map(|(shard, it)| (shard, self.awaited(it, active)))
            .collect();
        let worst = open.iter().filter_map(|(_, prospect)| *prospect).min();
        self.compatibility.is_waiting = worst.is_some();
        if worst.is_some_and(|it| it < Prospect::Good) {
            self.compatibility.waited_ms += REVIEW_MS;
        }
        for (shard, prospect) in open {
            if prospect.is_none() && !self.is_ending {
                self.accept_kept_failure(shard);
            }
        }
        self.compatibility.has_failures = self.pending_shards.has_open_failures();
        let failure = self.pending_shards.likely_failure();
        self.compatibility.open_error = failure.map(|it| describe(&it.result));
    }
}
