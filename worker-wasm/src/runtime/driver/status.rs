//! Status reports to the page.

use shared::session::{LinkStatus, StopReason};
use shared::time::{Millis, Reading};

use super::{Runtime, SECOND_MS};
use crate::messages::{FromRuntime, LinkView, RuntimeStatus};
use crate::runtime::account;

impl Runtime {
    /// Sends the status to the page, if one is due and it has changed.
    pub(super) fn show_status(&mut self, now: Reading) {
        if self.status_due.is_none_or(|due| due > now.mono) {
            return;
        }
        self.last_status = now.mono;
        self.status_due = None;
        let Some(status) = self.status(now) else {
            return;
        };
        if self.shown.as_ref() != Some(&status) {
            self.notify(&FromRuntime::Status(status.clone()));
            self.shown = Some(status);
        }
    }

    pub(super) fn status(&self, now: Reading) -> Option<RuntimeStatus> {
        let session = self.session.as_ref()?;
        let status = session.status(now);
        let has_stopped = matches!(status.link, LinkStatus::Stopped(_));
        let count = |n: usize| u32::try_from(n).unwrap_or(u32::MAX);
        Some(RuntimeStatus {
            link: self.link_view(status.link, now.mono),
            is_time_known: status.is_time_known,
            slots: self.pool.slots(),
            running: count(status.running),
            queued: count(status.queued),
            uploading: count(self.uploads.count()),
            unconfirmed: count(status.undisposed),
            done: status.counted.shards,
            run_ms: status.counted.compute_us / 1000,
            uptime_s: (now.mono.since(self.joined_at) / SECOND_MS) as u32,
            pause: self.governor.pause_view(now),
            is_finishing: self.governor.is_finishing(),
            cores: self.cores,
            memory_mb: self.pool.used_memory_mb(),
            has_runaway_code: self.pool.has_runaway_code()
                || (has_stopped && self.pool.may_outlive_frame()),
            has_gpu_overrun: self.gpu.has_overrun,
            is_loading: self.pool.is_loading(now.mono) || !session.downloading().is_empty(),
            abandoned_load_s: self.pool.abandoned_load_ms().map(|ms| ms / SECOND_MS),
            reached_limit_kb: self.reached_limit_kb(),
            day: self.day,
            day_bytes: account::used(),
            jobs: self.jobs(now.mono),
            ended: self.ended_job(now.mono),
        })
    }

    pub(super) fn link_view(&self, link: LinkStatus, now: Millis) -> LinkView {
        match link {
            LinkStatus::Connecting => LinkView::Connecting,
            LinkStatus::Joined => LinkView::Joined,
            LinkStatus::Waiting { until } => LinkView::Waiting {
                retry_in_ms: u32::try_from(until.since(now)).unwrap_or(u32::MAX),
                reason: self.bye.clone(),
            },
            LinkStatus::Stopped(StopReason::Left) => LinkView::Left,
            LinkStatus::Stopped(StopReason::Dismissed(reason)) => LinkView::Dismissed(reason),
        }
    }
}
