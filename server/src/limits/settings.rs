//! Configurable size and rate limits.

use std::time::Duration;

use shared::limits::{MAX_SAFE_INTEGER, MIN_FRAME_BYTES};

use super::windows::RateLimit;
use crate::settings::{DAY_MS, MIB, int, millis, settings, size};

settings! {
    /// Limits per address and per connection.
    #[derive(Debug, Clone, Copy)]
    pub struct LimitSettings: "Limits";

    /// Maximum size of a request body, in bytes; raised automatically to fit the limits on code and args.
    REQUEST_BODY_LIMIT = "128kb", size(1, 1024 * MIB) => body_bytes: usize;
    /// Length of the API rate limit window, in milliseconds.
    API_RATE_LIMIT_WINDOW_MS = "60000", millis(1000, DAY_MS) => api_window: Duration;
    /// Maximum API requests per address and window; loopback is exempt.
    API_RATE_LIMIT_MAX = "1200", int(1, MAX_SAFE_INTEGER) => api_calls: u64;
    /// Maximum size of a worker's frame, in bytes; raised automatically if a result or the protocol needs more.
    WS_MAX_PAYLOAD = "262144", int(1, 1024 * MIB) => frame_bytes: usize;
    /// Maximum worker connections per address that have not yet sent a valid hello.
    WS_MAX_CONNECTIONS_PER_IP = "20", int(1, MAX_SAFE_INTEGER) => greeting_per_address: usize;
    /// Maximum messages per worker connection in WS_MESSAGE_WINDOW_MS.
    WS_MAX_MESSAGES_PER_WINDOW = "9007199254740991", int(1, MAX_SAFE_INTEGER) => messages: u64;
    /// Length of the message rate limit window, in milliseconds.
    WS_MESSAGE_WINDOW_MS = "10000", millis(1, DAY_MS) => message_window: Duration;
}

/// Overhead of a frame and the result envelope, on top of the result's value.
const FRAME_SLACK_BYTES: usize = 64 * 1024;
/// Overhead of a submission, on top of code and args.
const BODY_SLACK_BYTES: usize = 4 * 1024;
/// JSON writes one byte as six at most (`\u0000`).
const JSON_ESCAPE_FACTOR: usize = 6;

impl LimitSettings {
    /// API rate limit per address.
    pub(crate) const fn api_rate(&self) -> RateLimit {
        RateLimit {
            max: self.api_calls,
            window: self.api_window,
        }
    }

    /// Message rate limit per connection.
    pub(crate) const fn message_rate(&self) -> RateLimit {
        RateLimit {
            max: self.messages,
            window: self.message_window,
        }
    }

    /// Returns the body limit, raised to fit a submission with `of_job` bytes of code and args.
    pub(crate) fn max_body_bytes(&self, of_job: usize) -> usize {
        let needed = JSON_ESCAPE_FACTOR * of_job + BODY_SLACK_BYTES;
        self.body_bytes.max(needed)
    }

    /// Returns the frame limit, raised to fit a result of `of_result` bytes.
    pub(crate) fn max_frame_bytes(&self, of_result: usize) -> usize {
        let needed = (of_result + FRAME_SLACK_BYTES).max(MIN_FRAME_BYTES);
        self.frame_bytes.max(needed)
    }
}
