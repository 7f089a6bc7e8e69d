//! The daily data limit, and the status that tells the server about it and about the executors.

use shared::ids::{Digest32, JobId};
use shared::job::{FeatureSet, environment_id, file_list_id};
use shared::limits::MAX_STATUS_ENTRIES;
use shared::session::Input;
use shared::time::Reading;
use shared::wire::WorkerStatus;

use super::Runtime;
use crate::rules::is_past_data_cap;
use crate::runtime::traffic::daily_limit_mb;
use crate::runtime::work::Work;

/// Beyond the limit, a job still runs if its items and results are smaller than this, in bytes each.
pub(super) const LIGHT_BYTES: usize = 4096;

/// The number of file lists, and of jobs with large results, that are remembered.
const MAX_RECENT: usize = 8;

impl Runtime {
    /// The daily limit in MB; `None` if there is none, or the volunteer has chosen to compute anyway.
    fn data_limit_mb(&self, now: Reading) -> Option<u32> {
        let own_mb = self.governor.settings.data_cap_mb;
        let is_unmetered = self.join_request.as_ref().is_some_and(|it| it.is_unmetered);
        let limit_mb = daily_limit_mb(own_mb, self.device.save_data == Some(true), is_unmetered)?;
        let is_overridden =
            is_past_data_cap(own_mb, self.traffic.bytes) && self.governor.pause_view(now).is_none();
        (!is_overridden).then_some(limit_mb)
    }

    /// The daily limit in MB, if it is reached or has prevented a transfer.
    pub(super) fn reached_limit_mb(&self, now: Reading) -> Option<u32> {
        self.data_limit_mb(now).filter(|it| {
            self.traffic.left_of(*it) == 0 || self.binding_limit == Some((self.traffic.day, *it))
        })
    }

    pub(super) fn update_allowance(&self, now: Reading) {
        let left = self
            .data_limit_mb(now)
            .map(|it| self.traffic.exactly_left_of(it));
        self.allowance.left.set(left);
    }

    /// Tells the session of a transfer that does not fit into the limit, and remembers it for the page.
    pub(super) fn refuse_transfer(&mut self, now: Reading, rejection: Input) {
        self.binding_limit = self.data_limit_mb(now).map(|it| (self.traffic.day, it));
        self.input(now, rejection);
    }

    /// Whether the data limit forbids this work.
    pub(super) fn is_over_limit(&self, now: Reading, work: &Work) -> bool {
        let item_bytes = work.items.as_ref().map_or(0, |items| items.len());
        let is_heavy =
            item_bytes > LIGHT_BYTES * work.shards.len() || self.heavy_jobs.contains(&work.job);
        is_heavy
            && self
                .data_limit_mb(now)
                .is_some_and(|it| self.traffic.left_of(it) == 0)
    }

    pub(super) fn note_heavy(&mut self, job: JobId) {
        remember(&mut self.heavy_jobs, job);
    }

    /// Remembers a file list whose files have been downloaded.
    pub(super) fn note_file_list(&mut self, hash: Digest32) {
        remember(&mut self.file_lists, file_list_id(hash));
    }

    /// Passes the status to the session if it has changed. Returns whether it has.
    pub(super) fn update_worker_status(&mut self, now: Reading) -> bool {
        let Some(session) = &self.session else {
            return false;
        };
        let mut status = WorkerStatus {
            files: self.file_lists.clone(),
            uploading: self.uploads.jobs(),
            memory_mb: self.memory.job_mb,
            features: self
                .features
                .with_gpu(self.gpu.is_offered())
                .with(FeatureSet::MEMORY_HIDDEN, self.memory.is_hidden),
            data_left: self.data_limit_mb(now).map(|it| self.traffic.left_of(it)),
            ..self.pool.status(now.mono)
        };
        for job in session.downloading() {
            let environment = environment_id(job.job, job.task.environment_digest());
            if status.loading.len() < MAX_STATUS_ENTRIES && !status.loading.contains(&environment) {
                status.loading.push(environment);
            }
        }
        let has_changed = self.worker_status.as_ref() != Some(&status);
        if has_changed {
            self.worker_status = Some(status.clone());
            self.input(now, Input::Status(status));
        }
        has_changed
    }
}

fn remember<T: PartialEq>(recent: &mut Vec<T>, entry: T) {
    if !recent.contains(&entry) {
        if recent.len() == MAX_RECENT {
            recent.remove(0);
        }
        recent.push(entry);
    }
}
