//! `cluster join`: runs the worker page in a headless browser. Running the command counts as pressing Start.

use std::fs::{self, File, TryLockError};
use std::path::PathBuf;
use std::thread;
use std::time::{Duration, Instant};

use serde_json::Value;

use crate::engine::{Engine, InspectorError, is_root};
use crate::failure::{Failure, Reason};
use crate::listing::text;
use crate::{flags, interrupt, output};

/// Time between two looks at the page.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Longest time from opening the page until it can start.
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

#[derive(Debug, clap::Args)]
pub(crate) struct JoinArgs {
    /// Invite link (required)
    link: Option<String>,
    /// Number of shards to run in parallel [default: chosen for this machine]
    #[arg(long, value_name = "N", value_parser = flags::count)]
    threads: Option<u64>,
}

pub(super) fn run(args: &JoinArgs) -> Result<(), Failure> {
    let link = args.link.as_deref().ok_or_else(|| {
        Failure::usage("Missing LINK, the link of an invite; `cluster invite` makes one")
    })?;
    if !["http://", "https://"]
        .iter()
        .any(|it| link.starts_with(it))
    {
        return Err(Failure::usage(format!(
            "'{link}' is not a link; it must begin with https:// or http://"
        )));
    }
    if is_root() {
        return Err(Failure::message(
            "A browser protects this machine from what it runs, but not when it runs as root. Make a user for it: \
             useradd --system --create-home cluster-worker, then sudo -u cluster-worker cluster join LINK",
        ));
    }
    interrupt::notice()
        .map_err(|error| Failure::message(format!("Cannot handle Ctrl-C: {error}")))?;
    let profile = Profile::take()?;
    let engine = Engine::browser(Some(&profile.directory))?;
    let mut page = Page {
        engine,
        told: String::new(),
    };
    let ended = page.participate(link, args.threads);
    if interrupt::is_requested() {
        page.engine
            .tell("document.getElementById('leave')?.click()");
        thread::sleep(LEAVE_GRACE);
        output::err("You have left.");
        return Ok(());
    }
    ended
}

/// Where the browser keeps the name of this machine, and what it has fetched.
struct Profile {
    directory: PathBuf,
    _lock: File,
}

impl Profile {
    fn take() -> Result<Self, Failure> {
        let unusable = |error: &dyn std::fmt::Display| {
            Failure::message(format!("Cannot create the browser profile: {error}"))
        };
        let data = dirs::data_local_dir().ok_or_else(|| unusable(&"this user has no home"))?;
        let directory = data.join("cluster").join("browser");
        fs::create_dir_all(&directory).map_err(|error| unusable(&error))?;
        let lock =
            File::create(directory.with_extension("lock")).map_err(|error| unusable(&error))?;
        match lock.try_lock() {
            Ok(()) => Ok(Self {
                directory,
                _lock: lock,
            }),
            Err(TryLockError::WouldBlock) => Err(Failure::message(
                "`cluster join` is already running for this user; one instance uses the whole machine",
            )),
            Err(TryLockError::Error(error)) => Err(unusable(&error)),
        }
    }
}

struct Page {
    engine: Engine,
    /// The last lines that were shown.
    told: String,
}

impl Page {
    /// Until the page cannot go on, or somebody wants this to end.
    fn participate(&mut self, link: &str, threads: Option<u64>) -> Result<(), Failure> {
        self.engine.open(link).map_err(broken)?;
        self.start(threads)?;
        let (mut told, mut told_at) = (String::new(), Instant::now());
        loop {
            let seen = self.look()?;
            match text(&seen["state"]) {
                "left" => return Ok(()),
                "dismissed" | "blocked" if seen["canTryAgain"] == true => {
                    self.tell(&seen);
                    self.pause(REJOIN_DELAY);
                    self.engine.open(link).map_err(broken)?;
                    self.start(threads)?;
                }
                "dismissed" | "blocked" => return Err(refused(&seen)),
                _ => self.tell(&seen),
            }
            let done = text(&seen["done"]);
            if done != told && told_at.elapsed() >= REPORT_INTERVAL {
                output::err(&format!("{done} pieces done"));
                (told, told_at) = (done.to_owned(), Instant::now());
            }
            self.pause(POLL_INTERVAL);
        }
    }

    /// Presses Start once the page has tested this browser.
    fn start(&mut self, threads: Option<u64>) -> Result<(), Failure> {
        let deadline = Instant::now() + READY_LIMIT;
        loop {
            let seen = self.look()?;
            match text(&seen["state"]) {
                "ready" => break,
                "blocked" => return Err(refused(&seen)),
                _ if Instant::now() > deadline => {
                    return Err(Failure::WithReason(
                        Reason::Unreachable,
                        format!("The worker page did not load from this link. {}", self.told),
                    ));
                }
                _ => {
                    self.tell(&seen);
                    self.pause(POLL_INTERVAL / 4);
                }
            }
        }
        let set_threads = threads.map_or_else(String::new, |threads| {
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

    /// What the page says.
    fn look(&mut self) -> Result<Value, Failure> {
        interrupt::check()?;
        self.engine.evaluate(SEEN).map_err(broken)
    }

    /// Shows what the page says, where it is new.
    fn tell(&mut self, seen: &Value) {
        let words = format!(
            "{}. {}",
            text(&seen["headline"]),
            text(&seen["explanation"])
        );
        if !text(&seen["headline"]).is_empty() && words != self.told {
            output::err(&output::one_line(&words));
            self.told = words;
        }
    }

    fn pause(&self, time: Duration) {
        let until = Instant::now() + time;
        while Instant::now() < until && !interrupt::is_requested() {
            thread::sleep(POLL_INTERVAL / 10);
        }
    }
}

fn refused(seen: &Value) -> Failure {
    Failure::message(format!(
        "{}. {}",
        text(&seen["headline"]),
        text(&seen["explanation"])
    ))
}

fn broken(error: InspectorError) -> Failure {
    Failure::message(format!("The browser is not responding: {error}"))
}
