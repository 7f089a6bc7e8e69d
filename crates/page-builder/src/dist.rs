//! The output directory: writing it, and the size budgets.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use build_pages::Mode;

use crate::assets::{Assets, Page};
use crate::bundles::RuntimeBundle;
use crate::compress::brotli;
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
