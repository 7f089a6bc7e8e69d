//! Results of programs have no bound of their own but their key's share of the room for what people store. Where that is
//! taken, such jobs wait instead of losing what they computed.

use std::time::Duration;

use scheduler::QuotaExceeded;

use crate::app::App;

/// Between two looks. What comes in between is far less than what stays free of the disk.
const LOOK_INTERVAL: Duration = Duration::from_secs(2);

/// Has jobs wait while there is no room for their results, and go on when there is.
pub(crate) async fn watch(app: App) {
    let claim = |key: &str| app.client_keys.claim_to_make(key.to_owned());
    let mut told = QuotaExceeded::NOBODY;
    loop {
        match app.storage.lack_of_room(&claim).await {
            Ok(lack) if lack != told => {
                if lack == QuotaExceeded::AtAll {
                    tracing::warn!("there is no room for more results; jobs that have some wait");
                } else if lack != QuotaExceeded::NOBODY {
                    tracing::warn!(
                        "results of a key have taken its share of the room; its jobs that have some wait"
                    );
                }
                app.dispatch.tell_results_full(lack.clone()).await;
                told = lack;
            }
            Ok(_) => {}
            Err(error) => tracing::debug!(%error, "what results take is not known"),
        }
        tokio::time::sleep(LOOK_INTERVAL).await;
    }
}
