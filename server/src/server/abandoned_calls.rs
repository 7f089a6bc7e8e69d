//! Background task that handles jobs of function calls whose client has disappeared. Such a job first gets lower
//! priority than the other jobs of its API key, and is later cancelled.

use std::time::Duration;

use scheduler::Command;
use shared::ids::JobId;

use crate::app::App;
use crate::cluster::rpc::RpcRequest;
use crate::dispatch::Overloaded;

/// A job gets lower priority when no client has waited for its results for this long, or for half of the setting
/// `CALLS_ABANDONED_SEC` if that is shorter.
const YIELD_AFTER: Duration = Duration::from_secs(300);
/// The longest interval between checks for abandoned jobs. A job may keep its low priority for this long after its
/// client has returned.
const MAX_INTERVAL: Duration = Duration::from_secs(10);

/// Runs until dropped.
pub(super) async fn watch(app: App) {
    loop {
        tokio::time::sleep(MAX_INTERVAL.min(app.jobs.calls_abandoned / 10)).await;
        if let Err(error) = check(&app).await {
            tracing::debug!(%error, "cannot look for abandoned calls; will retry");
        }
    }
}

async fn check(app: &App) -> Result<(), Overloaded> {
    let yielding = unfollowed(app, YIELD_AFTER.min(app.jobs.calls_abandoned / 2)).await?;
    app.dispatch.set_yielding(yielding).await;
    for job in unfollowed(app, app.jobs.calls_abandoned).await? {
        tracing::info!(job.id = %job, "cancelling calls that no client has followed for CALLS_ABANDONED_SEC");
        app.dispatch.control(job, Command::Abandon).await?;
    }
    Ok(())
}

/// Lists the jobs of function calls whose results no client has waited for, on any server node, during the last `time`.
async fn unfollowed(app: &App, time: Duration) -> Result<Vec<JobId>, Overloaded> {
    let mut jobs = app.dispatch.unfollowed(time).await?;
    if !jobs.is_empty() {
        let request = RpcRequest::Unfollowed(time);
        for elsewhere in app.node_client.ask::<Vec<JobId>>(&request).await {
            jobs.retain(|job| elsewhere.contains(job));
        }
    }
    Ok(jobs)
}
