//! The output directory: writing it, the size budgets, and the stamp that skips an unchanged build.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use build_pages::Mode;
use sha2::{Digest, Sha256};

use crate::assets::{Assets, OLDEST_BROWSERS, Page};
use crate::bundles::RuntimeBundle;
use crate::compress::brotli;
use crate::digest::hex_sha256;
use crate::licences;
use crate::sources::EDITOR;

/// Each page's limit on the Brotli bytes of a first visit. The worker's includes its sandbox.
const BUDGETS: [(&str, &[&str], usize); 2] = [
    ("worker page", &["worker.html", "sandbox.html"], 400_000),
    ("dashboard", &["client.html"], 480_000),
];

/// Brotli bytes that the editor may add to the dashboard's first view.
const EDITOR_BUDGET: usize = 300_000;

/// Compressed size of each asset by its name.
pub(crate) type Sizes = BTreeMap<String, usize>;

/// Writes pages, assets and bundles to a sibling directory, which then replaces `dist`.
pub(crate) fn write(
    dist: &Path,
    pages: &[(String, Page)],
    assets: &mut Assets,
    bundles: &[RuntimeBundle],
    mode: Mode,
) -> Result<Sizes> {
    let fresh = dist.with_extension("new");
    remove(&fresh)?;
    fs::create_dir_all(&fresh)?;
    for (name, page) in pages {
        let path = fresh.join(name);
        fs::write(&path, &page.html)?;
        if name == licences::PAGE {
            fs::write(with_br(&path), brotli(page.html.as_bytes(), mode)?)?;
        }
    }
    for (name, bundle) in bundles {
        fs::write(fresh.join(name), bundle)?;
    }
    let mut sizes = Sizes::new();
    for (name, asset) in assets.all()? {
        let path = fresh.join(&asset.file_name);
        let compressed = brotli(&asset.bytes, mode)?;
        fs::write(&path, &asset.bytes)?;
        fs::write(with_br(&path), &compressed)?;
        sizes.insert(name.clone(), compressed.len());
    }
    remove(dist)?;
    fs::rename(&fresh, dist)?;
    Ok(sizes)
}

/// Prints each page's size. In [`Mode::WithinBudget`], fails if one exceeds its budget.
pub(crate) fn check_budgets(pages: &[(String, Page)], sizes: &Sizes, mode: Mode) -> Result<()> {
    for (what, files, budget) in BUDGETS {
        let bytes = page_size(pages, sizes, files)?;
        println!("{what}: {bytes} of {budget} bytes (brotli)");
        ensure!(
            mode != Mode::WithinBudget || bytes <= budget,
            "the {what} weighs {bytes} bytes, at most {budget} are allowed"
        );
    }
    let editor = sizes.get(EDITOR).copied().unwrap_or_default();
    println!("dashboard editor: {editor} of {EDITOR_BUDGET} bytes (brotli)");
    ensure!(
        mode != Mode::WithinBudget || editor <= EDITOR_BUDGET,
        "the editor weighs {editor} bytes, at most {EDITOR_BUDGET} are allowed"
    );
    Ok(())
}

fn page_size(pages: &[(String, Page)], sizes: &Sizes, files: &[&str]) -> Result<usize> {
    let mut bytes = 0;
    for file in files {
        let page = pages.iter().find(|(name, _)| name == file);
        let (_, page) = page.with_context(|| format!("there is no page {file}"))?;
        bytes += brotli(page.html.as_bytes(), Mode::Small)?.len();
        bytes += page.needs.iter().map(|name| sizes[name]).sum::<usize>();
    }
    Ok(bytes)
}

fn with_br(path: &Path) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(".br");
    name.into()
}

fn remove(directory: &Path) -> Result<()> {
    if directory.exists() {
        fs::remove_dir_all(directory).with_context(|| directory.display().to_string())?;
    }
    Ok(())
}

/// A hash of a build's inputs, stored next to the compiled modules after a successful build.
#[derive(Debug)]
pub(crate) struct Stamp {
    file: PathBuf,
    inputs: String,
}

