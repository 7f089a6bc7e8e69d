//! The pace of requests for briefings, the notes on jobs that they return, and the ends of those jobs.
//!
//! The server sends notes only on unfinished jobs. So a job has ended if it had a note on this connection, and a later
//! briefing lacks one. That tells a device nothing about the outcome, or about jobs that it was not given.

use shared::ids::JobId;
use shared::time::Millis;
use shared::wire::{BriefingRequest, JobNote, MAX_BRIEFED_JOBS};

const REFRESH_MS: u64 = 3_000;
/// The shorter interval for a script that the last request lacked.
const NEW_SCRIPT_MS: u64 = 500;
/// An idle worker asks less and less often, since a paused job may never end.
const MAX_REFRESH_MS: u64 = 60_000;

#[derive(Debug, Default)]
pub(super) struct Briefings {
    sent: Option<(Millis, BriefingRequest)>,
    /// The last time at which a job was running here.
    busy_at: Millis,
    /// One for each recent script, newest first.
    scripts: Vec<Script>,
    /// The last note on the job that has ended most recently.
    ended: Option<Script>,
}

#[derive(Debug, Clone)]
pub(super) struct Script {
    /// The latest note, with the id of the script's job that ran here last.
    pub(super) note: JobNote,
    /// The script has had several jobs, so it may go on after one has ended.
    pub(super) has_steps: bool,
    /// Every request since its note has asked about it, so a missing note means its end.
    is_followed: bool,
}

impl Briefings {
    /// Returns the request to send now, if one is due. It adds the jobs that ran here earlier to the running ones in
    /// `request`. A worker without either sends only changes, and so does a dormant one.
    pub(super) fn next_request(
        &mut self,
        now: Millis,
        mut request: BriefingRequest,
        is_dormant: bool,
    ) -> Option<BriefingRequest> {
        if !request.jobs.is_empty() {
            self.busy_at = now;
        }
        self.add_followed(&mut request.jobs);
        let refresh_ms = (now.since(self.busy_at) / 10).clamp(REFRESH_MS, MAX_REFRESH_MS);
        let is_due = self.sent.as_ref().is_none_or(|(at, sent)| {
            let interval = |job: JobId| match same_script(&sent.jobs, job) {
                Some(_) => refresh_ms,
                None => NEW_SCRIPT_MS,
            };
            (&sent.name, sent.cores) != (&request.name, request.cores)
                || (!is_dormant
                    && request
                        .jobs
                        .iter()
                        .any(|it| now.since(*at) >= interval(*it)))
        });
        is_due.then(|| self.sent.insert((now, request)).1.clone())
    }

    fn add_followed(&mut self, jobs: &mut Vec<JobId>) {
        for script in &mut self.scripts {
            match same_script(jobs, script.note.job) {
                Some(running) => {
                    script.has_steps |= running != script.note.job;
                    script.note.job = running;
                }
                None if script.is_followed && jobs.len() < MAX_BRIEFED_JOBS => {
                    jobs.push(script.note.job);
                }
                None => script.is_followed = false,
            }
        }
    }

    /// The server may have restarted, and forgotten the name and the jobs that it gave to this worker.
    pub(super) fn reconnected(&mut self) {
        self.sent = None;
        for script in &mut self.scripts {
            script.is_followed = false;
        }
    }

    /// Takes the notes of one briefing.
    pub(super) fn keep(&mut self, notes: Vec<JobNote>) {
        let noted = Vec::from_iter(notes.iter().map(|it| it.job));
        for script in &mut self.scripts {
            if script.is_followed && same_script(&noted, script.note.job).is_none() {
                script.is_followed = false;
                self.ended = Some(script.clone());
            }
        }
        for note in notes {
            let earlier = self.forget(note.job);
            let asked = self.sent.as_ref().map_or(&[][..], |(_, it)| &it.jobs);
            let script = Script {
                is_followed: same_script(asked, note.job).is_some(),
                has_steps: earlier.as_ref().is_some_and(|it| it.has_steps),
                note: JobNote {
                    job: earlier.map_or(note.job, |it| it.note.job),
                    ..note
                },
            };
            self.scripts.truncate(2 * MAX_BRIEFED_JOBS);
            self.scripts.insert(0, script);
        }
    }

