//! The files of a directory, without hidden ones, special ones and earlier results.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::{fs, io};

use crate::connection::upload::FileError;
use crate::terminal::output;

/// The number of paths named in a note about skipped entries.
const EXAMPLES: usize = 3;

/// All regular files below `root`, sorted by path. Prints a note for each kind of entry that is skipped.
pub(crate) fn files_in(
    root: &Path,
    output: &Path,
    mut report: impl FnMut(&Path, FileError),
) -> Vec<PathBuf> {
    let mut files = Vec::new();
    let mut skipped: BTreeMap<[&str; 2], Vec<String>> = BTreeMap::new();
    let output = resolved(output);
    let mut directories = vec![root.to_owned()];
    while let Some(directory) = directories.pop() {
        let entries = fs::read_dir(&directory).and_then(Iterator::collect::<io::Result<Vec<_>>>);
        let entries = entries.map_err(|error| report(&directory, error.into()));
        let real = fs::canonicalize(&directory).unwrap_or_default();
        for entry in entries.unwrap_or_default() {
            let (path, name) = (entry.path(), entry.file_name());
            let kind = match fs::metadata(&path) {
                _ if output
                    .as_ref()
                    .is_some_and(|it| is_output(&real.join(&name), it)) =>
                {
                    ["earlier result", "earlier results"]
                }
                _ if is_hidden(&name) => ["hidden file", "hidden files"],
                Err(error) => {
                    report(&path, error.into());
                    continue;
                }
                Ok(target) if target.is_file() => {
                    files.push(path);
                    continue;
                }
                // Following a link could loop, repeat files, or send files that the user has not named.
                Ok(target) if target.is_dir() && path.is_symlink() && !is_below(&path, root) => {
                    let reason = "it links to a directory elsewhere; name the paths that you mean, or replace the link \
                                  with a copy";
                    report(
                        &path,
                        FileError {
                            reason: reason.into(),
                        },
                    );
                    continue;
                }
                Ok(target) if target.is_dir() && path.is_symlink() => [
                    "symbolic link to a directory",
                    "symbolic links to directories",
                ],
                Ok(target) if target.is_dir() => {
                    directories.push(path);
                    continue;
                }
                Ok(_) => ["pipe, socket or device", "pipes, sockets or devices"],
            };
            skipped.entry(kind).or_default().push(name_in(root, &path));
        }
    }
    for ([singular, plural], mut names) in skipped {
        names.sort();
        let (count, root) = (names.len(), root.display());
        let examples = names[..count.min(EXAMPLES)].join(", ");
        let more = if count > EXAMPLES { ", …" } else { "" };
        let (kind, verb) = match count {
            1 => (singular, "was"),
            _ => (plural, "were"),
        };
        output::err(&output::one_line(&format!(
            "Note: {count} {kind} in {root} {verb} left out: {examples}{more}"
        )));
    }
    files.sort();
    files
}

/// The visible directories below `root` that contain nothing visible. No file of [`files_in`] implies them.
pub(crate) fn empty_directories_in(root: &Path) -> Vec<PathBuf> {
    let (mut empty, mut pending) = (Vec::new(), vec![root.to_owned()]);
    while let Some(directory) = pending.pop() {
        let entries = fs::read_dir(&directory).into_iter().flatten().flatten();
        let visible = Vec::from_iter(entries.filter(|it| !is_hidden(&it.file_name())));
        if visible.is_empty() && directory != root {
            empty.push(directory);
        }
        let is_directory = |it: &&fs::DirEntry| it.file_type().is_ok_and(|it| it.is_dir());
        pending.extend(visible.iter().filter(is_directory).map(fs::DirEntry::path));
    }
    empty
}

fn is_below(path: &Path, root: &Path) -> bool {
    let real = resolved(path).zip(resolved(root));
    real.is_some_and(|(path, root)| path.starts_with(root))
}

/// The absolute path without symbolic links, also of a file that does not exist yet.
fn resolved(path: &Path) -> Option<PathBuf> {
    fs::canonicalize(path).ok().or_else(|| {
        let path = std::path::absolute(path).ok()?;
        Some(
            fs::canonicalize(path.parent()?)
                .ok()?
                .join(path.file_name()?),
        )
    })
}

/// Whether `path` is the output, or its partial file `OUTPUT.JOB.part`.
fn is_output(path: &Path, output: &Path) -> bool {
    let rest = path
        .as_os_str()
        .as_encoded_bytes()
        .strip_prefix(output.as_os_str().as_encoded_bytes());
    rest.is_some_and(|rest| rest.is_empty() || (rest.starts_with(b".") && rest.ends_with(b".part")))
}

/// Returns whether the name is a dot file or a Windows metadata file.
fn is_hidden(name: &OsStr) -> bool {
    let is = |other: &str| name.eq_ignore_ascii_case(other);
    name.as_encoded_bytes().starts_with(b".") || is("Thumbs.db") || is("desktop.ini")
}

/// The relative path, with `/` as the separator on every platform.
pub(crate) fn name_in(root: &Path, path: &Path) -> String {
    let inner = path.trim_prefix(root);
    let parts = inner.iter().map(|part| part.to_string_lossy());
    parts.collect::<Vec<_>>().join("/")
}
