//! Library files that only a later item loads, such as a character map for one of many PDFs.
//!
//! A result that lacked a file is not written. Its item runs again in the local browser, and only that run's requests
//! are looked up, so a device chooses no path. If it finds a file, a second job takes over the unaffected results.
//! With a reducer there are none to take over, and it computes all items.

use std::collections::BTreeSet;

use http_api::{JobState, ResultLine};
use sdk::Client;

use crate::connection::outage::POLL_FOREVER;
use crate::connection::settings::ServerArgs;
use crate::job::delivery::Screening;
use crate::job::discovery::Library;
use crate::job::outcome::{self, OutputOptions};
use crate::job::program::{Program, Ranges};
use crate::job::resume::Bookmark;
use crate::job::{job_status, trial};
use crate::terminal::failure::{Failure, Reason};
use crate::terminal::{interrupt, output};

/// Each item may lack another of the user's own files, which no local run can find.
const MAX_FRUITLESS_RUNS: usize = 10;
/// Local runs that look for further files before the second job.
const MAX_RUNS_AHEAD: usize = 100;

type Paths = BTreeSet<String>;

fn missing_in(result: &ResultLine) -> Option<&Paths> {
    Some(&result.misses.as_ref()?.paths).filter(|it| !it.is_empty())
}

struct LateFiles<'a> {
    server: &'a ServerArgs,
    client: &'a Client,
    program: &'a mut Program,
    library: &'a mut Library,
    /// Reports of missing files for which a local run has found nothing.
    fruitless: BTreeSet<Paths>,
}

/// Writes the results of `job` like [`outcome::fetch`]. Updates `job` to the last one that was submitted. `program` must
/// name the job's dataset. `bookmark` gives the one that the same command would look for, which changes with the files.
pub(crate) fn fetch(
    (server, client): (&ServerArgs, &Client),
    (program, library): (&mut Program, &mut Library),
    job: &mut String,
    options: &OutputOptions,
    bookmark: impl Fn(&Program) -> Bookmark,
) -> Result<(), Failure> {
    let mut late = LateFiles {
        server,
        client,
        program,
        library,
        fruitless: BTreeSet::new(),
    };
    let mut printed = 0;
    loop {
        let bookmark = bookmark(late.program);
        let screening = Screening {
            is_superseded: Some(&mut |result| late.is_superseded(result)),
            printed,
        };
        match outcome::fetch(client, job, options, &bookmark, screening) {
            Err(Failure::Superseded(index)) => {
                *job = late.resubmit(job, index)?;
                printed = index;
            }
            fetched => return fetched,
        }
    }
}

impl LateFiles<'_> {
    fn is_superseded(&mut self, result: &ResultLine) -> Result<bool, Failure> {
        let missing = missing_in(result).filter(|it| !self.fruitless.contains(*it));
        let Some(missing) = missing.filter(|_| self.fruitless.len() < MAX_FRUITLESS_RUNS) else {
            return Ok(false);
        };
        let has_found = self.repeat(result.index.unwrap_or_default())?;
        if !has_found {
            self.fruitless.insert(missing.to_owned());
        }
        Ok(has_found)
    }

    /// Waits for `job`, and submits the one that computes its items again from `first` on, if they lacked a file.
    fn resubmit(&mut self, job: &str, first: u64) -> Result<String, Failure> {
        output::err("Note: the items that lacked a library file will run again with it");
        interrupt::end_with(format!(
            "The job {job} lacks a library file. The same command submits a new one with it"
        ))?;
        let (state, _) = job_status::until_ended(self.client, job, "items")?;
        // A job with `--on-shard-error fail` may have failed for the file, and keeps no results.
        let ranges = match job_status::check_status(&state) {
            Ok(()) => self.unaffected(&state, first)?,
            Err(Failure::WithReason(Reason::JobFailed, _)) => Ranges::default(),
            Err(cancelled) => return Err(cancelled),
        };
        self.program.reuse(&[state], &ranges)?;
        let job = self.program.submit(self.client)?;
        self.program.remove_temporary_files();
        Ok(job)
    }

    /// Returns the results that stay. Repeats an item for each other report, so that one more job usually suffices.
    fn unaffected(&mut self, state: &JobState, first: u64) -> Result<Ranges, Failure> {
        let (mut ranges, mut reports, mut examples) =
            (Ranges::default(), BTreeSet::new(), Vec::new());
        let mut add_example = |missing: &Paths, index| {
            let is_new = !self.fruitless.contains(missing) && reports.insert(missing.to_owned());
            if is_new && examples.len() < MAX_RUNS_AHEAD {
                examples.push(index);
            }
        };
        if self.program.keeps_results() {
            let job = state.job_id.to_string();
            self.client
                .follow_results_with_misses(&job, 0, POLL_FOREVER, |line| {
                    let Ok(line) = line else {
                        return Ok::<_, Failure>(());
                    };
                    let index = line.result.index.unwrap_or_default();
                    match missing_in(&line.result) {
                        Some(missing) if index >= first => add_example(missing, index),
                        Some(_) | None => ranges.push(0, index, index),
                    }
                    Ok(())
                })?;
        } else {
            for result in &outcome::examples_of_misses(self.client, &state.job_id.to_string())? {
                if let Some((missing, index)) = missing_in(result).zip(result.index) {
                    add_example(missing, index);
                }
            }
        }
        let mut fruitless = 0;
        for index in examples.into_iter().filter(|it| *it != first) {
            if fruitless < MAX_FRUITLESS_RUNS && !self.repeat(index)? {
                fruitless += 1;
            }
        }
        Ok(ranges)
    }

    /// Runs an item locally. Returns whether that has added a file to the program.
    fn repeat(&mut self, index: u64) -> Result<bool, Failure> {
        let dataset = self.program.request.items.as_deref().unwrap_or_default();
        let item = trial::item(self.client, dataset, index)?;
        (self.library).add_files_of(item, self.server, self.client, self.program)
    }
}
