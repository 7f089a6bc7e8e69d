//! Deletion of the call jobs and results that a client no longer needs.

use std::collections::BTreeMap;

use futures_util::future::join_all;
use scheduler::Command;
use shared::ids::JobId;
use store::Receipt;

use crate::api::jobs::{archive, control};
use crate::app::App;
use crate::http::problem::ApiError;

/// Well below the length of the database's write queue.
const JOBS_AT_ONCE: usize = 32;

/// The `release` and `received` fields of a request. Jobs of other keys are ignored.
pub(super) struct Cleanup {
    pub(super) app: App,
    pub(super) owner: String,
    pub(super) released: Vec<JobId>,
    pub(super) received: BTreeMap<JobId, u64>,
}

impl Cleanup {
    /// Runs at the next tick. Whatever cannot be deleted then is left to expire.
    pub(super) fn defer(self) {
        if self.released.is_empty() && self.received.is_empty() {
            return;
        }
        tokio::spawn(async move {
            self.app.clock.next_tick().await;
            if let Err(error) = self.run().await {
                tracing::debug!(?error, "cannot delete acknowledged results");
            }
        });
    }

    /// Fails if an acknowledgement was not stored, so that the client repeats it.
    pub(super) async fn run(self) -> Result<(), ApiError> {
        for jobs in self.released.chunks(JOBS_AT_ONCE) {
            let outcomes = join_all(jobs.iter().map(|job| self.release(*job))).await;
            for error in outcomes.into_iter().filter_map(Result::err) {
                tracing::debug!(?error, "cannot release a job");
            }
        }
        for jobs in Vec::from_iter(&self.received).chunks(JOBS_AT_ONCE) {
            let acknowledged = jobs.iter().map(|&(job, seq)| self.acknowledge(*job, *seq));
            join_all(acknowledged)
                .await
                .into_iter()
                .collect::<Result<(), _>>()?;
        }
        Ok(())
    }

    async fn acknowledge(&self, job: JobId, seq: u64) -> Result<(), ApiError> {
        let (app, owner) = (&self.app, self.owner.clone());
        if app
            .storage
            .acknowledge(job, owner, Receipt::Through(seq))
            .await?
        {
            app.dispatch.drop_events(job).await;
        }
        Ok(())
    }

    /// Cancels and deletes a call job.
    async fn release(&self, job: JobId) -> Result<(), ApiError> {
        let app = &self.app;
        let Some(stored) = app.store.job(job).await? else {
            return Ok(());
        };
        if stored.owner != self.owner || !stored.spec.is_calls() {
            return Ok(());
        }
        if stored.outcome.is_none() {
            app.dispatch.control(job, Command::Cancel).await?;
            control::settled(app, job, u64::MAX).await?;
        }
        archive::delete(app.clone(), job).await
    }
}
