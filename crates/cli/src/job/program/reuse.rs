//! The part of a request that takes over results of an earlier job.

use std::fs;

use http_api::{JobState, Reuse, TaskView};
use serde::Serialize;
use shared::language::Language;

use super::Program;
use crate::job::selection;
use crate::terminal::failure::Failure;

/// The names by which JavaScript and Python get an item's position.
const POSITIONS: [&str; 4] = ["index", "offset", "shard", "shardId"];

/// The results to take over, as `[EARLIER_INDEX, INDEX, COUNT, JOB]`.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Ranges(Vec<[u64; 4]>);

impl Ranges {
    /// Takes result `earlier` of job number `job` for item `index`, which must be greater than that of the last call.
    pub(crate) fn push(&mut self, job: u64, earlier: u64, index: u64) {
        match self.0.last_mut() {
            Some([from, to, count, of])
                if (*of, *from + *count, *to + *count) == (job, earlier, index) =>
            {
                *count += 1;
            }
            Some(_) | None => self.0.push([earlier, index, 1, job]),
        }
    }

    pub(crate) const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl Program {
    /// Makes the next submission take these results of `jobs`, and compute the others with the seed of the first.
    pub(crate) fn reuse(&mut self, jobs: &[JobState], ranges: &Ranges) -> Result<(), Failure> {
        let [earlier, others @ ..] = jobs else {
            return Ok(());
        };
        if let TaskView::RunJs(task) = &earlier.task {
            self.request.seed = Some(task.seed.to_string());
        }
        let json = serde_json::to_string(ranges).expect("numbers are JSON");
        self.request.reuse = match ranges.is_empty() {
            true => None,
            false => Some(Reuse {
                job: earlier.job_id.to_string(),
                other_jobs: others.iter().map(|it| it.job_id.to_string()).collect(),
                ranges: self.named_text(&json)?,
            }),
        };
        Ok(())
    }

    /// Returns whether a result may change if its item moves. Call this before library files are added.
    pub(crate) fn may_use_position(&self) -> bool {
        let command = &self.request.command;
        if self.request.language == Some(Language::Wasm) {
            let is_json_mode = command.argv.is_none() && command.stdin.is_none();
            let names_it = |word: &String| {
                ["{index", "{offset", "{#}"]
                    .iter()
                    .any(|it| word.contains(it))
            };
            return is_json_mode || command.argv.iter().flatten().any(names_it);
        }
        let stored = self.request.program.iter().map(|hash| &self.files[hash].0);
        let bundled = self.project.iter().flat_map(|it| &it.own_sources);
        let sources = stored
            .chain(bundled)
            .filter_map(|it| fs::read_to_string(it).ok());
        sources.chain(self.request.code.clone()).any(|code| {
            let mut words = code.split(|it: char| !it.is_alphanumeric() && it != '_');
            words.any(|word| POSITIONS.contains(&word))
        })
    }

    /// Returns whether a job over items has a result for each, and not only an aggregate.
    pub(crate) fn keeps_results(&self) -> bool {
        let reducer = self.request.reducer.as_ref();
        reducer.is_none_or(|reducer| reducer.name == "collect")
    }

    /// Returns whether the job is a sweep or search, whose aggregate has whole results.
    pub(crate) fn selects(&self) -> bool {
        let reducer = self.request.reducer.as_ref();
        reducer.is_some_and(|reducer| selection::is_selecting(&reducer.name))
    }
}
