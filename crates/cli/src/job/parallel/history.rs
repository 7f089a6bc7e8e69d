//! Interprets the journal of an interrupted map: which items have ended, and which of its results still hold.
//!
//! A result holds while nobody else has changed the item's files. The map's own changes do not count.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use shared::ids::Digest32;

use super::journal::{EndedItem, Files, LineId, Record, SentRequest, StoredPath};
use super::layout::{LocalFile, Version};
use super::task::Task;
use crate::job::delivery::FileId;
use crate::job::input::normalised;

#[derive(Debug, Default)]
pub(super) struct History {
    program: Option<String>,
    shared: Files,
    /// The files of each line, as they were sent.
    inputs: BTreeMap<LineId, Files>,
    ended: BTreeMap<LineId, EndedItem>,
    /// The version in which the map has last left each file that it changed.
    own: BTreeMap<PathBuf, Option<Version>>,
    /// The items of the last job.
    items: Vec<LineId>,
    pub(super) job: Option<String>,
    /// The request for that job, if its answer is not known.
    pub(super) unanswered: Option<SentRequest>,
    /// The position of the last result that was taken from that job.
    pub(super) seq: u64,
    pub(super) is_superseded: bool,
}

/// Returns an id for each task. Those of equal tasks differ.
pub(super) fn line_ids(tasks: &[Task]) -> Vec<LineId> {
    let mut counts = BTreeMap::new();
    let ids = tasks.iter().map(|task| {
        let stdout = task.stdout.as_ref().map(|it| StoredPath::new(&it.local));
        let words = serde_json::to_vec(&(&task.name, &task.arguments, &task.stdin, stdout));
        let digest = Digest32::of(&words.expect("words are JSON"));
        let id = LineId::from_le_bytes(std::array::from_fn(|at| digest.as_bytes()[at]));
        id.wrapping_add(*counts.entry(id).and_modify(|it| *it += 1).or_insert(0))
    });
    ids.collect()
}

/// Returns the record of those `files` that exist.
pub(super) fn existing<'f>(files: impl Iterator<Item = &'f LocalFile>) -> Files {
    let files = files.filter(|it| it.version.is_some());
    Vec::from_iter(files.map(|it| (StoredPath::new(&it.local), it.version)))
}

impl History {
    pub(super) fn new(records: impl Iterator<Item = Record>) -> Self {
        let mut history = Self::default();
        records.for_each(|record| history.apply(record));
        history
    }

    fn apply(&mut self, record: Record) {
        match record {
            Record::Began { program, shared } => {
                (self.program, self.shared) = (Some(program), shared)
            }
            Record::Planned(lines) => {
                self.items = lines.iter().map(|(line, _)| *line).collect();
                (self.job, self.seq, self.is_superseded) = (None, 0, false);
                self.unanswered = None;
                for (line, files) in lines {
                    self.ended.remove(&line);
                    self.inputs.insert(line, files);
                }
            }
            Record::Sending(request) => self.unanswered = Some(request),
            Record::Submitted { job } => (self.job, self.unanswered) = (Some(job), None),
            Record::Ended { line, seq, item } => {
                let changes = item.changes.iter();
                (self.own)
                    .extend(changes.map(|(path, version)| (normalised(path.get()), *version)));
                self.ended.insert(line, item);
                self.seq = seq;
            }
            Record::Superseded => self.is_superseded = true,
        }
    }

    /// Returns whether a command with these lines repeats the interrupted one. A shell's wildcard may match other files
    /// by now, so it may have more lines, and may lack those that have ended or whose files have changed.
    pub(super) fn is_repeated_by(&self, lines: &BTreeSet<LineId>) -> bool {
        let is_covered = |(line, sent): (&LineId, &Files)| {
            lines.contains(line)
                || self.ended.contains_key(line)
                || !differences(sent, std::iter::empty()).is_empty()
        };
        self.inputs.keys().any(|it| lines.contains(it)) && self.inputs.iter().all(is_covered)
    }

    /// Returns whether the program, its options and the files of all items are what they were.
    pub(super) fn has_program<'f>(
        &self,
        program: &str,
        shared: impl Iterator<Item = &'f LocalFile>,
    ) -> bool {
        self.program.as_deref() == Some(program) && self.is_intact(&self.shared, shared)
    }

    fn is_intact<'f>(&self, recorded: &Files, now: impl Iterator<Item = &'f LocalFile>) -> bool {
        (differences(recorded, now).iter())
            .all(|(path, version)| self.own.get(path) == Some(version))
    }

    /// Returns, for each item of the last job, the task that still waits for its result. Also returns whether every
    /// unfinished item has one.
    pub(super) fn awaited(&self, tasks: &[Task], ids: &[LineId]) -> (Vec<Option<usize>>, bool) {
        let positions = BTreeMap::from_iter(ids.iter().zip(0..));
        let mut are_all_wanted = true;
        let items = self.items.iter().map(|line| {
            if self.ended.contains_key(line) {
                return None;
            }
            // Here even the map's own change counts, because the item's result could undo it.
            let is_current =
                |at: &usize| differences(&self.inputs[line], tasks[*at].files()).is_empty();
            let position = positions.get(line).copied().filter(is_current);
            are_all_wanted &= position.is_some();
            position
        });
        (items.collect(), are_all_wanted)
    }

    /// Takes the end of a task, if it has one that still holds.
    pub(super) fn take_end(&mut self, task: &Task, line: LineId) -> Option<EndedItem> {
        let item = self.ended.remove(&line)?;
        let mut left = self.inputs.remove(&line)?;
        left.extend(item.changes.iter().cloned());
        self.is_intact(&left, task.files()).then_some(item)
    }
}

