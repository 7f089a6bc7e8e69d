//! Release sizes in bytes: the pages as browsers download them, and the server binary.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use anyhow::{Context, Result};
use testkit::artifacts::root;

use crate::report::Figure;
use crate::setting::Setting;

/// Each page's label, entry files and size goal in KB. Sizes include everything that a page may load. Every build also
/// limits the dashboard's first view (`crates/page-builder/src/dist.rs`).
const PAGES: [(&str, &[&str], f64); 2] = [
    (
        "worker page, compressed",
        &["worker.html", "sandbox.html"],
        280.0,
    ),
    (
        "dashboard with editor and examples",
        &["client.html"],
        700.0,
    ),
];

/// Name prefix of assets that are not counted, because only non-JavaScript programs load them.
const LATER: &str = "unpack";

pub(crate) fn run(setting: &Setting) -> Result<Vec<Figure>> {
    let files = read(&root().join("dist"))?;
    let mut figures = Vec::new();
    for (what, pages, goal) in PAGES {
        let bytes = weight(&files, pages)? as f64;
        figures.push(
            Figure::low(what, "KB", vec![bytes / 1e3])
                .goal(goal)
                .margin(0.5),
        );
    }
    let program = fs::metadata(setting.program())?.len() as f64;
    let program = Figure::low("server program with its pages", "MB", vec![program / 1e6]);
    figures.push(program.goal(60.0).margin(0.1));
    Ok(figures)
}

/// Reads all files in `dist/`, keyed by name.
fn read(directory: &Path) -> Result<BTreeMap<String, Vec<u8>>> {
    let entries = fs::read_dir(directory).context("dist/ is not there; run `cargo xtask wasm`")?;
    let mut files = BTreeMap::new();
    for entry in entries {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        files.insert(name, fs::read(entry.path())?);
    }
    Ok(files)
}

/// Sums the compressed sizes of `pages` and of all assets that they reference, transitively.
fn weight(files: &BTreeMap<String, Vec<u8>>, pages: &[&str]) -> Result<usize> {
    let mut needed: BTreeSet<&str> = pages.iter().copied().collect();
    let mut unread: Vec<&str> = pages.to_vec();
    let mut bytes = 0;
    while let Some(name) = unread.pop() {
        let content = files
            .get(name)
            .with_context(|| format!("there is no {name}"))?;
        bytes += match files.get(&format!("{name}.br")) {
            Some(compressed) => compressed.len(),
            None => brotli(content)?,
        };
        // WebAssembly modules reference no assets, and are slow to search.
        if name.ends_with(".wasm") {
            continue;
        }
        let names = files
            .keys()
            .filter(|other| is_asset(other) && !other.starts_with(LATER))
            .filter(|other| contains(content, other));
        for other in names {
            if needed.insert(other) {
                unread.push(other);
            }
        }
    }
    Ok(bytes)
}

/// Whether a file is loaded when it is referenced. HTML pages are only linked to.
fn is_asset(name: &str) -> bool {
    !name.ends_with(".html") && !name.ends_with(".br")
}

fn contains(content: &[u8], name: &str) -> bool {
    content
        .windows(name.len())
        .any(|part| part == name.as_bytes())
}

fn brotli(bytes: &[u8]) -> Result<usize> {
    let mut compressed = Vec::new();
    let parameters = brotli::enc::BrotliEncoderParams::default();
    brotli::BrotliCompress(&mut &bytes[..], &mut compressed, &parameters)?;
    Ok(compressed.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn page_size_counts_assets_once_and_excludes_linked_pages() {
        let file = |name: &str, text: &str| (name.to_owned(), text.as_bytes().to_vec());
        let files = BTreeMap::from([
            file("a.html", "a-1.js b.html"),
            file("a.html.br", "12345"),
            file("a-1.js", "a-2.wasm a-1.js"),
            file("a-1.js.br", "123"),
            file("a-2.wasm", "a-1.js"),
            file("a-2.wasm.br", "1"),
            file("b.html", "large"),
            file("b.html.br", "1234567890"),
        ]);
        assert_eq!(weight(&files, &["a.html"]).unwrap(), 9);
        assert!(weight(&files, &["c.html"]).is_err());
    }
}
