//! Applies what a program did to its files on a device. A device's report is untrusted, and only selects among the paths
//! that the command line allows.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use http_api::Questions;
use serde::Deserialize;
use shared::language::Language;
use shared::wire::Misses;

use super::journal::{Files, StoredPath};
use super::layout::{Layout, LocalFile, Version};
use super::staging::Temporary;
use super::task::Task;
use crate::job::delivery::{Content, Downloads, WriteError, stamp};
use crate::job::device_path;
use crate::job::input::normalised;
use crate::job::origin::Origin;
use crate::terminal::output::shell_quoted;

const SCRATCH: &str = "/tmp";
const CACHES: [&str; 2] = ["/__pycache__/", "/.cache/"];

/// The part of a result that is about files, by their paths on the device.
#[derive(Debug, Deserialize)]
pub(super) struct Report {
    written: BTreeMap<String, Content>,
    removed: Vec<String>,
}

/// A file to replace or create.
struct Change<'c> {
    path: PathBuf,
    /// The path before its links were followed.
    typed: PathBuf,
    content: &'c Content,
    is_named_by_device: bool,
}

/// The local files of a job's command lines.
pub(super) struct Changes<'s> {
    shared: &'s Layout,
    shared_locals: BTreeSet<PathBuf>,
    submitter: (&'s Origin, Language),
    /// The absolute paths that earlier items have written, and their directories.
    written: BTreeSet<PathBuf>,
    /// A part of the names of temporary files.
    tag: String,
}

/// An item's changes, which are ready and have not taken effect.
#[derive(Default)]
pub(super) struct Staged {
    /// Each new content, with its destination.
    written: Vec<(Temporary, PathBuf)>,
    removed: Vec<PathBuf>,
    versions: Files,
}

impl Staged {
    /// Returns the versions that the files will have.
    pub(super) fn versions(&self) -> Files {
        self.versions.clone()
    }

    /// The error is the reason why the item fails.
    pub(super) fn commit(self) -> Result<(), String> {
        for (temporary, path) in self.written {
            (temporary.replace(&path)).map_err(|error| unwritable(&path, &error))?;
        }
        for path in self.removed {
            fs::remove_file(&path).map_err(|error| unwritable(&path, &error))?;
        }
        Ok(())
    }
}

/// Makes the item fail.
fn refusal<T>(text: String) -> Result<T, WriteError> {
    Err(WriteError::Unavailable(text))
}

fn shown(path: &Path) -> String {
    let path = path
        .strip_prefix(".")
        .ok()
        .filter(|it| *it != Path::new(""))
        .unwrap_or(path);
    path.to_string_lossy().into_owned()
}

