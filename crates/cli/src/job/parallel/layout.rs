//! The local files and directories that a device gets, by their paths there.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;

use serde::{Deserialize, Serialize};

use crate::job::device_path;
use crate::job::input::{empty_directories_in, files_in, name_in, normalised};
use crate::terminal::failure::Failure;
use crate::terminal::output;

/// A device has its own standard streams under these names, whatever they are here.
const STREAMS: [&str; 3] = ["/dev/std", "/dev/fd/", "/proc/self/"];

/// The metadata that changes when a file is edited.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Version {
    pub(super) bytes: u64,
    /// Nanoseconds since 1970, or before it if negative.
    modified: Option<i128>,
}

impl Version {
    /// Returns `None` if there is no file.
    pub(super) fn of(path: &Path) -> Option<Self> {
        let metadata = fs::metadata(path).ok().filter(fs::Metadata::is_file)?;
        Some(Self {
            bytes: metadata.len(),
            modified: metadata
                .modified()
                .ok()
                .map(|time| match time.duration_since(UNIX_EPOCH) {
                    Ok(after) => after.as_nanos().cast_signed(),
                    Err(before) => -before.duration().as_nanos().cast_signed(),
                }),
        })
    }
}

#[derive(Debug)]
pub(super) struct LocalFile {
    pub(super) local: PathBuf,
    /// `None` for a path at which the program may create a file.
    pub(super) version: Option<Version>,
    /// Set for the paths of the command line.
    pub(super) is_writable: bool,
}

#[derive(Debug)]
pub(super) struct Layout {
    /// The working directory on a device.
    directory: &'static str,
    pub(super) files: BTreeMap<String, LocalFile>,
    /// Directories that exist on the device, with only the files that are sent. One may stand for several local ones.
    directories: BTreeSet<(String, PathBuf)>,
    /// The absolute local paths of the directories that are sent with all their files.
    pub(super) trees: Vec<PathBuf>,
}

impl Layout {
    pub(super) fn new(directory: &'static str) -> Self {
        Self {
            directory,
            files: BTreeMap::new(),
            directories: BTreeSet::new(),
            trees: Vec::new(),
        }
    }

    pub(super) fn resolve(&self, typed: &str) -> String {
        device_path::resolve(self.directory, typed)
    }

    pub(super) fn directories(&self) -> BTreeSet<&str> {
        self.directories.iter().map(|it| it.0.as_str()).collect()
    }

    /// Returns the absolute local paths of the named files, and of the directories.
    pub(super) fn locals(&self) -> BTreeSet<PathBuf> {
        let files = self.files.values().map(|it| &it.local);
        let all = files.chain(self.directories.iter().map(|it| &it.1));
        all.map(|it| normalised(it)).collect()
    }

    fn directories_at<'l>(&'l self, path: &'l str) -> impl Iterator<Item = &'l (String, PathBuf)> {
        let later = self.directories.range((path.to_owned(), PathBuf::new())..);
        later.take_while(move |(directory, _)| directory == path)
    }

    pub(super) fn existing_files(&self) -> impl Iterator<Item = (&str, &LocalFile)> {
        let files = self.files.iter().filter(|(_, it)| it.version.is_some());
        files.map(|(path, file)| (path.as_str(), file))
    }

    /// Returns the files' modification times by path, in milliseconds since 1970. WASI has no earlier time.
    pub(super) fn modification_times(&self) -> BTreeMap<&str, i128> {
        let times = self.files.iter().filter_map(|(path, file)| {
            Some((path.as_str(), file.version?.modified?.max(0) / 1_000_000))
        });
        times.collect()
    }

