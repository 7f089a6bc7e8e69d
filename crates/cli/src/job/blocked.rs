//! Notes about why a job is blocked.

use shared::api::{ControlState, JobState};

use crate::terminal::output;
use crate::terminal::progress::Progress;

/// The job's `waiting` value when no worker is connected.
const NO_WORKER: &str = "no worker";
/// Stands in for the `waiting` of a paused job, which has none.
const PAUSED: &str = "`cluster resume`, because it is paused";

/// Returns a reason for waiting without its estimate of the time, which changes too often to print each one.
fn cause(reason: &str) -> &str {
    let parts = reason.split_once(", and this key gets one");
    parts.map_or(reason, |(cause, _)| cause)
}

/// Reports each reason for waiting, also one that returns.
#[derive(Debug, Default)]
pub(crate) struct BlockedNotice {
    reported: Option<String>,
    /// Whether loading has been reported. It recurs for each device that joins the job, but is reported once.
    has_reported_loading: bool,
    has_reported_stall: bool,
}

impl BlockedNotice {
    /// Returns whether the job was blocked at the last call of `report`.
    pub(crate) fn is_blocked(&self) -> bool {
        self.reported.is_some()
    }

    /// Prints once that the job is stalled, if its `notes` say so. The other notes can wait for its end.
    pub(crate) fn report_stall(&mut self, progress: &Progress, notes: &[String]) {
        if !self.has_reported_stall && notes.iter().any(|note| note == JobState::STALLED) {
            self.has_reported_stall = true;
            progress.suspend(|| output::err(&format!("Note: {}", JobState::STALLED)));
        }
    }

    /// Prints why a job is waiting, if that reason has changed since it was last printed. `control_state`, `waiting`
    /// and `is_loading` come from the job's state as the server reports it.
    pub(crate) fn report(
        &mut self,
        progress: &Progress,
        control_state: ControlState,
        waiting: Option<&str>,
        is_loading: bool,
    ) {
        let waiting = waiting.or((control_state == ControlState::Paused).then_some(PAUSED));
        if self.reported.as_deref().map(cause) == waiting.map(cause) {
            return;
        }
        self.reported = waiting.map(str::to_owned);
        self.has_reported_loading &= waiting.is_none() || is_loading;
        let note = match waiting {
            None => return,
            Some(NO_WORKER) => {
                "Note: the job is waiting because no device is connected; add some with `cluster invite --qr`".into()
            }
            Some(_) if is_loading => {
                if std::mem::replace(&mut self.has_reported_loading, true) {
                    return;
                }
                "Devices are loading the program, its packages and its files".into()
            }
            Some(other) => format!("Note: the job waits for {}", output::one_line(other)),
        };
        progress.suspend(|| output::err(&note));
    }
}
