//! A worker's last reported status: executors, cached files and limits.

use shared::ids::JobId;
use shared::time::Millis;

use crate::candidates::Limits;
use crate::event::{Environment, WorkerStatus};

/// Maximum entries kept of each list in a report, which bounds the cost of a lookup.
const MAX_ENTRIES: usize = 64;

/// The last report. A worker that never reports has no limits and no warm executors.
#[derive(Debug, Default)]
pub(crate) struct Status {
    report: Option<Box<WorkerStatus>>,
    /// The last time at which a report that listed a loading executor was replaced.
    loaded_at: Option<Millis>,
}

impl Status {
    pub(crate) fn replace(&mut self, mut report: Box<WorkerStatus>, now: Millis) {
        if !self.loading().is_empty() {
            self.loaded_at = Some(now);
        }
        report.warm.truncate(MAX_ENTRIES);
        for list in [&mut report.loading, &mut report.files] {
            list.truncate(MAX_ENTRIES);
            list.sort_unstable();
            list.dedup();
        }
        report.uploading.truncate(MAX_ENTRIES);
        self.report = Some(report);
    }

    pub(crate) fn limits(&self) -> Limits {
        self.report.as_ref().map_or(Limits::NONE, |report| Limits {
            memory_mb: report.memory_mb,
            data_left: report.data_left,
        })
    }

    pub(crate) fn warm(&self) -> &[(Environment, u32)] {
        self.report.as_ref().map_or(&[], |report| &report.warm)
    }

    pub(crate) fn loading(&self) -> &[Environment] {
        self.report.as_ref().map_or(&[], |report| &report.loading)
    }

    pub(crate) fn is_warm(&self, environment: Environment) -> bool {
        self.warm().iter().any(|(warm, _)| *warm == environment)
    }

    /// Whether the environment is loading, and no executor can run its shards meanwhile.
    pub(crate) fn is_only_loading(&self, environment: Environment) -> bool {
        self.loading().contains(&environment) && !self.is_warm(environment)
    }

    /// Whether the worker spends time on the job that is not run time.
    pub(crate) fn is_loading_or_uploading(&self, job: JobId, environment: Environment) -> bool {
        self.report.as_ref().is_some_and(|report| {
            report.loading.contains(&environment) || report.uploading.contains(&job)
        })
    }

    /// The last time at which an executor may have been loading.
    pub(crate) fn last_loading(&self, now: Millis) -> Option<Millis> {
        match self.loading() {
            [] => self.loaded_at,
            _ => Some(now),
        }
    }
}