    /// Returns the directories that are or contain a path on the device, and the local path that each gives it.
    pub(super) fn local_paths<'l>(
        &'l self,
        path: &'l str,
    ) -> impl Iterator<Item = (&'l str, PathBuf)> {
        let parent = |inner: &&'l str| (*inner != "/").then(|| device_path::parent(inner));
        let known =
            std::iter::successors(Some(path), parent).flat_map(|it| self.directories_at(it));
        known.filter_map(|(directory, local)| {
            let rest = device_path::below(path, directory)?;
            let mut local = local.clone();
            local.extend(rest.split_terminator('/'));
            Some((directory.as_str(), local))
        })
    }

    /// Creates a directory on the device if it exists here, and so for its parents.
    pub(super) fn add_directory(&mut self, typed: &str) {
        let ends = typed.match_indices('/').map(|(at, _)| at);
        for part in ends.chain([typed.len()]).map(|end| &typed[..end]) {
            if Path::new(part).is_dir() {
                self.directories.insert((self.resolve(part), part.into()));
            }
        }
    }

    /// Adds a word of the command line, which may be a path. Only a directory that `is_value` is sent with its files:
    /// a word such as `build` or `.` often means something else, and volunteers can read all that is sent.
    pub(super) fn add_word(&mut self, word: &str, is_value: bool) -> Result<(), Failure> {
        let local = Path::new(word);
        if word.is_empty() || is_stream(word) {
            return Ok(());
        }
        match fs::metadata(local) {
            Ok(found) if found.is_dir() && is_value && !contains_working_directory(local) => {
                self.add_tree(word, local, true)
            }
            Ok(found) if found.is_dir() => {
                self.add_directory(word);
                Ok(())
            }
            Ok(found) if !found.is_file() => Ok(()),
            Ok(_) | Err(_) => self.add_file(word, local, true),
        }
    }

    /// Adds a file or a whole directory for the program to read at the path `typed`.
    pub(super) fn share(&mut self, typed: &str, local: &Path) -> Result<(), Failure> {
        match local.is_dir() {
            true => self.add_tree(typed, local, false),
            false => self.add_file(typed, local, false),
        }
    }

    fn add_tree(&mut self, typed: &str, root: &Path, is_writable: bool) -> Result<(), Failure> {
        let mut unreadable = None;
        let files = files_in(root, Path::new(""), |path, error| {
            unreadable = Some(error.describe(path));
        });
        unreadable.map_or(Ok(()), |text| Err(Failure::message(text)))?;
        self.add_directory(typed);
        for directory in empty_directories_in(root) {
            let path = self.resolve(&format!("{typed}/{}", name_in(root, &directory)));
            self.directories.insert((path, directory));
        }
        self.trees.push(normalised(root));
        files.iter().try_for_each(|file| {
            self.add_file(
                &format!("{typed}/{}", name_in(root, file)),
                file,
                is_writable,
            )
        })
    }

    fn add_file(&mut self, typed: &str, local: &Path, is_writable: bool) -> Result<(), Failure> {
        if let Some((parent, _)) = typed.rsplit_once('/') {
            self.add_directory(parent);
        }
        let mut file = LocalFile {
            local: local.to_owned(),
            version: Version::of(local),
            is_writable,
        };
        let path = self.resolve(typed);
        if let Some(other) = self.files.get(&path) {
            check_collision(other, &file)?;
            // Two words that name no file may be mere text. A file written there would have no one place.
            file.is_writable = is_same(other, &file) && (file.is_writable || other.is_writable);
        }
        self.files.insert(path, file);
        Ok(())
    }

    /// Fails if one of the files would hide another file of `shared`.
    pub(super) fn check_beside(&self, shared: &Self) -> Result<(), Failure> {
        let mut files = self.files.iter();
        files.try_for_each(|(path, file)| {
            shared
                .files
                .get(path)
                .map_or(Ok(()), |it| check_collision(it, file))
        })
    }
}

pub(super) fn is_stream(path: &str) -> bool {
    STREAMS.iter().any(|it| path.starts_with(it))
}

fn is_same(one: &LocalFile, other: &LocalFile) -> bool {
    one.local == other.local || normalised(&one.local) == normalised(&other.local)
}

fn check_collision(one: &LocalFile, other: &LocalFile) -> Result<(), Failure> {
    match is_same(one, other) || one.version.or(other.version).is_none() {
        true => Ok(()),
        false => Err(Failure::usage(output::one_line(&format!(
            "{} and {} would be the same file on a device; give one of them by its absolute path",
            one.local.display(),
            other.local.display()
        )))),
    }
}

fn contains_working_directory(directory: &Path) -> bool {
    let real = fs::canonicalize(directory)
        .ok()
        .zip(fs::canonicalize(".").ok());
    real.is_none_or(|(directory, working)| working.starts_with(directory))
}
