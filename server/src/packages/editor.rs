//! Faster copies of the published wheels that the libraries' profile is meant for.
//!
//! A copy lasts as long as this process, so none outlives the profile or the editor that has made it. Jobs and devices
//! know it by the hash of its own bytes, like any other file, and it depends on no particular interpreter.

use std::collections::HashMap;
use std::fs::{self, File};
use std::io::{self, Seek, Write};
use std::path::{Path, PathBuf};
use std::sync::{Arc, LazyLock, Mutex, PoisonError};

use anyhow::{Result, ensure};
use shared::ids::Digest32;
use tokio::sync::OnceCell;
use wasm_editor::profile::Profile;

static PROFILE: LazyLock<Profile> = LazyLock::new(|| {
    let bytes = include_bytes!("../../../worker-wasm/languages/python/training/libraries.profile");
    Profile::decode(bytes).expect("the page builder has read the same profile")
});

/// An edited wheel, in a file without a name.
#[derive(Debug)]
pub(crate) struct Edited {
    pub(crate) hash: Digest32,
    file: Mutex<File>,
}

impl Edited {
    /// Writes the wheel to `output`. Blocks.
    pub(crate) fn copy_to(&self, output: &mut impl Write) -> io::Result<u64> {
        let mut file = self.file.lock().unwrap_or_else(PoisonError::into_inner);
        file.rewind()?;
        io::copy(&mut *file, output)
    }
}

/// The outcome of a wheel's edit. It is `None` if that has failed.
type Outcome = Arc<OnceCell<Option<Arc<Edited>>>>;

#[derive(Debug)]
pub(crate) struct Editor {
    directory: PathBuf,
    /// By the published hash. Bounded by the profile.
    outcomes: Mutex<HashMap<Digest32, Outcome>>,
}

impl Editor {
    pub(super) fn new(directory: PathBuf) -> Self {
        Self {
            directory,
            outcomes: Mutex::default(),
        }
    }

    /// Returns the copy of the wheel with this hash, or `None` if devices get the original. `locate` finds that.
    pub(crate) async fn edited<E>(
        &self,
        hash: Digest32,
        locate: impl Future<Output = Result<PathBuf, E>>,
    ) -> Result<Option<Arc<Edited>>, E> {
        if !PROFILE.wheels.contains(&hash.to_string()) {
            return Ok(None);
        }
        let outcome = {
            let mut outcomes = self.outcomes.lock().unwrap_or_else(PoisonError::into_inner);
            Arc::clone(outcomes.entry(hash).or_default())
        };
        let make = async || {
            let (path, directory) = (locate.await?, self.directory.clone());
            let edited = tokio::task::spawn_blocking(move || edit(&path, hash, &directory)).await;
            let edited = edited.unwrap_or_else(|error| Err(error.into()));
            let warn =
                |error: &_| tracing::warn!(%hash, "cannot speed up a Python package: {error:#}");
            Ok(edited.inspect_err(warn).ok().map(Arc::new))
        };
        outcome.get_or_try_init(make).await.cloned()
    }
}

fn edit(path: &Path, published: Digest32, directory: &Path) -> Result<Edited> {
    let original = fs::read(path)?;
    ensure!(
        Digest32::of(&original) == published,
        "{} has changed",
        path.display()
    );
    let edited = PROFILE.edit_wheel(&original)?;
    let mut file = tempfile::tempfile_in(directory)?;
    file.write_all(&edited)?;
    Ok(Edited {
        hash: Digest32::of(&edited),
        file: Mutex::new(file),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::packages::catalog::Source;
    use crate::packages::lock;

    fn published(name: &str) -> Digest32 {
        let wheels = lock::read(None).unwrap();
        let wheel = wheels.iter().find(|it| it.metadata.name == name);
        let Source::Lock { hash, .. } = wheel.unwrap().source else {
            unreachable!();
        };
        hash
    }

    #[test]
    fn profile_knows_the_wheels_of_the_built_in_lock_file() {
        for name in ["numpy", "pandas", "scikit-learn", "scipy"] {
            let is_known = PROFILE.wheels.contains(&published(name).to_string());
            assert!(is_known, "{name} has changed: run `cargo xtask profile`");
        }
    }

    #[test]
    fn wheel_without_the_published_hash_is_not_edited() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let error = edit(file.path(), published("numpy"), Path::new(".")).unwrap_err();
        assert!(error.to_string().ends_with("has changed"), "{error}");
    }
}
