//! The paths and environment variables that a Python program names and this machine has.
//!
//! Devices have neither, so a program that tests for one would silently take another branch there. The runtime's
//! `verdict.js` fails a shard that misses one. The list holds only text that devices get anyway.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use serde::Serialize;

use crate::job::variables;

/// The list's name among the job's files.
pub(crate) const FILE: &str = ".cluster-caller.json";
/// Longer strings are data.
const MAX_PATH_BYTES: usize = 300;
/// A program with more strings holds a table, whose later strings are not looked up.
const MAX_STRINGS: usize = 10_000;

#[derive(Debug, Default, Serialize)]
pub(super) struct CallerHas {
    /// A path that ends in `*` stands for all that begin so, and `.` for the content of the working directory.
    paths: BTreeSet<String>,
    variables: BTreeSet<String>,
}

impl CallerHas {
    /// Adds what the quoted strings of Python source or JSON name. Relative paths start from one of `directories`.
    pub(super) fn add(&mut self, text: &str, directories: &[&Path]) {
        // The text between two strings is tried too, which spares a parser and names nothing.
        let strings = text.split(['"', '\'']).filter(|it| {
            !it.is_empty() && it.len() <= MAX_PATH_BYTES && !it.contains(char::is_control)
        });
        for string in BTreeSet::from_iter(strings.take(MAX_STRINGS)) {
            self.variables.extend(variables::named_by(string));
            self.paths.extend(path_in(string, directories));
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.paths.is_empty() && self.variables.is_empty()
    }
}

/// Returns the path that a string names, or the fixed start of a format string or a glob pattern, if that exists.
fn path_in(string: &str, directories: &[&Path]) -> Option<String> {
    // Looking up a network path would connect to another machine.
    if string.starts_with("//") || string.starts_with('\\') {
        return None;
    }
    let exists = |path: &str| directories.iter().any(|it| it.join(path).exists());
    let Some(end) = string.find(['{', '*', '%', '?']) else {
        let is_name = string.contains(|it| !matches!(it, '.' | '/' | ' '));
        return (is_name && exists(string)).then(|| string.to_owned());
    };
    let start = &string[..end];
    let (directory, prefix) = start.rsplit_once('/').unwrap_or((".", start));
    if prefix.is_empty() && directory == "." {
        let extension = string.rsplit_once("*.")?.1;
        let has_match = has_entry(directories, directory, |it| it.ends_with(extension));
        return has_match.then(|| ".".to_owned());
    }
    has_entry(directories, directory, |it| it.starts_with(prefix)).then(|| format!("{start}*"))
}

fn has_entry(bases: &[&Path], directory: &str, is_wanted: impl Fn(&str) -> bool) -> bool {
    let listings = bases.iter().flat_map(|it| fs::read_dir(it.join(directory)));
    let mut entries = listings.flatten().flatten();
    entries.any(|it| is_wanted(&it.file_name().to_string_lossy()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_only_the_named_paths_and_variables_that_exist() {
        let directory = tempfile::tempdir().unwrap();
        fs::create_dir(directory.path().join("data")).unwrap();
        for name in ["calibration.txt", "data/1.csv", "run_7.log", "unnamed.txt"] {
            fs::write(directory.path().join(name), "").unwrap();
        }
        let code = r#"
            exists("calibration.txt"), exists('absent.txt'), open(f"data/{n}.csv"), open("run_%d.log" % n)
            glob("*.log"), glob("*.png"), glob("other/*"), ".".join(parts), "/".join(parts)
            os.getenv("PATH"), os.getenv("CLUSTER_TEST_UNSET")
        "#;
        let mut found = CallerHas::default();
        found.add(code, &[directory.path()]);
        let paths = [".", "calibration.txt", "data/*", "run_*"];
        assert_eq!(Vec::from_iter(&found.paths), paths);
        assert_eq!(Vec::from_iter(&found.variables), ["PATH"]);
    }
}
