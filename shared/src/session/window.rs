//! Flow control of results.
//!
//! A page cannot recall what it has given to its socket, whose buffers take megabytes. So results wait here, where a lowered
//! data limit can still stop them, until the server has received the earlier ones.

/// No frame of results is sent while this many bytes are in flight. A frame grows beyond it only for a single result.
pub(super) const WINDOW_BYTES: u64 = 256_000;
/// The server is asked for an echo after this many bytes. It is below the window, so a full one always awaits an echo.
const PROBE_BYTES: u64 = WINDOW_BYTES / 4;

/// Running totals of the bytes of results on one connection.
#[derive(Debug, Default)]
pub(super) struct Window {
    sent: u64,
    probed: u64,
    echoed: u64,
}

impl Window {
    pub(super) const fn is_full(&self) -> bool {
        self.sent - self.echoed >= WINDOW_BYTES
    }

    /// Records a frame, and returns the number for the probe that is to follow it, if one is due.
    pub(super) fn note_sent(&mut self, bytes: usize) -> Option<u64> {
        self.sent += bytes as u64;
        (self.sent - self.probed >= PROBE_BYTES).then(|| {
            self.probed = self.sent;
            self.sent
        })
    }

    pub(super) fn note_echo(&mut self, number: u64) {
        self.echoed = number.clamp(self.echoed, self.probed);
    }
}
