//! Page files, embedded in the binary or read from a directory.
//!
//! Anyone can request them at a high rate, so each is decompressed and hashed once, and all responses share its bytes.

use std::borrow::Cow;
use std::collections::HashMap;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::SystemTime;

use axum::body::Bytes;
use flate2::Compression;
use flate2::bufread::GzEncoder;
use rust_embed::RustEmbed;
use shared::ids::Digest32;

#[derive(RustEmbed)]
#[folder = "$CLUSTER_PAGES"]
#[allow_missing = true]
// These are embedded only in compressed form.
#[exclude = "*.css"]
#[exclude = "*.js"]
#[exclude = "*.wasm"]
#[exclude = "licences.html"]
struct Built;

/// The directory from which a development build reads the pages.
const READ_WHILE_RUNNING: Option<&str> = match cfg!(debug_assertions) {
    true => Some(env!("CLUSTER_PAGES")),
    false => None,
};

/// The page files, embedded or in a directory.
#[derive(Debug)]
pub(super) struct Files {
    /// `ASSETS_DIR`, where a file may change at any time.
    directory: Option<PathBuf>,
    /// Cache by name. Files read from a directory are validated by their modification time.
    ready: Mutex<HashMap<String, (Option<SystemTime>, File)>>,
}

/// A file, ready to send.
#[derive(Debug, Clone)]
pub(super) struct File {
    pub(super) bytes: Bytes,
    pub(super) hash: Digest32,
    gzipped: Arc<OnceLock<Self>>,
}

impl File {
    /// Returns the file compressed with gzip. All clones share the result.
    pub(super) fn gzipped(&self) -> Self {
        let compress = || {
            // Unoptimised code would take many seconds for the large modules of a development build.
            let level = if cfg!(debug_assertions) {
                Compression::fast()
            } else {
                Compression::default()
            };
            let mut bytes = Vec::new();
            GzEncoder::new(&self.bytes[..], level)
                .read_to_end(&mut bytes)
                .expect("memory can be read");
            Bytes::from(bytes).into()
        };
        self.gzipped.get_or_init(compress).clone()
    }
}

impl From<Bytes> for File {
    fn from(bytes: Bytes) -> Self {
        let hash = Digest32::of(&bytes);
        Self {
            bytes,
            hash,
            gzipped: Arc::default(),
        }
    }
}

impl Files {
    pub(super) fn new(directory: Option<PathBuf>) -> Self {
        let ready = Mutex::default();
        Self { directory, ready }
    }

    /// Returns an explanation if the pages are missing.
    pub(super) fn problem(&self) -> Option<String> {
        const PROOF: &str = "worker.html";
        let (is_there, problem) = match &self.directory {
            None => (
                Built::get(PROOF).is_some(),
                "the pages are not built, and a development build does not embed them: run `cargo xtask wasm`".into(),
            ),
            Some(directory) => (
                directory.join(PROOF).is_file(),
                format!(
                    "ASSETS_DIR contains no pages: unset it, or run `cargo xtask wasm` and set it to the resulting dist/ instead of {}",
                    directory.display()
                ),
            ),
        };
        (!is_there).then_some(problem)
    }

    /// Looks up a file. If only its compressed form exists, it is decompressed for browsers that do not accept that
    /// encoding, as over plain http.
    pub(super) fn get(&self, name: &str) -> Option<File> {
        self.adapted(name, |bytes| bytes)
    }

    /// Like [`Self::get`], but transforms the file. The result is cached, so `adapt` must be the same for each name.
    pub(super) fn adapted(&self, name: &str, adapt: impl FnOnce(Bytes) -> Bytes) -> Option<File> {
        if !is_plain(name) {
            return None;
        }
        let directory = self
            .directory
            .as_deref()
            .or(READ_WHILE_RUNNING.map(Path::new));
        let path = directory.map(|directory| directory.join(name));
        let written = path
            .as_ref()
            .and_then(|it| it.metadata().ok()?.modified().ok());
        if let Some((_, file)) = self.ready().get(name).filter(|it| it.0 == written) {
            return Some(file.clone());
        }
        if written.is_some() && !path.as_deref().is_some_and(matches_case) {
            return None;
        }
        let file = File::from(adapt(self.read(name).or_else(|| self.unpack(name))?));
        self.ready().insert(name.into(), (written, file.clone()));
        Some(file)
    }

    fn read(&self, name: &str) -> Option<Bytes> {
        let bytes = match &self.directory {
            None => Built::get(name)?.data,
            Some(directory) => Cow::Owned(std::fs::read(directory.join(name)).ok()?),
        };
        Some(Bytes::from_owner(bytes))
    }

    fn unpack(&self, name: &str) -> Option<Bytes> {
        let packed = self.read(&format!("{name}.br"))?;
        let mut bytes = Vec::new();
        brotli_decompressor::BrotliDecompress(&mut &packed[..], &mut bytes).ok()?;
        Some(bytes.into())
    }

    fn ready(&self) -> MutexGuard<'_, HashMap<String, (Option<SystemTime>, File)>> {
        self.ready.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns whether a file name matches its directory entry exactly. A case-insensitive file system would otherwise let
/// callers fill the cache with variants of one name.
fn matches_case(path: &Path) -> bool {
    let listed = path
        .parent()
        .and_then(|directory| directory.read_dir().ok());
    let mut entries = listed.into_iter().flatten().flatten();
    entries.any(|entry| path.file_name() == Some(&entry.file_name()))
}

/// Whether a name stays inside the directory.
fn is_plain(name: &str) -> bool {
    name.split('/').all(|segment| {
        !segment.is_empty()
            && !segment.starts_with('.')
            && segment
                .bytes()
                .all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'_' | b'-'))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn path_traversal_is_rejected() {
        for good in ["worker-1a2b.js", "snippets/a_b/inline0.js"] {
            assert!(is_plain(good), "{good}");
        }
        for bad in [
            "",
            "../Cargo.toml",
            "a/../../b",
            "/etc/passwd",
            ".env",
            "a//b",
            "a\\b",
            "a%2fb",
        ] {
            assert!(!is_plain(bad), "{bad}");
        }
    }

    #[test]
    fn directory_without_pages_is_reported() {
        let directory = tempfile::tempdir().unwrap();
        let pages = Files::new(Some(directory.path().into()));
        assert!(pages.problem().unwrap().contains("contains no pages"));
        std::fs::write(directory.path().join("worker.html"), "").unwrap();
        assert_eq!(pages.problem(), None);
    }

    #[test]
    fn file_is_cached_until_modified() {
        let directory = tempfile::tempdir().unwrap();
        let (files, path) = (
            Files::new(Some(directory.path().into())),
            directory.path().join("a.js"),
        );
        std::fs::write(&path, "first").unwrap();
        let written = std::fs::File::open(&path).unwrap();
        written.set_modified(SystemTime::UNIX_EPOCH).unwrap();
        let [first, again] = [(); 2].map(|()| files.get("a.js").unwrap().bytes);
        assert_eq!(first.as_ptr(), again.as_ptr());
        std::fs::write(&path, "second").unwrap();
        assert_eq!(files.get("a.js").unwrap().bytes, "second");
        std::fs::remove_file(&path).unwrap();
        assert!(files.get("a.js").is_none());
    }
}
