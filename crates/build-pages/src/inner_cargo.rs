//! Nested cargo invocations, isolated from the outer cargo's flags so that they always build the same thing.

use std::process::Command;

/// Cargo variables that are inherited: registry sources and parallelism.
const KEPT: [&str; 7] = [
    "CARGO_BUILD_JOBS",
    "CARGO_HOME",
    "CARGO_HTTP_",
    "CARGO_MAKEFLAGS",
    "CARGO_NET_",
    "CARGO_REGISTR",
    "CARGO_TERM_",
];

/// Variables without the cargo prefix that affect compilation. Clippy is such a wrapper.
const OTHERS: [&str; 3] = ["RUSTDOCFLAGS", "RUSTFLAGS", "RUSTC_WORKSPACE_WRAPPER"];

/// A cargo command that inherits no flags, targets, profiles, features or directories from an outer cargo.
pub fn inner_cargo() -> Command {
    let program = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    let mut command = Command::new(program);
    for (name, value) in std::env::vars_os() {
        // Optimised pages are never incremental, so this only speeds up a first development build.
        let skips_cache = name == "CARGO_INCREMENTAL" && value == "0";
        if is_of_outer_build(&name.to_string_lossy()) && !skips_cache {
            command.env_remove(name);
        }
    }
    command
}

fn is_of_outer_build(variable: &str) -> bool {
    let is_kept = || KEPT.iter().any(|kept| variable.starts_with(kept));
    (variable.starts_with("CARGO_") && !is_kept()) || OTHERS.contains(&variable)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn outer_cargo_build_variables_are_not_inherited() {
        for variable in [
            "CARGO_BUILD_TARGET",
            "CARGO_ENCODED_RUSTFLAGS",
            "CARGO_FEATURE_VECTORS",
            "CARGO_MANIFEST_DIR",
            "CARGO_PKG_NAME",
            "CARGO_PROFILE_RELEASE_LTO",
            "CARGO_TARGET_DIR",
            "RUSTC_WORKSPACE_WRAPPER",
            "RUSTFLAGS",
        ] {
            assert!(is_of_outer_build(variable), "{variable}");
        }
        for variable in [
            "CARGO",
            "CARGO_HOME",
            "CARGO_MAKEFLAGS",
            "CARGO_NET_OFFLINE",
            "CARGO_REGISTRIES_CRATES_IO_PROTOCOL",
            "PATH",
            "RUSTC",
            "RUSTUP_TOOLCHAIN",
        ] {
            assert!(!is_of_outer_build(variable), "{variable}");
        }
    }
}
