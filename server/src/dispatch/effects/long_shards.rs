//! Grants workers access to the checkpoints of long-running shards, and tracks the progress that those shards report.

use scheduler::{CheckpointAccess, Scheduler};
use shared::envelope::LeafJob;
use shared::ids::JobId;
use shared::task::Task;
use store::ListedCheckpoint;
use store::nodes::NodeId;

use super::EffectRunner;
use crate::dispatch::long_shards::Refreshed;
use crate::dispatch::mailbox::CheckpointRequest;

impl EffectRunner {
    pub(in crate::dispatch) fn checkpoint_access(
        &mut self,
        request: CheckpointRequest,
        scheduler: &Scheduler,
    ) -> Option<CheckpointAccess> {
        let CheckpointRequest {
            session,
            job,
            shard,
            is_upload,
        } = request;
        let access = scheduler.checkpoint_access(session, job, shard)?;
        let now = self.parts.clock.mono();
        (!is_upload || self.checkpoints.allow_upload((job, shard), session, now)).then_some(access)
    }

    /// Tells the worker which jobs of an assignment have checkpoints for it to fetch.
    pub(super) fn mark_resumable(&self, jobs: &mut [LeafJob]) {
        if self.checkpoints.is_empty() {
            return;
        }
        for job in jobs {
            if let Task::Program(task) = &mut job.task {
                let mut shards = job.shards.iter();
                task.resumes = shards.any(|(shard, _)| self.checkpoints.has(job.job, shard.0));
            }
        }
    }

    pub(in crate::dispatch) fn refresh_long_shards(
        &mut self,
        stored: &[ListedCheckpoint],
        scheduler: &Scheduler,
    ) -> Refreshed {
        let now = self.parts.clock.mono();
        self.checkpoints.refresh(stored, now);
        let local = scheduler.reported_progress();
        self.jobs.refresh_progress(|job, progress| {
            let completed = || scheduler.job(job).map_or(0, |it| it.progress.completed);
            progress.refresh(local.get(&job).copied(), completed, now)
        });
        let obsolete = stored
            .iter()
            .filter(|it| it.has_job_ended || scheduler.is_complete(it.job, it.shard));
        Refreshed {
            obsolete: obsolete.map(|it| (it.job, it.shard)).collect(),
            progress: local.into_iter().collect(),
        }
    }

    pub(in crate::dispatch) fn note_remote_progress(
        &mut self,
        node: NodeId,
        jobs: Vec<(JobId, f64)>,
    ) {
        for (job, sum) in jobs {
            if let Some(job) = self.jobs.get_mut(job) {
                job.progress.note_remote(node, sum, self.parts.clock.mono());
            }
        }
    }

    pub(in crate::dispatch) fn done_shards(&self, job: JobId) -> Option<f64> {
        self.jobs.get(job)?.progress.done
    }
}
