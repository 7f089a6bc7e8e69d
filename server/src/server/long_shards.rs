//! Background task for long-running shards: it stores their output, shares their progress with other server nodes, and
//! removes obsolete checkpoints.
//!
//! It also updates the estimates of the jobs' remaining time.

use std::time::Duration;

use crate::api::jobs::logs;
use crate::app::App;
use crate::http::problem::ApiError;

const INTERVAL: Duration = Duration::from_secs(1);

/// Runs until it is dropped.
pub(super) async fn run(app: App) {
    loop {
        tokio::time::sleep(INTERVAL).await;
        logs::store_pending(&app).await;
        refresh(&app).await;
    }
}

/// Must run once before workers are admitted, so that they resume from the stored checkpoints.
pub(super) async fn refresh(app: &App) {
    let refreshed = async {
        let stored = app.store.checkpoints().await?;
        let refreshed = app.dispatch.refresh_long_shards(stored).await?;
        app.node_client.broadcast_progress(refreshed.progress).await;
        if !refreshed.obsolete.is_empty() {
            app.store.remove_checkpoints(refreshed.obsolete).await?;
        }
        Ok::<(), ApiError>(())
    };
    if let Err(error) = refreshed.await {
        tracing::debug!(?error, "cannot refresh the checkpoints; will retry");
    }
}
