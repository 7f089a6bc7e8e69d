//! Backlog of uncommitted changes.

use shared::ids::JobId;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Backlog {
    /// The database has fallen behind, so no more results are accepted from workers for now.
    pub(super) is_too_large: bool,
    /// The job whose writes are being retried, because the database has rejected even the one that marks it failed.
    pub(super) stuck: Option<JobId>,
}

impl Backlog {
    /// Logs when a job has become stuck or unstuck since `before`.
    pub(super) fn log_stuck_change(self, before: Self) {
        match (before.stuck, self.stuck) {
            (_, Some(job)) if before.stuck != self.stuck => tracing::error!(
                job.id = %job,
                "the database rejects all writes for a job, including its failure; retrying while other jobs continue"
            ),
            (Some(job), None) => {
                tracing::warn!(job.id = %job, "the rejected writes of a job are now stored");
            }
            (_, Some(_)) | (None, None) => {}
        }
    }
}
