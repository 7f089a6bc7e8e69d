//! Enforcement of the storage quota on results. A job whose key is over its quota waits instead of losing results.

use std::time::Duration;

use scheduler::QuotaExceeded;

use crate::app::App;

/// Polling interval. The results that arrive meanwhile take far less than the disk space that is kept free.
const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// Tells the dispatcher whenever the storage quota is reached or freed, so that jobs wait or resume.
pub(crate) async fn watch(app: App) {
    let mut reported = (QuotaExceeded::NOBODY, false);
    loop {
        let exceeded = app.storage.exceeded_quota(&*app.client_keys).await;
        let is_disk_full = app.storage.metrics().full == Some(http_api::StorageLimit::Disk);
        match exceeded {
            Ok(lack) if lack != reported.0 || is_disk_full != reported.1 => {
                if lack != QuotaExceeded::NOBODY && is_disk_full {
                    tracing::warn!(
                        "the disk of DATA_DIR is nearly full; jobs that store results wait until space is freed"
                    );
                } else if matches!(lack, QuotaExceeded::Total(_)) {
                    tracing::warn!(
                        "storage quota reached (STORAGE_MAX_BYTES); jobs that store results wait until space is freed"
                    );
                } else if lack != QuotaExceeded::NOBODY {
                    tracing::warn!(
                        "a key has reached its share of the storage quota; its jobs that store results wait until space is freed"
                    );
                }
                app.dispatch
                    .set_quota_exceeded(lack.clone(), is_disk_full)
                    .await;
                reported = (lack, is_disk_full);
            }
            Ok(_) => {}
            Err(error) => tracing::debug!(%error, "cannot read the size of stored results"),
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
