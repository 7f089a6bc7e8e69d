//! Pyodide's lock file, which lists the wheels of its distribution with their hashes.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde::Deserialize;
use shared::ids::Digest32;

use super::catalog::{Source, Wheel};
use super::requirement::normalised;
use super::wheels::{Metadata, PLATFORM};

const BUILT_IN: &str = include_str!("../../../worker-wasm/languages/python/pyodide-lock.json");

/// An unusable `PYTHON_PACKAGES_LOCK`.
#[derive(Debug, thiserror::Error)]
#[error("cannot use {} as PYTHON_PACKAGES_LOCK: {cause}. Name a pyodide-lock.json for {PLATFORM}, or remove the setting", path.display())]
pub struct LockError {
    path: PathBuf,
    cause: String,
}

#[derive(Deserialize)]
struct Lock {
    #[serde(default)]
    info: Info,
    packages: BTreeMap<String, Entry>,
}

#[derive(Default, Deserialize)]
struct Info {
    abi_version: Option<String>,
}

#[derive(Deserialize)]
struct Entry {
    version: String,
    file_name: String,
    sha256: String,
    #[serde(default)]
    depends: Vec<String>,
    #[serde(default)]
    imports: Vec<String>,
}

impl Entry {
    /// False for test archives, shared libraries, and paths that could lead away from the base URL.
    fn is_wheel(&self) -> bool {
        let is_plain = |it: u8| it.is_ascii_alphanumeric() || b"._-+!".contains(&it);
        self.file_name.ends_with(".whl") && self.file_name.bytes().all(is_plain)
    }
}

/// Reads the wheels of the lock file at `path`, or of the built-in one.
pub(super) fn read(path: Option<&Path>) -> Result<Vec<Arc<Wheel>>, LockError> {
    let text = path.map_or_else(|| Ok(BUILT_IN.to_owned()), fs::read_to_string);
    let wheels = text
        .map_err(|error| error.to_string())
        .and_then(|text| parse(&text));
    wheels.map_err(|cause| LockError {
        path: path.map_or_default(Path::to_owned),
        cause,
    })
}

fn parse(text: &str) -> Result<Vec<Arc<Wheel>>, String> {
    let Lock { info, packages } = serde_json::from_str(text).map_err(|error| error.to_string())?;
    if let Some(abi) = info
        .abi_version
        .filter(|abi| !PLATFORM.contains(&format!("_{abi}_")))
    {
        return Err(format!("it is for the ABI {abi}"));
    }
    let is_usable = |entry: &Entry| {
        let mut needs = entry.depends.iter().filter_map(|it| packages.get(it));
        entry.is_wheel() && needs.all(Entry::is_wheel)
    };
    let usable = packages.iter().filter(|(_, entry)| is_usable(entry));
    usable
        .map(|(name, entry)| wheel_of(name, entry).map(Arc::new))
        .collect()
}

fn wheel_of(name: &str, entry: &Entry) -> Result<Wheel, String> {
    let name = normalised(name);
    let hash: Result<Digest32, _> = entry.sha256.parse();
    let hash = hash.map_err(|_| format!("the sha256 of {name} is not 64 hexadecimal digits"))?;
    let mut needs = Vec::from_iter(entry.depends.iter().map(|it| (normalised(it), false)));
    // The lock file omits this dependency, and time zones fail without it.
    if name == "pandas" {
        needs.push(("tzdata".into(), true));
    }
    Ok(Wheel {
        metadata: Metadata {
            name,
            version: entry.version.clone(),
            needs,
            imports: entry.imports.clone(),
            tags: Vec::new(),
        },
        source: Source::Lock {
            file_name: entry.file_name.clone(),
            hash,
        },
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::packages::catalog::Catalog;
    use crate::packages::requirement::Requirement;

    #[test]
    fn every_built_in_package_resolves() {
        let catalog = Catalog::new(read(None).unwrap());
        let resolve = |name: &str| {
            let asked = Vec::from_iter(Requirement::parse(name).unwrap());
            Vec::from_iter(catalog.resolve(&asked, &[]).unwrap().into_keys()).join(" ")
        };
        assert_eq!(
            resolve("pandas"),
            "numpy pandas python-dateutil pytz six tzdata"
        );
        assert_eq!(
            resolve("sklearn"),
            "joblib numpy scikit-learn scipy threadpoolctl"
        );
        assert!(catalog.views().len() > 250);
        for package in catalog.views() {
            assert!(resolve(&package.name).contains(&package.name));
        }
    }

    #[test]
    fn lock_rejects_other_abi_and_ignores_urls() {
        let other = parse(r#"{"info":{"abi_version":"2025_0"},"packages":{}}"#);
        assert_eq!(other.unwrap_err(), "it is for the ABI 2025_0");
        let url = r#"{"packages":{"a":{"version":"1","sha256":"","file_name":"https://example.test/a.whl"}}}"#;
        assert!(parse(url).unwrap().is_empty());
    }
}
