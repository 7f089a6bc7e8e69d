//! A folder as a data set: each file in it is an item that names it, `{"name": …, "file": {"$file": …}}`.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::{io, thread};

use sdk::{Client, FileDigest};
use serde_json::json;
use shared::ids::Digest32;

use crate::failure::Failure;
use crate::output;
use crate::progress::Progress;
use crate::upload::{Pieces, Uploader, unreadable};

/// Files that are on their way at the same time, as each waits for its answer.
const AT_A_TIME: usize = 8;

/// Sends all files. Returns the pieces that list them.
pub(super) fn send(
    client: &Client,
    progress: &Progress,
    directory: &Path,
) -> Result<Vec<Digest32>, Failure> {
    let files = files_in(directory)?;
    let hashes = send_files(client, progress, &files)?;
    let mut list = Pieces::new(Uploader::new(client, progress));
    for (path, hash) in files.iter().zip(hashes) {
        let item = json!({"name": name_in(directory, path), "file": {"$file": hash.to_string()}});
        list.push(format!("{item}\n").as_bytes())?;
    }
    list.finish()
}

/// The files' hashes, in their order.
fn send_files(
    client: &Client,
    progress: &Progress,
    files: &[PathBuf],
) -> Result<Vec<Digest32>, Failure> {
    let (next, done) = (AtomicUsize::new(0), AtomicU64::new(0));
    let send_some = || {
        let mut uploader = Uploader::new(client, progress);
        let mut sent = Vec::new();
        loop {
            let index = next.fetch_add(1, Ordering::Relaxed);
            let Some(path) = files.get(index) else {
                return Ok(sent);
            };
            let named = File::open(path).and_then(FileDigest::of);
            let named = named.map_err(|error| unreadable(path, &error));
            let stored = named.and_then(|named| uploader.send(path, named).map(|()| named.hash));
            if stored.is_err() {
                // The others need not go on.
                next.store(files.len(), Ordering::Relaxed);
            }
            sent.push((index, stored?));
            let done = done.fetch_add(1, Ordering::Relaxed) + 1;
            progress.count(done, files.len() as u64, 0);
        }
    };
    let sent = thread::scope(|scope| {
        let senders: Vec<_> = (0..AT_A_TIME).map(|_| scope.spawn(send_some)).collect();
        let sent = senders
            .into_iter()
            .map(|uploader| uploader.join().expect("it does not panic"));
        sent.collect::<Result<Vec<_>, Failure>>()
    });
    let mut sent = sent?.concat();
    sent.sort_unstable_by_key(|(index, _)| *index);
    Ok(sent.into_iter().map(|(_, hash)| hash).collect())
}

/// Those in folders within it as well, ordered by their names. Hidden ones are the system's, not data.
fn files_in(directory: &Path) -> Result<Vec<PathBuf>, Failure> {
    let mut files = Vec::new();
    let mut hidden = 0;
    let mut directories = vec![directory.to_owned()];
    while let Some(directory) = directories.pop() {
        let entries = fs::read_dir(&directory).and_then(Iterator::collect::<io::Result<Vec<_>>>);
        for entry in entries.map_err(|error| unreadable(&directory, &error))? {
            let path = entry.path();
            if is_of_system(&entry.file_name()) {
                hidden += 1;
            } else if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
                directories.push(path);
            } else if path.is_file() {
                files.push(path);
            }
        }
    }
    if hidden > 0 {
        output::err(&format!(
            "Note: {hidden} hidden files in {} were left out",
            directory.display()
        ));
    }
    if files.is_empty() {
        return Err(Failure::message(format!(
            "{} has no files",
            directory.display()
        )));
    }
    files.sort();
    Ok(files)
}

/// Hidden files, and what Windows and macOS leave in folders.
fn is_of_system(name: &OsStr) -> bool {
    let is = |other: &str| name.eq_ignore_ascii_case(other);
    name.as_encoded_bytes().starts_with(b".") || is("Thumbs.db") || is("desktop.ini")
}

/// With `/` between its parts, wherever it was read.
fn name_in(directory: &Path, path: &Path) -> String {
    let inner = path.strip_prefix(directory).unwrap_or(path);
    let parts = inner.iter().map(|part| part.to_string_lossy());
    parts.collect::<Vec<_>>().join("/")
}
