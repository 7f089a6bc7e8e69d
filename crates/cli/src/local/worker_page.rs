//! The worker page in a headless browser, for `cluster join` and `cluster up`.

mod restart;

use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use serde::Deserialize;
use serde_json::json;
use shared::caption::DeviceName;

use crate::local::engine::{Engine, InspectorError};
use crate::local::memory;
use crate::terminal::failure::{Failure, Reason};
use crate::terminal::{interrupt, output};
pub(crate) use restart::keep_working;

/// Interval at which the page's status is read.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The shorter interval while the page starts and the user is waiting.
const START_POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Timeout for the page to get ready, or to connect.
const READY_LIMIT: Duration = Duration::from_secs(120);
/// Minimum interval between reports of the number of completed shards.
const REPORT_INTERVAL: Duration = Duration::from_secs(600);
/// Delay before rejoining a cluster that has shut down or is full.
const REJOIN_DELAY: Duration = Duration::from_secs(60);
/// Consecutive timeouts, of 30 s each, after which a browser counts as hung and no longer as suspended.
const MAX_TIMEOUTS: u32 = 4;
/// Time for the page to return its shards before the browser is closed.
const LEAVE_GRACE: Duration = Duration::from_millis(500);

/// A JavaScript expression that reads the page's status, in English like the rest of the output.
const READ_STATUS: &str = "(() => {
    const language = document.getElementById('language');
    if (language && document.documentElement.lang !== 'en') {
        language.value = 'en';
        language.dispatchEvent(new Event('change'));
    }
    const text = (id) => document.getElementById(id)?.textContent ?? '';
    const can = (id) => document.getElementById(id)?.hidden === false;
    return { state: document.body?.dataset.state ?? '', cause: document.body?.dataset.cause ?? '',
        headline: text('headline'), explanation: text('explanation'), done: text('done-count'),
        canTryAgain: can('again') };
})()";

/// A JavaScript function that fills in the page and presses Start. An unattended worker has no user who could raise
/// the default data limit.
const START: &str = "({ threads, name, memoryGb }) => {
    const set = (id, value) => {
        const input = document.getElementById(id);
        if (value === null) return;
        input.value = value;
        input.dispatchEvent(new Event('change', { bubbles: true }));
    };
    if (memoryGb) Object.defineProperty(navigator, 'deviceMemory', { value: memoryGb, configurable: true });
    set('threads', threads ?? navigator.hardwareConcurrency);
    set('device-name', name);
    document.body.toggleAttribute('data-unattended', true);
    document.getElementById('start').click();
}";

/// The value of [`READ_STATUS`].
#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase")]
struct PageStatus {
    state: String,
    cause: String,
    headline: String,
    explanation: String,
    done: String,
    can_try_again: bool,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct WorkerOptions<'o> {
    /// The browser profile, which keeps the device's name and its caches.
    pub(crate) profile: &'o Path,
    pub(crate) link: &'o str,
    pub(crate) threads: Option<u64>,
    /// `None` keeps the profile's name.
    pub(crate) name: Option<&'o DeviceName>,
    pub(crate) accepts_any_certificate: bool,
    /// Receives the page's status whenever it changes.
    pub(crate) report: fn(&str),
}

#[derive(Debug)]
pub(crate) enum PageError {
    /// A new browser may help.
    Transient(Failure),
    /// A new browser would be rejected too, as after a ban or with a revoked invite.
    Permanent(Failure),
}

impl From<PageError> for Failure {
    fn from(error: PageError) -> Self {
        let (PageError::Transient(failure) | PageError::Permanent(failure)) = error;
        failure
    }
}

impl From<InspectorError> for PageError {
    fn from(error: InspectorError) -> Self {
        Self::Transient(Failure::message(match error {
            InspectorError::Disconnected(cause) => format!("The browser has stopped: {cause}"),
            InspectorError::Timeout => "The browser is not responding".to_owned(),
            InspectorError::Rejected(cause) => format!("The worker page failed: {cause}"),
        }))
    }
}

/// A browser that shows the worker page. Dropping it ends the browser.
pub(crate) struct WorkerPage<'o> {
    engine: Engine,
    options: WorkerOptions<'o>,
    /// The last status that was reported.
    status: String,
}

impl<'o> WorkerPage<'o> {
    pub(crate) fn launch(options: WorkerOptions<'o>) -> Result<Self, PageError> {
        let mut engine = Engine::browser(Some(options.profile)).map_err(PageError::Transient)?;
        if options.accepts_any_certificate {
            engine.accept_any_certificate()?;
        }
        Ok(Self {
            engine,
            options,
            status: String::new(),
        })
    }

