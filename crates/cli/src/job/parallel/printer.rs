//! Prints the output of ended items in the order of their command lines, and counts those that have failed.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};

use http_api::is_same_note_kind;

use super::journal::{EndedItem, ItemFailure, Journal, Output};
use super::staging::Temporary;
use super::task::Task;
use crate::job::delivery::{self, PartialFile};
use crate::job::run_notes;
use crate::terminal::failure::{Failure, Reason};
use crate::terminal::output;

/// A mistake in the command usually concerns every item.
const MAX_EXPLAINED: u64 = 20;
const MAX_NOTES: usize = 5;
/// The bytes of long outputs that the journal keeps after they are printed, so that a continued map can print them again.
/// A pipeline may pass far more than the disk holds. Beyond this, an item that has changed no file is run again instead.
const MAX_KEPT_BYTES: u64 = 32 << 20;

#[derive(Debug)]
pub(super) struct Policy {
    /// Empty for the default, which is 0.
    pub(super) ok_exit: Vec<u8>,
    pub(super) max_failures: Option<u64>,
    pub(super) is_single_run: bool,
}

/// Fails if the joined output cannot go to `path`, or would replace an input.
pub(super) fn check_output(path: &Path, tasks: &[Task]) -> Result<(), Failure> {
    let real = fs::canonicalize(path).ok();
    let mut inputs = tasks.iter().flat_map(|it| it.layout.existing_files());
    let is_output = |local: &Path| fs::canonicalize(local).ok() == real;
    let problem = if path.is_dir() || path.to_string_lossy().ends_with(std::path::is_separator) {
        "it must be a file, which gets the standard output of all items. For a file each, add '>' {.}.out to the command"
    } else if path
        .parent()
        .is_some_and(|it| it != Path::new("") && !it.is_dir())
    {
        "there is no such directory"
    } else if real.is_some() && !path.is_file() {
        "it is a pipe or device; redirect standard output instead"
    } else if real.is_some() && inputs.any(|(_, file)| is_output(&file.local)) {
        "it is also an input, which would be lost; give it another name"
    } else {
        return Ok(());
    };
    let text = format!("--output {}: {problem}", path.display());
    Err(Failure::usage(output::one_line(&text)))
}

/// Leaves the output of a command without any items.
pub(super) fn write_nothing(path: Option<&Path>) -> Result<(), Failure> {
    path.map_or(Ok(()), |it| {
        fs::write(it, "").map_err(|error| delivery::unwritable(it, &error))
    })
}

/// The file of `--output`, while it is written.
struct Joined {
    path: PathBuf,
    part: PartialFile,
    temporary: Temporary,
}

pub(super) struct Printer<'p> {
    tasks: &'p [Task],
    pub(super) policy: &'p Policy,
    stdout: Box<dyn Write>,
    joined: Option<Joined>,
    /// The position of the next task to print.
    next: usize,
    /// The items that have ended before their turn.
    waiting: BTreeMap<usize, EndedItem>,
    printed_bytes: u64,
    /// Includes the failures that wait.
    failed: u64,
    printed_failures: u64,
    first_failure: Option<String>,
    /// The first note of each kind.
    notes: Vec<String>,
}

impl<'p> Printer<'p> {
    /// The standard output of the items goes to `path`, or else to ours.
    pub(super) fn new(
        tasks: &'p [Task],
        policy: &'p Policy,
        path: Option<&Path>,
        journal: &Journal,
    ) -> Result<Self, Failure> {
        let joined = path.map(|path| {
            let opened = Temporary::new(|| {
                let mut part = PartialFile::open(path, &journal.tag())?;
                part.keep(|_| false)?;
                let partial = part.path().to_owned();
                Ok((part, partial))
            });
            let (part, temporary) = opened.map_err(|error| delivery::unwritable(path, &error))?;
            let path = path.to_owned();
            Ok::<_, Failure>(Joined {
                path,
                part,
                temporary,
            })
        });
        Ok(Self {
            tasks,
            policy,
            stdout: Box::new(BufWriter::new(output::results())),
            joined: joined.transpose()?,
            next: 0,
            waiting: BTreeMap::new(),
            printed_bytes: 0,
            failed: 0,
            printed_failures: 0,
            first_failure: None,
            notes: Vec::new(),
        })
    }

    /// Returns the positions of the tasks that have not ended.
    pub(super) fn missing(&self) -> Vec<usize> {
        Vec::from_iter((self.next..self.tasks.len()).filter(|it| !self.waiting.contains_key(it)))
    }

    pub(super) fn add(&mut self, position: usize, item: EndedItem) {
        self.failed += u64::from(item.failure.is_some());
        self.waiting.insert(position, item);
    }

