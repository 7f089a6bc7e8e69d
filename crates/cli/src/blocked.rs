//! Notes about why a job is blocked.

use crate::output;
use crate::progress::Progress;

/// What the server says where nobody is connected.
const NO_WORKER: &str = "no worker";

/// The end of its reason while devices load. Each device that joins the job brings it back.
const LOADING: &str = "to load the runtime, packages and files";

/// Tells of each thing that a job waits for, once.
#[derive(Debug, Default)]
pub(crate) struct BlockedNotice {
    reported: Option<String>,
    has_reported_loading: bool,
}

impl BlockedNotice {
    /// Whether there is one.
    pub(crate) fn is_there(&self) -> bool {
        self.reported.is_some()
    }

    /// `waiting` is what the job's state says.
    pub(crate) fn report(&mut self, waiting: Option<&str>, progress: &Progress) {
        if self.reported.as_deref() == waiting {
            return;
        }
        self.reported = waiting.map(str::to_owned);
        let note = match waiting {
            None => return,
            Some(NO_WORKER) => {
                "Note: the job is waiting because no device is connected; add some with `cluster invite --qr`".into()
            }
            Some(reason) if reason.ends_with(LOADING) => {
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
