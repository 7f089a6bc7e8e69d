//! Installation of the npm packages that the build needs, outside the sources.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::Result;
use build_pages::NPM;

use crate::cache::Inputs;
use crate::tools::run;

const MANIFESTS: [&str; 2] = ["package.json", "package-lock.json"];
const INSTALL: [&str; 6] = [
    "ci",
    "--ignore-scripts",
    "--no-audit",
    "--no-fund",
    "--loglevel=error",
    "--cache=npm-cache",
];

/// Installs the packages of the manifests in `sources` into `directory`, unless they are there.
pub(crate) fn install(sources: &Path, directory: &Path, common: &Inputs) -> Result<()> {
    fs::create_dir_all(directory)?;
    let inputs = common.with_files(&MANIFESTS.map(|name| sources.join(name)))?;
    let installed = [directory.join("node_modules")];
    inputs.cached(&directory.join("npm.stamp"), &installed, || {
        for name in MANIFESTS {
            fs::copy(sources.join(name), directory.join(name))?;
        }
        run(Command::new(NPM).args(INSTALL).current_dir(directory))
    })
}