    pub(super) fn has_too_many_failures(&self) -> bool {
        (self.policy.max_failures).is_some_and(|limit| self.failed >= limit.max(1))
    }

    /// Prints the items whose turn it is.
    pub(super) fn print_due(&mut self, journal: &Journal) -> Result<(), Failure> {
        while let Some(item) = self.waiting.remove(&self.next) {
            self.print(self.next, item, journal)?;
            self.next += 1;
        }
        Ok(())
    }

    /// Prints the items that wait for one which will not end.
    pub(super) fn print_rest(&mut self, journal: &Journal) -> Result<(), Failure> {
        while let Some((position, item)) = self.waiting.pop_first() {
            self.print(position, item, journal)?;
        }
        self.flush()
    }

    pub(super) fn flush(&mut self) -> Result<(), Failure> {
        self.write(|to| to.flush())
    }

    fn write(
        &mut self,
        write: impl FnOnce(&mut dyn Write) -> io::Result<()>,
    ) -> Result<(), Failure> {
        match &mut self.joined {
            Some(Joined { path, part, .. }) => {
                write(part).map_err(|error| delivery::unwritable(path, &error))
            }
            None => write(&mut self.stdout).map_err(delivery::stdout_error),
        }
    }

    fn print(
        &mut self,
        position: usize,
        item: EndedItem,
        journal: &Journal,
    ) -> Result<(), Failure> {
        self.write(|to| journal.copy(&item.stdout, to))?;
        if !matches!(item.stderr, Output::Empty) {
            self.flush()?;
            // A closed standard error must not end the job.
            let _ = journal.copy(&item.stderr, &mut output::ProgramErrors);
        }
        for printed in [&item.stdout, &item.stderr] {
            if let Output::File { bytes, .. } = printed {
                self.printed_bytes += bytes;
            }
            if self.printed_bytes > MAX_KEPT_BYTES
                && item.changes.is_empty()
                && self.joined.is_none()
            {
                journal.discard(printed);
            }
        }
        for note in item.notes {
            if self.notes.len() < MAX_NOTES
                && !self.notes.iter().any(|it| is_same_note_kind(it, &note))
            {
                self.notes.push(note);
            }
        }
        if let Some(failure) = &item.failure {
            self.explain(position, failure);
        }
        Ok(())
    }

    fn explain(&mut self, position: usize, failure: &ItemFailure) {
        self.printed_failures += 1;
        let (reason, is_news) = match failure {
            // The program has said why.
            ItemFailure::Exit(code) => (format!("exit code {code}"), false),
            ItemFailure::Other(reason) => (reason.clone(), true),
        };
        let text = output::one_line(&match self.policy.is_single_run {
            true => reason,
            false => format!("{:.200}: {reason}", self.tasks[position].name),
        });
        // The first is named at the end.
        if is_news && (2..=MAX_EXPLAINED).contains(&self.printed_failures) {
            output::err(&format!("Failed: {text}"));
        }
        self.first_failure.get_or_insert(text);
    }

    /// Completes the output once every item is printed.
    pub(super) fn finish(&mut self) -> Result<(), Failure> {
        self.flush()?;
        if let Some(Joined {
            path,
            part,
            temporary,
        }) = self.joined.take()
        {
            part.finish()
                .map_err(|error| delivery::unwritable(&path, &error))?;
            temporary.keep();
            output::err(&format!("Wrote {}", path.display()));
        }
        run_notes::print(&self.notes);
        Ok(())
    }

    /// Keeps the incomplete file of `--output`, for a map that cannot be continued.
    pub(super) fn keep_partial_output(&mut self) {
        if let Some(Joined { temporary, .. }) = self.joined.take() {
            let path = temporary.path().display();
            output::err(&format!("Note: the output so far is in {path}"));
            temporary.keep();
        }
    }

    /// Returns the reason to reject the job's results, if a printed item has failed.
    pub(super) fn doubt(&self) -> Option<String> {
        let (failed, count, first) = (self.failed, self.tasks.len(), self.first_failure.as_ref()?);
        Some(format!(
            "{failed} of {count} items failed; the first is {first}"
        ))
    }

    /// Fails if a printed item has failed.
    pub(super) fn verdict(&self) -> Result<(), Failure> {
        let Some(first) = &self.first_failure else {
            return Ok(());
        };
        let (reason, text) = if self.has_too_many_failures() {
            let count = output::counted(self.failed, "item");
            (
                Reason::JobFailed,
                format!("Job failed: {count} failed; the first is {first}"),
            )
        } else if self.policy.is_single_run {
            (Reason::JobFailed, format!("The script failed: {first}"))
        } else {
            (Reason::ItemsFailed, self.doubt().unwrap_or_default())
        };
        Err(Failure::WithReason(reason, text))
    }
}
