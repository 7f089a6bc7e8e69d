//! Keeps the computer awake while a job runs on devices. The screen may still turn off.

use std::time::{Duration, Instant};

use http_api::{JobCondition, WaitReason};
use sdk::{CallError, Client};

use super::sleep_lock::SleepLock;
use crate::terminal::{interrupt, output};

const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// How long work that has lost its devices keeps the computer awake. The user has usually left long ago, so the computer
/// would sleep at once, and no device could return. The notification about such work is sent after ten minutes.
const WAITING_GRACE: Duration = Duration::from_secs(15 * 60);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Activity {
    /// A device has a job, or is loading it.
    Running,
    /// A job waits for a device, or a script is between two jobs.
    Waiting,
    Idle,
}

/// Runs until an interrupt, or until the system refuses. It needs a thread of its own, because Windows ties the request
/// to the thread.
pub(crate) fn keep_awake(client: &Client) {
    let mut inhibitor = None;
    let mut ran_at = Instant::now();
    while !interrupt::is_requested() {
        // A server that is too busy to respond has not finished its work.
        let activity = activity(client).unwrap_or(Activity::Waiting);
        if activity == Activity::Running {
            ran_at = Instant::now();
            if inhibitor.is_none() {
                match SleepLock::take() {
                    Ok(new) => inhibitor = Some(new),
                    Err(error) => return report(&error),
                }
            }
        } else if activity == Activity::Idle || ran_at.elapsed() > WAITING_GRACE {
            inhibitor = None;
        }
        interrupt::sleep(POLL_INTERVAL);
    }
}

fn activity(client: &Client) -> Result<Activity, CallError> {
    let unfinished = [("status", "unfinished")];
    let jobs = client.jobs(&unfinished)?.parsed.jobs;
    // Only the newest jobs are listed. If they queue for slots, the devices compute older ones.
    let has_busy_devices = |it: JobCondition| {
        it.working || matches!(it.waits_for, Some(WaitReason::Slot | WaitReason::OtherKeys))
    };
    let conditions = || jobs.iter().map(|job| job.condition);
    Ok(if conditions().any(has_busy_devices) {
        Activity::Running
    } else if conditions().any(|it| it.waits_for != Some(WaitReason::Resume))
        || !client.sessions(&unfinished)?.sessions.is_empty()
    {
        Activity::Waiting
    } else {
        Activity::Idle
    })
}

fn report(error: &str) {
    output::err(&format!(
        "Note: cannot keep this computer awake ({}). Turn off sleep in its power settings for long jobs. \
         --allow-sleep omits this note.",
        output::one_line(error)
    ));
}
