//! The record of what a program lacked on a device. Every runtime fills it, and the job's submitter judges it.
//!
//! A record is bounded, but never cut silently: similar paths become one pattern, and if that is not enough, the
//! record says that it is full. A device chooses its content.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

/// The most components at the end of a path that may have a `*`.
pub const MAX_PATTERN_DEPTH: usize = 3;
/// The cost of a name beside its text.
const NAME_BYTES: usize = 8;

/// What one shard, or all shards of a job, lacked. A path is relative to the working directory, absolute, or begins
/// with `~/`. A `*` in it stands for any part of one name.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase", default)]
pub struct Misses {
    /// The paths that the program looked for in vain.
    pub paths: BTreeSet<String>,
    /// The directories that it listed.
    pub directories: BTreeSet<String>,
    /// The files that it wrote, and that are in no result.
    pub lost: BTreeSet<String>,
    /// The environment variables that it lacked; `*` if it took them all at once, and so may have looked for any.
    pub variables: BTreeSet<String>,
    /// Whether there was more than a record holds.
    pub is_full: bool,
    /// The number of command lines that ended with an exit code of failure.
    pub failed_commands: u64,
    /// Whether it is that of one command line, which the command judges by itself.
    pub is_of_command: bool,
}

impl Misses {
    /// The size limit of one shard's record, in bytes.
    pub const SHARD_BYTES: usize = 16 << 10;
    /// The size limit of a job's record, in bytes.
    pub const JOB_BYTES: usize = 128 << 10;

    /// Whether nothing was lacked.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Returns the size of the names, with a fixed overhead for each.
    pub fn bytes(&self) -> usize {
        let lists = [&self.paths, &self.directories, &self.lost, &self.variables];
        lists.into_iter().flatten().map(|it| bytes_of(it)).sum()
    }

    /// Adds a shard's record to that of its job.
    pub fn add(&mut self, other: &Self) {
        self.is_full |= other.is_full;
        self.failed_commands = self.failed_commands.saturating_add(other.failed_commands);
        if !self.is_full {
            self.paths.extend(other.paths.iter().cloned());
            self.directories.extend(other.directories.iter().cloned());
            self.lost.extend(other.lost.iter().cloned());
            self.variables.extend(other.variables.iter().cloned());
            self.fit(Self::JOB_BYTES);
        }
    }

    /// Makes an untrusted record one that a single shard may have.
    pub fn fit_shard(&mut self) {
        self.failed_commands = self.failed_commands.min(1);
        self.fit(Self::SHARD_BYTES);
    }

    fn fit(&mut self, limit: usize) {
        if self.bytes() <= limit {
            return;
        }
        // The spare room keeps the next few names from repeating this work.
        let goal = limit / 4 * 3;
        let depths = |keeps_extension| (1..=MAX_PATTERN_DEPTH).map(move |it| (it, keeps_extension));
        for (depth, keeps_extension) in depths(true).chain(depths(false)) {
            let mut excess = self.bytes().saturating_sub(goal);
            for paths in [&mut self.lost, &mut self.paths, &mut self.directories] {
                generalise(paths, depth, keeps_extension, &mut excess);
            }
        }
        if self.bytes() > goal && self.variables.len() > 1 {
            self.variables = BTreeSet::from(["*".to_owned()]);
        }
        if self.bytes() > goal {
            *self = Self {
                is_full: true,
                failed_commands: self.failed_commands,
                ..Self::default()
            };
        }
    }
}

const fn bytes_of(name: &str) -> usize {
    name.len() + NAME_BYTES
}

