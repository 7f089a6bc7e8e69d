//! Snapshot of the RustSec advisories for the crates in `Cargo.lock`, kept in one file and unpacked for
//! cargo-deny.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use anyhow::{Context, Result, ensure};

/// The snapshot file.
pub(super) const FILE: &str = "dev/xtask/advisories.txt";
/// The upstream database.
pub(super) const SOURCE: &str = "https://github.com/rustsec/advisory-db";
/// Precedes each advisory's upstream path.
const MARK: &str = "\n>>> ";
/// Precedes the list of crates that have advisories but were not dependencies.
const OTHERS: &str = "\nLeft out:";

/// The text of [`FILE`], from a clone of the database at `commit`.
pub(super) fn excerpt(clone: &Path, commit: &str, lock: &str) -> Result<String> {
    let ours = crates_of(lock);
    let (mut others, mut kept) = (String::new(), String::new());
    for name in names_in(&clone.join("crates"))? {
        if !ours.contains(name.as_str()) {
            others += &format!(" {name}");
            continue;
        }
        for file in names_in(&clone.join("crates").join(&name))? {
            let path = format!("crates/{name}/{file}");
            let text = fs::read_to_string(clone.join(&path))?;
            let head = head(&text).with_context(|| format!("{path} has no title"))?;
            kept += &format!("{MARK}{path}\n{head}");
        }
    }
    Ok(format!(
        "From the RustSec Advisory Database, {SOURCE}, commit {commit}.\n\
         Its contributors have put it into the public domain (CC0-1.0), but for advisories that name a `license`, whose\n\
         `url` credits their source. Here are those of the crates in Cargo.lock, without their descriptions, which\n\
         are at https://rustsec.org/advisories/. `cargo xtask deny --keep` writes this file.\n\
         {OTHERS}{others}\n{kept}"
    ))
}

/// An advisory up to its title.
fn head(advisory: &str) -> Option<String> {
    let (facts, rest) = advisory.split_once("\n```")?;
    let title = rest.lines().find(|line| line.starts_with("# "))?;
    let facts = facts.lines().filter(|line| !line.trim().is_empty());
    let facts: Vec<&str> = facts.collect();
    Some(format!("{}\n```\n{title}\n", facts.join("\n")))
}

/// Unpacks the advisories of an [`excerpt`] into a directory, in the database's layout. Fails if `lock` has a new crate
/// whose advisories the excerpt omits.
pub(super) fn lay_out(excerpt: &str, lock: &str, directory: &Path) -> Result<()> {
    let mut parts = excerpt.split(MARK);
    let others = parts.next().and_then(|head| head.split_once(OTHERS));
    let (_, others) =
        others.with_context(|| format!("{FILE} does not list the omitted advisories"))?;
    let ours = crates_of(lock);
    let others = others.split_whitespace();
    let lacking: Vec<&str> = others.filter(|name| ours.contains(name)).collect();
    ensure!(
        lacking.is_empty(),
        "{FILE} lacks the advisories for {}: run `cargo xtask deny --keep`",
        lacking.join(", ")
    );
    for part in parts {
        let (path, text) = part.split_once('\n').context("an advisory is empty")?;
        let path = directory.join(path);
        fs::create_dir_all(path.parent().unwrap_or(directory))?;
        fs::write(path, format!("{text}\nSee its page.\n"))?;
    }
    Ok(())
}

/// The excerpt plus a fake advisory that affects every version of a crate.
pub(super) fn with_fake_advisory(excerpt: &str, name: &str, id: &str) -> String {
    format!(
        "{excerpt}{MARK}crates/{name}/{id}.md\n```toml\n[advisory]\nid = \"{id}\"\npackage = \"{name}\"\n\
         date = \"2020-01-01\"\n[versions]\npatched = []\n```\n# Made up, to see that it is found\n"
    )
}

/// The registry crates in a lock file. Workspace crates are excluded, as their names may collide.
fn crates_of(lock: &str) -> BTreeSet<&str> {
    let packages = lock.split("[[package]]\nname = \"").skip(1);
    let packages = packages.filter(|package| package.contains("\nsource = "));
    packages
        .filter_map(|package| package.split('"').next())
        .collect()
}

fn names_in(directory: &Path) -> Result<BTreeSet<String>> {
    let entries = fs::read_dir(directory).with_context(|| directory.display().to_string())?;
    entries
        .map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lock(names: &[&str]) -> String {
        let package = |name| format!("[[package]]\nname = \"{name}\"\nsource = \"a registry\"\n");
        names.iter().map(package).collect()
    }

    #[test]
    fn new_dependency_missing_from_the_excerpt_is_an_error() {
        let clone = tempfile::tempdir().unwrap();
        for name in ["ours", "theirs"] {
            let directory = clone.path().join("crates").join(name);
            fs::create_dir_all(&directory).unwrap();
            let text = "```toml\n# why\nid = 1\n\n[versions]\n```\n\n# Title\n\nAt length.\n";
            fs::write(directory.join("A.md"), text).unwrap();
        }
        let kept = excerpt(clone.path(), "abc", &lock(&["ours"])).unwrap();

        let directory = tempfile::tempdir().unwrap();
        lay_out(&kept, &lock(&["ours", "faultless"]), directory.path()).unwrap();
        let crates = directory.path().join("crates");
        assert_eq!(names_in(&crates).unwrap(), ["ours".to_owned()].into());
        assert_eq!(
            fs::read_to_string(crates.join("ours/A.md")).unwrap(),
            "```toml\n# why\nid = 1\n[versions]\n```\n# Title\n\nSee its page.\n"
        );
        let error = lay_out(&kept, &lock(&["ours", "theirs"]), directory.path()).unwrap_err();
        assert!(
            error.to_string().contains("advisories for theirs:"),
            "{error}"
        );
    }
}
