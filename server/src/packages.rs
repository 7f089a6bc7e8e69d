//! Python packages that the server offers: the operator's wheels, and those of Pyodide's lock file.
//!
//! Every submission with packages comes through here, so whatever was read or hashed once is remembered.

pub(crate) mod catalog;
mod directory;
mod editor;
mod lock;
mod markers;
mod mirror;
pub(crate) mod requirement;
pub(crate) mod settings;
pub(crate) mod wheels;

use std::collections::HashMap;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};

use shared::ids::Digest32;

use crate::packages::directory::Directory;
use crate::packages::editor::Editor;
pub(crate) use crate::packages::lock::LockError;
use crate::packages::mirror::Mirror;
use crate::packages::settings::PackageSettings;
use crate::packages::wheels::Metadata;

/// Maximum uploaded wheels whose metadata is cached.
const MAX_UPLOADED: usize = 1024;

/// The sources of packages.
#[derive(Debug)]
pub(crate) struct Packages {
    pub(crate) directory: Arc<Directory>,
    /// Absent if downloads are turned off.
    pub(crate) mirror: Option<Mirror>,
    pub(crate) editor: Editor,
    uploaded: Mutex<HashMap<Digest32, Arc<Metadata>>>,
}

impl Packages {
    pub(crate) fn new(settings: &PackageSettings, data_dir: &Path) -> Result<Self, LockError> {
        let url = settings.url.as_deref();
        let locked = url
            .map(|_| lock::read(settings.lock.as_deref()))
            .transpose()?;
        let directory = Directory::new(data_dir.join("wheels"), locked.unwrap_or_default());
        Ok(Self {
            directory: Arc::new(directory),
            mirror: url.map(|url| Mirror::new(url, data_dir.join("packages"))),
            editor: Editor::new(data_dir.to_owned()),
            uploaded: Mutex::default(),
        })
    }

    pub(crate) fn uploaded(&self, hash: Digest32) -> Option<Arc<Metadata>> {
        let uploaded = self.uploaded.lock().unwrap_or_else(PoisonError::into_inner);
        uploaded.get(&hash).cloned()
    }

    pub(crate) fn remember_uploaded(&self, hash: Digest32, wheel: Arc<Metadata>) {
        let mut uploaded = self.uploaded.lock().unwrap_or_else(PoisonError::into_inner);
        if uploaded.len() >= MAX_UPLOADED {
            uploaded.clear();
        }
        uploaded.insert(hash, wheel);
    }
}
