//! Refuses files that the server is certain to refuse, before they are read or uploaded.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::Read;
use std::path::Path;

use http_api::UploadLimits;
use indicatif::HumanCount;
use sdk::FileDigest;
use shared::limits::MAX_DATASET_FILES;

use crate::connection::settings::ServerArgs;
use crate::terminal::failure::Failure;
use crate::terminal::output;

/// Files of this size in all are read sooner than a server is asked, so their own errors come first.
const QUICKLY_READ_BYTES: u64 = 16 << 20;
/// The start of a file that tells it from most others of its size.
const HEAD_BYTES: u64 = 4096;

/// Checks a program's files if reading them would take a while.
pub(super) fn check_before_reading(server: &ServerArgs, paths: &[&Path]) -> Result<(), Failure> {
    match total(paths.iter().map(|path| size_of(path))) > QUICKLY_READ_BYTES {
        true => check_program_files(&server.checked_client()?.limits()?, paths),
        false => Ok(()),
    }
}

/// Checks files all of which a job needs.
pub(super) fn check_program_files(limits: &UploadLimits, paths: &[&Path]) -> Result<(), Failure> {
    for path in paths {
        let checked = limits.check_file(size_of(path));
        checked.map_err(|problem| refusal(&path.display().to_string(), &problem))?;
    }
    check_together(limits, paths.iter().copied(), "The program with its files")
}

/// Checks the files of a dataset's items. A file that is too large by itself is left out, and costs only its item.
pub(super) fn check_item_files<'p>(
    limits: &UploadLimits,
    paths: impl Iterator<Item = &'p Path>,
) -> Result<(), Failure> {
    let paths = paths.filter(|path| limits.check_file(size_of(path)).is_ok());
    check_together(limits, paths, "The input")
}

fn check_together<'p>(
    limits: &UploadLimits,
    paths: impl Iterator<Item = &'p Path>,
    subject: &str,
) -> Result<(), Failure> {
    let files = Vec::from_iter(paths.map(|path| (path, size_of(path))));
    let check = |count: usize, bytes: u64| match count > MAX_DATASET_FILES {
        true => Err(format!(
            "has {} different files, and the limit is {}; divide it among several jobs",
            HumanCount(count as u64),
            HumanCount(MAX_DATASET_FILES as u64)
        )),
        false => limits.check_total(bytes),
    };
    if check(files.len(), total(files.iter().map(|it| it.1))).is_ok() {
        return Ok(());
    }
    // The server stores equal files once, so only those count that certainly differ.
    let readable = files.iter().filter(|(path, _)| path.is_file());
    let different = readable.filter_map(|&(path, bytes)| {
        let head = FileDigest::of(File::open(path).ok()?.take(HEAD_BYTES));
        Some((bytes, head.ok()?.hash))
    });
    let different = BTreeSet::from_iter(different);
    check(different.len(), total(different.iter().map(|it| it.0)))
        .map_err(|problem| refusal(subject, &problem))
}

/// Returns 0 for a pipe, and for a file whose error is reported when it is read.
pub(super) fn size_of(path: &Path) -> u64 {
    let file = fs::metadata(path).ok().filter(fs::Metadata::is_file);
    file.map_or(0, |it| it.len())
}

fn total(sizes: impl Iterator<Item = u64>) -> u64 {
    sizes.fold(0, u64::saturating_add)
}

fn refusal(subject: &str, problem: &str) -> Failure {
    Failure::message(output::one_line(&format!("{subject} {problem}")))
}