    /// Removes the script of `job`, and any notice of its end.
    pub(super) fn forget(&mut self, job: JobId) -> Option<Script> {
        let is_same = |it: &Script| it.note.job.script() == job.script();
        self.ended.take_if(|it| is_same(it));
        let position = self.scripts.iter().position(is_same)?;
        Some(self.scripts.remove(position))
    }

    pub(super) fn note_on(&self, job: JobId) -> Option<&JobNote> {
        let mut notes = self.scripts.iter().map(|it| &it.note);
        notes.find(|it| it.job.script() == job.script())
    }

    pub(super) const fn ended(&self) -> Option<&Script> {
        self.ended.as_ref()
    }
}

/// Finds a job of the same script as `job`.
fn same_script(jobs: &[JobId], job: JobId) -> Option<JobId> {
    jobs.iter().copied().find(|it| it.script() == job.script())
}

#[cfg(test)]
mod tests {
    use super::*;

    const JOB: JobId = JobId::from_bytes([1; 16]);

    /// Returns the jobs of the request that is sent at this time, if there is one.
    fn ask(briefings: &mut Briefings, ms: u64, running: &[JobId]) -> Option<Vec<JobId>> {
        let request = BriefingRequest {
            jobs: running.into(),
            ..BriefingRequest::default()
        };
        Some(briefings.next_request(Millis(ms), request, false)?.jobs)
    }

    fn answer(briefings: &mut Briefings, unfinished: &[JobId]) {
        let note = |&job| JobNote {
            job,
            purpose: None,
            percent: None,
        };
        briefings.keep(unfinished.iter().map(note).collect());
    }

    fn after_running(job: JobId) -> Briefings {
        let mut briefings = Briefings::default();
        ask(&mut briefings, 0, &[job]);
        answer(&mut briefings, &[job]);
        briefings
    }

    #[test]
    fn idle_worker_asks_once_and_a_busy_one_not_for_each_job() {
        let mut briefings = Briefings::default();
        let mut asked = |times: std::ops::Range<u64>, jobs: fn(u64) -> Vec<JobId>| {
            times
                .filter_map(|ms| ask(&mut briefings, ms, &jobs(ms)))
                .count()
        };
        assert_eq!(asked(0..9_000, |_| Vec::new()), 1);
        let of_one_script = |ms| vec![JobId::from_bytes(u128::from(ms).to_le_bytes())];
        assert_eq!(asked(9_000..18_000, of_one_script), 3);
    }

    #[test]
    fn job_is_followed_ever_more_slowly_until_it_ends() {
        let mut briefings = after_running(JOB);
        let asked = (1..3_600).filter_map(|it| ask(&mut briefings, 1_000 * it, &[]));
        assert!((60..100).contains(&asked.count()));
        answer(&mut briefings, &[JOB]);
        assert!(briefings.ended().is_none());
        answer(&mut briefings, &[]);
        assert_eq!(briefings.ended().unwrap().note.job, JOB);
        assert_eq!(ask(&mut briefings, 9_000_000, &[]), None);
    }

    #[test]
    fn script_ends_with_its_latest_job_and_may_go_on() {
        let [second, third] = [2, 3].map(|it| JobId::from_bytes([it; 16]).in_script(JOB.script()));
        let mut briefings = after_running(JOB);
        ask(&mut briefings, 1_000, &[second]);
        assert_eq!(ask(&mut briefings, 3_000, &[]), Some(vec![second]));
        answer(&mut briefings, &[]);
        assert!(briefings.ended().unwrap().has_steps);
        ask(&mut briefings, 6_000, &[third]);
        answer(&mut briefings, &[third]);
        assert!(briefings.ended().is_none());
    }

    #[test]
    fn missing_note_is_no_end_after_a_reconnection_a_refusal_or_a_full_request() {
        let causes: [fn(&mut Briefings); 3] = [
            Briefings::reconnected,
            |it| _ = it.forget(JOB),
            |it| _ = ask(it, 500, &[2, 3, 4, 5].map(|n| JobId::from_bytes([n; 16]))),
        ];
        for cause in causes {
            let mut briefings = after_running(JOB);
            cause(&mut briefings);
            answer(&mut briefings, &[]);
            assert!(briefings.ended().is_none());
        }
    }
}
