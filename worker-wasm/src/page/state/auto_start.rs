//! The conditions under which a page starts or reloads without a touch.

use shared::wire::ByeReason;

use crate::page::blocked::BlockedReason;
use crate::page::leaks;

/// The progress of this page load towards an automatic start.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(in crate::page) enum AutoStart {
    /// The volunteer has not chosen it, or must consent again.
    #[default]
    Off,
    /// Earlier page loads have crashed.
    BackingOff,
    Due,
}

/// Whether a fresh page may overcome what has stopped this one. No decision of a person is overcome that way.
pub(super) fn is_transient(
    blocked_reason: Option<&BlockedReason>,
    bye: Option<&ByeReason>,
) -> bool {
    use ByeReason::{Full, ProtocolViolation, ShuttingDown, TooSlow, UnsupportedVersion};
    match blocked_reason {
        Some(BlockedReason::OpenSandbox(open)) => !leaks::are_found(open),
        Some(reason) => matches!(reason, BlockedReason::RuntimeBroke | BlockedReason::BadKey),
        None => matches!(
            bye,
            Some(Full | ProtocolViolation | ShuttingDown | TooSlow | UnsupportedVersion)
        ),
    }
}
