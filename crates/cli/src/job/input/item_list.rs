//! Uploads for items that refer to files: the files themselves, and the list of items.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::thread;

use http_api::{FileList, UploadLimits};
use sdk::{Client, FileDigest};
use shared::ids::Digest32;
use ureq::http::Method;

use crate::connection::secret_search::SecretSearch;
use crate::connection::upload::{FileError, Pieces, Uploader};
use crate::job::delivery::{Destination, FileId};
use crate::job::limits;
use crate::terminal::failure::Failure;
use crate::terminal::output;
use crate::terminal::progress::Progress;

const PARALLEL_UPLOADS: usize = 8;
/// A page of the key's stored files is read for each so many input files, since it costs less than their uploads.
const FILES_PER_PAGE: usize = 200;

/// Items that are uploaded as NDJSON.
pub(super) struct ItemList<'a> {
    pieces: Pieces<'a>,
    count: u64,
    destination: &'a Destination,
    /// Empty unless the results go to a directory that exists.
    protected: BTreeSet<FileId>,
}

impl<'a> ItemList<'a> {
    /// No item's result may replace one of the `protected` files.
    pub(super) fn new(
        client: &'a Client,
        progress: &'a Progress,
        destination: &'a Destination,
        protected: &[PathBuf],
    ) -> Self {
        let has_directory = destination.path().is_dir();
        let protected = protected.iter().filter(|_| has_directory);
        Self {
            pieces: Pieces::new(Uploader::new(client, progress)),
            count: 0,
            destination,
            protected: protected.filter_map(|it| FileId::of(it)).collect(),
        }
    }

    /// Adds the JSON text of an item.
    pub(super) fn push(&mut self, item: &str) -> Result<(), Failure> {
        if !self.protected.is_empty()
            && let Some(path) = self.destination.result_path(self.count, item)
            && FileId::of(&path).is_some_and(|it| self.protected.contains(&it))
        {
            return Err(Failure::usage(output::one_line(&format!(
                "The result of item {} could replace the input {}; choose another --output or --output-name",
                self.count,
                path.display()
            ))));
        }
        self.count += 1;
        self.pieces.push(item.as_bytes())?;
        self.pieces.push(b"\n")
    }

    /// Returns the pieces in their order; `None` if there is no item.
    pub(super) fn finish(self) -> Result<Option<Vec<Digest32>>, Failure> {
        (self.count > 0).then(|| self.pieces.finish()).transpose()
    }
}

/// Uploads the files that the server lacks. Returns the hash or error of each, in order.
pub(crate) fn upload_files(
    client: &Client,
    limits: &UploadLimits,
    progress: &Progress,
    files: &[PathBuf],
) -> Result<Vec<Result<Digest32, FileError>>, Failure> {
    limits::check_item_files(limits, files.iter().map(PathBuf::as_path))?;
    let pages = files.len() / FILES_PER_PAGE;
    let stored = stored_files(client, pages);
    let mut hashes = upload_others(client, limits, progress, files, &stored)?;
    let is_in = |set: &BTreeSet<Digest32>, hash: &Result<Digest32, FileError>| {
        hash.as_ref().is_ok_and(|it| set.contains(it))
    };
    let skipped = hashes.iter().filter(|it| is_in(&stored, it)).count();
    if 0 < skipped && skipped < files.len() {
        // A listing does not count as a use, so skipped files may have expired or been evicted meanwhile.
        let gone = &stored - &stored_files(client, pages);
        let indices = Vec::from_iter((0..files.len()).filter(|at| is_in(&gone, &hashes[*at])));
        let paths = Vec::from_iter(indices.iter().map(|at| files[*at].clone()));
        let again = upload_others(client, limits, progress, &paths, &BTreeSet::new())?;
        for (at, hash) in indices.into_iter().zip(again) {
            hashes[at] = hash;
        }
    }
    Ok(hashes)
}

/// The hashes on the first `pages` of the key's files. An error only shortens the list.
fn stored_files(client: &Client, pages: usize) -> BTreeSet<Digest32> {
    let (mut hashes, mut after) = (BTreeSet::new(), String::new());
    for _ in 0..pages {
        let page = client.ask(Method::GET, &format!("/api/files?limit=1000{after}"), None);
        let Some(page): Option<FileList> = page.ok().and_then(|it| it.json()) else {
            break;
        };
        hashes.extend(page.files.iter().map(|file| file.hash));
        let Some(next) = page.next else { break };
        after = format!("&after={next}");
    }
    hashes
}

/// Hashes files in parallel, and uploads those that are not `stored`.
fn upload_others(
    client: &Client,
    limits: &UploadLimits,
    progress: &Progress,
    files: &[PathBuf],
    stored: &BTreeSet<Digest32>,
) -> Result<Vec<Result<Digest32, FileError>>, Failure> {
    let (next, done) = (AtomicUsize::new(0), AtomicU64::new(0));
    let secrets = SecretSearch::new(Some(client.key()));
    // A failure that is not about one file stops the other threads too.
    let stop = |_: &Failure| next.store(files.len(), Ordering::Relaxed);
    let upload_some = || {
        let mut uploader = Uploader::new(client, progress);
        let mut results = Vec::new();
        loop {
            let index = next.fetch_add(1, Ordering::Relaxed);
            let Some(path) = files.get(index) else {
                return Ok(results);
            };
            let digest = match limits.check_file(limits::size_of(path)) {
                Ok(()) => {
                    let read =
                        secrets.read_file(path, &path.display(), |file| FileDigest::of(file));
                    read.inspect_err(stop)?.map_err(FileError::from)
                }
                Err(problem) => Err(FileError::too_large(&problem)),
            };
            let result = match digest {
                Ok(digest) if stored.contains(&digest.hash) => Ok(digest.hash),
                Ok(digest) => {
                    let sent = uploader.try_send(path, digest).inspect_err(stop);
                    sent?.map(|()| digest.hash)
                }
                Err(error) => Err(error),
            };
            results.push((index, result));
            progress.count(
                done.fetch_add(1, Ordering::Relaxed) + 1,
                files.len() as u64,
                0,
            );
        }
    };
    let results = thread::scope(|scope| {
        let threads: Vec<_> = (0..PARALLEL_UPLOADS)
            .map(|_| scope.spawn(upload_some))
            .collect();
        let results = threads
            .into_iter()
            .map(|thread| thread.join().expect("an upload does not panic"));
        results.collect::<Result<Vec<_>, Failure>>()
    });
    let in_order: BTreeMap<_, _> = results?.into_iter().flatten().collect();
    Ok(in_order.into_values().collect())
}
