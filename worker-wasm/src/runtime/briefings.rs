//! The pace of requests for briefings, and the notes on jobs that they return.

use shared::ids::JobId;
use shared::time::Millis;
use shared::wire::{BriefingRequest, JobNote, MAX_BRIEFED_JOBS};

const REFRESH_MS: u64 = 3_000;
/// The shorter interval for a script that the last request lacked.
const NEW_SCRIPT_MS: u64 = 500;

#[derive(Debug, Default)]
pub(super) struct Briefings {
    sent: Option<(Millis, BriefingRequest)>,
    /// One for each recent script, newest first.
    notes: Vec<JobNote>,
}

impl Briefings {
    /// Whether to send `request` now, which then counts as sent. An idle worker sends only changes.
    pub(super) fn take_turn(&mut self, now: Millis, request: &BriefingRequest) -> bool {
        let is_due = self.sent.as_ref().is_none_or(|(at, sent)| {
            let interval =
                |job: &JobId| match sent.jobs.iter().any(|it| it.script() == job.script()) {
                    true => REFRESH_MS,
                    false => NEW_SCRIPT_MS,
                };
            (&sent.name, sent.cores) != (&request.name, request.cores)
                || request.jobs.iter().any(|it| now.since(*at) >= interval(it))
        });
        if is_due {
            self.sent = Some((now, request.clone()));
        }
        is_due
    }

    /// The server may have restarted, and forgotten the name.
    pub(super) fn reconnected(&mut self) {
        self.sent = None;
    }

    pub(super) fn keep(&mut self, note: JobNote) {
        self.notes.retain(|it| it.job.script() != note.job.script());
        self.notes.truncate(2 * MAX_BRIEFED_JOBS);
        self.notes.insert(0, note);
    }

    pub(super) fn note_on(&self, job: JobId) -> Option<&JobNote> {
        self.notes.iter().find(|it| it.job.script() == job.script())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn idle_worker_asks_once_and_a_busy_one_not_for_each_job() {
        let mut briefings = Briefings::default();
        let mut asked = |times: std::ops::Range<u64>, jobs: fn(u64) -> Vec<JobId>| {
            let request = |ms| BriefingRequest {
                jobs: jobs(ms),
                ..BriefingRequest::default()
            };
            times
                .filter(|ms| briefings.take_turn(Millis(*ms), &request(*ms)))
                .count()
        };
        assert_eq!(asked(0..9_000, |_| Vec::new()), 1);
        let of_one_script = |ms| vec![JobId::from_bytes(u128::from(ms).to_le_bytes())];
        assert_eq!(asked(9_000..18_000, of_one_script), 3);
    }
}
