//! The page's overall mode.

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Mode {
    Preparing,
    Blocked,
    Ready,
    Connecting,
    Checking,
    Idle,
    Running,
    Paused,
    Finishing,
    Reconnecting,
    Left,
    Dismissed,
}

impl Mode {
    /// Returns the value of the page's `data-state` attribute.
    pub(super) const fn word(self) -> &'static str {
        match self {
            Self::Preparing => "preparing",
            Self::Blocked => "blocked",
            Self::Ready => "ready",
            Self::Connecting => "connecting",
            Self::Checking => "checking",
            Self::Idle => "idle",
            Self::Running => "running",
            Self::Paused => "paused",
            Self::Finishing => "finishing",
            Self::Reconnecting => "reconnecting",
            Self::Left => "left",
            Self::Dismissed => "dismissed",
        }
    }
}
