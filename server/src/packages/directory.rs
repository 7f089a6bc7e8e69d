//! The operator's wheels in `DATA_DIR/wheels`, laid over those of the lock file.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::{Duration, Instant, SystemTime};

use pep440_rs::Version;

use super::catalog::{Catalog, Source, Wheel};
use super::wheels;

/// Time until a file that was overwritten in place is noticed. Added and removed files are noticed at once.
const RECHECK: Duration = Duration::from_secs(1);

/// The length and modification time of a file or directory.
type Stamp = Option<(u64, SystemTime)>;

/// The catalog, kept up to date with the directory.
#[derive(Debug)]
pub(crate) struct Directory {
    path: PathBuf,
    locked: Vec<Arc<Wheel>>,
    last: Mutex<Option<Arc<Scan>>>,
}

#[derive(Debug)]
struct Scan {
    at: Instant,
    stamp: Stamp,
    /// Unusable files have no wheel.
    files: BTreeMap<(PathBuf, Stamp), Option<Arc<Wheel>>>,
    catalog: Arc<Catalog>,
}

impl Directory {
    pub(super) fn new(path: PathBuf, locked: Vec<Arc<Wheel>>) -> Self {
        Self {
            path,
            locked,
            last: Mutex::default(),
        }
    }

    /// Returns the last catalog, if it is still current.
    pub(crate) fn recent(&self) -> Option<Arc<Catalog>> {
        let last = self.last()?;
        let is_current = last.at.elapsed() < RECHECK && last.stamp == stamp_of(&self.path);
        is_current.then(|| Arc::clone(&last.catalog))
    }

    /// Lists the directory, and reads the files that have changed. Blocks.
    pub(crate) fn scan(&self) -> Arc<Catalog> {
        let (at, stamp, last) = (Instant::now(), stamp_of(&self.path), self.last());
        let entries = fs::read_dir(&self.path).into_iter().flatten().flatten();
        let mut files = BTreeMap::new();
        for path in entries.map(|entry| entry.path()) {
            if path.extension().is_some_and(|end| end == "whl") {
                let key = (path.clone(), stamp_of(&path));
                let known = last.as_ref().and_then(|last| last.files.get(&key).cloned());
                files.insert(key, known.unwrap_or_else(|| read(path)));
            }
        }
        let catalog = match last.filter(|last| last.files.keys().eq(files.keys())) {
            Some(last) => Arc::clone(&last.catalog),
            None => {
                let mut own = Vec::from_iter(files.values().flatten());
                own.sort_by_cached_key(|wheel| wheel.metadata.version.parse::<Version>().ok());
                Arc::new(Catalog::new(self.locked.iter().chain(own).cloned()))
            }
        };
        let scan = Scan {
            at,
            stamp,
            files,
            catalog: Arc::clone(&catalog),
        };
        *self.last.lock().unwrap_or_else(PoisonError::into_inner) = Some(Arc::new(scan));
        catalog
    }

    fn last(&self) -> Option<Arc<Scan>> {
        self.last
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }
}

fn stamp_of(path: &Path) -> Stamp {
    let metadata = fs::metadata(path).ok()?;
    Some((metadata.len(), metadata.modified().ok()?))
}

fn read(path: PathBuf) -> Option<Arc<Wheel>> {
    let file = File::open(&path).map_err(|error| format!("cannot be opened: {error}"));
    match file.and_then(wheels::usable) {
        Ok(metadata) => {
            let source = Source::Directory {
                path,
                hash: OnceLock::new(),
            };
            Some(Arc::new(Wheel { metadata, source }))
        }
        Err(reason) => {
            tracing::warn!(path = %path.display(), "ignoring a file that {reason}");
            None
        }
    }
}