    /// Returns once the server has admitted the worker.
    pub(crate) fn join(options: WorkerOptions<'o>) -> Result<Self, PageError> {
        let mut page = Self::launch(options)?;
        page.start()?;
        let joined = ["idle", "running", "paused"];
        page.wait_for(&joined, &["blocked", "dismissed"], "connect")?;
        Ok(page)
    }

    /// Opens the link, and presses Start once the page has tested this browser.
    pub(crate) fn start(&mut self) -> Result<(), PageError> {
        let opened = self.engine.open(self.options.link);
        opened.map_err(|error| {
            let mut text = format!("The browser cannot open the worker page: {error}");
            if text.contains("ERR_CERT_AUTHORITY_INVALID") {
                text += ". If it is self-signed, use the link that `cluster invite` prints, which ends in #sha256=…, \
                    or add --insecure. That encrypts the traffic, but does not prove who the server is";
            }
            PageError::Transient(Failure::message(text))
        })?;
        self.wait_for(&["ready"], &["blocked"], "load from this link")?;
        let WorkerOptions { threads, name, .. } = self.options;
        let choices = json!({"threads": threads, "name": name, "memoryGb": memory::total_gib()});
        let start = format!("({START})({choices})");
        Ok(self.engine.evaluate(&start).map(drop)?)
    }

    /// Works until the page cannot go on, or until an interrupt.
    fn work(&mut self) -> Result<(), PageError> {
        let (mut reported, mut reported_at) = (String::new(), Instant::now());
        loop {
            let seen = self.read_status()?;
            match seen.state.as_str() {
                "left" => return Ok(()),
                "dismissed" | "blocked" if can_retry(&seen) => {
                    self.report_status(&seen);
                    interrupt::sleep(REJOIN_DELAY);
                    self.start()?;
                }
                "dismissed" | "blocked" => return Err(rejection(&seen)),
                _ => self.report_status(&seen),
            }
            let done = seen.done.as_str();
            if done != reported && reported_at.elapsed() >= REPORT_INTERVAL {
                (self.options.report)(&format!("{done} pieces done"));
                (reported, reported_at) = (done.to_owned(), Instant::now());
            }
            interrupt::sleep(POLL_INTERVAL);
        }
    }

    /// Presses Leave, so that the server reassigns this worker's shards at once.
    fn leave(mut self) {
        self.engine
            .evaluate_detached("document.getElementById('leave')?.click()");
        thread::sleep(LEAVE_GRACE);
    }

    fn wait_for(&mut self, wanted: &[&str], fatal: &[&str], goal: &str) -> Result<(), PageError> {
        let deadline = Instant::now() + READY_LIMIT;
        loop {
            let seen = self.read_status()?;
            let state = seen.state.as_str();
            if wanted.contains(&state) {
                return Ok(());
            }
            if fatal.contains(&state) {
                return Err(rejection(&seen));
            }
            if Instant::now() > deadline {
                let message = format!("The worker page did not {goal}. {}", self.status);
                let failure = Failure::WithReason(Reason::Unreachable, message);
                return Err(PageError::Transient(failure));
            }
            self.report_status(&seen);
            interrupt::sleep(START_POLL_INTERVAL);
        }
    }

    fn read_status(&mut self) -> Result<PageStatus, PageError> {
        interrupt::check().map_err(PageError::Permanent)?;
        let mut timeouts = 0;
        loop {
            match self.engine.evaluate(READ_STATUS) {
                Err(InspectorError::Timeout) if timeouts + 1 < MAX_TIMEOUTS => timeouts += 1,
                seen => {
                    if timeouts > 0 && seen.is_ok() {
                        output::err("Note: the browser is responding again");
                    }
                    return Ok(PageStatus::deserialize(seen?).unwrap_or_default());
                }
            }
            if timeouts == 1 {
                output::err("Note: the browser is not responding; waiting for it");
            }
        }
    }

    fn report_status(&mut self, seen: &PageStatus) {
        let status = status(seen);
        if !seen.headline.is_empty() && status != self.status {
            (self.options.report)(&output::one_line(&status));
            self.status = status;
        }
    }
}

fn status(seen: &PageStatus) -> String {
    format!("{}. {}", seen.headline, seen.explanation)
}

/// Returns the error of a page that is blocked or dismissed.
fn rejection(seen: &PageStatus) -> PageError {
    let failure = Failure::message(status(seen));
    match can_retry(seen) {
        true => PageError::Transient(failure),
        false => PageError::Permanent(failure),
    }
}

/// Returns whether rejoining may help. The page also offers a retry after a ban, but that needs the operator to act
/// first.
fn can_retry(seen: &PageStatus) -> bool {
    seen.can_try_again && seen.cause != "banned"
}
