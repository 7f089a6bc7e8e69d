//! The worker and `shared` depend on neither `http-api` nor `setup`, so a change there does not rebuild the worker.
//!
//! Cargo would reject only a cycle.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result};

const MANIFESTS: [&str; 2] = ["shared/Cargo.toml", "worker-wasm/Cargo.toml"];
const BANNED: [&str; 2] = ["http-api", "setup"];

pub(super) fn check(root: &Path) -> Result<Vec<String>> {
    let mut faults = Vec::new();
    for path in MANIFESTS {
        let manifest = fs::read_to_string(root.join(path)).context(path)?;
        faults.extend(banned_in(&manifest).map(|name| {
            format!("{path}: must not depend on {name}; move what the worker needs to shared")
        }));
    }
    Ok(faults)
}

fn banned_in(manifest: &str) -> impl Iterator<Item = &str> {
    let keys = manifest
        .lines()
        .filter_map(|it| it.split(['.', ' ']).next());
    keys.filter(|key| BANNED.contains(key))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_forms_of_a_dependency_are_found() {
        let manifest = "# setup\nhttp-api.workspace = true\nsetup = { workspace = true }\nshared.workspace = true";
        assert_eq!(Vec::from_iter(banned_in(manifest)), BANNED);
    }
}
