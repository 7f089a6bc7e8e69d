//! systemd notifications: readiness, watchdog and stopping.
//!
//! Nothing is sent without systemd, or if the unit does not ask for them.

use std::time::Duration;

use sd_notify::NotifyState;

use crate::dispatch::Dispatch;

/// Notifies systemd that connections are accepted.
pub(crate) fn ready() {
    notify(&[NotifyState::Ready]);
}

/// Notifies systemd of the shutdown and its maximum duration, because an operator may allow more than the unit does.
pub(crate) fn stopping(most: Duration) {
    let most = u32::try_from(most.as_micros()).unwrap_or(u32::MAX);
    notify(&[NotifyState::Stopping, NotifyState::ExtendTimeoutUsec(most)]);
}

/// Pings the watchdog (`WatchdogSec`) as long as the dispatcher responds. An unwritable database is no reason to
/// restart: it recovers by itself, and workers keep their results meanwhile.
pub(crate) async fn ping_watchdog(dispatch: Dispatch) {
    let Some(limit) = sd_notify::watchdog_enabled() else {
        return std::future::pending().await;
    };
    let mut beats = tokio::time::interval(pace(limit));
    loop {
        beats.tick().await;
        if dispatch.capacity().await.is_ok() {
            notify(&[NotifyState::Watchdog]);
        }
    }
}

/// Returns the ping interval: three pings per watchdog timeout.
fn pace(limit: Duration) -> Duration {
    (limit / 3).max(Duration::from_millis(1))
}

/// Sends a notification. Errors are ignored, because they only mean that systemd is not listening.
fn notify(what: &[NotifyState<'_>]) {
    let _ = sd_notify::notify(what);
}
