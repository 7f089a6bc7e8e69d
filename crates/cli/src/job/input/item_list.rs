//! Uploads for items that refer to files: the files themselves, and the list of items.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::thread;

use sdk::{Client, FileDigest};
use shared::ids::Digest32;

use crate::connection::upload::{FileError, Pieces, Uploader};
use crate::job::delivery::Destination;
use crate::terminal::failure::Failure;
use crate::terminal::output;
use crate::terminal::progress::Progress;

const PARALLEL_UPLOADS: usize = 8;

/// Items that are uploaded as NDJSON.
pub(super) struct ItemList<'a> {
    pieces: Pieces<'a>,
    count: u64,
    destination: &'a Destination,
    /// Canonical paths. Empty unless the results go to a directory that exists.
    protected: BTreeSet<PathBuf>,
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
            protected: protected
                .filter_map(|it| fs::canonicalize(it).ok())
                .collect(),
        }
    }

    /// Adds the JSON text of an item.
    pub(super) fn push(&mut self, item: &str) -> Result<(), Failure> {
        if !self.protected.is_empty()
            && let Some(path) = self.destination.result_path(self.count, item)
            && fs::canonicalize(&path).is_ok_and(|it| self.protected.contains(&it))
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

/// Uploads files in parallel. Returns the hash or error of each, in order.
pub(super) fn upload_files(
    client: &Client,
    progress: &Progress,
    files: &[PathBuf],
) -> Result<Vec<Result<Digest32, FileError>>, Failure> {
    let (next, done) = (AtomicUsize::new(0), AtomicU64::new(0));
    let upload_some = || {
        let mut uploader = Uploader::new(client, progress);
        let mut results = Vec::new();
        loop {
            let index = next.fetch_add(1, Ordering::Relaxed);
            let Some(path) = files.get(index) else {
                return Ok(results);
            };
            let result = match File::open(path).and_then(FileDigest::of) {
                Ok(digest) => {
                    // A failure that is not about this file stops the other threads too.
                    let sent = uploader
                        .try_send(path, digest)
                        .inspect_err(|_| next.store(files.len(), Ordering::Relaxed));
                    sent?.map(|()| digest.hash)
                }
                Err(error) => Err(error.into()),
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
