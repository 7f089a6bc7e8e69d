//! Files from an earlier run that have the name of a result which this run lacks.
//!
//! Unedited results are renamed, so that they cannot pass for new ones. Anything else may be the user's own, and is
//! only named in a note. Nothing is deleted.

use std::collections::HashSet;
use std::fs;
use std::path::{Path, PathBuf};

use super::stamp;
use crate::terminal::output;

const MAX_NAMED: usize = 10;

pub(super) struct StaleFiles {
    root: PathBuf,
    /// Whether the root had any entry before this run.
    was_in_use: bool,
    /// The paths of this run's files and of their directories, in lower case where file systems ignore it.
    written: HashSet<String>,
    renamed: Vec<String>,
    kept: Vec<String>,
}

impl StaleFiles {
    pub(super) fn new(root: &Path) -> Self {
        Self {
            root: root.to_owned(),
            was_in_use: fs::read_dir(root).is_ok_and(|mut entries| entries.next().is_some()),
            written: HashSet::new(),
            renamed: Vec::new(),
            kept: Vec::new(),
        }
    }

    pub(super) fn are_possible(&self) -> bool {
        self.was_in_use
    }

    /// Records a file of this run, which a failed item with the same name must leave alone.
    pub(super) fn exclude(&mut self, name: &str) {
        if self.was_in_use {
            let parents = name.match_indices('/').map(|(at, _)| &name[..at]);
            self.written.extend(parents.chain([name]).map(key));
        }
    }

    /// Deals with whatever is at `name`, a valid path inside the root.
    pub(super) fn set_aside(&mut self, name: &str) {
        let path = self.root.join(name);
        let exists = |path: &Path| fs::symlink_metadata(path).is_ok();
        if !exists(&path) || !self.written.insert(key(name)) {
            return;
        }
        let numbered = (2_u64..).map(|number| format!("{name}.{number}.old"));
        let mut names = [format!("{name}.old")].into_iter().chain(numbered);
        let free = names.find(|it| !exists(&self.root.join(it)));
        match free.filter(|it| is_result(&path) && fs::rename(&path, self.root.join(it)).is_ok()) {
            Some(free) => self.renamed.push(free),
            None => self.kept.push(name.to_owned()),
        }
    }

    pub(super) fn report(&self) {
        for (names, text) in [
            (
                &self.renamed,
                "earlier results of items that now failed were renamed to",
            ),
            (
                &self.kept,
                "these have the names of failed items' results, but are not from this run:",
            ),
        ] {
            let paths = names.iter().take(MAX_NAMED).map(|it| self.root.join(it));
            let paths = Vec::from_iter(paths.map(|it| it.display().to_string())).join(", ");
            let more = match names.len() {
                0 => continue,
                1..=MAX_NAMED => String::new(),
                count => format!(" and {} more", count - MAX_NAMED),
            };
            output::err(&output::one_line(&format!("Note: {text} {paths}{more}")));
        }
    }
}

fn key(name: &str) -> String {
    match cfg!(any(target_os = "macos", windows)) {
        true => name.to_lowercase(),
        false => name.to_owned(),
    }
}

/// Returns whether `path` is an unedited result, or a directory that has such results and nothing else.
fn is_result(path: &Path) -> bool {
    if !fs::symlink_metadata(path).is_ok_and(|it| it.is_dir()) {
        return !stamp::is_foreign(path);
    }
    fs::read_dir(path).is_ok_and(|entries| {
        let mut entries = entries.peekable();
        entries.peek().is_some() && entries.all(|entry| entry.is_ok_and(|it| is_result(&it.path())))
    })
}
