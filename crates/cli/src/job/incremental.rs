//! `cluster map --incremental`: finds the items whose results the last run into the same output has already.
//!
//! The results stay on the server, which copies them into the new job. This machine keeps only a record of what they
//! were computed from, in the user's cache directory.

use std::collections::HashMap;
use std::fs;
use std::path::{Path, PathBuf};

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use sdk::{CallError, Client};
use serde::{Deserialize, Serialize};
use shared::api::{CommandFields, DatasetItems, JobState, JobStatus};
use shared::ids::{DatasetId, Digest32};
use shared::plan::RandomMode;

use crate::job::delivery::Destination;
use crate::job::discovery::LibraryHashes;
use crate::job::program::{Program, Ranges};
use crate::job::project::{cache_directory, store};
use crate::terminal::failure::Failure;
use crate::terminal::output;

/// The records' directory in the cache.
const DIRECTORY: &str = "incremental";
/// The most items that the server returns at once.
const PAGE_ITEMS: u64 = 10_000;
/// An item is known by the start of its SHA-256.
const ITEM_HASH_BYTES: usize = 16;

/// A finished job, and everything that its results depend on.
#[derive(Debug, Serialize, Deserialize)]
struct Record {
    job: String,
    inputs: Inputs,
    library: LibraryHashes,
    /// The hashes of the items in order, as base64.
    items: String,
}

/// Hashes of the parts of a request that can change a result.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Inputs {
    program: String,
    arguments: String,
    files: String,
    options: String,
}

impl Inputs {
    fn of(program: &Program) -> Self {
        fn hash(part: &impl Serialize) -> String {
            Digest32::of(&serde_json::to_vec(part).expect("a request is JSON")).to_string()
        }
        let it = &program.request;
        let gpu = it.requires.as_ref().is_some_and(|it| it.gpu);
        Self {
            program: hash(&(it.language, &it.code, &it.program, &it.packages)),
            arguments: hash(&(&it.args, &it.command)),
            files: hash(&program.own_files()),
            options: hash(&(&it.seed, it.random, it.deterministic, gpu)),
        }
    }

    fn change_since(&self, earlier: &Self) -> Option<&'static str> {
        let changes = [
            (self.program != earlier.program, "the program has changed"),
            (
                self.arguments != earlier.arguments,
                "the arguments have changed",
            ),
            (self.files != earlier.files, "a --file has changed"),
            (
                self.options != earlier.options,
                "--seed, --random, --deterministic or --gpu has changed",
            ),
        ];
        let mut changes = changes.into_iter();
        changes.find_map(|(has_changed, reason)| has_changed.then_some(reason))
    }
}

#[derive(Debug)]
pub(crate) struct Incremental {
    output: PathBuf,
    inputs: Inputs,
    /// The hashes of the items, concatenated.
    items: Vec<u8>,
}

impl Incremental {
    /// Makes the program's random numbers follow its items. Call this before library files are added.
    pub(crate) fn new(program: &mut Program, destination: &Destination) -> Result<Self, Failure> {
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
        Ok(Self {
            output: destination.path().to_owned(),
            inputs: Inputs::of(program),
            items: Vec::new(),
        })
    }

    /// Hashes the items. One that stands for a file contains the hash of its content.
    pub(crate) fn read_items(
        &mut self,
        client: &Client,
        dataset: DatasetId,
    ) -> Result<(), Failure> {
        let mut next = Some(0);
        while let Some(from) = next {
            let page: DatasetItems =
                client.dataset_items(&dataset.to_string(), from, PAGE_ITEMS)?;
            for item in &page.items {
                let hash = Digest32::of(item.get().as_bytes());
                self.items.extend(&hash.as_bytes()[..ITEM_HASH_BYTES]);
            }
            next = page.next;
        }
        Ok(())
    }

