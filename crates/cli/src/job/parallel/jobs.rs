//! Gets every command line a result: from the journal of an interrupted map, from its job, or from a new job.
//!
//! A map has one job at a time. The earlier job continues only if it computes exactly what is missing. Otherwise it is
//! cancelled, its finished results are taken, and a new job gets the rest.

use std::collections::BTreeSet;
use std::path::Path;

use http_api::{ControlState, JobState, JobStatus, RunRequest};
use sdk::{CallError, Client, JobAction, Submission};
use serde_json::value::RawValue;
use shared::language::Language;

use super::changes::Changes;
use super::history::{self, History};
use super::journal::{self, Journal, LineId, Record, SentRequest};
use super::layout::Layout;
use super::printer::{Policy, Printer};
use super::results::{Job, Reader, Stop};
use super::staging;
use super::task::Task;
use crate::connection::settings;
use crate::job::origin::Origin;
use crate::job::verdict;
use crate::job::{delivery, job_status, run_notes, verification};
use crate::terminal::failure::Failure;
use crate::terminal::{interrupt, output};

pub(super) const BEFORE_SUBMISSION: &str =
    "No job was submitted yet. The same command resumes the upload";

pub(super) struct Map<'m> {
    pub(super) client: &'m Client,
    /// The same for all commands that may continue one another.
    pub(super) key: String,
    /// The fingerprint of the program and its options.
    pub(super) program: String,
    pub(super) tasks: &'m [Task],
    pub(super) submitter: (&'m Origin, Language),
    pub(super) shared: &'m Layout,
    pub(super) policy: Policy,
    pub(super) output: Option<&'m Path>,
}

/// The end of a map that no later command continues.
enum Ending {
    /// Every item has ended. The last job, if this command has read one.
    Complete(Option<String>),
    TooManyFailures,
    /// The job has failed, or somebody has cancelled it.
    JobEnded(Failure),
}

