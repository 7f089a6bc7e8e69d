//! Background task that stores timelines and deletes expired sessions and idempotency records.

use std::time::Duration;

use shared::time::UnixMillis;

use crate::api::timelines::save;
use crate::app::App;
use crate::dispatch::Due;

const INTERVAL: Duration = Duration::from_secs(1);
const INTERVALS_PER_EXPIRY: u64 = 60;

/// Runs until dropped.
pub(super) async fn run(app: App) {
    loop {
        let kept_ms = app
            .job_retention
            .map_or(u64::MAX, |it| it.as_millis() as u64);
        let since = UnixMillis(app.clock.running().0.saturating_sub(kept_ms));
        match app.store.expire_sessions(since).await {
            Ok(0) => {}
            Ok(count) => tracing::info!(
                count,
                "deleted script runs after their retention (RESULT_RETENTION_DAYS), or above their key's limit"
            ),
            Err(error) => tracing::debug!(%error, "cannot delete expired sessions; will retry"),
        }
        if let Err(error) = app.store.expire_responses().await {
            tracing::debug!(%error, "cannot delete expired idempotency records; will retry");
        }
        for _ in 0..INTERVALS_PER_EXPIRY {
            tokio::time::sleep(INTERVAL).await;
            if let Err(error) = save(&app, Due::Scheduled).await {
                tracing::debug!(?error, "cannot store timelines; will retry");
            }
        }
    }
}
