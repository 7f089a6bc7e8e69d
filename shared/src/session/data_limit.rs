//! The daily data limit, as far as it concerns frames. The driver keeps the account, and asks it for all other transfers.

use super::Session;
use super::types::Notice;
use crate::ids::{AttemptId, Digest32};
use crate::wire::{self, RejectionReason};

/// Results may exceed the limit by this many bytes in all, so that the shards which run when it is reached are not lost.
pub(super) const RESULT_MARGIN_BYTES: u64 = 250_000;

impl Session {
    /// Sets the bytes that the daily data limit leaves; `None` without a limit.
    pub fn set_data_left(&mut self, bytes: Option<u64>) {
        self.data_left = bytes;
        if bytes.is_none_or(|it| it >= RESULT_MARGIN_BYTES) {
            self.result_margin = RESULT_MARGIN_BYTES;
        }
    }

    /// Takes a frame of results from the bytes that are left, and then from the margin.
    pub(super) const fn spend_on_results(&mut self, bytes: u64) {
        if let Some(left) = &mut self.data_left {
            self.result_margin = self
                .result_margin
                .saturating_sub(bytes.saturating_sub(*left));
            *left = left.saturating_sub(bytes);
        }
    }

    /// Returns the attempts whose results are about to be sent, for the first time or again, but do not fit.
    pub(super) fn drop_unaffordable_results(&mut self) {
        if let Some(left) = self.data_left {
            let attempts = self.batches.unsent_beyond(left + self.result_margin);
            self.results_over_limit(&attempts);
        }
    }

    /// Also returns the waiting attempts of the same jobs, whose results would be computed in vain.
    pub(super) fn results_over_limit(&mut self, attempts: &[AttemptId]) {
        let jobs = attempts.iter().filter_map(|it| self.batches.job_of(*it));
        let mut jobs = Vec::from_iter(jobs);
        jobs.dedup();
        let mut attempts = attempts.to_vec();
        for job in jobs {
            attempts.extend(self.batches.withdraw_job(job));
        }
        if !attempts.is_empty() {
            self.give_back(&attempts, RejectionReason::DataLimit);
            self.notice(Notice::OverDataLimit);
        }
    }

    pub(super) fn fetch_over_limit(&mut self, hash: Digest32) {
        self.contents.give_up(hash);
        let mut attempts = self.batches.withdraw_reading(hash);
        attempts.extend(self.batches.withdraw_needing(hash));
        self.refuse(&wire::to_ranges(attempts), RejectionReason::DataLimit);
        self.notice(Notice::OverDataLimit);
    }

    /// Returns the credit whose assignments fit into the limit, since those arrive unasked. It is a quarter of what
    /// would fit, because the server hears of a lower credit only once it has halved.
    pub(super) fn affordable_credit(&self) -> u64 {
        let fitting = self
            .data_left
            .and_then(|left| left.checked_div(4 * self.attempt_bytes));
        fitting.unwrap_or(u64::MAX)
    }
}