/// Replaces paths that differ only in their last `depth` components with a pattern, the largest groups first, until
/// `excess` bytes are saved.
fn generalise(
    paths: &mut BTreeSet<String>,
    depth: usize,
    keeps_extension: bool,
    excess: &mut usize,
) {
    if *excess == 0 {
        return;
    }
    let mut groups: BTreeMap<_, Vec<&str>> = BTreeMap::new();
    for path in &*paths {
        let components = Vec::from_iter(path.split('/'));
        let (fixed, varying) = components.split_at(components.len().saturating_sub(depth));
        // A `*` matches neither the root nor a name that begins with a dot, so those must agree.
        let special = varying.iter().map(|name| match *name {
            "" | "~" | ".." => *name,
            name if name.starts_with('.') => ".",
            _ => "*",
        });
        let last = varying.last().filter(|_| keeps_extension);
        let last = last.and_then(|name| name.rsplit_once('.'));
        let key = (fixed.to_vec(), Vec::from_iter(special), last.map(|it| it.1));
        groups.entry(key).or_default().push(path);
    }
    let mut groups = Vec::from_iter(groups.into_values());
    groups.sort_by_key(|group| std::cmp::Reverse(group.len()));
    let mut kept = BTreeSet::new();
    for group in groups {
        if *excess == 0 {
            kept.extend(group.into_iter().map(str::to_owned));
            continue;
        }
        let pattern = group.iter().fold(group[0].to_owned(), |pattern, path| {
            let names = pattern.split('/').zip(path.split('/'));
            Vec::from_iter(names.map(|(one, other)| covering(one, other))).join("/")
        });
        let before: usize = group.into_iter().map(bytes_of).sum();
        *excess = excess.saturating_sub(before.saturating_sub(bytes_of(&pattern)));
        kept.insert(pattern);
    }
    *paths = kept;
}

/// Returns a pattern that matches all that two names or patterns match: their common start, a `*`, and their common end.
fn covering(one: &str, other: &str) -> String {
    fn common(one: impl Iterator<Item = char>, other: impl Iterator<Item = char>) -> usize {
        let same = one.zip(other).take_while(|(a, b)| a == b && *a != '*');
        same.map(|(it, _)| it.len_utf8()).sum()
    }
    if one == other {
        return one.to_owned();
    }
    let start = common(one.chars(), other.chars());
    let end = common(one[start..].chars().rev(), other[start..].chars().rev());
    format!("{}*{}", &one[..start], &one[one.len() - end..])
}

#[cfg(test)]
mod tests {
    use super::*;

    fn job_of(count: u32, path: impl Fn(u32) -> String) -> Misses {
        let mut job = Misses::default();
        let names = std::iter::once("factor.cfg".to_owned()).chain((0..count).map(path));
        for paths in Vec::from_iter(names).chunks(500) {
            let paths = paths.iter().cloned().collect();
            job.add(&Misses {
                paths,
                ..Misses::default()
            });
            assert!(job.bytes() <= Misses::JOB_BYTES);
        }
        job
    }

    #[test]
    fn similar_paths_become_a_pattern_and_others_stay() {
        for (path, pattern) in [
            ("scans/ä#.gain", "scans/ä*.gain"),
            ("/srv/runs/#/out/a.json", "/srv/runs/*/out/a.json"),
            (".part.#", ".part.*"),
        ] {
            let job = job_of(20_000, |it| path.replace('#', &it.to_string()));
            assert!(!job.is_full && job.paths.contains("factor.cfg"), "{path}");
            assert!(job.paths.contains(pattern), "{path}");
        }
    }

    #[test]
    fn record_that_cannot_hold_its_paths_is_full() {
        assert!(job_of(20_000, |it| format!("{it}/a/b/c")).is_full);
        assert_eq!(job_of(1000, |it| format!("{it}/a/b/c")).paths.len(), 1001);
    }

    #[test]
    fn pattern_covers_both_names() {
        for (one, other, pattern) in [
            ("aa", "aaa", "aa*"),
            ("a*b.x", "ab.x", "a*b.x"),
            ("a*1.x", "a*2.x", "a*.x"),
            ("é1", "è1", "*1"),
        ] {
            assert_eq!(covering(one, other), pattern);
        }
    }
}
