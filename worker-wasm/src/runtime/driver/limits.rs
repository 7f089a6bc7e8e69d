//! The daily data limit, and the status that tells the server about it and about the executors.

use shared::features::FeatureSet;
use shared::ids::Digest32;
use shared::job::{environment_id, file_list_id};
use shared::limits::MAX_STATUS_ENTRIES;
use shared::pause::PauseCause;
use shared::session::Input;
use shared::time::Reading;
use shared::wire::WorkerStatus;

use super::Runtime;
use crate::runtime::account;
use crate::runtime::contents::suspend_downloads;
use crate::runtime::traffic::{KB, daily_limit_kb, reported_left};

/// The number of file lists that are remembered.
const MAX_RECENT: usize = 8;

impl Runtime {
    /// The daily limit in kB, whether or not the volunteer has chosen to compute anyway.
    fn chosen_limit_kb(&self) -> Option<u32> {
        let own_kb = self.governor.settings.data_cap_kb;
        let is_unmetered = self.join_request.as_ref().is_some_and(|it| it.is_unmetered);
        daily_limit_kb(own_kb, self.device.save_data == Some(true), is_unmetered)
    }

    /// The daily limit in kB; `None` if there is none, or the volunteer has chosen to compute anyway.
    fn data_limit_kb(&self) -> Option<u32> {
        self.chosen_limit_kb()
            .filter(|_| !self.governor.is_overridden(PauseCause::DataCap))
    }

    pub(super) fn is_data_spent(&self) -> bool {
        self.chosen_limit_kb()
            .is_some_and(|it| reported_left(it, account::used()) == 0)
    }

    /// The daily limit in kB, if it is reached or has prevented a transfer.
    pub(super) fn reached_limit_kb(&self) -> Option<u32> {
        self.data_limit_kb()
            .filter(|it| self.is_data_spent() || self.binding_limit == Some((self.day, *it)))
    }

    /// Tells the account of the day and of the limit.
    pub(super) fn apply_data_limit(&self) {
        account::set_limit(self.day, self.data_limit_kb().map(|it| u64::from(it) * KB));
    }

    /// Remembers for the page that the limit has prevented a transfer.
    pub(super) fn note_binding_limit(&mut self) {
        self.binding_limit = self.data_limit_kb().map(|it| (self.day, it));
    }

    /// Remembers a file list whose files have been downloaded.
    pub(super) fn note_file_list(&mut self, hash: Digest32) {
        let id = file_list_id(hash);
        if !self.file_lists.contains(&id) {
            if self.file_lists.len() == MAX_RECENT {
                self.file_lists.remove(0);
            }
            self.file_lists.push(id);
        }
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
            data_left: self
                .data_limit_kb()
                .map(|it| reported_left(it, account::used())),
            pause: self.governor.pause_view(now).map(|it| it.cause),
            is_dormant: self.is_dormant(now),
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
            suspend_downloads(status.is_dormant);
            self.worker_status = Some(status.clone());
            self.input(now, Input::Status(status));
        }
        has_changed
    }
}
