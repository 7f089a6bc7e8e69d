//! Directory snapshots for comparison.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

/// Each file's content (or symlink target), mode and owner.
pub(crate) type Files = BTreeMap<PathBuf, (Vec<u8>, u32, u32)>;

/// Snapshots all files under a directory.
pub(crate) fn below(directory: &Path) -> Files {
    let mut found = Files::new();
    for entry in fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        let metadata = path.symlink_metadata().unwrap();
        if metadata.is_dir() {
            found.extend(below(&path));
            continue;
        }
        let content = if metadata.is_symlink() {
            path.read_link()
                .unwrap()
                .into_os_string()
                .into_encoded_bytes()
        } else {
            fs::read(&path).unwrap()
        };
        found.insert(path, (content, metadata.mode(), metadata.uid()));
    }
    found
}

/// Writes a file, creating its parent directories.
pub(crate) fn write(path: &str, content: &str) {
    let path = Path::new(path);
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, content).unwrap();
}
