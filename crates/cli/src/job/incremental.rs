//! `cluster map --incremental`: finds the items whose results earlier runs into the same output have already.
//!
//! The results stay on the server, which copies them into the new job. This machine keeps only a record of what they
//! were computed from.

mod history;
mod inputs;
mod names;

use std::collections::{BTreeMap, HashMap, HashSet};
use std::path::PathBuf;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use http_api::{DatasetItems, JobState, JobStatus, Reuse};
use sdk::{CallError, Client};
use shared::ids::{DatasetId, Digest32};
use shared::plan::RandomMode;

use crate::job::delivery::{Destination, Renames};
use crate::job::discovery::LibraryHashes;
use crate::job::input::Input;
use crate::job::job_status;
use crate::job::program::{Program, Ranges};
use crate::terminal::failure::Failure;
use crate::terminal::output;
use history::{History, ItemHash, Run};
use inputs::Inputs;
use names::Names;

/// The most items that the server returns at once.
const PAGE_ITEMS: u64 = 10_000;
/// A job file that maps an item's index to the number of equal items before it (`sandbox/trampoline/shards/packs.js`).
const REPEATS_FILE: &str = ".cluster/repeats.json";

#[derive(Debug)]
pub(crate) struct Incremental {
    output: PathBuf,
    inputs: Inputs,
    /// All different: a repeated item's hash includes its number.
    items: Vec<ItemHash>,
    history: History,
    uses_position: bool,
}

impl Incremental {
    /// Makes the program's random numbers follow its items. Call this before library files are added.
    pub(crate) fn new(
        client: &Client,
        program: &mut Program,
        input: &mut Input,
        destination: &Destination,
    ) -> Result<Self, Failure> {
        if destination.is_stdout() {
            return Err(Failure::usage(
                "--incremental needs --output, because it compares with the last run into that file or directory",
            ));
        }
        if !program.keeps_results() {
            return Err(Failure::usage(
                "--incremental needs a result for each item, which --reducer does not keep; omit one of them",
            ));
        }
        let is_seeded = program.request.random != Some(RandomMode::System);
        program.request.seed_by_item = is_seeded.then_some(true);
        let mut history = History::read(destination.path());
        input.keep_names(&mut history.origins);
        Ok(Self {
            output: destination.path().to_owned(),
            inputs: Inputs::of(program, client),
            items: Vec::new(),
            uses_position: program.may_use_position(),
            history,
        })
    }

    /// Hashes the items, gives repeated ones seeds of their own, and names their results. An item that stands for a file
    /// contains the hash of its content.
    pub(crate) fn read_items(
        &mut self,
        client: &Client,
        dataset: DatasetId,
        program: &mut Program,
        destination: &Destination,
    ) -> Result<Renames, Failure> {
        let hash_of = |text: &str| -> ItemHash {
            *Digest32::of(text.as_bytes())
                .as_bytes()
                .first_chunk()
                .expect("a SHA-256 has 32 bytes")
        };
        let (mut counts, mut repeats, mut names) =
            (HashMap::new(), BTreeMap::new(), Names::default());
        let mut next = Some(0);
        while let Some(from) = next {
            let page: DatasetItems =
                client.dataset_items(&dataset.to_string(), from, PAGE_ITEMS)?;
            for (index, item) in (from..).zip(&page.items) {
                let mut hash = hash_of(item.get());
                let before: u64 = *counts.entry(hash).and_modify(|it| *it += 1).or_default();
                if before > 0 {
                    repeats.insert(index, before);
                    hash = hash_of(&format!("{item}\n{before}"));
                }
                if let Some(name) = destination.result_name(index, item.get()) {
                    names.push(item.get(), &hash, name);
                }
                self.items.push(hash);
            }
            next = page.next;
        }
        if !repeats.is_empty() {
            let hash =
                program.named_text(&serde_json::to_string(&repeats).expect("numbers are JSON"))?;
            program.request.files.insert(REPEATS_FILE.to_owned(), hash);
        }
        Ok(names.assign(&mut self.history.names))
    }

    /// Adds the results to reuse to the program's request, or says why there are none.
    pub(crate) fn reuse(
        &self,
        client: &Client,
        program: &mut Program,
        library: &LibraryHashes,
    ) -> Result<(), Failure> {
        let mut matching = Matching::new(&self.items, self.uses_position);
        let (mut jobs, mut reasons) = (Vec::new(), Vec::new());
        for run in &self.history.runs {
            if let Some(change) = self.change_since(run, library) {
                reasons.push(change);
                continue;
            }
            let pairs = matching.pairs(&run.hashes());
            match finished(client, &run.job, !pairs.is_empty())? {
                Ok(job) => {
                    matching.take(&pairs, jobs.len());
                    jobs.push(job);
                    reasons.push(match self.uses_position {
                        true => "the program may use the position of an item, and none has kept it",
                        false => "every item is new or has changed",
                    });
                }
                Err(reason) => reasons.push(reason),
            }
        }
        let ranges = matching.ranges();
        if ranges.is_empty() {
            let reason = reasons
                .first()
                .copied()
                .unwrap_or(match self.output.exists() {
                    true => "no earlier --incremental run into this output is known",
                    false => "the output does not exist yet",
                });
            output::err(&format!("Note: Reused no results: {reason}."));
        }
        program.reuse(&jobs, &ranges)
    }

