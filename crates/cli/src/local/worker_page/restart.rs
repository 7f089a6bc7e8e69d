//! Restarts of the worker's browser, with exponential backoff.

use std::time::Instant;

use super::{PageError, WorkerOptions, WorkerPage};
use crate::local::backoff::Backoff;
use crate::terminal::failure::Failure;
use crate::terminal::{interrupt, output};

/// Works until an interrupt, and replaces the browser whenever it fails. Fails if a restart cannot help.
pub(crate) fn keep_working(mut page: WorkerPage<'_>) -> Result<(), Failure> {
    let options = page.options;
    let mut backoff = Backoff::default();
    loop {
        let started = Instant::now();
        let ended = page.work();
        if interrupt::is_requested() {
            page.leave();
            return Ok(());
        }
        // The next browser needs the profile.
        drop(page);
        let Err(error) = ended else { return Ok(()) };
        backoff.record_uptime(started.elapsed());
        match restart(options, error, &mut backoff)? {
            Some(restarted) => page = restarted,
            None => return Ok(()),
        }
    }
}

/// Starts browsers with backoff until one joins. Returns `None` after an interrupt.
fn restart<'o>(
    options: WorkerOptions<'o>,
    mut error: PageError,
    backoff: &mut Backoff,
) -> Result<Option<WorkerPage<'o>>, Failure> {
    while !interrupt::is_requested() {
        let cause = match error {
            PageError::Transient(failure) => output::one_line(&failure.into_text()),
            PageError::Permanent(failure) => return Err(failure),
        };
        let (cause, delay) = (cause.trim_end_matches(['.', ' ']), backoff.next_delay());
        output::err(&format!(
            "{cause}. Restarting the browser in {} s.",
            delay.as_secs()
        ));
        interrupt::sleep(delay);
        if interrupt::is_requested() {
            break;
        }
        match WorkerPage::join(options) {
            Ok(page) => {
                output::err("The browser was restarted, and its worker has joined again.");
                return Ok(Some(page));
            }
            Err(next) => error = next,
        }
    }
    Ok(None)
}
