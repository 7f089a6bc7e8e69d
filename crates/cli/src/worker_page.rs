//! The worker page in a headless browser, for `cluster join` and `cluster up`.

use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use serde_json::Value;

use crate::engine::{Engine, InspectorError};
use crate::failure::{Failure, Reason};
use crate::listing::text;
use crate::{interrupt, output};

/// Time between two looks at the page.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The same while the page starts, when the user is waiting.
const START_POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Longest time for the page to get ready, or to connect.
const READY_LIMIT: Duration = Duration::from_secs(120);
/// Between two lines that tell how much was done.
const REPORT_INTERVAL: Duration = Duration::from_secs(600);
/// A cluster that has shut down or is full is asked again after this time.
const REJOIN_DELAY: Duration = Duration::from_secs(60);
/// For the page to hand back what it has.
const LEAVE_GRACE: Duration = Duration::from_millis(500);

/// What the page says.
const SEEN: &str = "(() => {
    const text = (id) => document.getElementById(id)?.textContent ?? '';
    const can = (id) => document.getElementById(id)?.hidden === false;
    return { state: document.body?.dataset.state ?? '', headline: text('headline'),
        explanation: text('explanation'), done: text('done-count'), canTryAgain: can('again') };
})()";

/// A browser that shows the worker page. Dropping it ends the browser.
pub(crate) struct WorkerPage {
    engine: Engine,
    link: String,
    threads: Option<u64>,
    /// Receives the page's status whenever it changes.
    report: fn(&str),
    /// The last status that was reported.
    status: String,
}

impl WorkerPage {
    /// Starts a browser that keeps the device's name and its caches in `profile`.
    pub(crate) fn launch(
        profile: &Path,
        link: &str,
        threads: Option<u64>,
        report: fn(&str),
    ) -> Result<Self, Failure> {
        Ok(Self {
            engine: Engine::browser(Some(profile))?,
            link: link.to_owned(),
            threads,
            report,
            status: String::new(),
        })
    }

    /// Opens the link, and presses Start once the page has tested this browser.
    pub(crate) fn start(&mut self) -> Result<(), Failure> {
        self.engine.open(&self.link).map_err(broken)?;
        self.wait_for(&["ready"], &["blocked"], "load from this link")?;
        let set_threads = self.threads.map_or_else(String::new, |threads| {
            format!(
                "const threads = document.getElementById('threads'); threads.value = {threads};
                 threads.dispatchEvent(new Event('change', {{ bubbles: true }}));"
            )
        });
        // Nobody is there to raise the default data limit.
        let start = format!(
            "(() => {{ {set_threads} document.body.toggleAttribute('data-unattended', true);
               document.getElementById('start').click(); }})()"
        );
        self.engine.evaluate(&start).map(drop).map_err(broken)
    }

    /// Waits until the server has admitted the worker.
    pub(crate) fn wait_until_joined(&mut self) -> Result<(), Failure> {
        self.wait_for(&["idle", "running"], &["blocked", "dismissed"], "connect")
    }

    /// Works until the page cannot go on, or until an interrupt.
    pub(crate) fn work(&mut self) -> Result<(), Failure> {
        let (mut reported, mut reported_at) = (String::new(), Instant::now());
        loop {
            let seen = self.look()?;
            match text(&seen["state"]) {
                "left" => return Ok(()),
                "dismissed" | "blocked" if seen["canTryAgain"] == true => {
                    self.report_status(&seen);
                    interrupt::sleep(REJOIN_DELAY);
                    self.start()?;
                }
                "dismissed" | "blocked" => return Err(Failure::message(status(&seen))),
                _ => self.report_status(&seen),
            }
            let done = text(&seen["done"]);
            if done != reported && reported_at.elapsed() >= REPORT_INTERVAL {
                (self.report)(&format!("{done} pieces done"));
                (reported, reported_at) = (done.to_owned(), Instant::now());
            }
            interrupt::sleep(POLL_INTERVAL);
        }
    }

    /// Presses Leave, so that the server reassigns this worker's shards at once.
    pub(crate) fn leave(mut self) {
        self.engine
            .tell("document.getElementById('leave')?.click()");
        thread::sleep(LEAVE_GRACE);
    }

    fn wait_for(&mut self, wanted: &[&str], fatal: &[&str], goal: &str) -> Result<(), Failure> {
        let deadline = Instant::now() + READY_LIMIT;
        loop {
            let seen = self.look()?;
            let state = text(&seen["state"]);
            if wanted.contains(&state) {
                return Ok(());
            }
            if fatal.contains(&state) {
                return Err(Failure::message(status(&seen)));
            }
            if Instant::now() > deadline {
                let message = format!("The worker page did not {goal}. {}", self.status);
                return Err(Failure::WithReason(Reason::Unreachable, message));
            }
            self.report_status(&seen);
            interrupt::sleep(START_POLL_INTERVAL);
        }
    }

    fn look(&mut self) -> Result<Value, Failure> {
        interrupt::check()?;
        self.engine.evaluate(SEEN).map_err(broken)
    }

    fn report_status(&mut self, seen: &Value) {
        let status = status(seen);
        if !text(&seen["headline"]).is_empty() && status != self.status {
            (self.report)(&output::one_line(&status));
            self.status = status;
        }
    }
}

fn status(seen: &Value) -> String {
    let (headline, explanation) = (text(&seen["headline"]), text(&seen["explanation"]));
    format!("{headline}. {explanation}")
}

fn broken(error: InspectorError) -> Failure {
    Failure::message(format!("The browser is not responding: {error}"))
}
