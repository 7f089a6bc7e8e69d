//! Signal handling, for commands that clean up or print a message on Ctrl-C or when the terminal closes.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use signal_hook::consts::{SIGINT, SIGTERM};
use signal_hook::flag;

use crate::terminal::failure::Failure;
use crate::terminal::output;

/// The conventional exit code after SIGINT: 128 + 2.
const SIGINT_EXIT_CODE: i32 = 130;

static REQUESTED: OnceLock<Arc<AtomicBool>> = OnceLock::new();
type ExitAction = Box<dyn Fn() + Send>;
static EXIT_ACTION: Mutex<Option<ExitAction>> = Mutex::new(None);
/// Interval at which the interrupt flag is polled.
const PAUSE: Duration = Duration::from_millis(50);

/// Installs signal handlers. The first Ctrl-C only sets [`is_requested`], and a second one exits at once. Closing the
/// terminal also sets the flag.
pub(crate) fn notice() -> Result<(), Failure> {
    register().map_err(|error| Failure::message(format!("Cannot handle Ctrl-C: {error}")))
}

fn register() -> io::Result<()> {
    let requested = REQUESTED.get_or_init(Arc::default);
    for signal in [SIGINT, SIGTERM] {
        flag::register_conditional_shutdown(signal, SIGINT_EXIT_CODE, Arc::clone(requested))?;
        flag::register(signal, Arc::clone(requested))?;
    }
    notice_closed_terminal(requested)
}

/// Sets the flag on SIGHUP. A second SIGHUP does not exit, because both the terminal and the shell often send one.
#[cfg(unix)]
fn notice_closed_terminal(requested: &Arc<AtomicBool>) -> io::Result<()> {
    use signal_hook::consts::SIGHUP;
    if !is_ignored(SIGHUP) {
        flag::register(SIGHUP, Arc::clone(requested))?;
    }
    Ok(())
}

/// Windows reports a closed console like Ctrl-Break.
#[cfg(windows)]
fn notice_closed_terminal(requested: &Arc<AtomicBool>) -> io::Result<()> {
    flag::register(signal_hook::consts::SIGBREAK, Arc::clone(requested)).map(drop)
}

/// Returns whether a signal is ignored, as under `nohup`. Without `/proc`, assumes so if stderr is not a terminal.
#[cfg(unix)]
fn is_ignored(signal: i32) -> bool {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    let mask = mask.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok());
    mask.map_or_else(
        || !output::is_interactive(),
        |mask| mask & (1 << (signal - 1)) != 0,
    )
}

/// Returns whether a signal or [`request`] has asked the program to stop.
pub(crate) fn is_requested() -> bool {
    REQUESTED
        .get()
        .is_some_and(|requested| requested.load(Ordering::Relaxed))
}

/// Acts like a first Ctrl-C.
pub(crate) fn request() {
    let requested = REQUESTED.get_or_init(Arc::default);
    requested.store(true, Ordering::Relaxed);
}

/// Sleeps for `time`, or until an interrupt is requested.
pub(crate) fn sleep(time: Duration) {
    let until = Instant::now() + time;
    while Instant::now() < until && !is_requested() {
        thread::sleep(PAUSE);
    }
}

/// Fails if an interrupt was requested. If an exit action is set, waits for that to end the process instead.
pub(crate) fn check() -> Result<(), Failure> {
    while is_requested() && exit_action().is_some() {
        thread::sleep(PAUSE);
    }
    match is_requested() {
        true => Err(Failure::message("Interrupted")),
        false => Ok(()),
    }
}

/// From now on Ctrl-C runs `action` and exits, whatever the program is doing. A later call replaces the action.
pub(crate) fn on_exit(action: impl Fn() + Send + 'static) -> Result<(), Failure> {
    let is_first = exit_action().replace(Box::new(action)).is_none();
    if is_first {
        notice()?;
        thread::spawn(|| {
            while !is_requested() {
                thread::sleep(PAUSE);
            }
            let action = exit_action();
            action.iter().for_each(|action| action());
            std::process::exit(SIGINT_EXIT_CODE);
        });
    }
    Ok(())
}

/// From now on Ctrl-C prints `message` and exits.
pub(crate) fn end_with(message: String) -> Result<(), Failure> {
    on_exit(move || output::err(&format!("\n{message}")))
}

fn exit_action() -> MutexGuard<'static, Option<ExitAction>> {
    EXIT_ACTION.lock().unwrap_or_else(PoisonError::into_inner)
}
