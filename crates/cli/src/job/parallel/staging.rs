//! Temporary files among the user's own, which Ctrl-C removes although it runs no destructor.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::{fs, io, mem};

use crate::job::delivery;
use crate::terminal::failure::Failure;
use crate::terminal::{interrupt, output};

/// Taken before [`PATHS`] by whoever needs both.
static STEP: Mutex<()> = Mutex::new(());
static PATHS: Mutex<BTreeSet<PathBuf>> = Mutex::new(BTreeSet::new());

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A file that is removed on drop and on Ctrl-C, unless it has been renamed or kept.
#[derive(Debug)]
pub(super) struct Temporary(PathBuf);

impl Temporary {
    /// `create` makes the file, and returns it with its path.
    pub(super) fn new<F>(
        create: impl FnOnce() -> io::Result<(F, PathBuf)>,
    ) -> io::Result<(F, Self)> {
        let mut paths = lock(&PATHS);
        let (file, path) = create()?;
        paths.insert(path.clone());
        Ok((file, Self(path)))
    }

    pub(super) fn path(&self) -> &Path {
        &self.0
    }

    pub(super) fn replace(self, output: &Path) -> io::Result<()> {
        delivery::replace(&self.0, output).map(|()| self.keep())
    }

    pub(super) fn keep(self) {
        lock(&PATHS).remove(&self.0);
    }
}

impl Drop for Temporary {
    fn drop(&mut self) {
        let mut paths = lock(&PATHS);
        if paths.remove(&self.0) {
            let _ = fs::remove_file(&self.0);
        }
    }
}

/// Makes Ctrl-C wait until `step` has returned.
pub(super) fn uninterrupted<T>(step: impl FnOnce() -> T) -> T {
    let _held = lock(&STEP);
    step()
}

/// From now on Ctrl-C removes the temporary files, prints `message` and exits.
pub(super) fn end_with(message: String) -> Result<(), Failure> {
    interrupt::on_exit(move || {
        let held = (lock(&STEP), lock(&PATHS));
        for path in held.1.iter() {
            let _ = fs::remove_file(path);
        }
        // The main thread runs until the process exits, and must begin no further step or file.
        mem::forget(held);
        output::err(&format!("\n{message}"));
    })
}
