//! The version of Node.js that builds the Python runtime.

use std::process::Command;

/// The oldest major version. `cargo xtask tidy` keeps the README and the Dockerfile in step with it.
pub const OLDEST_NODE: u32 = 26;

/// Fails with a message for the user if the installed Node.js is too old. A missing one is left to the caller.
pub fn check_node_version() -> Result<(), String> {
    match Command::new("node").arg("--version").output() {
        Ok(output) => check(String::from_utf8_lossy(&output.stdout).trim()),
        Err(_) => Ok(()),
    }
}

fn check(version: &str) -> Result<(), String> {
    let major = version.trim_start_matches('v').split('.').next();
    match major.and_then(|it| it.parse::<u32>().ok()) {
        Some(major) if major >= OLDEST_NODE => Ok(()),
        _ => Err(format!(
            "the Python runtime is built with Node.js {OLDEST_NODE} or later, but `node --version` prints {version:?}: \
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