/// Returns the files that are not as `recorded`, with their present versions. Of several records for a file, the last
/// counts. A file of `now` without a record did not exist.
fn differences<'f>(
    recorded: &Files,
    now: impl Iterator<Item = &'f LocalFile>,
) -> BTreeMap<PathBuf, Option<Version>> {
    let mut expected =
        BTreeMap::from_iter(now.map(|it| (normalised(&it.local), (it.local.as_path(), None))));
    for (path, version) in recorded {
        expected.insert(normalised(path.get()), (path.get(), *version));
    }
    let found = expected.into_iter().filter_map(|(key, (path, version))| {
        let present = Version::of(path);
        (present != version && !is_own_stream(path)).then_some((key, present))
    });
    found.collect()
}

/// Returns whether a shell has redirected our output into the file, as it may into a directory that the items get.
fn is_own_stream(path: &Path) -> bool {
    let streams = ["/dev/stdout", "/dev/stderr"].map(Path::new);
    FileId::of(path).is_some_and(|id| {
        streams
            .into_iter()
            .filter_map(FileId::of)
            .any(|it| it == id)
    })
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::super::task::Recipe;
    use super::super::template::Template;
    use super::*;

    /// A map over three files whose first item has appended to its input, and written an output.
    struct Interrupted(tempfile::TempDir, History);

    impl Interrupted {
        fn new() -> Self {
            let mut map = Self(tempfile::tempdir().unwrap(), History::default());
            for name in ["a", "b", "c"] {
                map.write(name, "text");
            }
            let (tasks, ids) = map.tasks("abc");
            let files = tasks.iter().map(|it| existing(it.files()));
            map.1
                .apply(Record::Planned(ids.iter().copied().zip(files).collect()));
            let item = EndedItem {
                changes: vec![map.write("a", "text and more"), map.write("a.out", "")],
                ..EndedItem::default()
            };
            let line = ids[0];
            map.1.apply(Record::Ended { line, seq: 1, item });
            map
        }

        fn write(&self, name: &str, text: &str) -> (StoredPath, Option<Version>) {
            let path = self.0.path().join(name);
            fs::write(&path, text).unwrap();
            (StoredPath::new(&path), Version::of(&path))
        }

        fn tasks(&self, names: &str) -> (Vec<Task>, Vec<LineId>) {
            let template = Template::parse("x.wasm", &["{} {}.out".into()], false).unwrap();
            let recipe = Recipe::new("/", template, &[], &[]).unwrap();
            let shared = recipe.shared_layout().unwrap();
            let tasks = Vec::from_iter(names.chars().map(|name| {
                let path = self.0.path().join(String::from(name));
                recipe
                    .task(1, &[path.display().to_string()], &shared)
                    .unwrap()
            }));
            let ids = line_ids(&tasks);
            (tasks, ids)
        }

        fn is_repeated_by(&self, names: &str) -> bool {
            self.1
                .is_repeated_by(&BTreeSet::from_iter(self.tasks(names).1))
        }
    }

    #[test]
    fn own_changes_leave_every_result_valid() {
        let mut map = Interrupted::new();
        let (tasks, ids) = map.tasks("abc");
        assert_eq!(
            map.1.awaited(&tasks, &ids),
            (vec![None, Some(1), Some(2)], true)
        );
        assert!(map.1.take_end(&tasks[0], ids[0]).is_some());
    }

    #[test]
    fn another_change_voids_only_the_results_that_it_concerns() {
        let mut map = Interrupted::new();
        map.write("b", "edited");
        fs::remove_file(map.0.path().join("a.out")).unwrap();
        let (tasks, ids) = map.tasks("abc");
        assert_eq!(
            map.1.awaited(&tasks, &ids),
            (vec![None, None, Some(2)], false)
        );
        assert!(map.1.take_end(&tasks[0], ids[0]).is_none());
    }

    #[test]
    fn a_repetition_has_every_unfinished_line_whose_files_are_unchanged() {
        let map = Interrupted::new();
        let commands = ["abc", "bc", "abcd", "aabc", "ab", "a", "d"];
        let expected = [true, true, true, true, false, false, false];
        assert_eq!(commands.map(|it| map.is_repeated_by(it)), expected);
        fs::remove_file(map.0.path().join("c")).unwrap();
        assert!(map.is_repeated_by("ab"));
    }
}
