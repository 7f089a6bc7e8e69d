//! The Rust sources and Markdown documents of the repository, read into memory.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};

/// A text file of the repository.
#[derive(Debug)]
pub(crate) struct File {
    /// The path from the repository's root, with forward slashes.
    pub(crate) path: String,
    pub(crate) text: String,
}

/// The Rust sources and documents that belong to the repository.
pub(crate) fn read_all(root: &Path) -> Result<Vec<File>> {
    let mut files = Vec::new();
    let mut open: Vec<PathBuf> = vec![root.to_owned()];
    while let Some(directory) = open.pop() {
        for entry in fs::read_dir(&directory).with_context(|| directory.display().to_string())? {
            let path = entry?.path();
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            if path.is_dir() {
                let is_ours = !name.starts_with('.') && !is_generated(&name);
                open.extend(is_ours.then_some(path));
            } else if matches!(path.extension(), Some(end) if end == "rs" || end == "md") {
                let text = fs::read_to_string(&path).with_context(|| path.display().to_string())?;
                files.push(File {
                    path: relative(&path, root),
                    text,
                });
            }
        }
    }
    files.sort_by(|one, other| one.path.cmp(&other.path));
    Ok(files)
}

fn is_generated(directory: &str) -> bool {
    matches!(
        directory,
        "target" | "dist" | "dist.new" | "data" | "node_modules"
    )
}

pub(crate) fn relative(path: &Path, root: &Path) -> String {
    let path = path.trim_prefix(root);
    let parts = path.components();
    let parts: Vec<_> = parts
        .map(|part| part.as_os_str().to_string_lossy())
        .collect();
    parts.join("/")
}

#[cfg(test)]
pub(crate) fn file(path: &str, text: &str) -> File {
    File {
        path: path.into(),
        text: text.into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tools;

    #[test]
    fn source_listing_excludes_build_output() {
        let files = read_all(&tools::root()).unwrap();
        assert!(
            files
                .iter()
                .any(|file| file.path == "dev/xtask/src/tidy.rs")
        );
        assert!(files.iter().all(|file| !file.path.starts_with("target/")));
    }
}
