//! The final frames of a worker connection, which carry the close reason.

use axum::extract::ws::{CloseFrame, Utf8Bytes, close_code};
use shared::wire::{self, ByeReason, ToWorker};
use store::random;

/// Encodes the final frame, which tells the worker why it is disconnected.
pub(super) fn frame(reason: ByeReason) -> Vec<u8> {
    wire::encode(&ToWorker::Bye {
        retry_after_ms: retry_after_ms(&reason),
        reason,
    })
}

/// Converts the reason to a WebSocket close frame.
pub(super) fn close_frame(reason: &ByeReason) -> CloseFrame {
    CloseFrame {
        code: close_code(reason),
        reason: Utf8Bytes::from_static(""),
    }
}

/// Returns the delay before a worker may reconnect, with jitter because many may be closed at once.
fn retry_after_ms(reason: &ByeReason) -> Option<u32> {
    let around = |ms: u32| ms + random::below(u64::from(ms)) as u32;
    match reason {
        ByeReason::Unauthorized(_)
        | ByeReason::SessionUnknown
        | ByeReason::ForeignWorkerId
        | ByeReason::UnsupportedVersion
        | ByeReason::Replaced
        | ByeReason::Banned => None,
        ByeReason::ProtocolViolation => Some(around(10_000)),
        ByeReason::TooSlow => Some(around(1_000)),
        ByeReason::Full => Some(around(5_000)),
        ByeReason::ShuttingDown => Some(around(1_000)),
    }
}

fn close_code(reason: &ByeReason) -> u16 {
    match reason {
        ByeReason::Unauthorized(_)
        | ByeReason::SessionUnknown
        | ByeReason::ForeignWorkerId
        | ByeReason::ProtocolViolation
        | ByeReason::Banned => close_code::POLICY,
        ByeReason::UnsupportedVersion => close_code::PROTOCOL,
        ByeReason::Replaced | ByeReason::ShuttingDown => close_code::RESTART,
        ByeReason::TooSlow | ByeReason::Full => close_code::AGAIN,
    }
}
