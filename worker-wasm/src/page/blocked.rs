//! Reasons that keep a device from joining.

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum BlockedReason {
    NoInvite,
    /// The server rejects the invite, with this reason code.
    DeadInvite(String),
    /// The browser lacks this feature.
    OldBrowser(&'static str),
    BadKey,
    /// The invite names a different signing key than the server's.
    OtherKey,
    /// The server's signing key differs from the one that this device has worked for.
    KeyChanged,
    /// The self-test failed on these probes.
    OpenSandbox(Vec<String>),
    RuntimeBroke,
}
