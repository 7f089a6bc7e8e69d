//! Background task that follows the deletion of expired jobs, which the database's writer does on any node.

use std::time::{Duration, Instant};

use crate::app::App;
use crate::http::problem::ApiError;

const MIN_INTERVAL: Duration = Duration::from_secs(2);
const MAX_INTERVAL: Duration = Duration::from_secs(60);
/// Counting reads an index entry for each finished job, so the pause is at least this many times the time it took.
const BACKOFF: u32 = 50;

/// Runs until dropped. Returns at once if jobs are kept forever.
pub(super) async fn follow(app: App) {
    while app.job_retention.is_some() {
        let began = Instant::now();
        match recount(&app).await {
            // The inputs and result files of those jobs need not wait for the next periodic check.
            Ok(true) => app.storage.remove_expired().await,
            Ok(false) => {}
            Err(error) => tracing::debug!(?error, "cannot count the finished jobs; will retry"),
        }
        let pause = (BACKOFF * began.elapsed()).clamp(MIN_INTERVAL, MAX_INTERVAL);
        tokio::time::sleep(pause).await;
    }
}

/// Returns whether the counts have changed. A job that ends meanwhile may be miscounted until the next call.
async fn recount(app: &App) -> Result<bool, ApiError> {
    let ended = app.store.ended_jobs(0).await?;
    Ok(app.dispatch.recount(ended).await?)
}
