//! The version of Node.js that builds the pages.

use std::process::Command;

/// The oldest major version. `cargo xtask tidy` keeps the README and the Dockerfile in step with it.
pub const OLDEST_NODE: u32 = 26;

/// Fails with a message for the user if Node.js is missing or too old.
pub fn check_node_version() -> Result<(), String> {
    let output = Command::new("node").arg("--version").output();
    let output = output.map_err(|error| {
        format!("the pages are built with Node.js {OLDEST_NODE} or later and npm, but `node` does not start ({error}): install them")
    })?;
    check(String::from_utf8_lossy(&output.stdout).trim())
}

fn check(version: &str) -> Result<(), String> {
    let major = version.trim_start_matches('v').split('.').next();
    match major.and_then(|it| it.parse::<u32>().ok()) {
        Some(major) if major >= OLDEST_NODE => Ok(()),
        _ => Err(format!(
            "the pages are built with Node.js {OLDEST_NODE} or later, but `node --version` prints {version:?}: \
             install a newer one"
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn old_node_is_rejected_with_both_versions() {
        assert_eq!(check("v26.0.0").and(check("v100.1.0")), Ok(()));
        let error = check("v24.20.4").unwrap_err();
        assert!(error.contains("26 or later") && error.contains("v24.20.4"));
    }
}