impl Stamp {
    /// Hashes the modules, bundles and page sources, and the builder code that turns them into `dist`.
    pub(crate) fn of(
        programs: &[(&str, PathBuf)],
        bundles: &[RuntimeBundle],
        licences: &str,
        root: &Path,
        dist: &Path,
        mode: Mode,
    ) -> Result<Self> {
        let (_, first) = programs.first().context("there are programs to stamp")?;
        let mut hash = Sha256::new();
        hash.update(mode.name());
        for code in [
            include_str!("assets.rs"),
            include_str!("bind.rs"),
            include_str!("compact.rs"),
            include_str!("compress.rs"),
            include_str!("dist.rs"),
            include_str!("gallery.rs"),
            licences,
            OLDEST_BROWSERS,
            include_str!("sources.rs"),
        ] {
            hash.update(Sha256::digest(code));
        }
        for (name, bundle) in bundles {
            hash.update(name);
            hash.update(Sha256::digest(bundle));
        }
        let programs = programs.iter().map(|(_, file)| file.clone());
        for file in programs.chain(crate::sources::files(root)?) {
            hash.update(Sha256::digest(
                file.file_name().unwrap_or_default().as_encoded_bytes(),
            ));
            let bytes = fs::read(&file).with_context(|| file.display().to_string())?;
            hash.update(Sha256::digest(bytes));
        }
        let hash = hash.finalize();
        // The same modules may be built into several output directories, so each has its own stamp.
        let directory = hex_sha256(dist.as_os_str().as_encoded_bytes());
        Ok(Self {
            file: first.with_file_name(format!("dist-{}.stamp", &directory[..8])),
            inputs: hash.iter().map(|byte| format!("{byte:02x}")).collect(),
        })
    }

    /// Whether `dist` was built from these inputs and has not changed since.
    pub(crate) fn matches(&self, dist: &Path) -> Result<bool> {
        let Ok(saved) = fs::read_to_string(&self.file) else {
            return Ok(false);
        };
        Ok(saved == self.text(dist)?)
    }

    /// Records that `dist` was built from these inputs.
    pub(crate) fn save(&self, dist: &Path) -> Result<()> {
        Ok(fs::write(&self.file, self.text(dist)?)?)
    }

    fn text(&self, dist: &Path) -> Result<String> {
        let mut listing = listing(dist)?;
        listing.sort();
        Ok(format!("{}\n{}", self.inputs, listing.join("\n")))
    }
}

/// Lists the files in `dist` with their hashes; empty if it does not exist.
fn listing(dist: &Path) -> Result<Vec<String>> {
    let Ok(entries) = fs::read_dir(dist) else {
        return Ok(Vec::new());
    };
    let line = |path: PathBuf| {
        let bytes = if path.is_file() {
            fs::read(&path)?
        } else {
            Vec::new()
        };
        let hash = Sha256::digest(bytes);
        Ok(format!("{} {:02x?}", path.display(), &hash[..8]))
    };
    entries.map(|entry| line(entry?.path())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn page(html: &str, needs: &[&str]) -> Page {
        Page {
            html: html.into(),
            needs: needs.iter().map(|name| (*name).into()).collect(),
        }
    }

    #[test]
    fn page_over_its_size_budget_fails_the_build() {
        let pages = vec![
            ("worker.html".into(), page("w", &["worker.wasm"])),
            ("sandbox.html".into(), page("s", &[])),
            ("client.html".into(), page("c", &["client.wasm"])),
        ];
        let sizes = |worker, client| {
            Sizes::from([
                ("worker.wasm".into(), worker),
                ("client.wasm".into(), client),
            ])
        };
        let strict = Mode::WithinBudget;
        check_budgets(&pages, &sizes(100_000, 100_000), strict).unwrap();
        check_budgets(&pages, &sizes(400_000, 100_000), strict).unwrap_err();
        check_budgets(&pages, &sizes(100_000, 480_000), strict).unwrap_err();
        check_budgets(&pages, &sizes(900_000, 900_000), Mode::Small).unwrap();
    }

    #[test]
    fn stamp_detects_a_changed_output_directory() {
        let directory = tempfile::tempdir().unwrap();
        let dist = directory.path().join("dist");
        fs::create_dir(&dist).unwrap();
        fs::write(dist.join("page.html"), "1").unwrap();
        let stamp = Stamp {
            file: directory.path().join("stamp"),
            inputs: "inputs".into(),
        };
        assert!(!stamp.matches(&dist).unwrap(), "no stamp was left");
        stamp.save(&dist).unwrap();
        assert!(stamp.matches(&dist).unwrap());
        fs::write(dist.join("page.html"), "2").unwrap();
        assert!(!stamp.matches(&dist).unwrap(), "a file was changed");
    }

    #[test]
    fn assets_are_written_with_a_brotli_copy() {
        let directory = tempfile::tempdir().unwrap();
        let dist = directory.path().join("dist");
        let mut assets = Assets::default();
        assets.add("a.css", "body{}").unwrap();
        let pages = [("p.html".into(), page("p", &[]))];
        let bundles = [("x.pack", b"packed".to_vec())];
        write(&dist, &pages, &mut assets, &bundles, Mode::Small).unwrap();
        assert_eq!(fs::read(dist.join("x.pack")).unwrap(), b"packed");
        let name = &assets.all().unwrap()["a.css"].file_name;
        assert_eq!(fs::read(dist.join(name)).unwrap(), b"body{}");
        assert!(dist.join(format!("{name}.br")).is_file());
        assert_eq!(fs::read(dist.join("p.html")).unwrap(), b"p");
    }
}
