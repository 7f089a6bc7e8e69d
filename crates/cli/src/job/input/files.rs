//! Files that are items: glob patterns, names, and the list of items `{"name": …, "file": {"$file": …}}`.

use std::collections::BTreeSet;
use std::fs;
use std::path::{self, Component, Path, PathBuf};

use glob::Pattern;
use http_api::UploadLimits;
use sdk::Client;
use serde_json::json;
use shared::ids::Digest32;

use super::directory::{files_in, name_in};
use super::item_list::{ItemList, upload_files};
use super::parquet_parts;
use crate::connection::upload::FileError;
use crate::job::delivery::Destination;
use crate::terminal::failure::Failure;
use crate::terminal::output;
use crate::terminal::progress::Progress;

/// Expands a glob pattern that no shell has expanded, as on Windows or in quotes. Like a shell, it leaves out hidden
/// files, and keeps a pattern that matches nothing.
pub(crate) fn expand(typed: &str) -> Vec<PathBuf> {
    let is_pattern = typed.contains(['*', '?', '[']) && fs::symlink_metadata(typed).is_err();
    let matches = is_pattern.then(|| glob::glob(typed).ok()).flatten();
    let dotted = typed.split(path::is_separator);
    let dotted = dotted.filter(|part| part.starts_with('.'));
    let dotted: Vec<_> = dotted.filter_map(|it| Pattern::new(it).ok()).collect();
    // The crate's own option for this panics on a name that is not UTF-8.
    let is_visible = |path: &PathBuf| {
        let mut parts = path.iter().map(|part| part.to_string_lossy());
        parts.all(|part| !part.starts_with('.') || dotted.iter().any(|it| it.matches(&part)))
    };
    // A directory that cannot be searched stays in the list, and is reported when it is read.
    let paths = matches.into_iter().flatten();
    let paths = paths.map(|found| found.unwrap_or_else(|error| error.path().to_owned()));
    let paths: Vec<_> = paths.filter(is_visible).collect();
    if paths.is_empty() {
        return vec![typed.into()];
    }
    paths
}

/// The origin that the items' names are relative to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum NamesFrom {
    /// The input directory that a file was found in.
    EachDirectory,
    /// The deepest directory that contains all inputs.
    CommonParent,
}

/// Uploads the files among and below `paths`. Returns the pieces of the list of items, and the number of files that failed.
pub(super) fn upload(
    client: &Client,
    limits: &UploadLimits,
    progress: &Progress,
    paths: &[PathBuf],
    (origin, earlier): (NamesFrom, &[PathBuf]),
    destination: &Destination,
) -> Result<(Vec<Digest32>, u64), Failure> {
    let mut failed = 0;
    let mut report = |path: &Path, error: FileError| {
        progress.suspend(|| output::err(&error.describe(path)));
        failed += 1;
    };
    let (names, files) = named_files(paths, (origin, earlier), destination.path(), &mut report);
    if let Some(name) = names.iter().zip(&files).find_map(|(name, file)| {
        (file.to_str().is_none() && name.contains(char::REPLACEMENT_CHARACTER)).then_some(name)
    }) {
        output::err(&output::one_line(&format!(
            "Note: file names such as {name} are not UTF-8, so items and results have \u{fffd} in place of some bytes"
        )));
    }
    if let Some(note) =
        parquet_parts::unparsed_note(&files).filter(|_| origin == NamesFrom::EachDirectory)
    {
        output::err(&note);
    }
    // Converting a directory in place takes an --output-name that asks for it.
    let protected = match origin {
        NamesFrom::EachDirectory => &[],
        NamesFrom::CommonParent => files.as_slice(),
    };
    let mut list = ItemList::new(client, progress, destination, protected);
    let hashes = upload_files(client, limits, progress, &files)?;
    for ((name, path), hash) in names.iter().zip(&files).zip(hashes) {
        match hash {
            Ok(hash) => {
                let item = json!({"name": name, "file": {"$file": hash.to_string()}});
                list.push(&item.to_string())?;
            }
            Err(error) => report(path, error),
        }
    }
    let problem = format!("{} has no files to process", paths[0].display());
    let pieces = list.finish()?.ok_or_else(|| Failure::message(problem))?;
    Ok((pieces, failed))
}

