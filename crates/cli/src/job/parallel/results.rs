//! Takes a job's results as they arrive: it writes each item's files, and passes its output to the printer.

use std::sync::Arc;

use http_api::{ResultLine, ResultsEnd};
use sdk::{CallError, Client};
use serde::Deserialize;

use super::changes::{Changes, Report, Staged};
use super::journal::{EndedItem, ItemFailure, Journal, LineId, Record};
use super::layout::Version;
use super::printer::Printer;
use super::receipts::Receipts;
use super::staging;
use super::task::Task;
use crate::connection::outage::{Outage, POLL_FOREVER};
use crate::job::delivery::{self, Content, Downloads, WriteError};
use crate::job::job_status;
use crate::terminal::failure::Failure;
use crate::terminal::output;
use crate::terminal::progress::Progress;

/// The outcome of one run of a program.
#[derive(Deserialize)]
struct Outcome {
    exit: i64,
    stdout: Content,
    stderr: Content,
    #[serde(flatten)]
    files: Report,
}

/// A job, and the part of it that has yet to be read.
pub(super) struct Job {
    pub(super) id: String,
    /// For each item, the position of the task that waits for its result, if one does.
    pub(super) awaited: Vec<Option<usize>>,
    /// The position of the last result that has been taken.
    pub(super) seq: u64,
}

/// The reason why a job's results were not read to their end.
pub(super) enum Stop {
    /// The server has deleted the job or its results.
    Gone(Failure),
    TooManyFailures,
    Failed(Failure),
}

impl From<Failure> for Stop {
    fn from(failure: Failure) -> Self {
        Self::Failed(failure)
    }
}

impl From<CallError> for Stop {
    fn from(error: CallError) -> Self {
        match &error {
            CallError::Rejected { status, .. } if *status == 404 || *status == 410 => {
                Self::Gone(error.into())
            }
            CallError::Rejected { .. }
            | CallError::Unreachable(_)
            | CallError::InvalidResponse { .. } => Self::Failed(error.into()),
        }
    }
}

pub(super) struct Reader<'r> {
    pub(super) client: &'r Client,
    pub(super) tasks: &'r [Task],
    pub(super) ids: &'r [LineId],
    pub(super) journal: Journal,
    pub(super) changes: Changes<'r>,
    pub(super) printer: Printer<'r>,
}

impl Reader<'_> {
    /// Takes the results of a job until it has ended.
    pub(super) fn read(&mut self, job: &Job) -> Result<ResultsEnd, Stop> {
        let client = self.client;
        let progress = Arc::new(Progress::of("items"));
        let live = job_status::show_progress(client, &job.id, &progress);
        let receipts = Receipts::start(client, &job.id, job.seq);
        let (mut outage, mut downloads) = (Outage::default(), Downloads::new(client));
        let end = client.follow_arrivals(&job.id, job.seq, POLL_FOREVER, |line| {
            let Some(line) = outage.observe(client, &progress, line) else {
                return Ok(());
            };
            let index = line.result.index.and_then(|it| usize::try_from(it).ok());
            let awaited = index.and_then(|it| job.awaited.get(it));
            let awaited = awaited
                .ok_or_else(|| Failure::message("The server sent the result of an unknown item"))?;
            let seq = line.result.seq.unwrap_or_default();
            if let Some(position) = *awaited {
                let item = self.take(position, seq, &line.result, &mut downloads)?;
                self.printer.add(position, item);
            }
            receipts.add(seq, line.text);
            let mut printed = Ok(());
            progress.suspend(|| {
                printed = self.printer.print_due(&self.journal);
                if printed.is_ok() && (!line.has_next || output::is_interactive()) {
                    printed = self.printer.flush();
                }
            });
            printed?;
            match self.printer.has_too_many_failures() {
                true => Err(Stop::TooManyFailures),
                false => Ok(()),
            }
        });
        progress.clear();
        receipts.finish();
        if end.as_ref().is_ok_and(|it| it.status == "done") {
            live.finish();
        }
        end
    }

    /// Records a result in the journal, and changes the task's files.
    fn take(
        &mut self,
        position: usize,
        seq: u64,
        result: &ResultLine,
        downloads: &mut Downloads<'_>,
    ) -> Result<EndedItem, Failure> {
        let line = self.ids[position];
        let mut item = EndedItem {
            notes: result.notes.clone(),
            ..EndedItem::default()
        };
        let staged = match self.stage(position, result, &mut item, downloads) {
            Ok(staged) => staged,
            Err(WriteError::Unavailable(reason)) => {
                item.failure = Some(ItemFailure::Other(reason));
                Staged::default()
            }
            Err(WriteError::Io(error)) => {
                return Err(delivery::unwritable(self.journal.directory(), &error));
            }
            Err(WriteError::Fatal(failure)) => return Err(failure),
        };
        item.changes = staged.versions();
        let mut record = |item: &EndedItem| {
            let item = item.clone();
            self.journal.append(&Record::Ended { line, seq, item })
        };
        staging::uninterrupted(|| {
            record(&item)?;
            let failure = staged.commit().err().map(ItemFailure::Other);
            let mut is_as_recorded = failure.is_none();
            // A file with hard links is overwritten, and so gets another time than its staged content had.
            for (path, version) in &mut item.changes {
                let recorded = std::mem::replace(version, Version::of(path.get()));
                is_as_recorded &= recorded == *version;
            }
            if !is_as_recorded {
                item.failure = failure.or(item.failure.take());
                record(&item)?;
            }
            Ok::<_, Failure>(())
        })?;
        self.changes.note(&item.changes);
        Ok(item)
    }

    /// Fills in the output and the exit code of `item`, which stay if its files are then refused.
    fn stage(
        &self,
        position: usize,
        result: &ResultLine,
        item: &mut EndedItem,
        downloads: &mut Downloads<'_>,
    ) -> Result<Staged, WriteError> {
        if let Some(error) = &result.error {
            return Err(WriteError::Unavailable(job_status::reason(error)));
        }
        let (task, line) = (&self.tasks[position], self.ids[position]);
        let value = result.value.as_deref().map_or("null", |it| it.get());
        let outcome: Outcome = downloads.parse(value)?;
        if task.stdout.is_none() {
            item.stdout =
                (self.journal).store(format!("{line:x}.out"), &outcome.stdout, downloads)?;
        }
        item.stderr = (self.journal).store(format!("{line:x}.err"), &outcome.stderr, downloads)?;
        let is_ok = match &self.printer.policy.ok_exit[..] {
            [] => outcome.exit == 0,
            codes => codes.iter().any(|it| i64::from(*it) == outcome.exit),
        };
        item.failure = (!is_ok).then_some(ItemFailure::Exit(outcome.exit));
        if let Some(misses) = &result.misses {
            self.changes.check_misses(task, misses)?;
        }
        (self.changes).stage(task, &outcome.files, &outcome.stdout, downloads)
    }
}