    fn change_since(&self, run: &Run, library: &LibraryHashes) -> Option<&'static str> {
        let of_library = (run.library != *library).then_some("the library files have changed");
        self.inputs.change_since(&run.inputs).or(of_library)
    }

    /// Records a job for later runs. It goes on if this command is interrupted, so it is also recorded before it is
    /// delivered. Once it is, it replaces the runs that have nothing more to offer.
    pub(crate) fn record(&mut self, job: &str, library: LibraryHashes, is_delivered: bool) {
        let items: HashSet<_> = self.items.iter().filter(|_| is_delivered).collect();
        let adds_items = |run: &Run| {
            self.inputs.change_since(&run.inputs).is_none()
                && run.hashes().iter().any(|it| !items.contains(it))
        };
        let runs = &mut self.history.runs;
        runs.retain(|run| run.job != job && (!is_delivered || adds_items(run)));
        runs.truncate(Reuse::MAX_OTHER_JOBS);
        for run in runs.iter_mut() {
            run.is_undelivered &= !is_delivered;
        }
        let run = Run {
            job: job.to_owned(),
            inputs: self.inputs.clone(),
            library,
            items: BASE64.encode(self.items.as_flattened()),
            is_undelivered: !is_delivered,
        };
        runs.insert(0, run);
        self.history.write(&self.output);
    }
}

/// Returns an earlier job, after waiting for it if it `is_needed`; or the reason why it has no results.
fn finished(
    client: &Client,
    job: &str,
    is_needed: bool,
) -> Result<Result<JobState, &'static str>, Failure> {
    let mut state: JobState = match client.job(job) {
        Err(CallError::Rejected { status, .. }) if status == 404 => {
            return Ok(Err("this server does not have the job of the last run"));
        }
        state => state?,
    };
    if is_needed && !matches!(state.status, JobStatus::Done | JobStatus::Failed) {
        output::err(&format!(
            "Note: waiting for an earlier run that is still computing some of these items; `cluster cancel {job}` discards it"
        ));
        (state, _) = job_status::until_ended(client, job, "items")?;
    }
    Ok(if state.status == JobStatus::Failed {
        Err("the job of the last run failed or was cancelled")
    } else if state.doubt.is_some() {
        // A job inherits the whole record of those whose results it reuses, and so would be rejected too.
        Err("the results of the last run were in doubt")
    } else {
        Ok(state)
    })
}

/// The pairing of this run's items with equal ones of earlier jobs.
struct Matching {
    indices: HashMap<ItemHash, usize>,
    /// For each item, the number of a job and its index there.
    sources: Vec<Option<(usize, usize)>>,
    uses_position: bool,
}

impl Matching {
    fn new(items: &[ItemHash], uses_position: bool) -> Self {
        Self {
            indices: items.iter().copied().zip(0..).collect(),
            sources: vec![None; items.len()],
            uses_position,
        }
    }

    /// Returns the earlier and the present index of each item that has no source yet.
    fn pairs(&self, earlier: &[ItemHash]) -> Vec<(usize, usize)> {
        let pairs = (0..)
            .zip(earlier)
            .filter_map(|(from, hash)| Some((from, *self.indices.get(hash)?)));
        pairs
            .filter(|(from, to)| self.sources[*to].is_none() && (from == to || !self.uses_position))
            .collect()
    }

    fn take(&mut self, pairs: &[(usize, usize)], job: usize) {
        for (from, to) in pairs {
            self.sources[*to].get_or_insert((job, *from));
        }
    }

    fn ranges(self) -> Ranges {
        let mut ranges = Ranges::default();
        for (index, source) in (0..).zip(self.sources) {
            if let Some((job, from)) = source {
                ranges.push(job as u64, from as u64, index);
            }
        }
        ranges
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn items_are_matched_wherever_they_have_moved() {
        let hashes = |items: &str| Vec::from_iter(items.bytes().map(|it| [it; 16]));
        for (jobs, items, uses_position, expected) in [
            ("abc", "abcd", false, json!([[0, 0, 3, 0]])),
            ("abcd", "xcdab", false, json!([[2, 1, 2, 0], [0, 3, 2, 0]])),
            ("a abc", "abc", false, json!([[0, 0, 1, 0], [1, 1, 2, 1]])),
            ("ab", "cd", false, json!([])),
            ("abcd", "bacde", true, json!([[2, 2, 2, 0]])),
        ] {
            let mut matching = Matching::new(&hashes(items), uses_position);
            for (job, earlier) in jobs.split(' ').enumerate() {
                matching.take(&matching.pairs(&hashes(earlier)), job);
            }
            assert_eq!(json!(matching.ranges()), expected);
        }
    }
}
