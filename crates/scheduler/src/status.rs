//! A worker's last reported status: executors, cached files and limits.

use shared::features::FeatureSet;
use shared::ids::JobId;
use shared::time::Millis;

use crate::candidates::Limits;
use crate::event::{Environment, WorkerStatus};
use crate::group::Group;
use crate::resources::Resources;

/// Maximum entries kept of each list in a report, which bounds the cost of a lookup.
const MAX_ENTRIES: usize = 64;

/// The last report. A worker that never reports has no limits, and is scheduled without affinity.
#[derive(Debug)]
pub(crate) struct Status {
    /// The worker's group, which no report changes.
    group: Option<Group>,
    report: Option<Box<WorkerStatus>>,
    /// The last time at which a report that listed a loading executor was replaced.
    loaded_at: Option<Millis>,
}

impl Status {
    pub(crate) const fn new(group: Option<Group>) -> Self {
        Self {
            group,
            report: None,
            loaded_at: None,
        }
    }

    /// Returns the previous status.
    pub(crate) fn replace(&mut self, mut report: Box<WorkerStatus>, now: Millis) -> Self {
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
        Self {
            group: self.group,
            report: self.report.replace(report),
            loaded_at: None,
        }
    }

    pub(crate) fn limits(&self) -> Limits {
        let report = self.report.as_deref();
        Limits {
            resources: Resources {
                group: self.group,
                memory_mb: report.map_or(u32::MAX, |it| it.memory_mb),
                features: report.map_or(FeatureSet::NONE, |it| it.features),
                ..Resources::default()
            },
            data_left: report.and_then(|it| it.data_left),
        }
    }

    pub(crate) fn warm(&self) -> &[(Environment, u32)] {
        self.report.as_ref().map_or(&[], |report| &report.warm)
    }

    pub(crate) fn loading(&self) -> &[Environment] {
        self.report.as_ref().map_or(&[], |report| &report.loading)
    }

    pub(crate) fn uploading(&self) -> &[JobId] {
        self.report.as_ref().map_or(&[], |report| &report.uploading)
    }

    pub(crate) fn files(&self) -> &[Environment] {
        self.report.as_ref().map_or(&[], |report| &report.files)
    }

    pub(crate) const fn is_reported(&self) -> bool {
        self.report.is_some()
    }

    /// The measured start time of a warm environment, in milliseconds.
    pub(crate) fn start_ms(&self, environment: Environment) -> Option<u32> {
        let found = self.warm().iter().find(|(warm, _)| *warm == environment);
        found.map(|(_, ms)| *ms)
    }

    /// Whether the worker is known to have no executor for the environment.
    pub(crate) fn lacks(&self, environment: Environment) -> bool {
        self.is_reported() && self.start_ms(environment).is_none()
    }

    /// Whether the environment is loading, and no executor can run its shards meanwhile.
    pub(crate) fn is_only_loading(&self, environment: Environment) -> bool {
        self.loading().contains(&environment) && self.lacks(environment)
    }

    /// Whether the worker spends time on the job that is not run time.
    pub(crate) fn is_loading_or_uploading(&self, job: JobId, environment: Environment) -> bool {
        self.report.as_ref().is_some_and(|report| {
            report.loading.contains(&environment) || report.uploading.contains(&job)
        })
    }

    pub(crate) fn is_transferring(&self) -> bool {
        let report = self.report.as_ref();
        report.is_some_and(|it| !it.loading.is_empty() || !it.uploading.is_empty())
    }

    /// The last time at which an executor may have been loading.
    pub(crate) fn last_loading(&self, now: Millis) -> Option<Millis> {
        match self.loading() {
            [] => self.loaded_at,
            _ => Some(now),
        }
    }
}
