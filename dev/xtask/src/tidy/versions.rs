//! Version numbers: the product has one, and the manual names Python packages in the versions of the lock file.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use anyhow::{Context, Result};
use serde_json::Value;

use super::{File, numbered};

const LOCK: &str = "worker-wasm/languages/python/pyodide-lock.json";
const RUNTIME: &str = "worker-wasm/languages/python/package.json";
/// Files that repeat the version of `Cargo.toml`, and their text before and after it.
const REPEATS: [(&str, &str, &str); 6] = [
    ("package.json", "\"version\": \"", "\""),
    ("clients/js/package.json", "\"version\": \"", "\""),
    ("clients/js/README.md", "cluster-client-", ".tgz"),
    ("clients/python/pyproject.toml", "\nversion = \"", "\""),
    ("clients/python/pyproject.toml", "binary==", "\""),
    ("CHANGELOG.md", "\n## ", " "),
];
/// The text between a package's name and its version, in a requirement, in prose, in a URL and in JSON.
const JOINTS: [&str; 4] = ["==", " ", "/v", "\", \"version\": \""];

pub(super) fn check(files: &[File], root: &Path) -> Result<Vec<String>> {
    let read = |path: &str| fs::read_to_string(root.join(path)).context(path.to_owned());
    let mut faults = Vec::new();
    for (path, before, after) in REPEATS {
        let expected = format!("{before}{}{after}", env!("CARGO_PKG_VERSION"));
        if !read(path)?.contains(&expected) {
            faults.push(format!(
                "{path}: lacks the version of Cargo.toml, as in {expected:?}"
            ));
        }
    }
    let (lock, runtime): (Value, Value) = (read(LOCK)?.parse()?, read(RUNTIME)?.parse()?);
    let packages = lock["packages"].as_object().context(LOCK)?.iter();
    let versions = packages.map(|(name, it)| (name.as_str(), &it["version"]));
    let versions = versions.chain([("pyodide", &runtime["dependencies"]["pyodide"])]);
    let versions = versions
        .filter_map(|(name, it)| Some((name, it.as_str()?)))
        .collect();
    for file in files.iter().filter(|it| is_manual(&it.path)) {
        faults.extend(stale_versions(file, &versions));
    }
    Ok(faults)
}

/// Benchmarks, tests and the changelog name the versions that were used at the time.
fn is_manual(path: &str) -> bool {
    let is_record = ["benchmarks/", "dev/", "CHANGELOG", "docs/dev/TESTING"]
        .iter()
        .any(|it| path.starts_with(it));
    path.ends_with(".md") && !is_record
}

fn stale_versions(file: &File, versions: &BTreeMap<&str, &str>) -> Vec<String> {
    let mut faults = Vec::new();
    for (number, line) in numbered(&file.text) {
        let line = line.to_lowercase();
        for (at, joint) in JOINTS.iter().flat_map(|it| line.match_indices(it)) {
            let is_name = |it: char| it.is_ascii_alphanumeric() || it == '-';
            let name = line[..at]
                .rsplit(|it| !is_name(it))
                .next()
                .unwrap_or_default();
            let mut after =
                line[at + joint.len()..].split(|it: char| !it.is_ascii_digit() && it != '.');
            let named = after.next().unwrap_or_default().trim_end_matches('.');
            if let Some(locked) = versions.get(name)
                && named.contains('.')
                && !format!("{locked}.").starts_with(&format!("{named}."))
            {
                faults.push(format!(
                    "{}:{number}: devices have {name} {locked}, not {named}",
                    file.path
                ));
            }
        }
    }
    faults
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::source::file;

    #[test]
    fn version_that_devices_lack_is_reported() {
        let versions = BTreeMap::from([("numpy", "2.4.6")]);
        let faults = |text| stale_versions(&file("a.md", text), &versions);
        assert_eq!(
            faults("NumPy 2.4, numpy 2.4.6. numpy>=1.2 other==1.0 numpy 32 bits"),
            [""; 0]
        );
        for text in [
            "pip install numpy==2.4.3",
            "NumPy 2.4.3.",
            r#"{"name": "numpy", "version": "2.4.3"}"#,
        ] {
            assert_eq!(
                faults(text),
                ["a.md:1: devices have numpy 2.4.6, not 2.4.3"]
            );
        }
    }
}
