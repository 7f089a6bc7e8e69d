//! Restarts of the worker's browser, with exponential backoff.

use std::time::{Duration, Instant};

use super::{PageError, WorkerOptions, WorkerPage};
use crate::terminal::failure::Failure;
use crate::terminal::{interrupt, output};

const FIRST_DELAY: Duration = Duration::from_secs(1);
const MAX_DELAY: Duration = Duration::from_secs(60);
/// A browser that has run this long resets the backoff.
const STABLE_AFTER: Duration = Duration::from_secs(120);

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

#[derive(Debug, Default)]
struct Backoff(Option<Duration>);

impl Backoff {
    fn next_delay(&mut self) -> Duration {
        let delay = self.0.map_or(FIRST_DELAY, |last| MAX_DELAY.min(2 * last));
        *self.0.insert(delay)
    }

    fn record_uptime(&mut self, uptime: Duration) {
        self.0.take_if(|_| uptime >= STABLE_AFTER);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delays_double_up_to_a_minute_until_a_browser_stays_up() {
        let mut backoff = Backoff::default();
        let delays = [0, 0, 0, 119, 0, 0, 0, 0, 120, 0].map(|uptime| {
            backoff.record_uptime(Duration::from_secs(uptime));
            backoff.next_delay().as_secs()
        });
        assert_eq!(delays, [1, 2, 4, 8, 16, 32, 60, 60, 1, 2]);
    }
}
