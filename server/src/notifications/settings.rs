//! Notification settings.

use std::time::Duration;

use sdk::Webhook;

use crate::settings::{int_as, secret, settings};

const WEEK_SEC: u64 = 7 * 24 * 3600;

settings! {
    /// The receiver of notifications, and when it gets one.
    #[derive(Debug, Clone)]
    pub struct NotificationSettings: "Notifications";

    /// URL that gets one line of text by POST, as ntfy takes it, when long work ends or has no device.
    NOTIFY_URL = "", secret("an http or https URL such as https://ntfy.sh/TOPIC", webhook) => webhook: Option<Webhook>;
    /// The end of a job or script run is announced if it has taken longer than this, in seconds.
    NOTIFY_LONG_SEC = "300", int_as(1, WEEK_SEC, seconds) => long: Duration;
    /// Running work is announced once it has had no device for this long, in seconds.
    NOTIFY_NO_DEVICE_SEC = "600", int_as(1, WEEK_SEC, seconds) => no_device: Duration;
}

/// The inner `None` means unset.
fn webhook(text: &str) -> Option<Option<Webhook>> {
    match text {
        "" => Some(None),
        url => Webhook::parse(url).map(Some),
    }
}

const fn seconds(seconds: u64) -> Option<Duration> {
    Some(Duration::from_secs(seconds))
}