impl Map<'_> {
    /// `submit` starts a job for the tasks at some positions, and returns its id. It calls [`record_request`] first.
    pub(super) fn run(
        &self,
        submit: impl FnOnce(&[usize], &mut Journal) -> Result<String, Failure>,
    ) -> Result<(), Failure> {
        staging::end_with(BEFORE_SUBMISSION.into())?;
        let ids = history::line_ids(self.tasks);
        let interrupted = self.interrupted(&ids)?;
        let is_new = interrupted.is_none();
        let (journal, history, state) = match interrupted {
            Some(found) => found,
            None => (self.new_journal()?, History::default(), None),
        };
        let mut reader = Reader {
            client: self.client,
            tasks: self.tasks,
            ids: &ids,
            changes: Changes::new(self.shared, self.submitter, journal.tag()),
            printer: Printer::new(self.tasks, &self.policy, self.output, &journal)?,
            journal,
        };
        let mut job = history.job.clone();
        let ending = self.complete(&mut reader, (history, state), &mut job, submit);
        // A pipe that closes before the last output ends the map, like one that closes earlier.
        let ending = ending.and_then(|ending| reader.printer.flush().map(|()| ending));
        // Ctrl-C also ends the reader of a pipe, which must not count as its wish to end the map.
        interrupt::check()?;
        let Reader {
            journal,
            mut printer,
            ..
        } = reader;
        let verdict = match ending {
            Ok(Ending::Complete(job)) => {
                printer.finish()?;
                journal.remove();
                if let Some(Ok(state)) = job.map(|it| self.client.job_without_result(&it)) {
                    verification::report(&state);
                    run_notes::print(&state.notes);
                    verdict::conclude(self.client, &state, printer.doubt());
                }
                return printer.verdict();
            }
            Ok(Ending::TooManyFailures) => printer
                .print_rest(&journal)
                .and_then(|()| printer.verdict()),
            Ok(Ending::JobEnded(failure)) => printer.print_rest(&journal).and(Err(failure)),
            Err(Failure::PipeClosed) => Err(Failure::PipeClosed),
            Err(failure) => {
                if is_new && job.is_none() {
                    journal.remove();
                }
                return Err(failure);
            }
        };
        if let Some(job) = job {
            // No one is left to write the files of the other items.
            let _ = self.client.control_job(&job, JobAction::Cancel);
        }
        printer.keep_partial_output();
        journal.remove();
        verdict
    }

    /// Returns the journal of the interrupted map that this one continues, with the state of its job if that exists.
    fn interrupted(
        &self,
        ids: &[LineId],
    ) -> Result<Option<(Journal, History, Option<JobState>)>, Failure> {
        let lines = BTreeSet::from_iter(ids.iter().copied());
        let read = |directory: &Path| {
            Some(History::new(journal::records(directory))).filter(|it| it.is_repeated_by(&lines))
        };
        let listed = journal::root().map(|root| journal::list(&root, &self.key));
        // A lock on another map's journal, however brief, could keep that map from being continued.
        for directory in listed.into_iter().flatten().filter(|it| read(it).is_some()) {
            let Ok(Some(mut journal)) = Journal::open(directory) else {
                continue;
            };
            let Some(mut history) = read(journal.directory()) else {
                continue;
            };
            if let Some(request) = history.unanswered.take()
                && let Some(job) = self.send_again(request)?
            {
                journal.append(&Record::Submitted { job: job.clone() })?;
                history.job = Some(job);
            }
            let state = history.job.as_deref().map(|job| self.state(job));
            let state = state.transpose()?.flatten();
            let is_cancelled = state
                .as_ref()
                .is_some_and(|it| it.control_state == ControlState::Cancelled);
            // Cancelling the job is the way to start over.
            if is_cancelled && !history.is_superseded {
                journal.remove();
            } else if history.has_program(&self.program, self.shared.files.values()) {
                if let (Some(job), None) = (&history.job, &state) {
                    output::err(&format!(
                        "Note: continuing an interrupted map, although its job {job} is gone. The items that have ended do not run again. To start over, press Ctrl-C and delete {}, or repeat the command once it has ended",
                        journal.directory().display()
                    ));
                }
                return Ok(Some((journal, history, state)));
            } else {
                if let Some(state) = &state {
                    self.cancel(state)?;
                    output::err(&format!(
                        "Note: the program, its options or its --file have changed since job {} was interrupted, so every item runs again",
                        state.job_id
                    ));
                }
                journal.remove();
            }
        }
        Ok(None)
    }

    /// Returns the job that the request has started, then or now.
    fn send_again(&self, request: SentRequest) -> Result<Option<String>, Failure> {
        let Ok(body) = RawValue::from_string(request.json) else {
            return Ok(None);
        };
        match (self.client).run_acknowledged(&body, &request.idempotency_key) {
            Ok(Submission::Accepted(created)) => Ok(Some(created.job_id.to_string())),
            // The server would have repeated its answer to a request that it had accepted.
            Ok(Submission::Missing(_)) => Ok(None),
            Err(CallError::Rejected { status, .. })
                if status.is_client_error() && status != 429 =>
            {
                Ok(None)
            }
            Err(error) => Err(error.into()),
        }
    }

    fn state(&self, job: &str) -> Result<Option<JobState>, Failure> {
        match self.client.job_without_result(job) {
            Err(CallError::Rejected { status, .. }) if status == 404 => Ok(None),
            state => Ok(Some(state?)),
        }
    }

    fn cancel(&self, state: &JobState) -> Result<(), Failure> {
        if state.status.is_final() {
            return Ok(());
        }
        match self
            .client
            .control_job(&state.job_id.to_string(), JobAction::Cancel)
        {
            // The job has just ended.
            Err(CallError::Rejected { status, .. }) if status == 400 => Ok(()),
            cancelled => Ok(cancelled.map(drop)?),
        }
    }

    fn new_journal(&self) -> Result<Journal, Failure> {
        // A user without a cache directory cannot continue a map, but can run one.
        let temporary = std::env::temp_dir();
        let created = journal::root().and_then(|root| Journal::create(&root, &self.key).ok());
        let created = created.map_or_else(|| Journal::create(&temporary, "cluster"), Ok);
        let mut journal = created.map_err(|error| delivery::unwritable(&temporary, &error))?;
        journal.append(&Record::Began {
            program: self.program.clone(),
            shared: history::existing(self.shared.files.values()),
        })?;
        Ok(journal)
    }

    /// Reads results until the map has ended. Keeps `job` at the id of the last job.
    fn complete(
        &self,
        reader: &mut Reader<'_>,
        (mut history, state): (History, Option<JobState>),
        job: &mut Option<String>,
        submit: impl FnOnce(&[usize], &mut Journal) -> Result<String, Failure>,
    ) -> Result<Ending, Failure> {
        let (awaited, are_all_wanted) = history.awaited(self.tasks, reader.ids);
        for (position, task) in self.tasks.iter().enumerate() {
            if let Some(item) = history.take_end(task, reader.ids[position])
                && reader.journal.has(&item.stdout)
                && reader.journal.has(&item.stderr)
            {
                reader.changes.note(&item.changes);
                reader.printer.add(position, item);
            }
        }
        let mut continued = None;
        if let Some(state) = state {
            let earlier = Job {
                id: state.job_id.to_string(),
                awaited,
                seq: history.seq,
            };
            let is_whole = are_all_wanted
                && state.status != JobStatus::Failed
                && earlier.awaited.iter().flatten().count() == reader.printer.missing().len();
            if is_whole {
                output::err(&format!("Job {}", earlier.id));
                output::err(
                    "Note: resuming this job, which the same command submitted before it was interrupted",
                );
            } else {
                output::err(&format!(
                    "Note: continuing the interrupted job {} with a new one, for the items that have no valid result",
                    earlier.id
                ));
                reader.journal.append(&Record::Superseded)?;
                self.cancel(&state)?;
            }
            continued = Some((earlier, is_whole));
        }
        drop(history);
        if let Some((earlier, is_whole)) = continued {
            match self.read(reader, &earlier) {
                Ok(ending) if is_whole => return Ok(ending),
                Ok(Ending::TooManyFailures) => return Ok(Ending::TooManyFailures),
                Ok(Ending::Complete(_) | Ending::JobEnded(_)) | Err(Stop::Gone(_)) => {}
                Err(stop) => return stopped(stop),
            }
        }
        reader.printer.print_due(&reader.journal)?;
        let missing = reader.printer.missing();
        if missing.is_empty() {
            return Ok(Ending::Complete(None));
        }
        staging::end_with(BEFORE_SUBMISSION.into())?;
        let lines = missing
            .iter()
            .map(|at| (reader.ids[*at], history::existing(self.tasks[*at].files())));
        reader.journal.append(&Record::Planned(lines.collect()))?;
        let id = submit(&missing, &mut reader.journal)?;
        reader
            .journal
            .append(&Record::Submitted { job: id.clone() })?;
        *job = Some(id.clone());
        let awaited = missing.into_iter().map(Some).collect();
        (self.read(
            reader,
            &Job {
                id,
                awaited,
                seq: 0,
            },
        ))
        .or_else(stopped)
    }

    fn read(&self, reader: &mut Reader<'_>, job: &Job) -> Result<Ending, Stop> {
        let (id, server) = (&job.id, settings::same_server(self.client.host()));
        staging::end_with(format!(
            "The job goes on; `cluster cancel {id}{server}` ends it. The same command resumes it"
        ))?;
        reader.printer.print_due(&reader.journal)?;
        reader.printer.flush()?;
        if reader.printer.has_too_many_failures() {
            return Ok(Ending::TooManyFailures);
        }
        reader.read(job)?;
        if reader.printer.missing().is_empty() {
            return Ok(Ending::Complete(Some(job.id.clone())));
        }
        let failure = job_status::check_status(&self.client.job_without_result(id)?).err();
        let incomplete = || Failure::message("The server did not send the result of every item");
        Ok(Ending::JobEnded(failure.unwrap_or_else(incomplete)))
    }
}

/// Lets the next command find the job, if this one ends before the server's answer.
pub(super) fn record_request(
    journal: &mut Journal,
    idempotency_key: &str,
    request: &RunRequest,
) -> Result<(), Failure> {
    journal.append(&Record::Sending(SentRequest {
        idempotency_key: idempotency_key.into(),
        json: serde_json::to_string(request).expect("a request is JSON"),
    }))?;
    staging::end_with("The job may have been submitted. The same command resumes it".into())
}

fn stopped(stop: Stop) -> Result<Ending, Failure> {
    match stop {
        Stop::TooManyFailures => Ok(Ending::TooManyFailures),
        Stop::Gone(failure) | Stop::Failed(failure) => Err(failure),
    }
}
