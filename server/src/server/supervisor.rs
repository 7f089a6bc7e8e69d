//! The link to the program that has started the server with `STOP_WITH_STDIN`. Its messages are in `sdk::supervision`.

use std::io::{self, BufRead, Write};
use std::thread;

use sdk::supervision::{Event, Request};
use shared::ids::JobId;
use tokio::sync::broadcast::{self, error::RecvError};
use tokio_util::sync::CancellationToken;

use crate::app::App;

/// The oldest events are dropped if the program falls further behind.
pub(super) const MAX_PENDING_EVENTS: usize = 1024;

/// Handles the requests on standard input, and cancels `stop` when it closes, as a pipe does when the parent ends.
pub(super) fn attend(app: &App, stop: CancellationToken) {
    let (public_address, seen_jobs) = (app.public_address.clone(), app.seen_jobs.clone());
    // Not a blocking task, for which the runtime would wait at shutdown.
    thread::spawn(move || {
        for line in io::stdin().lock().split(b'\n').map_while(Result::ok) {
            match serde_json::from_slice(&line) {
                Ok(Request::SetPublicUrl(url)) => public_address.set(url),
                Ok(Request::Subscribe) => {
                    let seen_jobs = seen_jobs.subscribe();
                    thread::spawn(|| report(seen_jobs));
                }
                Err(_) => {}
            }
        }
        stop.cancel();
    });
}

fn report(mut seen_jobs: broadcast::Receiver<JobId>) -> io::Result<()> {
    loop {
        match seen_jobs.blocking_recv() {
            Ok(job) => {
                let line = serde_json::to_string(&Event::JobSeen(job.to_string()))?;
                writeln!(io::stdout(), "{line}")?;
            }
            Err(RecvError::Lagged(_)) => {}
            Err(RecvError::Closed) => return Ok(()),
        }
    }
}
