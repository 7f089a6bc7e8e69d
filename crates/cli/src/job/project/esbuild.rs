//! The pinned esbuild binary: the project's own if it has that version, or one from the npm registry.

use std::env::consts::{ARCH, OS};
use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;

use super::{download, registry};
use crate::connection::settings;
use crate::terminal::failure::Failure;
use crate::terminal::output;

const VERSION: &str = "0.28.2";
/// Operating system, CPU architecture, package in `@esbuild/`, and the SHA-512 of its archive.
const PACKAGES: [(&str, &str, &str, &str); 6] = [
    (
        "linux",
        "x86_64",
        "linux-x64",
        "4xTZr1FUmSoQW4XIWmit3tzQrUTZM+N3P0XV8xROKYF50XfI7xeO90+1bZvNwxIufQ9hDQVRJH5YhgPVF8A/HQ==",
    ),
    (
        "linux",
        "aarch64",
        "linux-arm64",
        "pW4AC0P3it8c7do9MVM4p51FzHzdM/TZrerurgRcHJ2WTa1VQ1CIq18xncfpBJw4ojkiZZrKW2yIBWBP92j6Ug==",
    ),
    (
        "macos",
        "x86_64",
        "darwin-x64",
        "uq6suIWYP37qzGddBKPw5QEQPi6HiLGsO7UmkpfyaYNQ3D+rN6w6WfwH+nuqcGXWvawGwxOEroO4YGnFh95azw==",
    ),
    (
        "macos",
        "aarch64",
        "darwin-arm64",
        "n4KqkOQrraxHJcgjM1RvwbigfQKIKJVpM7xp+KsxiyUSrRdIXnt73VhrPAx0fV44hgfmIVKjxMN9J1t5jySVkw==",
    ),
    (
        "windows",
        "x86_64",
        "win32-x64",
        "5ebpxr3nWMzrL/rnUI755Jkuee0bHL/Gq0WTF9lvcpv73wAp5eu8MfBUgWK9bhWvZjj7yX8etf/8tI8Ney695g==",
    ),
    (
        "windows",
        "aarch64",
        "win32-arm64",
        "PIhhEkE9uPBleRBrQEJpUn7MBnibZzbGzYWPmY3x+YoVg/95zbjB4CxPPOQ8l5tYYM4mMaCthF8/1DIfBQQyWQ==",
    ),
];
const BINARY: &str = if cfg!(windows) {
    "esbuild.exe"
} else {
    "bin/esbuild"
};
/// esbuild's own name for this setting.
const BINARY_VARIABLE: &str = "ESBUILD_BINARY_PATH";

/// The binary for the project in `root`. It is downloaded at most once.
pub(super) fn find(root: &Path) -> Result<PathBuf, Failure> {
    if let Some(path) = settings::variable(BINARY_VARIABLE)? {
        return Ok(std::path::absolute(&path).unwrap_or_else(|_| path.into()));
    }
    let advice = format!(
        "Bundling needs esbuild: run `npm install esbuild@{VERSION}`, or set {BINARY_VARIABLE}"
    );
    let &(.., platform, sha512) = PACKAGES
        .iter()
        .find(|(os, arch, ..)| (*os, *arch) == (OS, ARCH))
        .ok_or_else(|| {
            Failure::message(format!("Bundling needs esbuild: set {BINARY_VARIABLE}"))
        })?;
    let installed = root
        .ancestors()
        .map(|directory| directory.join("node_modules/@esbuild").join(platform))
        .find(|package| version_of(package).as_deref() == Some(VERSION));
    if let Some(package) = installed {
        return Ok(package.join(BINARY));
    }
    let directory = download::cache_directory("tools")?;
    let suffix = std::env::consts::EXE_SUFFIX;
    let binary = directory.join(format!("esbuild-{VERSION}-{platform}{suffix}"));
    if !binary.is_file() {
        output::err(&format!(
            "Note: downloading the bundler, esbuild {VERSION}, once"
        ));
        install(platform, sha512, &directory, &binary)
            .map_err(|error| Failure::message(format!("{}\n{advice}", error.into_text())))?;
    }
    Ok(binary)
}

/// The version of the npm package in this directory.
pub(super) fn version_of(package: &Path) -> Option<String> {
    let manifest: Value =
        serde_json::from_slice(&fs::read(package.join("package.json")).ok()?).ok()?;
    manifest["version"].as_str().map(str::to_owned)
}

fn install(platform: &str, sha512: &str, directory: &Path, binary: &Path) -> Result<(), Failure> {
    let package = format!("@esbuild/{platform}");
    let mut archive = registry::archive(&package, VERSION, sha512, directory)?;
    let entry = (archive.entries().into_iter().flatten())
        .map_while(Result::ok)
        .find(|entry| entry.path().is_ok_and(|path| path.ends_with(BINARY)))
        .ok_or_else(|| Failure::message("The archive of esbuild has no binary"))?;
    download::store(entry, binary, 0o755)
}
