//! Background task that cancels the calls of clients that have disappeared.

use scheduler::Command;
use shared::ids::JobId;

use crate::app::App;
use crate::cluster::rpc::RpcRequest;
use crate::dispatch::Overloaded;

/// Checks per `CALLS_ABANDONED_SEC`.
const CHECKS: u32 = 10;

/// Runs until dropped.
pub(super) async fn cancel(app: App) {
    loop {
        tokio::time::sleep(app.jobs.calls_abandoned / CHECKS).await;
        if let Err(error) = cancel_once(&app).await {
            tracing::debug!(%error, "cannot look for abandoned calls; will retry");
        }
    }
}

async fn cancel_once(app: &App) -> Result<(), Overloaded> {
    let mut jobs = app.dispatch.unfollowed(app.jobs.calls_abandoned).await?;
    if jobs.is_empty() {
        return Ok(());
    }
    for elsewhere in app
        .node_client
        .ask::<Vec<JobId>>(&RpcRequest::Unfollowed)
        .await
    {
        jobs.retain(|job| elsewhere.contains(job));
    }
    for job in jobs {
        tracing::info!(job.id = %job, "cancelling calls that no client has followed for CALLS_ABANDONED_SEC");
        app.dispatch.control(job, Command::Cancel).await?;
    }
    Ok(())
}