    /// Adds the results to reuse to the program's request, or says why there are none.
    pub(crate) fn reuse(
        &self,
        client: &Client,
        program: &mut Program,
        library: &LibraryHashes,
    ) -> Result<(), Failure> {
        let none = |reason: &str| {
            output::err(&format!("Note: Reused no results: {reason}."));
            Ok(())
        };
        let record = match self.usable_record(library) {
            Ok(record) => record,
            Err(reason) => return none(reason),
        };
        let earlier = match client.job(&record.job) {
            Err(CallError::Rejected { status, .. }) if status == 404 => {
                return none("this server does not have the job of the last run");
            }
            earlier => earlier?,
        };
        let earlier_items = BASE64.decode(record.items).unwrap_or_default();
        let uses_position = uses_position(&program.request.command);
        let ranges = matching(&earlier_items, &self.items, uses_position);
        if ranges.is_empty() {
            return none(match uses_position {
                true => "the arguments use the position of an item, and none has kept it",
                false => "every item is new or has changed",
            });
        }
        if program.request.command.argv.is_none() && ranges.has_moved() {
            output::err(
                "Note: some reused results belong to items that have moved. If the program uses an item's index, omit --incremental",
            );
        }
        program.reuse(&earlier, &ranges)
    }

    fn usable_record(&self, library: &LibraryHashes) -> Result<Record, &'static str> {
        let path = record_path(&self.output).ok_or("the output does not exist yet")?;
        let record = path.ok().and_then(|path| fs::read(path).ok());
        let record: Record = (record.and_then(|json| serde_json::from_slice(&json).ok()))
            .ok_or("no earlier --incremental run into this output is known")?;
        if let Some(change) = self.inputs.change_since(&record.inputs) {
            return Err(change);
        }
        match record.library == *library {
            true => Ok(record),
            false => Err("the library files have changed"),
        }
    }

    /// Records the job for the next run, if it has finished. Otherwise the earlier record still holds.
    pub(crate) fn record(self, client: &Client, job: &str, library: LibraryHashes) {
        let is_done = |it: JobState| it.status == JobStatus::Done;
        if !client.job(job).is_ok_and(is_done) {
            return;
        }
        let record = Record {
            job: job.to_owned(),
            inputs: self.inputs,
            library,
            items: BASE64.encode(self.items),
        };
        let json = serde_json::to_vec(&record).expect("a record is JSON");
        let stored = record_path(&self.output).map(|path| store(&json[..], &path?, 0o600));
        if let Some(Err(error)) = stored {
            let error = error.into_text();
            output::err(&format!(
                "Note: the next run cannot reuse these results. {error}"
            ));
        }
    }
}

/// Returns `None` if the output does not exist.
fn record_path(output: &Path) -> Option<Result<PathBuf, Failure>> {
    let output = fs::canonicalize(output).ok()?;
    let name = Digest32::of(output.as_os_str().as_encoded_bytes()).to_string();
    Some(cache_directory(DIRECTORY).map(|it| it.join(name)))
}

fn uses_position(command: &CommandFields) -> bool {
    let mut arguments = command.argv.iter().flatten();
    arguments.any(|it| it.contains("{index") || it.contains("{offset"))
}

/// Pairs each item with an equal earlier one. Equal items are paired in order, each earlier one once.
fn matching(earlier: &[u8], items: &[u8], uses_position: bool) -> Ranges {
    let position = |index: u64| uses_position.then_some(index);
    let mut unpaired: HashMap<_, Vec<u64>> = HashMap::new();
    for (index, hash) in earlier.chunks_exact(ITEM_HASH_BYTES).enumerate().rev() {
        let index = index as u64;
        let equal = unpaired.entry((hash, position(index))).or_default();
        equal.push(index);
    }
    let mut ranges = Ranges::default();
    for (index, hash) in (0..).zip(items.chunks_exact(ITEM_HASH_BYTES)) {
        if let Some(earlier) = unpaired
            .get_mut(&(hash, position(index)))
            .and_then(Vec::pop)
        {
            ranges.push(earlier, index);
        }
    }
    ranges
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn items_are_matched_wherever_they_have_moved() {
        let hashes = |items: &str| Vec::from_iter(items.bytes().flat_map(|it| [it; 16]));
        for (earlier, items, expected) in [
            ("abc", "abcd", json!([[0, 0, 3]])),
            ("abcd", "xcdab", json!([[2, 1, 2], [0, 3, 2]])),
            ("aab", "aaab", json!([[0, 0, 2], [2, 3, 1]])),
            ("ab", "cd", json!([])),
        ] {
            let ranges = matching(&hashes(earlier), &hashes(items), false);
            assert_eq!(json!(ranges), expected);
        }
        let in_place = matching(&hashes("abcd"), &hashes("bacde"), true);
        assert_eq!(json!(in_place), json!([[2, 2, 2]]));
    }
}