impl<'s> Changes<'s> {
    pub(super) fn new(shared: &'s Layout, submitter: (&'s Origin, Language), tag: String) -> Self {
        Self {
            shared,
            shared_locals: shared.locals(),
            submitter,
            written: BTreeSet::new(),
            tag,
        }
    }

    /// Takes note of the files that an item has changed.
    pub(super) fn note(&mut self, changes: &Files) {
        for (path, _) in changes.iter().filter(|(_, version)| version.is_some()) {
            (self.written).extend(normalised(path.get()).ancestors().map(Path::to_owned));
        }
    }

    /// Prepares the changes to the task's files, unless one is refused. `stdout` goes to the file after `>`.
    pub(super) fn stage(
        &self,
        task: &Task,
        report: &Report,
        stdout: &Content,
        downloads: &mut Downloads<'_>,
    ) -> Result<Staged, WriteError> {
        let mut changes = Vec::new();
        for (path, content) in &report.written {
            changes.extend(self.change(task, path, content)?);
        }
        if let Some(file) = task
            .stdout
            .as_ref()
            .filter(|it| it.local != Path::new("/dev/null"))
        {
            changes.push(named_change(file, stdout)?);
        }
        let removed = report
            .removed
            .iter()
            .filter_map(|it| task.layout.files.get(it));
        let removed = Vec::from_iter(removed.filter(|it| it.is_writable && it.version.is_some()));
        removed.iter().try_for_each(|file| check_unchanged(file))?;
        let mut staged = Staged::default();
        for (number, change) in changes.into_iter().enumerate() {
            let name = format!(".{}.{number}.part", self.tag);
            let temporary = stage(&change, &name, downloads)?;
            let version = Version::of(temporary.path());
            if normalised(&change.typed) != normalised(&change.path) {
                staged
                    .versions
                    .push((StoredPath::new(&change.path), version));
            }
            staged
                .versions
                .push((StoredPath::new(&change.typed), version));
            staged.written.push((temporary, change.path));
        }
        for file in removed {
            staged.versions.push((StoredPath::new(&file.local), None));
            staged.removed.push(file.local.clone());
        }
        Ok(staged)
    }

    /// Returns the local paths that a path on the device stands for, by way of its nearest known directory.
    fn nearest<'t>(&'t self, task: &'t Task, path: &'t str) -> Vec<(&'t str, PathBuf)> {
        let mut all = Vec::from_iter(
            task.layout
                .local_paths(path)
                .chain(self.shared.local_paths(path)),
        );
        let longest = all.iter().map(|(directory, _)| directory.len()).max();
        all.retain(|(directory, _)| Some(directory.len()) == longest);
        all
    }

    /// Refuses the item if the program would have found more on this machine, since it may have gone on without it.
    pub(super) fn check_misses(&self, task: &Task, misses: &Misses) -> Result<(), WriteError> {
        let own = LazyCell::new(|| task.layout.locals());
        let is_known = |path: &Path, is_match: bool| {
            let mut trees = task.layout.trees.iter().chain(&self.shared.trees);
            [&self.written, &self.shared_locals, &*own]
                .iter()
                .any(|it| it.contains(path))
                || (is_match && trees.any(|it| path.starts_with(it)))
        };
        let (origin, language) = self.submitter;
        match origin.doubt(&Questions::of(misses, language), &is_known) {
            Some(doubt) => refusal(format!("it {doubt}")),
            None => Ok(()),
        }
    }

    /// Decides about a file that the program wrote. Returns `None` for a temporary file or a cache.
    fn change<'c>(
        &self,
        task: &Task,
        path: &str,
        content: &'c Content,
    ) -> Result<Option<Change<'c>>, WriteError> {
        // Libraries keep their state in hidden files there.
        if device_path::below(path, device_path::HOME).is_some_and(|it| it.starts_with('.')) {
            return Ok(None);
        }
        // The command line and `--collect` name a file in the home directory by its absolute path.
        let home = device_path::from_home(path);
        let absolute = (home.as_ref()).map(|it| {
            task.layout
                .resolve(&device_path::with_slashes(&it.to_string_lossy()))
        });
        let path = absolute.as_deref().unwrap_or(path);
        if let Some(file) = task.layout.files.get(path).filter(|it| it.is_writable) {
            return named_change(file, content).map(Some);
        }
        if let Some((glob, rest)) = task
            .collected
            .iter()
            .find_map(|it| Some((it, it.matched(path)?)))
        {
            let local = glob.local.join(rest);
            let mut parents = rest.ancestors().skip(1).filter(|it| *it != Path::new(""));
            let problem = if parents.any(|it| glob.local.join(it).is_symlink()) {
                "a symbolic link is in the way"
            } else if self.written.contains(&normalised(&local)) {
                "an earlier item has written it too; give each item its own files"
            } else if stamp::is_foreign(&local) {
                "it exists and is not known as an earlier result; remove it to have it replaced"
            } else {
                return Ok(Some(Change {
                    path: local.clone(),
                    typed: local,
                    content,
                    is_named_by_device: true,
                }));
            };
            return refusal(format!("it wrote {}, but {problem}", shown(&local)));
        }
        let nearest = self.nearest(task, path).into_iter().next();
        let is_scratch =
            |path: &str| device_path::below(path, SCRATCH).is_some_and(|it| !it.is_empty());
        let is_beside_named = nearest
            .as_ref()
            .is_some_and(|(directory, _)| is_scratch(directory))
            || task
                .layout
                .files
                .keys()
                .any(|it| device_path::parent(it) == SCRATCH);
        if CACHES.iter().any(|it| path.contains(it))
            || (is_scratch(path) && !is_beside_named && home.is_none())
        {
            return Ok(None);
        }
        let local = (home.or(nearest.map(|it| it.1))).unwrap_or_else(|| path.into());
        let pattern = match local.extension() {
            Some(extension) => local.with_file_name("*").with_extension(extension),
            None => local.clone(),
        };
        refusal(format!(
            "it wrote {}, which its command line does not name; --collect {} fetches it",
            shown(&local),
            shell_quoted(&shown(&pattern))
        ))
    }
}

fn check_unchanged(file: &LocalFile) -> Result<(), WriteError> {
    match Version::of(&file.local) == file.version {
        true => Ok(()),
        false => refusal(format!(
            "it changed {}, and so has another item or program since the job began; give each item its own files",
            shown(&file.local)
        )),
    }
}

fn named_change<'c>(file: &LocalFile, content: &'c Content) -> Result<Change<'c>, WriteError> {
    check_unchanged(file)?;
    Ok(Change {
        // A symbolic link stays one.
        path: fs::canonicalize(&file.local).unwrap_or_else(|_| file.local.clone()),
        typed: file.local.clone(),
        content,
        is_named_by_device: false,
    })
}

fn unwritable(path: &Path, error: &io::Error) -> String {
    format!("cannot write {}: {error}", shown(path))
}

/// Writes a file's new content beside it under `name`, with its permissions.
fn stage(
    change: &Change<'_>,
    name: &str,
    downloads: &mut Downloads<'_>,
) -> Result<Temporary, WriteError> {
    let mut write = || -> Result<Temporary, WriteError> {
        let old = fs::metadata(&change.path).ok();
        if old
            .as_ref()
            .is_some_and(|it| !it.is_file() || it.permissions().readonly())
        {
            return Err(io::Error::other("it is read-only, or not a regular file").into());
        }
        let directory = change.path.parent().filter(|it| *it != Path::new(""));
        let directory = directory.unwrap_or(Path::new("."));
        fs::create_dir_all(directory)?;
        let path = directory.join(name);
        // A crash may have left it.
        let _ = fs::remove_file(&path);
        let (mut file, temporary) = Temporary::new(|| Ok((fs::File::create_new(&path)?, path)))?;
        if let Some(old) = old {
            file.set_permissions(old.permissions())?;
        }
        change.content.write(downloads, &mut file)?;
        drop(file);
        if change.is_named_by_device {
            stamp::apply(temporary.path());
        }
        Ok(temporary)
    };
    write().map_err(|error| match error {
        WriteError::Io(error) => WriteError::Unavailable(unwritable(&change.path, &error)),
        other @ (WriteError::Unavailable(_) | WriteError::Fatal(_)) => other,
    })
}
