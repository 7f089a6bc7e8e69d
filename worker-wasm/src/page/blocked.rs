//! Reasons that keep a device from joining.

/// Why nothing can be started here.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum BlockedReason {
    NoInvite,
    /// The server does not let anybody in with the invite, for this reason.
    DeadInvite(String),
    /// The browser lacks this.
    OldBrowser(&'static str),
    BadKey,
    /// The invite names another key.
    OtherKey,
    /// The server has another key than when the page was opened.
    KeyChanged,
    /// These things were not blocked.
    OpenSandbox(Vec<String>),
    RuntimeBroke,
}
