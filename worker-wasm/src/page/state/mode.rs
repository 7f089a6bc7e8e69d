//! The page's overall mode.

/// The state as a word: `data-state` of the page.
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
    /// The word.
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
