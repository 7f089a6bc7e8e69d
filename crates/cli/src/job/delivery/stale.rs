//! Files from an earlier run that this run has no result for, or that the user has edited.
//!
//! Earlier results of this run's items are renamed, so that they cannot pass for new ones. Nothing is deleted.

use std::collections::HashSet;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use super::{replace, stamp};
use crate::terminal::output;

const MAX_NAMED: usize = 10;

pub(super) struct StaleFiles {
    root: PathBuf,
    /// Whether the root had any entry before this run.
    was_in_use: bool,
    /// The paths of this run's files and of their directories, in lower case where file systems ignore it.
    written: HashSet<String>,
    /// The names under which items that have a result may also have an earlier one.
    suspects: Vec<String>,
    renamed: Vec<PathBuf>,
    kept: Vec<PathBuf>,
    edited: Vec<PathBuf>,
    leftovers: Vec<PathBuf>,
}

impl StaleFiles {
    pub(super) fn new(root: &Path) -> Self {
        Self {
            root: root.to_owned(),
            was_in_use: fs::read_dir(root).is_ok_and(|mut entries| entries.next().is_some()),
            written: HashSet::new(),
            suspects: Vec::new(),
            renamed: Vec::new(),
            kept: Vec::new(),
            edited: Vec::new(),
            leftovers: Vec::new(),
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
        if fs::symlink_metadata(&path).is_err() || !self.written.insert(key(name)) {
            return;
        }
        match is_result(&path).then(|| replace::set_aside(&path)) {
            Some(Ok(free)) => self.renamed.push(free),
            Some(Err(_)) | None => self.kept.push(path),
        }
    }

    /// Notes a name for [`Self::set_aside_unwritten`], because a later item may still write it.
    pub(super) fn suspect(&mut self, name: String) {
        let path = self.root.join(&name);
        if path.is_dir() || path.exists() && !self.written.contains(&key(&name)) {
            self.suspects.push(name);
        }
    }

    /// Renames the earlier results at or below the suspected names that this run has not written again.
    pub(super) fn set_aside_unwritten(&mut self) {
        while let Some(name) = self.suspects.pop() {
            let path = self.root.join(&name);
            if self.written.contains(&key(&name)) {
                let entries = fs::read_dir(&path).ok().filter(|_| !path.is_symlink());
                let entries = entries.into_iter().flatten().flatten();
                let names = entries.map(|it| format!("{name}/{}", it.file_name().display()));
                self.suspects
                    .extend(names.filter(|it| !it.ends_with(".old")));
            } else if is_result(&path) {
                self.set_aside(&name);
            }
        }
    }

    /// Moves an edited file out of the way of its item's result.
    pub(super) fn keep_edited(&mut self, name: &str) -> io::Result<()> {
        replace::set_aside(&self.root.join(name)).map(|free| self.edited.push(free))
    }

    /// Lists the earlier results that this run has not written. `prefix` is empty, or a directory with a final slash.
    pub(super) fn find_leftovers(&mut self, prefix: &str) {
        let entries = fs::read_dir(self.root.join(prefix))
            .ok()
            .filter(|_| self.was_in_use);
        let mut entries = Vec::from_iter(entries.into_iter().flatten().flatten());
        entries.sort_by_key(fs::DirEntry::file_name);
        for entry in entries {
            let name = format!("{prefix}{}", entry.file_name().display());
            if !self.written.contains(&key(&name)) && is_result(&entry.path()) {
                self.leftovers
                    .extend((!name.ends_with(".old")).then(|| entry.path()));
            } else if entry.file_type().is_ok_and(|it| it.is_dir()) {
                self.find_leftovers(&format!("{name}/"));
            }
        }
    }

    pub(super) fn report(&self) {
        for (names, text) in [
            (
                &self.renamed,
                "earlier results that this run has not produced were renamed to",
            ),
            (
                &self.kept,
                "these are named after items without a result, and are not from this run:",
            ),
            (
                &self.edited,
                "results that were edited have been written again; the edits are in",
            ),
            (
                &self.leftovers,
                "these results of earlier runs are not among this run's:",
            ),
        ] {
            let paths = names.iter().take(MAX_NAMED);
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
        return stamp::is_result(path);
    }
    fs::read_dir(path).is_ok_and(|entries| {
        let mut entries = entries.peekable();
        entries.peek().is_some() && entries.all(|entry| entry.is_ok_and(|it| is_result(&it.path())))
    })
}