/// Returns the name and the path of each item. The common parents of `earlier` runs take precedence.
fn named_files(
    paths: &[PathBuf],
    (origin, earlier): (NamesFrom, &[PathBuf]),
    output: &Path,
    mut report: impl FnMut(&Path, FileError),
) -> (Vec<String>, Vec<PathBuf>) {
    let parent = common_parent(paths);
    let (mut named, mut seen) = (Vec::new(), BTreeSet::new());
    for path in paths {
        let files = match fs::metadata(path) {
            Ok(target) if target.is_dir() => files_in(path, output, &mut report),
            Ok(target) if target.is_file() => vec![path.clone()],
            other => {
                let reason = "it is a pipe, socket or device; save its content as a file".into();
                report(
                    path,
                    other.map_or_else(Into::into, |_| FileError { reason }),
                );
                continue;
            }
        };
        for file in files {
            let name = match origin {
                NamesFrom::EachDirectory => name_in(path, &file),
                // `a/**/*` matches both a directory and its files.
                NamesFrom::CommonParent if !seen.insert(normalised(&file)) => continue,
                NamesFrom::CommonParent => {
                    let file = normalised(&file);
                    name_in(
                        earlier
                            .iter()
                            .find(|it| file.starts_with(it))
                            .unwrap_or(&parent),
                        &file,
                    )
                }
            };
            named.push((name, file));
        }
    }
    named.into_iter().unzip()
}

/// The deepest directory that contains each of the files, and is or contains each of the directories.
pub(super) fn common_parent(paths: &[PathBuf]) -> PathBuf {
    let directories = paths.iter().filter(|path| path.exists()).map(|path| {
        let mut directory = normalised(path);
        if !path.is_dir() {
            directory.pop();
        }
        directory
    });
    let common = directories.reduce(|one, other| {
        let pairs = one.components().zip(other.components());
        pairs.take_while(|(a, b)| a == b).map(|(a, _)| a).collect()
    });
    common.unwrap_or_default()
}

/// The absolute path without `.` and `..`. Symbolic links keep their own names.
pub(crate) fn normalised(path: &Path) -> PathBuf {
    let absolute = path::absolute(path).unwrap_or_else(|_| path.to_owned());
    let mut plain = PathBuf::new();
    for component in absolute.components() {
        if component == Component::ParentDir {
            plain.pop();
        } else {
            plain.push(component);
        }
    }
    plain
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn selected_files_are_named_from_their_common_parent() {
        let root = tempfile::tempdir().unwrap();
        // The temporary directory is hidden, and only a pattern that spells it out may enter it.
        let at = |name: &str| format!("{}/{name}", root.path().display());
        for name in [
            "a/x.svg",
            "a/y.svg",
            "a/.z.svg",
            "a/n.txt",
            "b/x.svg",
            "b/[1].txt",
        ] {
            fs::create_dir_all(Path::new(&at(name)).parent().unwrap()).unwrap();
            fs::write(at(name), "").unwrap();
        }
        for (typed, expected) in [
            (&["a/*.svg"][..], "x.svg y.svg"),
            (&["a/.*.svg"], ".z.svg"),
            (&["*/x.svg"], "a/x.svg b/x.svg"),
            (&["a/../b/[1].txt", "b/x.svg"], "[1].txt x.svg"),
            (&["a", "**/x.svg"], "a/n.txt a/x.svg a/y.svg b/x.svg"),
            (&["b"], "[1].txt x.svg"),
            (&["a/x.svg", "c/*.gif"], "x.svg !*.gif"),
        ] {
            let paths: Vec<_> = typed.iter().flat_map(|it| expand(&at(it))).collect();
            let mut failed = Vec::new();
            let report = |path: &Path, _| {
                failed.push(format!("!{}", path.file_name().unwrap().display()));
            };
            let (names, _) = named_files(
                &paths,
                (NamesFrom::CommonParent, &[]),
                Path::new(""),
                report,
            );
            assert_eq!([names, failed].concat().join(" "), expected, "{typed:?}");
        }
    }
}
